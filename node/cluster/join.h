/* SPDX-License-Identifier: Apache-2.0
 *
 * How a node joins a cluster that already exists. An operator makes a place for it ("member add").
 * The node asks any member for that place, and gets its identity:
 *
 *   certificate of the CA, carrying the name       proves who asks
 *   one-time token, or the address of the place    proves that the place is meant for it
 *   ClusterChange.claim, through the log           makes sure that nobody else gets it
 *
 * The answer is kept in DIR/joined, before anything else is in the directory. From then on the node
 * is that member, with or without cluster.join. Its log begins with what the leader sends. It
 * takes no part in elections until it hears that it is a voter.
 */
#ifndef SR_NODE_CLUSTER_JOIN_H
#define SR_NODE_CLUSTER_JOIN_H

#include "node/config/config.h"

/* Replace the ids and members of @config by what the cluster says. This happens if DIR/joined
 * exists. It also happens if the directory has no data, and either cluster.join is given or
 * `strongroom rebuild` has left its files (node/cluster/rejoin.h). Otherwise @config stays as it
 * is.
 *
 * Blocks until a member lets this node in, and logs why it waits. SR_REJECTED: every member that
 * could be reached has refused, and @err has the reason of the last one. SR_KEY: others can read
 * the token file. SR_CORRUPT, SR_IO, SR_INVALID. */
int sr_join(struct sr_config *config, struct sr_err *err);
/* Check that the token file of @join, if it has one, can be used. SR_NOT_FOUND, SR_KEY, SR_IO. */
int sr_join_check_token(const struct sr_config_join *join, struct sr_err *err);

#endif
