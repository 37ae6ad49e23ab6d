/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects stalled event loops in this process, and measures their load.
 */
#ifndef SR_NODE_NET_LOOP_HEARTBEAT_H
#define SR_NODE_NET_LOOP_HEARTBEAT_H

#include <stdbool.h>
#include <stdint.h>

/* Records a heartbeat for the calling thread's loop, which is monitored from now on. Call from a
 * timer. */
void sr_loop_heartbeat(void);
/* Stops monitoring the calling thread's loop. Required before a monitored thread exits. */
void sr_loop_heartbeat_stop(void);
/* Whether a loop has had no heartbeat for @limit_ns, and is not blocked on disk I/O. Do not call on
 * a loop. */
bool sr_loop_heartbeat_is_missing(uint64_t limit_ns);
/* Returns the processor time that all loops together used recently, in thousandths of one core. It
 * measures client load, including writes that followers forward, for pacing background work
 * (decision 0105). An idle node has less than 10. Any thread. */
unsigned sr_loop_load(void);

#endif
