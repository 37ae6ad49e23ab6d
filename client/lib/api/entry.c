/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the boundary between an application and a call. Every public call has this form:
 *
 *     call = call_begin(client, &options);    locks the mutex, and checks and copies the options
 *     if (call != NULL) { send, park, or fail it }
 *     return call_run(client, call, ret);     waits unless it is asynchronous, and unlocks
 *
 * The mutex is held between the two even if there is no call, unless the client is NULL.
 *
 * The application always gets a result, even when there is no memory for one. So a result is either
 * the first member of its call, which lives until strongroom_result_free, or a constant that states
 * why no call could be created.
 */
#include "client/lib/api/entry.h"

#include "client/lib/core/caller.h"
#include "client/lib/core/request_id.h"
#include "client/lib/core/reserved.h"
#include "client/lib/loop/loop.h"
#include "proto/attribution.h"

#define CONSTANT(name, what, next)                                                                 \
    {                                                                                              \
        .code = STRONGROOM_##name, .message = (what), .endpoint = "", .hint = (next), .reason = "" \
    }

static const struct strongroom_result constants[] = {
    [RESULT_INVALID_END_USER] =
        CONSTANT(INVALID, CALLER_END_USER_RULE, "pass only the token, without the word Bearer"),
    [RESULT_INVALID_CALLER] =
        CONSTANT(INVALID,
                 "on-behalf-of, purpose, and correlation ID must each have " SR_ATTRIBUTION_RULE
                 "; on-behalf-of must not be empty",
                 "correct the argument named in the message"),
    [RESULT_RESERVED] =
        CONSTANT(INVALID, RESERVED_ERROR, "initialize the struct with {0}, or upgrade the library"),
    [RESULT_UNSUPPORTED_FENCE] =
        CONSTANT(INVALID, "this call cannot be fenced",
                 "pass options.fence only to the calls whose description lists it"),
    [RESULT_BLOCKS_COMPLETIONS] = CONSTANT(INVALID, "a blocking call is not allowed in a callback",
                                           "set options.done, or make the call on another thread"),
    [RESULT_NULL_ARGUMENT] = CONSTANT(INVALID, "the client, stream, blob, or lock is NULL",
                                      "check the result of the call that opened it"),
    [RESULT_TOO_MANY_CALLS] =
        CONSTANT(LIMIT, "too many calls in flight", "wait for some of them, or raise calls_max"),
    [RESULT_NO_MEMORY] = CONSTANT(NO_MEMORY, "out of memory", "free some memory, and try again"),
    [RESULT_SHUT_DOWN] = CONSTANT(CANCELLED, "the client was shut down", "open a new client"),
};

static enum strongroom_code return_constant(const struct strongroom_result *constant,
                                            const struct strongroom_result **ret)
{
    if (ret != NULL) {
        *ret = constant;
    }
    return constant->code;
}

enum strongroom_code result_without_call(enum result_constant which,
                                         const struct strongroom_result **ret)
{
    return return_constant(&constants[which], ret);
}

/* False: out of memory. */
static bool apply_options(struct call *call, const struct strongroom_options *options)
{
    struct strongroom *client = call->client;
    uint32_t timeout_ms = options->timeout_ms != 0 ? options->timeout_ms : client->timeout_ms;
    /* now_ms is rounded down, so without the 1, a call could time out early. */
    call->deadline_ms =
        timeout_ms == STRONGROOM_FOREVER ? CALL_NEVER : client->now_ms + timeout_ms + 1;
    call->is_background = false;
    call->done = options->done;
    call->arg = options->arg;
    call->flags = options->flags;
    if (options->repeat != NULL) {
        request_id_reuse(call, options->repeat);
    }
    if (options->fence != NULL) {
        call->fence = (const void *)call_copy(
            call, &call->scratch,
            (struct strongroom_bytes){(const char *)options->fence, sizeof(*options->fence)});
    }
    call->cancel_id = options->cancel_id;
    if (call->cancel_id != 0) {
        sr_list_append(&client->cancelable[call->cancel_id % CLIENT_CANCEL_BUCKETS],
                       &call->cancel_link);
    }
    return call_is_ok(call);
}

