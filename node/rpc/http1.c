/* SPDX-License-Identifier: Apache-2.0
 *
 * Translates between HTTP/1.1 and HTTP/2. It parses requests, submits them through an in-memory
 * HTTP/2 client, and writes the responses as HTTP/1.1. A pipelined request stays in the input
 * buffer until the previous response is complete.
 *
 * The connection has one request at a time, so responses cannot be reordered. The parser pauses
 * after each request, and continues when response_complete is set. is_done is final: no further
 * input is parsed, and the connection closes once its output is sent.
 */
#include "node/rpc/http1.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include <netinet/tcp.h>
#include <sys/socket.h>

static void write_text(struct rpc_http1 *http1, const void *text, size_t size)
{
    sr_count(&http1->connection->loop->rpc->metrics.sent_bytes, size);
    sr_stream_write(http1->connection->stream, text, size);
}

/* Responds with @status, such as "400 Bad Request", and closes the connection. */
static void reject_request(struct rpc_http1 *http1, const char *status)
{
    char text[128];
    int size = snprintf(text, sizeof(text),
                        "HTTP/1.1 %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", status);
    bool is_between = http1->is_complete && http1->response_complete;
    /* Within a response, this text would become part of its body. The client then sees only that
     * the connection has closed. And a request that is already rejected gets no second response. */
    if (!http1->is_done && (!http1->has_started || is_between)) {
        write_text(http1, text, (size_t)size);
    }
    http1->is_done = true;
    /* No head is awaited any longer. Its timeout would cut off the responses that are unsent. */
    http1->head_ns = 0;
}

/* ---- Submitting requests ---- */

static ssize_t read_body(nghttp2_session *session, int32_t stream_id, uint8_t *out, size_t size,
                         uint32_t *data_flags, nghttp2_data_source *source, void *user_data)
{
    struct rpc_http1 *http1 = user_data;
    (void)session;
    (void)stream_id;
    (void)source;
    size_t taken = size < http1->body.size ? size : http1->body.size;
    if (taken == 0 && !http1->is_complete) {
        return NGHTTP2_ERR_DEFERRED;
    }
    if (taken > 0) {
        memcpy(out, http1->body.data, taken);
        sr_buf_consume(&http1->body, taken);
        sr_buf_trim(&http1->body);
    }
    *data_flags |= http1->is_complete && http1->body.size == 0 ? NGHTTP2_DATA_FLAG_EOF : 0;
    return (ssize_t)taken;
}

static bool is_named(const struct rpc_http1 *http1, const struct http1_header *header,
                     const char *name)
{
    struct sr_bytes given = {http1->text.data + header->name, header->name_size};
    return sr_bytes_equal(given, sr_bytes_of(name));
}

/* Responds to an Expect header; the client waits for this before it sends the body. */
static void send_continue(struct rpc_http1 *http1)
{
    static const char text[] = "HTTP/1.1 100 Continue\r\n\r\n";
    sr_stream_write(http1->connection->stream, text, strlen(text));
}

static void submit_request(struct rpc_http1 *http1)
{
    nghttp2_nv headers[HTTP1_HEADERS_MAX + 2];
    size_t count = 2;
    headers[0] =
        rpc_copied_header(":method", sr_bytes_of(llhttp_method_name(http1->parser.method)));
    headers[1] = rpc_copied_header(":path", sr_buf_bytes(&http1->target));
    for (size_t i = 0; i < http1->header_count; i++) {
        const struct http1_header *header = &http1->headers[i];
        if (is_named(http1, header, "expect")) {
            send_continue(http1);
        } else if (!is_named(http1, header, "content-type") || http1->parser.method == HTTP_PUT ||
                   http1->connection->is_console) {
            /* HTTP/1.1 is never gRPC, so the type is kept only where it cannot select that. */
            headers[count++] = (nghttp2_nv){.name = http1->text.data + header->name,
                                            .namelen = header->name_size,
                                            .value = http1->text.data + header->value,
                                            .valuelen = header->value_size,
                                            .flags = NGHTTP2_NV_FLAG_NO_INDEX};
        }
    }
    nghttp2_data_provider provider = {.read_callback = read_body};
    http1->stream_id = nghttp2_submit_request(http1->client, NULL, headers, count, &provider, NULL);
    if (http1->stream_id < 0 || nghttp2_session_check_request_allowed(http1->client) == 0) {
        reject_request(http1, "503 Service Unavailable"); /* the node is shutting down */
    }
}

/* Parsing pauses when this much of the body is waiting for the session. */
#define BODY_WAITING_MAX ((size_t)64 * 1024)
/* Reading pauses when this much input is waiting for the parser. */
#define INPUT_WAITING_MAX ((size_t)64 * 1024)
#define PARSED_AT_ONCE    ((size_t)16 * 1024)

