/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts an election without waiting for the election timeout when the leader's process has exited
 * (decision 0099).
 *
 * A follower that cannot connect to its leader's port clears its leader, and so grants pre-votes.
 * It also starts a pre-vote at once. Members that still have a leader reject it, so a minority that
 * loses the leader changes no term.
 *
 * All followers detect the exit at almost the same time, and would split the vote. For one election
 * timeout, they therefore rank each other by log, and then by ID:
 *
 *   - A pre-vote from a better candidate is granted, and this node abandons its own.
 *   - A pre-vote from a worse candidate is dropped, and this node repeats its own, which that
 *     candidate may have rejected while it still had a leader.
 *
 * If that elects no leader, the pre-vote is repeated after a fraction of the election timeout. Only
 * timing and pre-votes change, and Raft's safety depends on neither.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"

/* A retry follows after one to two times this fraction of the election timeout. */
#define RETRY_DIVISOR 8

static bool is_active(const struct sr_core *core)
{
    const struct raft *raft = &core->raft;
    bool has_leader = raft->state == RAFT_LEADER ||
                      (raft->state == RAFT_FOLLOWER && raft->follower_state.current_leader.id != 0);
    return core->now_ms < core->failover.until_ms && !has_leader;
}

static bool can_campaign(const struct sr_core *core)
{
    return sr_core_is_voter(core, core->options.self) && sr_core_rollback_can_campaign(core);
}

static void draw_retry(struct sr_core *core)
{
    unsigned least_ms = core->options.election_timeout_ms / RETRY_DIVISOR;
    core->failover.retry_ms = least_ms + core->env.random(core->env.arg) % (least_ms + 1);
}

void sr_core_failover_start(struct sr_core *core, uint64_t member)
{
    const struct raft *raft = &core->raft;
    if (raft->state != RAFT_FOLLOWER || raft->follower_state.current_leader.id != member) {
        return;
    }
    sr_core_election_clear_leader(core);
    core->failover = (struct sr_core_failover){
        .until_ms = core->now_ms + core->options.election_timeout_ms, .is_due = true};
    draw_retry(core);
    sr_log(SR_LOG_WARN, "consensus",
           "leader's port is closed; not waiting for the election timeout",
           "leader=%016" PRIx64 " term=%" PRIu64, member, (uint64_t)raft_current_term(raft));
}

void sr_core_failover_step(struct sr_core *core)
{
    struct sr_core_failover *failover = &core->failover;
    const struct raft *raft = &core->raft;
    if (!is_active(core)) {
        *failover = (struct sr_core_failover){0};
        return;
    }
    /* libraft restarts its timer in each phase of an election, and when it grants a vote. */
    bool is_due =
        failover->is_due || core->now_ms >= raft->election_timer_start + failover->retry_ms;
    if (is_due && can_campaign(core) && raft->last_stored == raft_last_index(&core->raft)) {
        failover->is_due = false;
        failover->has_yielded = false;
        draw_retry(core);
        sr_core_election_campaign(core);
    }
}

static bool outranks(struct sr_core *core, const struct raft_request_vote *request)
{
    uint64_t index = raft_last_index(&core->raft);
    uint64_t term = sr_core_term_of(core, index);
    if (term != request->last_log_term) {
        return term > request->last_log_term;
    }
    if (index != request->last_log_index) {
        return index > request->last_log_index;
    }
    return core->options.self < request->candidate_id;
}

bool sr_core_failover_admits_request(struct sr_core *core, const struct raft_request_vote *request)
{
    struct sr_core_failover *failover = &core->failover;
    struct raft *raft = &core->raft;
    if (!is_active(core) || !can_campaign(core)) {
        return true;
    }
    if (!request->pre_vote && request->term > raft_current_term(raft)) {
        /* The election is already under way: do not compete with it. */
        failover->is_due = false;
        raft->election_timer_start = core->now_ms;
    }
    if (!request->pre_vote || request->term != raft_current_term(raft) + 1) {
        return true;
    }
    if (outranks(core, request)) {
        bool is_in_pre_vote = raft->state == RAFT_CANDIDATE && raft->candidate_state.in_pre_vote;
        failover->is_due = failover->is_due || (is_in_pre_vote && !failover->has_yielded);
        return false;
    }
    failover->is_due = false;
    failover->has_yielded = true;
    raft->election_timer_start = core->now_ms;
    return true;
}

bool sr_core_failover_admits_result(const struct sr_core *core,
                                    const Strongroom__RequestVoteResult *result)
{
    return !(is_active(core) && core->failover.has_yielded && result->pre_vote &&
             result->vote_granted);
}
