/* SPDX-License-Identifier: Apache-2.0
 *
 * While a member applies a step of an index, its writes and linearizable reads wait. So the length
 * of a step decides what a build adds to their latency, and the pause after it decides what the
 * build takes from their throughput:
 *
 *    1. Steps are long only while no client is active.
 *    2. The pause grows with the clients' activity. It is bounded, so a build always ends.
 *    3. A step waits for followers that lag, and for the flush, so that no backlog builds up in
 *       front of a client that arrives later.
 *
 * The leader sees the clients of all members without counting calls. Each write and each audited
 * read is in an entry of its log, and each other linearizable read is in one of its read rounds.
 */
#include "node/cluster/index/pacer.h"

#include <string.h>

#include "proto/limits.h"

#define MS       UINT64_C(1000000)
#define NS_PER_S 1e9

/* The time that apply should spend on a step. The first is about that of a fast commit. The second
 * is long enough that such commits between the steps matter little. */
#define ACTIVE_STEP_NS (1 * MS)
#define IDLE_STEP_NS   (10 * MS)
/* About 20 small records. It bounds the number of log entries that a build takes. */
#define COST_MIN   512

#define ACTIVE_NS  (2000 * MS) /* after the last sign of a client */
#define AVERAGE_NS (500 * MS)  /* the time constant of the moving averages */
/* Health checks and the command that waits for the build read too, and must not slow it down. */
#define IGNORED_READ_RATE 25
/* A few large transactions can saturate apply, so this much of its time counts as an entry. */
#define APPLY_NS_PER_ENTRY (2 * MS)

/* With this many entries and read rounds in a second, clients count as busy (decision 0309). */
#define BUSY_RATE 100
/* A pause is then this many times as long as its step, so steps take 1 % of apply's time. Their
 * commits and flushes take about twice as much again from the machine. */
#define PAUSE_FACTOR_MAX 100
/* The node's other threads need a chance to take the proposer, whose mutex is not fair. */
#define PAUSE_NS_MIN (MS / 10)
#define PAUSE_NS_MAX (250 * MS)
#define POLL_NS      (2 * MS)

static uint64_t clamp(uint64_t value, uint64_t min, uint64_t max)
{
    return value < min ? min : value > max ? max : value;
}

static uint64_t increase(uint64_t from, uint64_t to)
{
    return to > from ? to - from : 0;
}

/* Returns the average @rate after @count more events in @elapsed_ns, which may be 0. */
static double average(double rate, double count, uint64_t elapsed_ns)
{
    return (rate * AVERAGE_NS + count * NS_PER_S) / (double)(AVERAGE_NS + elapsed_ns);
}

void sr_index_pacer_observe(struct sr_index_pacer *pacer, struct sr_index_sample sample)
{
    const struct sr_index_sample last = pacer->sample.now_ns != 0 ? pacer->sample : sample;
    uint64_t elapsed_ns = increase(last.now_ns, sample.now_ns);
    uint64_t entries = increase(last.client_entries, sample.client_entries);
    uint64_t client_entries = last.client_entries + entries; /* never decreases */
    uint64_t reads = increase(last.read_rounds, sample.read_rounds);
    /* Without an entry of a client, the time is that of the cluster's own commands. */
    if (entries > 0) {
        entries += increase(last.apply_ns, sample.apply_ns) / APPLY_NS_PER_ENTRY;
    }
    pacer->entry_rate = average(pacer->entry_rate, (double)entries, elapsed_ns);
    pacer->read_rate = average(pacer->read_rate, (double)reads, elapsed_ns);
    if (entries > 0 || (reads > 0 && pacer->read_rate > IGNORED_READ_RATE)) {
        pacer->active_until_ns = sample.now_ns + ACTIVE_NS;
    }
    pacer->sample = sample;
    pacer->sample.client_entries = client_entries;
}

void sr_index_pacer_record(struct sr_index_pacer *pacer, struct sr_index_sample sample,
                           uint32_t cost, uint64_t step_ns)
{
    pacer->commit_ns = increase(pacer->sample.now_ns + step_ns, sample.now_ns);
    pacer->sample.apply_ns += step_ns; /* or the build would yield to itself */
    sr_index_pacer_observe(pacer, sample);
    pacer->step_cost = cost;
    pacer->step_ns = step_ns;
    pacer->step_end_ns = sample.now_ns;
    memmove(pacer->step_indexes, pacer->step_indexes + 1,
            sizeof(pacer->step_indexes) - sizeof(pacer->step_indexes[0]));
    pacer->step_indexes[SR_INDEX_PACER_WINDOW - 1] = sample.applied_index;
}

/* The share of calls that meet a step or its flush is the share of time that those take, even on
 * machines that are otherwise idle. So only a long pause protects the 99th percentile of latency.
 * It grows with the square of the load, so that a few calls per second do not make a build take
 * hours. */
static uint64_t pause_ns(const struct sr_index_pacer *pacer)
{
    double rate = pacer->entry_rate;
    rate += pacer->read_rate > IGNORED_READ_RATE ? pacer->read_rate - IGNORED_READ_RATE : 0;
    double load = rate < BUSY_RATE ? rate / BUSY_RATE : 1;
    double factor = 1 + (PAUSE_FACTOR_MAX - 1) * load * load;
    return clamp((uint64_t)(factor * (double)pacer->step_ns), PAUSE_NS_MIN, PAUSE_NS_MAX);
}

/* The time for a unit of cost depends on the machine, and on what is cached, so the last step is
 * the measure. The cost at most doubles, because that step may have finished early with its index.
 */
static uint32_t next_cost(const struct sr_index_pacer *pacer, uint64_t wanted_ns)
{
    uint64_t cost = pacer->step_cost * wanted_ns / clamp(pacer->step_ns, wanted_ns / 2, UINT64_MAX);
    return (uint32_t)clamp(cost, COST_MIN, SR_INDEX_STEP_COST);
}

struct sr_index_pace sr_index_pacer_next(const struct sr_index_pacer *pacer)
{
    const struct sr_index_sample *sample = &pacer->sample;
    bool is_active = sample->now_ns < pacer->active_until_ns;
    uint64_t paused_ns = increase(pacer->step_end_ns, sample->now_ns);
    uint64_t wanted_ns = is_active ? pause_ns(pacer) : PAUSE_NS_MIN;
    if (paused_ns < wanted_ns) {
        return (struct sr_index_pace){.wait_ns = wanted_ns - paused_ns};
    }
    /* A follower that never catches up must not stop the build. */
    bool awaits_follower =
        sample->followers_applied_index < pacer->step_indexes[0] && paused_ns < PAUSE_NS_MAX;
    if (awaits_follower || sample->awaits_flush) {
        return (struct sr_index_pace){.wait_ns = POLL_NS};
    }
    /* After a long interruption, the last step was probably that of another index. */
    if (paused_ns > ACTIVE_NS) {
        return (struct sr_index_pace){.cost = COST_MIN};
    }
    /* Slow commits would otherwise take most of the time, and their clients wait longer anyway. */
    uint64_t idle_ns = clamp(2 * pacer->commit_ns, IDLE_STEP_NS, 5 * IDLE_STEP_NS);
    return (struct sr_index_pace){.cost = next_cost(pacer, is_active ? ACTIVE_STEP_NS : idle_ns)};
}
