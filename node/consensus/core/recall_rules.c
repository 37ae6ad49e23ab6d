/* SPDX-License-Identifier: Apache-2.0
 *
 * What a member may do after its start, when it may have forgotten votes and entries (recall.c,
 * decision 0025). It is in doubt, and neither votes nor stands for election, until one of these is
 * true.
 *
 *   1. It has caught up with a leader.
 *   2. Every other voter has said what it remembers, and nobody remembers more than this member
 *      has. A *witness* can excuse those that it has not reached for SR_RECALL_PATIENCE_MS. That is
 *      a voter that is not in doubt, and heard a leader, or led, until its link to this member
 *      fell.
 *   3. SR_RECALL_PATIENCE_MS are over, and nobody has said that it remembers more.
 *
 * Only 1 helps a member that is set back. Only 1 helps a new log, too, if another member has an
 * older one, or if this node joins a cluster. Afterwards, the member gives no vote in the newest
 * term that it was told of: it may have given one before.
 *
 * A leader may have slept while this member helped to elect another. With its help it could commit
 * what others have replaced. So a member in doubt follows a leader only when those of its voters
 * that it has not heard could not have done that, and none has told of a later term. After
 * SR_RECALL_PATIENCE_MS it follows anybody, since who remembers may also lie.
 *
 * Besides, no member votes for a log, or stands with one, that ends before what a leader has called
 * committed. If no member ever forgot anything, no such log could win anyway.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"

static bool is_newborn(const struct sr_core_recall *recall)
{
    return recall->start_index <= 1;
}

static bool is_patient(const struct sr_core *core)
{
    return core->now_ms - core->recall.since_ms < core->options.recall_patience_ms;
}

static bool is_heard(const struct sr_core_peer *peer)
{
    return peer->up && (peer->recall.heard || peer->recall.is_mute);
}

/* How many of the voters that @peer awaits we have not heard. */
static size_t count_unheard(const struct sr_core *core, const struct sr_core_peer *peer)
{
    size_t count = peer->recall.awaited_count;
    for (size_t k = 0; k < peer->recall.awaited_count; k++) {
        for (size_t i = 0; i < core->peer_count; i++) {
            count -= core->peers[i].id == peer->recall.awaited[k] && is_heard(&core->peers[i]);
        }
    }
    return count;
}

/* ---- the end of doubt ---- */

static void settle(struct sr_core *core, const char *why)
{
    struct sr_core_recall *recall = &core->recall;
    sr_log(recall->set_back ? SR_LOG_WARN : SR_LOG_INFO, "consensus",
           recall->set_back ? "has again what it had lost" : "votes",
           "reason=\"%s\" last_index=%" PRIu64, why, core->log_last);
    sr_core_election_abstain(core, recall->known_term);
    if (recall->set_back) { /* what it has now is what counts from here on */
        recall->start_term = raft_current_term(&core->raft);
        recall->start_vote = raft_voted_for(&core->raft);
        recall->start_index = core->persisted;
    }
    recall->in_doubt = false;
    recall->set_back = false;
    sr_core_recall_tell_again(core);
}

static bool has_caught_up(const struct sr_core *core)
{
    const struct raft *raft = &core->raft;
    const struct sr_core_peer *leader = NULL;
    for (size_t i = 0; i < core->peer_count; i++) {
        leader = core->peers[i].id == core->leader ? &core->peers[i] : leader;
    }
    if (raft->state != RAFT_FOLLOWER || leader == NULL ||
        (!leader->recall.heard && !leader->recall.is_mute) ||
        core->recall.exact_term != raft_current_term(raft)) {
        return false;
    }
    uint64_t matched = raft->follower_state.match;
    matched = matched < core->persisted ? matched : core->persisted;
    return matched >= core->recall.committed && matched >= leader->recall.owed;
}

struct heard {
    bool all;     /* the other voters */
    bool witness; /* one that excuses all others */
    bool older;   /* another member has a log that is not new */
};

static struct heard look_at_members(const struct sr_core *core)
{
    struct heard heard = {.all = true};
    for (size_t i = 0; i < core->peer_count; i++) {
        const struct sr_core_peer *peer = &core->peers[i];
        bool is_voter = sr_core_is_voter(core, peer->id);
        bool counts = is_heard(peer);
        heard.all = heard.all && (counts || !is_voter);
        heard.witness = heard.witness || (is_voter && counts && peer->recall.is_witness &&
                                          count_unheard(core, peer) == 0);
        heard.older = heard.older || (peer->recall.heard && peer->recall.last_index > 1);
    }
    return heard;
}

void sr_core_recall_judge(struct sr_core *core)
{
    const struct sr_core_recall *recall = &core->recall;
    struct heard heard = look_at_members(core);
    if (has_caught_up(core)) {
        settle(core, "caught up with the leader");
    } else if (recall->set_back || (is_newborn(recall) && (heard.older || core->options.joins))) {
        return;
    } else if (heard.all) {
        settle(core, "all voters have been heard");
    } else if (heard.witness) {
        settle(core, "a voter that was there remembers no more");
    } else if (!is_patient(core)) {
        sr_log(
            SR_LOG_WARN, "consensus", "goes on without having heard all voters",
            "advice=\"one that comes back later may have acknowledged writes that are lost now\"");
        settle(core, "nobody else came");
    }
}

/* ---- leaders ---- */

bool sr_core_recall_may_follow(const struct sr_core *core, const struct sr_core_peer *leader,
                               uint64_t term)
{
    return !core->recall.in_doubt || !is_patient(core) ||
           (term >= core->recall.known_term && is_heard(leader) &&
            count_unheard(core, leader) <= leader->recall.spared);
}

/* ---- votes ---- */

/* Whether another voter has a longer log than the candidate. This counts only soon after a start,
 * when perhaps nobody remembers who had what. Of all voters that are up, the longest log has
 * everything that any of them has acknowledged. Until we have met a leader, a voter counts also
 * after its link fell: what it told may be all that is known of those entries. */
static bool is_outdone(const struct sr_core *core, uint64_t last_term, uint64_t last_index)
{
    if (!is_patient(core)) {
        return false;
    }
    bool met_leader = core->leader_heard_ms != 0 || core->recall.led_ms != 0;
    for (size_t i = 0; i < core->peer_count; i++) {
        const struct sr_core_peer_recall *of = &core->peers[i].recall;
        if ((core->peers[i].up || !met_leader) && of->heard && !of->is_set_back &&
            sr_core_is_voter(core, core->peers[i].id) &&
            (of->last_term > last_term ||
             (of->last_term == last_term && of->last_index > last_index))) {
            return true;
        }
    }
    return false;
}

static bool may_elect(const struct sr_core *core, uint64_t last_term, uint64_t last_index)
{
    return !core->options.recalls ||
           (!core->recall.in_doubt && last_index >= core->recall.committed &&
            !is_outdone(core, last_term, last_index));
}

bool sr_core_recall_may_stand(const struct sr_core *core)
{
    return may_elect(core, sr_core_term_of(core, core->log_last), core->log_last);
}

bool sr_core_recall_may_vote(const struct sr_core *core, const Strongroom__RequestVote *message)
{
    return may_elect(core, message->last_log_term, message->last_log_index);
}
