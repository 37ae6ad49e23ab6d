/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes the steps that build and drop indexes (storage/state/index/build.h). This runs on the
 * controller's thread, in the time between its rounds, which therefore keep their interval.
 */
#ifndef SR_NODE_CLUSTER_INDEX_TASK_H
#define SR_NODE_CLUSTER_INDEX_TASK_H

#include "base/worker.h"
#include "node/cluster/controller_loop.h"
#include "node/cluster/index/pacer.h"

/* Proposes steps until the monotonic time @until_ns, which only the last step can exceed. Returns
 * earlier if this node is not the leader, no index can advance, a proposal fails, or @worker, on
 * whose thread it runs, is stopping. Call it after each round, even without an index, so that
 * @pacer already knows the clients' activity when a build starts. */
void sr_index_task_run(struct sr_index_pacer *pacer, const struct sr_controller_loop_options *node,
                       struct sr_worker *worker, uint64_t until_ns);

#endif
