/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements results and their messages. A result is the first member of its call, or a constant if
 * no call could be created.
 */
#include "client/lib/result.h"

#include <string.h>

#include "client/lib/request_id.h"
#include "client/lib/reserved.h"
#include "proto/attribution.h"

#define COUNT_OF(array)  (sizeof(array) / sizeof((array)[0]))
#define CODE(name, hint) [STRONGROOM_##name] = {#name, hint}

static const struct {
    const char *name;
    const char *hint;
} codes[] = {
    CODE(OK, ""),
    CODE(OUTCOME_UNKNOWN, "read the record to find out whether the write took effect"),
    CODE(RESPONSE_LOST, "do not repeat the write; read the data that you needed from its response"),
    CODE(END, "close the stream"),
    CODE(NOT_FOUND, "check the name; it may have been deleted, or have expired"),
    CODE(TIMEOUT, "nothing has changed: try again, or allow more time"),
    CODE(UNAVAILABLE, "nothing has changed: check endpoints and certificates, or try again later"),
    CODE(INVALID, "correct the argument named in the message"),
    CODE(UNAUTHENTICATED,
         "check the identity token, or user and password and whether the user is locked out"),
    CODE(DENIED, "have an administrator grant a role that permits this"),
    CODE(COMPACTED, "read the current keys, and continue from that revision"),
    CODE(EXPIRED, "stop the work that the lease or lock protected, and acquire a new one"),
    CODE(DUPLICATE, "nothing has changed: correct the value, or look up the other record"),
    CODE(REJECTED, "nothing has changed: fix the cause, and try again"),
    CODE(LIMIT, "reduce concurrency, or raise the limit"),
    CODE(NO_MEMORY, "free some memory or descriptors, and try again"),
    CODE(CANCELLED, "nothing has changed: call or open it again if you still need it"),
    CODE(PROTOCOL, "check that the endpoint is the client port of a node"),
    CODE(REPLACED, "discard what you have read, and open a new client; config.on_replaced "
                   "follows an unrelated cluster"),
    CODE(CORRUPT, "a client has modified the chunks: read an earlier revision, or upload it again"),
};

#define CONSTANT(name, what, next)                                                                 \
    {                                                                                              \
        .code = STRONGROOM_##name, .message = (what), .endpoint = "", .hint = (next), .reason = "" \
    }

static const struct strongroom_result constants[] = {
    [RESULT_INVALID_END_USER] =
        CONSTANT(INVALID, CLIENT_END_USER_RULE, "pass only the token, without the word Bearer"),
    [RESULT_INVALID_CALLER] =
        CONSTANT(INVALID,
                 "on-behalf-of, purpose, and correlation ID must each have " SR_ATTRIBUTION_RULE
                 "; on-behalf-of must not be empty",
                 "correct the argument named in the message"),
    [RESULT_RESERVED] =
        CONSTANT(INVALID, RESERVED_ERROR, "initialize the struct with {0}, or upgrade the library"),
    [RESULT_BLOCKS_COMPLETIONS] = CONSTANT(INVALID, "a blocking call is not allowed in a callback",
                                           "set options.done, or make the call on another thread"),
    [RESULT_NULL_ARGUMENT] = CONSTANT(INVALID, "the client, stream, or blob is NULL",
                                      "check the result of the call that opened it"),
    [RESULT_TOO_MANY_CALLS] =
        CONSTANT(LIMIT, "too many calls in flight", "wait for some of them, or raise calls_max"),
    [RESULT_NO_MEMORY] = CONSTANT(NO_MEMORY, "out of memory", "free some memory, and try again"),
    [RESULT_SHUT_DOWN] = CONSTANT(CANCELLED, "the client was shut down", "open a new client"),
};

static enum strongroom_outcome outcome_of(const struct call *call)
{
    enum strongroom_code code = call->result.code;
    if (code == STRONGROOM_OK || code == STRONGROOM_RESPONSE_LOST) {
        return STRONGROOM_APPLIED;
    }
    return code == STRONGROOM_OUTCOME_UNKNOWN || sr_api_error_is_pending(call->error.known)
               ? STRONGROOM_MAYBE_APPLIED
               : STRONGROOM_NOT_APPLIED;
}

static void expose_error(struct call *call)
{
    struct server_error *error = &call->error;
    if (call_is_ok(call)) {
        server_error_clear(error); /* a step may have turned a rejection into a success */
    }
    for (size_t i = 0; i < error->detail_count; i++) {
        call->details[i] =
            (struct strongroom_detail){error->details[i].name, error->details[i].value};
    }
    call->result.reason = error->reason;
    call->result.outcome = outcome_of(call);
    call->result.details = call->details;
    call->result.detail_count = error->detail_count;
}

void result_explain(struct call *call)
{
    struct strongroom_result *result = &call->result;
    for (char *at = call->message; *at != 0; at++) { /* untrusted text that may be logged */
        if ((uint8_t)*at < ' ' || *at == 0x7f) {
            *at = ' ';
        }
    }
    result->message = call_is_ok(call) ? "" : call->message;
    result->endpoint = call->url;
    expose_error(call);
    result->hint = result->hint != NULL ? result->hint : codes[result->code].hint;
    if (result->code == STRONGROOM_OUTCOME_UNKNOWN && call_has(call, CALL_HAS_ID) &&
        request_id_is_for_other_cluster(call)) {
        result->hint = "read the current state, and make a new call if the change is missing";
    } else if (result->code == STRONGROOM_OUTCOME_UNKNOWN && request_id_is_deduplicated(call)) {
        result->hint =
            call->is_canceled
                ? "repeat the call with its request ID within nine minutes to learn the outcome"
                : "repeat the call with its request ID within nine minutes: it takes effect once";
    } else if (result->code == STRONGROOM_OUTCOME_UNKNOWN) {
        request_id_clear(call);
    }
}

enum strongroom_code result_without_call(enum result_constant which,
                                         const struct strongroom_result **ret)
{
    if (ret != NULL) {
        *ret = &constants[which];
    }
    return constants[which].code;
}

void strongroom_result_keep(const struct strongroom_result *result)
{
    ((struct call *)(uintptr_t)result)->is_kept = true; /* no other thread has the result yet */
}

void strongroom_result_free(const struct strongroom_result *result)
{
    if (result == NULL || (uintptr_t)result - (uintptr_t)constants < sizeof(constants)) {
        return;
    }
    struct call *call = (struct call *)(uintptr_t)result;
    struct strongroom *client = call->client;
    client_lock(client);
    call_release(call);
    client_unlock(client);
}

const char *strongroom_code_name(enum strongroom_code code)
{
    return (size_t)code < COUNT_OF(codes) ? codes[code].name : "UNKNOWN_CODE";
}

const char *strongroom_outcome_name(enum strongroom_outcome outcome)
{
    return sr_api_outcome_name(outcome == STRONGROOM_NOT_APPLIED ? SR_OUTCOME_NOT_APPLIED
                               : outcome == STRONGROOM_APPLIED   ? SR_OUTCOME_APPLIED
                                                                 : SR_OUTCOME_UNKNOWN);
}

const char *strongroom_result_detail(const struct strongroom_result *result, const char *name)
{
    for (size_t i = 0; i < result->detail_count; i++) {
        if (strcmp(result->details[i].name, name) == 0) {
            return result->details[i].value;
        }
    }
    return NULL;
}

struct strongroom_bytes strongroom_text(const char *text)
{
    return (struct strongroom_bytes){text, text == NULL ? 0 : strlen(text)};
}
