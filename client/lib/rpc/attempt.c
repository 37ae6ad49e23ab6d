/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs an attempt: one gRPC request and its response, on one HTTP/2 stream (PROTOCOL-HTTP2.md of
 * gRPC).
 *
 * 1. attempt_send queues the headers, with the call as the stream's user data.
 * 2. When the connection is written, nghttp2 fetches the body from read_request.
 * 3. on_header and on_data collect the response in the call. A streaming call gets each part at
 *    once.
 * 4. end_attempt finishes the call, or passes the failure to retry.c.
 *
 * Invariants:
 * 1. A stream has user data only while that call is SENT on it. call_dequeue removes it, so each
 *    callback looks the call up again, and tolerates that there is none.
 * 2. `sent_bytes` equals the size of the request if the server may have executed it. That alone
 *    distinguishes a write that has failed from one whose outcome is unknown.
 * 3. No callback closes the connection, because nghttp2 is still using the session. A bad response
 *    fails or retries only its own call.
 *
 * The callbacks run with the mutex, on whichever thread runs the loop.
 */
#include "client/lib/rpc/attempt.h"

#include <ctype.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hex.h"
#include "client/lib/core/caller.h"
#include "client/lib/rpc/retry.h"
#include "proto/attribution.h"

/* ---- Receiving ----
 *
 * These are nghttp2's callbacks. A stream whose call was canceled has no user data. */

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
    /* An empty one counts as none. A rejected login is remembered by its message, and would
     * otherwise be repeated at once, until the user is locked out. */
    call->attempt.has_message = call->message[0] != 0;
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
    } else if (strcmp((const char *)name, "grpc-status-details-bin") == 0 &&
               !server_error_parse(&call->error, (struct sr_bytes){value, value_size})) {
        call_fail_no_memory(call);
    }
    return 0;
}

/* Shows that the node is not stalled (cluster/failover.c). A probe or a stream does not count,
 * because a node whose disk hangs can still serve those. */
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
    /* The connection's window reopens at once, even for data that is discarded or stays unread.
     * Otherwise a few slow streams would block all other calls. */
    endpoint->connection.out_of_memory |= nghttp2_session_consume_connection(session, size) != 0;
    /* The body of an HTTP error, such as the page of a proxy, is not gRPC. */
    if (call == NULL || call->attempt.http_status != 200) {
        return 0;
    }
    record_progress(endpoint, call);
    call->attempt.has_data = true;
    endpoint->client->has_results |= !call_has(call, CALL_PROBE | CALL_LOGIN);
    /* Otherwise a server could use up the memory of the application. A stream has its own buffer,
     * which api/stream.c limits. */
    if (call->response_buf.size + size > GRPC_MESSAGE_BYTES_MAX) {
        call_fail(call, STRONGROOM_LIMIT, "the response is larger than 256 MiB");
    } else if (!sr_buf_try_append(call->input, data, size)) {
        call_fail_no_memory(call);
    } else if (call_has(call, CALL_STREAM)) {
        /* The stream reopens its own window once the data is read. It may also drop the call. */
        call->on_data(call, size);
    } else {
        attempt_consume(call, size);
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
    sr_check(call->state == CALL_SENT && attempt->endpoint == endpoint);
    char reason[80];
    record_progress(endpoint, call);
    if (attempt->grpc_code > 0) {
        /* A proxy may send a status alone. */
        if (!attempt->has_message) {
            snprintf(call->message, sizeof(call->message), "gRPC status %d", attempt->grpc_code);
        }
        retry_rejected(call);
    } else if (attempt->grpc_code == 0 &&
               (call_has(call, CALL_STREAM) || has_one_message(&call->response_buf))) {
        call_finish(call);
    } else if (attempt->grpc_code == 0) {
        /* The server claims success, so another attempt could execute the request again. */
        call_fail(call, STRONGROOM_PROTOCOL, "the response is not a single gRPC message");
    } else if (http2_error == NGHTTP2_NO_ERROR) {
        /* The stream was closed without a gRPC status. A proxy does that when it has lost its node,
         * which may have executed the request. */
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
        /* There is no stream left for call_dequeue to reset. */
        call->attempt.stream_id = 0;
        end_attempt(endpoint, call, error);
    }
    return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    struct endpoint *endpoint = arg;
    if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0) {
        /* The 1 keeps a fast reply from looking like none. Only the minimum counts, because a
         * sample also includes the time for which either side was busy. */
        uint64_t ms = endpoint->client->now_ms - sr_get_u64(frame->ping.opaque_data) + 1;
        if (endpoint->node.round_trip_ms == 0 || ms < endpoint->node.round_trip_ms) {
            endpoint->node.round_trip_ms = ms;
        }
    } else if (frame->hd.type == NGHTTP2_HEADERS &&
               (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
        struct call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
        /* The server has responded before it had the whole request, as it does to one that is too
         * large. The stream would stay open until the rest is sent, which the server may never
         * allow. */
        if (call != NULL && call->attempt.sent_bytes < call->request.size) {
            end_attempt(endpoint, call, NGHTTP2_NO_ERROR);
        }
    }
    return 0;
}

