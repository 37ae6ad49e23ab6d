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
#ifndef SR_NODE_API_ERRAND_H
#define SR_NODE_API_ERRAND_H

#include "node/api/internal.h"

struct service_errand;
typedef void service_errand_step(struct service_errand *errand);

/* Its owner puts this first into an object of its own, which starts as zeros and is released with
 * sr_free. */
struct service_errand {
    struct service_stream stream; /* the client's call */
    bool has_client;
    bool is_brief; /* it ends soon by itself: a node that stops waits for it */
    struct sr_service *service;
    struct sr_list all;   /* in service.errands */
    struct sr_list ready; /* in service.ready_errands, when there is something to do */
    service_errand_step *step;
    /* The client is gone: go on, or end the errand. NULL: just end it. */
    service_errand_step *leave;
    service_errand_step *close; /* free what the owner has in it; NULL: nothing */
    bool finishes;   /* `step` gets the answer of our own call even when the client is gone */
    bool wants_tick; /* `step` runs with the next tick */
    char *actor;
    struct sr_buf client;
    char *token; /* a secret */

    /* Our own call. */
    struct sr_call call;
    bool is_asking;         /* it has not ended */
    struct sr_buf request;  /* packed */
    struct sr_buf response;   /* of a stream: each message with its size, u32, before it */
    enum sr_grpc_code code; /* once it has ended */
    char text[512];
};

/* Serve @call with @errand. @step is the first one. */
void service_errand_begin(struct sr_service *service, struct service_errand *errand,
                          struct sr_call *call, service_errand_step *step);
/* Make a call. @step runs when it is answered, or when there are messages of a stream. The call
 * before this one must have ended. */
void service_errand_ask(struct service_errand *errand, const char *path,
                        const ProtobufCMessage *request, service_errand_step *step);
/* The answer of the call: unpacked, to be released with protobuf_c_message_free_unpacked. NULL: it
 * failed, and so has the errand. Do not use that any more. */
void *service_errand_answer(struct service_errand *errand,
                            const ProtobufCMessageDescriptor *descriptor);
/* The next message of a stream, likewise. NULL: there is none now. */
void *service_errand_message(struct service_errand *errand,
                             const ProtobufCMessageDescriptor *descriptor);
/* End our own call before it ends by itself. */
void service_errand_stop_asking(struct service_errand *errand);

/* Answer the client. Then the errand ends, without `leave`. */
void service_errand_reply(struct service_errand *errand, int64_t revision,
                          const ProtobufCMessage *response);
/* Answer with an error: UNKNOWN and @text, as in etcd, or what our own call has ended with. From
 * then on the client is gone. */
void service_errand_fail(struct service_errand *errand, const char *text);
void service_errand_fail_api(struct service_errand *errand, enum sr_api_error error);
void service_errand_fail_as_asked(struct service_errand *errand);
/* Free an errand whose client is gone. Only for its steps. */
void service_errand_end(struct service_errand *errand);

#endif
