/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroomd --check: finds what a start would stumble over, and changes nothing.
 */

#ifndef SR_NODE_PREFLIGHT_H
#define SR_NODE_PREFLIGHT_H

#include "node/config/config.h"

/* Print all findings on standard error, and count them. Blocks. @config gets the ids of a join.
 * @first begins as zeros, and gets the first finding. */
int sr_preflight(struct sr_config *config, bool with_master_key, struct sr_err *first);

#endif
