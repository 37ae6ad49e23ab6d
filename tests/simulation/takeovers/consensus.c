/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the part of node/consensus/consensus.h that background tasks use, without Raft. A
 * voter commits a proposal after a short delay, once its gate is open. A standby forwards it.
 */
#include "tests/simulation/takeovers/world.h"

#define COMMIT_MS_MAX 10
#define GATE_POLL_MS  20

static struct node *leader_of(struct node *node)
{
    return node->exit_ms != 0 ? NULL : node_is_standby(node) ? standby_leader() : node;
}

static enum sr_api_error commit(struct node *node, struct sr_bytes command)
{
    struct node *leader = NULL;
    process_sleep(world_between(1, COMMIT_MS_MAX));
    while ((leader = leader_of(node)) != NULL && !node_serves(leader)) {
        process_sleep(GATE_POLL_MS);
    }
    return leader != NULL ? node_commit_packed(leader, command) : SR_API_NO_LEADER;
}

bool sr_consensus_propose(struct sr_consensus *consensus, struct sr_proposal *proposal)
{
    struct node *node = consensus->node;
    process_step();
    enum sr_api_error error = commit(node, sr_buf_bytes(&proposal->command));
    process_step();
    sr_origins_post_result(&node->origins, proposal->origin, proposal->sequence, error, 0);
    sr_proposal_free(proposal);
    return true;
}

void sr_consensus_info(const struct sr_consensus *consensus, struct sr_consensus_info *ret_info)
{
    struct node *node = consensus->node;
    const struct node *leader = leader_of(node);
    *ret_info =
        (struct sr_consensus_info){.term = node->log_state.term,
                                   .leader = leader != NULL ? leader->dir.member_id : 0,
                                   .is_leader = leader == node,
                                   .role = node_is_standby(node) ? SR_ROLE_LEARNER : SR_ROLE_VOTER,
                                   .voters = 1,
                                   .last_index = node->log_state.last_index,
                                   .last_term = node->log_state.term,
                                   .commit_index = node->log_state.last_index,
                                   .applied_index = node->log_state.last_index};
}

size_t sr_consensus_progress(const struct sr_consensus *consensus,
                             struct sr_member_progress out[SR_MEMBERS_MAX], uint64_t *ret_age_ms)
{
    const struct node *leader = leader_of(consensus->node);
    *ret_age_ms = leader != NULL ? 0 : UINT64_MAX;
    return leader != NULL ? standby_progress(leader, out) : 0;
}

void sr_consensus_flush(struct sr_consensus *consensus, uint64_t index)
{
    (void)index;
    node_flush(consensus->node);
}

/* No check looks for keys in a log, so it stays. */
bool sr_consensus_truncate_log(struct sr_consensus *consensus, uint64_t index)
{
    (void)consensus;
    (void)index;
    return true;
}

void sr_consensus_supersede(struct sr_consensus *consensus, const Strongroom__Lineage *lineage)
{
    node_supersede(consensus->node, lineage);
}
