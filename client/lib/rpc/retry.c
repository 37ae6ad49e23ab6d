/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides what follows a failed attempt. That depends on two questions:
 *
 * 1. May the attempt have taken effect? If it is known not to have, it counts as not sent.
 * 2. Can another attempt succeed, and is it safe? After one that may have taken effect, it is safe
 *    only for a repeatable call, or under a request ID that the cluster still remembers.
 *
 * The server states whether the attempt has taken effect, and where a retry may succeed
 * (docs/reference/errors.md). Only etcd and proxies do not, so their errors are classified by their
 * messages and codes.
 *
 * A rejected second attempt implies nothing about the first, unless the server marks it as settled.
 * Any other error leaves an unknown outcome unknown.
 *
 * Each entry point takes a sent call, and leaves it queued or failed. It runs with the mutex, often
 * inside a callback of nghttp2, and so never sends the retry itself.
 */
#include "client/lib/rpc/retry.h"

#include <stdio.h>
#include <string.h>

#include "client/lib/core/request_id.h"
#include "client/lib/rpc/auth.h"
#include "client/lib/rpc/health.h"
#include "proto/api_error.h"

#define BACKOFF_INITIAL_MS 10
#define BACKOFF_MAX_MS     500

enum retry_flags {
    NO_EFFECT = 1 << 0,
    RETRYABLE = 1 << 1,
    AVOID_NODE = 1 << 2,
    DEFINITIVE = 1 << 3, /* every attempt has the same result */
};

bool retry_is_safe(const struct call *call)
{
    return call_has(call, CALL_REPEATABLE) || request_id_is_deduplicated(call);
}

/* A probe concerns one node, so a retry at another would be meaningless. */
static bool is_tried_once(const struct call *call)
{
    return call_has(call, CALL_PROBE) ||
           (call_has(call, CALL_RAW) && (call->flags & STRONGROOM_FAIL_FAST) != 0);
}

static void try_again(struct call *call)
{
    struct strongroom *client = call->client;
    bool is_etcd = call->attempt.is_to_etcd;
    /* This sets outcome_unknown, on which the branches below depend. */
    call_dequeue(call);
    health_alert(client);
    if (call_has(call, CALL_STREAM) &&
        call->attempt.has_data) { /* its owner knows where to resume */
        call->is_broken = true;
        call_fail(call, STRONGROOM_UNAVAILABLE, "%s", call->message);
    } else if (call->outcome_unknown && is_etcd && call_has(call, CALL_HAS_ID)) {
        /* Here and below, call_fail reports OUTCOME_UNKNOWN in place of this code. */
        call_fail(call, STRONGROOM_UNAVAILABLE, "%s; etcd does not support request IDs",
                  call->message);
    } else if (call->outcome_unknown && !retry_is_safe(call)) {
        call_fail(call, STRONGROOM_UNAVAILABLE, "%s", call->message);
    } else {
        /* The first retry is immediate, because another node is usually connected and ready. */
        call_delay(call, call->tries == 0 ? 0
                                          : client_backoff_ms(client, call->tries - 1,
                                                              BACKOFF_INITIAL_MS, BACKOFF_MAX_MS));
        call->tries++;
    }
}

void retry_broken(struct call *call, const char *reason)
{
    sr_check(call->state == CALL_SENT);
    snprintf(call->message, sizeof(call->message), "%s", reason);
    if (is_tried_once(call)) {
        call_fail(call, STRONGROOM_UNAVAILABLE, "%s", reason);
    } else {
        try_again(call);
    }
}

/* For an error without a reason. */
static unsigned classify_grpc_code(const struct call *call)
{
    switch (call->attempt.grpc_code) {
    case SR_GRPC_UNAVAILABLE:
    case SR_GRPC_DEADLINE_EXCEEDED:
    case SR_GRPC_CANCELLED:
        return RETRYABLE | AVOID_NODE;
    case SR_GRPC_NOT_FOUND:
    case SR_GRPC_OUT_OF_RANGE:
    case SR_GRPC_INVALID_ARGUMENT:
    case SR_GRPC_PERMISSION_DENIED:
    case SR_GRPC_RESOURCE_EXHAUSTED:
    case SR_GRPC_FAILED_PRECONDITION:
    case SR_GRPC_ABORTED:
    case SR_GRPC_UNIMPLEMENTED:
    case SR_GRPC_DATA_LOSS:
    case SR_GRPC_UNAUTHENTICATED:
        /* A proxy may return these after it has forwarded the request. */
        return call->attempt.is_to_etcd ? NO_EFFECT : 0;
    default: /* etcd returns these without a status code */
        return strncmp(call->message, "raft", 4) == 0 || strncmp(call->message, "context ", 8) == 0
                   ? RETRYABLE
                   : 0;
    }
}

static unsigned classify_stated(const struct server_error *error)
{
    unsigned flags = error->retry == SR_RETRY_AT_OTHER_NODE ? RETRYABLE | AVOID_NODE
                     : error->retry == SR_RETRY_AT_ANY_NODE ? RETRYABLE
                                                            : 0;
    /* The write has taken effect, and only its response is lost. A retry would not bring that
     * back. */
    if (error->outcome == SR_OUTCOME_APPLIED) {
        return DEFINITIVE;
    }
    /* A pending change is reported as rejected, because repeating the call would reveal no more. */
    if (error->outcome == SR_OUTCOME_NOT_APPLIED || sr_api_error_is_pending(error->known)) {
        flags |= NO_EFFECT | (error->is_settled ? DEFINITIVE : 0);
    }
    return flags;
}

