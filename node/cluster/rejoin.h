/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the files that `strongroom node rebuild` leaves in an otherwise empty data directory, with
 * which the node claims its new member slot:
 *
 *   DIR/join-token   the token
 *   DIR/join-peers   the members' addresses; written last: without it, the token is ignored
 */
#ifndef SR_NODE_CLUSTER_REJOIN_H
#define SR_NODE_CLUSTER_REJOIN_H

#include "node/config/config.h"

/* If the files exist, replaces cluster.join of @config with their content. SR_CORRUPT: they were
 * not written by a rebuild. SR_IO. */
int sr_rejoin_load(struct sr_config *config, struct sr_err *err);
/* Removes both files, if they exist, after the node has joined. */
void sr_rejoin_remove(const struct sr_config *config);

#endif
