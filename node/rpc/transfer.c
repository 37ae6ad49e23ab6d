/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses the target and the range of a transfer (RFC 9110), and receives an upload one chunk at a
 * time. The window opens only when the service requests data, so after it has authorized the call.
 *
 * A blob can be far larger than any message. So the call is dispatched before its body, and at most
 * one chunk is buffered. half_closed is set only after the body has proved to be complete, because
 * the service commits the upload when it sees the end.
 */
#include "node/rpc/transfer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/hex.h"
#include "proto/blob.h"

#define DIGITS "0123456789"

void rpc_transfer_add_header(struct rpc_call *call, const char *name, const char *value)
{
    sr_buf_append(&call->transfer_headers, name, strlen(name) + 1);
    sr_buf_append(&call->transfer_headers, value, strlen(value) + 1);
}

/* Returns the value, or NULL. */
const char *rpc_transfer_header(const struct rpc_call *call, const char *name)
{
    const char *all = (const char *)call->transfer_headers.data;
    for (size_t at = 0; at < call->transfer_headers.size;) {
        size_t value = at + strlen(all + at) + 1;
        if (strcmp(all + at, name) == 0) {
            return all + value;
        }
        at = value + strlen(all + value) + 1;
    }
    return NULL;
}

/* Consumes a decimal number. Returns -1 if there is none, and at most INT64_MAX. */
static int64_t take_number(const char **text)
{
    const char *start = *text;
    *text += strspn(start, DIGITS);
    return *text == start ? -1 : strtoll(start, NULL, 10);
}

/* ---- Downloads ---- */

/* Sets [*ret_first, *ret_end) for a blob of @size. False: @text is not a single valid range, and is
 * ignored. */
static bool parse_range(const char *text, int64_t size, int64_t *ret_first, int64_t *ret_end)
{
    if (text == NULL || strncasecmp(text, "bytes=", strlen("bytes=")) != 0) {
        return false;
    }
    text += strlen("bytes=");
    int64_t first = take_number(&text);
    if (*text++ != '-') {
        return false;
    }
    int64_t last = take_number(&text);
    if (*text != 0 || (last < 0 ? first < 0 : last < first)) {
        return false;
    }
    *ret_first = first >= 0 ? first : last < size ? size - last : 0;
    *ret_end = first >= 0 && last >= 0 && last < size ? last + 1 : size;
    return true;
}

static void describe(struct sr_call *public_call, int64_t size, const uint8_t digest[32],
                     const char *media_type)
{
    struct rpc_call *call = sr_container(public_call, struct rpc_call, call);
    struct rpc_transfer *transfer = sr_container(public_call->http, struct rpc_transfer, http);
    const char *condition = rpc_transfer_header(call, "if-range");
    int64_t first = 0;
    int64_t end = size;
    snprintf(transfer->etag, sizeof(transfer->etag), "\"%" PRId64 "-%s\"", size,
             sr_hex(digest, 32, (char[65]){0}));
    snprintf(transfer->media_type, sizeof(transfer->media_type), "%s",
             media_type[0] != 0 ? media_type : "application/octet-stream");
    const char *tags = rpc_transfer_header(call, "if-match");
    if (tags != NULL && strcmp(tags, "*") != 0 && strstr(tags, transfer->etag) == NULL) {
        memcpy(transfer->status, "412", 4);
        return;
    }
    /* If the blob has changed since the client got its first part, it gets all of the new one. */
    bool has_range = call->method == RPC_GET &&
                     (condition == NULL || strcmp(condition, transfer->etag) == 0) &&
                     parse_range(rpc_transfer_header(call, "range"), size, &first, &end);
    memcpy(transfer->status, !has_range ? "200" : first < end ? "206" : "416", 4);
    if (has_range && first < end) {
        snprintf(transfer->content_range, sizeof(transfer->content_range),
                 "bytes %" PRId64 "-%" PRId64 "/%" PRId64, first, end - 1, size);
    } else if (has_range) {
        snprintf(transfer->content_range, sizeof(transfer->content_range), "bytes */%" PRId64,
                 size);
    }
    transfer->content_length = first < end ? (size_t)(end - first) : 0;
    transfer->http.offset = first;
    transfer->http.length = call->method == RPC_GET ? (int64_t)transfer->content_length : 0;
}

