/* SPDX-License-Identifier: Apache-2.0
 *
 * Allocates and frees calls. Each loop reuses finished calls and their buffers, so a steady load of
 * small requests allocates no memory.
 *
 * A call ends in two steps. rpc_call_finish releases the request once the response is known, and
 * rpc_call_free releases the rest once the stream has closed. The service gets on_cancel exactly if
 * the call ends while it is dispatched, and must not use the call after that.
 *
 * A reused call can belong to another client. So only its empty buffers are kept, and its tokens
 * are wiped first.
 */
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/secret.h"
#include "node/rpc/transfer.h"
#include "node/rpc/web.h"

#define FREE_CALLS_MAX 1024
/* A call whose buffers are larger than this together is freed rather than reused. */
#define KEPT_BYTES_MAX ((size_t)8 * 1024)

static void recycle_buf(struct sr_buf *buf)
{
    if (buf->capacity > KEPT_BYTES_MAX) {
        sr_buf_close(buf);
    } else {
        sr_buf_clear(buf);
    }
}

static struct rpc_call *alloc_call(struct rpc_loop *loop)
{
    struct rpc_call *call = loop->free_calls;
    /* The budget of a call does not count the buffers that it inherits, so only a bounded number of
     * open calls may have any. */
    if (call == NULL || loop->open_calls >= FREE_CALLS_MAX) {
        return sr_zalloc(sizeof(*call));
    }
    loop->free_calls = call->next;
    loop->free_call_count--;
    /* Every field that is not listed here is reset, including any that is added later. */
    *call = (struct rpc_call){
        .path = call->path,
        .content_type = call->content_type,
        .encoding = call->encoding,
        .token = call->token,
        .attribution = {.data = call->attribution.data, .capacity = call->attribution.capacity},
        .transfer_headers = call->transfer_headers,
        .body = call->body,
        .reply = call->reply,
        .end_text = call->end_text};
    return call;
}

struct rpc_call *rpc_call_new(struct rpc_connection *connection, int32_t stream_id)
{
    struct rpc_call *call = alloc_call(connection->loop);
    call->connection = connection;
    call->stream_id = stream_id;
    call->deadline_slot = RPC_NO_SLOT;
    call->timeout_ns = UINT64_MAX;
    call->content_length = SIZE_MAX;
    call->call.operations = &rpc_operations;
    call->call.path = "";
    call->call.token = "";
    call->call.actor = connection->actor;
    call->call.revocation_id = connection->revocation_id;
    call->call.key_fingerprint = connection->has_key ? connection->key_fingerprint : NULL;
    call->call.is_anonymous = connection->is_anonymous;
    call->call.is_console = connection->is_console;
    call->call.has_logged_in = &connection->has_logged_in;
    call->call.connection_tokens = &connection->tokens;
    call->call.client = (struct sr_bytes){connection->client, connection->client_size};
    call->call.started_ns = sr_clock_monotonic_ns();
    call->call.deadline_ns = UINT64_MAX;

    call->previous = connection->last_call;
    if (connection->last_call != NULL) {
        connection->last_call->next = call;
    } else {
        connection->first_call = call;
    }
    connection->last_call = call;
    connection->call_count++;
    connection->loop->open_calls++;
    sr_gauge_add(&connection->loop->rpc->metrics.open_calls, 1);
    return call;
}

static void unlink_call(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    sr_check(connection->call_count > 0 && connection->loop->open_calls > 0);
    if (call->previous != NULL) {
        call->previous->next = call->next;
    } else {
        connection->first_call = call->next;
    }
    if (call->next != NULL) {
        call->next->previous = call->previous;
    } else {
        connection->last_call = call->previous;
    }
    connection->call_count--;
    connection->loop->open_calls--;
    sr_gauge_add(&connection->loop->rpc->metrics.open_calls, -1);
}

enum rpc_call_state rpc_call_finish(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    enum rpc_call_state state = call->state;
    rpc_deadlines_remove(&connection->loop->deadlines, call);
    connection->ready_count -= state == RPC_CALL_READY;
    call->state = RPC_CALL_RESPONDED;
    rpc_budget_release(call);
    if (call->call.is_secret) {
        sr_secret_wipe(call->body.data, call->body.size);
    }
    call->call.request_size = call->body.size;
    recycle_buf(&call->body);
    call->call.message = (struct sr_bytes){0};
    return state;
}

