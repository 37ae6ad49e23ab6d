/* SPDX-License-Identifier: Apache-2.0
 *
 * Executes a write transaction:
 *
 *    compares ──path──► check puts ──► check ranges ──► charge ──► execute
 *
 * The entire path (txn_path.h), including nested transactions, is chosen on the state before the
 * transaction. Execution starts only if everything on the path is valid and fits the budget
 * (cost.h).
 *
 * All walks recurse into nested transactions. The limit on operations also limits the depth.
 */
#include "storage/state/kv/txn.h"

#include "base/check.h"
#include "proto/limits.h"
#include "proto/validate.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/state/blob/source.h"
#include "storage/state/index/update.h"
#include "storage/state/kv/command_values.h"
#include "storage/state/kv/response.h"
#include "storage/state/kv/txn_path.h"

enum { OP_RANGE = 1, OP_PUT = 2, OP_DELETE_RANGE = 3, OP_TXN = 4 };
enum { TXN_HEADER = 1, TXN_SUCCEEDED = 2, TXN_RESPONSES = 3 };
enum { RESPONSE_HEADER = 1, HEADER_REVISION = 3 };

struct run {
    struct sr_change *change;
    struct sr_reply *reply;
    struct sr_txn_path path;
    struct sr_index_plan indexes;
};

static int check_put(struct run *run, const Etcdserverpb__PutRequest *put,
                     enum sr_api_error *ret_error, struct sr_err *err)
{
    if (put->ignore_value || put->ignore_lease) {
        struct sr_version version;
        int status = sr_range_get(run->change->view, sr_bytes_from(put->key),
                                  run->change->read_revision, &version, err);
        if (status == SR_NOT_FOUND) {
            *ret_error = SR_API_KEY_NOT_FOUND;
            return SR_OK;
        }
        SR_TRY(status);
    }
    struct sr_lease lease;
    if (put->lease != 0 && !sr_lease_find(run->change->store, put->lease, &lease)) {
        *ret_error = SR_API_LEASE_NOT_FOUND;
    }
    return sr_blob_check(run->change->view, put, ret_error, err);
}

static void check_range(const struct run *run, const Etcdserverpb__RangeRequest *range,
                        enum sr_api_error *ret_error)
{
    if (range->revision > run->change->base_revision) {
        *ret_error = SR_API_FUTURE_REVISION;
    } else if (range->revision != 0 && sr_view_lacks_revision(run->change->view, range->revision)) {
        *ret_error = SR_API_COMPACTED;
    }
}

/* Check the operations of @kind on the path. As in etcd, all puts are checked before all ranges. */
static int check_all(struct run *run, const Etcdserverpb__TxnRequest *txn,
                     Etcdserverpb__RequestOp__RequestCase kind, enum sr_api_error *ret_error,
                     struct sr_err *err)
{
    struct sr_txn_branch branch = sr_txn_branch_of(txn, sr_txn_path_next(&run->path));
    for (size_t i = 0; i < branch.count; i++) {
        const Etcdserverpb__RequestOp *op = branch.ops[i];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            SR_TRY(check_all(run, op->request_txn, kind, ret_error, err));
        } else if (op->request_case != kind) {
            continue;
        } else if (kind == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            SR_TRY(check_put(run, op->request_put, ret_error, err));
        } else {
            check_range(run, op->request_range, ret_error);
        }
        if (*ret_error != SR_API_NONE) {
            return SR_OK;
        }
    }
    return SR_OK;
}

/* Charges the operations on the path, and plans their index entries. */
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

/* Begin a nested response. Its header will have a revision only. */
static size_t begin_response(struct run *run, uint8_t kind)
{
    return sr_reply_is_open(run->reply)
               ? sr_response_begin(&run->reply->buf, SR_RESPONSE_BYTES(kind))
               : 0;
}

