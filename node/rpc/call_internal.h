/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines a call as node/rpc sees it: its state, request, response, and memory accounting. A
 * service sees only the embedded struct sr_call.
 */
#ifndef SR_NODE_RPC_CALL_INTERNAL_H
#define SR_NODE_RPC_CALL_INTERNAL_H

#include "base/json/reader.h"
#include "node/rpc/grpc.h"
#include "node/rpc/rpc.h"
#include "proto/gateway.h"

struct rpc_connection;

/* The states of a call:
 *
 *    HEADERS ─► BODY ─► (READY ─►) DISPATCHED ─► RESPONDED ─► freed when the stream closes
 *       └────────┴─────────┴── rejected or expired ─►┘ */
enum rpc_call_state {
    RPC_CALL_HEADERS,    /* receiving headers */
    RPC_CALL_BODY,       /* receiving the message */
    RPC_CALL_READY,      /* received; waiting for memory or for the end of the iteration */
    RPC_CALL_DISPATCHED, /* owned by the service */
    RPC_CALL_RESPONDED,  /* the response is complete, but may not be sent yet */
};

enum rpc_method { RPC_OTHER_METHOD, RPC_GET, RPC_HEAD, RPC_PUT, RPC_DELETE, RPC_POST };

#define RPC_NO_SLOT SIZE_MAX
/* The initial window of a stream, as HTTP/2 defines it. */
#define RPC_STREAM_WINDOW_BYTES ((size_t)65535)

struct rpc_call {
    struct sr_call call;
    struct rpc_connection *connection;
    struct rpc_call *previous; /* in the connection's list, oldest first */
    struct rpc_call *next;     /* in that list, or in the loop's list of free calls */
    int32_t stream_id;
    enum rpc_call_state state;
    size_t deadline_slot; /* in the loop's heap, or RPC_NO_SLOT */

    /* From the request headers. */
    size_t header_bytes;
    enum rpc_method method;
    bool has_method;
    bool has_path;
    bool malformed; /* a repeated pseudo-header, or an invalid path */
    bool timeout_malformed;
    bool request_id_malformed;
    bool strict_malformed;
    bool has_ignored_metadata; /* such as a misspelled request ID, which strict mode rejects */
    bool number_malformed;
    bool attribution_malformed;
    bool has_origin; /* browsers add it to every POST (Fetch Standard, "Origin header") */
    struct sr_buf transfer_headers; /* transfer.c, console.c: NUL-terminated names and values */
    struct sr_buf attribution;
    uint64_t timeout_ns;   /* UINT64_MAX: none */
    size_t content_length; /* SIZE_MAX: unknown */
    struct sr_buf path;    /* NUL-terminated */
    struct sr_buf content_type;
    struct sr_buf encoding;       /* grpc-encoding */
    struct sr_buf token;          /* NUL-terminated; wiped after use */
    struct sr_buf end_user_token; /* likewise */
    bool has_token;               /* the metadata token takes precedence over authorization */

    bool is_web;                   /* not gRPC (web.c) */
    const struct sr_method *json;  /* the gateway method; NULL for a page */
    struct sr_json_scan scan;      /* the partial JSON value of a streaming request */
    struct rpc_download *download; /* a large response that is converted incrementally */

    /* The request. */
    uint8_t prefix[GRPC_PREFIX_BYTES];
    bool has_prefix; /* the prefix is complete and validated */
    size_t prefix_size;
    size_t body_expected;
    struct sr_buf body;

    /* For streaming requests. Messages are buffered in body, with their
     * prefixes. */
    bool is_stream;
    bool is_paused;           /* the service cannot accept the next message yet */
    bool is_delivering;       /* inside the handler */
    bool half_closed;         /* the client has sent its last message */
    bool half_close_reported; /* on_half_close was called */
    uint64_t partial_ns;      /* when the incomplete last message started; 0 if none */

    /* See budget.c. */
    struct sr_rpc_account *account; /* may be NULL */
    uint64_t transfer_started_ns;   /* start of the rate measurement */
    uint64_t received_before;       /* received_bytes of the connection at transfer_started_ns */
    bool awaits_chunk;              /* the service waits for the body of an upload (transfer.c) */
    bool unadmitted;                /* waiting for the rest of its window */
    bool is_discarding;             /* the response is sent, but the body is still arriving */
    size_t call_bytes;              /* the call itself */
    size_t large_bytes;     /* a message larger than the initial window, until the response */
    size_t arriving_bytes;  /* the message before dispatch */
    size_t served_bytes;    /* the message after dispatch */
    size_t read_bytes;      /* instead of served_bytes after rpc_call_read */
    size_t response_bytes;  /* the response being built or sent */
    struct sr_quota *quota; /* that counts those bytes too; may be NULL */

    /* The response. */
    /* Static content that is sent instead of reply. With copies, anonymous clients could use up the
     * memory budget for responses. */
    struct sr_bytes file;
    const char *security_policy; /* of a console page, while its headers are submitted */
    struct sr_buf reply;
    size_t reply_offset; /* bytes fetched by nghttp2, including the prefix */
    size_t reply_left;   /* bytes not yet fetched */
    /* For streaming responses. Messages are buffered in reply, with their
     * prefixes. */
    bool streams;               /* the response headers have been submitted */
    bool wants_space;           /* a send failed: wake the service when there is space */
    enum sr_grpc_code end_code; /* valid in RESPONDED */
    struct sr_buf end_text;     /* grpc-message; may be empty */
    struct sr_buf end_details;  /* grpc-status-details-bin; may be empty */
};

struct rpc_call *rpc_call_new(struct rpc_connection *connection, int32_t stream_id);
/* Removes the call and keeps its memory for reuse. Calls on_cancel first if it is dispatched. */
void rpc_call_free(struct rpc_call *call);
/* Frees the request headers of a call that has responded, and that the service has never seen. */
void rpc_call_free_headers(struct rpc_call *call);
/* Frees a call that is on no list. */
void rpc_call_destroy(struct rpc_call *call);
/* Moves the call to RESPONDED and releases its request. Returns the previous state. */
enum rpc_call_state rpc_call_finish(struct rpc_call *call);
/* Responds with a transport error. Calls on_cancel first if the call is dispatched. @text is as for
 * sr_failure_of. */
void rpc_call_reject(struct rpc_call *call, enum sr_api_error error, const char *text);
/* Fails a call whose grpc-timeout has expired. */
void rpc_call_expire(struct rpc_call *call);

#endif
