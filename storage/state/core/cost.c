/* SPDX-License-Identifier: Apache-2.0
 *
 * A request of a few bytes, such as the deletion of a prefix, can name any amount of data. Applying
 * it could block all other writes, or exhaust the memory of every member. So apply measures a
 * command before executing it, and rejects it if it exceeds a budget (decision 0125). A charge must
 * depend only on the replicated state, or members would reject different commands.
 *
 * This file defines what each operation costs. Examining a key costs its weight (sr_key_weight),
 * and writing a version costs as much again. A stored value costs by its size wherever it is held
 * in memory: in a response, a sort, or a copy. The request's own values are free, because the size
 * of a log entry bounds them.
 */
#include "storage/state/core/cost.h"

#include "proto/limits.h"
#include "storage/mvcc/lease/lease_keys.h"

/* Multiples of a key's weight, which grows with its length. OWN_PUT is for reading a key that the
 * same transaction has put, after which a scan may have to seek. AUTHORIZE and REVOKE are for each
 * key of a lease, and ERASE for each key of a subject (a person who is being erased). These numbers
 * decide which commands are rejected, so members with different ones would diverge. */
enum { PUT = 2, OWN_PUT = 8, AUTHORIZE = 1, REVOKE = 3, ERASE = 3 };
_Static_assert((AUTHORIZE + REVOKE + 1) * SR_LEASE_WEIGHT_MAX <= SR_COMMAND_COST_MAX,
               "every lease can be revoked by an author of weight 1");
/* Each range of a transaction is compared with all of its earlier puts. One comparison is cheap,
 * but their number is quadratic. */
#define COMPARISONS_PER_UNIT 64

struct put {
    struct sr_bytes key;
    size_t plain_size;
};

/* The totals of some live keys. */
struct extent {
    size_t keys;
    size_t weight;
    size_t value_bytes;
    size_t largest_value_bytes;
};

struct sr_cost sr_cost_begin(struct sr_store *store, size_t entry_cost)
{
    /* A log entry holds many commands, and is applied as a whole. Once it is expensive, only small
     * commands still run in it. */
    size_t budget = entry_cost < SR_ENTRY_FILL_COST ? SR_COMMAND_COST_MAX : SR_SMALL_COMMAND_COST;
    /* The work stops at 0. The extra unit distinguishes an exceeded budget from one that is met. */
    return (struct sr_cost){
        .view = sr_writer_view(store), .work = {.left = budget + 1}, .budget = budget};
}

size_t sr_cost_end(struct sr_cost *cost)
{
    sr_buf_close(&cost->puts);
    return cost->budget + 1 - cost->work.left;
}

enum sr_api_error sr_cost_error(const struct sr_cost *cost)
{
    if (cost->work.left > 0) {
        return cost->is_lease_full ? SR_API_LEASE_FULL : SR_API_NONE;
    }
    /* A command that had only the small budget may fit in another entry, and is proposed again. */
    return cost->budget < SR_COMMAND_COST_MAX ? SR_API_ENTRY_FULL : SR_API_TOO_EXPENSIVE;
}

/* Rounding down omits less than one unit for each call, so a short value costs only its key. */
void sr_cost_bytes(struct sr_cost *cost, size_t size)
{
    sr_work_spend(&cost->work, size / SR_COST_UNIT_BYTES);
}

/* ---- Measuring ---- */

static void extend(struct extent *extent, struct sr_bytes key, size_t value_bytes)
{
    extent->keys++;
    extent->weight += sr_key_weight(key);
    extent->value_bytes += value_bytes;
    if (value_bytes > extent->largest_value_bytes) {
        extent->largest_value_bytes = value_bytes;
    }
}

/* Adds the @keys that are live at @revision to @extent, as far as @work lasts. Without @extent, it
 * charges @work for every key that was live at any revision that can be read. */
