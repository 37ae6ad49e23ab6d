/* SPDX-License-Identifier: Apache-2.0
 *
 * The end of a node's service: what it does for its clients and for the other members before its
 * parts are closed.
 */
#ifndef SR_NODE_SHUTDOWN_H
#define SR_NODE_SHUTDOWN_H

#include "node/config/config.h"
#include "node/consensus/consensus.h"
#include "node/datadir/datadir.h"
#include "node/rpc/rpc.h"
#include "storage/mvcc/store.h"

/* For a node that is asked to stop. A stop is never refused, but a rule that speaks against it is
 * logged. With @waits_for_lock, a stop that would cost the quorum waits up to 30 s while another
 * member holds the restart lock. First the node transfers its leadership while it still serves, so
 * that writes wait for nothing else. Then it drains its clients, whose open calls go through the
 * new leader. Blocks: never call it in an event loop. */
void sr_shutdown(const struct sr_config *config, uint64_t self, struct sr_store *store,
                 struct sr_consensus *consensus, struct sr_rpc *rpc, bool waits_for_lock);

/* For a node that starts again in this process, to install a snapshot. It is too far behind to
 * lead, so it only drains its clients. */
void sr_shutdown_for_restart(struct sr_rpc *rpc);

/* For a node that has failed. It drops its clients at once, unless it was removed: the client that
 * asked for this may be connected to this very node, and gets its answer. */
void sr_shutdown_failed(struct sr_rpc *rpc, const struct sr_err *failure);
/* Note in @dir how the node ended. A removal is noted only if the node's own log says so: other
 * members may be wrong, or lie, and the next start asks them again. */
void sr_shutdown_record_failure(struct sr_datadir *dir, struct sr_store *store,
                                const struct sr_err *failure);

#endif
