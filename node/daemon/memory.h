/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds out how much memory the node has, and sets the budgets of proto/budgets.h from that.
 */
#ifndef SR_NODE_DAEMON_MEMORY_H
#define SR_NODE_DAEMON_MEMORY_H

#include <stdint.h>

/* Uses the smallest of the machine's memory, the limit of the process's cgroup, and @setting_bytes
 * (0: not set). Call it once, on the main thread before the node starts. It starts a thread that
 * returns freed memory to the system, and that runs until the process exits. */
void sr_memory_configure(uint64_t setting_bytes);
/* Returns freed memory to the system. Call it between two runs of the node in one process. The new
 * threads get other arenas of malloc than the old ones, so each run would otherwise add to them. */
void sr_memory_release(void);

#endif
