/* SPDX-License-Identifier: Apache-2.0
 *
 * Delays the calls of an identity (a user or a certificate) that has used too much time, or has too
 * much in progress (decision 0128). Nothing can overtake a command once it is proposed, so one
 * application could otherwise delay all others. Its calls wait in order, and are not unpacked until
 * they run. One that waits for the whole request timeout is rejected, and has had no effect.
 *
 * An identity has one struct sr_share on the node, and a struct api_identity on each client loop.
 *
 * The limits are for the entire node, so the loops on which an identity has delayed calls take
 * turns. Otherwise the loop on which a call finishes would always start the next one.
 */
#include "base/clock.h"
#include "node/api/core/shares.h"
#include "proto/budgets.h"

/* The estimated memory of an open call, by which holds_too_much limits the number of delayed ones.
 * It is also the largest request that is cheap enough to unpack without pacing. */
#define CALL_BYTES 4096

struct delayed_call {
    /* What it first waited for. Its error names this if no resource is exceeded when it is
     * rejected. */
    enum sr_resource resource;
    int64_t bytes;
};

static struct delayed_call *delayed_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct delayed_call);
}

/* Returns the first resource that makes a call wait, or SR_RESOURCES if none does. This file relies
 * on the order of enum sr_resource, which ends with response memory, the two kinds of time, and the
 * calls and writes in progress. Those are freed by waiting. The earlier ones, such as space in the
 * database, cause a rejection where they are needed, and no delay. */
static enum sr_resource obstacle(const struct sr_share *share)
{
    enum sr_resource resource = sr_share_is_limited(share) ? SR_RESOURCE_RESPONSES : SR_RESOURCES;
    while (resource < SR_RESOURCES && !sr_share_exceeds(share, resource)) {
        resource++;
    }
    return resource;
}

/* ---- Turns ---- */

/* Takes this loop out of the line, and with @waits, appends it again. */
static void set_turn(struct api_identity *identity, bool waits)
{
    struct sr_share *share = identity->share;
    /* The mailbox of a stopped loop is about to be freed, so no other loop may find it here. */
    waits = waits && !identity->api->is_stopped;
    pthread_mutex_lock(&share->shares->mutex);
    sr_list_remove(&identity->turn);
    if (waits) {
        sr_list_append(&share->turns, &identity->turn);
    }
    share->turn_count += (unsigned)waits - (unsigned)identity->has_turn;
    identity->has_turn = waits;
    pthread_mutex_unlock(&share->shares->mutex);
}

/* Whether this loop may run delayed calls now. If another one may, it is woken. */
static bool is_next(const struct api_identity *identity)
{
    struct sr_share *share = identity->share;
    /* The count is atomic, so that the usual case of an empty line takes no lock. */
    if (share->turn_count == 0 || obstacle(share) != SR_RESOURCES) {
        return false;
    }
    pthread_mutex_lock(&share->shares->mutex);
    bool is_first = share->turns.next == &identity->turn;
    if (!is_first && !sr_list_is_empty(&share->turns)) {
        /* The mutex keeps that loop from leaving the line and closing meanwhile. */
        sr_mailbox_wake(sr_container(share->turns.next, struct api_identity, turn)->api->mailbox);
    }
    pthread_mutex_unlock(&share->shares->mutex);
    return is_first;
}

void api_pacing_stop(struct sr_api *api)
{
    api->is_stopped = true;
    for (struct api_identity *at = api->last_identity; at != NULL; at = at->next) {
        set_turn(at, false);
    }
}

/* ---- Delayed calls ---- */

/* Runs however the wait ends, including by cancellation. Totals that stayed too high would make
 * shed reject later calls. */
static void destroy_delayed(struct api_pending *pending)
{
    pending->identity->share->delayed_count--;
    pending->identity->share->delayed_bytes -= delayed_of(pending)->bytes;
}

/* A stream's message is not kept, so its service paces it. Logins, probes, and administration must
 * work for an identity that is over its limit. But a large request is expensive to unpack for any
 * method, and an erasure is expensive to apply, so those are paced. So are the calls that
 * applications make for each subject. */
static bool is_exempt(const struct sr_call *call, unsigned flags)
{
    return (flags & STREAM) != 0 || ((flags & (OPEN | ROOT | ADMIN_ONLY)) != 0 &&
                                     (flags & (ERASES | READS_SUBJECT | WRITES_SUBJECT)) == 0 &&
                                     call->message.size <= CALL_BYTES);
}

