/* SPDX-License-Identifier: Apache-2.0
 *
 * Measures what the requests to consensus wait for, for the slow-call log (decision 0295).
 *
 * Entries are applied in order. So once a request has its place in the log, it waits for whatever
 * the oldest unapplied entry waits for, and two stopwatches serve all requests of a node:
 *
 *   apply   runs while the storage thread has entries to process
 *   sync    runs while the next entry for that thread is being written to this node's Raft log
 *
 * Consensus reads them when a request gets its place, and again when it has a result. All other
 * time is spent waiting for other members. The first reading goes to memory of the caller, which
 * can therefore also explain a request that never gets a result.
 *
 * Nothing here takes a lock, or influences a result. Times are monotonic nanoseconds.
 */
#ifndef SR_NODE_CONSENSUS_CORE_WAIT_CLOCKS_H
#define SR_NODE_CONSENSUS_CORE_WAIT_CLOCKS_H

#include <stdatomic.h>
#include <stddef.h>

#include "base/clock.h"

/* One thread starts and stops it, and any may read it. The zero value is stopped at 0. */
struct sr_stopwatch {
    /* Bit 0: it runs. The other bits have the total if it is stopped, and otherwise the time at
     * which the total would have been 0. One word keeps the two consistent for readers. */
    _Atomic uint64_t state;
};

/* Starts or stops @watch, unless it already is in that state. @now_ns must not decrease. */
static inline void sr_stopwatch_set(struct sr_stopwatch *watch, bool runs, uint64_t now_ns)
{
    uint64_t state = atomic_load_explicit(&watch->state, memory_order_relaxed);
    if ((state & 1) != (uint64_t)runs) {
        atomic_store_explicit(&watch->state, (now_ns - (state >> 1)) << 1 | (uint64_t)runs,
                              memory_order_relaxed);
    }
}

/* Returns the total. If @watch has changed since @now_ns, the result is off by at most that time,
 * and so can be below an earlier one. */
static inline int64_t sr_stopwatch_read(const struct sr_stopwatch *watch, uint64_t now_ns)
{
    uint64_t state = atomic_load_explicit(&watch->state, memory_order_relaxed);
    int64_t value = (int64_t)(state >> 1);
    return (state & 1) != 0 ? (int64_t)now_ns - value : value;
}

struct sr_wait_clocks {
    struct sr_stopwatch sync;  /* set by the consensus loop */
    struct sr_stopwatch apply; /* set by the storage thread */
};

struct sr_wait_reading {
    uint64_t at_ns; /* 0: there is no reading */
    int64_t sync_ns;
    int64_t apply_ns;
};

/* Reads both stopwatches. There is no reading if @clocks is NULL, as in the simulator. */
static inline struct sr_wait_reading sr_wait_clocks_at(const struct sr_wait_clocks *clocks,
                                                       uint64_t now_ns)
{
    if (clocks == NULL) {
        return (struct sr_wait_reading){0};
    }
    return (struct sr_wait_reading){.at_ns = now_ns,
                                    .sync_ns = sr_stopwatch_read(&clocks->sync, now_ns),
                                    .apply_ns = sr_stopwatch_read(&clocks->apply, now_ns)};
}

/* The same for a caller that does not have the current time. */
static inline struct sr_wait_reading sr_wait_clocks_now(const struct sr_wait_clocks *clocks)
{
    return sr_wait_clocks_at(clocks, clocks != NULL ? sr_clock_monotonic_ns() : 0);
}

/* The reading at which a request got its place in the log. It must outlive consensus. Its owner may
 * reuse it for a request with a higher sequence number, and then no longer gets the earlier one. */
struct sr_wait_mark {
    _Atomic uint64_t sequence; /* of the request that the reading belongs to */
    struct sr_wait_reading reading;
};

/* Sets @mark, which may be NULL, on the consensus loop. Neither a retry nor an older request
 * replaces a reading, so the owner can use it without a lock. */
static inline void sr_wait_mark_set(struct sr_wait_mark *mark, uint64_t sequence,
                                    struct sr_wait_reading reading)
{
    if (mark != NULL && atomic_load_explicit(&mark->sequence, memory_order_relaxed) < sequence) {
        mark->reading = reading;
        atomic_store_explicit(&mark->sequence, sequence, memory_order_release);
    }
}

/* Returns the reading for the owner's latest request, @sequence, or NULL if it has no place yet. */
static inline const struct sr_wait_reading *sr_wait_mark_get(const struct sr_wait_mark *mark,
                                                             uint64_t sequence)
{
    return atomic_load_explicit(&mark->sequence, memory_order_acquire) == sequence ? &mark->reading
                                                                                   : NULL;
}

#endif
