/* SPDX-License-Identifier: Apache-2.0
 *
 * Requests, from the first header to on_call. nghttp2 does not check HTTP's rules here, because
 * common clients send an :authority that breaks them. We check what matters.
 *
 * A message is handed over as soon as it is complete. What a client sends behind it is ignored.
 *
 * A small message fits into the window of its stream; budget.c opens the window for larger ones.
 * The window of the connection is always given back at once. If it were shut, all streams would
 * stop, also those that have to go on so that memory becomes free.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "node/rpc/inflate.h"
#include "node/rpc/web.h"

/* The connection's window is given back in steps of at least this. */
#define REFILL_BYTES_MIN (1024 * 1024)
/* Fewer answers than this never hold back further calls, however large they are. So one slow
 * download does not stop everything else on its connection. */
#define RESPONSES_QUEUED_MIN 4
/* What a call adds to unread_bytes. Even a rejected call stays until its error is sent, so a
 * client that does not read is paused after a few thousand, however small their frames are. */
#define UNREAD_CALL_BYTES 256

int rpc_request_begin(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct rpc_connection *connection = user_data;
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) {
        connection->receiving = NULL; /* these are trailers, which we do not need */
        return 0;
    }
    struct rpc_call *call = rpc_call_new(connection, frame->hd.stream_id);
    connection->receiving = call;
    connection->unread_bytes += connection->unread_bytes > 0 ? UNREAD_CALL_BYTES : 0;
    nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, call);
    return 0;
}

static bool is_stream(const struct rpc_call *call)
{
    const struct sr_rpc_handler *handler = &call->connection->loop->handler;
    return handler->is_stream != NULL && handler->is_stream(handler->arg, call->call.path);
}

static void headers_complete(struct rpc_call *call)
{
    sr_check(call->state == RPC_CALL_HEADERS);
    call->connection->receiving = NULL;
    if (!rpc_budget_open_call(call, is_stream(call)) || rpc_request_reject_headers(call)) {
        return;
    }
    call->state = RPC_CALL_BODY;
    call->transfer_started_ns = call->call.started_ns;
    call->received_before = call->connection->received_bytes;
    call->is_stream = is_stream(call); /* the path of a JSON call is that of its method by now */
    if (call->is_stream) {
        rpc_metrics_start_stream(&call->connection->loop->rpc->metrics, call->call.path);
    }
    if (call->timeout_ns == 0) {
        rpc_call_expire(call);
        return;
    }
    if (!__builtin_add_overflow(call->call.started_ns, call->timeout_ns, &call->call.deadline_ns)) {
        rpc_deadlines_add(&call->connection->loop->deadlines, call);
        rpc_loop_arm(call->connection->loop);
    } else {
        call->call.deadline_ns = UINT64_MAX;
    }
}

/* ---- The message ---- */

static bool is_compressed(const struct rpc_call *call)
{
    return call->prefix[0] == 1;
}

/* Replace the compressed message by what is in it. False when the call was refused. */
static bool decompress(struct rpc_call *call)
{
    struct sr_buf message = {0};
    struct sr_err err = {0};
    int status = grpc_inflate((struct sr_bytes){call->body.data, call->body.size}, &message,
                              call->connection->loop->rpc->message_bytes_max, &err);
    rpc_budget_inflated(call, message.size);
    sr_buf_wipe(&call->body); /* it may have a password: the service has not said yet */
    call->body = message;
    if (status == SR_OK) {
        return true;
    }
    char text[SR_ERR_TEXT_MAX + 64];
    snprintf(text, sizeof(text), "grpc: received message after decompression: %s", err.text);
    rpc_respond_status(call, "200",
                       status == SR_LIMIT ? SR_GRPC_RESOURCE_EXHAUSTED : SR_GRPC_INTERNAL, text,
                       false);
    return false;
}

/* Replace the JSON by the message that it means. False when the call was refused. */
static bool unpack_json(struct rpc_call *call)
{
    struct sr_buf message = {0};
    struct sr_bytes json = {call->body.data, call->body.size};
    if (!rpc_web_unpack(call, json, &message)) {
        sr_buf_close(&message);
        return false;
    }
    rpc_budget_inflated(call, message.size);
    sr_buf_wipe(&call->body); /* it may have a password: the service has not said yet */
    call->body = message;
    return true;
}

static void dispatch_call(struct rpc_call *call)
{
    struct rpc_loop *loop = call->connection->loop;
    sr_check(call->state == RPC_CALL_BODY);
    if ((is_compressed(call) && !decompress(call)) || (call->json != NULL && !unpack_json(call))) {
        return;
    }
    rpc_budget_dispatch(call);
    call->state = RPC_CALL_DISPATCHED;
    call->call.message = (struct sr_bytes){call->body.data, call->body.size};
    loop->handler.on_call(loop->handler.arg, &call->call);
}

/* Whether answers, of this connection or of all, have to leave before the next call begins. */
static bool responses_full(const struct rpc_connection *connection)
{
    return (connection->responses_queued >= RESPONSES_QUEUED_MIN &&
            connection->response_bytes > (size_t)SR_CONNECTION_WRITE_BYTES_MAX) ||
           (connection->responses_queued > 0 && rpc_budget_responses_full(connection->loop));
}

/* Whether @call waits for the end of the turn. So do the unary calls behind it. */
static bool is_deferred(const struct rpc_call *call)
{
    const struct sr_rpc_handler *handler = &call->connection->loop->handler;
    struct sr_bytes message = {call->body.data, call->body.size};
    return (handler->on_prefetch != NULL &&
            handler->on_prefetch(handler->arg, call->call.path, message)) ||
           call->connection->ready_count > 0;
}

