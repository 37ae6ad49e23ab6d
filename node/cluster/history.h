/* SPDX-License-Identifier: Apache-2.0
 *
 * Enforces history retention: the leader compacts expired revisions (decision 0089).
 */
#ifndef SR_NODE_CLUSTER_HISTORY_H
#define SR_NODE_CLUSTER_HISTORY_H

#include "node/cluster/compactor.h"
#include "node/cluster/controller.h"

/* Runs one round, on the controller's thread. @now_ms is monotonic. Blocks while it proposes. */
void sr_history_tick(struct sr_compactor *compactor, const struct sr_controller_options *options,
                     uint64_t now_ms, bool is_leader);

#endif
