/* SPDX-License-Identifier: Apache-2.0
 *
 * What members remember of each other. Somebody may have put back an older copy of a member's
 * directory, or a disk may have lied about a sync. To that member it looks like any other start.
 * But it could then help to elect a leader that lacks acknowledged entries (decision 0025). So a
 * member that starts is *in doubt*: it neither votes nor stands for election until one of these is
 * true.
 *
 *   1. It has caught up with a leader.
 *   2. Every other voter has said what it remembers (Recall), and nobody remembers more than this
 *      member has. One voter is enough if it was not in doubt itself, and heard a leader, or led,
 *      until its link to this member fell.
 *   3. SR_RECALL_PATIENCE_MS are over, and nobody has said that it remembers more.
 *
 * If somebody remembers more, the member is *set back*. Then only 1 helps. Only 1 helps a new log,
 * too, if another member has an older one, or if this node joins a cluster.
 *
 * A member that is set back follows no leader of a term before those in which it is remembered.
 * Such a leader may have slept since, and could commit with its help what others have replaced.
 * After SR_RECALL_PATIENCE_MS it follows anybody, since who remembers may also lie.
 *
 * Besides, no member votes for a log, or stands with one, that ends before what a leader has called
 * committed. If no member ever forgot anything, no such log could win anyway.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"

/* Whoever heard a leader so shortly before a link fell knows what was committed by then. */
#define FRESH_MS 100
#define TELL_MS  1000

static bool is_newborn(const struct sr_core_recall *recall)
{
    return recall->start_index <= 1;
}

void sr_core_recall_start(struct sr_core *core, const struct sr_raftlog_state *found, uint64_t run)
{
    struct sr_core_recall *recall = &core->recall;
    recall->run = run;
    recall->start_term = found->term;
    recall->start_vote = found->voted_for;
    recall->start_index = found->last_index;
    recall->in_doubt = core->options.recalls && !sr_core_sole_voter(core);
    recall->since_ms = core->now_ms;
}

static void settle(struct sr_core *core, const char *why)
{
    struct sr_core_recall *recall = &core->recall;
    sr_log(recall->set_back ? SR_LOG_WARN : SR_LOG_INFO, "consensus",
           recall->set_back ? "has again what it had lost" : "votes",
           "reason=\"%s\" last_index=%" PRIu64, why, core->log_last);
    if (recall->set_back) { /* what it has now is what counts from here on */
        recall->start_term = raft_current_term(&core->raft);
        recall->start_vote = raft_voted_for(&core->raft);
        recall->start_index = core->persisted;
    }
    recall->in_doubt = false;
    recall->set_back = false;
    recall->known_term = 0;
    for (size_t i = 0; i < core->peer_count; i++) {
        core->peers[i].recall.told_ms = 0;
    }
}

/* ---- what we have heard ---- */

void sr_core_recall_committed(struct sr_core *core, const Strongroom__AppendEntries *message)
{
    struct sr_core_recall *recall = &core->recall;
    uint64_t committed = message->leader_commit;
    if (message->term != raft_current_term(&core->raft)) {
        return;
    }
    if (committed != 0 && sr_core_term_of(core, committed) == message->term) {
        recall->committed = committed; /* of this term: all before it counts, and nothing else */
        recall->exact_term = message->term;
    } else if (committed > recall->committed) {
        recall->committed = committed;
    }
}

static void promise(struct sr_core_promise *to, const struct sr_core_promise *more)
{
    if (more->term > to->term || (more->term == to->term && more->index > to->index)) {
        to->term = more->term;
        to->index = more->index;
    }
    to->voted_term = more->voted_term > to->voted_term ? more->voted_term : to->voted_term;
    to->seen_term = more->seen_term > to->seen_term ? more->seen_term : to->seen_term;
}

void sr_core_recall_acknowledged(struct sr_core_peer *peer, uint64_t term, uint64_t index)
{
    struct sr_core_promise more = {.term = term, .index = index};
    promise(&peer->recall.promised, &more);
}

void sr_core_recall_seen(struct sr_core_peer *peer, uint64_t term)
{
    struct sr_core_promise more = {.seen_term = term};
    promise(&peer->recall.promised, &more);
}

