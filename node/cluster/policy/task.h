/* SPDX-License-Identifier: Apache-2.0
 *
 * Performs the leader's share of the policy, on the controller's thread: gives a new cluster its
 * policy, and counts the grace periods of all pending actions (decision 0133).
 */
#ifndef SR_NODE_CLUSTER_POLICY_TASK_H
#define SR_NODE_CLUSTER_POLICY_TASK_H

#include "node/cluster/controller_loop.h"

/* Time for the grace periods that is not committed yet. Initialize to zero. */
struct sr_policy_task {
    uint64_t counting_term; /* 0: not counting */
    uint64_t counted_ms;
    uint64_t last_round_ms; /* monotonic */
};

/* Runs one round. Blocks while it proposes. */
void sr_policy_task_tick(struct sr_policy_task *task,
                         const struct sr_controller_loop_options *node);
/* Proposes @count revocation IDs, at most SR_REVOKED_PER_COMMAND_MAX, from any voter. Blocks. */
void sr_policy_propose_revocations(struct sr_proposer *proposer, const char *node_name,
                                   uint64_t *ids, size_t count);

#endif
