/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the kinds of backup targets. To add a kind, implement struct sr_target_operations
 * (target_impl.h), add a row to the table below, and extend SR_TARGET_URL_FORMS.
 */
#include "storage/target/kinds.h"

#include <string.h>

#include "base/check.h"
#include "storage/target/credentials/credentials.h"
#include "storage/target/target_impl.h"

struct kind {
    const char *scheme; /* with "://" */
    bool is_local;      /* the rest of the URL is an absolute path */
    bool needs_md5;
    enum sr_cloud cloud;
    unsigned feature_level;
    struct sr_target_remedies remedies;
    /* Validates the settings, and creates the target without contacting it. */
    int (*open)(const struct sr_target_config *config, struct sr_target **ret, struct sr_err *err);
};

static const struct kind kinds[] = {
    {.scheme = "s3://",
     .needs_md5 = true,
     .cloud = SR_CLOUD_AWS,
     .feature_level = 1,
     .remedies = {.soft_delete = "turn soft delete off for the bucket",
                  .retention = "remove the bucket's default retention, and allow s3:DeleteObject "
                               "and s3:DeleteObjectVersion",
                  .object_lock = "create the bucket with object lock enabled",
                  .hidden = "remove the markers"},
     .open = sr_target_open_s3},
    {.scheme = "azure://",
     .needs_md5 = true,
     .cloud = SR_CLOUD_AZURE,
     .feature_level = 2,
     .remedies = {.soft_delete = "turn soft delete for blobs off in the storage account",
                  .retention = "remove the container's immutability policy or legal hold, and "
                               "allow deleting blobs and their versions",
                  .object_lock = "create the container with version-level immutability support",
                  .hidden = "make the previous versions current"},
     .open = sr_target_open_azure},
    {.scheme = "gs://",
     .cloud = SR_CLOUD_GOOGLE,
     .feature_level = 2,
     .remedies = {.soft_delete =
                      "run `gcloud storage buckets update gs://BUCKET --clear-soft-delete`",
                  .retention = "remove the bucket's retention policy or default hold, and allow "
                               "storage.objects.delete",
                  .object_lock = "create the bucket with --enable-per-object-retention",
                  .hidden = "restore the noncurrent versions"},
     .open = sr_target_open_gcs},
    {.scheme = "file://",
     .is_local = true,
     .cloud = SR_CLOUD_NONE,
     .feature_level = 1,
     .remedies = {.soft_delete = "turn the file system's snapshots off",
                  .retention = "allow the node's user to delete files there",
                  .object_lock = "use a bucket",
                  .hidden = "restore the files"},
     .open = sr_target_open_file},
};

#define KIND_COUNT (sizeof(kinds) / sizeof(kinds[0]))

/* Returns NULL if @url has no known scheme. */
static const struct kind *find_kind(const char *url)
{
    for (size_t i = 0; i < KIND_COUNT; i++) {
        if (strncmp(url, kinds[i].scheme, strlen(kinds[i].scheme)) == 0) {
            return &kinds[i];
        }
    }
    return NULL;
}

const char *sr_target_directory(const char *url)
{
    const struct kind *kind = find_kind(url);
    return kind != NULL && kind->is_local ? url + strlen(kind->scheme) : NULL;
}

bool sr_target_is_local(const char *url)
{
    return sr_target_directory(url) != NULL;
}

bool sr_target_url_is_valid(const char *url)
{
    const char *directory = sr_target_directory(url);
    return directory != NULL ? directory[0] == '/' : find_kind(url) != NULL;
}

bool sr_target_needs_md5(const char *url)
{
    const struct kind *kind = find_kind(url);
    return kind != NULL && kind->needs_md5;
}

enum sr_cloud sr_target_cloud(const char *url)
{
    const struct kind *kind = find_kind(url);
    return kind != NULL ? kind->cloud : SR_CLOUD_NONE;
}

unsigned sr_target_feature_level(const char *url)
{
    const struct kind *kind = find_kind(url);
    return kind != NULL ? kind->feature_level : 1;
}

const struct sr_target_remedies *sr_target_remedies(const char *url)
{
    const struct kind *kind = find_kind(url);
    sr_check(kind != NULL);
    return &kind->remedies;
}

int sr_target_check_credentials_file(const struct sr_target_config *config, struct sr_err *err)
{
    return config->credentials_file == NULL
               ? SR_OK
               : sr_credentials_check_file(config->credentials_file, config->profile, err);
}

int sr_target_open_by_scheme(const struct sr_target_config *config, struct sr_target **ret,
                             struct sr_err *err)
{
    const struct kind *kind = find_kind(config->url);
    if (kind == NULL) {
        return sr_err_set(err, SR_INVALID, "a target is " SR_TARGET_URL_FORMS);
    }
    return kind->open(config, ret, err);
}