/* Sets client.rejection if it returns false. */
static bool may_begin(struct strongroom *client, const struct strongroom_options *options,
                      bool honors_fence)
{
    if (client->is_shut_down) {
        client->rejection = &constants[RESULT_SHUT_DOWN];
    } else if (options->done == NULL && client->is_dispatching &&
               pthread_equal(client->dispatcher, pthread_self())) {
        /* It would hold up all other completions, including any that it is waiting for. */
        client->rejection = &constants[RESULT_BLOCKS_COMPLETIONS];
    } else if (client->call_count >= client->calls_max) {
        client->rejection = &constants[RESULT_TOO_MANY_CALLS];
    } else if (reserved_is_used_by_options(options) || USES_RESERVED(options->caller)) {
        client->rejection = &constants[RESULT_RESERVED];
    } else if (options->fence != NULL && !honors_fence) {
        client->rejection = &constants[RESULT_UNSUPPORTED_FENCE];
    } else if (!caller_is_valid(options->caller)) {
        client->rejection = &constants[RESULT_INVALID_CALLER];
    } else if (!caller_end_user_is_valid(options->caller)) {
        client->rejection = &constants[RESULT_INVALID_END_USER];
    } else {
        return true;
    }
    return false;
}

static struct call *begin(struct strongroom *client, const struct strongroom_options **options,
                          bool honors_fence)
{
    static const struct strongroom_options none;
    *options = *options != NULL ? *options : &none;
    if (client == NULL) {
        return NULL;
    }
    client_lock(client);
    client_read_clock(client);
    if (!may_begin(client, *options, honors_fence)) {
        return NULL;
    }
    struct call *call = call_new_for(client, (*options)->caller, NULL);
    if (call == NULL || !apply_options(call, *options)) {
        client->rejection = &constants[RESULT_NO_MEMORY];
        call_drop(call);
        return NULL;
    }
    client->call_count++;
    return call;
}

struct call *call_begin(struct strongroom *client, const struct strongroom_options **options)
{
    return begin(client, options, false);
}

struct call *call_begin_fenced(struct strongroom *client, const struct strongroom_options **options)
{
    return begin(client, options, true);
}

enum strongroom_code call_run(struct strongroom *client, struct call *call,
                              const struct strongroom_result **ret)
{
    if (call == NULL) {
        const struct strongroom_result *reason =
            client == NULL ? &constants[RESULT_NULL_ARGUMENT] : client->rejection;
        if (client != NULL) {
            client_unlock(client);
        }
        return return_constant(reason, ret);
    }
    sr_check(call->client == client && !call->is_background);
    /* The call has failed its checks, or needed no request. It takes the usual path anyway, so that
     * its cleanup runs, and `done` never runs inside the function that started it. */
    if (call->state == CALL_HELD) {
        call_finish(call);
    }
    bool waits = call->done == NULL;
    if (waits) {
        loop_run_call(call);
    }
    enum strongroom_code code = waits ? call->result.code : STRONGROOM_OK;
    if (ret != NULL) {
        *ret = waits ? &call->result : NULL;
    } else if (waits) {
        call_drop(call);
    }
    client_unlock(client);
    return code;
}

void strongroom_result_keep(const struct strongroom_result *result)
{
    ((struct call *)(uintptr_t)result)->is_kept = true; /* no other thread has the result yet */
}

void strongroom_result_free(const struct strongroom_result *result)
{
    /* The subtraction wraps around for an address below the constants. */
    if (result == NULL || (uintptr_t)result - (uintptr_t)constants < sizeof(constants)) {
        return;
    }
    struct call *call = (struct call *)(uintptr_t)result;
    struct strongroom *client = call->client;
    client_lock(client);
    call_release(call);
    client_unlock(client);
}
