/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles requests that are not gRPC. A GET requests a page. A POST under /v3 is a JSON call
 * (decision 0048), which is converted to protobuf and then handled like any other. Responses use
 * the formats of etcd's JSON gateway:
 *
 *    unary    {"header":...}, with a content length
 *    error    {"error":"...","code":5,"message":"...","details":[...]}, with a content length
 *    stream   {"result":{...}} and a newline for each message; {"error":{...}} on failure
 *
 * On HTTP/1.1, a response without a length is chunked here, because clients expect each chunk to be
 * exactly one message.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/json/stream.h"
#include "node/rpc/http1.h"
#include "node/rpc/transfer.h"
#include "node/rpc/web.h"
#include "proto/from_json.h"
#include "proto/rpc.pb-c.h"

#define JSON "application/json"
/* A larger response is converted in fragments of this size, as the client reads it. */
#define FRAGMENT_BYTES ((size_t)256 * 1024)

/* The HTTP status for each gRPC code. */
static const char *const http_statuses[SR_RPC_CODES] = {
    [SR_GRPC_OK] = "200",
    [SR_GRPC_CANCELLED] = "408",
    [SR_GRPC_UNKNOWN] = "500",
    [SR_GRPC_INVALID_ARGUMENT] = "400",
    [SR_GRPC_DEADLINE_EXCEEDED] = "504",
    [SR_GRPC_NOT_FOUND] = "404",
    [SR_GRPC_ALREADY_EXISTS] = "409",
    [SR_GRPC_PERMISSION_DENIED] = "403",
    [SR_GRPC_RESOURCE_EXHAUSTED] = "429",
    [SR_GRPC_FAILED_PRECONDITION] = "400",
    [SR_GRPC_ABORTED] = "409",
    [SR_GRPC_OUT_OF_RANGE] = "400",
    [SR_GRPC_UNIMPLEMENTED] = "501",
    [SR_GRPC_INTERNAL] = "500",
    [SR_GRPC_UNAVAILABLE] = "503",
    [SR_GRPC_DATA_LOSS] = "500",
    [SR_GRPC_UNAUTHENTICATED] = "401",
};

/* ---- Headers ---- */

void rpc_head_add(struct rpc_head *head, const char *name, const char *value)
{
    sr_check(head->count < RPC_HEADERS_MAX);
    head->headers[head->count++] = rpc_copied_header(name, sr_bytes_of(value));
}

/* @read is NULL if there is no body; @length is SIZE_MAX if unknown. */
static void begin_response(struct rpc_call *call, const char *status, const char *type,
                           size_t length, nghttp2_data_source_read_callback read)
{
    struct rpc_head head = {.count = 0};
    char length_text[24];
    char date[40];
    struct tm utc;
    time_t now = (time_t)(sr_clock_wall_ms() / 1000);
    strftime(date, sizeof(date), "%a, %d %b %Y %H:%M:%S GMT", gmtime_r(&now, &utc));
    rpc_head_add(&head, ":status", status);
    rpc_head_add(&head, "content-type", type);
    rpc_head_add(&head, "date", date);
    const struct sr_rpc *rpc = call->connection->loop->rpc;
    if (rpc->is_admin) {
        rpc_head_add(&head, "content-security-policy", rpc->page_policy);
    }
    if (call->call.is_console) {
        rpc_console_add_headers(call, &head);
    }
    if (rpc->is_admin || call->call.is_console || call->call.http != NULL) {
        rpc_head_add(&head, "x-content-type-options", "nosniff");
        rpc_head_add(&head, "cache-control", "no-store");
    }
    const struct rpc_transfer *transfer = rpc_transfer_of(call);
    /* The text of the type cannot distinguish a blob from an error, because both can be JSON. */
    if (transfer != NULL && type == transfer->media_type) {
        /* The writer has chosen the type. If a proxy passes the blob to a browser, a script in HTML
         * or SVG must not run with the reader's credentials. */
        rpc_head_add(&head, "content-security-policy", "sandbox; default-src 'none'");
        rpc_head_add(&head, "content-disposition", "attachment");
        rpc_head_add(&head, "accept-ranges", "bytes");
        rpc_head_add(&head, "etag", transfer->etag);
        if (transfer->content_range[0] != 0) {
            rpc_head_add(&head, "content-range", transfer->content_range);
        }
    }
    if (strcmp(status, "405") == 0) {
        rpc_head_add(&head, "allow",
                     call->json != NULL ? "POST"
                     : transfer != NULL ? "DELETE, GET, HEAD, PUT"
                                        : "GET, HEAD");
    }
    if (length != SIZE_MAX) {
        snprintf(length_text, sizeof(length_text), "%zu", length);
        rpc_head_add(&head, "content-length", length_text);
    }
    nghttp2_data_provider provider = {.source = {.ptr = call}, .read_callback = read};
    rpc_response_submitted(call, nghttp2_submit_response(call->connection->session, call->stream_id,
                                                         head.headers, head.count,
                                                         read == NULL ? NULL : &provider));
}

