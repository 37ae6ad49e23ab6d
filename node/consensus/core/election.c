/* SPDX-License-Identifier: Apache-2.0
 *
 * Works around shortcomings of libraft's elections, most of which involve membership changes.
 *
 * A *pre-vote* polls the voters without changing any term (Raft thesis, section 9.6). libraft has
 * no interface for the following adjustments, so this file writes to struct raft directly. Its
 * follower and candidate fields share a union, so each access depends on the current state.
 *
 *   1. libraft makes a sole voter the leader without an election or a new term. Before a crash,
 *      that voter may have sent a learner entries that it had not persisted. It would then write
 *      different entries with the same index and term, and the logs would diverge undetected. It
 *      might also lead a term in which it had voted for another member. A sole voter therefore
 *      first starts a new term and votes for itself.
 *   2. A learner may not know yet that it was promoted, and libraft then withholds its vote. If
 *      the leader is lost, a quorum may depend on that vote. A candidate requests votes only from
 *      members that it knows as voters, and the safety of a vote (one per term, for a log that is
 *      at least as up to date) does not depend on the configuration. A learner therefore votes
 *      like a voter, as does a member that a rollback has left without a configuration.
 *   3. In libraft, a learner keeps its leader until it learns of another, and rejects all vote
 *      requests meanwhile. Here it clears its leader after the election timeout, like a voter.
 *   4. libraft runs a pre-vote only before a candidate's first election. A candidate that is cut
 *      off after that pre-vote increments its term on every timeout, and deposes a healthy leader
 *      when it returns. Here a pre-vote precedes every election.
 *   5. Such a candidate has still incremented its term once, so it rejects the leader's messages
 *      and deposes it, although the other members still follow that leader. The deposed leader
 *      therefore campaigns immediately. It may disrupt voters that have a leader, because it is
 *      that leader. It still runs a pre-vote, because another member may have been elected.
 *   6. A voter that must not campaign (rollback.c), as when its disk may have lost entries, has
 *      its election timer reset on every tick. libraft would otherwise make it a candidate.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/log.h"
#include "node/consensus/core/internal.h"

bool sr_core_sole_voter(const struct sr_core *core)
{
    return sr_core_is_voter(core, core->options.self) &&
           sr_core_voters(&core->raft.configuration) == 1;
}

static unsigned randomized_timeout(const struct raft *raft)
{
    return raft->state == RAFT_CANDIDATE ? raft->candidate_state.randomized_election_timeout
                                         : raft->follower_state.randomized_election_timeout;
}

/* Whether the election timer expires in the tick that follows. This is exact, because libraft
 * also sees core->now_ms during that tick (io_time in raft_io.c). */
static bool timer_expires(const struct sr_core *core)
{
    return core->now_ms >= core->raft.election_timer_start + randomized_timeout(&core->raft);
}

/* Moves a follower to @term, and durably uses up its vote in that term. */
static void advance_term(struct sr_core *core, uint64_t term)
{
    sr_check(core->raft.state == RAFT_FOLLOWER && term > core->raft.current_term);
    core->raft.current_term = term;
    core->raft.voted_for = core->options.self;
    /* How far the log matched the previous leader's means nothing to the next, and must not be
     * acknowledged to it. */
    core->raft.follower_state.match = 0;
    sr_core_write_vote(core);
}

void sr_core_election_clear_leader(struct sr_core *core)
{
    /* In another state, this would free a different member of the union. */
    sr_check(core->raft.state == RAFT_FOLLOWER);
    struct raft *raft = &core->raft;
    raft->follower_state.current_leader.id = 0;
    raft_free(raft->follower_state.current_leader.address);
    raft->follower_state.current_leader.address = NULL;
}

/* Abstains by voting for itself, which does not make a follower a candidate. A node whose disk was
 * rolled back may have forgotten a vote in this term, and a second vote could elect a second
 * leader. Only a follower is changed, because the term of a candidate or leader cannot be raised
 * without a change of state. */
void sr_core_election_abstain(struct sr_core *core, uint64_t term)
{
    struct raft *raft = &core->raft;
    if (raft->state != RAFT_FOLLOWER) {
        return;
    }
    /* The known leader belongs to the old term, so it is cleared with it. Within the same term, a
     * stored vote already prevents a second one, and must not be changed. */
    if (term > raft->current_term) {
        sr_core_election_clear_leader(core);
        advance_term(core, term);
    } else if (raft->voted_for == 0) {
        raft->voted_for = core->options.self;
        sr_core_write_vote(core);
    }
}

