/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs an endpoint's HTTP/2 session: sends requests and receives their responses. Frames are
 * buffered, so all calls of an iteration share one TLS record and one system call.
 */
#include <ctype.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hex.h"
#include "client/lib/endpoint.h"
#include "client/lib/retry.h"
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
    } else if (strcmp((const char *)name, "grpc-status-details-bin") == 0 &&
               !server_error_parse(&call->error, (struct sr_bytes){value, value_size})) {
        call_fail_no_memory(call);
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
    endpoint->client->has_results |= !call_has(call, CALL_PROBE | CALL_LOGIN);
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

/* Registers the receive callbacks. For connection_open. */
static void set_callbacks(nghttp2_session_callbacks *callbacks)
{
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
}

/* ---- The session ---- */

#define RECORD_BYTES            16384
#define READS_PER_ITERATION     32 /* bounded so that deadlines are still checked */
#define WRITES_PER_ITERATION    128
#define CONNECTION_WINDOW_BYTES (8 << 20)
#define OPEN_STREAMS_MAX        4096

static void mark_queued(struct endpoint *endpoint, int error)
{
    endpoint->connection.out_of_memory |= error == NGHTTP2_ERR_NOMEM;
    endpoint->client->has_work = true;
}

int connection_open(struct endpoint *endpoint, struct sr_err *err)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, STREAM_WINDOW_BYTES}};
    struct connection *connection = &endpoint->connection;
    nghttp2_mem allocator = pool_allocator(&connection->pool);
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_option *option = NULL;
    nghttp2_session *session = NULL;
    if (nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&option) == 0) {
        set_callbacks(callbacks);
        nghttp2_option_set_no_auto_window_update(option, 1);
        if (nghttp2_session_client_new3(&session, callbacks, endpoint, option, &allocator) == 0) {
            connection->session = session;
        }
    }
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(option);
    if (connection->session == NULL) {
        return sr_err_set(err, SR_IO, "out of memory");
    }
    mark_queued(endpoint, nghttp2_submit_settings(session, 0, settings,
                                                  sizeof(settings) / sizeof(settings[0])));
    mark_queued(endpoint,
                nghttp2_session_set_local_window_size(session, 0, 0, CONNECTION_WINDOW_BYTES));
    return SR_OK;
}

void connection_close(struct endpoint *endpoint, const char *reason)
{
    struct connection *connection = &endpoint->connection;
    sr_list_each (at, &connection->calls) {
        call_of(at)->attempt.stream_id = 0;
        retry_broken(call_of(at), reason);
    }
    nghttp2_session_del(connection->session);
    pool_close(&connection->pool);
    sr_buf_wipe(&connection->output);
    *connection = (struct connection){0};
    sr_list_init(&connection->calls);
}

int connection_read(struct endpoint *endpoint, struct sr_err *err)
{
    uint8_t data[RECORD_BYTES];
    endpoint->connection.has_unread = false;
    for (unsigned reads = 1;; reads++) {
        size_t size = sizeof(data);
        SR_TRY(transport_read(&endpoint->transport, data, &size, err));
        endpoint->node.quiet_since_ms = endpoint->client->now_ms;
        ssize_t consumed = nghttp2_session_mem_recv(endpoint->connection.session, data, size);
        if (consumed < 0) {
            return sr_err_set(err, SR_IO, "HTTP/2: %s", nghttp2_strerror((int)consumed));
        }
        bool has_buffered = transport_has_buffered(&endpoint->transport);
        if (reads == READS_PER_ITERATION || (size < sizeof(data) && !has_buffered)) {
            endpoint->connection.has_unread = has_buffered;
            return SR_OK;
        }
    }
}

static int buffer_frames(struct connection *connection, struct sr_err *err)
{
    while (connection->output.size < RECORD_BYTES) {
        const uint8_t *data = NULL;
        ssize_t size = connection->out_of_memory
                           ? NGHTTP2_ERR_NOMEM
                           : nghttp2_session_mem_send(connection->session, &data);
        if (size <= 0) {
            return size == 0 ? SR_OK
                             : sr_err_set(err, SR_IO, "HTTP/2: %s", nghttp2_strerror((int)size));
        }
        connection->out_of_memory |= !sr_buf_try_append(&connection->output, data, (size_t)size);
    }
    return SR_OK;
}