/* ---- Responses of known length ---- */

static struct sr_bytes body_of(const struct rpc_call *call)
{
    return call->file.data != NULL ? call->file : sr_buf_bytes(&call->reply);
}

static ssize_t read_body(nghttp2_session *session, int32_t stream_id, uint8_t *out, size_t size,
                         uint32_t *data_flags, nghttp2_data_source *source, void *user_data)
{
    (void)session;
    (void)stream_id;
    (void)user_data;
    struct rpc_call *call = source->ptr;
    size_t taken = size < call->reply_left ? size : call->reply_left;
    memcpy(out, body_of(call).data + call->reply_offset, taken);
    rpc_response_consumed(call, taken);
    *data_flags |= call->reply_left == 0 ? NGHTTP2_DATA_FLAG_EOF : 0;
    return (ssize_t)taken;
}

/* Sends the body of a finished call. */
static void send_reply(struct rpc_call *call, const char *status, const char *type)
{
    size_t size = body_of(call).size;
    /* The response to a HEAD states the length of the body that it omits. */
    bool has_body = size > 0 && call->method != RPC_HEAD;
    rpc_response_queued(call, has_body ? size : 0);
    begin_response(call, status, type, size, has_body ? read_body : NULL);
}

/* Pages up to this size are always sent, so that probes and errors work under memory pressure. */
#define FREE_PAGE_BYTES ((size_t)4096)

void rpc_web_respond(struct rpc_call *call, const char *status, const char *type,
                     struct sr_buf *body)
{
    sr_check(call->state != RPC_CALL_RESPONDED && !call->streams);
    /* A page is not dispatched, so it has not waited for the budget of the responses. */
    if (body->size > FREE_PAGE_BYTES && !rpc_call_reserve(&call->call, body->size)) {
        sr_buf_close(body);
        rpc_response_reset(call, NGHTTP2_REFUSED_STREAM, SR_GRPC_RESOURCE_EXHAUSTED);
        return;
    }
    rpc_call_finish(call);
    rpc_metrics_record(call, SR_GRPC_OK, false);
    sr_buf_close(&call->reply);
    call->reply = *body;
    *body = (struct sr_buf){0};
    send_reply(call, status, type);
}

void rpc_web_respond_text(struct rpc_call *call, const char *status, const char *text)
{
    struct sr_buf body = {0};
    sr_buf_append(&body, text, strlen(text));
    rpc_web_respond(call, status, "text/plain; charset=utf-8", &body);
}

/* etcd uses different error formats for unary and streaming calls. */
static void put_error(struct rpc_call *call, const struct sr_failure *failure, struct sr_buf *out)
{
    enum sr_grpc_code code = failure->code;
    struct sr_json json = {.out = out};
    sr_json_begin(&json, NULL, '{');
    if (call->is_stream || call->streams) {
        sr_json_begin(&json, "error", '{');
        sr_json_number(&json, "grpc_code", code);
        sr_json_number(&json, "http_code", strtoul(http_statuses[code], NULL, 10));
        sr_json_text(&json, "message", failure->text);
        sr_json_text(&json, "http_status", rpc_http_reason(http_statuses[code]));
        sr_failure_put_details(failure, &json);
        sr_json_end(&json, '}');
    } else {
        sr_json_text(&json, "error", failure->text);
        sr_json_number(&json, "code", code);
        sr_json_text(&json, "message", failure->text);
        sr_failure_put_details(failure, &json);
    }
    sr_json_end(&json, '}');
}

