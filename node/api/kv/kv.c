/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's KV service. Writes are validated in etcd's order (space, arguments, backlog, size) and
 * proposed. Reads are authorized again for each batch.
 */
#include "node/api/kv/kv.h"

#include <string.h>

#include "node/api/auth/auth.h"
#include "node/api/kv/mistakes.h"
#include "node/config/config.h"
#include "proto/command.h"
#include "proto/level.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/validate.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/kv/txn_read.h"
#include "storage/state/range/range.h"
#include "storage/state/values/command_values.h"

/* ---- Writes ---- */

static void propose_puts(struct sr_api *api, struct sr_call *call, Strongroom__Command *command)
{
    /* A member of an earlier release would stop at a command with a field that it does not know. */
    if (sr_command_origins(command) > 0 &&
        sr_store_feature_level(api->env->store) < SR_LEVEL_ORIGINS) {
        sr_call_fail_api(call, SR_API_UPGRADE_INCOMPLETE);
        return;
    }
    api_propose(api, call, command);
}

static void handle_put(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__PutRequest *request = (Etcdserverpb__PutRequest *)message;
    enum sr_api_error error = api_accepts_puts(api) ? sr_validate_put(request) : SR_API_NO_SPACE;
    if (error == SR_API_NONE) {
        error = api_mistake_of_put(api_policy(api), call, request);
    }
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    Strongroom__Command command = SR_COMMAND(PUT, put, request);
    propose_puts(api, call, &command);
}

static void handle_delete_range(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__DeleteRangeRequest *request = (Etcdserverpb__DeleteRangeRequest *)message;
    enum sr_api_error error = sr_validate_delete_range(request);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    Strongroom__Command command = SR_COMMAND(DELETE_RANGE, delete_range, request);
    api_propose(api, call, &command);
}

static void handle_compact(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__CompactionRequest *request = (Etcdserverpb__CompactionRequest *)message;
    enum sr_api_error error = sr_validate_compaction(request);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    Strongroom__Command command = SR_COMMAND(COMPACTION, compaction, request);
    api_propose(api, call, &command);
}

static void propose_txn(struct sr_api *api, struct sr_call *call,
                        const Etcdserverpb__TxnRequest *request)
{
    Strongroom__Command command = SR_COMMAND(TXN, txn, sr_unconst(request));
    propose_puts(api, call, &command);
}

/* ---- Range ---- */

struct range_read {
    Etcdserverpb__RangeRequest request;
    struct sr_range *range;
    uint8_t *keys; /* the key and range end; in keys_inline if they fit */
    uint8_t keys_inline[96];
};

static struct range_read *range_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct range_read);
}

static void copy_request(struct range_read *read, const Etcdserverpb__RangeRequest *request)
{
    size_t key_size = request->key.len;
    size_t end_size = request->range_end.len;
    read->range = NULL;
    read->keys = key_size + end_size > sizeof(read->keys_inline) ? sr_alloc(key_size + end_size)
                                                                 : read->keys_inline;
    read->request = *request;
    read->request.base.n_unknown_fields = 0;
    read->request.base.unknown_fields = NULL;
    read->request.key.data = read->keys;
    read->request.range_end.data = read->keys + key_size;
    if (key_size > 0) {
        memcpy(read->request.key.data, request->key.data, key_size);
    }
    if (end_size > 0) {
        memcpy(read->request.range_end.data, request->range_end.data, end_size);
    }
}

static int authorize_again(struct sr_api *api, const struct api_pending *pending,
                           const ProtobufCMessage *request, struct api_batch *batch)
{
    api_access_refresh(api);
    return sr_reject(&batch->err, api_permits_request(api, pending->call, request));
}

static int authorize_range(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                           struct api_batch *batch)
{
    (void)view;
    struct range_read *read = range_of(pending);
    SR_TRY(authorize_again(api, pending, &read->request.base, batch));
    if (read->range == NULL) {
        read->range = sr_range_new(&read->request);
        sr_range_set_page_bytes(read->range, pending->call->page_bytes);
        sr_range_read_retained(read->range, pending->call->reads_retained);
    }
    return SR_OK;
}

static int step_range(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    struct range_read *read = range_of(pending);
    int status = sr_range_step(read->range, view, batch->work_max, &batch->err);
    batch->held_bytes =
        status == SR_OK || status == SR_AGAIN ? sr_range_held_bytes(read->range) : 0;
    return status;
}

static void finish_range(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    SR_AUTO(sr_buf_close) struct sr_buf body = {0};
    int64_t revision = sr_range_header_revision(range_of(pending)->range);
    sr_range_pack(range_of(pending)->range, &body);
    api_reply_with(api, api_pending_drop(api, pending), revision, term, &body);
}

static void reset_range(struct api_pending *pending)
{
    sr_range_free(range_of(pending)->range);
    range_of(pending)->range = NULL;
}

static void destroy_range(struct api_pending *pending)
{
    if (range_of(pending)->keys != range_of(pending)->keys_inline) {
        sr_free(range_of(pending)->keys);
    }
}

/* A committed audit event is as good as a read index. */
static void start_read(struct sr_api *api, struct api_pending *pending, bool is_serializable)
{
    if (is_serializable || pending->call->is_recorded) {
        api_schedule_read(api, pending);
    } else {
        (void)api_read_index(api, pending);
    }
}

