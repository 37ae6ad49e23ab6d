/* SPDX-License-Identifier: Apache-2.0
 *
 * Threads that leave signals to the main thread.
 */
#ifndef SR_BASE_THREAD_H
#define SR_BASE_THREAD_H

#include <pthread.h>

/* As pthread_create, but the new thread has all signals blocked. Returns 0 or an errno. */
int sr_thread_start(pthread_t *ret, void *(*run)(void *), void *arg);
/* Likewise, for a thread that runs until the process ends. @name has at most 15 characters, and
 * @run gets NULL. A failure ends the process. */
void sr_thread_start_detached(const char *name, void *(*run)(void *));

#endif
