/* SPDX-License-Identifier: Apache-2.0
 *
 * Executes a Range, the read of a key or an interval, as etcd does. A large one must not block its
 * thread, so it runs in batches. Each batch may have a newer view (a snapshot of the store), but
 * reads the same revision. The candidates are the keys that are live at that revision:
 *
 *    candidates ──count──► filters ──► sort ──► limit ──► pack
 *
 * As in etcd, the count covers all candidates, regardless of the filters and the limit. In key
 * order, keys are packed as they are scanned. For any other order, candidates are collected and
 * sorted first (range_sort.c), and values are read only for those that remain, unless the order is
 * by value.
 *
 *    SCAN ──key order──────────► COUNT ────► DONE
 *      └────any other order────► FILL ───────►┘
 *
 * Once the limit is reached, the remaining keys only have to be counted (key_counter.h).
 *
 * If compaction removes the revision of a range that requested the latest one, the range restarts
 * at a newer revision. Nothing has been sent yet, so this is invisible to the client. It also
 * restarts if an erasure takes records from it. A range that names its revision restarts at that
 * same revision, and is rejected if it is no longer readable. After the first chunk, a range fails
 * instead of restarting.
 *
 * The response can also be consumed in chunks during the scan. A chunk is complete when the next
 * key does not fit, so the last one, which carries the count, is empty only if the entire result
 * is.
 */
#include "storage/state/range/range.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/huge.h"
#include "proto/limits.h"
#include "proto/rejection.h"
#include "storage/mvcc/count/key_counter.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/range/range_sort.h"
#include "storage/state/range/response.h"

/* Without a limit, frequent compactions or erasures could keep a long range running forever. */
#define RESTARTS_MAX 3
/* As in etcd, the first chunk is small, so that it arrives early. Each later one may have twice as
 * many keys. */
#define FIRST_CHUNK_KEYS 10

enum phase { PHASE_START, PHASE_SCAN, PHASE_COUNT, PHASE_FILL, PHASE_DONE };

struct sr_range {
    const Etcdserverpb__RangeRequest *request;
    struct sr_interval interval;
    bool fixed; /* inside a transaction: the revision was given, and checked */
    /* A compacted revision may be read, if the policy or a legal hold retains the keys' history. */
    bool reads_retained;
    /* The store's compact revision at the start. It distinguishes a new compaction from the one
     * that a read of retained history has already allowed for. It stays 0 in a transaction, which
     * reads no retained history. */
    int64_t compact_revision;
    enum phase phase;
    unsigned restarts;
    /* Detects that a person's records were erased between two batches, which affects all revisions.
     * The response would have only some of them. A read-only transaction has its own guard. */
    struct sr_read_guard guard;
    int64_t revision; /* to read at */
    /* The store's revision at the start. As in etcd, the response reports that even for a read of
     * the past. */
    int64_t header_revision;
    int64_t count;                  /* candidates */
    int64_t matched;                /* those that pass the filters */
    int64_t packed;                 /* those that are in the response */
    int64_t limit;                  /* the request's, or `packed` once the page is full */
    size_t page_bytes;              /* 0: no limit */
    struct sr_buf last;             /* last key scanned; the next batch starts after it */
    struct sr_range_sorter *sorter; /* NULL: key order */
    struct sr_key_counter *counter; /* in PHASE_COUNT */
    struct sr_buf own;
    struct sr_buf *body; /* packed so far: `own`, or a transaction's */
    size_t begin;        /* where this range begins in it */
    size_t bytes_max;    /* how large body may become */
    /* For a chunked range. */
    size_t chunk_keys_max; /* 0: not chunked */
    size_t chunk_keys;     /* in body */
    struct sr_buf chunk;   /* complete, and not taken yet; empty: there is none */
};

struct sr_range *sr_range_new(const Etcdserverpb__RangeRequest *request)
{
    struct sr_range *range = sr_zalloc(sizeof(*range));
    range->request = request;
    range->body = &range->own;
    range->bytes_max = SR_RESPONSE_BYTES_MAX;
    range->interval.begin = sr_bytes_from(request->key);
    range->interval.end = sr_bytes_from(request->range_end);
    return range;
}

