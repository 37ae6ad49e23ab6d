/* SPDX-License-Identifier: Apache-2.0
 *
 * Performs a member's share of erasure (decision 0062), on the controller's thread. Each member
 * confirms when it has destroyed erased keys. The leader also completes erasures, and destroys the
 * keys of those whose grace period has expired (decision 0079), and sweeps unused subjects
 * (decision 0168).
 */
#ifndef SR_NODE_CLUSTER_ERASURE_H
#define SR_NODE_CLUSTER_ERASURE_H

#include "node/cluster/controller_loop.h"
#include "storage/state/erasure/sweep.h"

/* Initialize to zero. */
struct sr_erasure_task {
    /* The current goal. Later erasures do not advance it, or it might never be reached. */
    uint64_t erasures;
    uint32_t key_epoch;
    uint64_t index;
    uint64_t key_index; /* the log must be truncated up to here */
    int64_t compacted;  /* the history must be compacted up to here; 0: not needed */
    unsigned rounds;    /* spent waiting */

    struct sr_sweep sweep;
    uint64_t sweep_steps;   /* of the current sweep */
    uint64_t next_sweep_ms; /* monotonic */
};

/* Runs one round. Blocks while it proposes. */
void sr_erasure_task_tick(struct sr_erasure_task *task,
                          const struct sr_controller_loop_options *node);
void sr_erasure_task_close(struct sr_erasure_task *task);

#endif
