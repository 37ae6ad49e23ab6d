/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a blocking function on a stack of its own, so that a simulator decides when it continues.
 * Not thread-safe.
 */
#ifndef SR_TESTS_SIMULATION_COROUTINE_H
#define SR_TESTS_SIMULATION_COROUTINE_H

#include <stdbool.h>

struct coroutine;

/* Creates a coroutine that calls @run when it is first resumed. */
struct coroutine *coroutine_new(void *(*run)(void *arg), void *arg);
/* Frees its stack, without unwinding it. @coroutine must not be running. */
void coroutine_free(struct coroutine *coroutine);

/* Runs @coroutine until it suspends itself, or returns. No other may be running. */
void coroutine_resume(struct coroutine *coroutine);
/* Suspends the running coroutine. */
void coroutine_suspend(void);
bool coroutine_has_returned(const struct coroutine *coroutine);

#endif
