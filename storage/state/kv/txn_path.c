/* SPDX-License-Identifier: Apache-2.0
 *
 * Walks a transaction twice: to choose its path, and to estimate the cost of its operations. Both
 * walks recurse into nested transactions; the limit on operations also limits the depth. An
 * interrupted walk restarts from the beginning and skips completed work.
 */
#include "storage/state/kv/txn_path.h"

#include "base/check.h"
#include "proto/limits.h"

bool sr_txn_path_next(struct sr_txn_path *path)
{
    sr_check(path->offset < path->taken.size);
    return path->taken.data[path->offset++] != 0;
}

void sr_txn_path_close(struct sr_txn_path *path)
{
    sr_buf_close(&path->taken);
    sr_compares_close(&path->compares);
    sr_buf_close(&path->last);
    sr_buf_close(&path->deletes);
    *path = (struct sr_txn_path){0};
}

/* ---- Deciding ---- */

struct decision {
    struct sr_txn_path *path;
    struct sr_view *view;
    int64_t revision;
    struct sr_work *work;
};

static int decide(const struct decision *at, const Etcdserverpb__TxnRequest *txn,
                  struct sr_err *err)
{
    struct sr_txn_path *path = at->path;
    if (path->offset == path->taken.size) {
        bool hold = false;
        int status =
            sr_compares_step(&path->compares, txn, at->view, at->revision, at->work, &hold, err);
        if (status != SR_OK) {
            return status;
        }
        sr_compares_close(&path->compares);
        sr_buf_append_u8(&path->taken, hold);
    }
    struct sr_txn_branch branch = sr_txn_branch_of(txn, sr_txn_path_next(path));
    int status = SR_OK;
    for (size_t i = 0; status == SR_OK && i < branch.count; i++) {
        if (branch.ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            status = decide(at, branch.ops[i]->request_txn, err);
        }
    }
    return status;
}

int sr_txn_path_decide(struct sr_txn_path *path, const Etcdserverpb__TxnRequest *txn,
                       struct sr_view *view, int64_t revision, struct sr_work *work,
                       struct sr_err *err)
{
    const struct decision at = {.path = path, .view = view, .revision = revision, .work = work};
    path->offset = 0;
    return decide(&at, txn, err);
}

/* ---- Cost estimation ---- */

struct estimator {
    struct sr_txn_path *path;
    struct sr_view *view;
    struct sr_work *work;
    size_t operation; /* index of the next operation on the path */
};

/* Count the names of @interval, whatever revision the request reads. With the deleted keys, that is
 * at least as many as there were at any time since the last compaction. */
static int count_names(const struct estimator *at, const struct sr_interval *interval,
                       bool with_values, struct sr_err *err)
{
    struct sr_txn_path *path = at->path;
    struct sr_bytes after = {path->last.data, path->last.size};
    struct sr_scan *scan = NULL;
    struct sr_bytes key;
    struct sr_version version;
    int status =
        sr_scan_open(at->view, interval, INT64_MAX, after.size > 0 ? &after : NULL, &scan, err);
    while (status == SR_OK) {
        status = sr_scan_step(scan, at->work, &key, &version, err);
        if (status == SR_OK && with_values) {
            sr_work_spend_value(at->work, &version);
        }
    }
    if (status == SR_AGAIN && sr_scan_position(scan).size > 0) {
        struct sr_bytes position = sr_scan_position(scan);
        sr_buf_clear(&path->last);
        sr_buf_append(&path->last, position.data, position.size);
    }
    sr_scan_close(scan);
    return status == SR_NOT_FOUND ? SR_OK : status;
}

static bool overlap(const struct sr_interval *a, const struct sr_interval *b)
{
    return sr_interval_contains(a, b->begin) || sr_interval_contains(b, a->begin);
}

/* Whether @interval overlaps an earlier delete of the transaction. */
static bool is_deleted_again(struct sr_txn_path *path, const struct sr_interval *interval)
{
    bool again = false;
    for (size_t at = 0; !again && at < path->deletes.size; at += sizeof(*interval)) {
        struct sr_interval before;
        __builtin_memcpy(&before, path->deletes.data + at, sizeof(before));
        again = overlap(&before, interval);
    }
    return again;
}