static void add_header(struct run *run)
{
    if (sr_reply_is_open(run->reply)) {
        struct sr_buf *buf = &run->reply->buf;
        size_t header = sr_response_begin(buf, SR_RESPONSE_BYTES(RESPONSE_HEADER));
        sr_response_number(buf, SR_RESPONSE_NUMBER(HEADER_REVISION),
                           sr_change_revision(run->change));
        sr_response_end(buf, header);
    }
}

static void end_response(struct run *run, size_t content)
{
    if (sr_reply_fits(run->reply)) {
        sr_response_end(&run->reply->buf, content);
    }
}

static int execute_range(struct run *run, const Etcdserverpb__RangeRequest *request,
                         struct sr_err *err)
{
    if (!sr_reply_is_open(run->reply)) {
        return SR_OK;
    }
    int64_t revision = request->revision > 0 ? request->revision : run->change->read_revision;
    enum sr_api_error error = SR_API_NONE;
    struct sr_range *range =
        sr_range_new_at(request, revision, &run->reply->buf, run->reply->limit);
    struct sr_work charged = {.left = SIZE_MAX};
    int status = sr_range_continue(range, run->change->view, &charged, &error, err);
    if (status == SR_INVALID) {
        sr_check(error == SR_API_RESPONSE_TOO_LARGE); /* everything else was checked before */
        sr_reply_discard(run->reply);
        status = SR_OK;
    }
    sr_range_free(range);
    return status;
}

/* Execute a put or a delete. The header of its response comes first and has the new revision. But
 * whether a delete makes a revision is known only afterwards. So the fields are written to a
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
        content = begin_response(run, OP_RANGE);
        add_header(run);
        SR_TRY(execute_range(run, op->request_range, err));
        break;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        content = begin_response(run, OP_PUT);
        SR_TRY(execute_change(run, op, err));
        break;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        content = begin_response(run, OP_DELETE_RANGE);
        SR_TRY(execute_change(run, op, err));
        break;
    default:
        sr_check(op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN);
        content = begin_response(run, OP_TXN);
        if (sr_reply_is_open(run->reply)) { /* the header exists but is empty */
            sr_response_end(&run->reply->buf,
                            sr_response_begin(&run->reply->buf, SR_RESPONSE_BYTES(TXN_HEADER)));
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
        sr_response_number(&run->reply->buf, SR_RESPONSE_NUMBER(TXN_SUCCEEDED), succeeded);
    }
    for (size_t i = 0; i < branch.count; i++) {
        size_t response = begin_response(run, TXN_RESPONSES);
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
                   struct sr_reply *reply, enum sr_api_error *ret_error, struct sr_err *err)
{
    SR_AUTO(run_close)
    struct run run = {.change = change, .reply = reply, .indexes = {.change = change}};
    int status = sr_txn_path_decide(&run.path, request, change->view, change->read_revision,
                                    &change->cost->work, err);
    enum sr_api_error error = sr_cost_error(change->cost);
    if (status != SR_AGAIN) {
        SR_TRY(status);
    }
    if (error == SR_API_NONE) {
        run.path.offset = 0;
        SR_TRY(
            check_all(&run, request, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT, &error, err));
    }
    if (error == SR_API_NONE) {
        run.path.offset = 0;
        SR_TRY(
            check_all(&run, request, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE, &error, err));
    }
    if (error == SR_API_NONE) {
        struct sr_plain_sizes sizes = *change->plain_sizes; /* execution reads them again */
        run.path.offset = 0;
        SR_TRY(charge_all(&run, request, &sizes, err));
        SR_TRY(sr_index_plan_check(&run.indexes, &error, &reply->buf, err));
    }
    if (error == SR_API_NONE) {
        run.path.offset = 0;
        SR_TRY(execute(&run, request, err));
        SR_TRY(sr_index_plan_commit(&run.indexes, err));
    }
    if (error == SR_API_NONE && change->touched != NULL) {
        struct sr_reader path = sr_reader_of(run.path.taken.data, run.path.taken.size);
        sr_audit_keys_of_txn(change->touched, request, &path);
    }
    *ret_error = error;
    return SR_OK;
}