int attempt_open_connection(struct endpoint *endpoint, struct sr_err *err)
{
    nghttp2_session_callbacks *callbacks = NULL;
    if (nghttp2_session_callbacks_new(&callbacks) != 0) {
        return sr_err_set(err, SR_IO, "out of memory");
    }
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    int status = connection_open(&endpoint->connection, callbacks, endpoint,
                                 &endpoint->client->has_work, err);
    nghttp2_session_callbacks_del(callbacks);
    return status;
}

void attempt_consume(struct call *call, size_t size)
{
    sr_check(call->state == CALL_SENT);
    connection_consume(call->attempt.connection, call->attempt.stream_id, size);
}

void attempt_break_all(struct endpoint *endpoint, const char *reason)
{
    sr_list_each (at, &endpoint->calls) {
        call_of(at)->attempt.stream_id = 0;
        retry_broken(call_of(at), reason);
    }
    sr_check(sr_list_is_empty(&endpoint->calls));
}

/* ---- Sending ---- */

static ssize_t read_request(nghttp2_session *session, int32_t stream_id, uint8_t *out,
                            size_t capacity, uint32_t *flags, nghttp2_data_source *source,
                            void *arg)
{
    (void)source;
    (void)arg;
    struct call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    if (call == NULL) {
        /* This resets the stream, and keeps the connection. */
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    sr_check(call->attempt.sent_bytes <= call->request.size);
    size_t left = call->request.size - call->attempt.sent_bytes;
    size_t size = left < capacity ? left : capacity;
    memcpy(out, call->request.data + call->attempt.sent_bytes, size);
    call->attempt.sent_bytes += size;
    *flags |= size == left ? NGHTTP2_DATA_FLAG_EOF : 0;
    return (ssize_t)size;
}

static nghttp2_nv header(const char *name, const char *value, uint8_t flags)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name),
                        strlen(value), flags | NGHTTP2_NV_FLAG_NO_COPY_NAME};
}

#define HEX_BYTES    33
#define BASE64_BYTES ((SR_ATTRIBUTION_BYTES_MAX + 2) / 3 * 4 + 1)
#define PAGE_BYTES   "1048576"

/* The header points to @text, which gets the 16 @bytes in hexadecimal. */
static nghttp2_nv hex_header(const char *name, const uint8_t *bytes, char text[HEX_BYTES])
{
    return header(name, sr_hex(bytes, HEX_BYTES / 2, text), NGHTTP2_NV_FLAG_NO_INDEX);
}

static bool is_ascii(const char *text)
{
    while (*text != 0 && (uint8_t)*text < 0x80) {
        text++;
    }
    return *text == 0;
}

/* Writes up to three headers to @out, and returns their number. They may point to @encoded. */
static size_t add_caller(const struct call *call, nghttp2_nv *out, char encoded[3][BASE64_BYTES])
{
    static const char *const names[] = {"on-behalf-of", "purpose", "correlation-id"};
    static const char *const binary_names[] = {"on-behalf-of-bin", "purpose-bin",
                                               "correlation-id-bin"};
    const struct strongroom *client = call->client;
    const struct strongroom_caller *caller = call->caller;
    const char *texts[] = {caller != NULL ? caller->on_behalf_of : client->on_behalf_of,
                           caller != NULL ? caller->purpose : client->purpose,
                           caller != NULL ? caller->correlation_id : client->correlation_id};
    size_t count = 0;
    for (size_t i = 0; i < 3; i++) {
        /* gRPC allows other bytes only in base64, under a name that ends in -bin. */
        if (!is_ascii(texts[i])) {
            sr_check(strlen(texts[i]) <= SR_ATTRIBUTION_BYTES_MAX);
            EVP_EncodeBlock((uint8_t *)encoded[i], (const uint8_t *)texts[i],
                            (int)strlen(texts[i]));
            out[count++] = header(binary_names[i], encoded[i], NGHTTP2_NV_FLAG_NO_INDEX);
        } else if (*texts[i] != 0) {
            out[count++] = header(names[i], texts[i], NGHTTP2_NV_FLAG_NO_INDEX);
        }
    }
    return count;
}