struct sr_range *sr_range_new_chunked(const Etcdserverpb__RangeRequest *request)
{
    struct sr_range *range = sr_range_new(request);
    range->chunk_keys_max = FIRST_CHUNK_KEYS;
    /* Each chunk is a RangeResponse within a message of the stream. */
    range->begin = sr_response_begin(&range->own, SR_TAG_STREAM_RANGE_RESPONSE);
    return range;
}

void sr_range_set_page_bytes(struct sr_range *range, size_t bytes)
{
    sr_check(range->phase == PHASE_START);
    range->page_bytes = bytes;
}

void sr_range_read_retained(struct sr_range *range, bool is_wanted)
{
    sr_check(range->phase == PHASE_START);
    range->reads_retained = is_wanted;
}

struct sr_buf *sr_range_chunk(struct sr_range *range)
{
    return &range->chunk;
}

struct sr_range *sr_range_new_at(const Etcdserverpb__RangeRequest *request, int64_t revision,
                                 struct sr_buf *body, size_t bytes_max)
{
    struct sr_range *range = sr_range_new(request);
    range->fixed = true;
    range->revision = revision;
    range->body = body;
    range->begin = body->size;
    range->bytes_max = bytes_max;
    return range;
}

void sr_range_free(struct sr_range *range)
{
    if (range == NULL) {
        return;
    }
    sr_range_sorter_free(range->sorter);
    sr_key_counter_free(range->counter);
    sr_read_guard_reset(&range->guard);
    sr_buf_close(&range->last);
    sr_buf_close(&range->own);
    sr_buf_close(&range->chunk);
    sr_free(range);
}

int sr_range_get(struct sr_view *view, struct sr_bytes key, int64_t revision,
                 struct sr_version *ret_version, struct sr_err *err)
{
    /* A read may name a key that no put would accept. That is not an error. */
    if (key.size == 0 || key.size > SR_KEY_BYTES_MAX) {
        return SR_NOT_FOUND;
    }
    return sr_view_get(view, key, revision, ret_version, err);
}

static bool passes_filters(const Etcdserverpb__RangeRequest *request,
                           const struct sr_version *version)
{
    return (request->max_mod_revision == 0 || version->mod_revision <= request->max_mod_revision) &&
           (request->min_mod_revision == 0 || version->mod_revision >= request->min_mod_revision) &&
           (request->max_create_revision == 0 ||
            version->create_revision <= request->max_create_revision) &&
           (request->min_create_revision == 0 ||
            version->create_revision >= request->min_create_revision);
}

static bool lacks_revision(const struct sr_range *range, const struct sr_view *view)
{
    return range->reads_retained ? sr_view_lacks_history(view, &range->interval, range->revision)
                                 : sr_view_lacks_revision(view, range->revision);
}

/* Chooses the revision, and rejects the range if that cannot be read. */
static int start(struct sr_range *range, struct sr_view *view, struct sr_err *err)
{
    const Etcdserverpb__RangeRequest *request = range->request;
    range->phase = PHASE_SCAN;
    range->packed = 0;
    range->limit = request->limit > 0 ? request->limit : INT64_MAX;
    range->sorter = sr_range_sorter_new(request);
    if (range->fixed) {
        return SR_OK;
    }
    range->header_revision = sr_view_revision(view);
    range->revision = request->revision > 0 ? request->revision : range->header_revision;
    if (range->revision > range->header_revision) {
        return sr_reject(err, SR_API_FUTURE_REVISION);
    }
    range->compact_revision = sr_view_compact_revision(view);
    if (lacks_revision(range, view)) {
        return sr_reject(err, SR_API_COMPACTED);
    }
    return SR_OK;
}

/* Discards what was read, or rejects the range with @cause. */
static int restart(struct sr_range *range, enum sr_api_error cause, struct sr_err *err)
{
    if (range->restarts == RESTARTS_MAX) {
        return sr_reject(err, cause);
    }
    range->restarts++;
    range->phase = PHASE_START;
    sr_read_guard_reset(&range->guard);
    range->count = range->matched = 0;
    range->chunk_keys = 0;
    sr_buf_clear(&range->last);
    range->body->size = range->begin;
    sr_range_sorter_free(range->sorter);
    range->sorter = NULL;
    sr_key_counter_free(range->counter);
    range->counter = NULL;
    return SR_OK;
}

