/* SPDX-License-Identifier: Apache-2.0
 *
 * Performs the leader's share of the policy, on the controller's thread: gives a new cluster its
 * policy, counts the grace periods of all pending actions (decision 0133), and has decided purges
 * carried out once they are witnessed (decision 0209). Any voter also confirms the actions that its
 * configuration lists (decision 0317).
 */
#ifndef SR_NODE_CLUSTER_POLICY_TASK_H
#define SR_NODE_CLUSTER_POLICY_TASK_H

#include "node/cluster/controller_loop.h"
#include "proto/limits.h"

/* Initialize to zero. */
struct sr_policy_task {
    uint64_t counting_term; /* 0: not counting */
    uint64_t counted_ms;    /* for the grace periods, and not committed yet */
    uint64_t last_round_ms; /* monotonic */
    /* The decided purges that the leader waits for, and a log index that includes their decisions.
     * Those that are decided meanwhile come next, so that they cannot prolong this wait. */
    uint64_t purge_ids[SR_PENDING_TOTAL_MAX];
    size_t purge_count;
    uint64_t purge_index;
    uint64_t confirm_after_ms; /* monotonic; delays the retry of a failed confirmation */
};

/* Proposes the initial policy, confirmations, and purges. Call it before each round, and whenever
 * the leader or a system record has changed. Blocks while it proposes. */
void sr_policy_task_react(struct sr_policy_task *task,
                          const struct sr_controller_loop_options *node);
/* Runs one round, which counts the grace periods and ends emergency accesses. Call it once a
 * second. Blocks while it proposes. @request_expiry_ms is when the first request for an erasure
 * expires, on the clock of the grace periods; 0: none does. */
void sr_policy_task_tick(struct sr_policy_task *task, const struct sr_controller_loop_options *node,
                         uint64_t request_expiry_ms);
/* Proposes @change with the random bytes that apply needs. Blocks for up to 5 s, and has the
 * results of sr_proposer_propose. */
enum sr_api_error sr_policy_propose(struct sr_proposer *proposer, const char *node_name,
                                    Strongroom__V1__PolicyChange change);
/* Proposes @count revocation IDs, at most SR_REVOKED_PER_COMMAND_MAX, from any voter. Blocks. */
void sr_policy_propose_revocations(struct sr_proposer *proposer, const char *node_name,
                                   uint64_t *ids, size_t count);

#endif
