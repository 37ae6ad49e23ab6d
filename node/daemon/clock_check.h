/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroomd --check: compares this machine's clock with those of the other members.
 */
#ifndef SR_NODE_DAEMON_CLOCK_CHECK_H
#define SR_NODE_DAEMON_CLOCK_CHECK_H

#include "node/config/config.h"

/* Logs each member whose clock differs or that does not respond. Returns false if this clock
 * differs from all that were reported. Blocks for a few seconds per unresponsive member. */
bool sr_clock_check(const struct sr_config *config);

#endif
