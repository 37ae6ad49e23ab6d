/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the client's event loop, which is not bound to a thread. A thread that waits for a call
 * runs the loop itself, so a response wakes one thread instead of two. When no thread is waiting,
 * strongroom_dispatch runs it.
 */
#ifndef SR_CLIENT_LIB_LOOP_LOOP_H
#define SR_CLIENT_LIB_LOOP_LOOP_H

#include "client/lib/core/call.h"

/* Opens the poller and, if @has_thread, starts the thread. Returns false and sets errno on failure.
 * Close the poller either way. */
bool loop_open(struct strongroom *client, bool has_thread);
/* Stops and joins the thread, temporarily releasing the mutex. */
void loop_stop_thread(struct strongroom *client);
/* Runs the steps of ready background calls. */
void loop_run_background(struct strongroom *client);
/* Runs the steps of the blocking @call until it has finished, and completes its result. Releases
 * the mutex while it waits. */
void loop_run_call(struct call *call);

#endif
