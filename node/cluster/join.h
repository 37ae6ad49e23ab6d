/* SPDX-License-Identifier: Apache-2.0
 *
 * Joins a node to an existing cluster. An operator creates a member slot with `member add`. The
 * node claims that slot through any member, and receives its identity:
 *
 *   certificate from the CA, with the node's name   authenticates the node
 *   one-time token, or the slot's address           shows that the slot is meant for this node
 *   ClusterChange.claim, through the log            ensures that no other node gets the slot
 *
 * The reply is stored in DIR/joined, before anything else is written to the directory. From then on
 * the node is that member, with or without cluster.join. Its log starts with what the leader sends,
 * and it does not campaign until it learns that it is a voter.
 */
#ifndef SR_NODE_CLUSTER_JOIN_H
#define SR_NODE_CLUSTER_JOIN_H

#include "node/config/config.h"
#include "node/peer/bulk.h"

/* Replaces the IDs and members of @config with those from the cluster if DIR/joined exists, or if
 * the directory has no data and either cluster.join is set or `strongroom node rebuild` has left
 * its files (node/cluster/rejoin.h). Otherwise leaves @config unchanged.
 *
 * Blocks until a member accepts this node, and logs why it is waiting. SR_REJECTED: every reachable
 * member rejected it; @err has the last reason. SR_KEY: other users can read the token file.
 * SR_CORRUPT, SR_IO, SR_INVALID. */
int sr_join(struct sr_config *config, struct sr_err *err);
/* Makes one attempt to claim a slot without a token, such as one that a restore has reserved
 * (decision 0121), through the @member to connect to. Writes DIR/joined, which sr_join then
 * applies. SR_REJECTED: there is no such slot. SR_AGAIN: the request failed. SR_IO, SR_NO_SPACE. */
int sr_join_reserved(const struct sr_config *config, struct sr_bulk_options member,
                     struct sr_err *err);
/* Checks that the token file of @join, if any, is usable. SR_NOT_FOUND, SR_KEY, SR_IO. */
int sr_join_check_token(const struct sr_config_join *join, struct sr_err *err);

#endif
