/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves a client's call with a series of subrequests, as etcd builds Lock and Election from
 * ranges, transactions, and watches. Subrequests pass through the entire pipeline with the client's
 * identity and token, so the same permissions and limits apply.
 *
 * Steps run from the event loop, never inside another call, because a step reuses or frees the call
 * that the responding handler would still be using. Steps can continue after the client has
 * disconnected, to undo their effects.
 *
 * For example, a Lock call whose client has gone must delete its key, or it would block the other
 * waiters. A service embeds the struct below, calls api_subrequest_start, and sends one subrequest
 * in each step, until a step responds to the client or fails its call.
 */
#ifndef SR_NODE_API_CORE_SUBREQUEST_H
#define SR_NODE_API_CORE_SUBREQUEST_H

#include "node/api/core/core.h"
#include "proto/identity.h"

struct api_subrequest;
typedef void api_subrequest_step(struct api_subrequest *subrequest);

/* Must be the first field of its owner's object, which is zeroed and later freed with sr_free. */
struct api_subrequest {
    struct api_stream stream; /* the client's call */
    /* False once the client's call has finished for any reason. stream.call is then invalid. */
    bool has_client;
    bool is_short_lived; /* finishes soon, so a shutdown waits for it; it gets no ticks */
    struct sr_api *api;
    /* In sr_api.subrequests, so that the loop can free an object that has no client when it
     * closes. */
    struct sr_list all;
    struct sr_list ready; /* in sr_api.ready_subrequests, while a step is due */
    api_subrequest_step *step;
    /* Runs when the client has disconnected, or its call has failed, and must eventually free the
     * object. It replaces the step from then on, unless run_to_completion is set, so it can run
     * again. If it is NULL, the loop frees the object instead. */
    api_subrequest_step *on_client_gone;
    api_subrequest_step *close; /* optional: frees the owner's resources */
    /* The step runs even if the client has gone, once the subrequest has finished. Set it for a
     * write whose outcome is needed to undo it, since canceling does not stop a proposed
     * command. */
    bool run_to_completion;
    /* The call moves much data. Responses then count toward the client's memory, instead of having
     * a fixed limit. With wants_tick, the step runs on each wakeup of the loop, so that sending
     * resumes as soon as there is space. Set this and is_short_lived before
     * api_subrequest_start. */
    bool is_transfer;
    /* The step runs on each tick while this is set. It is for waits that no response ends, such as
     * for space to send to the client. */
    bool wants_tick;
    /* For the following subrequests; each is 16 bytes, or NULL. The ID keeps a retried write from
     * being applied twice. The tag stands for the contents of a transaction, so that a retry
     * matches even if it cannot build the same one. */
    const uint8_t *request_id;
    const uint8_t *request_tag;
    /* Copies of the client's credentials, as in struct sr_call, because steps can outlive its
     * call. */
    char *actor;
    struct sr_buf client;
    uint64_t revocation_id;
    bool has_key;
    uint8_t key_fingerprint[SR_KEY_FINGERPRINT_BYTES];
    struct sr_buf attribution;
    char *token;                  /* a secret */
    struct sr_buf end_user_token; /* likewise, with its NUL; empty: there is none */

    /* The current subrequest. */
    struct sr_call call;
    bool in_flight;
    struct sr_buf request;  /* packed */
    struct sr_buf response; /* for a stream, each message is prefixed with its u32 size */
    /* Once it has finished. The code is OK after a success. The strings are in the arrays below. */
    struct sr_failure failure;
    char text[512];
    char detail[128];
};

/* Serves @call with @subrequest, and takes ownership of that. @step runs in a later iteration. */
void api_subrequest_start(struct sr_api *api, struct api_subrequest *subrequest,
                          struct sr_call *call, api_subrequest_step *step);
/* Sends a subrequest; none may be in flight, because all use the one embedded call. @step runs on
 * its response or stream messages. */
void api_subrequest_send(struct api_subrequest *subrequest, enum sr_method_id method,
                         const ProtobufCMessage *request, api_subrequest_step *step);
/* Returns the response, to be freed with protobuf_c_message_free_unpacked. NULL: the subrequest has
 * failed, and so has the client's call. Do not use @subrequest after that. */
void *api_subrequest_response(struct api_subrequest *subrequest,
                              const ProtobufCMessageDescriptor *descriptor);
/* Like api_subrequest_response, for the next message of a stream. NULL: none is available. */
void *api_subrequest_next_message(struct api_subrequest *subrequest,
                                  const ProtobufCMessageDescriptor *descriptor);
/* Cancels the subrequest that is in flight, if any. A watch does not finish by itself, so it must
 * be canceled before the next subrequest is sent. */
void api_subrequest_cancel(struct api_subrequest *subrequest);

/* Responds to the client. The next iteration frees the object, without on_client_gone, which would
 * undo the successful call. The client must still be there (has_client). */
void api_subrequest_reply(struct api_subrequest *subrequest, int64_t revision,
                          const ProtobufCMessage *response);
/* These fail the client's call. The first two are like sr_call_fail and
 * sr_call_fail_api. The third uses the subrequest's error, and UNKNOWN unless its code is
 * UNAVAILABLE, which clients retry. The cleanup is then the same as after a disconnect, so that a
 * failed call is undone too. */
void api_subrequest_fail(struct api_subrequest *subrequest, enum sr_api_error error,
                         const char *text);
void api_subrequest_fail_api(struct api_subrequest *subrequest, enum sr_api_error error);
void api_subrequest_propagate_error(struct api_subrequest *subrequest);
/* The same, with the subrequest's own code. It is for a service that need not match etcd's codes,
 * such as the transfer of a blob. */
void api_subrequest_forward_error(struct api_subrequest *subrequest);
/* Frees an object that has no client. The client's call would otherwise point to freed memory. Only
 * its steps and on_client_gone may call this. */
void api_subrequest_free(struct api_subrequest *subrequest);

#endif
