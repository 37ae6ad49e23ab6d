/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and probes a target in Cloud Storage. The roles for objects do not allow reading the
 * bucket's settings, so the probe requires those only for allowed_regions. A restore then needs no
 * further role.
 */
#include "storage/target/gcs/gcs.h"

#include <string.h>
#include <strings.h>

#include "base/alloc.h"

/* A bucket in several regions has one location, such as EU, which must be allowed as such. */
static int check_location(const struct sr_bucket *bucket, const json_t *resource,
                          struct sr_err *err)
{
    char location[64];
    sr_bucket_copy_word(location, sizeof(location), sr_bucket_json_text(resource, "location"));
    if (strcasecmp(location, bucket->config.region) != 0) {
        return sr_err_set(err, SR_REJECTED, "the bucket is in region %s, and not in %s",
                          *location != 0 ? location : "(unknown)", bucket->config.region);
    }
    return SR_OK;
}

static int gcs_probe(struct sr_target *target, struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    json_auto_t *resource = NULL;
    uint64_t now_ms = 0;
    SR_TRY(sr_listing_probe(sr_gcs_listing(bucket, "", NULL), err));
    if (bucket->config.allowed_regions_count == 0) {
        return SR_OK;
    }
    SR_TRY_PREFIX(sr_gcs_get_bucket(bucket, &resource, &now_ms, err), err,
                  "residency: failed to determine the bucket's region");
    return check_location(bucket, resource, err);
}

static int gcs_probe_locks(struct sr_target *target, bool *ret_is_known, struct sr_err *err)
{
    json_auto_t *resource = NULL;
    uint64_t now_ms = 0;
    int status = sr_gcs_get_bucket(sr_bucket_of(target), &resource, &now_ms, err);
    const char *mode = sr_bucket_json_text(json_object_get(resource, "objectRetention"), "mode");
    *ret_is_known = status == SR_OK;
    if (status == SR_OK && strcmp(mode, "Enabled") != 0) {
        return sr_err_set(
            err, SR_REJECTED,
            "object lock is configured, but the bucket does not have object retention enabled");
    }
    return status == SR_REJECTED ? SR_OK : status; /* the credentials may lack the permission */
}

/* Soft delete also keeps an object that is replaced. */
static int gcs_put_begin(struct sr_target *target, const char *name,
                         const struct sr_target_put_options *options, struct sr_target_put **ret,
                         struct sr_err *err)
{
    if (options->replace) {
        SR_TRY(sr_gcs_record_deletion(sr_bucket_of(target), name, err));
    }
    return sr_gcs_put_begin(target, name, options, ret, err);
}

static int gcs_remove(struct sr_target *target, const char *name, struct sr_err *err)
{
    SR_TRY(sr_gcs_record_deletion(sr_bucket_of(target), name, err));
    return sr_gcs_remove(target, name, err);
}

static const struct sr_target_operations gcs_operations = {
    .close = sr_bucket_free,
    .wake = sr_bucket_wake,
    .probe = gcs_probe,
    .probe_locks = gcs_probe_locks,
    .put_begin = gcs_put_begin,
    .put_write = sr_gcs_put_write,
    .put_finish = sr_gcs_put_finish,
    .put_abort = sr_gcs_put_abort,
    .get = sr_gcs_get,
    .head = sr_gcs_head,
    .list = sr_gcs_list,
    .remove = gcs_remove,
    .list_versions = sr_gcs_list_versions,
    .list_hidden = sr_gcs_list_hidden,
    .list_from = sr_gcs_list_from,
    .can_seek = true,
    .set_lock = sr_gcs_set_lock,
    .clean = sr_gcs_clean,
};

static int configure(struct sr_target_config config, struct sr_bucket *bucket, struct sr_err *err)
{
    config.endpoint = config.endpoint != NULL ? config.endpoint : "https://storage.googleapis.com";
    SR_TRY(sr_bucket_init(bucket, &sr_gcs_protocol, &config, err));
    SR_TRY(sr_bucket_set_path(bucket, config.url + strlen("gs://"), err));
    if (!sr_bucket_consists_of(bucket->name, SR_BUCKET_LOWER_AND_DIGITS "._-", 3, 222)) {
        return sr_err_set(err, SR_INVALID,
                          "a bucket's name has 3 to 222 of a-z, 0-9, \".\", \"_\", and \"-\"");
    }
    return SR_OK;
}

int sr_target_open_gcs(const struct sr_target_config *config, struct sr_target **ret,
                       struct sr_err *err)
{
    struct sr_bucket *bucket = sr_zalloc(sizeof(*bucket));
    bucket->base.operations = &gcs_operations;
    int status = configure(*config, bucket, err);
    if (status != SR_OK) {
        sr_bucket_free(&bucket->base);
        return status;
    }
    *ret = &bucket->base;
    return SR_OK;
}
