/* SPDX-License-Identifier: Apache-2.0
 *
 * A call as a service sees it: a path, a message, who asks, and ways to answer. What carries it is
 * behind a table of operations: gRPC over HTTP/2 (response.c) is one.
 *
 * All of it is for the loop that owns the call's connection.
 */
#ifndef SR_NODE_RPC_CALL_H
#define SR_NODE_RPC_CALL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "proto/api_error.h"

struct sr_call;

/* See the functions below. */
struct sr_call_operations {
    void (*reply)(struct sr_call *call, struct sr_buf *message);
    bool (*send)(struct sr_call *call, struct sr_buf *message);
    void (*end)(struct sr_call *call);
    void (*reject)(struct sr_call *call, enum sr_grpc_code code, const char *text);
    bool (*read)(struct sr_call *call);
    bool (*reserve)(struct sr_call *call, size_t size);
    void (*resume)(struct sr_call *call);
    bool (*has_space)(struct sr_call *call);
};

struct sr_call {
    const struct sr_call_operations *operations;
    const char *path; /* "/etcdserverpb.KV/Put" */
    /* Of the one request, and valid until the call is answered. Of a call that sends several
     * messages: the one that is handed over now, and valid until the handler returns. */
    struct sr_bytes message;
    const char *actor;    /* the identity in the client's certificate */
    const char *token;    /* metadata token or authorization, a secret; "" when there is none */
    uint64_t started_ns;  /* monotonic */
    uint64_t deadline_ns; /* monotonic; UINT64_MAX when the client set none */
    bool has_leader;      /* metadata hasleader: true */
    bool has_api_3_6;     /* metadata client-api-version: 3.6 or later */
    bool has_request_id;  /* metadata strongroom-request-id: 32 hex digits, or a UUID */
    bool has_request_tag; /* metadata strongroom-request-tag, of the same form */
    uint8_t request_id[16];
    uint8_t request_tag[16];
    struct sr_bytes client; /* size u8 and serial number of its certificate, then its address */
    bool is_anonymous;      /* the client presented no certificate, and actor is "" */
    /* If is_anonymous: the service sets it after a valid password or token. Until then, the
     * connection has only a guest's slot (node/net/handshakes.h). */
    bool *has_logged_in;
    bool is_secret; /* set by the service: the request has a password, and its memory is wiped */
    void *state;    /* the service's own; NULL at first */
    void *stream;   /* likewise, for calls with several messages */

    /* The service's own, for its audit. It hears of an error before the client does. */
    void (*on_fail)(void *arg, const struct sr_call *call, enum sr_grpc_code code,
                    const char *text);
    void *on_fail_arg;
    bool is_recorded;
};

/* ---- Ends: exactly one of them, unless on_cancel came ---- */

/* Answer OK with one message, the only one; @message is copied or taken over (it is empty
 * afterwards). */
static inline void sr_call_reply(struct sr_call *call, struct sr_buf *message)
{
    call->operations->reply(call, message);
}

/* End a stream of messages, of which there may have been none, with OK. */
static inline void sr_call_end(struct sr_call *call)
{
    call->operations->end(call);
}

/* Answer with an error, or end a stream with one. @text is percent-encoded as needed. */
static inline void sr_call_fail(struct sr_call *call, enum sr_grpc_code code, const char *text)
{
    if (call->on_fail != NULL) {
        call->on_fail(call->on_fail_arg, call, code, text);
    }
    call->operations->reject(call, code, text);
}

static inline void sr_call_fail_api(struct sr_call *call, enum sr_api_error error)
{
    /* etcd's Go client tries another endpoint only for the code that its own release returns. */
    bool has_new_code = error == SR_API_NOT_FOR_LEARNER && call->has_api_3_6;
    sr_call_fail(call, has_new_code ? SR_GRPC_FAILED_PRECONDITION : sr_api_error_code(error),
                 sr_api_error_text(error));
}

/* ---- Meanwhile ---- */

/* Send @message as one of a stream, and go on. False: more than SR_STREAM_BYTES_WAITING_MAX of the
 * stream wait for the client to take them, or all answers together are too many. Then @message
 * stays the caller's; try again when on_kick comes (rpc.h), or a little later. Otherwise it is
 * copied, and empty afterwards. */
static inline bool sr_call_send(struct sr_call *call, struct sr_buf *message)
{
    return call->operations->send(call, message);
}

/* Whether sr_call_send would take a message now, however large it is. If not, on_kick comes as
 * after sr_call_send. To be asked before work is done for a message. */
static inline bool sr_call_has_space(struct sr_call *call)
{
    return call->operations->has_space(call);
}

/* @call is a read, and may take long: its message counts apart from those of writes, which do not
 * wait for it. False when reads hold too much already: the call is to be refused. */
static inline bool sr_call_read(struct sr_call *call)
{
    return call->operations->read(call);
}

/* What the service has gathered for the answer of @call so far: it counts as an answer that waits.
 * False when all answers together would take more than SR_BUDGET_RESPONSES: then give it up, and
 * try again a little later. To be asked for answers that may be large, 64 KiB and more. */
static inline bool sr_call_reserve(struct sr_call *call, size_t size)
{
    return call->operations->reserve(call, size);
}

/* The service can take a message again that it has refused (struct sr_rpc_handler, on_message).
 * Messages may come before this returns. Not to be called while a message is handed over. */
static inline void sr_call_resume(struct sr_call *call)
{
    call->operations->resume(call);
}

#endif
