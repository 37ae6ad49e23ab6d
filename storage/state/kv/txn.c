/* SPDX-License-Identifier: Apache-2.0
 *
 * Executes a write transaction, on the apply thread. Its compares choose one of two branches of
 * operations, which may be transactions again. The chosen branches are its path. A transaction is
 * atomic, but apply has no rollback, so it walks the path several times, and only the last walk
 * changes anything:
 *
 *    compares ──path──► check puts ──► check ranges ──► charge ──► execute
 *
 * The entire path (txn_path.h), including nested transactions, is chosen on the state before the
 * transaction. Execution starts only if everything on the path is valid and fits the budget
 * (cost.h).
 *
 * All walks recurse into nested transactions. The limit on operations also limits the depth.
 *
 * Not all nodes build the response, and its size limit differs between them. So it can be discarded
 * at any point, and no check, charge, or change may depend on whether it is still open.
 */
#include "storage/state/kv/txn.h"

#include "base/check.h"
#include "proto/limits.h"
#include "proto/rejection.h"
#include "proto/validate.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/state/blob/source.h"
#include "storage/state/index/update.h"
#include "storage/state/kv/origin.h"
#include "storage/state/kv/revision.h"
#include "storage/state/kv/txn_path.h"
#include "storage/state/range/range.h"
#include "storage/state/range/response.h"
#include "storage/state/values/command_values.h"

struct run {
    struct sr_change *change;
    struct sr_reply *reply;
    struct sr_txn_path path;
    struct sr_index_plan indexes;
};

/* Checks @put against the state before the transaction. That suffices, because a valid transaction
 * does not also put or delete the same key elsewhere on its path, and cannot revoke a lease. */
static int check_put(struct run *run, const Etcdserverpb__PutRequest *put, struct sr_err *err)
{
    /* These flags keep a part of the current version, so there must be one. */
    if (put->ignore_value || put->ignore_lease) {
        struct sr_version version;
        int status = sr_range_get(run->change->view, sr_bytes_from(put->key),
                                  run->change->read_revision, &version, err);
        if (status == SR_NOT_FOUND) {
            return sr_reject(err, SR_API_KEY_NOT_FOUND);
        }
        SR_TRY(status);
    }
    /* In a transaction, etcd reports a missing key before a missing lease. For a single put, the
     * order is the opposite (apply_put in execute.c). */
    struct sr_lease lease;
    if (put->lease != 0 && !sr_lease_find(run->change->store, put->lease, &lease)) {
        return sr_reject(err, SR_API_LEASE_NOT_FOUND);
    }
    SR_TRY(sr_origin_check(run->change, put, err));
    /* A put can publish a blob, a large value that was uploaded in chunks. If that has changed or
     * is incomplete, the record would refer to chunks that do not exist. */
    return sr_blob_check(run->change->view, put, err);
}

static int check_range(const struct run *run, const Etcdserverpb__RangeRequest *range,
                       struct sr_err *err)
{
    /* The transaction's own revision counts as future, because it does not exist yet. */
    if (range->revision > run->change->base_revision) {
        return sr_reject(err, SR_API_FUTURE_REVISION);
    }
    /* Members remove compacted versions at different times, so they would charge and read such a
     * revision differently. The revision 0 means the newest. So does -1, but only until the first
     * compaction, before which the compact revision is -1. */
    if (range->revision != 0 && sr_view_lacks_revision(run->change->view, range->revision)) {
        return sr_reject(err, SR_API_COMPACTED);
    }
    return SR_OK;
}

/* Checks the operations of @kind on the path. All puts are checked before all ranges, so that a
 * request with several faults gets the same error as in etcd. A delete has no precondition to
 * check. */
static int check_all(struct run *run, const Etcdserverpb__TxnRequest *txn,
                     Etcdserverpb__RequestOp__RequestCase kind, struct sr_err *err)
{
    struct sr_txn_branch branch = sr_txn_branch_of(txn, sr_txn_path_next(&run->path));
    for (size_t i = 0; i < branch.count; i++) {
        const Etcdserverpb__RequestOp *op = branch.ops[i];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            SR_TRY(check_all(run, op->request_txn, kind, err));
        } else if (op->request_case != kind) {
            continue;
        } else if (kind == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            SR_TRY(check_put(run, op->request_put, err));
        } else {
            SR_TRY(check_range(run, op->request_range, err));
        }
    }
    return SR_OK;
}

