/* SPDX-License-Identifier: Apache-2.0
 *
 * Requests of several messages, as gRPC streams them: watches, and renewals of leases. What comes
 * gathers in the call's body, and goes to the service message by message. The window of the stream
 * is given back only for what the service has taken. So a client that sends faster than that has at
 * most one window here. Only an incomplete message that may not fit into the window gets more.
 */
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/rpc/inflate.h"
#include "node/rpc/web.h"

/* The window is given back in steps of at least this. */
#define REFILL_BYTES_MIN ((size_t)16 * 1024)
/* What an incomplete message gets beyond the window, once it has filled half of that. This is
 * enough for the largest message as JSON. */
#define CREDIT_BYTES ((size_t)48 * 1024)

_Static_assert(SR_STREAM_MESSAGE_BYTES_MAX / 3 * 4 + 1024 <
                   RPC_STREAM_WINDOW_BYTES + CREDIT_BYTES - REFILL_BYTES_MIN,
               "the largest message can arrive");

/* Get the message at @at of the body. False: it has not come as a whole, or the call was refused.
 */
static bool next_message(struct rpc_call *call, size_t at, struct sr_bytes *ret)
{
    if (call->json != NULL) {
        return rpc_web_next_value(call, at, ret);
    }
    size_t left = call->body.size - at;
    if (left < GRPC_PREFIX_BYTES) {
        return false;
    }
    memcpy(call->prefix, call->body.data + at, GRPC_PREFIX_BYTES);
    if (!rpc_request_check_prefix(call, SR_STREAM_MESSAGE_BYTES_MAX) ||
        left - GRPC_PREFIX_BYTES < call->body_expected) {
        return false;
    }
    *ret = (struct sr_bytes){call->body.data + at + GRPC_PREFIX_BYTES, call->body_expected};
    return true;
}

/* If @message is compressed or JSON, replace it by what that means, which is kept in @plain. False:
 * the call was refused. */
static bool unpack_message(struct rpc_call *call, struct sr_buf *plain, struct sr_bytes *message)
{
    struct sr_err err = {0};
    sr_buf_clear(plain);
    if (call->json != NULL) {
        bool ok = rpc_web_unpack(call, *message, plain);
        *message = (struct sr_bytes){plain->data, plain->size};
        return ok;
    }
    if (call->prefix[0] == 0) {
        return true;
    }
    int status = grpc_inflate(*message, plain, SR_STREAM_MESSAGE_BYTES_MAX, &err);
    if (status != SR_OK) {
        rpc_call_reject(call, status == SR_LIMIT ? SR_GRPC_RESOURCE_EXHAUSTED : SR_GRPC_INTERNAL,
                        err.text);
        return false;
    }
    *message = (struct sr_bytes){plain->data, plain->size};
    return true;
}

/* Give @message to the service. False: it cannot take it now. */
static bool dispatch_message(struct rpc_call *call, struct sr_bytes message)
{
    const struct sr_rpc_handler *handler = &call->connection->loop->handler;
    bool taken = true;
    call->call.message = message;
    call->is_delivering = true;
    if (call->state == RPC_CALL_BODY) {
        call->state = RPC_CALL_DISPATCHED;
        handler->on_call(handler->arg, &call->call);
    } else {
        taken = handler->on_message(handler->arg, &call->call);
    }
    call->is_delivering = false;
    call->call.message = (struct sr_bytes){0};
    return taken;
}

/* Whether nothing but space follows the last JSON value. */
static bool is_only_whitespace(const struct rpc_call *call)
{
    return call->json != NULL && !call->scan.started && !call->is_paused;
}