void rpc_call_free_headers(struct rpc_call *call)
{
    sr_check(call->state == RPC_CALL_RESPONDED);
    call->call.path = "";
    call->call.token = "";
    call->call.end_user_token = NULL;
    call->call.attribution = (struct sr_bytes){0};
    sr_buf_close(&call->path);
    sr_buf_close(&call->transfer_headers);
    sr_buf_close(&call->content_type);
    sr_buf_close(&call->encoding);
    sr_buf_close(&call->attribution);
    sr_buf_wipe(&call->token);
    sr_buf_wipe(&call->end_user_token);
}

/* Returns the capacity of the buffers that alloc_call would pass on. */
static size_t kept_bytes(const struct rpc_call *call)
{
    return call->path.capacity + call->content_type.capacity + call->encoding.capacity +
           call->token.capacity + call->attribution.capacity + call->transfer_headers.capacity +
           call->body.capacity + call->reply.capacity + call->end_text.capacity;
}

void rpc_call_destroy(struct rpc_call *call)
{
    sr_buf_close(&call->path);
    sr_buf_close(&call->transfer_headers);
    sr_buf_close(&call->content_type);
    sr_buf_close(&call->encoding);
    sr_buf_wipe(&call->token);
    sr_buf_close(&call->attribution);
    sr_buf_close(&call->body);
    sr_buf_close(&call->reply);
    sr_buf_close(&call->end_text);
    sr_free(call);
}

void rpc_call_free(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    struct rpc_loop *loop = connection->loop;
    if (call->state == RPC_CALL_DISPATCHED) {
        loop->handler.on_cancel(loop->handler.arg, &call->call);
    }
    /* For a call that has responded, this changes nothing more. */
    enum rpc_call_state old_state = rpc_call_finish(call);
    if (old_state != RPC_CALL_RESPONDED) {
        rpc_metrics_record(call, SR_GRPC_CANCELLED, old_state == RPC_CALL_DISPATCHED);
    }
    rpc_budget_set_response(call, 0);
    rpc_budget_close_call(call);
    /* The unsent messages of a stream do not count toward the connection's totals. */
    if (!call->streams) {
        sr_check(connection->response_bytes >= call->reply_left);
        connection->response_bytes -= call->reply_left;
        connection->responses_queued -= call->reply_left > 0;
    }
    /* The call can end within its header block, and the remaining headers must not reach it. */
    if (connection->receiving == call) {
        connection->receiving = NULL;
    }
    unlink_call(call);
    rpc_download_free(call->download);
    rpc_transfer_free(call);
    recycle_buf(&call->transfer_headers);
    recycle_buf(&call->reply);
    recycle_buf(&call->end_text);
    sr_buf_close(&call->end_details);
    recycle_buf(&call->path);
    recycle_buf(&call->content_type);
    recycle_buf(&call->encoding);
    sr_secret_wipe(call->token.data, call->token.size);
    recycle_buf(&call->token);
    sr_buf_wipe(&call->end_user_token);
    sr_call_release(&call->call);
    if (loop->free_call_count == FREE_CALLS_MAX || kept_bytes(call) > KEPT_BYTES_MAX) {
        rpc_call_destroy(call);
        return;
    }
    call->next = loop->free_calls;
    loop->free_calls = call;
    loop->free_call_count++;
}

void rpc_call_reject(struct rpc_call *call, enum sr_api_error error, const char *text)
{
    struct rpc_loop *loop = call->connection->loop;
    bool dispatched = call->state == RPC_CALL_DISPATCHED;
    if (dispatched) {
        loop->handler.on_cancel(loop->handler.arg, &call->call);
    }
    const struct sr_failure failure = sr_failure_of(error, text);
    rpc_respond_status(call, "200", &failure, dispatched);
}

void rpc_call_expire(struct rpc_call *call)
{
    rpc_call_reject(call, SR_API_DEADLINE, NULL);
}

void rpc_set_client_identity(struct rpc_connection *connection, const struct sr_stream *stream)
{
    struct sr_bytes serial = sr_stream_peer_serial(stream);
    const char *address = sr_stream_peer_address(stream);
    size_t size = serial.size < SR_SERIAL_BYTES_MAX ? serial.size : SR_SERIAL_BYTES_MAX;
    size_t address_size = strnlen(address, SR_CLIENT_BYTES_MAX - 1 - size);
    snprintf(connection->actor, sizeof(connection->actor), "%s", sr_stream_peer_name(stream));
    connection->revocation_id = sr_stream_peer_revocation_id(stream);
    connection->has_key =
        !sr_stream_is_anonymous(stream) && sr_stream_peer_key(stream, connection->key_fingerprint);
    connection->client[0] = (uint8_t)size;
    memcpy(connection->client + 1, serial.data, size);
    memcpy(connection->client + 1 + size, address, address_size);
    connection->client_size = 1 + size + address_size;
}