static int measure(struct sr_view *view, const struct sr_interval *keys, int64_t revision,
                   struct sr_work *work, struct extent *extent, struct sr_err *err)
{
    struct sr_scan *scan = NULL;
    struct sr_bytes key = keys->begin;
    struct sr_version version;
    int status = SR_NOT_FOUND;
    /* An interval without an end is a single key. */
    if (keys->end.size == 0) {
        sr_work_spend(work, sr_key_weight(key));
        status = extent != NULL ? sr_range_get(view, key, revision, &version, err) : SR_NOT_FOUND;
        if (status == SR_OK) {
            extend(extent, key, sr_version_plain_size(&version));
        }
        return status == SR_NOT_FOUND ? SR_OK : status;
    }
    /* Without work, the command is already over its budget, and an empty interval has no keys.
     * Neither needs a scan, so the status stays SR_NOT_FOUND, which is the normal end. */
    if (work->left > 0 && !sr_interval_is_empty(keys)) {
        status = sr_scan_open(view, keys, revision, NULL, &scan, err);
    }
    if (status == SR_OK && extent == NULL) {
        sr_scan_include_deleted(scan);
    }
    while (status == SR_OK && (status = sr_scan_step(scan, work, &key, &version, err)) == SR_OK) {
        if (extent != NULL) {
            extend(extent, key, sr_version_plain_size(&version));
        }
    }
    sr_scan_close(scan);
    /* SR_AGAIN means that the budget is used up, which sr_cost_error reports. Stopping there also
     * bounds the measurement itself. */
    return status == SR_NOT_FOUND || status == SR_AGAIN ? SR_OK : status;
}

/* Charges for examining @keys at @revision, including the transaction's earlier puts. Those are not
 * executed yet, so a scan does not find them. */
static int examine(struct sr_cost *cost, const struct sr_interval *keys, int64_t revision,
                   struct extent *extent, struct sr_err *err)
{
    const struct put *puts = (const void *)cost->puts.data;
    size_t count = cost->puts.size / sizeof(*puts);
    sr_work_spend(&cost->work, count / COMPARISONS_PER_UNIT);
    for (size_t i = 0; i < count && cost->work.left > 0; i++) {
        if (sr_interval_contains(keys, puts[i].key)) {
            sr_work_spend(&cost->work, OWN_PUT * sr_key_weight(puts[i].key));
            extend(extent, puts[i].key, puts[i].plain_size);
        }
    }
    if (revision == INT64_MAX) {
        return measure(cost->view, keys, revision, &cost->work, extent, err);
    }
    /* The work of a scan of the past differs between members, which flush and compact at different
     * times, so it must not be charged. The first scan charges an upper bound on which they agree,
     * and the second only finds the sizes. */
    struct sr_work uncharged = {.left = SIZE_MAX};
    SR_TRY(measure(cost->view, keys, INT64_MAX, &cost->work, NULL, err));
    return cost->work.left > 0 ? measure(cost->view, keys, revision, &uncharged, extent, err)
                               : SR_OK;
}

/* ---- Operations ---- */

/* Limits the total weight of a lease's keys when one is attached. Its expiry deletes them all in
 * one command, which cannot be rejected as too expensive. */
