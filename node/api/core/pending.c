/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the pending calls of one client loop: those that are suspended until another thread posts a
 * result, such as of an applied command.
 *
 * A call can be canceled or time out first, so a result cannot carry a pointer to it. It carries a
 * sequence number, whose low bits select a slot, and whose other bits count the uses of that slot.
 * A late result therefore matches nothing. A slot is in one of four states:
 *
 *   - Free: it has no identity, and is in api->unused. The one that has been free the longest is
 *     used next.
 *   - Pending: it has a call, and is in api->waiting, or in api->reading once a read is scheduled.
 *   - Canceled: it has an identity but no call, and stays in api->waiting until its command has a
 *     result, or until the timeout.
 *   - Abandoned: likewise, but it is in no list, and stays until a read thread has finished with
 * it.
 *
 * The identity is the caller's user or certificate, whose share of the node limits its calls in
 * progress. Slots are allocated in blocks and never move, because calls and lists point to them.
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

/* Discards the progress of a read that must wait, or whose call ends. An identity may run only a
 * few long reads at a time, so a read that kept its place would block the others. */
void api_pending_restart(struct api_pending *pending)
{
    if (pending->is_reading) {
        pending->is_reading = false;
        pending->ops->reset(pending);
    }
    if (pending->is_long) {
        pending->is_long = false;
        sr_check(pending->identity->running_count > 0);
        pending->identity->running_count--;
    }
}

/* Adds the slot to what its identity has in progress, or removes it. A call that pacing has delayed
 * or exempted is not admitted, and does not count. */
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
    /* Delayed calls of this identity, on any loop, may be waiting for this one to finish. */
    if (pending->identity->share->turn_count > 0) {
        api_identity_wake(pending->identity);
    }
    pending->identity = NULL;
    sr_list_remove(&pending->age);
    sr_list_append(&api->unused, &pending->age);
}

/* Returns any slot that has a call, or NULL. Frees those of canceled calls on the way, including
 * one that the caller has just dropped, so that a loop over this function empties both lists. */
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

/* Keeps api->waiting in the order of expiry after a reload has shortened the timeout. The older
 * calls get the deadline of @newest, which would otherwise expire late, behind them. Sorting it in
 * instead would traverse all of them for each new call. */
static void limit_older_deadlines(struct sr_api *api, const struct api_pending *newest)
{
    for (struct sr_list *at = newest->age.previous; at != &api->waiting; at = at->previous) {
        struct api_pending *older = sr_container(at, struct api_pending, age);
        if (older->expires_ns <= newest->expires_ns) {
            return;
        }
        older->expires_ns = newest->expires_ns;
    }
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
    /* This counts the use, and leaves the slot's bits unchanged. */
    pending->sequence += SLOT_MASK + 1;
    pending->call = call;
    pending->ops = ops;
    /* These are copied, because the slot can outlive the call, and must return what it has
     * charged. */
    pending->identity = call->identity;
    pending->is_admitted = call->is_admitted;
    pending->weight = call->weight;
    pending->is_proposed = false;
    count_in_share(pending, 1);
    /* A call that runs again must keep its count, or it could be retried without end. */
    pending->tries = api->tries;
    pending->has_result = false;
    pending->read_index_ms = 0;
    pending->read_size = API_READ_SCAN;
    uint64_t now_ns = sr_clock_monotonic_ns();
    sr_call_enter(call, SR_STAGE_QUEUE, now_ns);
    pending->expires_ns = now_ns + (uint64_t)api->env->request_timeout_ms * UINT64_C(1000000);
    limit_older_deadlines(api, pending);
    call->state = pending;
    return pending;
}

static struct api_pending *find_slot(struct sr_api *api, uint64_t sequence)
{
    size_t slot = sequence & SLOT_MASK;
    /* The number can come from a command of another member, so it may name any slot. */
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

/* Frees a canceled slot when its command's result arrives, because the command is then no longer in
 * progress. */
void api_pending_settle(struct sr_api *api, uint64_t sequence)
{
    struct api_pending *pending = find_slot(api, sequence);
    if (pending != NULL && pending->call == NULL && !pending->is_on_thread) {
        free_slot(api, pending);
    }
}

static void destroy_state(struct api_pending *pending)
{
    api_pending_restart(pending);
    if (pending->ops->destroy != NULL) {
        pending->ops->destroy(pending);
    }
}

bool api_pending_reclaim(struct sr_api *api, struct api_pending *pending)
{
    pending->is_on_thread = false;
    if (pending->call != NULL) {
        return true;
    }
    destroy_state(pending);
    free_slot(api, pending);
    return false;
}

struct sr_call *api_pending_drop(struct sr_api *api, struct api_pending *pending)
{
    struct sr_call *call = pending->call;
    sr_check(call != NULL);
    api_timing_end_wait(api, pending, NULL);
    if (pending->is_on_thread) { /* api_pending_reclaim does the rest */
        call->state = NULL;
        pending->call = NULL;
        sr_list_remove(&pending->age);
        return call;
    }
    destroy_state(pending);
    /* Even a slot that is kept below leaves api->writes, because the check for overload reads the
     * call of the oldest write there. */
    api->write_count -= pending->is_write;
    pending->is_write = false;
    call->state = NULL;
    pending->call = NULL;
    sr_list_remove(&pending->link);
    /* Canceling a call does not stop its command, which therefore still counts as in progress.
     * Otherwise a limited client could queue any number of expensive writes by canceling each at
     * once. The slot is freed now if it counts toward no limit, or if no command is outstanding. */
    if (!pending->is_admitted || !pending->is_proposed || pending->has_result ||
        !sr_share_is_limited(pending->identity->share)) {
        free_slot(api, pending);
    }
    return call;
}

/* A stream is failed as a whole, or its service would keep a pointer to the finished call. */
static void fail_call(struct sr_api *api, struct sr_call *call, enum sr_api_error error)
{
    if (call->stream != NULL) {
        api_stream_fail(api, call->stream, error);
    } else {
        sr_call_fail_api(call, error);
    }
}

/* Unlike api_pending_add, this fails the call if no slot is free. A watch stream uses that function
 * instead, because failing its call would end all of its watchers. */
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

/* Scheduled reads are not checked. The timeout is meant for consensus, and a large read can take
 * longer. */
void api_pending_expire(struct sr_api *api, uint64_t now_ns)
{
    /* The oldest call expires first, which limit_older_deadlines ensures. */
    while (!sr_list_is_empty(&api->waiting)) {
        struct api_pending *oldest = sr_container(api->waiting.next, struct api_pending, age);
        if (oldest->expires_ns > now_ns) {
            return;
        }
        /* A canceled call's command can be lost, and never have a result. Its slot would then count
         * against the identity forever. */
        if (oldest->call == NULL) {
            free_slot(api, oldest);
            continue;
        }
        /* Some waits have a more precise error. For example, a call that pacing has delayed has had
         * no effect, whereas a timeout leaves that open. */
        enum sr_api_error error = oldest->ops->timeout_error;
        api_pending_fail(api, oldest, error != SR_API_NONE ? error : SR_API_TIMED_OUT);
    }
}

void api_pending_fail_all(struct sr_api *api, enum sr_api_error error)
{
    struct api_pending *pending = NULL;
    while ((pending = any_pending(api)) != NULL) {
        /* A proposed command can still be committed, so its client must not conclude that it
         * failed. */
        api_pending_fail(api, pending,
                         pending->ops->source == API_FROM_APPLY ? SR_API_OUTCOME_UNKNOWN : error);
    }
}
