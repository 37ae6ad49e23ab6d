/* SPDX-License-Identifier: Apache-2.0
 *
 * Matches keys against retained patterns, legal holds, and purge markers.
 */
#include "storage/mvcc/history/retention.h"

#include "proto/internal_key.h"
#include "proto/message.h"
#include "proto/shared.h"
#include "proto/subject.h"
#include "proto/subjects.pb-c.h"
#include "storage/mvcc/store_internal.h"

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static size_t common_size(struct sr_bytes a, struct sr_bytes b)
{
    size_t size = 0;
    while (size < a.size && size < b.size && a.data[size] == b.data[size]) {
        size++;
    }
    return size;
}

/* ---- Patterns and holds ---- */

/* Returns references to the parts of @record. */
static struct sr_retention retention_ref(const struct sr_system_record *record)
{
    return record != NULL ? (struct sr_retention){sr_shared_ref(record->message),
                                                  sr_hold_set_ref(record->holds)}
                          : (struct sr_retention){0};
}

struct sr_retention sr_store_retention(struct sr_store *store)
{
    SR_AUTO_PTR(sr_system_record_unref)
    struct sr_system_record *record = sr_system_record_published(store, SR_SYSTEM_POLICY);
    return retention_ref(record);
}

void sr_retention_close(struct sr_retention *retention)
{
    sr_shared_unref(retention->policy);
    sr_hold_set_unref(retention->holds);
    *retention = (struct sr_retention){0};
}

int64_t sr_retained_from(struct sr_retention retention, struct sr_bytes key)
{
    if (!sr_retains_any(retention) || sr_key_is_internal(key)) {
        return SR_NOT_RETAINED;
    }
    const Strongroom__V1__PolicyState *policy = retention.policy;
    const Strongroom__V1__LegalHold *hold = sr_hold_of(retention.holds, key);
    int64_t from = hold != NULL ? hold->revision : SR_NOT_RETAINED;
    for (size_t i = 0; i < policy->n_retained; i++) {
        if (sr_subject_size(policy->retained[i]->keys, key) > 0) {
            from = smaller(from, policy->retained[i]->revision);
        }
    }
    return from;
}

int64_t sr_retained_by_time(struct sr_retention retention, uint64_t time_ms)
{
    int64_t latest = -1;
    for (size_t i = 0; retention.policy != NULL && i < retention.policy->n_retained; i++) {
        const Strongroom__V1__RetainedKeys *pattern = retention.policy->retained[i];
        latest = pattern->time_ms <= time_ms ? larger(latest, pattern->revision) : latest;
    }
    return sr_hold_set_latest_by(retention.holds, time_ms, latest);
}

struct release {
    struct sr_retention after;
    int64_t from;
};

/* The history of @keys was retained from @revision. */
static void note_release(struct release *release, struct sr_bytes keys, int64_t revision)
{
    if (sr_retained_from(release->after, keys) > revision) {
        release->from = smaller(release->from, revision);
    }
}

static void note_released_hold(void *release, const Strongroom__V1__LegalHold *hold)
{
    note_release(release, sr_bytes_from(hold->subject), hold->revision);
}

int64_t sr_released_from(struct sr_retention before, struct sr_retention after)
{
    struct release release = {after, SR_NOT_RETAINED};
    if (before.policy == NULL || before.policy == after.policy) {
        return release.from;
    }
    for (size_t i = 0; i < before.policy->n_retained; i++) {
        const Strongroom__V1__RetainedKeys *pattern = before.policy->retained[i];
        note_release(&release, sr_bytes_of(pattern->keys), pattern->revision);
    }
    sr_hold_set_subtract(before.holds, after.holds, note_released_hold, &release);
    return release.from;
}

/* ---- Purge markers ---- */

bool sr_purge_marker(enum sr_purge_kind kind, struct sr_bytes name, struct sr_buf *out)
{
    sr_buf_append(out, SR_INTERNAL_PREFIX, SR_INTERNAL_PREFIX_BYTES);
    sr_buf_append_u8(out, (uint8_t)kind);
    sr_buf_append(out, name.data, name.size);
    return out->size <= SR_KEY_BYTES_MAX;
}

bool sr_purge_marker_keys(struct sr_bytes key, struct sr_buf *end, struct sr_interval *ret)
{
    const size_t head = SR_INTERNAL_PREFIX_BYTES + 1;
    uint8_t kind = key.size > head && sr_key_is_internal(key) ? key.data[head - 1] : 0;
    if (kind != SR_PURGE_KEY && kind != SR_PURGE_SUBJECT) {
        return false;
    }
    ret->begin = (struct sr_bytes){key.data + head, key.size - head};
    if (kind == SR_PURGE_SUBJECT) {
        sr_buf_append(end, ret->begin.data, ret->begin.size - 1);
        sr_buf_append_u8(end, '/' + 1);
    }
    ret->end = sr_buf_bytes(end);
    return true;
}

