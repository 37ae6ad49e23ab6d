/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the reference time of base/clock.h while a node runs, and logs an error when
 * the wall clock jumps away from it. The reference is saved in DIR/clock, so a node that restarts
 * with a wrong clock detects that too. A node without that file trusts its wall clock.
 */
#ifndef SR_NODE_DATADIR_CLOCK_GUARD_H
#define SR_NODE_DATADIR_CLOCK_GUARD_H

#include "node/datadir/datadir.h"

struct sr_clock_guard;

/* Set the reference from @dir and start a thread that advances it. Blocks on the disk. A file that
 * cannot be read or written is only logged. One per process. */
struct sr_clock_guard *sr_clock_guard_start(const struct sr_datadir *dir,
                                            const struct sr_config *config);
/* Apply cluster.clock_confirmed_at of @config within a second. Any thread. */
void sr_clock_guard_configure(struct sr_clock_guard *guard, const struct sr_config *config);
/* Stop the thread and free @guard, which may be NULL. */
void sr_clock_guard_stop(struct sr_clock_guard *guard);

#endif
