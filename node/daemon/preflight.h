/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements strongroomd --check: finds problems that would prevent startup. Read-only.
 */

#ifndef SR_NODE_DAEMON_PREFLIGHT_H
#define SR_NODE_DAEMON_PREFLIGHT_H

#include <stdatomic.h>

#include "node/config/config.h"

/* Each includes those before it. */
enum sr_preflight_depth {
    SR_PREFLIGHT_FILES,
    SR_PREFLIGHT_MASTER_KEY, /* get it from its source, and unlock the keyring */
    SR_PREFLIGHT_STORAGE,    /* open the state and the log read-only, unless the node runs */
};

/* Prints all findings on standard error, and returns their number. Blocks. @config gets the IDs of
 * a join. @first must be zeroed, and gets the first finding. */
int sr_preflight(struct sr_config *config, enum sr_preflight_depth depth, struct sr_err *first);
/* Like sr_preflight, but checks only that the master key source gives a key that unlocks the
 * keyring. A command is killed when @canceled becomes true. */
int sr_preflight_master_key(struct sr_config *config, const atomic_bool *canceled,
                            struct sr_err *first);

/* Like sr_preflight, without the console's certificate, which must not block an urgent change of
 * other settings. The node loads its renewed files without a reload. */
int sr_preflight_reload(struct sr_config *config, enum sr_preflight_depth depth,
                        struct sr_err *first);

#endif