static void handle_range(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .read = authorize_range,
                                               .step = step_range,
                                               .finish = finish_range,
                                               .reset = reset_range,
                                               .destroy = destroy_range};
    const Etcdserverpb__RangeRequest *request = (Etcdserverpb__RangeRequest *)message;
    enum sr_api_error error = sr_validate_range(request);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending != NULL) {
        copy_request(range_of(pending), request);
        pending->read_size = request->range_end.len == 0 ? API_READ_GET : API_READ_SCAN;
        start_read(api, pending, request->serializable);
    }
}

/* Learners serve serializable reads. */
static unsigned range_flags(unsigned flags, const ProtobufCMessage *message)
{
    return ((const Etcdserverpb__RangeRequest *)message)->serializable ? flags | ON_LEARNER : flags;
}

/* ---- Txn ---- */

/* A read-only transaction. */
struct txn_read {
    struct sr_arena arena;
    const Etcdserverpb__TxnRequest *request; /* in arena; NULL until the first batch */
    struct sr_txn_read *read;
};

static struct txn_read *txn_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct txn_read);
}

/* Unpacks the request again, unless that is done. An unpacked request can take far more memory than
 * its bytes, so waiting calls do not keep it. */
static int unpack_txn(struct api_pending *pending, struct api_batch *batch)
{
    struct txn_read *txn = txn_of(pending);
    struct sr_bytes message = pending->call->message;
    if (txn->request == NULL) {
        sr_arena_init(&txn->arena, SR_UNPACK_BYTES_MAX);
        txn->request = (const Etcdserverpb__TxnRequest *)sr_message_unpack(
            &etcdserverpb__txn_request__descriptor, &txn->arena, message.data, message.size, NULL);
    }
    return txn->request != NULL ? SR_OK : sr_reject(&batch->err, SR_API_TOO_MANY_REQUESTS);
}

static void reset_txn(struct api_pending *pending)
{
    struct txn_read *txn = txn_of(pending);
    sr_txn_read_free(txn->read);
    sr_arena_close(&txn->arena);
    *txn = (struct txn_read){0};
}

static int authorize_txn(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                         struct api_batch *batch)
{
    (void)view;
    struct txn_read *txn = txn_of(pending);
    SR_TRY(unpack_txn(pending, batch));
    SR_TRY(authorize_again(api, pending, &txn->request->base, batch));
    if (txn->read == NULL) {
        txn->read = sr_txn_read_new(txn->request);
    }
    return SR_OK;
}

static int step_txn(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    struct txn_read *txn = txn_of(pending);
    int status = sr_txn_read_step(txn->read, view, batch->work_max, &batch->err);
    batch->held_bytes =
        status == SR_OK || status == SR_AGAIN ? sr_txn_read_held_bytes(txn->read) : 0;
    batch->held_bytes += status == SR_AGAIN ? txn->arena.used_bytes : 0;
    return status;
}

static void finish_txn(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    SR_AUTO(sr_buf_close) struct sr_buf body = {0};
    int64_t revision = sr_txn_read_header_revision(txn_of(pending)->read);
    sr_txn_read_pack(txn_of(pending)->read, &body);
    api_reply_with(api, api_pending_drop(api, pending), revision, term, &body);
}

static void handle_txn(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__TxnRequest *request = (Etcdserverpb__TxnRequest *)message;
    bool has_space = !sr_txn_has_put(request) || api_accepts_puts(api);
    enum sr_api_error error =
        has_space ? sr_validate_txn(request, api_txn_ops_max(api)) : SR_API_NO_SPACE;
    if (error == SR_API_NONE) {
        error = api_mistake_of_txn(api_policy(api), call, request);
    }
    if (error != SR_API_NONE) {
        struct sr_failure failure = sr_failure_of(error, NULL);
        /* An earlier attempt with this tag may have been a different, valid transaction. */
        failure.is_settled &= !call->has_request_tag;
        sr_call_fail_with(call, failure);
        return;
    }
    if (!sr_txn_is_read_only(request)) {
        propose_txn(api, call, request);
        return;
    }
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .read = authorize_txn,
                                               .step = step_txn,
                                               .finish = finish_txn,
                                               .reset = reset_txn};
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending != NULL) {
        *txn_of(pending) = (struct txn_read){0};
        start_read(api, pending, sr_txn_is_serializable(request));
    }
}

void api_compress_values(struct sr_api *api, Strongroom__Command *command)
{
    const struct sr_config *config = api->env->config;
    sr_command_compress(api_state(api, &api_kv_service), command, &api->policy.policy,
                        config != NULL ? config->storage.compression_min_bytes : 0);
}

static void *open_kv(struct sr_api *api)
{
    return sr_command_compressor_new(api->env->store);
}

static void close_kv(void *state)
{
    sr_command_compressor_free(state);
}

static const struct api_method methods[] = {
    {SR_METHOD_KV_RANGE, handle_range, .flags = 0, .flags_for = range_flags,
     .returns_records = true},
    {SR_METHOD_KV_PUT, handle_put, .flags = 0, .returns_records = true},
    {SR_METHOD_KV_TXN, handle_txn, .flags = 0, .returns_records = true},
    {SR_METHOD_KV_DELETE_RANGE, handle_delete_range, .flags = 0, .returns_records = true},
    {SR_METHOD_KV_COMPACT, handle_compact, .flags = ADMIN_ONLY | COMPACTS},
    {SR_METHOD_KV_RANGE_STREAM, api_range_stream, .flags = 0, .returns_records = true},
    {0},
};

const struct api_service api_kv_service = {.methods = methods, .open = open_kv, .close = close_kv};
