/* SPDX-License-Identifier: Apache-2.0
 *
 * Answers a node that wants to join (node/cluster/join.h). Any member can, on the thread of the
 * bulk connection. It finds the place in the cluster record, and checks that it is meant for this
 * node. Then it claims the place through the log. So if two nodes come at once, one is refused.
 *
 * A node that has taken a place may ask for it again with the same key and token, until it has
 * published. So a lost answer does no harm.
 */
#ifndef SR_NODE_CLUSTER_JOIN_SERVER_H
#define SR_NODE_CLUSTER_JOIN_SERVER_H

#include "node/consensus/consensus.h"
#include "node/consensus/result.h"
#include "node/peer/bulk.h"

struct sr_join_server;

/* Call it before consensus starts. It adds SR_PEER_BULK_MAX origins to @origins, one for each claim
 * that can be under way. */
struct sr_join_server *sr_join_server_new(struct sr_origins *origins, struct sr_store *store,
                                          uint64_t cluster_id);
/* Until this is called, nodes are told to ask again later. */
void sr_join_server_set_consensus(struct sr_join_server *server, struct sr_consensus *consensus);
/* Call it after consensus has stopped. NULL is fine. */
void sr_join_server_free(struct sr_join_server *server);

/* Answer the request of @bulk. Call it on the thread of that connection. There are at most
 * SR_PEER_BULK_MAX of them. */
void sr_join_server_serve(struct sr_join_server *server, struct sr_bulk *bulk);

#endif
