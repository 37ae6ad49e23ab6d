/* SPDX-License-Identifier: Apache-2.0
 *
 * Hands off a node's clients and leadership before its components are closed.
 */
#ifndef SR_NODE_DAEMON_SHUTDOWN_H
#define SR_NODE_DAEMON_SHUTDOWN_H

#include "node/config/config.h"
#include "node/consensus/consensus.h"
#include "node/datadir/datadir.h"
#include "node/rpc/rpc.h"
#include "storage/mvcc/store.h"

/* Shuts down on request. A stop is never rejected, but a safety rule that it violates is logged.
 * With @waits_for_lock, a stop that would cost the quorum waits up to 30 s while another member
 * holds the restart lock. The node first transfers its leadership while still serving, so that
 * writes wait for nothing else. Then it drains its clients, whose open calls go through the new
 * leader. Blocks, so not on an event loop. */
void sr_shutdown(const struct sr_config *config, uint64_t self, struct sr_store *store,
                 struct sr_consensus *consensus, struct sr_rpc *rpc, bool waits_for_lock);

/* Shuts down a node that restarts in this process to install a snapshot. It lags too far to be the
 * leader, so it only drains its clients. */
void sr_shutdown_for_restart(struct sr_rpc *rpc);

/* Shuts down a node that has failed. It drops its clients immediately, unless it was removed: the
 * client that requested the removal may be connected to this node, and needs its response. */
void sr_shutdown_failed(struct sr_rpc *rpc, const struct sr_err *failure);
/* Records the failure in @dir. A removal is recorded only if the node's own log confirms it: other
 * members may be wrong or malicious, and the next startup queries them again. */
void sr_shutdown_record_failure(struct sr_datadir *dir, struct sr_store *store,
                                const struct sr_err *failure);

#endif