void rpc_web_fail(struct rpc_call *call, const char *status, const struct sr_failure *failure)
{
    if (failure->code == SR_GRPC_OK && call->call.http != NULL) {
        rpc_web_begin_stream(call, NULL); /* a download without a body */
        return;
    }
    sr_buf_clear(&call->reply);
    if (failure->code != SR_GRPC_OK) { /* an empty stream can finish with OK */
        put_error(call, failure, &call->reply);
    }
    status = call->call.http != NULL && call->call.http->is_unmet ? "412" : status;
    send_reply(call, status[0] == '2' ? http_statuses[failure->code] : status, JSON);
}

/* ---- Responses of unknown length ---- */

#define CHUNK_HEAD "00000000\r\n"

static bool is_chunked(const struct rpc_call *call)
{
    const struct rpc_http1 *http1 = call->connection->http1;
    return http1 != NULL && http1->has_chunks;
}

/* Returns the offset of the chunk's data. */
static size_t begin_chunk(const struct rpc_call *call, struct sr_buf *out)
{
    if (is_chunked(call)) {
        sr_buf_append(out, CHUNK_HEAD, strlen(CHUNK_HEAD));
    }
    return out->size;
}

static void end_chunk(const struct rpc_call *call, struct sr_buf *out, size_t begin)
{
    static const char digits[] = "0123456789abcdef";
    size_t size = out->size - begin;
    if (!is_chunked(call)) {
        return;
    }
    /* An empty chunk would end the response. The size is written into the zeros of CHUNK_HEAD. */
    sr_check(size > 0 && size <= UINT32_MAX);
    for (uint8_t *digit = out->data + begin - 3; size > 0; size >>= 4) {
        *digit-- = (uint8_t)digits[size & 15];
    }
    sr_buf_append(out, "\r\n", 2);
}

static void put_last_chunk(const struct rpc_call *call, struct sr_buf *out)
{
    if (is_chunked(call)) {
        sr_buf_append(out, "0\r\n\r\n", 5);
    }
}

void rpc_web_put_message(struct rpc_call *call, struct sr_bytes message)
{
    static const char head[] = "{\"result\":";
    size_t begin = begin_chunk(call, &call->reply);
    sr_buf_append(&call->reply, head, strlen(head));
    sr_to_json(call->json->response, message, &call->reply);
    sr_buf_append(&call->reply, "}\n", 2);
    end_chunk(call, &call->reply, begin);
}

void rpc_web_put_end(struct rpc_call *call, const struct sr_failure *failure)
{
    if (failure->code != SR_GRPC_OK) {
        size_t begin = begin_chunk(call, &call->reply);
        put_error(call, failure, &call->reply);
        sr_buf_append_u8(&call->reply, '\n');
        end_chunk(call, &call->reply, begin);
    }
    put_last_chunk(call, &call->reply);
}

void rpc_web_begin_stream(struct rpc_call *call, nghttp2_data_source_read_callback read)
{
    const struct rpc_transfer *transfer = rpc_transfer_of(call);
    if (transfer != NULL) {
        begin_response(call, transfer->status, transfer->media_type, transfer->content_length,
                       read);
    } else {
        begin_response(call, "200", JSON, SIZE_MAX, read);
    }
}

/* ---- Large unary responses: call->reply holds the protobuf ---- */

struct rpc_download {
    struct sr_to_json writer;
    struct sr_buf fragment;
    size_t taken; /* bytes of the fragment already sent */
    bool is_last; /* this is the last fragment */
};

void rpc_download_free(struct rpc_download *download)
{
    if (download != NULL) {
        sr_to_json_close(&download->writer);
        sr_buf_close(&download->fragment);
        sr_free(download);
    }
}

static void make_fragment(struct rpc_call *call)
{
    struct rpc_download *download = call->download;
    size_t before = download->writer.at;
    sr_buf_clear(&download->fragment);
    download->taken = 0;
    size_t begin = begin_chunk(call, &download->fragment);
    download->is_last = !sr_to_json_next(&download->writer, FRAGMENT_BYTES, &download->fragment);
    end_chunk(call, &download->fragment, begin);
    if (download->is_last) {
        put_last_chunk(call, &download->fragment);
    }
    /* The budget counts the protobuf, because the size of the JSON is not known in advance. */
    rpc_response_consumed(call, download->writer.at - before);
}