static int attach(struct sr_cost *cost, struct sr_bytes key, int64_t id, struct sr_err *err)
{
    struct sr_lease_summary *lease = NULL;
    SR_TRY(sr_lease_summarize(cost->view, id, &lease, err));
    /* The callers reject a put with a missing lease themselves. */
    if (lease == NULL) {
        return SR_OK;
    }
    struct sr_version old = {0};
    int status = sr_range_get(cost->view, key, INT64_MAX, &old, err);
    /* A key that already has this lease adds nothing, so it can be updated when the lease is
     * full. */
    if (old.lease != id) {
        /* The command has one sum for all leases. That is an upper bound for each of them, so a
         * transaction with several leases can be rejected although each would fit. This affects
         * only a lease that is within one transaction of its limit, and saves a table of sums. */
        cost->attached += sr_key_weight(key);
        cost->is_lease_full |= lease->weight + cost->attached > SR_LEASE_WEIGHT_MAX;
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

int sr_cost_put(struct sr_cost *cost, const Etcdserverpb__PutRequest *request, struct sr_err *err)
{
    const struct sr_interval key = {.begin = sr_bytes_from(request->key)};
    struct extent old = {0};
    sr_work_spend(&cost->work, PUT * sr_key_weight(key.begin) + cost->author_weight);
    /* The put of a blob, a value that is stored in chunks, also reads its source, writes a
     * reference that contains the key, and deletes the short key of its upload. */
    if (request->blob != NULL) {
        sr_work_spend(&cost->work, sr_key_weight(sr_bytes_from(request->blob->copy)) +
                                       PUT * (sr_key_weight(key.begin) + 1));
    }
    /* Each flag copies the old value once: to the response, or to the new version. */
    if (request->prev_kv || request->ignore_value) {
        SR_TRY(measure(cost->view, &key, INT64_MAX, &cost->work, &old, err));
        sr_cost_bytes(cost, old.value_bytes * (request->prev_kv && request->ignore_value ? 2 : 1));
    }
    return request->lease != 0 ? attach(cost, key.begin, request->lease, err) : SR_OK;
}

void sr_cost_note_put(struct sr_cost *cost, struct sr_bytes key, size_t plain_size)
{
    const struct put put = {key, plain_size};
    sr_buf_append(&cost->puts, &put, sizeof(put));
}

int sr_cost_delete(struct sr_cost *cost, const struct sr_interval *keys, bool prev_kv,
                   struct sr_err *err)
{
    /* A valid transaction deletes none of its own puts, so the stored keys are all that must be
     * measured. Their weight is charged a second time for writing the tombstones. */
    struct extent extent = {0};
    int status = measure(cost->view, keys, INT64_MAX, &cost->work, &extent, err);
    sr_work_spend(&cost->work, extent.weight + extent.keys * cost->author_weight);
    sr_cost_bytes(cost, prev_kv ? extent.value_bytes : 0);
    return status;
}

int sr_cost_range(struct sr_cost *cost, const Etcdserverpb__RangeRequest *request,
                  struct sr_err *err)
{
    const struct sr_interval keys = {sr_bytes_from(request->key),
                                     sr_bytes_from(request->range_end)};
    struct extent extent = {0};
    int status =
        examine(cost, &keys, request->revision > 0 ? request->revision : INT64_MAX, &extent, err);
    /* At a past revision, values may be read to find out whether they were erased, even for a
     * count. They are not kept in memory, so this uses the lower rate of sr_work_spend_value. */
    if (request->revision > 0) {
        sr_work_spend(&cost->work, extent.value_bytes / 1024);
    }
    if (request->count_only) {
        return status;
    }
    /* A sort by value reads all values, even those that are not returned. */
    if (request->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE) {
        sr_cost_bytes(cost, extent.value_bytes);
    }
    size_t returned = request->keys_only ? 0 : extent.value_bytes;
    /* It is not known yet which records are within the limit, so each counts as the largest. The
     * comparison divides because the product with the client's limit could overflow. */
    if (returned > 0 && request->limit > 0 &&
        (uint64_t)request->limit <= returned / extent.largest_value_bytes) {
        returned = (size_t)request->limit * extent.largest_value_bytes;
    }
    sr_cost_bytes(cost, returned);
    return status;
}

/* ---- Cascades ---- */

void sr_cost_lease(struct sr_cost *cost, const struct sr_lease_summary *lease,
                   enum sr_lease_use use)
{
    sr_work_spend(&cost->work,
                  (size_t)lease->weight *
                      (use == SR_LEASE_REVOKE ? REVOKE + cost->author_weight : AUTHORIZE));
}

int sr_cost_subject(struct sr_cost *cost, const struct sr_interval *keys, uint64_t *ret_records,
                    struct sr_err *err)
{
    struct sr_work scanning = {.left = SIZE_MAX};
    struct sr_scan *scan = NULL;
    struct sr_bytes key;
    struct sr_version version;
    *ret_records = 0;
    sr_work_spend(&cost->work, SR_SCAN_COST);
    int status = sr_scan_open(cost->view, keys, INT64_MAX, NULL, &scan, err);
    while (status == SR_OK && cost->work.left > 0 &&
           (status = sr_scan_step(scan, &scanning, &key, &version, err)) == SR_OK) {
        sr_work_spend(&cost->work, ERASE * sr_key_weight(key));
        ++*ret_records;
    }
    sr_scan_close(scan);
    /* The scan also pays for deleted keys, but that must not exceed the budget. A subject that is
     * too large is deleted in steps, which would otherwise never end. So the scan's work is counted
     * separately, and one unit is left, because 0 means that the budget is exceeded. */
    if (cost->work.left > 0) {
        sr_work_spend(&cost->work, SIZE_MAX - scanning.left);
        cost->work.left += cost->work.left == 0;
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}