static struct rpc_http1 *http1_of(llhttp_t *parser)
{
    return parser->data;
}

/* ---- Request headers ---- */

static int on_begin(llhttp_t *parser)
{
    struct rpc_http1 *http1 = http1_of(parser);
    http1->head_ns = sr_clock_monotonic_ns();
    http1->stream_id = 0;
    http1->is_complete = http1->response_complete = http1->has_started = http1->has_length = false;
    http1->header_count = 0;
    http1->is_value = true; /* so that the first name starts a new header */
    sr_buf_clear(&http1->target);
    sr_buf_clear(&http1->text);
    sr_buf_clear(&http1->body);
    sr_buf_clear(&http1->head);
    return 0;
}

/* Returns a parser callback result: nonzero stops the parser. */
static int append_text(struct rpc_http1 *http1, struct sr_buf *out, const char *text, size_t size)
{
    if (http1->target.size + http1->text.size + size > (size_t)SR_HEADER_BYTES_MAX) {
        reject_request(http1, "431 Request Header Fields Too Large");
        return 1;
    }
    sr_buf_append(out, text, size);
    return 0;
}

static int on_target(llhttp_t *parser, const char *text, size_t size)
{
    struct rpc_http1 *http1 = http1_of(parser);
    return append_text(http1, &http1->target, text, size);
}

static int on_name(llhttp_t *parser, const char *text, size_t size)
{
    struct rpc_http1 *http1 = http1_of(parser);
    if (http1->is_value) {
        if (http1->header_count == HTTP1_HEADERS_MAX) {
            reject_request(http1, "431 Request Header Fields Too Large");
            return 1;
        }
        http1->headers[http1->header_count++] = (struct http1_header){.name = http1->text.size};
        http1->is_value = false;
    }
    if (append_text(http1, &http1->text, text, size) != 0) {
        return 1;
    }
    for (uint8_t *at = http1->text.data + http1->text.size - size;
         at < http1->text.data + http1->text.size; at++) {
        *at |= *at >= 'A' && *at <= 'Z' ? 0x20 : 0; /* HTTP/2 requires lowercase names */
    }
    http1->headers[http1->header_count - 1].name_size += size;
    return 0;
}

static int on_value(llhttp_t *parser, const char *text, size_t size)
{
    struct rpc_http1 *http1 = http1_of(parser);
    struct http1_header *header = &http1->headers[http1->header_count - 1];
    if (!http1->is_value) {
        header->value = http1->text.size;
        http1->is_value = true;
    }
    header->value_size += size;
    return append_text(http1, &http1->text, text, size);
}

/* Returns 0 to indicate that a body may follow. */
static int on_head(llhttp_t *parser)
{
    struct rpc_http1 *http1 = http1_of(parser);
    parser->upgrade = 0; /* protocol upgrades are ignored */
    http1->head_ns = 0;
    http1->keep_alive = llhttp_should_keep_alive(parser) != 0;
    http1->has_chunks = parser->http_major == 1 && parser->http_minor == 1;
    if (http1->stream_id == 0) { /* otherwise these are trailers */
        submit_request(http1);
    }
    return http1->is_done ? -1 : 0;
}

/* ---- Request body ---- */

static int on_body(llhttp_t *parser, const char *data, size_t size)
{
    struct rpc_http1 *http1 = http1_of(parser);
    /* After an early response, such as a rejection, the rest of the body is parsed and dropped, so
     * that the next request is found. */
    if (!http1->response_complete) {
        sr_buf_append(&http1->body, data, size);
        (void)nghttp2_session_resume_data(http1->client, http1->stream_id);
    }
    return 0;
}

static int on_complete(llhttp_t *parser)
{
    struct rpc_http1 *http1 = http1_of(parser);
    http1->is_complete = true;
    if (!http1->response_complete) {
        (void)nghttp2_session_resume_data(http1->client, http1->stream_id);
    }
    return PAUSE_PARSER(parser);
}

/* ---- Input ---- */

static const llhttp_settings_t parser_settings = {.on_message_begin = on_begin,
                                                  .on_url = on_target,
                                                  .on_header_field = on_name,
                                                  .on_header_value = on_value,
                                                  .on_headers_complete = on_head,
                                                  .on_body = on_body,
                                                  .on_message_complete = on_complete};

/* Parses up to *size bytes, stopping after a complete request, and sets *size to the number
 * consumed. Returns false if the input is malformed. */
