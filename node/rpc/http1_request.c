/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses requests of HTTP/1.1. At most one is under way: the next one waits in the input until the
 * answer is complete.
 */
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/rpc/http1.h"

/* Beyond, the parser waits until the session has taken some of the body. */
#define BODY_WAITING_MAX ((size_t)64 * 1024)
/* The same for the connection, until the parser can go on. */
#define INPUT_WAITING_MAX ((size_t)64 * 1024)
#define PARSED_AT_ONCE    ((size_t)16 * 1024)

static struct rpc_http1 *http1_of(http_parser *parser)
{
    return parser->data;
}

/* ---- The head ---- */

static int on_begin(http_parser *parser)
{
    struct rpc_http1 *http1 = http1_of(parser);
    http1->head_ns = sr_clock_monotonic_ns();
    http1->stream_id = 0;
    http1->is_complete = http1->response_complete = http1->has_started = http1->has_length = false;
    http1->header_count = 0;
    http1->is_value = true; /* the first name begins a header */
    sr_buf_clear(&http1->target);
    sr_buf_clear(&http1->text);
    sr_buf_clear(&http1->body);
    sr_buf_clear(&http1->head);
    return 0;
}

/* Returns what the callbacks return: not 0 ends the parser. */
static int append_text(struct rpc_http1 *http1, struct sr_buf *out, const char *text, size_t size)
{
    if (http1->target.size + http1->text.size + size > (size_t)SR_HEADER_BYTES_MAX) {
        http1_reject(http1, "431 Request Header Fields Too Large");
        return 1;
    }
    sr_buf_append(out, text, size);
    return 0;
}

static int on_target(http_parser *parser, const char *text, size_t size)
{
    struct rpc_http1 *http1 = http1_of(parser);
    return append_text(http1, &http1->target, text, size);
}

static int on_name(http_parser *parser, const char *text, size_t size)
{
    struct rpc_http1 *http1 = http1_of(parser);
    if (http1->is_value) {
        if (http1->header_count == HTTP1_HEADERS_MAX) {
            http1_reject(http1, "431 Request Header Fields Too Large");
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
        *at |= *at >= 'A' && *at <= 'Z' ? 0x20 : 0; /* HTTP/2 has them so */
    }
    http1->headers[http1->header_count - 1].name_size += size;
    return 0;
}

static int on_value(http_parser *parser, const char *text, size_t size)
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

/* Returns 0: a body may follow. */
static int on_head(http_parser *parser)
{
    struct rpc_http1 *http1 = http1_of(parser);
    parser->upgrade = 0; /* an offer that we do not take up */
    http1->head_ns = 0;
    http1->keep_alive = http_should_keep_alive(parser) != 0;
    http1->has_chunks = parser->http_major == 1 && parser->http_minor == 1;
    if (http1->stream_id == 0) { /* otherwise these are trailers */
        http1_submit(http1);
    }
    return http1->is_done ? -1 : 0;
}

/* ---- The body ---- */

static int on_body(http_parser *parser, const char *data, size_t size)
{
    struct rpc_http1 *http1 = http1_of(parser);
    if (!http1->response_complete) {
        sr_buf_append(&http1->body, data, size);
        (void)nghttp2_session_resume_data(http1->client, http1->stream_id);
    }
    return 0;
}

static int on_complete(http_parser *parser)
{
    struct rpc_http1 *http1 = http1_of(parser);
    http1->is_complete = true;
    if (!http1->response_complete) {
        (void)nghttp2_session_resume_data(http1->client, http1->stream_id);
    }
    http_parser_pause(parser, 1);
    return 0;
}

/* ---- Bytes ---- */

/* Whether the next bytes of the input can be used now. */
static bool can_parse(const struct rpc_http1 *http1)
{
    bool is_between = http1->is_complete && !http1->response_complete;
    return !http1->is_done && !is_between && http1->body.size < BODY_WAITING_MAX;
}

void http1_parse(struct rpc_http1 *http1)
{
    static const http_parser_settings settings = {.on_message_begin = on_begin,
                                                  .on_url = on_target,
                                                  .on_header_field = on_name,
                                                  .on_header_value = on_value,
                                                  .on_headers_complete = on_head,
                                                  .on_body = on_body,
                                                  .on_message_complete = on_complete};
    size_t at = 0;
    while (at < http1->input.size && can_parse(http1)) {
        size_t left = http1->input.size - at;
        at += http_parser_execute(&http1->parser, &settings, (const char *)http1->input.data + at,
                                  left < PARSED_AT_ONCE ? left : PARSED_AT_ONCE);
        if (HTTP_PARSER_ERRNO(&http1->parser) == HPE_PAUSED) {
            http_parser_pause(&http1->parser, 0);
        } else if (HTTP_PARSER_ERRNO(&http1->parser) != HPE_OK && !http1->is_done) {
            http1_reject(http1, "400 Bad Request");
        }
    }
    sr_buf_consume(&http1->input, http1->is_done ? http1->input.size : at);
    sr_buf_trim(&http1->input);
}

/* Common clients send head and body apart, and the body only after an acknowledgement, for which
 * the kernel would take 40 ms. */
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
    http1_parse(http1);
    if (!http1->is_complete && !http1->is_done) {
        acknowledge_now(http1);
    }
}

bool rpc_http1_is_full(const struct rpc_http1 *http1)
{
    return http1->input.size > INPUT_WAITING_MAX;
}
