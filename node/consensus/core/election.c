/* SPDX-License-Identifier: Apache-2.0
 *
 * Where libraft's elections fall short, mostly because members come and go.
 *
 *   1. libraft makes a sole voter the leader without an election, and without a new term. Before a
 *      crash, that voter may have sent entries to a learner that it had not written itself.
 *      Afterwards it would write other entries with the same index and term. The two logs would
 *      differ, and nobody would notice. It might also lead a term in which it had voted for
 *      somebody else. So a sole voter first takes a new term, and votes for itself in it.
 *   2. A leader may have given a learner its vote, and the learner does not know it yet. In libraft
 *      it refuses to vote. If that leader is gone, the others may lack just this vote. The
 *      candidate asks only those that it knows as voters. What makes a vote safe (one a term, for a
 *      log that is not behind) does not depend on the configuration. So a learner answers as a
 *      voter would. So does a member that a rollback has left without a configuration.
 *   3. In libraft, a learner keeps its leader until it hears of another one, and refuses every vote
 *      meanwhile. So here it forgets its leader when a voter would.
 *   4. In libraft, a candidate asks whether it would be elected (pre-vote) before its first
 *      election only. A candidate that is cut off then takes a new term with each timeout. When it
 *      returns, its term deposes a healthy leader. So here a candidate asks before each election.
 *   5. Such a candidate has still taken one new term, and with it deposes the leader once: it
 *      refuses messages of an older term. But the others have not lost their leader. So the deposed
 *      leader stands for election at once. It may ask voters that believe they have a leader, since
 *      that leader is itself. It asks for pre-votes first, too: somebody else may have been elected
 *      by now.
 *   6. A voter that may not stand (rollback.c) does not: each tick starts its election timer
 *      anew.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/log.h"
#include "node/consensus/core/internal.h"
#include "node/consensus/core/raft_decode.h"

bool sr_core_sole_voter(const struct sr_core *core)
{
    return sr_core_is_voter(core, core->options.self) &&
           sr_core_voters(&core->raft.configuration) == 1;
}

static bool timer_expires(const struct sr_core *core)
{
    const struct raft *raft = &core->raft;
    unsigned timeout = raft->state == RAFT_CANDIDATE
                           ? raft->candidate_state.randomized_election_timeout
                           : raft->follower_state.randomized_election_timeout;
    return core->now_ms + 1 >= raft->election_timer_start + timeout;
}

static void advance_term(struct sr_core *core, uint64_t term)
{
    core->raft.current_term = term;
    core->raft.voted_for = core->options.self;
    core->raft.follower_state.match = 0;
    sr_core_write_vote(core);
}

void sr_core_election_clear_leader(struct sr_core *core)
{
    struct raft *raft = &core->raft;
    raft->follower_state.current_leader.id = 0;
    raft_free(raft->follower_state.current_leader.address);
    raft->follower_state.current_leader.address = NULL;
}

/* A vote for itself makes no follower a candidate. */
void sr_core_election_abstain(struct sr_core *core, uint64_t term)
{
    struct raft *raft = &core->raft;
    if (raft->state != RAFT_FOLLOWER) {
        return;
    }
    if (term > raft->current_term) {
        sr_core_election_clear_leader(core);
        advance_term(core, term);
    } else if (raft->voted_for == 0) {
        raft->voted_for = core->options.self;
        sr_core_write_vote(core);
    }
}

static void force_pre_vote(struct sr_core *core)
{
    if (sr_core_guard_enabled(core, SR_GUARD_PRE_VOTE)) {
        core->raft.candidate_state.in_pre_vote = true;
        core->raft.candidate_state.disrupt_leader = false;
    }
}

void sr_core_election_tick(struct sr_core *core)
{
    if (core->raft.state == RAFT_CANDIDATE && timer_expires(core)) {
        force_pre_vote(core);
    }
    if (core->raft.state != RAFT_FOLLOWER) {
        return;
    }
    bool silent = core->now_ms - core->leader_contact_ms >= core->options.election_timeout_ms;
    bool can_campaign =
        sr_core_is_voter(core, core->options.self) && sr_core_rollback_can_campaign(core);
    if (sr_core_sole_voter(core)) {
        if (timer_expires(core) && sr_core_guard_enabled(core, SR_GUARD_SOLE_TERM)) {
            advance_term(core, core->raft.current_term + 1);
        }
    } else if (!can_campaign) {
        if (sr_core_is_voter(core, core->options.self)) {
            core->raft.election_timer_start = core->now_ms;
        }
        if (silent && core->raft.follower_state.current_leader.id != 0) {
            sr_core_election_clear_leader(core);
        }
    }
}

/* ---- a leader that is deposed by a term alone ---- */

bool sr_core_election_is_forced(const struct sr_core *core)
{
    return core->now_ms < core->campaign_until_ms;
}

/* @member refuses our entries, because it has a higher term, @term. */
void sr_core_election_higher_term(struct sr_core *core, uint64_t member, uint64_t term)
{
    bool is_transferring = core->stepping_down || core->yielding || core->retiring ||
                           raft_transferee(&core->raft) != 0 || core->raft.transfer != NULL;
    if (is_transferring || !sr_core_guard_enabled(core, SR_GUARD_CAMPAIGN_AGAIN)) {
        return; /* another member is about to take over, as intended */
    }
    core->campaign_until_ms = core->now_ms + core->options.election_timeout_ms;
    sr_log(SR_LOG_WARN, "consensus",
           "a member is ahead by terms: this node stands for election again",
           "member=%016" PRIx64 " term=%" PRIu64, member, term);
}

/* Stand as soon as all entries in memory are written: libraft does not do it earlier. */
void sr_core_election_step(struct sr_core *core)
{
    struct raft *raft = &core->raft;
    if (!sr_core_election_is_forced(core) || raft->state == RAFT_CANDIDATE) {
        return;
    }
    if (raft->state == RAFT_LEADER || raft->follower_state.current_leader.id != 0) {
        core->campaign_until_ms = 0;
    } else if (raft->last_stored == raft_last_index(raft) && sr_core_rollback_can_campaign(core)) {
        raft->election_timer_start =
            core->now_ms - raft->follower_state.randomized_election_timeout;
        sr_core_raft_tick(core);
    }
}

/* ---- votes ---- */

/* libraft reads the configuration only to decide whether this node may vote. So it is shown one in
 * which this node is a voter. */
void sr_core_election_vote(struct sr_core *core, struct sr_core_peer *peer,
                           struct raft_message *request)
{
    struct raft *raft = &core->raft;
    if (raft->state != RAFT_FOLLOWER || sr_core_is_voter(core, core->options.self) ||
        !sr_core_guard_enabled(core, SR_GUARD_LEARNER_VOTES)) {
        sr_core_deliver(core, peer, request);
        return;
    }
    struct raft_configuration real = raft->configuration;
    struct raft_server self = {.id = raft->id, .address = raft->address, .role = RAFT_VOTER};
    raft->configuration = (struct raft_configuration){.servers = &self, .n = 1};
    sr_core_deliver(core, peer, request);
    raft->configuration = real;
}