static bool run_parser(llhttp_t *parser, const char *data, size_t *size)
{
#ifdef SR_HAVE_LLHTTP
    llhttp_errno_t result = llhttp_execute(parser, data, *size);
    if (result == HPE_PAUSED) {
        *size = (size_t)(llhttp_get_error_pos(parser) - data);
        llhttp_resume(parser);
    }
#else
    *size = http_parser_execute(parser, &parser_settings, data, *size);
    enum http_errno result = HTTP_PARSER_ERRNO(parser);
    if (result == HPE_PAUSED) {
        http_parser_pause(parser, 0);
    }
#endif
    return result == HPE_OK || result == HPE_PAUSED;
}

/* Whether parsing can continue now. */
static bool can_parse(const struct rpc_http1 *http1)
{
    bool is_between = http1->is_complete && !http1->response_complete;
    return !http1->is_done && !is_between && http1->body.size < BODY_WAITING_MAX;
}

static void parse_input(struct rpc_http1 *http1)
{
    size_t at = 0;
    while (at < http1->input.size && can_parse(http1)) {
        size_t left = http1->input.size - at;
        size_t size = left < PARSED_AT_ONCE ? left : PARSED_AT_ONCE;
        bool is_valid = run_parser(&http1->parser, (const char *)http1->input.data + at, &size);
        at += size;
        if (!is_valid && !http1->is_done) {
            reject_request(http1, "400 Bad Request");
        }
    }
    sr_buf_consume(&http1->input, http1->is_done ? http1->input.size : at);
    sr_buf_trim(&http1->input);
}

/* Many clients send the body only after the headers are acknowledged, and a delayed ACK would cost
 * 40 ms. */
static void acknowledge_now(const struct rpc_http1 *http1)
{
    int on = 1;
    setsockopt(http1->connection->handshake.fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof(on));
}

void rpc_http1_receive(struct rpc_http1 *http1, const uint8_t *data, size_t size)
{
    if (http1->is_done) {
        return;
    }
    sr_buf_append(&http1->input, data, size);
    parse_input(http1);
    if (!http1->is_complete && !http1->is_done) {
        acknowledge_now(http1);
    }
}

bool rpc_http1_is_full(const struct rpc_http1 *http1)
{
    return http1->input.size > INPUT_WAITING_MAX;
}

/* ---- Responses ---- */

const char *rpc_http_reason(const char *status)
{
    static const char *const lines[] = {"200 OK",
                                        "206 Partial Content",
                                        "400 Bad Request",
                                        "401 Unauthorized",
                                        "403 Forbidden",
                                        "404 Not Found",
                                        "405 Method Not Allowed",
                                        "408 Request Timeout",
                                        "409 Conflict",
                                        "412 Precondition Failed",
                                        "415 Unsupported Media Type",
                                        "416 Range Not Satisfiable",
                                        "429 Too Many Requests",
                                        "431 Request Header Fields Too Large",
                                        "500 Internal Server Error",
                                        "501 Not Implemented",
                                        "503 Service Unavailable",
                                        "504 Gateway Timeout"};
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        if (strncmp(lines[i], status, 3) == 0) {
            return lines[i] + 4;
        }
    }
    return "";
}

/* NOLINTNEXTLINE(readability-function-size): nghttp2 chose its parameters */
static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                     void *user_data)
{
    struct rpc_http1 *http1 = user_data;
    char line[64];
    (void)session;
    (void)frame;
    (void)flags;
    if (name[0] == ':') { /* :status, which comes first and is the only pseudo-header */
        const char *status = (const char *)value;
        int size =
            snprintf(line, sizeof(line), "HTTP/1.1 %.3s %s\r\n", status, rpc_http_reason(status));
        sr_buf_append(&http1->head, line, (size_t)size);
        return 0;
    }
    http1->has_length = http1->has_length || strcmp((const char *)name, "content-length") == 0;
    sr_buf_append(&http1->head, name, name_size);
    sr_buf_append(&http1->head, ": ", 2);
    sr_buf_append(&http1->head, value, value_size);
    sr_buf_append(&http1->head, "\r\n", 2);
    return 0;
}

