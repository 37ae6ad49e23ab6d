/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines at startup which cluster a node belongs to (decision 0119).
 *
 * A running node only records in DIR/lineage that another cluster, the successor, has replaced its
 * own. It acts on that at its next start, when consensus is stopped and the log cannot change.
 *
 * A promoted cluster continues the log of one standby, the source, which starts it here. Another
 * member follows it if its own log allows that. In particular, the source must have every entry
 * that the member has applied, because applying cannot be undone. If the member cannot follow, or
 * the successor was restored or recovered and so has another log, the node stops, now and at every
 * later start, because two clusters must not accept writes.
 */
#ifndef SR_NODE_FAILOVER_STARTUP_H
#define SR_NODE_FAILOVER_STARTUP_H

#include "node/datadir/datadir.h"
#include "node/failover/source.h"

/* Runs between opening the storage and starting consensus, and updates the lineage and the current
 * cluster ID of @dir. A source reads the backup targets with the credentials in @config
 * (later_rows.h), because it may have missed changes of access, such as a legal hold. With NULL, as
 * in tests, it reads none. An unreachable target does not fail the start, because the promotion is
 * already decided. Blocks. It can be repeated after a crash or an error, with the storage reopened,
 * because the successor stays in the file until the source's new entries are durable.
 * SR_SUPERSEDED: the node must not run. Otherwise as the log and the store. */
int sr_failover_start(struct sr_datadir *dir, const struct sr_failover_storage *storage,
                      const struct sr_config *config, struct sr_err *err);
/* Returns SR_SUPERSEDED if DIR/lineage has a successor that this node can neither start nor follow.
 * Other errors are those of reading the log. It changes nothing, so that a command can examine a
 * directory without moving it to the new cluster. */
int sr_failover_check(const struct sr_datadir *dir, const struct sr_failover_storage *storage,
                      struct sr_err *err);

#endif
