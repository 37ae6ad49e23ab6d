/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts an election without waiting for the election timeout when the leader's process has exited
 * (decision 0099).
 *
 * A *pre-vote* polls the voters without changing any term (Raft thesis, section 9.6). The trigger
 * is a closed port, not a closed link, because a firewall can close the link to a healthy leader.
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
 *
 * The voters of a new cluster also know that there is no leader to wait for, so they elect their
 * first one in the same way (decision 0360).
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"

/* A retry follows after one to two times this fraction of the election timeout. Several attempts
 * thus fit into the one election timeout for which the ranking lasts. */
#define RETRY_DIVISOR 8

/* The ranking ends after one election timeout, because the best candidate may be unable to reach a
 * quorum. Ordinary elections then take over. */
static bool is_active(const struct sr_core *core)
{
    const struct raft *raft = &core->raft;
    bool has_leader = raft->state == RAFT_LEADER ||
                      (raft->state == RAFT_FOLLOWER && raft->follower_state.current_leader.id != 0);
    return core->now_ms < core->failover.until_ms && !has_leader;
}

/* A voter may not campaign while its disk may have lost votes or entries (rollback.c). */
static bool can_campaign(const struct sr_core *core)
{
    return sr_core_is_voter(core, core->options.self) && sr_core_rollback_can_campaign(core);
}

/* The delay is random, so that candidates that collided do not collide again (Raft thesis, section
 * 3.4). */
static void draw_retry(struct sr_core *core)
{
    unsigned least_ms = core->options.election_timeout_ms / RETRY_DIVISOR;
    core->failover.retry_ms = least_ms + core->env.random(core->env.arg) % (least_ms + 1);
}

void sr_core_failover_start(struct sr_core *core, uint64_t member)
{
    const struct raft *raft = &core->raft;
    /* Closed ports are reported for every member, and repeatedly. Only that of the current leader
     * calls for an election, and a repeated report must not extend the ranking. */
    if (raft->state != RAFT_FOLLOWER || raft->follower_state.current_leader.id != member) {
        return;
    }
    /* libraft rejects pre-votes for as long as it has a leader. So even a node that cannot campaign
     * clears it. If the leader is alive after all, its next heartbeat restores it, and ends the
     * failover. */
    sr_core_election_clear_leader(core);
    core->failover = (struct sr_core_failover){
        .until_ms = core->now_ms + core->options.election_timeout_ms, .is_due = true};
    draw_retry(core);
    sr_log(SR_LOG_WARN, "consensus",
           "leader's port is closed; not waiting for the election timeout",
           "leader=%016" PRIx64 " term=%" PRIu64, member, (uint64_t)raft_current_term(raft));
}

/* The first pre-vote waits for one retry interval. The other voters finish their rollback checks at
 * slightly different times, and do not vote before that. */
static void start_first_election(struct sr_core *core)
{
    core->awaits_first_election = false;
    core->failover =
        (struct sr_core_failover){.until_ms = core->now_ms + core->options.election_timeout_ms};
    draw_retry(core);
}

void sr_core_failover_step(struct sr_core *core)
{
    struct sr_core_failover *failover = &core->failover;
    const struct raft *raft = &core->raft;
    if (core->awaits_first_election && sr_core_rollback_can_campaign(core)) {
        start_first_election(core);
    }
    if (!is_active(core)) {
        /* Otherwise the ranking would resume if this node lost its new leader before until_ms. */
        *failover = (struct sr_core_failover){0};
        return;
    }
    /* libraft restarts its timer in each phase of an election, and when it grants a vote. Measuring
     * from that timer keeps a retry from interrupting an election that makes progress. */
    bool is_due =
        failover->is_due || core->now_ms >= raft->election_timer_start + failover->retry_ms;
    /* libraft does not campaign with unsynced entries. It would only restart its timer, and the
     * attempt would be lost. */
    if (is_due && can_campaign(core) && raft->last_stored == raft_last_index(&core->raft)) {
        failover->is_due = false;
        /* The better candidate, if any, has not won in time, so the grants of this attempt must
         * count. */
        failover->has_yielded = false;
        draw_retry(core);
        sr_core_election_campaign(core);
    }
}

/* Whether this node is the better candidate. Logs are compared as for a vote (Raft thesis, section
 * 3.6.1), so that the others can vote for the best. The ID breaks a tie in the same way on each
 * node. */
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
    /* A node that cannot campaign must not block a candidate, even if its own log is better. */
    if (!is_active(core) || !can_campaign(core)) {
        return true;
    }
    if (!request->pre_vote && request->term > raft_current_term(raft)) {
        /* The election is already under way: do not compete with it. */
        failover->is_due = false;
        raft->election_timer_start = core->now_ms;
    }
    /* A pre-vote carries the term that the candidate would start. Only one for this node's next
     * term competes with its own. */
    if (!request->pre_vote || request->term != raft_current_term(raft) + 1) {
        return true;
    }
    if (outranks(core, request)) {
        /* Do not repeat the pre-vote after yielding to a third, still better candidate, or once the
         * real election has begun. */
        bool is_in_pre_vote = raft->state == RAFT_CANDIDATE && raft->candidate_state.in_pre_vote;
        failover->is_due = failover->is_due || (is_in_pre_vote && !failover->has_yielded);
        return false;
    }
    /* Yield, and give the better candidate one retry interval to win. */
    failover->is_due = false;
    failover->has_yielded = true;
    raft->election_timer_start = core->now_ms;
    return true;
}

/* A pre-vote that was sent cannot be withdrawn. A node abandons it by dropping the grants, which
 * would otherwise start a competing election. Rejections pass, because they may carry a higher
 * term. Real votes pass too, because their voters cannot vote for the better candidate in that
 * term. */
bool sr_core_failover_admits_result(const struct sr_core *core,
                                    const Strongroom__RequestVoteResult *result)
{
    return !(is_active(core) && core->failover.has_yielded && result->pre_vote &&
             result->vote_granted);
}
