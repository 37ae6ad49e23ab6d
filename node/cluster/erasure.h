/* SPDX-License-Identifier: Apache-2.0
 *
 * A member's part in erasure (decision 0062). It gives the cluster the patterns of its
 * configuration, says when it has destroyed the keys of erasures, and, if it leads, declares them
 * complete and ends their grace periods (decision 0079). On the controller's thread.
 */
#ifndef SR_NODE_CLUSTER_ERASURE_H
#define SR_NODE_CLUSTER_ERASURE_H

#include "node/cluster/controller_loop.h"

/* All zeros at first. */
struct sr_erasure_task {
    /* What this member waits for. Later erasures do not move it, or it might never get there. */
    uint64_t erasures;
    uint32_t key_epoch;
    uint64_t index;
    uint64_t key_index;      /* the log must be truncated up to here */
    int64_t compacted;       /* the history must be compacted up to here; 0: not at all */
    unsigned rounds;         /* that it has waited */
    unsigned backoff_rounds; /* rounds before patterns that were refused are proposed again */
};

/* One round. Blocks while it proposes. */
void sr_erasure_task_tick(struct sr_erasure_task *task,
                          const struct sr_controller_loop_options *node);

#endif
