/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines a call as a service sees it: a path, a message, the caller's identity, and the ways to
 * respond. The transport is hidden behind a table of operations.
 *
 * Use a call only on the loop that owns its connection.
 */
#ifndef SR_NODE_RPC_CALL_H
#define SR_NODE_RPC_CALL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/quota.h"
#include "node/rpc/stages.h"
#include "proto/failure.h"
#include "proto/limits.h"

struct sr_call;

/* A plain HTTP transfer of a blob, whose method is SR_METHOD_BLOB_HTTP. An upload or a delete ends
 * with sr_call_reply and a response that has only a header. A download sends its bytes with
 * sr_call_send, and ends with sr_call_end. */
struct sr_http {
    enum { SR_HTTP_DOWNLOAD, SR_HTTP_UPLOAD, SR_HTTP_DELETION } kind;
    struct sr_buf key;
    int64_t revision;
    /* Of an upload, as the client has stated them. */
    int64_t size; /* in bytes; 0: unknown */
    struct sr_bytes media_type;
    /* What an upload or a delete requires of the record. Set is_unmet before failing because of it.
     */
    enum { SR_HTTP_ALWAYS, SR_HTTP_IF_ABSENT, SR_HTTP_IF_PRESENT, SR_HTTP_IF_EQUAL } condition;
    char descriptor[128]; /* for IF_EQUAL; it ends with the digest */
    bool is_unmet;
    /* Moves the next chunk of an upload to the empty @out, which stays so after the last. False:
     * retry in on_wake. */
    bool (*receive)(struct sr_call *call, struct sr_buf *out);
    /* Describes the blob before a download, and sets the fields below to the bytes to send. */
    void (*describe)(struct sr_call *call, int64_t size, const uint8_t digest[32],
                     const char *media_type);
    int64_t offset;
    int64_t length;
};

/* See the functions below. */
struct sr_call_operations {
    void (*reply)(struct sr_call *call, struct sr_buf *message);
    bool (*send)(struct sr_call *call, struct sr_buf *message);
    void (*end)(struct sr_call *call);
    void (*reject)(struct sr_call *call, const struct sr_failure *failure);
    bool (*read)(struct sr_call *call);
    bool (*reserve)(struct sr_call *call, size_t size);
    void (*resume)(struct sr_call *call);
    bool (*has_space)(struct sr_call *call);
    /* Only in a table that the service has put in front of the transport's: the call is canceled.
     */
    void (*cancel)(struct sr_call *call);
};

/* What the service notes about the identity tokens of one connection. */
struct sr_connection_tokens {
    uint64_t debt_ms; /* limits the rate of invalid ones */
    /* The identity whose token has set has_logged_in, and which so holds the slot; or "". */
    char holder[SR_TOKEN_IDENTITY_BYTES_MAX + 1];
};

struct sr_call {
    const struct sr_call_operations *operations;
    const char *path; /* "/etcdserverpb.KV/Put" */
    /* The request, valid until the response is sent. For a streaming request: the current message,
     * valid until the handler returns. */
    struct sr_bytes message;
    const char *actor;          /* the identity in the client's certificate */
    const char *token;          /* secret, from the metadata token or authorization; or "" */
    const char *end_user_token; /* secret, from strongroom-end-user-token; or NULL */
    uint64_t started_ns;        /* monotonic */
    uint64_t deadline_ns;       /* monotonic; UINT64_MAX when the client set none */
    struct sr_http *http;       /* NULL unless it is such a transfer */
    bool has_leader;            /* metadata hasleader: true */
    bool is_json;               /* it came through the JSON gateway */
    bool is_console;      /* and on the console port, which restricts its methods and callers */
    bool has_api_3_6;     /* metadata client-api-version: 3.6 or later */
    bool has_request_id;  /* metadata strongroom-request-id: 32 hex digits, or a UUID */
    bool has_request_tag; /* metadata strongroom-request-tag, of the same form */
    bool cancels_request; /* metadata strongroom-request-cancel; implies has_request_id */
    bool reads_retained;  /* metadata strongroom-retained */
    bool is_strict;       /* metadata strongroom-strict: true */
    uint64_t cluster_id;  /* metadata strongroom-cluster-id; 0: any */
    uint64_t page_bytes;  /* metadata strongroom-page-bytes; 0: no limit */
    uint8_t request_id[16];
    uint8_t request_tag[16];
    struct sr_bytes client; /* serial number length (u8), certificate serial number, address */
    uint64_t revocation_id; /* of the certificate (node/net/tls_revoked.h); 0: none */
    const uint8_t *key_fingerprint; /* of the certificate (proto/identity.h); NULL: none */
    struct sr_bytes attribution;    /* packed, from the metadata (proto/attribution.h) */
    /* If is_anonymous, the service sets this after a valid password or token. Until then, the
     * connection counts as a pending handshake (node/net/handshakes.h). */
    bool *has_logged_in;
    bool is_anonymous;  /* the client presented no certificate, and actor is "" */
    bool is_secret;     /* set by the service: the request contains a password and is wiped */
    bool is_subrequest; /* the service itself has made it, on behalf of a client */
    void *state;        /* owned by the service; initially NULL */
    void *stream;       /* likewise, for streaming calls */

