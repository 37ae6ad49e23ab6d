/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the limits of all accounts (decisions 0127 and 0128). Each identity, which is a user
 * or a certificate's name, has an account of what it uses on this node. No fixed quota suits
 * both one application and a hundred, so each limit depends on the other identities, its
 * neighbors:
 *
 *    space   a percentage of what the other identities leave
 *    time    what the others use, plus a part of the elapsed time that shrinks as they get busier
 *    calls   fewer at once while the others are busy and yet make fewer calls
 *
 * A refresh runs about ten times a second, under the mutex. It corrects the estimates of used
 * space, sums the activity of all accounts, and then sets their limits. Other threads keep
 * charging the atomic counters meanwhile, so all results are approximate. Used time is a debt,
 * which each refresh reduces by what the identity has earned. Index 0 of time_ns is the apply
 * thread, and 1 the client loops.
 */
#include "storage/mvcc/shares/shares.h"

#define MS_NS INT64_C(1000000)
/* Several loops request refreshes, each every 100 ms. Only one in each period takes effect; the
 * margin admits a timer that is slightly early. */
#define REFRESH_NS (90 * MS_NS)
/* Totals can be too low for a moment, so accounts are compared with their peak in this time. */
#define RECONCILE_NS (1000 * MS_NS)
/* Losing this fraction every hour halves an amount in a day. */
#define DECAY_NS      (3600000 * MS_NS)
#define DECAY_DIVISOR 35
/* The time constant of the averages in struct sr_share_load. */
#define LOAD_NS (10000 * MS_NS)

/* An identity with this many recent calls turns on the limits of the others, even if it has no
 * permissions for keys. Otherwise applications that have only certificates would not be protected
 * from each other. A user without a role never counts (is_neighbor). */
#define ACTIVE_CALLS 1000
/* Time is limited if others had calls in this many of the last 64 refreshes. One isolated, short
 * call thus does not slow bulk work. */
#define CONTENDED_REFRESHES 3
/* The part of the elapsed time that is earned, by the calls of the others between two refreshes. It
 * falls quickly until they are busy, and then slowly, so that a trickle of cheap calls cannot stop
 * bulk work. */
#define EARNED_PERCENT_MAX  75
#define EARNED_PERCENT_BUSY 33
#define EARNED_PERCENT_MIN  8
#define BUSY_CALLS          8
#define CALLS_PER_PERCENT   25
/* A user without a role has no reason to use much, and gets this fraction of the usual space. */
#define WITHOUT_ROLE_DIVISOR 64
/* Replicating, logging, and flushing a byte takes other threads about BYTE_NS_MAX. They work in
 * parallel, which delays few calls, so all of it is charged only while the others make many. */
#define BYTE_NS_MIN       2
#define BYTE_NS_MAX       12
#define CALLS_PER_BYTE_NS 16
/* An identity with more than FLOOD_CALLS delayed calls gets half as many through as the others, if
 * they make at least FLOODED_CALLS between refreshes. Small calls are exempt from the limits on
 * time (sr_share_credit_call), so only the limit on calls can slow a flood of them. */
#define FLOOD_CALLS   512
#define FLOODED_CALLS 100

/* The activity of one or more identities since the last refresh. */
struct activity {
    int64_t calls;
    int64_t time_ns[2];
    int active_count;
    uint64_t any;     /* the bits that are in some sr_share.activity */
    uint64_t several; /* and in more than one */
};

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* Subtracts up to @amount, and leaves at least 0. Concurrent additions are kept. */
static void reduce(_Atomic int64_t *value, int64_t amount)
{
    *value -= smaller(*value, amount);
}

/* ---- Space ---- */

/* An account can be negative for a while, if its identity has freed more than it was charged for.
 * That must not conceal the use of the others. */
static int64_t sum_of(const struct sr_shares *shares, size_t resource)
{
    int64_t sum = 0;
    for (size_t i = 0; i < shares->count; i++) {
        sum += larger(shares->list[i]->quotas[resource].used, 0);
    }
    return sum;
}

/* Returns space to those who replaced or deleted records, in the proportion of the history that
 * was removed. If it went to all accounts, an application that overwrites one key would be
 * charged for the records that its neighbor accumulates. */
