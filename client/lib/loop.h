/* SPDX-License-Identifier: Apache-2.0
 *
 * The event loop of a client. It belongs to no thread. A thread that waits for a call turns it
 * itself, so that an answer wakes one thread and not two. While nobody waits, strongroom_dispatch
 * turns it.
 */
#ifndef SR_CLIENT_LIB_LOOP_H
#define SR_CLIENT_LIB_LOOP_H

#include "client/lib/client.h"

/* Make the descriptors, and the thread if @has_thread. False: errno says why. Close it either way.
 */
bool loop_open(struct strongroom *client, bool has_thread);
/* End the thread. The mutex is given back meanwhile. */
void loop_stop_thread(struct strongroom *client);
void loop_close(struct strongroom *client);

/* Tell endpoint_on_event of @events on @fd. @operation is that of epoll_ctl. False: no memory. */
bool loop_poll(struct strongroom *client, int operation, int fd, uint32_t events);
/* Tick often, since something is due soon. */
void loop_use_fast_tick(struct strongroom *client);
/* Hand a call that has become ready to its owner. */
void loop_deliver(struct call *call);
/* Wake who has work. Call this before the mutex is given back. */
void loop_notify(struct strongroom *client);
/* Run the steps of the chores that are ready. */
void loop_run_background(struct strongroom *client);
/* Wait until @call is ready. The mutex is given back meanwhile. */
void loop_wait(struct call *call);

#endif