/* The meaning of a few errors also depends on the server or on the call. */
static unsigned classify_error(const struct call *call, enum sr_api_error error)
{
    unsigned flags =
        call->error.reason[0] != 0 ? classify_stated(&call->error) : classify_grpc_code(call);
    /* Unlike Strongroom, etcd may have applied a write for which it returns one of these. */
    if (call->attempt.is_to_etcd &&
        (error == SR_API_LEADER_CHANGED || error == SR_API_STOPPED || error == SR_API_NO_SPACE)) {
        return flags & ~(unsigned)NO_EFFECT;
    }
    /* Perhaps only this node is full, so the call is worth trying at two others. */
    if (error == SR_API_NO_SPACE && call->tries < 2) {
        return flags | RETRYABLE | AVOID_NODE;
    }
    return flags;
}

static enum strongroom_code code_of(int grpc_code, const struct server_error *stated)
{
    enum sr_api_error error = stated->known;
    if (stated->reason[0] != 0 && stated->outcome == SR_OUTCOME_APPLIED) {
        return STRONGROOM_RESPONSE_LOST;
    }
    if (error == SR_API_AUTHENTICATION_FAILED || error == SR_API_USER_EMPTY) {
        return STRONGROOM_UNAUTHENTICATED;
    }
    if (error == SR_API_UPLOAD_NOT_FOUND || error == SR_API_UPLOAD_INCOMPLETE) {
        return STRONGROOM_EXPIRED; /* the latter: a promotion has lost a chunk */
    }
    if (error == SR_API_REQUEST_CANCELED) {
        return STRONGROOM_CANCELLED;
    }
    if (error == SR_API_INDEX_DUPLICATE) {
        return STRONGROOM_DUPLICATE;
    }
    if (error == SR_API_POSITION_REPLACED) {
        return STRONGROOM_REPLACED;
    }
    switch (grpc_code) {
    case SR_GRPC_INVALID_ARGUMENT:
    case SR_GRPC_OUT_OF_RANGE:
        return error == SR_API_COMPACTED || error == SR_API_TIME_COMPACTED ||
                       error == SR_API_SINCE_COMPACTED || error == SR_API_POSITION_COMPACTED
                   ? STRONGROOM_COMPACTED
                   : STRONGROOM_INVALID;
    case SR_GRPC_NOT_FOUND:
        return STRONGROOM_NOT_FOUND;
    case SR_GRPC_PERMISSION_DENIED:
        return STRONGROOM_DENIED;
    case SR_GRPC_DATA_LOSS:
        return error == SR_API_CORRUPT ? STRONGROOM_REJECTED : STRONGROOM_CORRUPT;
    case SR_GRPC_UNAUTHENTICATED:
        return STRONGROOM_UNAUTHENTICATED;
    case SR_GRPC_UNAVAILABLE:
        return STRONGROOM_UNAVAILABLE;
    default:
        return STRONGROOM_REJECTED;
    }
}

void retry_rejected(struct call *call)
{
    sr_check(call->state == CALL_SENT && call->attempt.grpc_code > 0);
    struct endpoint *endpoint = call->attempt.endpoint;
    /* etcd sends no reason, but its messages are fixed, and so identify the error. */
    if (call->error.reason[0] == 0) {
        server_error_set(&call->error, sr_api_error_of_etcd_text(call->message));
    }
    enum sr_api_error error = call->error.known;
    unsigned retry_flags = classify_error(call, error);
    if ((retry_flags & (NO_EFFECT | DEFINITIVE)) != 0) {
        /* This keeps call_dequeue from marking the outcome as unknown. */
        call->attempt.sent_bytes = 0;
    }
    call->outcome_unknown &= (retry_flags & DEFINITIVE) == 0;
    endpoint->node.is_leaderless |= error == SR_API_NO_LEADER;
    /* Without a valid token, the next probe resets is_leaderless. */
    if ((retry_flags & AVOID_NODE) != 0 ||
        (error == SR_API_NO_LEADER && call_has(call, CALL_LOGIN))) {
        health_avoid(endpoint);
    }
    /* This comes first, because it also requests a new token, even for a call that is not
     * retried. */
    if (auth_should_retry(call, error) ||
        ((retry_flags & RETRYABLE) != 0 && !is_tried_once(call))) {
        try_again(call);
    } else {
        /* Only a server's final error sets this, so steps use it to distinguish a rejection from
         * silence. */
        call->result.grpc_code = call->attempt.grpc_code;
        /* Far above the limit, gRPC rejects the message before the API sees it. */
        if (error == SR_API_REQUEST_TOO_LARGE || error == SR_API_MESSAGE_TOO_LARGE) {
            call->result.hint = CALL_HINT_TOO_LARGE;
        } else if (error == SR_API_END_USER_REJECTED || error == SR_API_END_USER_REQUIRED) {
            call->result.hint = "pass a current token of the end user, and a purpose";
        } else if (error == SR_API_TOO_MANY_OPS) {
            call->result.hint = "split the transaction, or raise client.max_txn_ops in the policy";
        } else if (error == SR_API_POSITION_COMPACTED || error == SR_API_POSITION_REPLACED) {
            call->result.hint = "discard your copy, and read the feed without a position";
        }
        call_fail(call, code_of(call->attempt.grpc_code, &call->error), "%s", call->message);
    }
}