/* Completes the chunk if the next key, of @size bytes, does not fit. The batch then stops after
 * this key. A chunk takes its first record whatever the size, or a large one could never be
 * sent. */
static void cut_chunk(struct sr_range *range, size_t size, struct sr_work *work)
{
    if (range->chunk_keys == range->chunk_keys_max ||
        (range->chunk_keys > 0 &&
         range->own.size - range->begin + size > SR_RANGE_CHUNK_BYTES_MAX)) {
        /* The two buffers are swapped, so that the chunk is not copied. */
        struct sr_buf empty = range->chunk;
        sr_response_end(&range->own, range->begin);
        range->chunk = range->own;
        range->own = empty;
        (void)sr_response_begin(&range->own, SR_TAG_STREAM_RANGE_RESPONSE);
        /* The client gets this chunk, so a restart would repeat keys and mix two revisions. */
        range->restarts = RESTARTS_MAX;
        /* In a long stream, unlimited doubling would overflow to 0, which means not chunked. */
        range->chunk_keys_max += range->chunk_keys_max < SIZE_MAX / 2 ? range->chunk_keys_max : 0;
        range->chunk_keys = 0;
        /* Only one complete chunk can be held, so the caller must take it before the next. */
        work->left = 0;
    }
    range->chunk_keys++;
}

static int pack_one(struct sr_range *range, struct sr_view *view, struct sr_bytes key,
                    const struct sr_version *version, struct sr_work *work, struct sr_err *err)
{
    bool with_value = !range->request->keys_only;
    size_t size = sr_response_key_value_size(key, version, with_value);
    /* Lowering the limit ends the page before this record, and sets `more`. */
    if (range->page_bytes > 0 && range->packed > 0 &&
        range->body->size + size > range->page_bytes) {
        range->limit = range->packed;
        return SR_OK;
    }
    if (range->chunk_keys_max > 0) {
        cut_chunk(range, size, work);
    }
    /* The first comparison keeps the subtraction from wrapping around, because a transaction also
     * appends its own fields to the body. */
    if (range->body->size > range->bytes_max || size > range->bytes_max - range->body->size) {
        return sr_reject(err, SR_API_RESPONSE_TOO_LARGE);
    }
    /* A large response moves to huge pages, which saves the copies and page faults of its growth. A
     * chunk is cut before it grows far. This affects only the speed, so it is harmless that apply,
     * which has the writer's view, does without it. */
    if (range->chunk_keys_max == 0 && !sr_view_is_writer(view)) {
        sr_huge_grow(range->body, size);
    }
    if (with_value) {
        sr_work_spend_value(work, version);
    }
    range->packed++;
    return sr_response_key_value(range->body, SR_TAG_RANGE_KVS, view, key, version, with_value,
                                 err);
}

/* Counts one live key, and sorts or packs it if it passes the filters. */
static int add_candidate(struct sr_range *range, struct sr_view *view, struct sr_bytes key,
                         const struct sr_version *version, struct sr_work *work, struct sr_err *err)
{
    const Etcdserverpb__RangeRequest *request = range->request;
    /* An erasure destroys only the encryption key, so old versions are still stored. They must not
     * appear even as keys or in the count. */
    int found = sr_view_check_erased(view, key, version, range->revision, work, err);
    /* In retained history, omit a version that an erasure has compacted, even if this node has not
     * removed it yet. Otherwise, the result would depend on which node serves the read. */
    if (found == SR_OK && range->revision < range->compact_revision) {
        /* The check looks up the key's own compact revision, and then its version at that
         * revision. */
        sr_work_spend(work, 2 * sr_key_weight(key));
        found = sr_view_check_retained(view, key, version, err);
    }
    if (found != SR_OK) {
        return found == SR_NOT_FOUND ? SR_OK : found;
    }
    range->count++;
    if (request->count_only || !passes_filters(request, version)) {
        return SR_OK;
    }
    range->matched++;
    if (range->sorter != NULL) {
        /* Only this order reads the value of every candidate. Without the charge, a batch of large
         * values would block the thread. */
        if (request->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE) {
            sr_work_spend_value(work, version);
        }
        int status = sr_range_sorter_add(range->sorter, view, key, version, err);
        return status == SR_LIMIT ? sr_reject(err, SR_API_RESPONSE_TOO_LARGE) : status;
    }
    if (range->matched > range->limit) {
        return SR_OK;
    }
    return pack_one(range, view, key, version, work, err);
}

