/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements get, put, and delete, and the sending of operations for all other calls on records.
 *
 * A fenced operation is wrapped in a transaction that succeeds only if the lock key's create
 * revision still equals the fencing token. kv_send wraps it and kv_read_response unwraps it, so the
 * callers need not know. They must not change call.fence between the two.
 *
 * A response is untrusted: the server chooses the number and the types of its parts. So each part
 * is identified by its descriptor before it is read. Records point into the unpacked response, and
 * are valid until the call unpacks another.
 */
#include "client/lib/api/kv.h"

#include <string.h>

#include "client/lib/core/reserved.h"
#include "client/lib/rpc/health.h"
#include "proto/message.h"

bool kv_keys(struct call *call, struct sr_arena *arena, struct strongroom_bytes key,
             const struct strongroom_options *options, struct key_range *ret)
{
    const char *error = key_range_validate(key, options);
    if (error != NULL) {
        call_fail(call, STRONGROOM_INVALID, "%s", error);
        return false;
    }
    if (!key_range_make(arena, key, options, ret)) {
        call_fail_no_memory(call);
        return false;
    }
    return true;
}

struct strongroom_bytes kv_key_below(struct call *call, struct strongroom_bytes name,
                                     const char *tail)
{
    size_t max = STRONGROOM_KEY_MAX - 1 - strlen(tail);
    if (name.size == 0 || name.size > max) {
        call_fail(call, STRONGROOM_INVALID, "name must have 1 to %zu bytes", max);
        return (struct strongroom_bytes){0};
    }
    size_t size = name.size + 1 + strlen(tail);
    char *key = call_alloc(call, &call->scratch, size + 1);
    if (key != NULL) {
        stpcpy(stpcpy(mempcpy(key, name.data, name.size), "/"), tail);
    }
    return (struct strongroom_bytes){key, size};
}

unsigned kv_read_traits(uint32_t flags)
{
    return (flags & STRONGROOM_STALE) != 0 ? CALL_REPEATABLE | CALL_STALE : CALL_READ;
}

void kv_send(struct call *call, Etcdserverpb__RequestOp *op, unsigned traits, call_step *then)
{
    static const enum sr_method_id methods[] = {
        [ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE] = SR_METHOD_KV_RANGE,
        [ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT] = SR_METHOD_KV_PUT,
        [ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE] = SR_METHOD_KV_DELETE_RANGE,
        [ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN] = SR_METHOD_KV_TXN,
    };
    sr_check(op->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET);
    const struct strongroom_lock *fence = call->fence;
    if (fence == NULL) {
        call_send(call, methods[op->request_case], traits, sr_message_get_oneof(&op->base), then);
    } else if (fence->token <= 0 || fence->key_size == 0 || fence->key_size > sizeof(fence->key)) {
        /* A missing key has the create revision 0, so a token of 0 would pass the fence exactly
         * when the lock is not held. */
        call_fail(call, STRONGROOM_INVALID, "options.fence is not an acquired lock");
    } else {
        struct operation fenced;
        Etcdserverpb__Compare held;
        Etcdserverpb__Compare *condition =
            condition_make(&held, STRONGROOM_CREATE_REVISION_OF,
                           binary_of((struct strongroom_bytes){fence->key, fence->key_size}),
                           STRONGROOM_EQUAL, fence->token);
        operation_if(&fenced, &condition, 1, &op, 1);
        call_send(call, SR_METHOD_KV_TXN, traits, &fenced.txn.base, then);
    }
}

/* ---- Responses ---- */

struct strongroom_record kv_record(const Mvccpb__KeyValue *kv)
{
    static const Mvccpb__KeyValue none = MVCCPB__KEY_VALUE__INIT;
    kv = kv != NULL ? kv : &none;
    return (struct strongroom_record){bytes_of(kv->key), bytes_of(kv->value), kv->create_revision,
                                      kv->mod_revision,  kv->version,         kv->lease};
}

const struct strongroom_record *kv_records(struct call *call, Mvccpb__KeyValue *const *kvs,
                                           size_t count)
{
    struct strongroom_record *records = call_alloc(call, &call->arena, count * sizeof(*records));
    for (size_t i = 0; records != NULL && i < count; i++) {
        records[i] = kv_record(kvs[i]);
    }
    return records;
}

int64_t kv_revision(struct call *call, const Etcdserverpb__ResponseHeader *header)
{
    struct strongroom *client = call->client;
    /* There has been an election, and writes would keep going to the old leader until a probe. */
    if (header != NULL && client->term != 0 && header->raft_term > client->term) {
        health_alert(client);
    }
    if (header != NULL && header->revision > client->revision) {
        client->revision = header->revision;
    }
    return header == NULL ? 0 : header->revision;
}

static bool is_response_to(const ProtobufCMessage *message, enum sr_method_id method)
{
    return message != NULL && message->descriptor == sr_method(method)->response;
}

/* Converts @message, the response to one get, put, or delete, and returns its header. */
static const Etcdserverpb__ResponseHeader *read_op_response(struct call *call, const void *message,
                                                            struct strongroom_response *ret)
{
    /* The only nested transaction that the library builds is the move of a blob (txn.c). Its first
     * operation is the put. */
    const Etcdserverpb__TxnResponse *move = message;
    if (is_response_to(message, SR_METHOD_KV_TXN) && move->n_responses > 0) {
        message = sr_message_get_oneof(&move->responses[0]->base);
    }
    const Etcdserverpb__RangeResponse *get = message;
    const Etcdserverpb__PutResponse *put = message;
    const Etcdserverpb__DeleteRangeResponse *delete = message;
    if (is_response_to(message, SR_METHOD_KV_RANGE)) {
        *ret = (struct strongroom_response){kv_records(call, get->kvs, get->n_kvs), get->n_kvs,
                                            get->count, get->more};
        return get->header;
    }
    if (is_response_to(message, SR_METHOD_KV_PUT)) {
        size_t count = put->prev_kv != NULL;
        *ret = (struct strongroom_response){.records = kv_records(call, &put->prev_kv, count),
                                            .record_count = count};
        return put->header;
    }
    if (is_response_to(message, SR_METHOD_KV_DELETE_RANGE)) {
        *ret = (struct strongroom_response){kv_records(call, delete->prev_kvs, delete->n_prev_kvs),
                                            delete->n_prev_kvs, delete->deleted, false};
        return delete->header;
    }
    call_fail(call, STRONGROOM_PROTOCOL, "the response does not match the transaction");
    return NULL;
}