/* Whether we once had more than our disk had at the start. Terms only grow, and acknowledged
 * entries stay during their term. So this is never true by chance. */
static bool remembers_more(const struct sr_core *core, const struct sr_core_peer *peer,
                           const Strongroom__Recall *message)
{
    const struct sr_core_recall *recall = &core->recall;
    return message->term > recall->start_term || message->voted_term > recall->start_term ||
           message->seen_term > recall->start_term ||
           message->stood_term > raft_current_term(&core->raft) ||
           (message->term == recall->start_term && message->index > recall->start_index) ||
           (message->voted_term == recall->start_term && message->voted_term != 0 &&
            recall->start_vote != peer->id);
}

static uint64_t newest_term(const Strongroom__Recall *message)
{
    uint64_t term = message->term > message->voted_term ? message->term : message->voted_term;
    term = message->seen_term > term ? message->seen_term : term;
    return message->stood_term > term ? message->stood_term : term;
}

static void find_set_back(struct sr_core *core, const struct sr_core_peer *peer,
                          const Strongroom__Recall *message)
{
    struct sr_core_recall *recall = &core->recall;
    if (!remembers_more(core, peer, message)) {
        return;
    }
    uint64_t term = newest_term(message);
    recall->known_term = term > recall->known_term ? term : recall->known_term;
    if (recall->set_back) {
        return;
    }
    recall->set_back = true;
    recall->in_doubt = true;
    sr_count(&core->metrics->set_backs, 1);
    sr_log(SR_LOG_ERROR, "consensus", "this member had more than it has",
           "remembered_by=%016" PRIx64 " term=%" PRIu64 " index=%" PRIu64 " own_term=%" PRIu64
           " own_index=%" PRIu64
           " advice=\"an older copy of its directory was put back, or its disk lost what it had "
           "synced: it has no vote until a leader has given it all again\"",
           peer->id, newest_term(message), message->index, recall->start_term, recall->start_index);
    for (size_t i = 0; i < core->peer_count; i++) {
        core->peers[i].recall.told_ms = 0;
    }
}

void sr_core_recall_heard(struct sr_core *core, struct sr_core_peer *peer,
                          const Strongroom__Recall *message)
{
    struct sr_core_peer_recall *of = &peer->recall;
    if (!core->options.recalls) {
        return;
    }
    if (of->run != message->run) { /* what it promised from here on is of this run */
        promise(&of->before, &of->promised);
        of->promised = (struct sr_core_promise){0};
        of->run = message->run;
        of->told_ms = 0;
    }
    if (message->your_run != core->recall.run) {
        return; /* it has not heard yet that we have begun anew */
    }
    of->heard = true;
    of->is_witness = message->was_there && !message->in_doubt;
    of->is_set_back = message->set_back;
    of->last_term = message->last_term;
    of->last_index = message->last_index;
    of->owed = message->term == raft_current_term(&core->raft) ? message->index : 0;
    if (core->recall.in_doubt && message->committed > core->recall.committed) {
        core->recall.committed = message->committed;
    }
    find_set_back(core, peer, message);
}

/* ---- what we say ---- */

/* Whether we led or heard the leader until our link to @peer fell. Then we know of everything that
 * @peer has helped to commit. */
static bool was_there(const struct sr_core *core, const struct sr_core_peer *peer)
{
    uint64_t down_ms = peer->recall.down_ms;
    uint64_t led_ms = core->recall.led_ms;
    uint64_t heard_ms = led_ms > core->leader_heard_ms ? led_ms : core->leader_heard_ms;
    return down_ms != 0 && heard_ms != 0 && heard_ms + FRESH_MS >= down_ms;
}

static void tell_recall(struct sr_core *core, struct sr_core_peer *peer)
{
    const struct sr_core_recall *recall = &core->recall;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    Strongroom__Recall message = STRONGROOM__RECALL__INIT;
    message.run = recall->run;
    message.your_run = peer->recall.run;
    message.term = peer->recall.before.term;
    message.index = peer->recall.before.index;
    message.voted_term = peer->recall.before.voted_term;
    message.seen_term = peer->recall.before.seen_term;
    message.stood_term = recall->start_vote == peer->id ? recall->start_term : 0;
    message.committed = recall->committed;
    message.last_index = core->persisted;
    message.last_term = sr_core_term_of(core, core->persisted);
    message.in_doubt = recall->in_doubt;
    message.set_back = recall->set_back;
    message.was_there = was_there(core, peer);
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_RECALL;
    envelope.recall = &message;
    if (sr_core_send(core, peer, &envelope, NULL, 0)) {
        peer->recall.told_ms = core->now_ms;
    }
}