/* A lease must not end with the token of the end user for whom it was granted. */
static bool is_for_end_user(const struct call *call)
{
    return !call_has(call, CALL_PROBE | CALL_LOGIN) && !call->omits_end_user &&
           strcmp(call->path, sr_method(SR_METHOD_LEASE_KEEP_ALIVE)->path) != 0;
}

static int32_t submit_request(struct endpoint *endpoint, struct call *call)
{
    /* nghttp2 encodes the headers later, when the call may be gone. So only values that outlive the
     * session are not copied. Those that differ between calls are NO_INDEX, which keeps them from
     * evicting the others from the compression table. */
    const uint8_t constant = NGHTTP2_NV_FLAG_NO_COPY_VALUE;
    const char *token = endpoint->client->login.token;
    char id[HEX_BYTES];
    char tag[HEX_BYTES];
    char caller[3][BASE64_BYTES];
    size_t count = 7;
    nghttp2_nv headers[17] = {
        header(":method", "POST", constant),
        header(":scheme", endpoint->address.is_plain ? "http" : "https", constant),
        header(":path", call->path, 0),
        header(":authority", strchr(endpoint->address.url, '/') + 2, constant),
        header("content-type", "application/grpc", constant),
        header("te", "trailers", constant),
        header("strongroom-strict", "true", constant),
    };
    /* A node without a leader then rejects the call, instead of holding it until its deadline. */
    if (call_has(call, CALL_NEEDS_LEADER)) {
        headers[count++] = header("hasleader", "true", constant);
    }
    /* A login replaces the token, and must not be rejected because of the old one. */
    if (*token != 0 && !call_has(call, CALL_LOGIN)) {
        headers[count++] = header("token", token, 0);
    }
    const char *end_user_token = caller_end_user_token(call->client, call->caller);
    if (end_user_token != NULL && is_for_end_user(call)) {
        headers[count++] =
            header("strongroom-end-user-token", end_user_token, NGHTTP2_NV_FLAG_NO_INDEX);
    }
    if (call_has(call, CALL_HAS_ID) && !endpoint->node.is_etcd) {
        headers[count++] = hex_header("strongroom-request-id", call->result.request_id.bytes, id);
        if (call->tag != NULL) {
            headers[count++] = hex_header("strongroom-request-tag", call->tag, tag);
        }
    }
    if (call_has(call, CALL_CANCELS)) {
        headers[count++] = header("strongroom-request-cancel", "true", constant);
    } else if (call_has(call, CALL_PAGED)) {
        headers[count++] = header("strongroom-page-bytes", PAGE_BYTES, constant);
    }
    if (call_has(call, CALL_RETAINED)) {
        headers[count++] = header("strongroom-retained", "true", constant);
    }
    sr_check(count + 3 <= sizeof(headers) / sizeof(headers[0])); /* space for add_caller */
    count += call_has(call, CALL_PROBE) ? 0 : add_caller(call, headers + count, caller);
    return connection_start_stream(&endpoint->connection, headers, count, read_request, call);
}

void attempt_send(struct endpoint *endpoint, struct call *call)
{
    struct strongroom *client = endpoint->client;
    sr_check(call->state == CALL_QUEUED && call->request.size >= GRPC_PREFIX_BYTES);
    sr_check(endpoint->state == ENDPOINT_CONNECTED);
    int32_t stream_id = submit_request(endpoint, call);
    if (stream_id < 0) {
        call_fail_no_memory(call);
        return;
    }
    call->state = CALL_SENT;
    call->attempt = (struct attempt){.endpoint = endpoint,
                                     .connection = &endpoint->connection,
                                     .is_to_etcd = endpoint->node.is_etcd,
                                     .stream_id = stream_id,
                                     .sent_ms = client->now_ms,
                                     .login = client->login.number,
                                     .grpc_code = -1};
    /* The result names the endpoint, which may be removed before the application reads that. */
    memcpy(call->url, endpoint->address.url, strlen(endpoint->address.url) + 1);
    /* An earlier attempt may have left part of its response. */
    sr_buf_clear(&call->response_buf);
    server_error_clear(&call->error);
    sr_list_remove(&call->link);
    sr_list_append(&endpoint->calls, &call->link);
    if (endpoint->node.waiting_since_ms == 0 && !call_has(call, CALL_LONG)) {
        endpoint->node.waiting_since_ms = client->now_ms;
    }
}