static void return_compacted(struct sr_shares *shares, const struct sr_space *space)
{
    int64_t removed = space->compacted_to - shares->space.compacted_to;
    if (removed <= 0) {
        return;
    }
    double fraction =
        (double)removed / (double)larger(space->revision - shares->space.compacted_to, removed);
    for (size_t i = 0; i < shares->count; i++) {
        struct sr_share *share = shares->list[i];
        int64_t freed = (int64_t)((double)share->obsolete_bytes * fraction);
        share->obsolete_bytes -= freed;
        reduce(&share->quotas[SR_RESOURCE_DATABASE].used, freed);
    }
}

/* Returns what else was freed to all accounts in proportion to their use. The store does not record
 * who owns what, so only the measured total shows that something was freed. Accounts are never
 * scaled up, because the rest of the total, such as use that has decayed, has no known owner. */
static void reconcile(struct sr_shares *shares, size_t resource, int64_t total)
{
    int64_t sum = sum_of(shares, resource);
    double freed = sum > total ? (double)(sum - total) / (double)sum : 0;
    for (size_t i = 0; i < shares->count; i++) {
        _Atomic int64_t *used = &shares->list[i]->quotas[resource].used;
        reduce(used, (int64_t)((double)*used * freed));
    }
}

/* Old records gradually stop counting toward any account. Otherwise the largest application would
 * be limited first, and not the one that grows fastest. Request IDs, leases, and hidden subjects do
 * not decay. They count until they are freed, and reconcile then returns them. */
static void decay(struct sr_share *share)
{
    /* Adding 1 lets small amounts reach 0 despite the integer division. */
    for (size_t i = SR_RESOURCE_DATABASE; i <= SR_RESOURCE_SUBJECTS; i++) {
        reduce(&share->quotas[i].used, share->quotas[i].used / DECAY_DIVISOR + 1);
    }
    reduce(&share->recent_calls, share->recent_calls / DECAY_DIVISOR + 1);
}

static void update_use(struct sr_shares *shares, struct sr_space *space, uint64_t now_ns)
{
    return_compacted(shares, space);
    bool reconciles = now_ns - shares->reconciled_ns >= RECONCILE_NS;
    for (size_t i = 0; i < SR_STORED_RESOURCES; i++) {
        shares->peaks[i] = larger(shares->peaks[i], space->totals[i]);
        if (reconciles) {
            reconcile(shares, i, shares->peaks[i]);
            shares->peaks[i] = space->totals[i];
            shares->reconciled_ns = now_ns;
        }
    }
    /* Memory is charged and returned exactly, so the accounts add up to its total and need no
     * correction. */
    for (size_t i = SR_STORED_RESOURCES; i < SR_SPACE_RESOURCES; i++) {
        space->totals[i] = sum_of(shares, i);
    }
    if (now_ns - shares->decayed_ns >= DECAY_NS) {
        shares->decayed_ns = now_ns;
        for (size_t i = 0; i < shares->count; i++) {
            decay(shares->list[i]);
        }
    }
}

static int64_t space_limit(const struct sr_share *share, const struct sr_space *space,
                           size_t resource)
{
    /* The audit log may outgrow its budget. What it can exhaust is the database, in which it has
     * more space than puts. Otherwise a writer near the quota would leave no share for reads. */
    size_t pool = resource == SR_RESOURCE_AUDIT ? SR_RESOURCE_DATABASE : resource;
    int64_t capacity =
        resource == SR_RESOURCE_AUDIT ? space->read_limit_bytes : space->capacities[pool];
    int64_t left = capacity - larger(space->totals[pool] - share->quotas[resource].used, 0);
    if (!sr_share_is_limited(share)) {
        /* Even the only application is held to the capacity of the tables in memory, which could
         * otherwise outgrow a small node. The database needs no such bound here, because the space
         * alarm stops puts when it is full. */
        bool takes_memory = resource >= SR_RESOURCE_SUBJECTS && resource <= SR_RESOURCE_HIDDEN;
        bool is_exempt = share->shares->percent == 0 || share->kind == SR_IDENTITY_ADMINISTRATOR;
        return takes_memory && !is_exempt ? left : INT64_MAX;
    }
    if (pool == SR_RESOURCE_DATABASE && space->totals[pool] > capacity) {
        return INT64_MAX; /* the space alarm takes over, and permits deletes */
    }
    if (resource == SR_RESOURCE_RESPONSES) {
        /* An identity over this limit has its calls delayed. So the limit ignores what the others
         * hold, or clients that do not read their responses could stall this one. */
        left = space->capacities[pool];
    }
    /* The second bound matters for the audit log, whose budget can be less than a share of the
     * database. */
    int64_t limit = smaller(left * share->shares->percent / 100, space->capacities[resource]);
    return share->kind == SR_IDENTITY_WITHOUT_ROLE ? limit / WITHOUT_ROLE_DIVISOR : limit;
}

