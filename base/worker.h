/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a background task on its own thread, which sleeps between rounds until it is stopped:
 *
 *     static void *run(void *arg)
 *     {
 *         struct guard *guard = arg;
 *         while (sr_worker_sleep(&guard->worker, TICK_MS)) {
 *             tick(guard);
 *         }
 *         return NULL;
 *     }
 *
 * Each task has a thread, so that a hung disk or target blocks only one. A worker runs once.
 */
#ifndef SR_BASE_WORKER_H
#define SR_BASE_WORKER_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct sr_worker {
    atomic_bool is_stopping; /* any thread may read it, or pass it to a call that blocks */
    bool is_woken;           /* under the mutex */
    bool is_running;         /* the owner's thread */
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
};

/* ---- The owner's thread ---- */

void sr_worker_init(struct sr_worker *worker);
/* Starts @run(@arg). @name has at most 15 characters. Aborts on failure. */
void sr_worker_start(struct sr_worker *worker, const char *name, void *(*run)(void *), void *arg);
/* Sets is_stopping and ends all sleeps, without waiting for the thread. */
void sr_worker_cancel(struct sr_worker *worker);
/* Cancels the worker, and waits for its thread if it has one. Idempotent. */
void sr_worker_stop(struct sr_worker *worker);
/* Like sr_worker_stop, but detaches the thread after @ms and returns false. The worker and its
 * argument must then never be freed. */
bool sr_worker_stop_within(struct sr_worker *worker, unsigned ms);
/* Stops the worker, and releases its resources. */
void sr_worker_close(struct sr_worker *worker);

/* ---- The worker's thread ---- */

/* These sleep for @ms, or until sr_clock_monotonic_ns reaches @until_ns. A wakeup ends the sleep
 * early. They return false once the worker is stopping. */
bool sr_worker_sleep(struct sr_worker *worker, uint64_t ms);
bool sr_worker_sleep_until(struct sr_worker *worker, uint64_t until_ns);

/* ---- Any thread ---- */

/* Ends the worker's current sleep, or else its next one. */
void sr_worker_wake(struct sr_worker *worker);

#endif
