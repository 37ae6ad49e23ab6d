/* SPDX-License-Identifier: Apache-2.0
 *
 * Completes the result of a call for the application: its message, outcome, and hint.
 *
 * The message, endpoint, hint, and reason are never NULL, and live as long as the call. The request
 * ID is left set after OUTCOME_UNKNOWN only if a repeat with it is harmless, so that an application
 * can decide by that field alone.
 *
 * result_explain needs the mutex. The public functions only read constants or a finished result,
 * and do not.
 */
#include "client/lib/core/result.h"

#include <string.h>

#include "client/lib/core/request_id.h"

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
    sr_check(error->detail_count <= SERVER_ERROR_DETAILS_MAX);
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
    sr_check(call->state == CALL_HELD && (size_t)result->code < COUNT_OF(codes));
    for (char *at = call->message; *at != 0; at++) { /* untrusted text that may be logged */
        if ((uint8_t)*at < ' ' || *at == 0x7f) {
            *at = ' ';
        }
    }
    result->message = call_is_ok(call) ? "" : call->message;
    result->endpoint = call->url;
    expose_error(call);
    result->hint = result->hint != NULL ? result->hint : codes[result->code].hint;
    /* The usual advice is to repeat the call, but after a takeover each such repeat fails again. */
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