/* ---- Uploads ---- */

static bool has_chunk(const struct rpc_call *call)
{
    return call->half_closed || call->body.size >= SR_BLOB_CHUNK_BYTES;
}

/* Lets the client complete the chunk. Padding uses the window too. */
static void open_window(struct rpc_call *call)
{
    nghttp2_session *session = call->connection->session;
    int32_t missing = (int32_t)SR_BLOB_CHUNK_BYTES - (int32_t)call->body.size -
                      nghttp2_session_get_stream_local_window_size(session, call->stream_id);
    if (missing > 0 && !call->half_closed) {
        nghttp2_submit_window_update(session, NGHTTP2_FLAG_NONE, call->stream_id, missing);
        rpc_connection_mark_dirty(call->connection);
    }
}

static bool receive(struct sr_call *public_call, struct sr_buf *out)
{
    struct rpc_call *call = sr_container(public_call, struct rpc_call, call);
    if (!call->awaits_chunk) { /* budget.c measures the rate from here */
        call->transfer_started_ns = sr_clock_monotonic_ns();
        call->received_before = call->connection->received_bytes;
    }
    call->awaits_chunk = !has_chunk(call);
    if (!call->awaits_chunk) {
        *out = SR_TAKE(call->body);
        rpc_budget_set_buffered(call, 0);
    }
    open_window(call);
    return !call->awaits_chunk;
}

void rpc_transfer_data(struct rpc_call *call, const uint8_t *data, size_t size)
{
    if (call->state != RPC_CALL_DISPATCHED || call->method != RPC_PUT) {
        return;
    }
    /* nghttp2 can deliver the frame that exceeds the window before it resets the stream. */
    if (call->body.size + size > SR_BLOB_CHUNK_BYTES) {
        rpc_call_reject(call, SR_API_REQUEST_MALFORMED,
                        "strongroom: the client ignores flow control");
        return;
    }
    rpc_transfer_of(call)->received += size;
    sr_buf_append(&call->body, data, size);
    rpc_budget_arrived(call, size);
    if (has_chunk(call)) {
        sr_mailbox_wake(&call->connection->loop->mailbox);
    }
}

void rpc_transfer_end_of_request(struct rpc_call *call)
{
    if (call->state != RPC_CALL_DISPATCHED || call->method != RPC_PUT) {
        return;
    }
    /* nghttp2 does not check this here, and a truncated upload must not be stored as a blob. */
    if (call->content_length != SIZE_MAX &&
        call->content_length != rpc_transfer_of(call)->received) {
        rpc_call_reject(call, SR_API_TRANSFER_INVALID,
                        "strongroom: the body does not match Content-Length");
        return;
    }
    call->half_closed = true;
    sr_mailbox_wake(&call->connection->loop->mailbox);
}

/* ---- The request ---- */

/* Returns why the conditions of a write are invalid, or NULL. Ignoring one could destroy a blob. */
static const char *parse_condition(const struct rpc_call *call, struct sr_http *http)
{
    const char *match = rpc_transfer_header(call, "if-match");
    const char *none = rpc_transfer_header(call, "if-none-match");
    char size[20];
    char digest[65];
    int end = 0;
    if (match == NULL && none == NULL) {
        http->condition = SR_HTTP_ALWAYS;
    } else if (match == NULL && strcmp(none, "*") == 0) {
        http->condition = SR_HTTP_IF_ABSENT;
    } else if (none == NULL && strcmp(match, "*") == 0) {
        http->condition = SR_HTTP_IF_PRESENT;
    } else if (none == NULL &&
               sscanf(match, "\"%19[0-9]-%64[0-9a-f]\"%n", size, digest, &end) == 2 &&
               match[end] == 0) {
        http->condition = SR_HTTP_IF_EQUAL;
        snprintf(http->descriptor, sizeof(http->descriptor), SR_BLOB_DESCRIPTOR "%s digest=%s",
                 size, digest);
    } else {
        return "strongroom: a write takes If-Match with * or one ETag, or If-None-Match with *";
    }
    return NULL;
}