static ssize_t read_download(nghttp2_session *session, int32_t stream_id, uint8_t *out, size_t size,
                             uint32_t *data_flags, nghttp2_data_source *source, void *user_data)
{
    (void)session;
    (void)stream_id;
    (void)user_data;
    struct rpc_call *call = source->ptr;
    struct rpc_download *download = call->download;
    if (download->taken == download->fragment.size) {
        make_fragment(call);
    }
    size_t left = download->fragment.size - download->taken;
    size_t taken = size < left ? size : left;
    memcpy(out, download->fragment.data + download->taken, taken);
    download->taken += taken;
    if (download->is_last && download->taken == download->fragment.size) {
        *data_flags |= NGHTTP2_DATA_FLAG_EOF;
    }
    return (ssize_t)taken;
}

/* ---- Call operations ---- */

static void reply_json(struct sr_call *public_call, struct sr_buf *message)
{
    struct rpc_call *call = sr_container(public_call, struct rpc_call, call);
    struct sr_bytes packed = {message->data, message->size};
    sr_check(call->state == RPC_CALL_DISPATCHED && !call->streams);
    rpc_call_finish(call);
    rpc_metrics_record(call, SR_GRPC_OK, true);
    if (message->size <= FRAGMENT_BYTES) {
        sr_to_json(call->json != NULL ? call->json->response
                                      : &etcdserverpb__put_response__descriptor,
                   packed, &call->reply);
        sr_buf_clear(message);
        send_reply(call, "200", JSON);
        return;
    }
    sr_buf_close(&call->reply);
    call->reply = *message;
    *message = (struct sr_buf){0};
    call->download = sr_zalloc(sizeof(*call->download));
    sr_to_json_begin(&call->download->writer, call->json->response, packed);
    rpc_response_queued(call, call->reply.size);
    begin_response(call, "200", JSON, SIZE_MAX, read_download);
}

const struct sr_call_operations rpc_web_operations = {.reply = reply_json,
                                                      .send = rpc_stream_send,
                                                      .end = rpc_end_stream,
                                                      .reject = rpc_fail_call,
                                                      .read = rpc_call_read,
                                                      .reserve = rpc_call_reserve,
                                                      .resume = rpc_stream_resume,
                                                      .has_space = rpc_stream_has_space};

/* ---- Routing ---- */

/* Base64 adds a third. The rest allows for field names and punctuation. */
#define JSON_BYTES_OF(bytes)  ((size_t)(bytes) / 3 * 4 + (size_t)64 * 1024)
#define STREAM_JSON_BYTES_MAX ((size_t)SR_STREAM_MESSAGE_BYTES_MAX / 3 * 4 + 1024)

static const char *status_text(unsigned status)
{
    return status == 200 ? "200" : status == 403 ? "403" : status == 503 ? "503" : "500";
}

/* Responds with the requested page. */
static void respond_with_page(struct rpc_call *call)
{
    const struct sr_rpc_handler *handler = &call->connection->loop->handler;
    char *path = (char *)call->path.data;
    char *query = strchr(path, '?');
    if (query != NULL) {
        *query++ = '\0';
    }
    struct sr_rpc_page page = {.path = path,
                               .query = query == NULL ? "" : query,
                               .host = rpc_transfer_header(call, "host"),
                               .is_anonymous = call->call.is_anonymous,
                               .status = 200,
                               .type = "text/plain"};
    call->connection->page_ns = call->call.started_ns;
    /* Clients read /version to choose a protocol before they log in. */
    if (!call->connection->loop->rpc->is_admin && page.is_anonymous &&
        strcmp(path, "/version") != 0) {
        rpc_web_respond_text(call, "403", "a client certificate is required\n");
        return;
    }
    bool found = handler->on_page != NULL && handler->on_page(handler->arg, &page);
    if (!found) {
        rpc_web_respond_text(call, "404", "404 page not found\n");
    } else if (call->method == RPC_GET || call->method == RPC_HEAD || page.status == 403) {
        rpc_web_respond(call, status_text(page.status), page.type, &page.body);
    } else {
        rpc_web_respond_text(call, "405", "Method Not Allowed\n");
    }
    sr_buf_close(&page.body);
}

static bool is_below_v3(const char *path)
{
    return strncmp(path, "/v3/", 4) == 0 || strncmp(path, "/v3beta/", 8) == 0;
}