bool api_pace(struct sr_api *api, struct sr_call *call, unsigned flags)
{
    /* A delayed call has requested no result, so it accepts none. Only run_delayed continues it. */
    static const struct api_pending_ops ops = {
        .source = API_FROM_NONE, .timeout_error = SR_API_THROTTLED, .destroy = destroy_delayed};
    struct api_identity *identity = call->identity;
    struct sr_share *share = identity->share;
    if (is_exempt(call, flags)) {
        return true;
    }
    enum sr_resource resource = obstacle(share);
    /* The obstacle is only the first of the exceeded resources, so it can conceal loop time. */
    bool lacks_loop_time =
        resource != SR_RESOURCES && sr_share_exceeds(share, SR_RESOURCE_LOOP_TIME);
    /* A call that runs again, as after a read index, has had its turn, and waits only for loop
     * time. A new call also waits if any loop has delayed ones, or it would overtake them. */
    if (call->is_admitted ? !lacks_loop_time : resource == SR_RESOURCES && share->turn_count == 0) {
        call->is_admitted = true;
        return true;
    }
    /* A delayed call must not count as in progress, or it would be its own obstacle. */
    call->is_admitted = false;
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending == NULL) {
        return false;
    }
    call->stages.current = SR_STAGE_SHARE;
    /* Without an obstacle, the call waits only behind earlier calls, so those are recorded as the
     * cause. */
    *delayed_of(pending) =
        (struct delayed_call){.resource = resource != SR_RESOURCES ? resource : SR_RESOURCE_CALLS,
                              .bytes = (int64_t)call->message.size};
    share->delayed_bytes += delayed_of(pending)->bytes;
    share->delayed_count++;
    sr_list_append(&identity->delayed, &pending->link);
    if (resource != SR_RESOURCES) {
        sr_share_report(share, resource);
    }
    /* A loop that is in the line already must keep its place, or each new call would move it to the
     * end. */
    if (!identity->has_turn) {
        set_turn(identity, true);
    }
    /* The obstacle may have gone before this loop joined the line, and nothing would wake it. */
    api_identity_wake(identity);
    api_schedule_poll(api);
    return false;
}

/* Whether the delayed calls hold too much of the memory that other identities need. The size of
 * their requests is not limited if they only wait for earlier calls, because they then leave as
 * fast as the node can serve them. */
static bool holds_too_much(const struct sr_share *share, enum sr_resource resource)
{
    return share->delayed_count * CALL_BYTES > (int64_t)sr_budget(SR_BUDGET_CALLS) / 4 ||
           (resource < SR_RESOURCE_CALLS &&
            share->delayed_bytes > (int64_t)sr_budget(SR_BUDGET_SERVED) / 2);
}

/* Rejects the calls that have waited too long, and the newest of too many. The queue is in the
 * order of expiry, so only its head is checked for that. The totals are those of all loops, but a
 * loop can reject only its own calls. */
static void shed(struct sr_api *api, struct api_identity *identity, uint64_t now_ns)
{
    enum sr_resource resource = obstacle(identity->share);
    /* The obstacle can change while calls wait. This runs at every poll, so only a change is
     * counted and logged. */
    if (resource < SR_RESOURCE_CALLS && resource != identity->obstacle) {
        sr_share_report(identity->share, resource);
    }
    identity->obstacle = resource;
    while (!sr_list_is_empty(&identity->delayed)) {
        bool is_full = holds_too_much(identity->share, resource);
        struct api_pending *pending =
            sr_container(is_full ? identity->delayed.previous : identity->delayed.next,
                         struct api_pending, link);
        if (!is_full && pending->expires_ns > now_ns) {
            return;
        }
        enum sr_resource cause =
            resource != SR_RESOURCES ? resource : delayed_of(pending)->resource;
        api_fail_share(api_pending_drop(api, pending), SR_API_THROTTLED, cause);
    }
}

static void run_delayed(struct sr_api *api, struct api_identity *identity, api_dispatcher *dispatch)
{
    while (!sr_list_is_empty(&identity->delayed) && obstacle(identity->share) == SR_RESOURCES) {
        struct api_pending *pending =
            sr_container(identity->delayed.next, struct api_pending, link);
        unsigned tries = pending->tries;
        struct sr_call *call = api_pending_drop(api, pending);
        /* Otherwise api_pace would queue the call again, since this loop is still in the line. */
        call->is_admitted = true;
        dispatch(api, call, tries);
    }
    /* This loop goes to the end of the line, so that the others get their turn. If it has no calls
     * left, the caller removes it. */
    set_turn(identity, true);
}

void api_pacing_poll(struct sr_api *api, api_dispatcher *dispatch)
{
    for (struct sr_list *at = api->delayed.next; at != &api->delayed;) {
        struct api_identity *identity = sr_container(at, struct api_identity, delayed_link);
        if (!sr_list_is_empty(&identity->delayed) && is_next(identity)) {
            run_delayed(api, identity, dispatch);
        }
        shed(api, identity, sr_clock_monotonic_ns());
        /* The link is read after the calls have run, which can append identities to the list, and
         * before this one is removed. */
        at = at->next;
        if (sr_list_is_empty(&identity->delayed)) {
            sr_list_remove(&identity->delayed_link);
            set_turn(identity, false);
        }
        /* This also runs if this loop has no calls left, because it wakes the loop whose turn it
         * is. */
        if (is_next(identity)) {
            api_schedule_poll(api);
        }
    }
}
