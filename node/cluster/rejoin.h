/* SPDX-License-Identifier: Apache-2.0
 *
 * The files that `strongroom rebuild` leaves in a data directory that is otherwise empty. They say
 * where to ask for the new place, and have the token for it.
 *
 *   DIR/join-token   the token
 *   DIR/join-peers   addresses, one a line; written last: without it, the token does not count
 */
#ifndef SR_NODE_CLUSTER_REJOIN_H
#define SR_NODE_CLUSTER_REJOIN_H

#include "node/config/config.h"

/* If the files are there, replace cluster.join of @config by what they say. SR_CORRUPT: no rebuild
 * has written them. SR_IO. */
int sr_rejoin_load(struct sr_config *config, struct sr_err *err);
/* The node has its place: remove both files, if they are there. */
void sr_rejoin_remove(const struct sr_config *config);

#endif