void sr_core_recall_greet(struct sr_core *core, struct sr_core_peer *peer)
{
    if (core->options.recalls) {
        /* A peer of an earlier version does not know this message. */
        peer->recall.is_mute = !core->env.recalls(core->env.arg, peer->id);
        tell_recall(core, peer);
    }
}

/* ---- the end of doubt ---- */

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
    bool witness; /* a voter that heard the leader until our link fell */
    bool older;   /* another member has a log that is not new */
};

static struct heard look_at_members(const struct sr_core *core)
{
    struct heard heard = {.all = true};
    for (size_t i = 0; i < core->peer_count; i++) {
        const struct sr_core_peer *peer = &core->peers[i];
        bool is_voter = sr_core_is_voter(core, peer->id);
        bool counts = peer->up && (peer->recall.heard || peer->recall.is_mute);
        heard.all = heard.all && (counts || !is_voter);
        heard.witness = heard.witness || (is_voter && counts && peer->recall.is_witness);
        heard.older = heard.older || (peer->recall.heard && peer->recall.last_index > 1);
    }
    return heard;
}

static void judge_recall(struct sr_core *core)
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
    } else if (core->now_ms - recall->since_ms >= core->options.recall_patience_ms) {
        sr_log(
            SR_LOG_WARN, "consensus", "goes on without having heard all voters",
            "advice=\"one that comes back later may have acknowledged writes that are lost now\"");
        settle(core, "nobody else came");
    }
}

void sr_core_recall_turn(struct sr_core *core)
{
    if (!core->options.recalls) {
        return;
    }
    core->recall.led_ms = sr_core_leads(core) ? core->now_ms : core->recall.led_ms;
    if (core->recall.in_doubt && !sr_core_leads(core)) {
        judge_recall(core);
    }
    for (size_t i = 0; i < core->peer_count; i++) {
        struct sr_core_peer *peer = &core->peers[i];
        if (peer->up &&
            (peer->recall.told_ms == 0 || core->now_ms - peer->recall.told_ms >= TELL_MS)) {
            sr_core_recall_greet(core, peer);
        }
    }
}

bool sr_core_recall_may_follow(const struct sr_core *core, uint64_t term)
{
    const struct sr_core_recall *recall = &core->recall;
    return !recall->set_back || term >= recall->known_term ||
           core->now_ms - recall->since_ms >= core->options.recall_patience_ms;
}

/* ---- votes ---- */

bool sr_core_recall_may_stand(const struct sr_core *core)
{
    return !core->options.recalls ||
           (!core->recall.in_doubt && core->log_last >= core->recall.committed);
}

/* Whether another voter has a longer log than the candidate. This counts only soon after a start,
 * when perhaps nobody remembers who had what. Of all voters that are up, the longest log has
 * everything that any of them has acknowledged. Until we have met a leader, a voter counts also
 * after its link fell: what it told may be all that is known of those entries. */
static bool is_outdone(const struct sr_core *core, const Strongroom__RequestVote *message)
{
    if (core->now_ms - core->recall.since_ms >= core->options.recall_patience_ms) {
        return false;
    }
    bool met_leader = core->leader_heard_ms != 0 || core->recall.led_ms != 0;
    for (size_t i = 0; i < core->peer_count; i++) {
        const struct sr_core_peer_recall *of = &core->peers[i].recall;
        if ((core->peers[i].up || !met_leader) && of->heard && !of->is_set_back &&
            sr_core_is_voter(core, core->peers[i].id) &&
            (of->last_term > message->last_log_term ||
             (of->last_term == message->last_log_term &&
              of->last_index > message->last_log_index))) {
            return true;
        }
    }
    return false;
}

bool sr_core_recall_may_vote(const struct sr_core *core, const Strongroom__RequestVote *message)
{
    return !core->options.recalls ||
           (!core->recall.in_doubt && message->last_log_index >= core->recall.committed &&
            !is_outdone(core, message));
}
