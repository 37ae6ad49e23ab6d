/* SPDX-License-Identifier: Apache-2.0
 *
 * Drives the steps that build and drop indexes (storage/state/index/build.h). The leader proposes
 * them, and each member whose records are not cached reads ahead of them. This runs on the
 * controller's thread, in the time between its rounds, which therefore keep their interval.
 */
#ifndef SR_NODE_CLUSTER_INDEX_TASK_H
#define SR_NODE_CLUSTER_INDEX_TASK_H

#include "base/worker.h"
#include "node/cluster/controller_loop.h"
#include "node/cluster/index/pacer.h"
#include "storage/state/index/read_ahead.h"

/* Initialize to zero. */
struct sr_index_task {
    struct sr_index_pacer pacer;
    struct sr_index_read_ahead read_ahead;
    long major_faults;      /* of the process, at the last check */
    uint64_t cold_until_ns; /* monotonic; until then, the records count as not cached */
};

/* Works until the monotonic time @until_ns, which only the last step or batch can exceed. Returns
 * earlier if there is nothing to do, a proposal fails, or @worker, on whose thread it runs, is
 * stopping. */
void sr_index_task_run(struct sr_index_task *task, const struct sr_controller_loop_options *node,
                       struct sr_worker *worker, uint64_t until_ns);
void sr_index_task_close(struct sr_index_task *task);

#endif
