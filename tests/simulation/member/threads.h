/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a member's blocking threads as coroutines. One runs at a time, until it sleeps or waits for
 * a mutex, a result, or the target. The product starts and joins them with its usual calls.
 */
#ifndef SR_TESTS_SIMULATION_THREADS_H
#define SR_TESTS_SIMULATION_THREADS_H

#include <stddef.h>
#include <stdint.h>

#define THREADS_MAX 10

struct member;

struct threads {
    struct thread *list[THREADS_MAX];
    size_t count;
    uint64_t next_ns;
};

/* Attributes the calls that follow to @member: new threads, targets, clocks, and random numbers.
 * NULL ends that. */
void threads_enter(struct member *member);
/* Returns that member, or the one whose thread is running, or NULL. */
struct member *threads_member(void);
/* Returns the monotonic clock of threads_member. */
uint64_t threads_clock_ns(void);
/* Suspends the running thread, if any. In a dead member, time passes only for the thread, so that
 * it can run to its end. */
void threads_sleep(uint64_t ns);

/* Resumes the threads that are due. */
void threads_step(struct member *member);
/* Frees the threads, all of which must have been joined. */
void threads_close(struct member *member);

#endif
