/* SPDX-License-Identifier: Apache-2.0
 *
 * Clients that speak HTTP/1.1. Each has an HTTP/2 client in front of the connection's session, in
 * memory: it turns requests into frames, and frames into answers.
 *
 *   client ─HTTP/1.1─► http1 ─HTTP/2─► session ─► call
 *
 * So whatever holds for calls over HTTP/2 holds for these, too: limits, deadlines, drains, metrics.
 * Requests of one connection are served one after the other (decision 0048).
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

/* Headers of one request. */
#define HTTP1_HEADERS_MAX 100

struct http1_header {
    size_t name; /* where it begins in the text */
    size_t name_size;
    size_t value;
    size_t value_size;
};

struct rpc_http1 {
    struct rpc_connection *connection;
    nghttp2_session *client;
    llhttp_t parser;
    bool is_done; /* the connection ends when everything is sent */

    /* The request. */
    struct sr_buf input;  /* not parsed yet: it waits until the request before is answered */
    uint64_t head_ns;     /* since when the head is arriving; 0: it is not */
    struct sr_buf target; /* path and query */
    struct sr_buf text;   /* of the headers */
    struct http1_header headers[HTTP1_HEADERS_MAX];
    size_t header_count;
    bool is_value;      /* the parser is in a value, and not in a name */
    struct sr_buf body; /* what the session has not taken yet */
    int32_t stream_id;  /* 0: the head is not complete */
    bool is_complete;   /* all of the request has come */

    /* Its answer. */
    bool keep_alive;
    bool has_chunks;    /* HTTP/1.1, which knows them */
    struct sr_buf head; /* as text, until it is complete */
    bool has_length;
    bool has_started; /* the head is on its way */
    bool response_complete;
};

/* An HTTP/1.1 client in front of the session of @connection. SR_LIMIT when memory is short. */
int rpc_http1_new(struct rpc_connection *connection, struct rpc_http1 **ret, struct sr_err *err);
void rpc_http1_free(struct rpc_http1 *http1); /* NULL is fine */
/* Move requests to the session and answers to the client, as long as less than @size bytes wait in
 * the stream. Returns 0 or nghttp2's error. *ret_more: there is more to move. */
int rpc_http1_exchange(struct rpc_http1 *http1, size_t size, bool *ret_more);
/* More has come from the client. */
void rpc_http1_receive(struct rpc_http1 *http1, const uint8_t *data, size_t size);
/* Whether more has come than can be used now: then the connection stops reading. */
bool rpc_http1_is_full(const struct rpc_http1 *http1);
/* Returns the reason phrase for a three-digit @status, or "". */
const char *rpc_http_reason(const char *status);

#endif
