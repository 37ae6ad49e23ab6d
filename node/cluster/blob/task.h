/* SPDX-License-Identifier: Apache-2.0
 *
 * Frees the garbage of blobs, on the leader's controller thread (decision 0175).
 */
#ifndef SR_NODE_CLUSTER_BLOB_TASK_H
#define SR_NODE_CLUSTER_BLOB_TASK_H

#include "node/cluster/controller_loop.h"
#include "storage/state/blob/garbage.h"

/* Initialize to zero. */
struct sr_blob_task {
    struct sr_blob_scan uploads;
    struct sr_blob_scan parts;
    bool is_scanning;      /* the parts */
    uint64_t batches;      /* sr_store_compaction_batches when the last pass began */
    uint64_t next_pass_ms; /* monotonic; a compaction starts it earlier */
};

/* Runs one round. Blocks while it proposes. */
void sr_blob_task_tick(struct sr_blob_task *task, const struct sr_controller_loop_options *node);

#endif
