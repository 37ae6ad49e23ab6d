/* SPDX-License-Identifier: Apache-2.0
 *
 * Evaluates a transaction's compares, as etcd does. A compare of an interval holds if it holds for
 * every live key in it. If there is no live key, it compares with 0; a compare by value then never
 * holds. An unknown target compares 0 with 0. An unknown result holds, except in a compare by value
 * that finds no value.
 *
 * The compares choose between the transaction's two branches. Clients rely on these rules: for
 * example, "the create revision is 0" is how they test that a key does not exist.
 *
 * An interval can have any number of keys, so the evaluation stops with SR_AGAIN when its work is
 * exhausted. A read then continues at the same revision in a later view, and keeps only a copy of
 * its position meanwhile. A write is rejected as too expensive.
 */
#include "storage/state/kv/compare.h"

#include "proto/message.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/pending/pending_purge.h"
#include "storage/state/range/range.h"

static int order_of(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

/* Returns the number in the request. A client sets the target and the member of the union
 * separately. If they disagree, the number is 0 as in etcd, and the wrong member must not be
 * read. */
static int64_t expected_number(const Etcdserverpb__Compare *compare)
{
    switch (compare->target) {
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION:
        return compare->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION
                   ? compare->version
                   : 0;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE:
        return compare->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION
                   ? compare->create_revision
                   : 0;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD:
        return compare->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION
                   ? compare->mod_revision
                   : 0;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE:
        return compare->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE
                   ? compare->lease
                   : 0;
    default:
        return 0;
    }
}

static int64_t actual_number(const Etcdserverpb__Compare *compare, const struct sr_version *version)
{
    switch (compare->target) {
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION:
        return version->version;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE:
        return version->create_revision;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD:
        return version->mod_revision;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE:
        return version->lease;
    default:
        return 0;
    }
}

static bool result_holds(const Etcdserverpb__Compare *compare, int order)
{
    switch (compare->result) {
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL:
        return order == 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER:
        return order > 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS:
        return order < 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL:
        return order != 0;
    default:
        return true;
    }
}

static bool is_by_value(const Etcdserverpb__Compare *compare)
{
    return compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
}

static int holds_for(const Etcdserverpb__Compare *compare, struct sr_view *view,
                     struct sr_bytes key, const struct sr_version *version, bool *ret_holds,
                     struct sr_err *err)
{
    if (!is_by_value(compare)) {
        *ret_holds = result_holds(
            compare, order_of(actual_number(compare, version), expected_number(compare)));
        return SR_OK;
    }
    struct sr_bytes expected = {NULL, 0};
    if (compare->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE) {
        expected = sr_bytes_from(compare->value);
    }
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    /* The stored bytes may be compressed or encrypted, but the client compares what it has put. */
    int status = sr_view_plain_value(view, key, version, &value, err);
    if (status == SR_OK) {
        *ret_holds = result_holds(compare, sr_bytes_compare(sr_buf_bytes(&value), expected));
    } else if (status == SR_NOT_FOUND) {
        /* An erased value counts as missing. In apply, so does one that cannot be decoded, because
         * an error would stop every member. */
        *ret_holds = false;
        status = SR_OK;
    }
    return status;
}

/* The result without a live key. A missing value is not an empty one, so even "not equal" fails. */
static bool holds_for_nothing(const Etcdserverpb__Compare *compare)
{
    return !is_by_value(compare) && result_holds(compare, order_of(0, expected_number(compare)));
}

static int holds_in_interval(const Etcdserverpb__Compare *compare,
                             const struct sr_interval *interval, struct sr_compares *at,
                             struct sr_view *view, int64_t revision, struct sr_work *work,
                             bool *ret_holds, struct sr_err *err)
{
    struct sr_bytes after = {at->last.data, at->last.size};
    struct sr_scan *scan = NULL;
    bool holds = true;
    int status = sr_scan_open(view, interval, revision, after.size > 0 ? &after : NULL, &scan, err);
    while (status == SR_OK && holds) {
        struct sr_bytes key;
        struct sr_version version;
        status = sr_scan_step(scan, work, &key, &version, err);
        if (status == SR_OK) {
            at->any = true;
            /* Only this target reads the value. The numbers come with the scan. */
            if (is_by_value(compare)) {
                sr_work_spend_value(work, &version);
            }
            status = holds_for(compare, view, key, &version, &holds, err);
        }
    }
    /* The position includes skipped keys, so a long run of deleted ones is not scanned again. It is
     * empty if this step examined none, and the old one then stays valid. */
    if (status == SR_AGAIN && sr_scan_position(scan).size > 0) {
        struct sr_bytes position = sr_scan_position(scan);
        sr_buf_clear(&at->last);
        sr_buf_append(&at->last, position.data, position.size);
    }
    sr_scan_close(scan);
    if (status != SR_OK && status != SR_NOT_FOUND) {
        return status;
    }
    /* An earlier step may have found the only live keys, so `any` is kept between steps. */
    *ret_holds = at->any ? holds : holds_for_nothing(compare);
    return SR_OK;
}

/* Finds the tombstone of @key, which is not live at @revision. A client that writes a deleted
 * record again compares with it, or it could revive one that was created and deleted again since
 * it was read. SR_NOT_FOUND: the history does not show one. That includes a compacted tombstone,
 * which only some members still store. */
static int find_deletion(struct sr_view *view, struct sr_bytes key, int64_t revision,
                         struct sr_work *work, struct sr_version *ret, struct sr_err *err)
{
    if (sr_key_is_internal(key) || sr_view_hides(view, key) != NULL) {
        return SR_NOT_FOUND;
    }
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    int64_t compacted = sr_view_compact_revision(view);
    SR_TRY(sr_view_get_any(view, key, revision, ret, err));
    SR_TRY(sr_key_compact_revision(view, retention, key, &compacted, err));
    if (!ret->tombstone || ret->mod_revision <= compacted) {
        return SR_NOT_FOUND;
    }
    /* A tombstone is not encrypted, so only the version before it shows an erasure. */
    struct sr_version deleted = {0};
    SR_TRY(sr_view_get_any(view, key, ret->mod_revision - 1, &deleted, err));
    return sr_view_check_erased(view, key, &deleted, deleted.mod_revision, work, err);
}

/* Checks the retained_revision of @compare. SR_NOT_FOUND: it does not hold. A purge leaves the
 * current version as it is, so no other compare keeps a client from writing a purged value again. A
 * compacted version fails too, because compaction also removes the evidence of its purge. */
static int check_retained_revision(const Etcdserverpb__Compare *compare, struct sr_view *view,
                                   int64_t revision, struct sr_work *work, struct sr_err *err)
{
    struct sr_bytes key = sr_bytes_from(compare->key);
    int64_t wanted = compare->retained_revision;
    if (compare->range_end.len > 0 || wanted < 0 || wanted > revision) {
        return SR_NOT_FOUND;
    }
    /* The charge must not depend on whether this member still stores the version. */
    sr_work_spend(work, 1);
    struct sr_version version = {0};
    SR_TRY(sr_view_get(view, key, wanted, &version, err));
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    if (version.mod_revision != wanted ||
        sr_pending_purge_covers(retention.policy, key, &version)) {
        return SR_NOT_FOUND;
    }
    SR_TRY(sr_view_check_retained(view, key, &version, err));
    return sr_view_check_erased(view, key, &version, wanted, work, err);
}

static int compare_holds(const Etcdserverpb__Compare *compare, struct sr_compares *at,
                         struct sr_view *view, int64_t revision, struct sr_work *work,
                         bool *ret_holds, struct sr_err *err)
{
    struct sr_interval interval = {.begin = sr_bytes_from(compare->key),
                                   .end = sr_bytes_from(compare->range_end)};
    if (interval.end.size > 0 && !sr_interval_is_empty(&interval)) {
        return holds_in_interval(compare, &interval, at, view, revision, work, ret_holds, err);
    }
    /* This is a single key, or an interval whose end is not after its beginning. As in etcd, the
     * latter is no error. It can contain no key, so it needs no scan, whose seek apply would
     * charge. Without a scan, the remaining work must be checked here. */
    if (work->left == 0) {
        return SR_AGAIN;
    }
    struct sr_version version = {0};
    int status = SR_NOT_FOUND;
    if (interval.end.size == 0) {
        status = sr_range_get(view, interval.begin, revision, &version, err);
        if (status == SR_NOT_FOUND && compare->with_deletion &&
            compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD) {
            status = find_deletion(view, interval.begin, revision, work, &version, err);
        }
    }
    /* A missing key is not charged, so only the limits on the request's size and operations bound
     * the number of these lookups. */
    if (status == SR_NOT_FOUND) {
        *ret_holds = holds_for_nothing(compare);
        return SR_OK;
    }
    sr_work_spend(work, 1);
    if (is_by_value(compare)) {
        sr_work_spend_value(work, &version);
    }
    SR_TRY(status);
    return holds_for(compare, view, interval.begin, &version, ret_holds, err);
}

int sr_compares_step(struct sr_compares *at, const Etcdserverpb__TxnRequest *txn,
                     struct sr_view *view, int64_t revision, struct sr_work *work, bool *ret_hold,
                     struct sr_err *err)
{
    bool hold = true;
    while (at->done < txn->n_compare && hold) {
        const Etcdserverpb__Compare *compare = txn->compare[at->done];
        SR_TRY(compare_holds(compare, at, view, revision, work, &hold, err));
        if (hold && compare->retained_revision != 0) {
            int status = check_retained_revision(compare, view, revision, work, err);
            SR_TRY(status == SR_NOT_FOUND ? SR_OK : status);
            hold = status == SR_OK;
        }
        at->done++;
        at->any = false;
        sr_buf_clear(&at->last);
    }
    *ret_hold = hold;
    return SR_OK;
}

void sr_compares_close(struct sr_compares *at)
{
    sr_buf_close(&at->last);
    *at = (struct sr_compares){0};
}
