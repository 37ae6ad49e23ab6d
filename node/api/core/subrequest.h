/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves a client's call with a series of subrequests, as etcd builds Lock and Election from
 * ranges, transactions, and watches. Subrequests pass through the entire pipeline with the client's
 * identity and token, so the same permissions and limits apply.
 *
 * Steps run from the event loop, never inside another call. They can continue after the client has
 * disconnected, to undo their effects.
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
    bool has_client;
    bool is_short_lived; /* finishes soon, so a shutdown waits for it */
    struct sr_api *api;
    struct sr_list all;   /* in sr_api.subrequests */
    struct sr_list ready; /* in sr_api.ready_subrequests, while a step is due */
    api_subrequest_step *step;
    /* Runs when the client has disconnected. If NULL, the object is freed. */
    api_subrequest_step *on_client_gone;
    api_subrequest_step *close; /* optional: frees the owner's resources */
    bool run_to_completion;     /* step runs even if the client has disconnected */
    /* It moves much data: responses count as the client's, and wants_tick includes wakeups. */
    bool is_transfer;
    bool wants_tick;            /* step runs on the next tick */
    const uint8_t *request_id;  /* 16 bytes, for the following subrequests; or NULL */
    const uint8_t *request_tag; /* likewise */
    char *actor;
    struct sr_buf client;
    uint64_t revocation_id;
    bool has_key;
    uint8_t key_fingerprint[SR_KEY_FINGERPRINT_BYTES];
    struct sr_buf attribution;
    char *token; /* a secret */

    /* The current subrequest. */
    struct sr_call call;
    bool in_flight;
    struct sr_buf request;  /* packed */
    struct sr_buf response; /* for a stream, each message is prefixed with its u32 size */
    enum sr_grpc_code code; /* once it has finished */
    char text[512];
};

/* Serves @call with @subrequest, starting with @step. */
void api_subrequest_start(struct sr_api *api, struct api_subrequest *subrequest,
                          struct sr_call *call, api_subrequest_step *step);
/* Sends a subrequest; none may be in flight. @step runs on its response or stream messages. */
void api_subrequest_send(struct api_subrequest *subrequest, const char *path,
                         const ProtobufCMessage *request, api_subrequest_step *step);
/* Returns the response, to be freed with protobuf_c_message_free_unpacked. NULL: the subrequest has
 * failed, and so has the client's call. Do not use @subrequest after that. */
void *api_subrequest_response(struct api_subrequest *subrequest,
                              const ProtobufCMessageDescriptor *descriptor);
/* Like api_subrequest_response, for the next message of a stream. NULL: none is available. */
void *api_subrequest_next_message(struct api_subrequest *subrequest,
                                  const ProtobufCMessageDescriptor *descriptor);
/* Cancels the subrequest that is in flight, if any. */
void api_subrequest_cancel(struct api_subrequest *subrequest);

/* Responds to the client. The next iteration frees the object, without on_client_gone. */
void api_subrequest_reply(struct api_subrequest *subrequest, int64_t revision,
                          const ProtobufCMessage *response);
/* Fail the client's call with UNKNOWN and @text (as in etcd), @error, or the subrequest's error. */
void api_subrequest_fail(struct api_subrequest *subrequest, const char *text);
void api_subrequest_fail_api(struct api_subrequest *subrequest, enum sr_api_error error);
void api_subrequest_propagate_error(struct api_subrequest *subrequest);
/* The same, with the subrequest's own code. */
void api_subrequest_forward_error(struct api_subrequest *subrequest);
/* Frees an object that has no client. Only its steps may call this. */
void api_subrequest_free(struct api_subrequest *subrequest);

#endif
