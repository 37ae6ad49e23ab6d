/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the KV request for an operation, and parses its response.
 */
#include "tests/simulation/workload/request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"

/* A call that is about to start. */
struct builder {
    struct world *world;
    struct rpc **handle;
    struct rpc_request request;
};

static ProtobufCBinaryData text_of(char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
}

static ProtobufCBinaryData key_of(size_t key, char buffer[8])
{
    snprintf(buffer, 8, "%s", history_key(key));
    return text_of(buffer);
}

/* Returns the operation number, padded as requested. */
static char *value_of(const struct op *op, size_t bytes)
{
    char *text = sr_zalloc(bytes + 32);
    int size = snprintf(text, 32, "%llu:", (unsigned long long)op->number);
    memset(text + size, 'x', bytes);
    return text;
}

static void start(struct builder *builder, const char *path, const ProtobufCMessage *message,
                  const ProtobufCMessageDescriptor *response)
{
    builder->request.path = path;
    builder->request.message = message;
    builder->request.response = response;
    rpc_start(builder->world, builder->handle, &builder->request);
}

static void start_txn(struct builder *builder, const Etcdserverpb__TxnRequest *txn)
{
    start(builder, "/etcdserverpb.KV/Txn", &txn->base, &etcdserverpb__txn_response__descriptor);
}

static void start_put(struct builder *builder, const struct op *op, char *value)
{
    char key[8];
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = key_of(op->key, key);
    put.value = text_of(value);
    start(builder, "/etcdserverpb.KV/Put", &put.base, &etcdserverpb__put_response__descriptor);
}

static void start_delete(struct builder *builder, const struct op *op)
{
    char key[8];
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = key_of(op->key, key);
    start(builder, "/etcdserverpb.KV/DeleteRange", &request.base,
          &etcdserverpb__delete_range_response__descriptor);
}

static void start_compact(struct builder *builder, const struct op *op)
{
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    request.revision = op->at_revision;
    start(builder, "/etcdserverpb.KV/Compact", &request.base,
          &etcdserverpb__compaction_response__descriptor);
}

static void start_read(struct builder *builder, const struct op *op)
{
    char key[8];
    char end[] = "q"; /* both keys of the pair */
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = key_of(op->key, key);
    request.range_end = op->key == HISTORY_PAIR ? text_of(end) : request.range_end;
    request.revision = op->at_revision;
    request.serializable = op->kind == OP_SERIAL;
    start(builder, "/etcdserverpb.KV/Range", &request.base,
          &etcdserverpb__range_response__descriptor);
}

static void start_cas(struct builder *builder, const struct op *op, char *value)
{
    char key[8];
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT;
    compare.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL;
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare.key = key_of(op->key, key);
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare.mod_revision = op->expected;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = compare.key;
    put.value = text_of(value);
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = compare.key;
    Etcdserverpb__RequestOp then = ETCDSERVERPB__REQUEST_OP__INIT;
    then.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    then.request_put = &put;
    Etcdserverpb__RequestOp otherwise = ETCDSERVERPB__REQUEST_OP__INIT;
    otherwise.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    otherwise.request_range = &range;
    Etcdserverpb__Compare *compares[] = {&compare};
    Etcdserverpb__RequestOp *success[] = {&then};
    Etcdserverpb__RequestOp *failure[] = {&otherwise};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    txn.compare = compares;
    txn.success = success;
    txn.failure = failure;
    txn.n_compare = txn.n_success = txn.n_failure = 1;
    start_txn(builder, &txn);
}

static void start_pair(struct builder *builder, char *value)
{
    char keys[2][8];
    Etcdserverpb__PutRequest puts[2];
    Etcdserverpb__RequestOp ops[2];
    Etcdserverpb__RequestOp *success[2];
    for (size_t i = 0; i < 2; i++) {
        etcdserverpb__put_request__init(&puts[i]);
        puts[i].key = key_of(HISTORY_PAIR + i, keys[i]);
        puts[i].value = text_of(value);
        etcdserverpb__request_op__init(&ops[i]);
        ops[i].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        ops[i].request_put = &puts[i];
        success[i] = &ops[i];
    }
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    txn.success = success;
    txn.n_success = 2;
    start_txn(builder, &txn);
}

void request_start(struct world *world, struct rpc **handle, const struct op *op,
                   struct rpc_request request)
{
    struct builder builder = {world, handle, request};
    char *value = value_of(op, op->value_bytes);
    switch (op->kind) {
    case OP_PUT:
    case OP_COUNT:
    case OP_REUSE:
        start_put(&builder, op, value);
        break;
    case OP_DELETE:
        start_delete(&builder, op);
        break;
    case OP_CAS:
        start_cas(&builder, op, value);
        break;
    case OP_PAIR:
        start_pair(&builder, value);
        break;
    case OP_COMPACT:
        start_compact(&builder, op);
        break;
    default:
        start_read(&builder, op);
        break;
    }
    sr_free(value);
}

/* ---- Responses ---- */

struct found request_found(const Mvccpb__KeyValue *kv)
{
    struct found found = {0};
    char text[32] = {0};
    if (kv == NULL) {
        return found;
    }
    memcpy(text, kv->value.data, kv->value.len < 31 ? kv->value.len : 31);
    found.exists = true;
    found.value = strtoull(text, NULL, 10);
    found.mod_revision = kv->mod_revision;
    found.version = kv->version;
    return found;
}

static bool take_delete(struct op *op, const Etcdserverpb__DeleteRangeResponse *response)
{
    op->revision = response->header->revision;
    op->wrote = response->deleted == 1;
    return response->deleted == 0 || response->deleted == 1;
}

static bool take_keys(struct op *op, const Etcdserverpb__RangeResponse *range)
{
    op->found = request_found(range->n_kvs < 1 ? NULL : range->kvs[0]);
    op->other = request_found(range->n_kvs < 2 ? NULL : range->kvs[1]);
    return range->n_kvs <= (op->key == HISTORY_PAIR ? 2 : 1);
}

static bool take_range(struct op *op, const Etcdserverpb__RangeResponse *response)
{
    op->revision = op->at_revision != 0 ? op->at_revision : response->header->revision;
    return take_keys(op, response);
}

static bool take_txn(struct op *op, const Etcdserverpb__TxnResponse *response)
{
    op->revision = response->header->revision;
    op->wrote = response->succeeded;
    if (response->n_responses != (op->kind == OP_PAIR ? 2 : 1)) {
        return false;
    }
    const Etcdserverpb__ResponseOp *first = response->responses[0];
    return op->wrote ||
           (op->kind == OP_CAS &&
            first->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE &&
            take_keys(op, first->response_range));
}

bool request_take_response(struct op *op, const void *response)
{
    switch (op->kind) {
    case OP_PUT:
    case OP_COUNT:
        op->revision = ((const Etcdserverpb__PutResponse *)response)->header->revision;
        op->wrote = true;
        return true;
    case OP_DELETE:
        return take_delete(op, response);
    case OP_CAS:
    case OP_PAIR:
        return take_txn(op, response);
    case OP_COMPACT:
        op->revision = ((const Etcdserverpb__CompactionResponse *)response)->header->revision;
        return true;
    default:
        return take_range(op, response);
    }
}
