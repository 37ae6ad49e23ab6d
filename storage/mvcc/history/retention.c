/* SPDX-License-Identifier: Apache-2.0
 *
 * Matches keys against retained patterns, legal holds, and markers.
 *
 * Compaction normally removes the versions that were replaced before the store's compact
 * revision. A pattern of the policy, or a legal hold on a subject (a person's key prefix), fixes
 * the compact revision of its keys at an earlier value. The marker of a purge or an erasure
 * raises it again (marker.h).
 *
 * Each member removes versions at its own pace. So whether a version is readable is computed
 * from replicated state, and never from whether it is still stored.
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
    bool is_marker = sr_marker_kind_of(key) != SR_MARKER_NONE;
    /* Other internal keys are never retained, even if a pattern matches. */
    if (!sr_retains_any(retention) || (sr_key_is_internal(key) && !is_marker)) {
        return SR_NOT_RETAINED;
    }
    /* A marker is retained with any of the records that it concerns. A change feed that reads their
     * history would otherwise not learn that they are gone. */
    key = is_marker ? sr_marker_name_start(key) : key;
    const Strongroom__V1__PolicyState *policy = retention.policy;
    /* One hold suffices. A new hold inherits the revision of those that cover it, and a wider hold
     * that is placed later cannot reach further back. So the innermost has the earliest
     * revision. */
    const Strongroom__V1__LegalHold *hold = sr_hold_of(retention.holds, key);
    int64_t from = hold != NULL ? hold->revision : SR_NOT_RETAINED;
    for (size_t i = 0; i < policy->n_retained; i++) {
        const char *pattern = policy->retained[i]->keys;
        if (is_marker ? sr_key_patterns_overlap(sr_bytes_of(pattern), key)
                      : sr_subject_size(pattern, key) > 0) {
            from = smaller(from, policy->retained[i]->revision);
        }
    }
    return from;
}

/* A search by time needs this, because compaction may have removed the event of the revision at
 * which a retention began. */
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

/* Notes that the history of @keys was retained from @revision, unless the new rules still retain
 * all of it. Compaction must return to the earliest such revision. If @keys is a pattern, it is
 * matched as if it were a key, so a star in a new rule matches its star. Reporting too much is
 * safe, because compaction checks each key against the new rules. */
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
    /* Every flush calls this. Versions of the policy are immutable, and a change of a hold makes
     * a new one, so equal pointers mean that nothing was released. */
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

/* ---- Views ---- */

/* The writer's view is that of apply. It must see the last command's changes, whether or not
 * they are published. */
static const void *message_for(const struct sr_view *view, enum sr_system_record_id id)
{
    return view == view->store->writer ? sr_system_record_current(view->store, id)
                                       : sr_system_record_message(view->store, id);
}

/* A reader gets the published rules, which can be newer than its view. That is safe, because a new
 * rule retains only history that was still readable when it was added, which an older view has
 * too. */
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
    /* The first match decides, because apply rejects a subject pattern that overlaps another. */
    for (size_t i = 0; size == 0 && i < erasure->n_patterns; i++) {
        size = sr_subject_size(erasure->patterns[i]->text, key);
    }
    return (struct sr_bytes){key.data, size};
}

/* The upload of a blob stores this epoch, so that a later erasure of its subject ends the
 * upload. */
uint32_t sr_view_erased_epoch(struct sr_view *view, struct sr_bytes key)
{
    struct sr_bytes prefix = sr_view_subject(view, key);
    return prefix.size > 0 ? sr_subject_info_of(view->store->subjects, prefix).erased : 0;
}

int sr_view_last_purge(struct sr_view *view, struct sr_bytes key, int64_t revision, int64_t *ret,
                       struct sr_err *err)
{
    *ret = -1;
    /* An erasure also removes the markers of its subject's purges, which have the keys of records.
     * The other markers name only the subject, like that of the erasure itself. */
    if (sr_marker_kind_of(key) == SR_MARKER_PURGE) {
        key = sr_marker_name_start(key);
    } else if (sr_key_is_internal(key)) {
        return SR_OK;
    } else {
        SR_TRY(sr_view_marker_bound(view, SR_MARKER_PURGE, key, revision, ret, err));
    }
    return sr_view_marker_bound(view, SR_MARKER_ERASE, sr_view_subject(view, key), revision, ret,
                                err);
}

