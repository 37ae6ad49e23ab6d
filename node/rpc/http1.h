/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves HTTP/1.1 clients by putting an in-memory HTTP/2 client in front of the connection's
 * session.
 *
 *    client ─HTTP/1.1─► http1 ─HTTP/2─► session ─► call
 *
 * Limits, deadlines, draining, and metrics therefore work as for HTTP/2. The requests of a
 * connection are served sequentially (decision 0048).
 */
#ifndef SR_NODE_RPC_HTTP1_H
#define SR_NODE_RPC_HTTP1_H

#ifdef SR_HAVE_LLHTTP
#include <llhttp.h>
#define PAUSE_PARSER(parser) HPE_PAUSED
#else /* Debian 12 has only http-parser, its predecessor (decision 0096) */
#include <http_parser.h>
typedef http_parser llhttp_t;
typedef http_parser_settings llhttp_settings_t;
#define llhttp_init(parser, type, settings) http_parser_init(parser, type)
#define llhttp_method_name                  http_method_str
#define llhttp_should_keep_alive            http_should_keep_alive
#define PAUSE_PARSER(parser)                (http_parser_pause(parser, 1), 0)
#endif

#include "node/rpc/internal.h"

/* Maximum number of headers in a request. */
#define HTTP1_HEADERS_MAX 100

struct http1_header {
    size_t name; /* offset in text */
    size_t name_size;
    size_t value;
    size_t value_size;
};

struct rpc_http1 {
    struct rpc_connection *connection;
    nghttp2_session *client;
    llhttp_t parser;
    bool is_done; /* close the connection once everything is sent */

    /* The request. */
    struct sr_buf input;  /* unparsed; waits for the previous response */
    uint64_t head_ns;     /* when the incomplete headers started; 0 if none */
    struct sr_buf target; /* path and query */
    struct sr_buf text;   /* header names and values */
    struct http1_header headers[HTTP1_HEADERS_MAX];
    size_t header_count;
    bool is_value;      /* the parser last reported a value, not a name */
    struct sr_buf body; /* not yet consumed by the session */
    int32_t stream_id;  /* 0 until the headers are complete */
    bool is_complete;   /* the entire request has arrived */

    /* The response. */
    bool keep_alive;
    bool has_chunks;    /* the client supports chunked encoding */
    struct sr_buf head; /* the status line and headers so far */
    bool has_length;
    bool has_started; /* the headers have been written */
    bool response_complete;
};

/* Creates the translator for the session of @connection. Returns SR_LIMIT if out of memory. */
int rpc_http1_new(struct rpc_connection *connection, struct rpc_http1 **ret, struct sr_err *err);
void rpc_http1_free(struct rpc_http1 *http1); /* accepts NULL */
/* Moves requests to the session and responses to the client while fewer than @size bytes are queued
 * in the stream. Returns 0 or an nghttp2 error. Sets *ret_more if more may remain. */
int rpc_http1_exchange(struct rpc_http1 *http1, size_t size, bool *ret_more);
/* Buffers and parses input from the client. */
void rpc_http1_receive(struct rpc_http1 *http1, const uint8_t *data, size_t size);
/* Whether so much input is buffered that the connection must stop reading. */
bool rpc_http1_is_full(const struct rpc_http1 *http1);
/* Returns the reason phrase for a three-digit @status, or "". */
const char *rpc_http_reason(const char *status);

#endif
