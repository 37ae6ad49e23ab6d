/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps track of subject keys that Cloud Storage has soft-deleted (decision 0355).
 *
 * When soft delete is turned off, the service no longer lists the objects that it has kept. But
 * they stay for their full retention, and can be restored once it is turned on again. An operator
 * who follows our advice would thus make a waiting erasure look complete.
 *
 * So empty objects record each period in which subject keys were stored under soft delete. They are
 * in the bucket, because they must outlive the cluster as the copies do. Numbers are in seconds:
 *
 *   soft-delete/retention-N   an open record: the bucket has had this retention
 *   soft-delete/until-TIME    replaces it once the retention has changed; by the server's clock
 *
 * A record covers every deletion in its period, including those by other programs. While soft
 * delete is off and a record has not expired, a listing of the keys' copies fails.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/rfc3339.h"
#include "storage/target/gcs/gcs.h"

#define RECORDS         "soft-delete/"
#define OPEN_RECORD     RECORDS "retention-"
#define CLOSED_RECORD   RECORDS "until-"
#define RECORDS_MAX     64
#define RETENTION_S_MAX (UINT64_C(90) * 24 * 3600) /* the service's limit */
/* A former policy can apply for another 30 seconds, and the service's clocks may differ. */
#define MARGIN_S 3600

struct record {
    char name[64];
    bool is_open;
    uint64_t number; /* in its name */
    uint64_t created_s;
};

/* The records and the current policy. Times are by the server's clock. */
struct history {
    struct record records[RECORDS_MAX];
    size_t count;
    uint64_t retention_s; /* 0: soft delete is off */
    uint64_t updated_s;   /* when any setting of the bucket last changed */
    uint64_t now_s;
};

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* ---- Reading ---- */

static int add_record(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct history *history = arg;
    struct record record = {.is_open = starts_with(object->name, OPEN_RECORD),
                            .created_s = object->modified_ms / 1000};
    size_t size = strlen(object->name);
    if (size >= sizeof(record.name) ||
        (!record.is_open && !starts_with(object->name, CLOSED_RECORD))) {
        return SR_OK;
    }
    if (history->count == RECORDS_MAX) {
        return sr_err_set(err, SR_REJECTED, RECORDS " has more than %d records", RECORDS_MAX);
    }
    memcpy(record.name, object->name, size);
    record.number =
        strtoull(record.name + strlen(record.is_open ? OPEN_RECORD : CLOSED_RECORD), NULL, 10);
    history->records[history->count++] = record;
    return SR_OK;
}

/* The policy is read last. Otherwise a record that is newer than it could be closed too early. */
static int read_history(struct sr_bucket *bucket, bool with_records, struct history *history,
                        struct sr_err *err)
{
    json_auto_t *resource = NULL;
    uint64_t now_ms = 0;
    if (with_records) {
        SR_TRY(sr_gcs_list(&bucket->base, RECORDS, add_record, history, err));
    }
    SR_TRY(sr_gcs_get_bucket(bucket, &resource, &now_ms, err));
    history->retention_s = sr_bucket_json_number(json_object_get(resource, "softDeletePolicy"),
                                                 "retentionDurationSeconds");
    history->updated_s = sr_bucket_json_time(resource, "updated") / 1000;
    history->now_s = now_ms / 1000;
    return SR_OK;
}

/* Returns when the last copy expires from the period of @record, which is over. The service's limit
 * applies, so that a mistaken record cannot delay erasures forever. */
static uint64_t expiry_of(const struct history *history, const struct record *record)
{
    if (!record->is_open) {
        uint64_t limit_s = record->created_s + RETENTION_S_MAX + MARGIN_S;
        return record->created_s == 0 || record->number < limit_s ? record->number : limit_s;
    }
    /* An update from before the record cannot be relied on as the end of its period. */
    uint64_t end_s = history->updated_s >= record->created_s ? history->updated_s : history->now_s;
    return end_s + (record->number < RETENTION_S_MAX ? record->number : RETENTION_S_MAX) + MARGIN_S;
}

/* ---- Writing ---- */

static int store_record(struct sr_bucket *bucket, const char *kind, uint64_t number,
                        struct sr_err *err)
{
    const struct sr_target_put_options options = {0};
    struct sr_target_put *put = NULL;
    struct sr_target_object stored;
    char name[SR_TARGET_NAME_MAX];
    (void)snprintf(name, sizeof(name), "%s%" PRIu64, kind, number);
    SR_TRY(sr_gcs_put_begin(&bucket->base, name, &options, &put, err));
    int status = sr_gcs_put_finish(put, &stored, err);
    return status == SR_EXISTS ? SR_OK : status; /* another member was first */
}