/* Hand over what is complete. Returns how many bytes of the body that was. */
static size_t dispatch_messages(struct rpc_call *call)
{
    struct sr_buf plain = {0};
    struct sr_bytes message;
    size_t at = 0;
    while (!call->is_paused && next_message(call, at, &message)) {
        size_t end = (size_t)(message.data - call->body.data) + message.size;
        if (!unpack_message(call, &plain, &message)) {
            break;
        }
        call->is_paused = !dispatch_message(call, message);
        if (call->state == RPC_CALL_RESPONDED) {
            break;
        }
        at = call->is_paused ? at : end;
    }
    sr_buf_close(&plain);
    if (is_only_whitespace(call)) {
        call->scan = (struct sr_json_scan){0};
        return call->body.size;
    }
    return at;
}

/* Let the client send as much as has been taken. */
static void refill_window(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    int32_t received =
        nghttp2_session_get_stream_effective_recv_data_length(connection->session, call->stream_id);
    size_t held = call->body.size;
    if (!call->is_paused && held > RPC_STREAM_WINDOW_BYTES / 2) {
        held -= held < CREDIT_BYTES ? held : CREDIT_BYTES;
    }
    if (!call->half_closed && received > 0 && (size_t)received >= held + REFILL_BYTES_MIN) {
        nghttp2_submit_window_update(connection->session, NGHTTP2_FLAG_NONE, call->stream_id,
                                     received - (int32_t)held);
        rpc_connection_mark_dirty(connection);
    }
}

/* The service has all messages of a client that sends no more. */
static void end_messages(struct rpc_call *call)
{
    const struct sr_rpc_handler *handler = &call->connection->loop->handler;
    if (call->json != NULL && call->body.size == 0 && call->state == RPC_CALL_BODY) {
        (void)dispatch_message(call, (struct sr_bytes){0}); /* no JSON at all is an empty message */
        if (call->state == RPC_CALL_RESPONDED) {
            return;
        }
    }
    if (call->body.size > 0 || call->state == RPC_CALL_BODY) {
        rpc_call_reject(call, SR_GRPC_UNKNOWN, call->body.size > 0 ? "unexpected EOF" : "EOF");
        return;
    }
    call->half_close_reported = true;
    handler->on_half_close(handler->arg, &call->call);
}

static void process_body(struct rpc_call *call)
{
    size_t taken = dispatch_messages(call);
    if (call->state == RPC_CALL_RESPONDED) {
        return;
    }
    sr_buf_consume(&call->body, taken);
    sr_buf_trim(&call->body);
    rpc_budget_set_buffered(call, call->body.size);
    if (call->is_paused || call->body.size == 0) {
        call->partial_ns = 0;
    } else if (taken > 0 || call->partial_ns == 0) {
        call->partial_ns = sr_clock_monotonic_ns();
    }
    refill_window(call);
    if (call->half_closed && !call->half_close_reported && !call->is_paused) {
        end_messages(call);
    }
}

void rpc_stream_receive(struct rpc_call *call, const uint8_t *data, size_t size)
{
    if (call->state == RPC_CALL_RESPONDED) {
        return;
    }
    sr_buf_append(&call->body, data, size);
    sr_check(call->body.size <= RPC_STREAM_WINDOW_BYTES + CREDIT_BYTES);
    process_body(call);
}

void rpc_stream_half_close(struct rpc_call *call)
{
    if (call->state != RPC_CALL_RESPONDED) {
        call->half_closed = true;
        process_body(call);
    }
}

void rpc_stream_resume(struct sr_call *public_call)
{
    struct rpc_call *call = sr_container(public_call, struct rpc_call, call);
    sr_check(call->state == RPC_CALL_DISPATCHED && !call->is_delivering);
    if (call->is_paused) {
        call->is_paused = false;
        process_body(call);
    }
}

bool rpc_stream_is_timed_out(const struct rpc_call *call, uint64_t now_ns)
{
    return call->is_stream && call->state == RPC_CALL_DISPATCHED && call->partial_ns != 0 &&
           now_ns - call->partial_ns > SR_HEAD_TIMEOUT_MS * UINT64_C(1000000);
}
