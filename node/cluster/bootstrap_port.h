/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves the peer port, on its own thread, while a node waits to bootstrap (decision 0069) or to
 * join. It responds to probes, and rejects every other connection.
 */
#ifndef SR_NODE_CLUSTER_BOOTSTRAP_PORT_H
#define SR_NODE_CLUSTER_BOOTSTRAP_PORT_H

#include <stdatomic.h>

#include "node/config/config.h"
#include "node/net/tls.h"
#include "node/peer/peers.h"

struct sr_bootstrap_port;

/* What the port's thread shares with its owner. 0 means none. */
struct sr_bootstrap_shared {
    _Atomic uint64_t incarnation; /* set by the owner once the node may bootstrap */
    _Atomic uint64_t cluster_id;  /* set by the owner: the cluster that the node has seen */
    _Atomic uint64_t dialed_by;   /* set by the port: the first cluster whose member connected */
    uint64_t join_nonce;          /* set by the owner before the port opens; see Hello.join_nonce */
};

/* A node that has tried to link to this one, as it describes itself. */
struct sr_bootstrap_caller {
    char name[SR_PEER_NAME_MAX];
    char address[SR_PEER_ADDRESS_MAX];
};

/* Listens on peer.listen. @config and @shared must outlive the port. Errors as for sr_peers_open,
 * and SR_LIMIT. */
int sr_bootstrap_port_open(const struct sr_config *config, const struct sr_tls_files *tls,
                           struct sr_bootstrap_shared *shared, struct sr_bootstrap_port **ret,
                           struct sr_err *err);
/* Moves the callers since the last call to @ret, and returns their number. Any thread. */
size_t sr_bootstrap_port_take_callers(struct sr_bootstrap_port *port,
                                      struct sr_bootstrap_caller ret[SR_MEMBERS_MAX]);
void sr_bootstrap_port_close(struct sr_bootstrap_port *port); /* accepts NULL */

#endif