static const Etcdserverpb__ResponseHeader *read_response(struct call *call, const void *message)
{
    struct strongroom_result *result = &call->result;
    if (!is_response_to(message, SR_METHOD_KV_TXN)) {
        struct strongroom_response one = {0};
        const Etcdserverpb__ResponseHeader *header = read_op_response(call, message, &one);
        result->records = one.records;
        result->record_count = call_is_ok(call) ? one.record_count : 0;
        result->count = one.count;
        result->more = one.more;
        return header;
    }
    const Etcdserverpb__TxnResponse *txn = message;
    struct strongroom_response *all =
        call_alloc(call, &call->arena, txn->n_responses * sizeof(*all));
    for (size_t i = 0; all != NULL && i < txn->n_responses; i++) {
        (void)read_op_response(call, sr_message_get_oneof(&txn->responses[i]->base), &all[i]);
    }
    result->succeeded = txn->succeeded;
    result->responses = all;
    result->response_count = call_is_ok(call) ? txn->n_responses : 0;
    return txn->header;
}

bool kv_read_response(struct call *call)
{
    const Etcdserverpb__TxnResponse *fenced = call->response;
    if (!call_is_ok(call)) {
        return false;
    }
    sr_check(call->response != NULL);
    if (call->fence == NULL) {
        call->result.revision = kv_revision(call, read_response(call, call->response));
    } else if (fenced->succeeded) {
        (void)read_response(call, fenced->n_responses == 1
                                      ? sr_message_get_oneof(&fenced->responses[0]->base)
                                      : NULL);
        call->result.revision = kv_revision(call, fenced->header);
    } else {
        /* This attempt had no effect. But without a request ID, an earlier one may have been
         * applied while the lock was still held. */
        call->outcome_unknown =
            call_has(call, CALL_CHANGES) && call_has(call, CALL_REPEATABLE) && call->tries > 0;
        call_fail(call, STRONGROOM_EXPIRED, "the lock is no longer held");
    }
    return call_is_ok(call);
}

void kv_finish(struct call *call)
{
    (void)kv_read_response(call);
}

/* ---- The calls ---- */

static void on_one_key(struct call *call)
{
    /* With COUNT_ONLY, a key that exists has no record either. */
    if (kv_read_response(call) && call->result.record_count == 0 &&
        (call->result.count == 0 || (call->flags & STRONGROOM_COUNT_ONLY) == 0)) {
        call_fail(call, STRONGROOM_NOT_FOUND, "key not found");
    }
}

enum strongroom_code strongroom_get(struct strongroom *client, struct strongroom_bytes key,
                                    const struct strongroom_options *options,
                                    const struct strongroom_result **ret)
{
    struct call *call = call_begin_fenced(client, &options);
    struct operation get;
    struct key_range range;
    if (call != NULL && kv_keys(call, &call->arena, key, options, &range)) {
        kv_send(call, operation_get(&get, range, options),
                kv_read_traits(options->flags) | (options->revision > 0 ? CALL_RETAINED : 0),
                range.end.len == 0 ? on_one_key : kv_finish);
    }
    return call_run(client, call, ret);
}

enum strongroom_code strongroom_put_with_origin(struct strongroom *client,
                                                struct strongroom_bytes key,
                                                struct strongroom_bytes value,
                                                const struct strongroom_origin *origin,
                                                const struct strongroom_options *options,
                                                const struct strongroom_result **ret)
{
    struct call *call = call_begin_fenced(client, &options);
    struct operation put;
    if (call != NULL && USES_RESERVED(origin)) {
        call_fail(call, STRONGROOM_INVALID, RESERVED_ERROR);
    } else if (call != NULL) {
        operation_put(&put, binary_of(key), binary_of(value), options);
        if (operation_set_origin(&put, &call->scratch, origin)) {
            kv_send(call, &put.op, CALL_WRITE, kv_finish);
        } else {
            call_fail_no_memory(call);
        }
    }
    return call_run(client, call, ret);
}

enum strongroom_code strongroom_put(struct strongroom *client, struct strongroom_bytes key,
                                    struct strongroom_bytes value,
                                    const struct strongroom_options *options,
                                    const struct strongroom_result **ret)
{
    return strongroom_put_with_origin(client, key, value, NULL, options, ret);
}

enum strongroom_code strongroom_delete(struct strongroom *client, struct strongroom_bytes key,
                                       const struct strongroom_options *options,
                                       const struct strongroom_result **ret)
{
    struct call *call = call_begin_fenced(client, &options);
    struct operation delete;
    struct key_range range;
    if (call != NULL && operation_delete_validate(key, options) != NULL) {
        call_fail(call, STRONGROOM_INVALID, "%s", operation_delete_validate(key, options));
    } else if (call != NULL && kv_keys(call, &call->arena, key, options, &range)) {
        kv_send(call, operation_delete(&delete, range, options), CALL_WRITE, kv_finish);
    }
    return call_run(client, call, ret);
}
