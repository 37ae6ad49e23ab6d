/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps track of subject keys that Cloud Storage has soft-deleted (decision 0355).
 *
 * When soft delete is turned off, the service no longer lists the objects that it has kept. But
 * they stay for their full retention, and can be restored once it is turned on again. An operator
 * who follows our advice would thus make a waiting erasure look complete.
 *
 * So before subject keys are deleted under soft delete, an empty object records until when they may
 * stay. It is in the bucket, because it must outlive the cluster as the copies do:
 *
 *   soft-delete/UNTIL-RETENTION    decimal seconds: a time by the server's clock, and a duration
 *
 * While soft delete is off and that time has not passed, a listing of the keys' copies fails.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/rfc3339.h"
#include "storage/target/gcs/gcs.h"

#define RECORDS "soft-delete/"
#define HOUR_S  UINT64_C(3600)
/* Google allows 30 seconds for a change of the policy to reach all servers. */
#define PROPAGATION_S 60

struct policy {
    uint64_t retention_s; /* 0: soft delete is off */
    uint64_t now_s;       /* by the server's clock */
    bool is_recent;       /* the bucket has just changed, so a former policy may still apply */
};

struct record {
    char name[SR_TARGET_NAME_MAX]; /* "": there is none */
    uint64_t until_s;
    uint64_t retention_s;
};

static int read_policy(struct sr_bucket *bucket, struct policy *ret, struct sr_err *err)
{
    json_auto_t *resource = NULL;
    uint64_t now_ms = 0;
    SR_TRY(sr_gcs_get_bucket(bucket, &resource, &now_ms, err));
    ret->retention_s = sr_bucket_json_number(json_object_get(resource, "softDeletePolicy"),
                                             "retentionDurationSeconds");
    ret->now_s = now_ms / 1000;
    ret->is_recent = sr_bucket_json_time(resource, "updated") / 1000 + PROPAGATION_S > ret->now_s;
    return SR_OK;
}

static int keep_latest(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct record *latest = arg;
    char *end = NULL;
    uint64_t until_s = strtoull(object->name + strlen(RECORDS), &end, 10);
    (void)err;
    if (*end == '-' && until_s > latest->until_s) {
        memcpy(latest->name, object->name, sizeof(latest->name));
        latest->until_s = until_s;
        latest->retention_s = strtoull(end + 1, NULL, 10);
    }
    return SR_OK;
}

static int store_record(struct sr_bucket *bucket, uint64_t until_s, uint64_t retention_s,
                        struct sr_err *err)
{
    const struct sr_target_put_options options = {0};
    struct sr_target_put *put = NULL;
    struct sr_target_object stored;
    char name[SR_TARGET_NAME_MAX];
    (void)snprintf(name, sizeof(name), RECORDS "%" PRIu64 "-%" PRIu64, until_s, retention_s);
    SR_TRY(sr_gcs_put_begin(&bucket->base, name, &options, &put, err));
    int status = sr_gcs_put_finish(put, &stored, err);
    return status == SR_EXISTS ? SR_OK : status; /* another member was first */
}

static int extend_record(struct sr_bucket *bucket, struct sr_err *err)
{
    struct policy policy = {0};
    struct record latest = {0};
    SR_TRY(read_policy(bucket, &policy, err));
    if (policy.retention_s == 0 && !policy.is_recent) {
        return SR_OK;
    }
    SR_TRY(sr_gcs_list(&bucket->base, RECORDS, keep_latest, &latest, err));
    uint64_t retention_s = policy.retention_s != 0 ? policy.retention_s : latest.retention_s;
    /* Rounding up limits the records to one an hour. A further hour covers a slow deletion. */
    uint64_t until_s = ((policy.now_s + retention_s) / HOUR_S + 2) * HOUR_S;
    if (retention_s == 0 || latest.until_s >= until_s) {
        return SR_OK;
    }
    SR_TRY(store_record(bucket, until_s, retention_s, err));
    if (latest.name[0] != 0) {
        (void)sr_gcs_remove(&bucket->base, latest.name, NULL); /* it is harmless if it stays */
    }
    return SR_OK;
}

static bool holds_keys(const char *name)
{
    return strncmp(name, SR_TARGET_KEYS_PREFIX, strlen(SR_TARGET_KEYS_PREFIX)) == 0;
}

int sr_gcs_record_deletion(struct sr_bucket *bucket, const char *name, struct sr_err *err)
{
    int status = holds_keys(name) ? extend_record(bucket, err) : SR_OK;
    /* The caller would take SR_NOT_FOUND for an object that is already gone. */
    return status == SR_NOT_FOUND ? sr_err_set(err, SR_REJECTED, "bucket not found") : status;
}

static int check_record(struct sr_bucket *bucket, const struct policy *policy, struct sr_err *err)
{
    struct record latest = {0};
    char until[SR_RFC3339_CHARS];
    SR_TRY(sr_gcs_list(&bucket->base, RECORDS, keep_latest, &latest, err));
    if (latest.until_s > policy->now_s) {
        return sr_err_set(err, SR_REJECTED,
                          "soft-deleted copies may remain until %s, and cannot be listed while "
                          "soft delete is off",
                          sr_rfc3339_text(latest.until_s * 1000, until));
    }
    /* If the record stayed, any later change of the bucket could renew it. */
    if (latest.name[0] != 0 && !policy->is_recent) {
        (void)sr_gcs_remove(&bucket->base, latest.name, NULL);
    }
    return SR_OK;
}

/* The versions are listed first, so that one that is deleted meanwhile is not missed by both
 * listings. */
int sr_gcs_list_versions(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                         void *arg, struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    struct sr_listing versions = sr_gcs_listing(bucket, prefix, "versions");
    struct sr_listing deleted = sr_gcs_listing(bucket, prefix, "softDeleted");
    struct policy policy = {0};
    SR_TRY(sr_listing_run(&versions, each, arg, err));
    SR_TRY(read_policy(bucket, &policy, err));
    if (policy.retention_s != 0) {
        return sr_listing_run(&deleted, each, arg, err);
    }
    return holds_keys(prefix) ? check_record(bucket, &policy, err) : SR_OK;
}
