/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroomd --check: compares this machine's clock with those of the other members.
 */
#ifndef SR_NODE_CLOCK_CHECK_H
#define SR_NODE_CLOCK_CHECK_H

#include "node/config/config.h"

/* Log each member whose clock differs, or that does not answer. False: this clock differs from all
 * that were told. Blocks for some seconds for each member that is silent. */
bool sr_clock_check(const struct sr_config *config);

#endif