/* Charges the operations on the path, and plans their index entries. It stops once the budget is
 * exceeded, because measuring takes time too. */
static int charge_all(struct run *run, const Etcdserverpb__TxnRequest *txn,
                      struct sr_plain_sizes *sizes, struct sr_err *err)
{
    struct sr_cost *cost = run->change->cost;
    struct sr_txn_branch branch = sr_txn_branch_of(txn, sr_txn_path_next(&run->path));
    for (size_t i = 0; cost->work.left > 0 && i < branch.count; i++) {
        const Etcdserverpb__RequestOp *op = branch.ops[i];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            SR_TRY(charge_all(run, op->request_txn, sizes, err));
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE) {
            SR_TRY(sr_cost_range(cost, op->request_range, err));
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            const Etcdserverpb__PutRequest *put = op->request_put;
            size_t size = sr_plain_sizes_next(sizes, put);
            SR_TRY(sr_cost_put(cost, put, err));
            /* A later range pays for this value, which the store does not have yet. The size is 0
             * unless the value is compressed. */
            sr_cost_note_put(cost, sr_bytes_from(put->key), size > 0 ? size : put->value.len);
            sr_index_plan_put(&run->indexes, put, (uint32_t)size);
        } else {
            const Etcdserverpb__DeleteRangeRequest *request = op->request_delete_range;
            const struct sr_interval keys = {sr_bytes_from(request->key),
                                             sr_bytes_from(request->range_end)};
            SR_TRY(sr_cost_delete(cost, &keys, request->prev_kv, err));
            sr_index_plan_delete(&run->indexes, &keys);
        }
    }
    return SR_OK;
}

/* Begins a nested message. A closed reply never opens again, so the 0 is never used. */
static size_t begin_response(struct run *run, enum sr_response_tag tag)
{
    return sr_reply_is_open(run->reply) ? sr_response_begin(&run->reply->buf, tag) : 0;
}

/* As in etcd, the header of an operation has only the revision, as of that operation. */
static void add_header(struct run *run)
{
    if (sr_reply_is_open(run->reply)) {
        struct sr_buf *buf = &run->reply->buf;
        size_t header = sr_response_begin(buf, SR_TAG_RESPONSE_HEADER);
        sr_response_number(buf, SR_TAG_HEADER_REVISION, sr_change_revision(run->change));
        sr_response_end(buf, header);
    }
}

/* Unlike sr_reply_is_open, sr_reply_fits discards a reply that has outgrown its limit. Headers and
 * counts are appended without a check of their own. */
static void end_response(struct run *run, size_t content)
{
    if (sr_reply_fits(run->reply)) {
        sr_response_end(&run->reply->buf, content);
    }
}

static int execute_range(struct run *run, const Etcdserverpb__RangeRequest *request,
                         struct sr_err *err)
{
    /* A range changes nothing, so it is needed only for the response. */
    if (!sr_reply_is_open(run->reply)) {
        return SR_OK;
    }
    /* read_revision lies above every revision, so that a range sees the earlier writes of its own
     * transaction, as in etcd. */
    int64_t revision = request->revision > 0 ? request->revision : run->change->read_revision;
    struct sr_range *range =
        sr_range_new_at(request, revision, &run->reply->buf, run->reply->limit);
    /* charge_all has bounded this work, and the transaction can no longer stop. */
    struct sr_work charged = {.left = SIZE_MAX};
    int status = sr_range_continue(range, run->change->view, &charged, err);
    if (status == SR_COMMAND_REJECTED) {
        /* Everything but the size was checked before. The size limit differs between nodes, so the
         * transaction must continue without its response, or their states would diverge. */
        sr_check(sr_rejection(status, err) == SR_API_RESPONSE_TOO_LARGE);
        sr_reply_discard(run->reply);
        status = SR_OK;
    }
    sr_range_free(range);
    return status;
}

/* Executes a put or a delete. The header of its response comes first and has the new revision. But
 * whether a delete creates a revision is known only afterward, so the fields are written to a
 * separate buffer first. */
