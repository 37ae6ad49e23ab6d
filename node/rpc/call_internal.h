/* SPDX-License-Identifier: Apache-2.0
 *
 * A call as node/rpc sees it: its state, its request, its answer and the memory that they take. A
 * service sees only the struct sr_call at its beginning.
 */
#ifndef SR_NODE_RPC_CALL_INTERNAL_H
#define SR_NODE_RPC_CALL_INTERNAL_H

#include "base/json_reader.h"
#include "node/rpc/grpc.h"
#include "node/rpc/rpc.h"
#include "proto/gateway.h"

struct rpc_connection;

/* ---- A call ----
 *
 *   HEADERS ─► BODY ─► (READY ─►) HANDED ─► ANSWERED ─► freed when nghttp2 closes the stream
 *      └────────┴─────────┴── refused or expired ─►┘
 */
enum rpc_call_state {
    RPC_CALL_HEADERS, /* its header block is arriving */
    RPC_CALL_BODY,    /* its message is arriving */
    RPC_CALL_READY,   /* complete; waits for answers to leave, for memory, or for the turn's end */
    RPC_CALL_DISPATCHED, /* the service has it */
    RPC_CALL_RESPONDED,  /* its answer is complete; nghttp2 may still be sending it */
};

enum rpc_method { RPC_OTHER_METHOD, RPC_GET, RPC_HEAD, RPC_POST, RPC_OPTIONS };

#define RPC_NO_SLOT SIZE_MAX
/* The first window of each stream, as HTTP/2 sets it. */
#define RPC_STREAM_WINDOW_BYTES ((size_t)65535)

struct rpc_call {
    struct sr_call call;
    struct rpc_connection *connection;
    struct rpc_call *previous; /* in the connection's list, the oldest first */
    struct rpc_call *next;     /* in that list, or in the loop's list of free calls */
    int32_t stream_id;
    enum rpc_call_state state;
    size_t deadline_slot; /* in the loop's heap, or RPC_NO_SLOT */

    /* What its headers said. */
    size_t header_bytes;
    enum rpc_method method;
    bool has_method;
    bool has_path;
    bool malformed; /* a pseudo-header twice */
    bool timeout_malformed;
    bool request_id_malformed;
    uint64_t timeout_ns;   /* UINT64_MAX: none */
    size_t content_length; /* SIZE_MAX: not told */
    struct sr_buf path;    /* with a 0 at the end */
    struct sr_buf content_type;
    struct sr_buf encoding; /* grpc-encoding */
    struct sr_buf token;    /* with a 0 at the end; wiped after use */
    bool has_token;         /* from the metadata token, which wins over authorization */

    bool is_web;                          /* the client speaks no gRPC (web_request.c) */
    const struct sr_gateway_method *json; /* what it calls; NULL: nothing, it wants a page */
    struct sr_json_scan scan;      /* of the value that is arriving, if it may send several */
    struct rpc_download *download; /* of an answer that is too large to be made at once */

    /* The request. */
    uint8_t prefix[GRPC_PREFIX_BYTES];
    bool has_prefix; /* all of it has come and is checked */
    size_t prefix_size;
    size_t body_expected;
    struct sr_buf body;

    /* Of a client that may send several messages (stream_request.c). They gather in body, each with
     * its prefix. */
    bool is_stream;
    bool is_paused;           /* the service cannot take the first message of body now */
    bool is_delivering;       /* the service is called */
    bool half_closed;         /* the client has sent its last message, ... */
    bool half_close_reported; /* ... and the service knows */
    uint64_t partial_ns; /* since when the message at the end of body is incomplete; 0: it is not */

    /* See budget.c. */
    uint64_t transfer_started_ns; /* since when its message may come, or its answer may go */
    uint64_t received_before;     /* received_bytes of the connection at transfer_started_ns */
    bool unadmitted;              /* the rest of its window waits for room */
    size_t call_bytes;            /* of the call itself (budget_calls.c) */
    size_t large_bytes;    /* size of a message beyond the first window, until it is answered */
    size_t arriving_bytes; /* size of the message before the service has it */
    size_t served_bytes;   /* the same while the service has it */
    size_t read_bytes;     /* instead of served_bytes after rpc_call_read */
    size_t response_bytes; /* of the answer, gathered or not taken yet */

    /* The answer. */
    struct sr_buf reply;
    size_t reply_offset; /* how much nghttp2 has fetched, with the prefix */
    size_t reply_left;   /* how much it still has to fetch */
    /* Of a stream (stream_response.c): messages are in reply, each with its prefix. */
    bool streams;               /* its headers have been sent */
    bool wants_space;           /* a message was refused: kick the service when there is room */
    enum sr_grpc_code end_code; /* once it is answered */
    struct sr_buf end_text;     /* as it is sent; empty: none */
};

struct rpc_call *rpc_call_new(struct rpc_connection *connection, int32_t stream_id);
/* Remove the call and keep its memory for the next one. When the service has it, on_cancel comes
 * first. */
void rpc_call_free(struct rpc_call *call);
/* Free the memory of a call that is on no list any more. */
void rpc_call_destroy(struct rpc_call *call);
/* Make the call ANSWERED and free what it holds for its request. Returns the state it was in. */
enum rpc_call_state rpc_call_finish(struct rpc_call *call);
/* Answer with an error that is not the service's own. If the service has the call, on_cancel comes
 * first. */
void rpc_call_reject(struct rpc_call *call, enum sr_grpc_code code, const char *text);
/* The grpc-timeout has passed. */
void rpc_call_expire(struct rpc_call *call);

#endif
