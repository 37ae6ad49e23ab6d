/* SPDX-License-Identifier: Apache-2.0
 *
 * Cancels calls (decision 0143). A node may hold an attempt of a canceled write, and propose it
 * after a later write. So a background call, a cancellation, has the cluster store an error under
 * the request ID, and routing.c holds back later writes until then. That also bounds the number of
 * cancellations, because a write that was never sent needs none.
 *
 * strongroom_cancel may run on any thread. It takes the mutex, and never waits for the network or
 * runs a step.
 */
#include "client/lib/core/request_id.h"

static void on_canceled(struct call *cancellation)
{
    call_wake_delayed(cancellation->client);
}

/* A cancellation is the same request with a flag (docs/api.md), so it has a copy of the message.
 * It is retried until the request ID expires. Without memory, there is none. */
static void cancel_request_id(const struct call *write)
{
    sr_check(call_has(write, CALL_HAS_ID) && write->request.size >= GRPC_PREFIX_BYTES);
    struct strongroom *client = write->client;
    struct call *call = call_new_for(client, write->caller, NULL);
    if (call != NULL && write->tag != NULL) {
        call->tag = (const uint8_t *)call_copy(
            call, &call->scratch, (struct strongroom_bytes){(const char *)write->tag, 16});
    }
    if (call == NULL || !call_is_ok(call)) {
        call_drop(call);
        return;
    }
    /* The cancellation is a repeat of the write, so it is subject to the same limits: the write's
     * cluster, and the age of its ID. */
    call->generation = write->generation;
    call->result.request_id = write->result.request_id;
    call->id_created_ms = write->id_created_ms;
    call->cluster_mark = write->cluster_mark;
    call->is_repeat = true;
    call->order = ++client->last_order;
    sr_list_append(&client->cancellations, &call->cancel_link);
    call_send_packed(
        call, write->path, CALL_WRITE | CALL_CANCELS,
        (struct strongroom_bytes){(const char *)write->request.data + GRPC_PREFIX_BYTES,
                                  write->request.size - GRPC_PREFIX_BYTES},
        on_canceled);
}

static void cancel_call(struct call *call)
{
    call->is_canceled = true;
    sr_list_remove(&call->cancel_link);
    if (call->state == CALL_HELD && !call->is_finished) {
        return; /* another thread is running its step */
    }
    /* A ready call keeps its response. If its step sends another request, that fails. */
    if (call->state != CALL_READY && !call->is_finished) {
        call_fail(call, STRONGROOM_CANCELLED, "the call was canceled");
    }
    if (call->result.code == STRONGROOM_OUTCOME_UNKNOWN && call_has(call, CALL_HAS_ID) &&
        call->request.size > 0 && request_id_is_deduplicated(call)) {
        cancel_request_id(call);
    }
}

size_t strongroom_cancel(struct strongroom *client, uint64_t id)
{
    if (client == NULL) {
        return 0;
    }
    size_t count = 0;
    client_lock(client);
    client_read_clock(client);
    sr_list_each (at, &client->cancelable[id % CLIENT_CANCEL_BUCKETS]) {
        struct call *call = sr_container(at, struct call, cancel_link);
        if (call->cancel_id == id) {
            cancel_call(call);
            count++;
        }
    }
    client_unlock(client);
    return count;
}