static void send_head(struct rpc_http1 *http1)
{
    static const char chunked[] = "transfer-encoding: chunked\r\n";
    static const char close_header[] = "connection: close\r\n";
    static const char keep_alive_header[] =
        "connection: keep-alive\r\n"; /* HTTP/1.0 closes by default */
    if (!http1->has_length && http1->has_chunks) {
        sr_buf_append(&http1->head, chunked, strlen(chunked));
    }
    /* Only the end of the connection can then show where the body ends. */
    if (!http1->has_length && !http1->has_chunks) {
        http1->keep_alive = false;
    }
    if (nghttp2_session_check_request_allowed(http1->client) == 0) {
        http1->keep_alive = false; /* the node is shutting down */
    }
    const char *line = !http1->keep_alive  ? close_header
                       : http1->has_chunks ? ""
                                           : keep_alive_header;
    sr_buf_append(&http1->head, line, strlen(line));
    sr_buf_append(&http1->head, "\r\n", 2);
    write_text(http1, http1->head.data, http1->head.size);
    http1->has_started = true;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct rpc_http1 *http1 = user_data;
    (void)session;
    if (frame->hd.type == NGHTTP2_HEADERS && !http1->has_started) {
        send_head(http1);
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *data,
                   size_t size, void *user_data)
{
    (void)session;
    (void)flags;
    (void)stream_id;
    write_text(user_data, data, size);
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t stream_id, uint32_t error_code,
                           void *user_data)
{
    struct rpc_http1 *http1 = user_data;
    (void)session;
    (void)stream_id;
    /* The session has reset the stream without a response. With REFUSED_STREAM, the request was not
     * at fault and had no effect, so the client should repeat it. */
    if (!http1->has_started) {
        reject_request(http1, error_code == NGHTTP2_REFUSED_STREAM ? "503 Service Unavailable"
                                                                   : "400 Bad Request");
    }
    http1->response_complete = true;
    /* HTTP/1.1 cannot reset one response. Closing is the only way to show that it is incomplete. */
    http1->is_done = http1->is_done || !http1->keep_alive || error_code != NGHTTP2_NO_ERROR;
    sr_buf_clear(&http1->body);
    sr_buf_trim(&http1->body);
    return 0;
}

/* ---- Moving frames ---- */

/* Moves one batch of frames between the sessions. Returns its size, or an nghttp2 error. */
static ssize_t move_frames(nghttp2_session *from, nghttp2_session *to)
{
    const uint8_t *data = NULL;
    ssize_t size = nghttp2_session_mem_send(from, &data);
    if (size <= 0) {
        return size;
    }
    ssize_t taken = nghttp2_session_mem_recv(to, data, (size_t)size);
    return taken < 0 ? taken : size;
}

int rpc_http1_exchange(struct rpc_http1 *http1, size_t size, bool *ret_more)
{
    nghttp2_session *server = http1->connection->session;
    struct sr_stream *stream = http1->connection->stream;
    ssize_t to_server = 0;
    ssize_t to_client = 0;
    do {
        parse_input(http1);
        to_server = move_frames(http1->client, server);
        to_client = to_server >= 0 && sr_stream_pending(stream) < size
                        ? move_frames(server, http1->client)
                        : 0;
    } while (to_server >= 0 && to_client >= 0 && to_server + to_client > 0);
    *ret_more = sr_stream_pending(stream) >= size;
    sr_stream_flush(stream);
    return (int)(to_server < 0 ? to_server : to_client < 0 ? to_client : 0);
}

/* ---- Lifecycle ---- */

static int open_client(struct rpc_http1 *http1, nghttp2_session_callbacks *callbacks,
                       nghttp2_option *option)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, NGHTTP2_MAX_WINDOW_SIZE}};
    nghttp2_option_set_no_http_messaging(option, 1);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    int failure = nghttp2_session_client_new2(&http1->client, callbacks, http1, option);
    failure = failure == 0 ? nghttp2_submit_settings(http1->client, NGHTTP2_FLAG_NONE, settings, 2)
                           : failure;
    /* Backpressure comes from the socket, not from this window. */
    return failure == 0 ? nghttp2_session_set_local_window_size(http1->client, NGHTTP2_FLAG_NONE, 0,
                                                                NGHTTP2_MAX_WINDOW_SIZE)
                        : failure;
}

int rpc_http1_new(struct rpc_connection *connection, struct rpc_http1 **ret, struct sr_err *err)
{
    struct rpc_http1 *http1 = sr_zalloc(sizeof(*http1));
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_option *option = NULL;
    http1->connection = connection;
    http1->is_complete = http1->response_complete = true; /* as between two requests */
    llhttp_init(&http1->parser, HTTP_REQUEST, &parser_settings);
    http1->parser.data = http1;
    int failure = nghttp2_session_callbacks_new(&callbacks);
    failure = failure == 0 ? nghttp2_option_new(&option) : failure;
    failure = failure == 0 ? open_client(http1, callbacks, option) : failure;
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(callbacks);
    if (failure != 0) {
        rpc_http1_free(http1);
        return sr_err_set(err, SR_LIMIT, "HTTP/1.1: %s", nghttp2_strerror(failure));
    }
    *ret = http1;
    return SR_OK;
}

void rpc_http1_free(struct rpc_http1 *http1)
{
    if (http1 != NULL) {
        nghttp2_session_del(http1->client);
        sr_buf_wipe(&http1->input); /* requests contain passwords and tokens */
        sr_buf_wipe(&http1->text);
        sr_buf_wipe(&http1->body);
        sr_buf_close(&http1->target);
        sr_buf_close(&http1->head);
        sr_free(http1);
    }
}
