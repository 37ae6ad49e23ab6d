/* SPDX-License-Identifier: Apache-2.0
 *
 * What nghttp2 tells of the frames that arrive. A stream whose call was withdrawn has no user data.
 */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/endpoint.h"
#include "client/lib/retry.h"

/* grpc-message is percent-encoded. */
static void decode_message(struct call *call, const char *text)
{
    size_t size = 0;
    for (; *text != 0 && size < sizeof(call->message) - 1; size++) {
        bool is_escape = text[0] == '%' && isxdigit((uint8_t)text[1]) && isxdigit((uint8_t)text[2]);
        call->message[size] =
            (char)(is_escape ? strtol((char[]){text[1], text[2], 0}, NULL, 16) : *text);
        text += is_escape ? 3 : 1;
    }
    call->message[size] = 0;
    call->attempt.has_message = true;
}

/* Parses a status of up to three digits. Returns -1 if it is invalid. */
static int status_of(const char *text, size_t size)
{
    return size >= 1 && size <= 3 && strspn(text, "0123456789") == size
               ? (int)strtol(text, NULL, 10)
               : -1;
}

/* nghttp2 NUL-terminates @name and @value. */
static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                     void *arg)
{
    (void)name_size;
    (void)flags;
    (void)arg;
    struct call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (call == NULL) {
        return 0;
    }
    if (strcmp((const char *)name, ":status") == 0) {
        call->attempt.http_status = status_of((const char *)value, value_size);
    } else if (strcmp((const char *)name, "grpc-status") == 0) {
        call->attempt.grpc_code = status_of((const char *)value, value_size);
    } else if (strcmp((const char *)name, "grpc-message") == 0) {
        decode_message(call, (const char *)value);
    }
    return 0;
}

static void record_progress(struct endpoint *endpoint, const struct call *call)
{
    if (!call_has(call, CALL_LONG)) {
        endpoint->node.waiting_since_ms = 0;
    }
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *data,
                   size_t size, void *arg)
{
    (void)flags;
    struct endpoint *endpoint = arg;
    struct call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    endpoint->connection.out_of_memory |= nghttp2_session_consume_connection(session, size) != 0;
    if (call == NULL || call->attempt.http_status != 200) {
        return 0;
    }
    record_progress(endpoint, call);
    call->attempt.has_data = true;
    if (call->response_buf.size + size > GRPC_MESSAGE_BYTES_MAX) {
        call_fail(call, STRONGROOM_LIMIT, "the response is larger than 256 MiB");
    } else if (!sr_buf_try_append(call->input, data, size)) {
        call_fail_no_memory(call);
    } else if (call_has(call, CALL_STREAM)) {
        call->on_data(call, size);
    } else {
        connection_consume(call, size);
    }
    return 0;
}

static bool has_one_message(const struct sr_buf *response_buf)
{
    return response_buf->size >= GRPC_PREFIX_BYTES && response_buf->data[0] == 0 &&
           sr_get_u32(response_buf->data + 1) == response_buf->size - GRPC_PREFIX_BYTES;
}

static void end_attempt(struct endpoint *endpoint, struct call *call, uint32_t http2_error)
{
    struct attempt *attempt = &call->attempt;
    char reason[80];
    record_progress(endpoint, call);
    if (attempt->grpc_code > 0) {
        if (!attempt->has_message) {
            snprintf(call->message, sizeof(call->message), "gRPC status %d", attempt->grpc_code);
        }
        retry_rejected(call);
    } else if (attempt->grpc_code == 0 &&
               (call_has(call, CALL_STREAM) || has_one_message(&call->response_buf))) {
        call_finish(call);
    } else if (attempt->grpc_code == 0) {
        call_fail(call, STRONGROOM_PROTOCOL, "the response is not a single gRPC message");
    } else if (http2_error == NGHTTP2_NO_ERROR) {
        snprintf(reason, sizeof(reason), "the response is not gRPC (HTTP status %d)",
                 attempt->http_status);
        retry_broken(call, reason);
    } else {
        if (http2_error == NGHTTP2_REFUSED_STREAM) { /* RFC 9113, 8.7: it was not processed */
            attempt->sent_bytes = 0;
        }
        snprintf(reason, sizeof(reason), "HTTP/2: %s", nghttp2_http2_strerror(http2_error));
        retry_broken(call, reason);
    }
}

static int on_stream_close(nghttp2_session *session, int32_t stream_id, uint32_t error, void *arg)
{
    struct endpoint *endpoint = arg;
    struct call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    endpoint->connection.open_streams--;
    if (call != NULL) {
        call->attempt.stream_id = 0;
        end_attempt(endpoint, call, error);
    }
    return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    struct endpoint *endpoint = arg;
    if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0) {
        uint64_t ms = endpoint->client->now_ms - sr_get_u64(frame->ping.opaque_data) + 1;
        if (endpoint->node.round_trip_ms == 0 || ms < endpoint->node.round_trip_ms) {
            endpoint->node.round_trip_ms = ms;
        }
    } else if (frame->hd.type == NGHTTP2_HEADERS &&
               (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
        struct call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
        if (call != NULL && call->attempt.sent_bytes < call->request.size) { /* early response */
            end_attempt(endpoint, call, NGHTTP2_NO_ERROR);
        }
    }
    return 0;
}

void connection_set_callbacks(nghttp2_session_callbacks *callbacks)
{
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
}
