/* SPDX-License-Identifier: Apache-2.0
 *
 * Receives requests and dispatches them to on_call. nghttp2's HTTP validation is disabled, because
 * common clients send an invalid :authority; request_headers.c validates what is needed.
 *
 * A message is dispatched as soon as it is complete. Any data after it is ignored.
 *
 * A small message fits its stream's initial window; budget.c opens the window for larger ones. The
 * connection window is always replenished immediately, because closing it would also block the
 * streams that must finish in order to free memory.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/rpc/inflate.h"
#include "node/rpc/transfer.h"
#include "node/rpc/web.h"

/* The connection window is replenished in steps of at least this size. */
#define REFILL_BYTES_MIN (1024 * 1024)
/* Fewer queued responses than this never delay new calls, regardless of their size, so one slow
 * download does not block its connection. */
#define RESPONSES_QUEUED_MIN 4
/* Added to unread_bytes per call. Even a rejected call uses memory until its error is sent, so a
 * client that does not read is paused after a few thousand calls, however small their frames
 * are. */
#define UNREAD_CALL_BYTES 256

int rpc_request_begin(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct rpc_connection *connection = user_data;
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) {
        connection->receiving = NULL; /* ignore trailers */
        return 0;
    }
    /* This is checked for each stream, because one read can contain thousands. */
    if (!rpc_budget_check_backlog(connection)) {
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    struct rpc_call *call = rpc_call_new(connection, frame->hd.stream_id);
    connection->receiving = call;
    connection->unread_bytes += connection->unread_bytes > 0 ? UNREAD_CALL_BYTES : 0;
    nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, call);
    return 0;
}

/* The console port serves no streaming request. It rejects one like a unary call, so that the
 * service never holds it open. */
static bool is_stream(const struct rpc_call *call)
{
    const struct sr_rpc_handler *handler = &call->connection->loop->handler;
    return !call->call.is_console && handler->is_stream != NULL &&
           handler->is_stream(handler->arg, call->call.path);
}

/* Resets @call, and returns true, if the final GOAWAY excludes it. The client will take such a call
 * for one that had no effect, and may repeat it (RFC 9113, 6.8). nghttp2 ignores these streams only
 * once it has sent the GOAWAY, which can wait for long behind the responses of a slow client. */
static bool reject_after_goaway(struct rpc_call *call)
{
    const struct rpc_connection *connection = call->connection;
    if (connection->drain != RPC_DRAIN_FINAL || call->stream_id <= connection->last_stream_id) {
        return false;
    }
    rpc_response_reset(call, NGHTTP2_REFUSED_STREAM, SR_GRPC_UNAVAILABLE);
    return true;
}

static void headers_complete(struct rpc_call *call)
{
    sr_check(call->state == RPC_CALL_HEADERS);
    call->connection->receiving = NULL;
    if (!rpc_budget_open_call(call, is_stream(call)) || reject_after_goaway(call) ||
        rpc_request_reject_headers(call)) {
        return;
    }
    call->state = RPC_CALL_BODY;
    call->transfer_started_ns = call->call.started_ns;
    call->received_before = call->connection->received_bytes;
    call->is_stream = is_stream(call); /* a JSON call has its gRPC path by now */
    if (call->is_stream) {
        rpc_metrics_start_stream(&call->connection->loop->rpc->metrics, call->call.path);
    }
    if (call->timeout_ns == 0) {
        rpc_call_expire(call);
        return;
    }
    /* A call without a timeout has UINT64_MAX, which overflows too. */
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

/* Decompresses the message in place. Returns false if the call was rejected. */
static bool decompress(struct rpc_call *call)
{
    struct sr_buf message = {0};
    struct sr_err err = {0};
    int status = grpc_inflate(sr_buf_bytes(&call->body), &message,
                              call->connection->loop->rpc->message_bytes_max, &err);
    rpc_budget_inflated(call, message.size);
    sr_buf_wipe(&call->body); /* it may contain a password; is_secret is not set yet */
    call->body = message;
    if (status == SR_OK) {
        return true;
    }
    char text[SR_ERR_TEXT_MAX + 64];
    snprintf(text, sizeof(text), "grpc: received message after decompression: %s", err.text);
    rpc_call_reject(call, status == SR_LIMIT ? SR_API_MESSAGE_TOO_LARGE : SR_API_REQUEST_MALFORMED,
                    text);
    return false;
}

/* Converts the JSON body to protobuf. Returns false if the call was rejected. */
static bool unpack_json(struct rpc_call *call)
{
    struct sr_buf message = {0};
    struct sr_bytes json = {call->body.data, call->body.size};
    if (!rpc_web_unpack(call, json, &message)) {
        sr_buf_close(&message);
        return false;
    }
    rpc_budget_inflated(call, message.size);
    sr_buf_wipe(&call->body); /* it may contain a password; is_secret is not set yet */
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
    call->call.message = sr_buf_bytes(&call->body);
    loop->handler.on_call(loop->handler.arg, &call->call);
}

/* Whether queued responses, on this connection or overall, must drain before the next dispatch. */
static bool responses_full(const struct rpc_connection *connection)
{
    return (connection->responses_queued >= RESPONSES_QUEUED_MIN &&
            connection->response_bytes > (size_t)SR_CONNECTION_WRITE_BYTES_MAX) ||
           (connection->responses_queued > 0 && rpc_budget_responses_full(connection->loop));
}

static void message_complete(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    /* A new call must not take the memory for which older ones are waiting. */
    if (connection->ready_count > 0 || responses_full(connection) ||
        !rpc_budget_can_dispatch(call)) {
        call->state = RPC_CALL_READY;
        connection->ready_count++;
        return;
    }
    dispatch_call(call);
}

/* Searches backward, because thousands of older watches may be open. */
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
            call->state = RPC_CALL_BODY; /* dispatch_call may still reject it */
            dispatch_call(call);
        }
    }
}