/* The same for all headers of an upload. */
static const char *parse_upload(const struct rpc_call *call, struct sr_http *http)
{
    const char *coding = rpc_transfer_header(call, "transfer-encoding");
    if (rpc_transfer_header(call, "content-range") != NULL ||
        rpc_transfer_header(call, "content-encoding") != NULL ||
        (coding != NULL && strcasecmp(coding, "chunked") != 0) || call->call.cancels_request) {
        return "strongroom: a PUT cannot be partial, encoded, or canceled";
    }
    if (call->connection->http1 != NULL && coding == NULL && call->content_length == SIZE_MAX) {
        return "strongroom: a PUT needs Content-Length or chunked encoding";
    }
    http->size = call->content_length != SIZE_MAX ? (int64_t)call->content_length : 0;
    http->media_type = sr_buf_bytes(&call->content_type);
    return parse_condition(call, http);
}

const char *rpc_transfer_begin(struct rpc_call *call)
{
    static const char query[] = "?revision=";
    struct rpc_transfer *transfer = sr_zalloc(sizeof(*transfer));
    struct sr_http *http = call->call.http = &transfer->http;
    const char *at = call->call.path + strlen(RPC_TRANSFER_PATH);
    *http = (struct sr_http){.kind = call->method == RPC_PUT      ? SR_HTTP_UPLOAD
                                     : call->method == RPC_DELETE ? SR_HTTP_DELETION
                                                                  : SR_HTTP_DOWNLOAD,
                             .receive = receive,
                             .describe = describe};
    /* The HTTP path contains the key, which must not reach metrics or logs. */
    call->call.path = sr_method(SR_METHOD_BLOB_HTTP)->path;
    for (; *at != 0 && *at != '?'; at += *at == '%' ? 3 : 1) {
        uint8_t byte = (uint8_t)*at;
        if (*at == '%' && (at[1] == 0 || !sr_hex_parse(at + 1, 1, &byte))) {
            return "strongroom: invalid percent-encoding in the key";
        }
        sr_buf_append_u8(&http->key, byte);
    }
    if (http->kind == SR_HTTP_DOWNLOAD && strncmp(at, query, strlen(query)) == 0) {
        at += strlen(query);
        http->revision = take_number(&at);
    }
    if (*at != 0 || http->revision < 0) {
        return "strongroom: the only parameter is the revision of a download";
    }
    if (http->kind == SR_HTTP_DELETION) {
        return call->call.cancels_request ? "strongroom: a DELETE cannot be canceled"
                                          : parse_condition(call, http);
    }
    return http->kind == SR_HTTP_UPLOAD ? parse_upload(call, http) : NULL;
}

/* A page can point its own domain at a local proxy (DNS rebinding), and its GET then has no Origin.
 * It would use the proxy's certificate, but cannot choose the Host. */
bool rpc_transfer_is_from_browser(const struct rpc_call *call)
{
    const char *host = rpc_transfer_header(call, "host");
    if (rpc_transfer_header(call, "sec-fetch-site") != NULL) {
        return true;
    }
    if (host == NULL || host[0] == '[') {
        return false;
    }
    const char *server = sr_stream_server_name(call->connection->stream);
    size_t size = strcspn(host, ":");
    bool is_domain = memchr(host, '.', size) != NULL && strspn(host, DIGITS ".") < size;
    return is_domain && !call->call.is_anonymous &&
           (server == NULL || strlen(server) != size || strncasecmp(server, host, size) != 0);
}

void rpc_transfer_free(struct rpc_call *call)
{
    if (call->call.http != NULL) {
        sr_buf_wipe(&call->call.http->key);
        sr_free(rpc_transfer_of(call));
    }
}
