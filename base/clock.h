/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides monotonic time for durations and wall-clock time for timestamps. Code that also runs in
 * the simulator takes a struct sr_clock; other code may call the functions directly.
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
/* Returns milliseconds since 1970 UTC. Use it for timestamps, never for ordering. */
uint64_t sr_clock_wall_ms(void);

/* Starts a thread that detects process pauses (SIGSTOP, VM migration or snapshot) and logs those
 * longer than a second. Each pause then advances the monotonic clock by at most 250 ms; otherwise
 * all peers and clients would appear to have timed out. Call it once, in a long-running process. */
void sr_clock_watch(void);

/* Waits on @cond, which must use CLOCK_MONOTONIC, until sr_clock_monotonic_ns reaches @until_ns.
 * Returns false if the deadline had already passed. Otherwise recheck the predicate, as after
 * pthread_cond_wait. */
bool sr_clock_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t until_ns);

/* Sleep for @ms, or until @stop is true; it is read 20 times a second, and may be NULL. Returns
 * false when @stop is true. Never call this in an event loop. */
bool sr_clock_sleep(uint64_t ms, const atomic_bool *stop);

struct sr_clock {
    uint64_t (*monotonic_ns)(void *arg);
    uint64_t (*wall_ms)(void *arg);
    void *arg;
};

/* The system clock. */
extern const struct sr_clock sr_clock_real;

#endif