/* Validates call->prefix. Returns false if the call was rejected. */
static bool check_prefix(struct rpc_call *call, uint32_t size_max)
{
    char text[128];
    struct sr_bytes encoding = {call->encoding.data, call->encoding.size};
    uint8_t flag = call->prefix[0];
    uint32_t size = sr_get_u32(call->prefix + 1);
    call->body_expected = size;
    if (flag > 1) {
        snprintf(text, sizeof(text), "grpc: received unexpected payload format %u", flag);
        rpc_call_reject(call, SR_API_REQUEST_MALFORMED, text);
    } else if (flag == 1 &&
               (encoding.size == 0 || sr_bytes_equal(encoding, sr_bytes_of("identity")))) {
        rpc_call_reject(call, SR_API_REQUEST_MALFORMED,
                        "grpc: compressed flag set with identity or empty encoding");
    } else if (flag == 1 && !grpc_is_compression(encoding)) {
        snprintf(text, sizeof(text),
                 "grpc: Decompressor is not installed for grpc-encoding \"%.*s\"",
                 (int)(encoding.size < 32 ? encoding.size : 32), (const char *)encoding.data);
        rpc_call_reject(call, SR_API_ENCODING_UNSUPPORTED, text);
    } else if (size > size_max) {
        snprintf(text, sizeof(text), "grpc: received message larger than max (%u vs. %u)", size,
                 size_max);
        rpc_call_reject(call, SR_API_MESSAGE_TOO_LARGE, text);
    } else {
        return true;
    }
    return false;
}

/* Appends @data to the call's message, ignoring anything after its end. */
static void receive_message(struct rpc_call *call, const uint8_t *data, size_t size)
{
    size_t used = 0;
    while (call->prefix_size < GRPC_PREFIX_BYTES && used < size) {
        call->prefix[call->prefix_size++] = data[used++];
    }
    if (call->prefix_size < GRPC_PREFIX_BYTES) {
        return;
    }
    /* The size is checked before any of the message is buffered, and before its window opens. */
    if (!call->has_prefix) {
        call->has_prefix = true;
        if (!check_prefix(call, call->connection->loop->rpc->message_bytes_max)) {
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

/* ---- Streaming requests ----
 *
 * Receives streaming requests, such as watches and lease keepalives. Input is buffered in the
 * call's body and delivered one message at a time. The stream window is replenished only for
 * delivered messages, so at most one window is buffered, plus some credit for a large incomplete
 * message.
 */

/* The window is replenished in steps of at least this size. */
#define STREAM_REFILL_BYTES_MIN ((size_t)16 * 1024)
/* Extra window for an incomplete message that has filled half of the window. It is enough for the
 * largest message as JSON. */
#define CREDIT_BYTES ((size_t)48 * 1024)

_Static_assert(SR_STREAM_MESSAGE_BYTES_MAX / 3 * 4 + 1024 <
                   RPC_STREAM_WINDOW_BYTES + CREDIT_BYTES - STREAM_REFILL_BYTES_MIN,
               "the largest message can arrive");

/* Finds the message at offset @at of the body. Returns false if it is incomplete or the call was
 * rejected. */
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
    if (!check_prefix(call, SR_STREAM_MESSAGE_BYTES_MAX) ||
        left - GRPC_PREFIX_BYTES < call->body_expected) {
        return false;
    }
    *ret = (struct sr_bytes){call->body.data + at + GRPC_PREFIX_BYTES, call->body_expected};
    return true;
}

/* If @message is compressed or JSON, decodes it into @plain and points it there. Returns false if
 * the call was rejected. */
static bool unpack_message(struct rpc_call *call, struct sr_buf *plain, struct sr_bytes *message)
{
    struct sr_err err = {0};
    sr_buf_clear(plain);
    if (call->json != NULL) {
        bool ok = rpc_web_unpack(call, *message, plain);
        *message = sr_buf_bytes(plain);
        return ok;
    }
    if (call->prefix[0] == 0) {
        return true;
    }
    int status = grpc_inflate(*message, plain, SR_STREAM_MESSAGE_BYTES_MAX, &err);
    if (status != SR_OK) {
        rpc_call_reject(call,
                        status == SR_LIMIT ? SR_API_MESSAGE_TOO_LARGE : SR_API_REQUEST_MALFORMED,
                        err.text);
        return false;
    }
    *message = sr_buf_bytes(plain);
    return true;
}

/* Delivers @message. Returns false if the service cannot accept it now. */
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

/* Whether only whitespace follows the last JSON value. */
static bool is_only_whitespace(const struct rpc_call *call)
{
    return call->json != NULL && !call->scan.started && !call->is_paused;
}

/* Delivers the complete messages. Returns the number of body bytes consumed. */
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
        /* The service has finished the call, which has released the body. */
        if (call->state == RPC_CALL_RESPONDED) {
            break;
        }
        /* A message that the service has not accepted stays in the body, and is delivered again. */
        at = call->is_paused ? at : end;
    }
    sr_buf_close(&plain);
    if (is_only_whitespace(call)) {
        call->scan = (struct sr_json_scan){0};
        return call->body.size;
    }
    return at;
}