bool sr_interval_is_empty(const struct sr_interval *interval)
{
    sr_check(interval->end.size > 0);
    return !sr_bytes_equal(interval->end, SR_NO_END) &&
           sr_bytes_compare(interval->end, interval->begin) <= 0;
}

/* Whether the keys after those scanned so far can be left to a counter. That needs one match beyond
 * the limit, which decides `more`. A sort needs all keys. The counter uses a cache of this node, so
 * apply, whose work must be the same on all members, must not use it. The counter also does not
 * omit such versions of retained history as an erasure has compacted. */
static bool needs_only_count(const struct sr_range *range, const struct sr_view *view)
{
    const Etcdserverpb__RangeRequest *request = range->request;
    return (request->count_only || range->matched > range->limit) && range->sorter == NULL &&
           !sr_view_is_writer(view) && range->revision >= range->compact_revision;
}

static int add_candidates(struct sr_range *range, struct sr_view *view, struct sr_work *work,
                          struct sr_scan *scan, struct sr_err *err)
{
    while (!needs_only_count(range, view)) {
        struct sr_bytes key;
        struct sr_version version;
        SR_TRY(sr_scan_step(scan, work, &key, &version, err));
        SR_TRY(add_candidate(range, view, key, &version, work, err));
    }
    return SR_OK;
}

static int scan_batch(struct sr_range *range, struct sr_view *view, struct sr_work *work,
                      struct sr_err *err)
{
    struct sr_bytes after = {range->last.data, range->last.size};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_TRY(sr_scan_open(view, &range->interval, range->revision, after.size > 0 ? &after : NULL,
                        &scan, err));
    /* SR_OK: only the count is left. SR_AGAIN: the batch is over. SR_NOT_FOUND: the keys have
     * ended. */
    int status = add_candidates(range, view, work, scan, err);
    if (status == SR_OK) {
        range->phase = PHASE_COUNT;
        range->counter =
            sr_key_counter_new(&range->interval, sr_scan_position(scan), range->revision);
    }
    /* The position includes skipped keys, so a long run of deleted ones is not scanned again. It is
     * empty if this batch examined none, and the old one then stays valid. */
    if (status == SR_AGAIN && sr_scan_position(scan).size > 0) {
        struct sr_bytes position = sr_scan_position(scan);
        sr_buf_clear(&range->last);
        sr_buf_append(&range->last, position.data, position.size);
    }
    if (status == SR_NOT_FOUND) {
        range->phase = range->sorter != NULL ? PHASE_FILL : PHASE_DONE;
        return SR_OK;
    }
    return status;
}

/* As in etcd, an interval without an end is a single key, which needs only a lookup. One whose end
 * is not after its beginning has an empty result, and is not an error. */
static int scan(struct sr_range *range, struct sr_view *view, struct sr_work *work,
                struct sr_err *err)
{
    if (range->interval.end.size > 0 && !sr_interval_is_empty(&range->interval)) {
        return scan_batch(range, view, work, err);
    }
    struct sr_version version;
    int status = SR_NOT_FOUND;
    sr_work_spend(work, 1);
    if (range->interval.end.size == 0) {
        status = sr_range_get(view, range->interval.begin, range->revision, &version, err);
    }
    if (status != SR_NOT_FOUND) {
        SR_TRY(status);
        SR_TRY(add_candidate(range, view, range->interval.begin, &version, work, err));
    }
    range->phase = range->sorter != NULL ? PHASE_FILL : PHASE_DONE;
    return SR_OK;
}

static int count_rest(struct sr_range *range, struct sr_view *view, struct sr_work *work,
                      struct sr_err *err)
{
    int status = sr_key_counter_step(range->counter, view, work, &range->count, err);
    range->phase = status == SR_OK ? PHASE_DONE : PHASE_COUNT;
    return status;
}