/* Closes or removes a @record whose period is over. If it stayed open, each later update of the
 * bucket would move its expiry. A failure to remove it only makes erasures wait longer. */
static int retire_record(struct sr_bucket *bucket, const struct history *history,
                         const struct record *record, struct sr_err *err)
{
    uint64_t until_s = expiry_of(history, record);
    /* Half of the limit is reserved, or a record that cannot be removed could exhaust it. */
    if (until_s > history->now_s && (!record->is_open || history->count >= RECORDS_MAX / 2)) {
        return SR_OK;
    }
    if (until_s > history->now_s) {
        SR_TRY(store_record(bucket, CLOSED_RECORD, until_s, err));
    }
    (void)sr_gcs_remove(&bucket->base, record->name, NULL);
    return SR_OK;
}

static int update_records(struct sr_bucket *bucket, bool has_keys, struct sr_err *err)
{
    struct history history = {0};
    SR_TRY(read_history(bucket, true, &history, err));
    bool needs_record = has_keys && history.retention_s != 0;
    for (size_t i = 0; i < history.count; i++) {
        const struct record *record = &history.records[i];
        if (record->is_open && record->number != 0 && record->number == history.retention_s) {
            needs_record = false;
        } else {
            SR_TRY(retire_record(bucket, &history, record, err));
        }
    }
    return needs_record ? store_record(bucket, OPEN_RECORD, history.retention_s, err) : SR_OK;
}

int sr_gcs_record_deletion(struct sr_bucket *bucket, const char *name, struct sr_err *err)
{
    int status =
        starts_with(name, SR_TARGET_KEYS_PREFIX) ? update_records(bucket, true, err) : SR_OK;
    /* The caller would take SR_NOT_FOUND for an object that is already gone. */
    return status == SR_NOT_FOUND ? sr_err_set(err, SR_REJECTED, "bucket not found") : status;
}

/* ---- Operations ---- */

static int stop_at_first(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    (void)arg;
    (void)object;
    (void)err;
    return SR_EXISTS;
}

int sr_gcs_clean(struct sr_target *target, const char *prefix, uint64_t before_ms,
                 uint64_t *ret_count, struct sr_err *err)
{
    (void)before_ms;
    *ret_count = 0;
    if (!starts_with(prefix, SR_TARGET_KEYS_PREFIX)) {
        return SR_OK;
    }
    int listed = sr_gcs_list(target, prefix, stop_at_first, NULL, err);
    if (listed != SR_EXISTS) {
        SR_TRY(listed);
    }
    return update_records(sr_bucket_of(target), listed == SR_EXISTS, err);
}

static int check_records(const struct history *history, struct sr_err *err)
{
    const char *name = NULL;
    uint64_t until_s = history->now_s;
    char until[SR_RFC3339_CHARS];
    for (size_t i = 0; i < history->count; i++) {
        uint64_t expiry_s = expiry_of(history, &history->records[i]);
        if (expiry_s > until_s) {
            until_s = expiry_s;
            name = history->records[i].name;
        }
    }
    return name == NULL
               ? SR_OK
               : sr_err_set(err, SR_REJECTED,
                            "soft-deleted copies may remain until %s, and cannot be "
                            "listed while soft delete is off (recorded in %s, which must stay)",
                            sr_rfc3339_text(until_s * 1000, until), name);
}

/* The versions are listed first, so that one that is deleted meanwhile is not missed by both
 * listings. */
int sr_gcs_list_versions(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                         void *arg, struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    struct sr_listing versions = sr_gcs_listing(bucket, prefix, "versions");
    struct sr_listing deleted = sr_gcs_listing(bucket, prefix, "softDeleted");
    struct history history = {0};
    SR_TRY(sr_listing_run(&versions, each, arg, err));
    SR_TRY(read_history(bucket, starts_with(prefix, SR_TARGET_KEYS_PREFIX), &history, err));
    /* While soft delete is on, the listing shows all copies, and the records are not needed. */
    return history.retention_s != 0 ? sr_listing_run(&deleted, each, arg, err)
                                    : check_records(&history, err);
}
