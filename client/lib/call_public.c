/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the common entry and exit of every public call.
 */
#include <string.h>

#include "client/lib/loop.h"
#include "client/lib/request_id.h"
#include "client/lib/result.h"

static enum strongroom_code apply_options(struct call *call,
                                          const struct strongroom_options *options)
{
    struct strongroom *client = call->client;
    uint32_t timeout_ms = options->timeout_ms != 0 ? options->timeout_ms : client->timeout_ms;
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
    return call_is_ok(call) ? STRONGROOM_OK : STRONGROOM_NO_MEMORY;
}

struct call *call_begin(struct strongroom *client, const struct strongroom_options **options)
{
    static const struct strongroom_options none;
    *options = *options != NULL ? *options : &none;
    if (client == NULL) {
        return NULL;
    }
    client_lock(client);
    client_read_clock(client);
    if (client->is_shut_down || client->call_count >= client->calls_max) {
        client->rejection = client->is_shut_down ? STRONGROOM_CANCELLED : STRONGROOM_LIMIT;
        return NULL;
    }
    struct call *call = call_new(client, NULL);
    client->rejection = call == NULL ? STRONGROOM_NO_MEMORY : apply_options(call, *options);
    if (client->rejection != STRONGROOM_OK) {
        call_drop(call);
        return NULL;
    }
    client->call_count++;
    return call;
}

enum strongroom_code call_run(struct strongroom *client, struct call *call,
                              const struct strongroom_result **ret)
{
    if (call == NULL) {
        enum strongroom_code code = client == NULL ? STRONGROOM_INVALID : client->rejection;
        if (client != NULL) {
            client_unlock(client);
        }
        return result_without_call(code, ret);
    }
    if (call->state == CALL_HELD) {
        call_finish(call);
    }
    bool waits = call->done == NULL;
    for (bool is_finished = !waits; !is_finished; is_finished = call_advance(call)) {
        loop_wait(call);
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
