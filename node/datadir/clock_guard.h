/* SPDX-License-Identifier: Apache-2.0
 *
 * Protects deletions by age from a wrong wall clock, which could otherwise expire the whole audit
 * log at once (decision 0078). They use a reference time, which follows the wall clock, but
 * advances at most twice as fast as the monotonic clock.
 *
 * Maintains the reference time of base/clock.h while a node runs, and logs an error when
 * the wall clock jumps away from it. The reference is saved in DIR/clock, so a node that restarts
 * with a wrong clock detects that too. A node without that file trusts its wall clock.
 */
#ifndef SR_NODE_DATADIR_CLOCK_GUARD_H
#define SR_NODE_DATADIR_CLOCK_GUARD_H

#include "node/datadir/datadir.h"

struct sr_clock_guard;

/* Sets the reference from @dir, and starts a thread that advances it. Blocks on the disk. A file
 * that cannot be read or written is only logged. The reference is global, so a process has one
 * guard. */
struct sr_clock_guard *sr_clock_guard_start(const struct sr_datadir *dir,
                                            const struct sr_config *config);
/* Applies cluster.clock_confirmed_at of @config within a second. With that setting, an operator
 * confirms that a jump is right, as after a long downtime. Any thread. */
void sr_clock_guard_configure(struct sr_clock_guard *guard, const struct sr_config *config);
/* Stops the thread and frees @guard, which may be NULL. */
void sr_clock_guard_stop(struct sr_clock_guard *guard);

#endif