/* Raises @last to the bound of each marker for @name up to @revision. */
static int find_marker(struct sr_view *view, enum sr_purge_kind kind, struct sr_bytes name,
                       int64_t revision, int64_t *last, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf key = {0};
    struct sr_version marker;
    if (name.size == 0 || !sr_purge_marker(kind, name, &key)) {
        return SR_OK;
    }
    int status = SR_OK;
    while (revision > *last &&
           (status = sr_view_get_any(view, sr_buf_bytes(&key), revision, &marker, err)) == SR_OK) {
        *last = larger(*last, marker.create_revision);
        revision = marker.mod_revision - 1;
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* ---- Views ---- */

static const void *message_for(const struct sr_view *view, enum sr_system_record_id id)
{
    return view == view->store->writer ? sr_system_record_current(view->store, id)
                                       : sr_system_record_message(view->store, id);
}

struct sr_retention sr_view_retention(const struct sr_view *view)
{
    return view == view->store->writer
               ? retention_ref(view->store->system_records[SR_SYSTEM_POLICY])
               : sr_store_retention(view->store);
}

struct sr_bytes sr_view_subject(const struct sr_view *view, struct sr_bytes key)
{
    SR_SHARED const Strongroom__ErasureState *erasure = message_for(view, SR_SYSTEM_ERASURE);
    size_t size = 0;
    for (size_t i = 0; size == 0 && i < erasure->n_patterns; i++) {
        size = sr_subject_size(erasure->patterns[i]->text, key);
    }
    return (struct sr_bytes){key.data, size};
}

uint32_t sr_view_erased_epoch(struct sr_view *view, struct sr_bytes key)
{
    struct sr_bytes prefix = sr_view_subject(view, key);
    return prefix.size > 0 ? sr_subject_info_of(view->store->subjects, prefix).erased : 0;
}

int sr_view_last_purge(struct sr_view *view, struct sr_bytes key, int64_t revision, int64_t *ret,
                       struct sr_err *err)
{
    *ret = -1;
    SR_TRY(find_marker(view, SR_PURGE_SUBJECT, sr_view_subject(view, key), revision, ret, err));
    return find_marker(view, SR_PURGE_KEY, key, revision, ret, err);
}

/* A marker is removed after the versions that it purges, so its absence reveals none. */
int sr_key_compact_revision(struct sr_view *view, struct sr_retention retention,
                            struct sr_bytes key, int64_t *revision, struct sr_err *err)
{
    int64_t from = sr_retained_from(retention, key);
    int64_t purged;
    if (from < *revision) {
        SR_TRY(sr_view_last_purge(view, key, *revision, &purged, err));
        *revision = purged > from ? purged : from;
    }
    return SR_OK;
}

int sr_check_retained(struct sr_view *view, struct sr_retention retention, int64_t compact_revision,
                      struct sr_bytes key, const struct sr_version *version, struct sr_err *err)
{
    struct sr_version newest;
    if (version->mod_revision >= compact_revision) {
        return SR_OK;
    }
    SR_TRY(sr_key_compact_revision(view, retention, key, &compact_revision, err));
    if (version->mod_revision > compact_revision) {
        return SR_OK;
    }
    if (version->tombstone) {
        return SR_NOT_FOUND;
    }
    int status = sr_view_get_any(view, key, compact_revision, &newest, err);
    if (status == SR_NOT_FOUND) {
        return sr_err_set(err, SR_CORRUPT, "revision %lld: in the log but not in the index",
                          (long long)version->mod_revision);
    }
    SR_TRY(status);
    return newest.mod_revision == version->mod_revision ? SR_OK : SR_NOT_FOUND;
}

int sr_view_check_retained(struct sr_view *view, struct sr_bytes key,
                           const struct sr_version *version, struct sr_err *err)
{
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    return sr_check_retained(view, retention, view->state.compact_revision, key, version, err);
}

int sr_view_get_oldest(struct sr_view *view, struct sr_bytes key, int64_t revision,
                       struct sr_work *work, struct sr_version *ret, struct sr_err *err)
{
    int64_t low = revision;
    int64_t high = sr_view_revision(view);
    *ret = (struct sr_version){0};
    /* The first three probes decide the common cases. */
    for (int probes = 0; low <= high; probes++) {
        int64_t at = probes == 0 ? low : probes < 3 ? high : low + (high - low) / 2;
        struct sr_version version = {0};
        int status = sr_view_get_any(view, key, at, &version, err);
        SR_TRY(status == SR_NOT_FOUND ? SR_OK : status);
        sr_work_spend(work, sr_key_weight(key));
        if (version.mod_revision >= revision) {
            *ret = version;
            high = version.mod_revision - 1;
        } else {
            low = at + 1;
        }
    }
    return SR_OK;
}

/* Returns a prefix of all @keys. */
static struct sr_bytes prefix_of(const struct sr_interval *keys)
{
    if (sr_interval_is_single(keys)) {
        return keys->begin;
    }
    size_t size = sr_interval_is_open_ended(keys) ? 0 : common_size(keys->begin, keys->end);
    bool ends_prefix = size < keys->begin.size && size + 1 == keys->end.size &&
                       keys->end.data[size] == keys->begin.data[size] + 1;
    return (struct sr_bytes){keys->begin.data, size + ends_prefix};
}

bool sr_view_lacks_history(const struct sr_view *view, const struct sr_interval *keys,
                           int64_t revision)
{
    if (!sr_view_lacks_revision(view, revision)) {
        return false;
    }
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    return revision < sr_retained_from(retention, prefix_of(keys)) ||
           sr_timeline_skips(&view->state.timeline, revision);
}
