/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves join requests (node/cluster/join.h), on any member, on the thread of the bulk connection.
 * It finds the member slot, checks that it is meant for the node, and claims it through the log, so
 * only one of two concurrent nodes succeeds.
 *
 * Until it has published itself, a node may repeat its claim with the same key and token, so a lost
 * reply is harmless.
 */
#ifndef SR_NODE_CLUSTER_JOIN_SERVER_H
#define SR_NODE_CLUSTER_JOIN_SERVER_H

#include "node/consensus/consensus.h"
#include "node/consensus/result.h"
#include "node/datadir/datadir.h"
#include "node/peer/bulk.h"

struct sr_join_server;

/* Creates the server for join requests. Call before consensus starts. Adds SR_PEER_BULK_MAX origins
 * to @origins, one for each possible concurrent claim. @tls is that of the peer port. It and
 * @dir are borrowed. */
struct sr_join_server *sr_join_server_new(struct sr_origins *origins, struct sr_store *store,
                                          const struct sr_datadir *dir, struct sr_tls_files tls);
/* Until this is called, requests are rejected as retryable. */
void sr_join_server_set_consensus(struct sr_join_server *server, struct sr_consensus *consensus);
/* Frees @server. Call after consensus has stopped. Accepts NULL. */
void sr_join_server_free(struct sr_join_server *server);

/* Serves the request on @bulk, on that connection's thread. At most SR_PEER_BULK_MAX calls may be
 * concurrent. */
void sr_join_server_serve(struct sr_join_server *server, struct sr_bulk *bulk);

#endif