/* Packs the sorted candidates, until the limit is reached or @work is exhausted. */
static int fill(struct sr_range *range, struct sr_view *view, struct sr_work *work,
                struct sr_err *err)
{
    struct sr_bytes key;
    while (work->left > 0) {
        if (range->packed == range->limit || !sr_range_sorter_next(range->sorter, &key)) {
            range->phase = PHASE_DONE;
            return SR_OK;
        }
        sr_work_spend(work, 1);
        if (sr_view_hides(view, key) != NULL) {
            /* A request for erasure has hidden the key since the scan. The guard has noted that, so
             * the caller restarts the read. The lookup below would report corruption. */
            return SR_AGAIN;
        }
        struct sr_version version;
        /* The scan may have used another view, so look the version up again. */
        int status = sr_view_get(view, key, range->revision, &version, err);
        if (status == SR_NOT_FOUND) {
            return sr_err_set(err, SR_CORRUPT, "range: a scanned key is missing");
        }
        SR_TRY(status);
        SR_TRY(pack_one(range, view, key, &version, work, err));
    }
    return SR_AGAIN;
}

static void finish_range(struct sr_range *range)
{
    const Etcdserverpb__RangeRequest *request = range->request;
    bool more = !request->count_only && range->matched > range->limit;
    sr_response_number(range->body, SR_TAG_RANGE_MORE, more);
    sr_response_number(range->body, SR_TAG_RANGE_COUNT, range->count);
}

int sr_range_continue(struct sr_range *range, struct sr_view *view, struct sr_work *work,
                      struct sr_err *err)
{
    sr_check(work->left > 0 && range->phase != PHASE_DONE && range->chunk.size == 0);
    if (range->phase == PHASE_START) {
        SR_TRY(start(range, view, err));
    }
    if (sr_view_disturb_if_purged(view, range->revision)) {
        return SR_AGAIN;
    }
    if (range->phase == PHASE_SCAN) {
        SR_TRY(scan(range, view, work, err));
    }
    if (range->phase == PHASE_COUNT) {
        SR_TRY(count_rest(range, view, work, err));
    }
    if (range->phase == PHASE_FILL) {
        SR_TRY(fill(range, view, work, err));
    }
    finish_range(range);
    return SR_OK;
}

int sr_range_step(struct sr_range *range, struct sr_view *view, size_t work_max, struct sr_err *err)
{
    struct sr_work work = {.left = work_max};
    /* A compaction since the last batch may have removed versions that the range needs. That also
     * holds for retained history, because a compaction removes erased subjects. */
    if (range->phase != PHASE_START && range->revision < sr_view_compact_revision(view) &&
        (range->compact_revision < sr_view_compact_revision(view) || lacks_revision(range, view))) {
        SR_TRY(restart(range, SR_API_COMPACTED, err));
    }
    sr_view_guard(view, &range->guard);
    int status = sr_range_continue(range, view, &work, err);
    /* The view belongs to the caller, so it must not keep a pointer into this range. */
    sr_view_guard(view, NULL);
    if (range->guard.is_disturbed && (status == SR_OK || status == SR_AGAIN)) {
        /* Even a finished response is discarded, because it may have only some records of the
         * erased person. */
        SR_TRY(restart(range, SR_API_READ_ERASED, err));
        return SR_AGAIN;
    }
    return status;
}

void sr_range_pack(struct sr_range *range, struct sr_buf *body)
{
    sr_check(range->phase == PHASE_DONE && range->body == &range->own);
    /* The buffer can be handed over without a copy only if nothing precedes the fields in
     * either. */
    if (body->size > 0 || range->begin > 0) {
        sr_buf_append(body, range->own.data + range->begin, range->own.size - range->begin);
        return;
    }
    sr_buf_close(body);
    *body = range->own;
    range->own = (struct sr_buf){0};
}

/* This memory counts toward the node's budget for responses. A transaction counts its own body, so
 * that is not included. */
size_t sr_range_held_bytes(const struct sr_range *range)
{
    size_t sorted = range->sorter == NULL ? 0 : sr_range_sorter_held_bytes(range->sorter);
    return range->own.size + sorted;
}

int64_t sr_range_header_revision(const struct sr_range *range)
{
    return range->header_revision;
}
