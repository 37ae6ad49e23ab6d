/* SPDX-License-Identifier: Apache-2.0
 *
 * The request of a transaction that read.c reads or weighs in slices. A range delete is weighed as
 * a transaction with one operation, and proposed as a delete.
 */
#include <string.h>

#include "node/api/core/internal.h"
#include "proto/message.h"
#include "storage/state/kv/response.h"

/* Field numbers in TxnRequest and RequestOp. */
enum { TXN_SUCCESS = 2, OP_DELETE_RANGE = 3 };

static bool is_delete(const struct sr_call *call)
{
    return strcmp(call->path, "/etcdserverpb.KV/DeleteRange") == 0;
}

/* A transaction in @arena whose only operation is the delete @message. NULL: memory is short. */
static const Etcdserverpb__TxnRequest *unpack_delete(struct sr_arena *arena,
                                                     struct sr_bytes message)
{
    struct sr_buf txn = {0};
    size_t op = sr_response_begin(&txn, SR_RESPONSE_BYTES(TXN_SUCCESS));
    size_t request = sr_response_begin(&txn, SR_RESPONSE_BYTES(OP_DELETE_RANGE));
    sr_buf_append(&txn, message.data, message.size);
    sr_response_end(&txn, request);
    sr_response_end(&txn, op);
    ProtobufCMessage *unpacked =
        sr_message_unpack(&etcdserverpb__txn_request__descriptor, arena, txn.data, txn.size, NULL);
    sr_buf_close(&txn);
    return (const Etcdserverpb__TxnRequest *)unpacked;
}

/* Propose a transaction that was not too heavy. Its request lives in the slot's arena, so that
 * moves out before the slot is freed. */
void service_propose_weighed(struct sr_api *api, struct api_pending *pending)
{
    struct sr_call *call = pending->call;
    const Etcdserverpb__TxnRequest *request = pending->txn;
    struct sr_arena arena = pending->arena;
    sr_arena_init(&pending->arena, 0);
    api_pending_drop(api, pending);
    if (is_delete(call)) {
        service_propose_delete(api, call, request->success[0]->request_delete_range);
    } else {
        api_propose_txn(api, call, request);
    }
    sr_arena_close(&arena);
}

/* Unpack the request of a transaction again. To keep it while the call waits could take much more
 * memory than its bytes, and many calls may wait. False: memory is short. */
bool service_unpack_txn(struct api_pending *pending)
{
    struct sr_bytes message = pending->call->message;
    sr_arena_init(&pending->arena, SR_UNPACK_BYTES_MAX);
    pending->txn = is_delete(pending->call)
                       ? unpack_delete(&pending->arena, message)
                       : (const Etcdserverpb__TxnRequest *)sr_message_unpack(
                             &etcdserverpb__txn_request__descriptor, &pending->arena, message.data,
                             message.size, NULL);
    if (pending->txn == NULL) {
        sr_arena_close(&pending->arena);
    }
    return pending->txn != NULL;
}