    /* Set by the service once it has examined an identity token. sr_call_release frees them. */
    struct api_call_tokens *tokens;
    void (*free_tokens)(struct api_call_tokens *tokens);
    struct sr_connection_tokens *connection_tokens; /* NULL: the call has no connection */

    /* Set by the service when it knows more about the outcome than an error's retry class does. */
    bool is_settled;       /* the result is stored under the request ID */
    bool may_have_applied; /* a write that was made for this call has no known result */

    /* Set by the service for auditing. on_fail is called before an error is sent to the client. */
    bool is_recorded;
    void (*on_fail)(void *arg, const struct sr_call *call, const struct sr_failure *failure);
    void *on_fail_arg;
    struct api_audited_response *audited_response; /* node/api/audit/response.h; or NULL */
    /* Set by the service, or NULL. Called before each attempt to send a response message. */
    void (*on_response)(const struct sr_call *call, struct sr_bytes message);

    /* Set by the service for shares (node/api/core/shares.h). */
    struct api_identity *identity;
    struct sr_quota *responses; /* counts the response bytes; NULL, or it outlives the call */
    bool is_admitted;           /* it counts as in progress while it is suspended */
    unsigned weight;

    /* For the slow-call log. The sizes are those of unary messages, once the call has finished. */
    bool is_long_running; /* set by the service: it waits by design, and is never slow */
    struct sr_stages stages;
    size_t request_size;
    size_t response_size;
};

/* Frees what the service has attached to @call. Its transport calls this before it reuses or frees
 * the call. Repeating it has no effect. */
static inline void sr_call_release(struct sr_call *call)
{
    if (call->tokens != NULL) {
        call->free_tokens(call->tokens);
        call->tokens = NULL;
    }
}

/* Moves @call to @stage at the monotonic time @now_ns. */
static inline void sr_call_enter(struct sr_call *call, enum sr_call_stage stage, uint64_t now_ns)
{
    sr_stages_enter(&call->stages, stage,
                    now_ns > call->started_ns ? now_ns - call->started_ns : 0);
}

/* ---- Completion: call exactly one of these, unless on_cancel was called ---- */

/* Responds with OK and a single message. Copies or takes over @message, leaving it empty. */
static inline void sr_call_reply(struct sr_call *call, struct sr_buf *message)
{
    if (call->on_response != NULL) {
        call->on_response(call, sr_buf_bytes(message));
    }
    call->response_size = message->size;
    call->operations->reply(call, message);
}

/* Completes a response stream, which may be empty, with OK. */
static inline void sr_call_end(struct sr_call *call)
{
    call->operations->end(call);
}

/* Completes the call or stream with @failure, whose strings are copied. */
static inline void sr_call_fail_with(struct sr_call *call, struct sr_failure failure)
{
    /* etcd's Go client tries another endpoint only for the code that its own release returns. */
    if (failure.error == SR_API_NOT_FOR_LEARNER && call->has_api_3_6) {
        failure.code = SR_GRPC_FAILED_PRECONDITION;
    }
    failure.is_settled |= call->is_settled;
    if (call->may_have_applied && !failure.is_settled) {
        failure.outcome = SR_OUTCOME_UNKNOWN;
    }
    if (call->on_fail != NULL) {
        call->on_fail(call->on_fail_arg, call, &failure);
    }
    call->operations->reject(call, &failure);
}

/* The same for @error, with a @text that describes the case. */
static inline void sr_call_fail(struct sr_call *call, enum sr_api_error error, const char *text)
{
    sr_call_fail_with(call, sr_failure_of(error, text));
}

/* The same with the declared message of @error. */
static inline void sr_call_fail_api(struct sr_call *call, enum sr_api_error error)
{
    sr_call_fail(call, error, NULL);
}

/* ---- While the call is open ---- */

/* Sends one message of a response stream, leaving @message empty. Returns false and leaves it
 * unchanged if more than SR_STREAM_BYTES_WAITING_MAX would be queued or the response budget is
 * exhausted; retry in on_wake (rpc.h) or a little later. */
static inline bool sr_call_send(struct sr_call *call, struct sr_buf *message)
{
    if (call->on_response != NULL) {
        call->on_response(call, sr_buf_bytes(message));
    }
    return call->operations->send(call, message);
}

/* Whether sr_call_send would accept a message of any size now. If not, on_wake follows as after a
 * failed send. Check this before building a message. */
static inline bool sr_call_has_space(struct sr_call *call)
{
    return call->operations->has_space(call);
}

/* Marks @call as a read, which may take long: its request is accounted separately, so that writes
 * do not wait for it. Returns false if the read budget is exhausted; then reject the call. */
static inline bool sr_call_read(struct sr_call *call)
{
    return call->operations->read(call);
}

/* Accounts for the @size bytes of the response built so far. Returns false if that exceeds
 * SR_BUDGET_RESPONSES or the quota; then discard it and retry later. Use it for responses that may
 * reach 64 KiB. */
static inline bool sr_call_reserve(struct sr_call *call, size_t size)
{
    return call->operations->reserve(call, size);
}

/* Resumes delivery after on_message returned false (rpc.h). Messages may be delivered before this
 * returns. Must not be called during a delivery. */
static inline void sr_call_resume(struct sr_call *call)
{
    call->operations->resume(call);
}

#endif
