/* SPDX-License-Identifier: Apache-2.0
 *
 * Performs a member's share of erasure (decision 0062), on the controller's thread. Each member
 * confirms when it has destroyed erased keys. The leader also completes erasures, and destroys the
 * keys of those whose grace period has expired (decision 0079), and sweeps unused subjects
 * (decision 0168).
 */
#ifndef SR_NODE_CLUSTER_ERASURE_TASK_H
#define SR_NODE_CLUSTER_ERASURE_TASK_H

#include "node/cluster/controller_loop.h"
#include "node/cluster/erasure/requests.h"
#include "storage/state/erasure/sweep.h"

/* Initialize to zero. */
struct sr_erasure_task {
    /* The current goal. Later erasures do not advance it, or it might never be reached. */
    uint64_t erasures;
    uint32_t key_epoch;
    uint64_t index;
    uint64_t key_index;  /* the log must be truncated up to here */
    int64_t compacted;   /* the history must be compacted up to here; 0: not needed */
    uint64_t started_ms; /* monotonic; when the goal was set */
    uint64_t warning_ms; /* monotonic; when to warn that it is not reached */

    struct sr_request_task requests;
    struct sr_sweep sweep;
    uint64_t sweep_steps;   /* of the current sweep */
    uint64_t next_sweep_ms; /* monotonic */
};

/* Confirms and completes erasures. Call it before each round, and whenever the leader or a system
 * record has changed. Returns whether to call it again soon, because it waits for this node's disk,
 * which sends no wakeup. Blocks while it proposes. */
bool sr_erasure_task_react(struct sr_erasure_task *task,
                           const struct sr_controller_loop_options *node);
/* Runs one round, which destroys due keys and sweeps. Call it once a second. Blocks while it
 * proposes. */
void sr_erasure_task_tick(struct sr_erasure_task *task,
                          const struct sr_controller_loop_options *node);
void sr_erasure_task_close(struct sr_erasure_task *task);

#endif