/* Replaces the store's compact revision in @revision by the one to which compaction takes @key.
 * Compaction removes a marker only after the versions that it purges. So a member that no longer
 * finds the marker cannot expose any of them. */
static int find_compacted(struct sr_view *view, struct sr_retention retention, struct sr_bytes key,
                          int64_t *revision, struct sr_err *err)
{
    int64_t from = sr_retained_from(retention, key);
    int64_t purged;
    /* Otherwise the key has the store's compact revision. Compaction carries out a marker only once
     * that revision has reached it, and so could not raise it further. */
    if (from < *revision) {
        SR_TRY(sr_view_last_purge(view, key, *revision, &purged, err));
        *revision = purged > from ? purged : from;
    }
    return SR_OK;
}

int sr_key_compact_revision(struct sr_view *view, struct sr_retention retention,
                            struct sr_bytes key, int64_t *revision, struct sr_err *err)
{
    SR_TRY(find_compacted(view, retention, key, revision, err));
    return sr_view_purge_bound(view, key, revision, err);
}

int sr_check_retained(struct sr_view *view, struct sr_retention retention,
                      const struct sr_state *state, struct sr_bytes key,
                      const struct sr_version *version, struct sr_err *err)
{
    struct sr_version newest;
    int64_t compact_revision = state->compact_revision;
    SR_TRY(sr_view_check_purged(view, state->purge_revision, key, version, err));
    /* Even a tombstone is kept at exactly the store's compact revision, because a watch can start
     * there and must get that event. */
    if (version->mod_revision >= compact_revision) {
        return SR_OK;
    }
    SR_TRY(find_compacted(view, retention, key, &compact_revision, err));
    if (version->mod_revision > compact_revision) {
        return SR_OK;
    }
    /* A tombstone up to the key's compact revision is not needed. All older versions are removed
     * too, so the key appears deleted without it. */
    if (version->tombstone) {
        return SR_NOT_FOUND;
    }
    /* Of the remaining versions, only the one that is current at the key's compact revision is
     * kept. The lookup must find at least @version itself, so finding nothing is corruption. */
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
    return sr_check_retained(view, retention, &view->state, key, version, err);
}

int sr_view_get_oldest(struct sr_view *view, struct sr_bytes key, int64_t revision,
                       struct sr_work *work, struct sr_version *ret, struct sr_err *err)
{
    int64_t low = revision;
    int64_t high = sr_view_revision(view);
    *ret = (struct sr_version){0};
    /* A view can only find the newest version up to a revision, hence the bisection. The first
     * three probes decide the common cases: a version exactly at @revision, none after it, or
     * only one. */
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

/* Returns a prefix of all @keys. A range can be read at a compacted revision only if all its keys
 * are retained, or its result would silently lack some. A rule that matches this prefix proves
 * that. */
static struct sr_bytes prefix_of(const struct sr_interval *keys)
{
    if (sr_interval_is_single(keys)) {
        return keys->begin;
    }
    size_t size = sr_interval_is_open_ended(keys) ? 0 : common_size(keys->begin, keys->end);
    /* A request for the prefix "a/" has the end "a0". Its last byte differs, but belongs to the
     * prefix. */
    bool ends_prefix = size < keys->begin.size && size + 1 == keys->end.size &&
                       keys->end.data[size] == keys->begin.data[size] + 1;
    return (struct sr_bytes){keys->begin.data, size + ends_prefix};
}

int64_t sr_view_retained_from(const struct sr_view *view, const struct sr_interval *keys)
{
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    return sr_retained_from(retention, prefix_of(keys));
}

/* Whether any takeover has skipped @revision. The timeline has only the latest ones. */
static bool is_skipped(const struct sr_view *view, int64_t revision)
{
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    for (size_t i = 0; retention.policy != NULL && i < retention.policy->n_gaps; i++) {
        const Strongroom__V1__RevisionGap *gap = retention.policy->gaps[i];
        if (revision > gap->after && revision < gap->until) {
            return true;
        }
    }
    return sr_timeline_skips(&view->state.timeline, revision);
}

bool sr_view_lacks_history(const struct sr_view *view, const struct sr_interval *keys,
                           int64_t revision)
{
    if (!sr_view_lacks_revision(view, revision)) {
        return false;
    }
    /* No retention has the revisions that a restore has skipped. */
    return revision < sr_view_retained_from(view, keys) || is_skipped(view, revision);
}
