/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts threads that leave signal handling to the main thread, and lowers thread priority.
 */
#ifndef SR_BASE_THREAD_H
#define SR_BASE_THREAD_H

#include <pthread.h>

/* As pthread_create, but the new thread blocks all signals except SIGBUS and SIGSEGV, which
 * report its own faults. @name has at most 15 characters. Returns 0 or an errno. For a task that
 * runs periodically, use base/worker.h. */
int sr_thread_start(pthread_t *ret, const char *name, void *(*run)(void *), void *arg);
/* Starts a detached thread that runs until the process exits. @run receives NULL. Aborts on
 * failure. */
void sr_thread_start_detached(const char *name, void *(*run)(void *));

/* Initializes @cond for sr_clock_wait. */
void sr_cond_init(pthread_cond_t *cond);

/* Permanently lowers the calling thread's priority to nice 10 and the idle I/O class, if the I/O
 * scheduler has classes (neither mq-deadline nor bfq starves it). Errors are ignored. Never call
 * this in a thread that holds locks that other threads wait for. */
void sr_background_thread(void);

#endif