static void limit_space(struct sr_share *share)
{
    for (size_t resource = 0; resource < SR_SPACE_RESOURCES; resource++) {
        share->quotas[resource].limit = space_limit(share, &share->shares->space, resource);
    }
}

/* This sets the limits at once, because a new account has none on space, and could take any amount
 * before the next refresh. */
void sr_share_set_kind(struct sr_share *share, enum sr_identity_kind kind)
{
    pthread_mutex_lock(&share->shares->mutex);
    share->kind = kind;
    /* Before the first refresh, the capacities are 0, and a limit would reject everything. The
     * account without a name is that of unidentified callers, and no refresh would update its
     * limits. */
    if (share->shares->refreshed_ns != 0 && share->name[0] != 0) {
        limit_space(share);
    }
    pthread_mutex_unlock(&share->shares->mutex);
}

/* ---- Time and calls ---- */

/* No identity yields to a user without a role, who could otherwise slow down every application. */
static bool is_neighbor(const struct sr_share *share)
{
    return share->kind != SR_IDENTITY_WITHOUT_ROLE;
}

static void add_activity(struct activity *all, struct sr_share *share)
{
    if (!is_neighbor(share)) {
        share->activity = 0;
        return;
    }
    /* A call that is still in progress also counts as activity below, so a stalled identity does
     * not look idle. */
    int64_t calls = share->calls;
    share->recent_calls += calls;
    share->activity =
        share->activity << 1 | (calls > 0 || share->quotas[SR_RESOURCE_CALLS].used > 0);
    all->calls += calls;
    all->time_ns[0] += share->time_ns[0];
    all->time_ns[1] += share->time_ns[1];
    all->active_count += share->recent_calls >= ACTIVE_CALLS;
    all->several |= all->any & share->activity;
    all->any |= share->activity;
}

/* Adjusts the limit on concurrent calls: it halves while the identity gets more calls through than
 * its busy neighbors, and otherwise recovers by an eighth. Below 8, that increase would round to
 * nothing. @other_calls is 0 unless the others are busy. The usual minimum still lets enough writes
 * share one commit, and only a flood goes below it. */
static void limit_calls(struct sr_share *share, int64_t calls, int64_t other_calls)
{
    struct sr_quota *quota = &share->quotas[SR_RESOURCE_CALLS];
    bool floods = share->delayed_count > FLOOD_CALLS && other_calls >= FLOODED_CALLS;
    if (floods && 2 * calls > other_calls) {
        quota->limit = larger(quota->limit / 2, SR_SHARE_CALLS_MIN / 8);
    } else if (other_calls > 0 && calls > other_calls) {
        quota->limit = larger(quota->limit / 2, SR_SHARE_CALLS_MIN);
    } else {
        quota->limit = smaller(quota->limit * 9 / 8, SR_SHARE_CALLS_MAX);
    }
}

/* Paces the expiry of leases, which takes apply time without any call that could be delayed.
 * Further expiries wait until the earlier ones have been charged, because only then is the debt
 * known. After a timeout, those count as lost. Expiry never stops, or an identity could keep its
 * locks by staying over its limit. It only slows down: to a quarter while the others are busy, and
 * to a 64th while the identity exceeds its apply time. */
static void limit_expiry(struct sr_share *share, bool others_are_busy, int64_t elapsed_ns)
{
    share->expiries_waited_ns += elapsed_ns;
    if (share->expiries > 0 && share->expiries_waited_ns < SR_REQUEST_TIMEOUT_MS * MS_NS) {
        return;
    }
    int divisor = sr_share_exceeds(share, SR_RESOURCE_APPLY_TIME) ? 64 : others_are_busy ? 4 : 1;
    reduce(&share->expiring_keys, SR_SHARE_EXPIRING_KEYS_MAX / divisor);
    share->expiries = 0;
    share->expiries_waited_ns = 0;
}

static int64_t earned_percent(int64_t other_calls)
{
    return other_calls < BUSY_CALLS
               ? EARNED_PERCENT_MAX -
                     (EARNED_PERCENT_MAX - EARNED_PERCENT_BUSY) * other_calls / BUSY_CALLS
               : larger(EARNED_PERCENT_BUSY - other_calls / CALLS_PER_PERCENT, EARNED_PERCENT_MIN);
}

