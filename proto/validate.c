/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates each kind of request, including nested transactions, and classifies transactions.
 */
#include "proto/validate.h"

#include "proto/attribution.h"
#include "proto/blob.h"
#include "proto/internal_key.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "proto/txn_keys.h"

enum sr_api_error sr_validate_range(const Etcdserverpb__RangeRequest *request)
{
    if (request->key.len == 0) {
        return SR_API_KEY_NOT_PROVIDED;
    }
    bool known = request->sort_order >= ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE &&
                 request->sort_order <= ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND &&
                 request->sort_target >= ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY &&
                 request->sort_target <= ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    return known ? SR_API_NONE : SR_API_INVALID_SORT;
}

static bool is_valid_origin(const Etcdserverpb__Origin *origin)
{
    return origin->time_ms > 0 && sr_attribution_is_valid(sr_bytes_of(origin->author)) &&
           sr_attribution_is_valid(sr_bytes_of(origin->on_behalf_of)) &&
           sr_attribution_is_valid(sr_bytes_of(origin->purpose));
}

enum sr_api_error sr_validate_put(const Etcdserverpb__PutRequest *request)
{
    if (request->key.len == 0) {
        return SR_API_KEY_NOT_PROVIDED;
    }
    if (request->ignore_value && request->value.len > 0) {
        return SR_API_VALUE_PROVIDED;
    }
    if (request->ignore_lease && request->lease != 0) {
        return SR_API_LEASE_PROVIDED;
    }
    if (request->blob != NULL && request->ignore_value) {
        return SR_API_BLOB_SOURCE;
    }
    if (request->blob == NULL && sr_value_is_descriptor(sr_bytes_from(request->value))) {
        return SR_API_BLOB_DESCRIPTOR;
    }
    if (request->origin != NULL && (request->ignore_value || !is_valid_origin(request->origin))) {
        return SR_API_ORIGIN_INVALID;
    }
    if (sr_key_is_internal(sr_bytes_from(request->key))) {
        return SR_API_KEY_INTERNAL;
    }
    return request->key.len > SR_KEY_BYTES_MAX ? SR_API_KEY_TOO_LONG : SR_API_NONE;
}

enum sr_api_error sr_validate_delete_range(const Etcdserverpb__DeleteRangeRequest *request)
{
    return request->key.len == 0 ? SR_API_KEY_NOT_PROVIDED : SR_API_NONE;
}

enum sr_api_error sr_validate_compaction(const Etcdserverpb__CompactionRequest *request)
{
    (void)request; /* whether its revision is right depends on the state */
    return SR_API_NONE;
}

enum sr_api_error sr_validate_size(size_t size, size_t bytes_max)
{
    return size > (bytes_max > 0 ? bytes_max : (size_t)SR_REQUEST_BYTES_MAX)
               ? SR_API_REQUEST_TOO_LARGE
               : SR_API_NONE;
}

static enum sr_api_error validate_txn(const Etcdserverpb__TxnRequest *request, size_t budget);

static enum sr_api_error validate_op(const Etcdserverpb__RequestOp *op, size_t budget)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return sr_validate_range(op->request_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return sr_validate_put(op->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return sr_validate_delete_range(op->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return validate_txn(op->request_txn, budget);
    default:
        return SR_API_KEY_NOT_FOUND;
    }
}

static enum sr_api_error validate_ops(Etcdserverpb__RequestOp *const *ops, size_t count,
                                      size_t budget)
{
    for (size_t i = 0; i < count; i++) {
        enum sr_api_error error = validate_op(ops[i], budget);
        if (error != SR_API_NONE) {
            return error;
        }
    }
    return SR_API_NONE;
}

static size_t max_of(size_t a, size_t b)
{
    return a > b ? a : b;
}

/* @budget bounds the recursion: each level of nesting consumes at least 1. */
static enum sr_api_error validate_txn(const Etcdserverpb__TxnRequest *request, size_t budget)
{
    size_t cost = max_of(request->n_compare, max_of(request->n_success, request->n_failure));
    if (cost > budget) {
        return SR_API_TOO_MANY_OPS;
    }
    for (size_t i = 0; i < request->n_compare; i++) {
        if (request->compare[i]->key.len == 0) {
            return SR_API_KEY_NOT_PROVIDED;
        }
    }
    enum sr_api_error error = validate_ops(request->success, request->n_success, budget - cost);
    if (error != SR_API_NONE) {
        return error;
    }
    return validate_ops(request->failure, request->n_failure, budget - cost);
}

enum sr_api_error sr_validate_txn(const Etcdserverpb__TxnRequest *request, size_t ops_max)
{
    enum sr_api_error error = validate_txn(request, ops_max);
    if (error != SR_API_NONE) {
        return error;
    }
    bool duplicate = sr_txn_has_duplicate_keys(request->success, request->n_success) ||
                     sr_txn_has_duplicate_keys(request->failure, request->n_failure);
    return duplicate ? SR_API_DUPLICATE_KEY : SR_API_NONE;
}

static bool all_ranges(Etcdserverpb__RequestOp *const *ops, size_t count, bool serializable)
{
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE ||
            (serializable && !ops[i]->request_range->serializable)) {
            return false;
        }
    }
    return true;
}

bool sr_txn_is_read_only(const Etcdserverpb__TxnRequest *request)
{
    return all_ranges(request->success, request->n_success, false) &&
           all_ranges(request->failure, request->n_failure, false);
}

bool sr_txn_is_serializable(const Etcdserverpb__TxnRequest *request)
{
    return all_ranges(request->success, request->n_success, true) &&
           all_ranges(request->failure, request->n_failure, true);
}

static bool has_put(Etcdserverpb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT ||
            (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN &&
             sr_txn_has_put(ops[i]->request_txn))) {
            return true;
        }
    }
    return false;
}

bool sr_txn_has_put(const Etcdserverpb__TxnRequest *request)
{
    return has_put(request->success, request->n_success) ||
           has_put(request->failure, request->n_failure);
}
