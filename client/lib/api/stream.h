/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines streams, which outlive the RPCs that supply them. When an RPC ends, the stream delivers
 * its buffered messages and then requests the rest. Each RPC is a separate HTTP/2 stream, so flow
 * control throttles only the slow reader. A reader that pauses gives up its RPC.
 *
 *    RPC (a background call) ──► input ──one message at a time──► reader (a parked call)
 */
#ifndef SR_CLIENT_LIB_API_STREAM_H
#define SR_CLIENT_LIB_API_STREAM_H

#include "client/lib/api/kv.h"

struct stream_kind {
    size_t size; /* of the struct that begins with the stream */
    /* Sends the request for the undelivered remainder, with stream_on_end as its step. */
    void (*send_request)(struct strongroom_stream *stream, struct call *rpc);
    /* Handles the message @packed, and finishes @reader if there is something to deliver. Returns
     * false to keep the message for the next reader; this one has then finished or failed. */
    bool (*on_message)(struct strongroom_stream *stream, struct call *reader,
                       struct sr_bytes packed);
    /* Returns whether to send another request after @rpc has completed. */
    bool (*should_resume)(struct strongroom_stream *stream, const struct call *rpc);
};

struct strongroom_stream {
    const struct stream_kind *kind;
    struct strongroom *client;
    struct sr_arena arena; /* for the kind */
    uint64_t generation;   /* see struct call */
    uint64_t promotions;   /* that the client had followed when the stream began */
    uint32_t flags;
    const struct strongroom_caller *caller; /* in `caller_arena`, or NULL */
    struct sr_arena caller_arena;
    struct call *rpc;
    uint64_t login;     /* the login whose token the RPC used */
    unsigned idle_rpcs; /* consecutive RPCs without progress; the kind resets it */
    struct sr_buf input;
    size_t consumed_bytes;  /* of input */
    size_t unacked_bytes;   /* not yet returned to the flow-control window */
    struct sr_list readers; /* one at most */
    /* What readers get after the last message, unless it is OK. */
    enum strongroom_code end;
    int grpc_code;
    struct server_error error;
    int64_t end_revision;
    char message[CALL_MESSAGE_BYTES];
    char url[ADDRESS_URL_BYTES];
};

/* Make a stream for @call. NULL: the call has failed. */
void *stream_new(struct call *call, const struct stream_kind *kind);
/* Parks the held @call until there is a message to deliver. */
void stream_read(struct strongroom_stream *stream, struct call *call, call_step *then);
/* The completion step of each RPC. */
void stream_on_end(struct call *rpc);
/* Cancels the RPC and discards buffered input. The stream will send a new request. */
void stream_restart(struct strongroom_stream *stream);
/* Like stream_restart, but terminates the stream with @code. */
void stream_end(struct strongroom_stream *stream, enum strongroom_code code, const char *message);
/* Returns whether the stream is receiving from a healthy node. */
bool stream_is_live(const struct strongroom_stream *stream);
/* Cancels the reader and frees @stream (may be NULL). */
void stream_free(struct strongroom_stream *stream);

/* Make a stream as strongroom_range and strongroom_watch do. The first stream_read begins it.
 * NULL: @call has failed. */
typedef struct strongroom_stream *stream_maker(struct call *call, struct strongroom_bytes key,
                                               const struct strongroom_options *options);
/* The whole of a public call that creates a stream with @make, and waits for its beginning. Like
 * that call, it locks the mutex itself. */
enum strongroom_code stream_open(struct strongroom *client, stream_maker *make,
                                 struct strongroom_bytes key, struct strongroom_stream **ret_stream,
                                 const struct strongroom_options *options,
                                 const struct strongroom_result **ret);

#endif