int64_t sr_share_byte_ns(const struct sr_share *share)
{
    return smaller(BYTE_NS_MIN + share->demand / CALLS_PER_BYTE_NS, BYTE_NS_MAX);
}

/* Returns the moving average @per_second after @amount was used in @elapsed_ns. A negligible one
 * becomes 0, because it would otherwise decay to a subnormal number, which is slow to compute with.
 */
static double average(double per_second, int64_t amount, int64_t elapsed_ns)
{
    double next =
        (per_second * (double)LOAD_NS + (double)amount * 1e9) / (double)(LOAD_NS + elapsed_ns);
    return next < 1e-6 ? 0 : next;
}

/* This must precede limit_rates, which resets the times. */
static void update_load(struct sr_share *share, int64_t elapsed_ns)
{
    struct sr_share_load *load = &share->load;
    load->calls = average(load->calls, atomic_exchange(&share->received_calls, 0), elapsed_ns);
    for (size_t i = 0; i < 2; i++) {
        load->time_ns[i] = average(load->time_ns[i], share->time_ns[i], elapsed_ns);
    }
}

static void limit_rates(struct sr_share *share, const struct activity *all, int64_t elapsed_ns)
{
    int64_t calls = atomic_exchange(&share->calls, 0);
    int64_t other_calls = larger(all->calls - (is_neighbor(share) ? calls : 0), 0);
    /* The refreshes in which another identity was active: either several were, or one that was
     * not this one. */
    uint64_t others = all->several | (all->any & ~share->activity);
    /* The count includes this identity if it is active, and it must not be its own neighbor. */
    share->has_active_neighbor = all->active_count > (share->recent_calls >= ACTIVE_CALLS);
    bool is_contended =
        sr_share_is_limited(share) && __builtin_popcountll(others) >= CONTENDED_REFRESHES;
    /* If the others have calls in progress but have made no new ones, this identity may have
     * stalled them. Their demand is then kept, or stalling them would earn it more time. */
    if (other_calls > 0 || (others & 1) == 0) {
        /* Demand rises at once but falls gradually, so that one quiet period of the others does not
         * lift the limits. */
        share->demand = larger(other_calls, share->demand * 3 / 4);
    }
    bool others_are_busy = share->demand >= BUSY_CALLS;
    int64_t earned_ns = elapsed_ns / 100 * earned_percent(share->demand);
    for (size_t i = 0; i < 2; i++) {
        struct sr_quota *quota = &share->quotas[SR_RESOURCE_APPLY_TIME + i];
        int64_t others_ns = larger(all->time_ns[i] - atomic_exchange(&share->time_ns[i], 0), 0);
        /* Without contention, the limit only makes it pause until the next refresh, so that a
         * burst cannot keep a loop from noticing the first call of another identity. */
        reduce(&quota->used, is_contended ? earned_ns + others_ns : INT64_MAX);
        quota->limit = is_contended                 ? SR_SHARE_BURST_NS
                       : sr_share_is_limited(share) ? SR_SHARE_DEBT_NS_MAX
                                                    : INT64_MAX;
    }
    limit_calls(share, calls, is_contended && others_are_busy ? other_calls : 0);
    limit_expiry(share, others_are_busy, elapsed_ns);
}

void sr_shares_refresh(struct sr_shares *shares, struct sr_space space, uint64_t now_ns)
{
    pthread_mutex_lock(&shares->mutex);
    /* The first refresh sets the baselines. Otherwise the accounts loaded at startup could decay at
     * once, and all earlier compaction would count as new. */
    if (shares->refreshed_ns == 0) {
        shares->reconciled_ns = now_ns;
        shares->decayed_ns = now_ns;
        shares->space = space;
    }
    /* This is signed, because another loop may have refreshed with a later time while this one
     * waited. */
    int64_t elapsed_ns = (int64_t)(now_ns - shares->refreshed_ns);
    if (elapsed_ns >= REFRESH_NS) {
        /* Both loops skip account 0, that of unidentified callers, which is never limited. */
        struct activity all = {0};
        shares->refreshed_ns = now_ns;
        update_use(shares, &space, now_ns);
        shares->space = space;
        for (size_t i = 1; i < shares->count; i++) {
            add_activity(&all, shares->list[i]);
        }
        for (size_t i = 1; i < shares->count; i++) {
            struct sr_share *share = shares->list[i];
            update_load(share, elapsed_ns);
            limit_rates(share, &all, elapsed_ns);
            limit_space(share);
        }
    }
    pthread_mutex_unlock(&shares->mutex);
}