/* Returns true if it has responded. */
static bool begin_transfer(struct rpc_call *call)
{
    const char *error = rpc_transfer_begin(call);
    call->call.operations = &rpc_web_operations;
    if (rpc_transfer_is_from_browser(call)) {
        rpc_web_respond_text(call, "403",
                             "requests from web pages, or for another host, are not allowed\n");
    } else if (call->method == RPC_POST || call->method == RPC_OTHER_METHOD) {
        rpc_web_respond_text(call, "405", "Method Not Allowed\n");
    } else if (error != NULL) {
        rpc_call_reject(call, SR_API_TRANSFER_INVALID, error);
    }
    return call->state == RPC_CALL_RESPONDED;
}

bool rpc_web_begin(struct rpc_call *call)
{
    const char *path = call->call.path;
    if (call->connection->loop->rpc->is_admin) {
        respond_with_page(call);
        return true;
    }
    call->json = sr_gateway_find(path);
    call->call.is_json = true;
    if (call->call.is_console) {
        return rpc_console_begin(call);
    }
    if (call->has_origin) { /* any website could use the browser's certificate, or a local proxy */
        rpc_web_respond_text(call, "403", "requests from web pages are not allowed\n");
    } else if (call->json != NULL && call->method != RPC_POST) {
        rpc_web_respond_text(call, "405", "Method Not Allowed\n");
    } else if (call->json != NULL) {
        call->call.path = call->json->path;
        call->call.operations = &rpc_web_operations;
        return false;
    } else if (strncmp(path, RPC_TRANSFER_PATH, strlen(RPC_TRANSFER_PATH)) == 0) {
        return begin_transfer(call);
    } else if (is_below_v3(path)) {
        rpc_web_respond_text(call, "404", "Not Found\n");
    } else {
        respond_with_page(call);
    }
    return true;
}

/* ---- Unary requests ---- */

static void reject_too_large(struct rpc_call *call, size_t size, size_t size_max)
{
    char text[96];
    snprintf(text, sizeof(text), "grpc: received message larger than max (%zu vs. %zu)", size,
             size_max);
    rpc_call_reject(call, SR_API_MESSAGE_TOO_LARGE, text);
}

void rpc_web_receive(struct rpc_call *call, const uint8_t *data, size_t size)
{
    bool is_first = call->body.size == 0;
    bool has_length = call->content_length != SIZE_MAX;
    size_t size_max = JSON_BYTES_OF(call->connection->loop->rpc->message_bytes_max);
    /* Without a length, the window is opened for the largest request. */
    size_t expected = has_length ? call->content_length : size_max;
    if (expected > size_max || call->body.size + size > size_max) {
        reject_too_large(call, has_length ? expected : call->body.size + size, size_max);
        return;
    }
    if (is_first) {
        call->body_expected = expected;
        rpc_budget_expect(call);
    }
    sr_buf_append(&call->body, data, size);
    rpc_budget_arrived(call, size);
}

bool rpc_web_unpack(struct rpc_call *call, struct sr_bytes json, struct sr_buf *out)
{
    struct sr_err err = {0};
    enum sr_json_mode mode = call->call.is_strict ? SR_JSON_STRICT : SR_JSON_LENIENT;
    if (sr_from_json(call->json->request, json, mode, out, &err) != SR_OK) {
        rpc_call_reject(call, SR_API_JSON_INVALID, err.text);
        return false;
    }
    size_t size_max = call->is_stream ? SR_STREAM_MESSAGE_BYTES_MAX
                                      : call->connection->loop->rpc->message_bytes_max;
    if (out->size > size_max) {
        reject_too_large(call, out->size, size_max);
        return false;
    }
    return true;
}

/* ---- Streaming requests ---- */

bool rpc_web_next_value(struct rpc_call *call, size_t at, struct sr_bytes *ret)
{
    if (at == call->body.size) {
        return false;
    }
    struct sr_bytes text = {call->body.data + at, call->body.size - at};
    size_t size = sr_json_scan(&call->scan, text);
    if (size == 0 && text.size > STREAM_JSON_BYTES_MAX) {
        reject_too_large(call, text.size, STREAM_JSON_BYTES_MAX);
    }
    *ret = (struct sr_bytes){text.data, size};
    return size > 0;
}
