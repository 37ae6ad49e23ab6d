/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides monotonic time for durations and wall-clock time for timestamps. Call these functions
 * directly: the simulator and the unit tests replace the clock at link time.
 */
#ifndef SR_BASE_CLOCK_H
#define SR_BASE_CLOCK_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Returns monotonic nanoseconds, for durations and timeouts. After sr_clock_watch, it excludes time
 * during which the process was paused. */
uint64_t sr_clock_monotonic_ns(void);
/* The same in milliseconds. */
static inline uint64_t sr_clock_monotonic_ms(void)
{
    return sr_clock_monotonic_ns() / 1000000;
}
/* Returns milliseconds since boot, including pauses and suspension. Use it for the age of something
 * that other nodes can change meanwhile. */
uint64_t sr_clock_boot_ms(void);
/* Returns milliseconds since 1970 UTC. Use it for timestamps, never for ordering. */
uint64_t sr_clock_wall_ms(void);

/* Starts a thread that detects process pauses (SIGSTOP, VM migration or snapshot) and logs those
 * longer than a second. Each pause then advances the monotonic clock by at most 250 ms; otherwise
 * all peers and clients would appear to have timed out. Call it once, in a long-running process. */
void sr_clock_watch(void);

/* Waits on @cond, which is from sr_cond_init, until sr_clock_monotonic_ns reaches @until_ns.
 * Returns false if the deadline had already passed. Otherwise recheck the predicate, as after
 * pthread_cond_wait. */
bool sr_clock_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t until_ns);

/* Sleep for @ms, or until @stop is true; it is read 20 times a second, and may be NULL. Returns
 * false when @stop is true. Never call this in an event loop. */
bool sr_clock_sleep(uint64_t ms, const atomic_bool *stop);

/* ---- The checked clock ----
 *
 * The wall clock, checked against elapsed monotonic time (decision 0078). Code that deletes or
 * replaces something because of its age must use this, never the wall clock alone.
 *
 * The process has a reference time that follows the wall clock, but never goes back and advances at
 * most twice as fast as the monotonic clock. The wall clock is trusted while it is within
 * SR_CLOCK_TOLERANCE_MS of the reference. So a clock that is wrong for some time brings a deletion
 * forward by at most that time plus the tolerance.
 *
 * Times are milliseconds since 1970 UTC. Any thread may call these functions; none blocks.
 */

#define SR_CLOCK_TOLERANCE_MS UINT64_C(3600000)

/* The range of the current time. Both ends equal the wall clock while it is trusted; otherwise one
 * of them does. */
struct sr_time_range {
    uint64_t earliest_ms; /* decides whether something is old enough */
    uint64_t latest_ms;   /* decides whether a date is in the future */
};

/* Check @wall_ms, a current reading of the wall clock. Without a reference it is trusted. */
struct sr_time_range sr_checked_clock(uint64_t wall_ms);

/* Returns the time that a leader writes to the log when the wall clock reads @wall_ms (decision
 * 0089). It is within the tolerance of the reference, apart from a downtime. */
uint64_t sr_commit_clock(uint64_t wall_ms);
/* Lets sr_commit_clock run ahead of the reference by @downtime_ms, up to 31 days. That is how far
 * the wall clock was ahead when the process started. */
void sr_commit_clock_set_downtime(uint64_t downtime_ms);

/* Set the reference of this process; 0: none. A node does so in node/datadir/clock_guard.h. */
void sr_checked_clock_set(uint64_t reference_ms);

/* The reference that follows @reference_ms when @elapsed_ms of monotonic time have passed and the
 * wall clock reads @wall_ms. If that is within the tolerance of @confirmed_ms, a time that an
 * operator has confirmed (0: none), the result is @wall_ms. A pure function. */
uint64_t sr_checked_clock_advance(uint64_t reference_ms, uint64_t elapsed_ms, uint64_t wall_ms,
                                  uint64_t confirmed_ms);

#endif
