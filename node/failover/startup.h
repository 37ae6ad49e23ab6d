/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines at startup which cluster a node belongs to, after a promotion (decision 0119).
 *
 * If DIR/lineage has a successor, its source starts that cluster. Another member follows it if its
 * log allows that, and otherwise stops, now and at every later start.
 */
#ifndef SR_NODE_FAILOVER_STARTUP_H
#define SR_NODE_FAILOVER_STARTUP_H

#include "node/datadir/datadir.h"
#include "node/failover/source.h"

/* Runs between opening the storage and starting consensus, and updates the lineage and the current
 * cluster ID of @dir. A source reads the backup targets with the credentials in @config
 * (later_rows.h); with NULL, it reads none. Blocks, and can be repeated after a crash.
 * SR_SUPERSEDED: the node must not run. Otherwise as the log and the store. */
int sr_failover_start(struct sr_datadir *dir, const struct sr_failover_storage *storage,
                      const struct sr_config *config, struct sr_err *err);
/* Returns SR_SUPERSEDED if sr_failover_start would. Only reads. */
int sr_failover_check(const struct sr_datadir *dir, const struct sr_failover_storage *storage,
                      struct sr_err *err);

#endif
