/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the kinds of backup targets. To add a kind, implement struct sr_target_operations
 * (target_impl.h), add a row to the table below, and extend SR_TARGET_URL_FORMS.
 */
#include "storage/target/kinds.h"

#include <string.h>

#include "storage/target/target_impl.h"

struct kind {
    const char *scheme; /* with "://" */
    bool is_local;      /* the rest of the URL is an absolute path */
    bool needs_md5;
    /* Validates the settings, and creates the target without contacting it. */
    int (*open)(const struct sr_target_config *config, struct sr_target **ret, struct sr_err *err);
    /* NULL if the kind has no credentials. */
    int (*check_credentials_file)(const struct sr_target_config *config, struct sr_err *err);
};

static const struct kind kinds[] = {
    {.scheme = "s3://",
     .needs_md5 = true,
     .open = sr_target_open_s3,
     .check_credentials_file = sr_target_check_s3_credentials_file},
    {.scheme = "file://", .is_local = true, .open = sr_target_open_file},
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

int sr_target_check_credentials_file(const struct sr_target_config *config, struct sr_err *err)
{
    if (config->credentials_file == NULL) {
        return SR_OK;
    }
    int status = SR_INVALID;
    for (size_t i = 0; i < KIND_COUNT && status != SR_OK; i++) {
        if (kinds[i].check_credentials_file != NULL) {
            status = kinds[i].check_credentials_file(config, err);
        }
    }
    return status;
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