static int execute_change(struct run *run, const Etcdserverpb__RequestOp *op, struct sr_err *err)
{
    struct sr_reply nested = {.wanted = sr_reply_fits(run->reply)};
    nested.limit = nested.wanted ? run->reply->limit - run->reply->buf.size : 0;
    int status = op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT
                     ? sr_change_put(run->change, op->request_put, &nested, err)
                     : sr_change_delete_range(run->change, op->request_delete_range, &nested, err);
    if (nested.too_large) {
        sr_reply_discard(run->reply);
    }
    if (status == SR_OK) {
        add_header(run);
    }
    if (status == SR_OK && sr_reply_is_open(run->reply)) {
        sr_buf_append(&run->reply->buf, nested.buf.data, nested.buf.size);
    }
    sr_buf_close(&nested.buf);
    return status;
}

static int execute(struct run *run, const Etcdserverpb__TxnRequest *txn, struct sr_err *err);

static int execute_op(struct run *run, const Etcdserverpb__RequestOp *op, struct sr_err *err)
{
    size_t content = 0;
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        content = begin_response(run, SR_TAG_OP_RESPONSE_RANGE);
        add_header(run);
        SR_TRY(execute_range(run, op->request_range, err));
        break;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        content = begin_response(run, SR_TAG_OP_RESPONSE_PUT);
        SR_TRY(execute_change(run, op, err));
        break;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        content = begin_response(run, SR_TAG_OP_RESPONSE_DELETE_RANGE);
        SR_TRY(execute_change(run, op, err));
        break;
    default:
        sr_check(op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN);
        content = begin_response(run, SR_TAG_OP_RESPONSE_TXN);
        /* As in etcd, a nested transaction has a header, but an empty one. */
        if (sr_reply_is_open(run->reply)) {
            sr_response_end(&run->reply->buf,
                            sr_response_begin(&run->reply->buf, SR_TAG_RESPONSE_HEADER));
        }
        SR_TRY(execute(run, op->request_txn, err));
        break;
    }
    end_response(run, content);
    return SR_OK;
}

static int execute(struct run *run, const Etcdserverpb__TxnRequest *txn, struct sr_err *err)
{
    bool succeeded = sr_txn_path_next(&run->path);
    struct sr_txn_branch branch = sr_txn_branch_of(txn, succeeded);
    if (sr_reply_is_open(run->reply)) {
        sr_response_number(&run->reply->buf, SR_TAG_TXN_SUCCEEDED, succeeded);
    }
    for (size_t i = 0; i < branch.count; i++) {
        size_t response = begin_response(run, SR_TAG_TXN_RESPONSES);
        SR_TRY(execute_op(run, branch.ops[i], err));
        end_response(run, response);
    }
    return SR_OK;
}

static void run_close(struct run *run)
{
    sr_txn_path_close(&run->path);
    sr_index_plan_close(&run->indexes);
}

int sr_txn_execute(struct sr_change *change, const Etcdserverpb__TxnRequest *request,
                   struct sr_reply *reply, struct sr_err *err)
{
    /* The compares read the newest versions, which must be those before the command. */
    sr_check(change->events == 0);
    SR_AUTO(run_close)
    struct run run = {.change = change, .reply = reply, .indexes = {.change = change}};
    int status = sr_txn_path_decide(&run.path, request, change->view, change->read_revision,
                                    &change->cost->work, err);
    /* SR_AGAIN means that the compares have used up the budget, which the next check rejects. */
    if (status != SR_AGAIN) {
        SR_TRY(status);
    }
    SR_TRY(sr_reject(err, sr_cost_error(change->cost)));
    /* Each walk reads the recorded choices from the start. */
    run.path.offset = 0;
    SR_TRY(check_all(&run, request, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT, err));
    run.path.offset = 0;
    SR_TRY(check_all(&run, request, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE, err));
    /* The uncompressed sizes are read through a cursor, so this walk needs a copy of its own. */
    struct sr_plain_sizes sizes = *change->plain_sizes;
    run.path.offset = 0;
    SR_TRY(charge_all(&run, request, &sizes, err));
    /* This also checks the budget, and is the last step that may reject the transaction. The
     * indexes see all operations at once, so that a transaction can move a unique value between
     * records. After a rejection by an index, the reply has the end of the error's text. */
    SR_TRY(sr_index_plan_check(&run.indexes, &reply->buf, err));
    run.path.offset = 0;
    SR_TRY(execute(&run, request, err));
    SR_TRY(sr_index_plan_commit(&run.indexes, err));
    /* The audit entry lists the operations that ran, which the request alone does not show. */
    if (change->touched != NULL) {
        struct sr_reader path = sr_reader_of(run.path.taken.data, run.path.taken.size);
        sr_audit_keys_of_txn(change->touched, request, &path);
    }
    return SR_OK;
}
