/* SPDX-License-Identifier: Apache-2.0
 *
 * The table of pending calls. Slots are allocated in blocks and never move. The slot that has been
 * free the longest is used next.
 */
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/api/core/internal.h"
#include "node/api/core/shares.h"

/* The low bits of a sequence number are the slot. */
#define SLOT_BITS 16
#define SLOT_MASK ((UINT64_C(1) << SLOT_BITS) - 1)

_Static_assert(SR_CALLS_WAITING_MAX <= SLOT_MASK + 1, "every slot has a number");
_Static_assert(SR_CALLS_WAITING_MAX % API_SLOTS_PER_BLOCK == 0, "whole blocks");

void api_pending_restart(struct api_pending *pending)
{
    if (pending->is_reading) {
        pending->is_reading = false;
        pending->ops->reset(pending);
        sr_check(pending->identity->running_count > 0);
        pending->identity->running_count--;
    }
}

static void count_in_share(const struct api_pending *pending, int64_t sign)
{
    if (pending->is_admitted) {
        sr_share_charge(pending->identity->share, SR_RESOURCE_CALLS, sign);
        sr_share_charge(pending->identity->share, SR_RESOURCE_WRITES, sign * pending->weight);
    }
}

static void free_slot(struct sr_api *api, struct api_pending *pending)
{
    sr_check(pending->identity != NULL);
    count_in_share(pending, -1);
    if (pending->identity->share->turn_count > 0) {
        api_identity_wake(pending->identity);
    }
    pending->identity = NULL;
    sr_list_remove(&pending->age);
    sr_list_append(&api->unused, &pending->age);
}

/* Returns any slot that has a call, or NULL. Frees those of canceled calls on the way. */
static struct api_pending *any_pending(struct sr_api *api)
{
    while (!sr_list_is_empty(&api->waiting)) {
        struct api_pending *pending = sr_container(api->waiting.next, struct api_pending, age);
        if (pending->call != NULL) {
            return pending;
        }
        free_slot(api, pending);
    }
    struct sr_list *list = &api->reading;
    return sr_list_is_empty(list) ? NULL : sr_container(list->next, struct api_pending, age);
}

void api_pending_close(struct sr_api *api)
{
    struct api_pending *pending = NULL;
    while ((pending = any_pending(api)) != NULL) {
        api_pending_drop(api, pending);
    }
    for (size_t i = 0; i < api->block_count; i++) {
        sr_free(api->blocks[i]);
    }
}

static bool add_block(struct sr_api *api)
{
    if (api->block_count == API_BLOCKS_MAX) {
        return false;
    }
    struct api_pending *block = sr_calloc(API_SLOTS_PER_BLOCK, sizeof(*block));
    for (size_t i = 0; i < API_SLOTS_PER_BLOCK; i++) {
        block[i].sequence = api->block_count * API_SLOTS_PER_BLOCK + i;
        sr_list_init(&block[i].age);
        sr_list_init(&block[i].link);
        sr_list_append(&api->unused, &block[i].age);
    }
    api->blocks[api->block_count++] = block;
    return true;
}

struct api_pending *api_pending_add(struct sr_api *api, struct sr_call *call,
                                    const struct api_pending_ops *ops)
{
    sr_check(call->state == NULL);
    if (sr_list_is_empty(&api->unused) && !add_block(api)) {
        return NULL;
    }
    struct api_pending *pending = sr_container(api->unused.next, struct api_pending, age);
    sr_list_remove(&pending->age);
    sr_list_append(&api->waiting, &pending->age);
    pending->sequence += SLOT_MASK + 1;
    pending->call = call;
    pending->ops = ops;
    pending->identity = call->identity;
    pending->is_admitted = call->is_admitted;
    pending->weight = call->weight;
    pending->is_proposed = false;
    count_in_share(pending, 1);
    pending->tries = api->tries;
    pending->has_result = false;
    pending->read_index_ms = 0;
    pending->expires_ns =
        sr_clock_monotonic_ns() + (uint64_t)api->env->request_timeout_ms * UINT64_C(1000000);
    call->state = pending;
    return pending;
}

static struct api_pending *find_slot(struct sr_api *api, uint64_t sequence)
{
    size_t slot = sequence & SLOT_MASK;
    if (slot / API_SLOTS_PER_BLOCK >= api->block_count) {
        return NULL;
    }
    struct api_pending *pending =
        &api->blocks[slot / API_SLOTS_PER_BLOCK][slot % API_SLOTS_PER_BLOCK];
    return pending->identity != NULL && pending->sequence == sequence ? pending : NULL;
}

struct api_pending *api_pending_find(struct sr_api *api, uint64_t sequence)
{
    struct api_pending *pending = find_slot(api, sequence);
    return pending != NULL && pending->call != NULL ? pending : NULL;
}

void api_pending_settle(struct sr_api *api, uint64_t sequence)
{
    struct api_pending *pending = find_slot(api, sequence);
    if (pending != NULL && pending->call == NULL) {
        free_slot(api, pending);
    }
}

struct sr_call *api_pending_drop(struct sr_api *api, struct api_pending *pending)
{
    struct sr_call *call = pending->call;
    sr_check(call != NULL);
    api_pending_restart(pending);
    if (pending->ops->destroy != NULL) {
        pending->ops->destroy(pending);
    }
    api->write_count -= pending->is_write;
    pending->is_write = false;
    call->state = NULL;
    pending->call = NULL;
    sr_list_remove(&pending->link);
    /* Canceling a call does not stop its command, which therefore still counts as in progress. */
    if (!pending->is_admitted || !pending->is_proposed || pending->has_result ||
        !sr_share_is_limited(pending->identity->share)) {
        free_slot(api, pending);
    }
    return call;
}

static void fail_call(struct sr_api *api, struct sr_call *call, enum sr_api_error error)
{
    if (call->stream != NULL) {
        api_stream_fail(api, call->stream, error);
    } else {
        sr_call_fail_api(call, error);
    }
}

struct api_pending *api_suspend(struct sr_api *api, struct sr_call *call,
                                const struct api_pending_ops *ops)
{
    struct api_pending *pending = api_pending_add(api, call, ops);
    if (pending == NULL) {
        fail_call(api, call, SR_API_TOO_MANY_REQUESTS);
    }
    return pending;
}

void api_pending_fail(struct sr_api *api, struct api_pending *pending, enum sr_api_error error)
{
    fail_call(api, api_pending_drop(api, pending), error);
}

void api_pending_expire(struct sr_api *api, uint64_t now_ns)
{
    while (!sr_list_is_empty(&api->waiting)) {
        struct api_pending *oldest = sr_container(api->waiting.next, struct api_pending, age);
        if (oldest->expires_ns > now_ns) {
            return;
        }
        if (oldest->call == NULL) {
            free_slot(api, oldest);
            continue;
        }
        enum sr_api_error error = oldest->ops->timeout_error;
        api_pending_fail(api, oldest, error != SR_API_NONE ? error : SR_API_TIMED_OUT);
    }
}

void api_pending_fail_all(struct sr_api *api, enum sr_api_error error)
{
    struct api_pending *pending = NULL;
    while ((pending = any_pending(api)) != NULL) {
        api_pending_fail(api, pending,
                         pending->ops->source == API_FROM_APPLY ? SR_API_OUTCOME_UNKNOWN : error);
    }
}