static int estimate_op(const struct estimator *at, const Etcdserverpb__RequestOp *op,
                       struct sr_err *err)
{
    struct sr_interval interval = {0};
    bool with_values = false;
    bool deletes = op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    if (deletes) {
        interval.begin = sr_bytes_from(op->request_delete_range->key);
        interval.end = sr_bytes_from(op->request_delete_range->range_end);
    } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE) {
        interval.begin = sr_bytes_from(op->request_range->key);
        interval.end = sr_bytes_from(op->request_range->range_end);
        with_values =
            !op->request_range->count_only &&
            op->request_range->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    }
    if (interval.end.size == 0 || sr_interval_is_empty(&interval)) {
        return SR_OK;
    }
    int status = SR_OK;
    if (at->path->for_memory ? deletes || with_values
                             : !deletes || is_deleted_again(at->path, &interval)) {
        status = count_names(at, &interval, with_values, err);
    }
    if (status == SR_OK && deletes) {
        sr_buf_append(&at->path->deletes, &interval, sizeof(interval));
    }
    return status;
}

static int estimate(struct estimator *at, const Etcdserverpb__TxnRequest *txn, struct sr_err *err)
{
    struct sr_txn_path *path = at->path;
    struct sr_txn_branch branch = sr_txn_branch_of(txn, sr_txn_path_next(path));
    int status = SR_OK;
    for (size_t i = 0; status == SR_OK && i < branch.count; i++) {
        if (branch.ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            status = estimate(at, branch.ops[i]->request_txn, err);
            continue;
        }
        if (at->operation++ < path->estimated) {
            continue;
        }
        status = estimate_op(at, branch.ops[i], err);
        if (status == SR_OK) {
            path->estimated++;
            sr_buf_clear(&path->last);
        }
    }
    return status;
}

int sr_txn_path_estimate(struct sr_txn_path *path, const Etcdserverpb__TxnRequest *txn,
                         struct sr_view *view, struct sr_work *work, struct sr_err *err)
{
    struct estimator at = {.path = path, .view = view, .work = work};
    path->offset = 0;
    return estimate(&at, txn, err);
}

/* ---- Whether deleted keys count ---- */

/* As many as a transaction without nested ones can have. */
#define INTERVALS_MAX ((size_t)3 * SR_TXN_OPS_MAX)

struct intervals {
    struct sr_interval list[INTERVALS_MAX];
    size_t count; /* including those that did not fit */
};

static void add_interval(struct intervals *all, ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    if (end.len > 0 && all->count++ < INTERVALS_MAX) {
        all->list[all->count - 1] = (struct sr_interval){sr_bytes_from(key), sr_bytes_from(end)};
    }
}

static void collect_intervals(struct intervals *all, const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_compare; i++) {
        add_interval(all, txn->compare[i]->key, txn->compare[i]->range_end);
    }
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *op =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE) {
            add_interval(all, op->request_range->key, op->request_range->range_end);
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE) {
            add_interval(all, op->request_delete_range->key, op->request_delete_range->range_end);
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            collect_intervals(all, op->request_txn);
        }
    }
}

/* The maximum overlap always occurs at the start of an interval. */
bool sr_txn_counts_deleted(const Etcdserverpb__TxnRequest *txn)
{
    struct intervals all;
    all.count = 0;
    collect_intervals(&all, txn);
    bool counts = all.count > INTERVALS_MAX;
    for (size_t i = 0; !counts && i < all.count; i++) {
        size_t passes = 0;
        for (size_t k = 0; k < all.count; k++) {
            passes += sr_interval_contains(&all.list[k], all.list[i].begin);
        }
        counts = passes > SR_TXN_FREE_PASSES_MAX;
    }
    return counts;
}

/* ---- Whether an estimate is needed ---- */

static bool have_intervals(Etcdserverpb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const Etcdserverpb__RequestOp *op = ops[i];
        if ((op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE &&
             op->request_range->range_end.len > 0) ||
            (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE &&
             op->request_delete_range->range_end.len > 0) ||
            (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN &&
             sr_txn_has_intervals(op->request_txn))) {
            return true;
        }
    }
    return false;
}

bool sr_txn_has_intervals(const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_compare; i++) {
        if (txn->compare[i]->range_end.len > 0) {
            return true;
        }
    }
    return have_intervals(txn->success, txn->n_success) ||
           have_intervals(txn->failure, txn->n_failure);
}
