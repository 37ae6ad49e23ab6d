/* SPDX-License-Identifier: Apache-2.0
 *
 * A stream outlives the requests that feed it. When one ends, the stream first gives out what has
 * arrived, and then asks for the rest. Each request is an HTTP/2 stream of its own, so flow control
 * holds the server back for one slow reader alone.
 *
 *   feed (a chore) ──► input ──a message at a time──► reader (a parked call)
 */
#ifndef SR_CLIENT_LIB_API_STREAM_H
#define SR_CLIENT_LIB_API_STREAM_H

#include "client/lib/api/kv.h"

struct stream_kind {
    size_t size; /* of the struct that begins with the stream */
    /* Send the request for what has not been taken yet, with stream_on_end as its step. */
    void (*send_request)(struct strongroom_stream *stream, struct call *rpc);
    /* Look at the message @packed, and finish @reader if it is worth telling. False: keep the
     * message for the next reader; this one is finished or has failed. */
    bool (*on_message)(struct strongroom_stream *stream, struct call *reader,
                       struct sr_bytes packed);
    /* Whether to ask again after @rpc has ended. */
    bool (*should_resume)(struct strongroom_stream *stream, const struct call *rpc);
};

struct strongroom_stream {
    const struct stream_kind *kind;
    struct strongroom *client;
    struct sr_arena arena; /* for the kind */
    uint64_t generation;   /* as of a call */
    uint32_t flags;
    struct call *rpc;
    uint64_t login;     /* that of the feed */
    unsigned idle_rpcs; /* in a row that brought nothing; the kind resets it */
    struct sr_buf input;
    size_t consumed_bytes;  /* of input */
    size_t unacked_bytes;   /* the server has not got back this much of its window */
    struct sr_list readers; /* one at most */
    /* What readers get after the last message, unless it is OK. */
    enum strongroom_code end;
    int grpc_code;
    int64_t end_revision;
    char message[CALL_MESSAGE_BYTES];
    char url[CALL_URL_BYTES];
};

/* Make a stream for @call. NULL: the call has failed. */
void *stream_new(struct call *call, const struct stream_kind *kind);
/* Park the held @call until the next message that is worth telling. */
void stream_read(struct strongroom_stream *stream, struct call *call, call_step *then);
/* The step of each feed. */
void stream_on_end(struct call *rpc);
/* Drop the feed and all that has arrived. The stream will ask again. */
void stream_restart(struct strongroom_stream *stream);
/* Do the same, but end the stream. */
void stream_end(struct strongroom_stream *stream, enum strongroom_code code, const char *message);
/* Whether a healthy node feeds it. */
bool stream_is_live(const struct strongroom_stream *stream);
/* Cancel its reader, and free it. NULL is fine. */
void stream_free(struct strongroom_stream *stream);

/* Make a stream as strongroom_range and strongroom_watch do. The first stream_read begins it.
 * NULL: @call has failed. */
typedef struct strongroom_stream *stream_maker(struct call *call, struct strongroom_bytes key,
                                               const struct strongroom_options *options);
stream_maker range_new;
stream_maker watch_new;
/* The same for a watch of what happens after @revision. */
struct strongroom_stream *watch_after(struct call *call, struct strongroom_bytes key,
                                      uint32_t flags, int64_t revision);

#endif