/* Replenishes the stream window for the bytes consumed. */
static void refill_window(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    int32_t received =
        nghttp2_session_get_stream_effective_recv_data_length(connection->session, call->stream_id);
    size_t held = call->body.size;
    if (!call->is_paused && held > RPC_STREAM_WINDOW_BYTES / 2) {
        held -= held < CREDIT_BYTES ? held : CREDIT_BYTES;
    }
    if (!call->half_closed && received > 0 && (size_t)received >= held + STREAM_REFILL_BYTES_MIN) {
        nghttp2_submit_window_update(connection->session, NGHTTP2_FLAG_NONE, call->stream_id,
                                     received - (int32_t)held);
        rpc_connection_mark_dirty(connection);
    }
}

/* Reports the half-close, after all messages have been delivered. */
static void end_messages(struct rpc_call *call)
{
    const struct sr_rpc_handler *handler = &call->connection->loop->handler;
    if (call->json != NULL && call->body.size == 0 && call->state == RPC_CALL_BODY) {
        (void)dispatch_message(call, (struct sr_bytes){0}); /* an empty body is an empty message */
        if (call->state == RPC_CALL_RESPONDED) {
            return;
        }
    }
    if (call->body.size > 0 || call->state == RPC_CALL_BODY) {
        rpc_call_reject(call, SR_API_MESSAGE_INCOMPLETE,
                        call->body.size > 0 ? "unexpected EOF" : "EOF");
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
    /* Only an incomplete message has a time limit. A stream may be idle, and a pause is not the
     * client's fault. */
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

static void receive_stream(struct rpc_call *call, const uint8_t *data, size_t size)
{
    if (call->state == RPC_CALL_RESPONDED) {
        return;
    }
    /* nghttp2 can deliver the frame that exceeds the window before it resets the stream. */
    if (call->body.size + size > RPC_STREAM_WINDOW_BYTES + CREDIT_BYTES) {
        rpc_call_reject(call, SR_API_REQUEST_MALFORMED,
                        "strongroom: the client ignores flow control");
        return;
    }
    sr_buf_append(&call->body, data, size);
    process_body(call);
}

static void half_close_stream(struct rpc_call *call)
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

/* ---- Frames ---- */

int rpc_request_data(nghttp2_session *session, uint8_t flags, int32_t stream_id,
                     const uint8_t *data, size_t size, void *user_data)
{
    (void)flags;
    struct rpc_connection *connection = user_data;
    struct rpc_call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    /* These bytes count for the rate of the connection, even if no call takes them. */
    connection->received_bytes += size;
    if (call != NULL && rpc_budget_overflows(call, size)) {
        rpc_call_reject(call, SR_API_TOO_MANY_REQUESTS, NULL);
    } else if (call != NULL && call->call.http != NULL) {
        rpc_transfer_data(call, data, size);
    } else if (call != NULL && call->is_stream) {
        receive_stream(call, data, size);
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

/* Handles END_STREAM from the client. An incomplete message is an error. */
static void end_of_request(struct rpc_call *call)
{
    if (call->call.http != NULL) {
        rpc_transfer_end_of_request(call);
    } else if (call->is_stream) {
        half_close_stream(call);
    } else if (call->state == RPC_CALL_BODY && call->json != NULL) {
        message_complete(call);
    } else if (call->state == RPC_CALL_BODY) {
        rpc_call_reject(call, SR_API_MESSAGE_INCOMPLETE,
                        call->prefix_size == 0 ? "EOF" : "unexpected EOF");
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
    if (call->call.http != NULL && call->state == RPC_CALL_BODY) {
        dispatch_call(call); /* before its body */
    }
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
        end_of_request(call);
    }
}
