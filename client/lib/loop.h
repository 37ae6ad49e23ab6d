/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the client's event loop, which is not bound to a thread. A thread that waits for a call
 * runs the loop itself, so a response wakes one thread instead of two. When no thread is waiting,
 * strongroom_dispatch runs it.
 */
#ifndef SR_CLIENT_LIB_LOOP_H
#define SR_CLIENT_LIB_LOOP_H

#include "client/lib/client.h"

/* Creates the descriptors and, if @has_thread, the thread. Returns false and sets errno on failure.
 * Call loop_close either way. */
bool loop_open(struct strongroom *client, bool has_thread);
/* Stops and joins the thread, temporarily releasing the mutex. */
void loop_stop_thread(struct strongroom *client);
void loop_close(struct strongroom *client);

/* Registers @fd for endpoint_on_event. @operation is as for epoll_ctl. False: out of memory. */
bool loop_poll(struct strongroom *client, int operation, int fd, uint32_t events);
/* Tick often, since something is due soon. */
void loop_use_fast_tick(struct strongroom *client);
/* Hand a call that has become ready to its owner. */
void loop_deliver(struct call *call);
/* Wakes threads that have work. Call it before releasing the mutex. */
void loop_notify(struct strongroom *client);
/* Runs the steps of ready background calls. */
void loop_run_background(struct strongroom *client);
/* Waits until @call is ready, releasing the mutex meanwhile. */
void loop_wait(struct call *call);

#endif
