/* SPDX-License-Identifier: Apache-2.0
 *
 * Tells whether the event loops of this process still turn.
 */
#ifndef SR_NODE_NET_LOOP_HEARTBEAT_H
#define SR_NODE_NET_LOOP_HEARTBEAT_H

#include <stdbool.h>
#include <stdint.h>

/* The loop of the calling thread turns. It is watched from now on. Call it from a timer. */
void sr_loop_heartbeat(void);
/* The loop of the calling thread has ended. A thread that has beaten must call this. */
void sr_loop_heartbeat_stop(void);
/* Whether a loop has not turned for @limit_ns, and does not wait for a disk. Not on a loop. */
bool sr_loop_heartbeat_is_missing(uint64_t limit_ns);

#endif