static void message_complete(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    if (is_deferred(call) || responses_full(connection) || !rpc_budget_can_dispatch(call)) {
        call->state = RPC_CALL_READY;
        connection->ready_count++;
        return;
    }
    dispatch_call(call);
}

/* Searches from the newest call, because thousands of watches may come before. */
static struct rpc_call *oldest_ready(const struct rpc_connection *connection)
{
    struct rpc_call *oldest = NULL;
    size_t left = connection->ready_count;
    for (struct rpc_call *call = connection->last_call; call != NULL && left > 0;
         call = call->previous) {
        left -= call->state == RPC_CALL_READY;
        oldest = call;
    }
    return oldest;
}

void rpc_request_dispatch_ready(struct rpc_connection *connection)
{
    struct rpc_call *next = NULL;
    for (struct rpc_call *call = oldest_ready(connection);
         call != NULL && connection->ready_count > 0 && !responses_full(connection); call = next) {
        next = call->next;
        if (call->state == RPC_CALL_READY && rpc_budget_can_dispatch(call)) {
            connection->ready_count--;
            call->state = RPC_CALL_BODY; /* dispatch_call may still refuse it */
            dispatch_call(call);
        }
    }
}

bool rpc_request_check_prefix(struct rpc_call *call, uint32_t size_max)
{
    char text[128];
    struct sr_bytes encoding = {call->encoding.data, call->encoding.size};
    uint8_t flag = call->prefix[0];
    uint32_t size = sr_get_u32(call->prefix + 1);
    call->body_expected = size;
    if (flag > 1) {
        snprintf(text, sizeof(text), "grpc: received unexpected payload format %u", flag);
        rpc_call_reject(call, SR_GRPC_INTERNAL, text);
    } else if (flag == 1 &&
               (encoding.size == 0 || sr_bytes_equal(encoding, sr_bytes_of("identity")))) {
        rpc_call_reject(call, SR_GRPC_INTERNAL,
                        "grpc: compressed flag set with identity or empty encoding");
    } else if (flag == 1 && !grpc_is_compression(encoding)) {
        snprintf(text, sizeof(text),
                 "grpc: Decompressor is not installed for grpc-encoding \"%.*s\"",
                 (int)(encoding.size < 32 ? encoding.size : 32), (const char *)encoding.data);
        rpc_call_reject(call, SR_GRPC_UNIMPLEMENTED, text);
    } else if (size > size_max) {
        snprintf(text, sizeof(text), "grpc: received message larger than max (%u vs. %u)", size,
                 size_max);
        rpc_call_reject(call, SR_GRPC_RESOURCE_EXHAUSTED, text);
    } else {
        return true;
    }
    return false;
}

/* Append @data to the call's message. Ignore what comes behind its end. */
static void receive_message(struct rpc_call *call, const uint8_t *data, size_t size)
{
    size_t used = 0;
    while (call->prefix_size < GRPC_PREFIX_BYTES && used < size) {
        call->prefix[call->prefix_size++] = data[used++];
    }
    if (call->prefix_size < GRPC_PREFIX_BYTES) {
        return;
    }
    if (!call->has_prefix) {
        call->has_prefix = true;
        if (!rpc_request_check_prefix(call, call->connection->loop->rpc->message_bytes_max)) {
            return;
        }
        rpc_budget_expect(call);
    }
    sr_check(call->body.size <= call->body_expected);
    size_t missing = call->body_expected - call->body.size;
    size_t taken = size - used < missing ? size - used : missing;
    sr_buf_append(&call->body, data + used, taken);
    rpc_budget_arrived(call, taken);
    if (call->body.size == call->body_expected) {
        message_complete(call);
    }
}

int rpc_request_data(nghttp2_session *session, uint8_t flags, int32_t stream_id,
                     const uint8_t *data, size_t size, void *user_data)
{
    (void)flags;
    struct rpc_connection *connection = user_data;
    struct rpc_call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    connection->received_bytes += size;
    if (call != NULL && rpc_budget_overflows(call, size)) {
        rpc_call_reject(call, sr_api_error_code(SR_API_TOO_MANY_REQUESTS),
                        sr_api_error_text(SR_API_TOO_MANY_REQUESTS));
    } else if (call != NULL && call->is_stream) {
        rpc_stream_receive(call, data, size);
    } else if (call != NULL && call->state == RPC_CALL_BODY && call->json != NULL) {
        rpc_web_receive(call, data, size);
    } else if (call != NULL && call->state == RPC_CALL_BODY) {
        receive_message(call, data, size);
    }
    rpc_connection_mark_dirty(connection);
    return 0;
}

void rpc_request_refill(struct rpc_connection *connection)
{
    int32_t received = nghttp2_session_get_effective_recv_data_length(connection->session);
    if (received >= REFILL_BYTES_MIN) {
        nghttp2_submit_window_update(connection->session, NGHTTP2_FLAG_NONE, 0, received);
    }
}

/* The client has ended its half. If the message is not complete, it never will be. */
static void end_of_request(struct rpc_call *call)
{
    if (call->is_stream) {
        rpc_stream_half_close(call);
    } else if (call->state == RPC_CALL_BODY && call->json != NULL) {
        message_complete(call);
    } else if (call->state == RPC_CALL_BODY) {
        rpc_respond_status(call, "200", SR_GRPC_UNKNOWN,
                           call->prefix_size == 0 ? "EOF" : "unexpected EOF", false);
    }
}

void rpc_request_frame(struct rpc_connection *connection, const nghttp2_frame *frame)
{
    struct rpc_call *call =
        nghttp2_session_get_stream_user_data(connection->session, frame->hd.stream_id);
    if (call == NULL) {
        return;
    }
    if (call->state == RPC_CALL_HEADERS) {
        headers_complete(call);
    }
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
        end_of_request(call);
    }
}
