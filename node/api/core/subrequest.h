/* SPDX-License-Identifier: Apache-2.0
 *
 * A client's call that is served by calls of our own, as etcd's Lock and Election are made of
 * ranges, transactions and watches. These take the way of all calls, with the client's name and
 * token: so every check, right and limit is the same.
 *
 *   begin ──► step: ask ──answer──► step: ask ──answer──► ... ──► reply or fail
 *
 * A step runs in a turn of the loop of its own, never inside another call. When the client is gone,
 * an errand can go on for a while, to take back what it did.
 */
#ifndef SR_NODE_API_CORE_SUBREQUEST_H
#define SR_NODE_API_CORE_SUBREQUEST_H

#include "node/api/core/core.h"

struct api_subrequest;
typedef void api_subrequest_step(struct api_subrequest *subrequest);

/* Its owner puts this first into an object of its own, which starts as zeros and is released with
 * sr_free. */
struct api_subrequest {
    struct api_stream stream; /* the client's call */
    bool has_client;
    bool is_short_lived; /* it ends soon by itself: a node that stops waits for it */
    struct sr_api *api;
    struct sr_list all;   /* in service.errands */
    struct sr_list ready; /* in service.ready_errands, when there is something to do */
    api_subrequest_step *step;
    /* The client is gone: go on, or end the errand. NULL: just end it. */
    api_subrequest_step *on_client_gone;
    api_subrequest_step *close; /* free what the owner has in it; NULL: nothing */
    bool
        run_to_completion; /* `step` gets the answer of our own call even when the client is gone */
    bool wants_tick;       /* `step` runs with the next tick */
    char *actor;
    struct sr_buf client;
    char *token; /* a secret */

    /* Our own call. */
    struct sr_call call;
    bool in_flight;         /* it has not ended */
    struct sr_buf request;  /* packed */
    struct sr_buf response; /* of a stream: each message with its size, u32, before it */
    enum sr_grpc_code code; /* once it has ended */
    char text[512];
};

/* Serve @call with @subrequest. @step is the first one. */
void api_subrequest_start(struct sr_api *api, struct api_subrequest *subrequest,
                          struct sr_call *call, api_subrequest_step *step);
/* Make a call. @step runs when it is answered, or when there are messages of a stream. The call
 * before this one must have ended. */
void api_subrequest_send(struct api_subrequest *subrequest, const char *path,
                         const ProtobufCMessage *request, api_subrequest_step *step);
/* The answer of the call: unpacked, to be released with protobuf_c_message_free_unpacked. NULL: it
 * failed, and so has the errand. Do not use that any more. */
void *api_subrequest_response(struct api_subrequest *subrequest,
                              const ProtobufCMessageDescriptor *descriptor);
/* The next message of a stream, likewise. NULL: there is none now. */
void *api_subrequest_next_message(struct api_subrequest *subrequest,
                                  const ProtobufCMessageDescriptor *descriptor);
/* End our own call before it ends by itself. */
void api_subrequest_cancel(struct api_subrequest *subrequest);

/* Answer the client. Then the errand ends, without `leave`. */
void api_subrequest_reply(struct api_subrequest *subrequest, int64_t revision,
                          const ProtobufCMessage *response);
/* Answer with an error: UNKNOWN and @text, as in etcd, or what our own call has ended with. From
 * then on the client is gone. */
void api_subrequest_fail(struct api_subrequest *subrequest, const char *text);
void api_subrequest_fail_api(struct api_subrequest *subrequest, enum sr_api_error error);
void api_subrequest_propagate_error(struct api_subrequest *subrequest);
/* Free an errand whose client is gone. Only for its steps. */
void api_subrequest_free(struct api_subrequest *subrequest);

#endif