/* Implements item 4. The right to disrupt a leader, which a leadership transfer grants, also ends
 * with the first election, or a failed transferee could depose a leader that was elected since.
 * Guards are always enabled in a node; tests disable them to show that they are needed. */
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
    /* libraft's election timer cannot measure this, because item 6 keeps resetting it. */
    bool silent = core->now_ms - core->leader_contact_ms >= core->options.election_timeout_ms;
    bool can_campaign =
        sr_core_is_voter(core, core->options.self) && sr_core_rollback_can_campaign(core);
    /* Item 1. The term advances only in the tick in which libraft takes the lead, because each
     * advance is a blocking write. If this cluster began with the promotion of another's standbys,
     * a log without that promotion has the predecessor's configuration, and being its sole voter
     * gives no right to lead. */
    if (sr_core_sole_voter(core) && sr_core_has_promotion(core)) {
        if (timer_expires(core) && sr_core_guard_enabled(core, SR_GUARD_SOLE_TERM)) {
            advance_term(core, core->raft.current_term + 1);
        }
    } else if (!can_campaign) {
        /* Item 6. libraft never makes a learner a candidate, so its timer can be left alone. */
        if (sr_core_is_voter(core, core->options.self)) {
            core->raft.election_timer_start = core->now_ms;
        }
        /* Item 3. libraft forgets a leader by becoming a candidate, which this node never does.
         * Until then it rejects vote requests (Raft thesis, section 4.2.3). */
        if (silent && core->raft.follower_state.current_leader.id != 0) {
            sr_core_election_clear_leader(core);
        }
    }
}

void sr_core_election_campaign(struct sr_core *core)
{
    /* A leader uses the same timer to check that it still has a quorum. */
    sr_check(!sr_core_is_leader(core));
    /* libraft cannot be made to campaign directly, so backdate its timer, and run a tick. */
    core->raft.election_timer_start = core->now_ms - randomized_timeout(&core->raft);
    sr_core_raft_tick(core);
}

/* ---- a leader deposed only by a higher term ---- */

/* While this holds, this node's vote requests require voters to respond even though they have a
 * leader (item 5). */
bool sr_core_election_is_forced(const struct sr_core *core)
{
    return core->now_ms < core->campaign_until_ms;
}

/* Handles a rejection of our entries by @member, which has the higher term @term. */
void sr_core_election_higher_term(struct sr_core *core, uint64_t member, uint64_t term)
{
    /* A leader that is giving up its leadership must not win it back. libraft tracks a transfer in
     * two fields, and can clear the transferee before the other. */
    bool is_transferring = core->stepping_down || core->yielding || core->retiring ||
                           raft_transferee(&core->raft) != 0 || core->raft.transfer != NULL;
    if (is_transferring || !sr_core_guard_enabled(core, SR_GUARD_CAMPAIGN_AGAIN)) {
        return;
    }
    /* Item 5. The right to disrupt is needed for only one election timeout, after which the
     * followers begin to forget this leader themselves. */
    core->campaign_until_ms = core->now_ms + core->options.election_timeout_ms;
    sr_log(SR_LOG_WARN, "consensus",
           "leader deposed by a member with a higher term; starting a new election",
           "member=%016" PRIx64 " term=%" PRIu64, member, term);
}

/* Campaigns as soon as all in-memory entries are persisted, which libraft requires. */
void sr_core_election_step(struct sr_core *core)
{
    struct raft *raft = &core->raft;
    /* A candidate is left alone, because another campaign would discard the votes that it has. */
    if (!sr_core_election_is_forced(core) || raft->state == RAFT_CANDIDATE) {
        return;
    }
    if (raft->state == RAFT_LEADER || raft->follower_state.current_leader.id != 0) {
        /* The election is decided. Further disruptive requests could depose its winner. */
        core->campaign_until_ms = 0;
    } else if (raft->last_stored == raft_last_index(raft) && sr_core_rollback_can_campaign(core)) {
        sr_core_election_campaign(core);
    }
}

/* ---- votes ---- */

/* Implements item 2 (Raft thesis, section 4.1). libraft reads the configuration here only to decide
 * whether this node may vote, so substitute one in which it is a voter. */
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
