/* SPDX-License-Identifier: Apache-2.0
 *
 * The table of calls that wait. Its slots never move: they are in blocks, which are added when none
 * is free. Of the free slots the one that was free longest is used next.
 */
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/api/core/internal.h"
#include "storage/state/lease/lease_read.h"

/* The low bits of a sequence are the number of the slot. */
#define SLOT_BITS 16
#define SLOT_MASK ((UINT64_C(1) << SLOT_BITS) - 1)

_Static_assert(SR_CALLS_WAITING_MAX <= SLOT_MASK + 1, "every slot has a number");
_Static_assert(SR_CALLS_WAITING_MAX % API_SLOTS_PER_BLOCK == 0, "whole blocks");

void api_pending_init(struct sr_api *api)
{
    sr_list_init(&api->unused);
    sr_list_init(&api->waiting);
    sr_list_init(&api->reading);
    sr_list_init(&api->ready);
    sr_list_init(&api->running);
    sr_list_init(&api->stalled);
    sr_list_init(&api->ranges);
    sr_list_init(&api->transfers);
    sr_list_init(&api->awaiting_role);
}

bool api_pending_read_started(const struct api_pending *pending)
{
    return pending->range != NULL || pending->txn != NULL || pending->lease_read != NULL;
}

void api_pending_restart(struct sr_api *api, struct api_pending *pending)
{
    if (!api_pending_read_started(pending)) {
        return;
    }
    sr_range_free(pending->range);
    sr_txn_read_free(pending->txn_read);
    sr_txn_cost_free(pending->txn_cost);
    sr_lease_read_free(pending->lease_read);
    pending->lease_read = NULL;
    pending->range = NULL;
    pending->txn_read = NULL;
    pending->txn_cost = NULL;
    pending->txn = NULL;
    sr_arena_close(&pending->arena);
    sr_check(api->running_count > 0);
    api->running_count--;
}

/* Any slot that is in use. NULL: there is none. */
static struct api_pending *any_pending(struct sr_api *api)
{
    struct sr_list *list = sr_list_is_empty(&api->waiting) ? &api->reading : &api->waiting;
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
        sr_list_init(&block[i].poll);
        sr_list_append(&api->unused, &block[i].age);
    }
    api->blocks[api->block_count++] = block;
    return true;
}

struct api_pending *api_pending_add(struct sr_api *api, struct sr_call *call,
                                    enum api_pending_kind kind)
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
    pending->kind = kind;
    pending->resume = NULL;
    pending->has_result = kind == API_PENDING_MOVE_LEADER; /* a tick ends it */
    pending->expires_ns =
        sr_clock_monotonic_ns() + (uint64_t)api->env->request_timeout_ms * UINT64_C(1000000);
    call->state = pending;
    return pending;
}

struct api_pending *api_pending_find(struct sr_api *api, uint64_t sequence)
{
    size_t slot = sequence & SLOT_MASK;
    if (slot / API_SLOTS_PER_BLOCK >= api->block_count) {
        return NULL;
    }
    struct api_pending *pending =
        &api->blocks[slot / API_SLOTS_PER_BLOCK][slot % API_SLOTS_PER_BLOCK];
    return pending->call != NULL && pending->sequence == sequence ? pending : NULL;
}

void api_pending_drop(struct sr_api *api, struct api_pending *pending)
{
    sr_check(pending->call != NULL);
    api_pending_restart(api, pending);
    api_change_clear(pending);
    if (pending->keys != pending->keys_inline) {
        sr_free(pending->keys);
    }
    pending->keys = NULL;
    pending->call->state = NULL;
    pending->call = NULL;
    sr_list_remove(&pending->poll);
    sr_list_remove(&pending->age);
    sr_list_append(&api->unused, &pending->age);
}

void api_pending_copy_range(struct api_pending *pending, const Etcdserverpb__RangeRequest *request)
{
    sr_check(pending->keys == NULL);
    size_t key_size = request->key.len;
    size_t end_size = request->range_end.len;
    pending->keys = pending->keys_inline;
    if (key_size + end_size > API_KEYS_INLINE) {
        pending->keys = sr_alloc(key_size + end_size);
    }
    pending->request = *request;
    pending->request.base.n_unknown_fields = 0;
    pending->request.base.unknown_fields = NULL;
    pending->request.key.data = pending->keys;
    pending->request.range_end.data = pending->keys + key_size;
    if (key_size > 0) {
        memcpy(pending->request.key.data, request->key.data, key_size);
    }
    if (end_size > 0) {
        memcpy(pending->request.range_end.data, request->range_end.data, end_size);
    }
}

void api_pending_read(struct sr_api *api, struct api_pending *pending)
{
    pending->has_result = true;
    sr_list_remove(&pending->age);
    sr_list_append(&api->reading, &pending->age);
    if (sr_call_read(pending->call)) {
        sr_list_append(&api->ready, &pending->poll);
    } else {
        api_pending_fail(api, pending, SR_API_TOO_MANY_REQUESTS);
    }
}

void api_pending_fail(struct sr_api *api, struct api_pending *pending, enum sr_api_error error)
{
    struct sr_call *call = pending->call;
    api_pending_drop(api, pending);
    if (call->stream != NULL) {
        api_stream_fail(api, call->stream, error);
        return;
    }
    sr_call_fail_api(call, error);
}

void api_pending_expire(struct sr_api *api, uint64_t now_ns)
{
    while (!sr_list_is_empty(&api->waiting)) {
        struct api_pending *oldest = sr_container(api->waiting.next, struct api_pending, age);
        if (oldest->expires_ns > now_ns) {
            return;
        }
        api_pending_fail(api, oldest,
                         oldest->kind == API_PENDING_MOVE_LEADER ? SR_API_TRANSFER_TIMED_OUT
                         : oldest->kind == API_PENDING_PROBE     ? SR_API_MEMBER_UNREACHABLE
                                                                 : SR_API_TIMED_OUT);
    }
}

void api_pending_resume(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    struct sr_call *call = pending->call;
    api_resume_fn resume = pending->resume;
    uint64_t tag = pending->tag;
    api_pending_drop(api, pending);
    resume(api, call, tag, result);
}

/* A call that was proposed may be in the log, and take effect whatever happens to this node. */
static bool is_proposed(const struct api_pending *pending)
{
    return pending->kind == API_PENDING_WRITE || pending->kind == API_PENDING_CHANGE;
}

void api_pending_fail_all(struct sr_api *api, enum sr_api_error error)
{
    struct api_pending *pending = NULL;
    while ((pending = any_pending(api)) != NULL) {
        api_pending_fail(api, pending, is_proposed(pending) ? SR_API_OUTCOME_UNKNOWN : error);
    }
}