int connection_write(struct endpoint *endpoint, struct sr_err *err)
{
    struct connection *connection = &endpoint->connection;
    SR_TRY(buffer_frames(connection, err));
    for (unsigned writes = 0; connection->output.size > 0; writes++) {
        size_t size = connection->output.size;
        if (writes == WRITES_PER_ITERATION) {
            return SR_AGAIN;
        }
        SR_TRY(transport_write(&endpoint->transport, connection->output.data, &size, err));
        sr_buf_consume(&connection->output, size);
        SR_TRY(buffer_frames(connection, err));
    }
    if (!nghttp2_session_want_read(connection->session)) {
        return sr_err_set(err, SR_IO,
                          endpoint->node.is_probed
                              ? "the node closed the HTTP/2 session"
                              : "the endpoint does not serve gRPC over HTTP/2");
    }
    return SR_OK;
}

bool connection_accepts_calls(const struct endpoint *endpoint)
{
    return endpoint->state == ENDPOINT_CONNECTED &&
           nghttp2_session_check_request_allowed(endpoint->connection.session);
}

bool connection_has_capacity(const struct endpoint *endpoint)
{
    const struct connection *connection = &endpoint->connection;
    size_t max = nghttp2_session_get_remote_settings(connection->session,
                                                     NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
    max = max < OPEN_STREAMS_MAX ? max : OPEN_STREAMS_MAX;
    return connection->open_streams == 0 ||
           connection->open_streams + 1 < max; /* one stream is reserved for the probe */
}

static ssize_t read_request(nghttp2_session *session, int32_t stream_id, uint8_t *out,
                            size_t capacity, uint32_t *flags, nghttp2_data_source *source,
                            void *arg)
{
    (void)source;
    (void)arg;
    struct call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    if (call == NULL) {
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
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
        if (!is_ascii(texts[i])) {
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
    if (call_has(call, CALL_NEEDS_LEADER)) {
        headers[count++] = header("hasleader", "true", constant);
    }
    if (*token != 0 && !call_has(call, CALL_LOGIN)) {
        headers[count++] = header("token", token, 0);
    }
    const char *end_user_token = client_end_user_token(call->client, call->caller);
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
    count += call_has(call, CALL_PROBE) ? 0 : add_caller(call, headers + count, caller);
    return nghttp2_submit_request(endpoint->connection.session, NULL, headers, count,
                                  &(nghttp2_data_provider){.read_callback = read_request}, call);
}

void connection_send(struct endpoint *endpoint, struct call *call)
{
    struct strongroom *client = endpoint->client;
    sr_check(call->state == CALL_QUEUED);
    int32_t stream_id = submit_request(endpoint, call);
    mark_queued(endpoint, stream_id);
    if (stream_id < 0) {
        call_fail_no_memory(call);
        return;
    }
    call->state = CALL_SENT;
    call->attempt = (struct attempt){.endpoint = endpoint,
                                     .is_to_etcd = endpoint->node.is_etcd,
                                     .stream_id = stream_id,
                                     .sent_ms = client->now_ms,
                                     .login = client->login.number,
                                     .grpc_code = -1};
    memcpy(call->url, endpoint->address.url, strlen(endpoint->address.url) + 1);
    sr_buf_clear(&call->response_buf);
    server_error_clear(&call->error);
    sr_list_remove(&call->link);
    sr_list_append(&endpoint->connection.calls, &call->link);
    endpoint->connection.open_streams++;
    if (endpoint->node.waiting_since_ms == 0 && !call_has(call, CALL_LONG)) {
        endpoint->node.waiting_since_ms = client->now_ms;
    }
}

void connection_cancel(struct call *call)
{
    struct endpoint *endpoint = call->attempt.endpoint;
    nghttp2_session *session = endpoint->connection.session;
    if (call->attempt.stream_id != 0) {
        (void)nghttp2_session_set_stream_user_data(session, call->attempt.stream_id, NULL);
        mark_queued(endpoint,
                    nghttp2_submit_rst_stream(session, 0, call->attempt.stream_id, NGHTTP2_CANCEL));
    }
}

void connection_consume(struct call *call, size_t size)
{
    struct endpoint *endpoint = call->attempt.endpoint;
    mark_queued(endpoint, nghttp2_session_consume_stream(endpoint->connection.session,
                                                         call->attempt.stream_id, size));
}

void connection_ping(struct endpoint *endpoint)
{
    uint8_t sent_ms[8];
    sr_put_u64(sent_ms, endpoint->client->now_ms);
    mark_queued(endpoint, nghttp2_submit_ping(endpoint->connection.session, 0, sent_ms));
    endpoint->node.quiet_since_ms = endpoint->client->now_ms;
}
