/* SPDX-License-Identifier: Apache-2.0
 *
 * While a member applies a step of an index, its writes and linearizable reads wait. So the length
 * of a step decides what a build adds to their latency, and the pause after it decides what the
 * build takes from their throughput:
 *
 *    1. A step takes about as long as a commit, for which such a call waits anyway.
 *    2. The pause grows with the number of other entries that were applied around the last step.
 *       A build thus takes the time that clients leave. The pause is bounded, so it always ends.
 *    3. A step waits for followers that lag, and for the flush, so that no backlog builds up in
 *       front of a client that arrives later.
 */
#include "node/cluster/index/pacer.h"

#include <string.h>

#include "proto/limits.h"

#define MS UINT64_C(1000000)

/* Bounds on the time that apply should spend on a step. Shorter steps would mostly cost commits. */
#define STEP_NS_MIN (MS / 2)
#define STEP_NS_MAX (5 * MS)
/* About 20 small records. It bounds the number of log entries that a build takes. */
#define COST_MIN 512
/* After this time without a step, the last one was probably that of another index. */
#define FORGET_NS (2000 * MS)
/* A new time has this fraction of the weight in the moving average. */
#define AVERAGE_DIVISOR 8

/* The pause is as long as the step for each other entry since the previous step, up to this many. A
 * longer pause admits more entries, so clients that keep the log busy reach the maximum. */
#define PAUSE_FACTOR_MAX 9
#define PAUSE_NS_MAX     (250 * MS)
/* The node's other threads need a chance to take the proposer, whose mutex is not fair. */
#define PAUSE_NS_MIN (MS / 50)
#define POLL_NS      (MS / 2)

static uint64_t clamp(uint64_t value, uint64_t min, uint64_t max)
{
    return value < min ? min : value > max ? max : value;
}

static uint64_t increase(uint64_t from, uint64_t to)
{
    return to > from ? to - from : 0;
}

void sr_index_pacer_record(struct sr_index_pacer *pacer, struct sr_index_step step,
                           struct sr_index_sample sample)
{
    uint64_t *last_index = &pacer->step_indexes[SR_INDEX_PACER_WINDOW - 1];
    uint64_t other_entries = increase(*last_index + 1, sample.applied_index);
    uint64_t factor = clamp(other_entries, 0, PAUSE_FACTOR_MAX);
    /* One stalled commit must not lengthen the next dozens of steps. */
    uint64_t commit_ns =
        clamp(increase(step.proposed_ns + step.apply_ns, sample.now_ns), 0, STEP_NS_MAX);
    pacer->commit_ns = (pacer->commit_ns * (AVERAGE_DIVISOR - 1) + commit_ns) / AVERAGE_DIVISOR;
    pacer->pause_ns = clamp(factor * step.apply_ns, PAUSE_NS_MIN, PAUSE_NS_MAX);
    pacer->step = step;
    pacer->step_end_ns = sample.now_ns;
    memmove(pacer->step_indexes, pacer->step_indexes + 1,
            sizeof(pacer->step_indexes) - sizeof(pacer->step_indexes[0]));
    *last_index = sample.applied_index;
}

/* The time for a unit of cost depends on the machine, and on what is cached, so the last step is
 * the measure. The cost at most doubles, because that step may have finished early with its index.
 */
static uint32_t next_cost(const struct sr_index_pacer *pacer)
{
    uint64_t wanted_ns = clamp(pacer->commit_ns, STEP_NS_MIN, STEP_NS_MAX);
    uint64_t cost =
        pacer->step.cost * wanted_ns / clamp(pacer->step.apply_ns, wanted_ns / 2, UINT64_MAX);
    return (uint32_t)clamp(cost, COST_MIN, SR_INDEX_STEP_COST);
}

struct sr_index_pace sr_index_pacer_next(const struct sr_index_pacer *pacer,
                                         struct sr_index_sample sample)
{
    uint64_t paused_ns = increase(pacer->step_end_ns, sample.now_ns);
    if (paused_ns < pacer->pause_ns) {
        return (struct sr_index_pace){.wait_ns = pacer->pause_ns - paused_ns};
    }
    /* A follower that never catches up must not stop the build. */
    bool awaits_follower =
        sample.followers_applied_index < pacer->step_indexes[0] && paused_ns < PAUSE_NS_MAX;
    if (awaits_follower || sample.awaits_flush) {
        return (struct sr_index_pace){.wait_ns = POLL_NS};
    }
    return (struct sr_index_pace){.cost = paused_ns > FORGET_NS ? COST_MIN : next_cost(pacer)};
}
