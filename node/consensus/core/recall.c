/* SPDX-License-Identifier: Apache-2.0
 *
 * What members remember of each other. Somebody may have put back an older copy of a member's
 * directory, or a disk may have lied about a sync. To that member it looks like any other start.
 * But it could then help to elect a leader that lacks acknowledged entries (decision 0025). So a
 * member that starts is *in doubt*, and the others tell it what they remember (Recall). If somebody
 * remembers more than it has, it is *set back*. recall_rules.c has what follows from both.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"

/* Whoever heard a leader so shortly before a link fell knows what was committed by then. */
#define FRESH_MS 100
#define TELL_MS  1000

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

void sr_core_recall_tell_again(struct sr_core *core)
{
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
 * entries stay during their term. So this is never true by chance. A vote for ourselves may stand
 * for one that we had forgotten: see sr_core_election_abstain. */
static bool remembers_more(const struct sr_core *core, const struct sr_core_peer *peer,
                           const Strongroom__Recall *message)
{
    const struct sr_core_recall *recall = &core->recall;
    return message->term > recall->start_term || message->voted_term > recall->start_term ||
           message->seen_term > recall->start_term ||
           message->stood_term > raft_current_term(&core->raft) ||
           (message->term == recall->start_term && message->index > recall->start_index) ||
           (message->voted_term == recall->start_term && message->voted_term != 0 &&
            recall->start_vote != peer->id && recall->start_vote != core->options.self);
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
    if (recall->set_back || !remembers_more(core, peer, message)) {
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
    sr_core_recall_tell_again(core);
}

static void know_term(struct sr_core *core, uint64_t term)
{
    if (term > core->recall.known_term &&
        term <= raft_current_term(&core->raft) + SR_TERM_JUMP_MAX) {
        core->recall.known_term = term;
    }
}

static void take_awaited(struct sr_core_peer_recall *of, const Strongroom__Recall *message)
{
    of->awaited_count = message->n_awaited < SR_MEMBERS_MAX ? message->n_awaited : SR_MEMBERS_MAX;
    for (size_t i = 0; i < of->awaited_count; i++) {
        of->awaited[i] = message->awaited[i];
    }
    of->spared = message->spared;
}

/* Whom @from does not await, we need not await either, until we have reached it ourselves. */
static void take_gone(struct sr_core *core, const struct sr_core_peer *from)
{
    for (size_t i = 0; i < core->peer_count; i++) {
        bool is_awaited = false;
        for (size_t k = 0; k < from->recall.awaited_count; k++) {
            is_awaited = is_awaited || from->recall.awaited[k] == core->peers[i].id;
        }
        core->peers[i].recall.was_gone |= !is_awaited && &core->peers[i] != from;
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
    take_awaited(of, message);
    find_set_back(core, peer, message);
    if (core->recall.in_doubt) {
        know_term(core, newest_term(message));
        know_term(core, message->current_term);
    }
    if (core->recall.in_doubt && of->is_witness && message->current_term != 0) {
        take_gone(core, peer); /* an earlier version tells neither its term nor whom it awaits */
    }
}

/* ---- what we say ---- */

/* Whether we led or heard the leader until our link to @peer fell. If @peer ended then, we know of
 * everything that it has helped to commit. But it may only have been cut off from us. */
static bool was_there(const struct sr_core *core, const struct sr_core_peer *peer)
{
    uint64_t down_ms = peer->recall.down_ms;
    uint64_t led_ms = core->recall.led_ms;
    uint64_t heard_ms = led_ms > core->leader_heard_ms ? led_ms : core->leader_heard_ms;
    return down_ms != 0 && heard_ms != 0 && heard_ms + FRESH_MS >= down_ms;
}

static bool is_long_gone(const struct sr_core *core, const struct sr_core_peer *peer)
{
    uint64_t down_ms = peer->recall.down_ms;
    uint64_t gone_ms = core->now_ms - (down_ms != 0 ? down_ms : core->recall.since_ms);
    return !peer->up &&
           (gone_ms >= core->options.recall_patience_ms || (down_ms == 0 && peer->recall.was_gone));
}

/* The voters with whose help @peer may have gone on without us. Returns how many. */
static size_t list_awaited(const struct sr_core *core, const struct sr_core_peer *peer,
                           uint64_t ret[SR_MEMBERS_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < core->peer_count && count < SR_MEMBERS_MAX; i++) {
        const struct sr_core_peer *other = &core->peers[i];
        if (other != peer && sr_core_is_voter(core, other->id) && !is_long_gone(core, other)) {
            ret[count++] = other->id;
        }
    }
    return count;
}

static unsigned spared_for(const struct sr_core *core, const struct sr_core_peer *peer)
{
    unsigned voters = sr_core_voters(&core->raft.configuration);
    return !sr_core_is_voter(core, peer->id) ? voters : voters < 2 ? 0 : voters / 2 - 1;
}

static void tell_recall(struct sr_core *core, struct sr_core_peer *peer)
{
    const struct sr_core_recall *recall = &core->recall;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    Strongroom__Recall message = STRONGROOM__RECALL__INIT;
    uint64_t awaited[SR_MEMBERS_MAX];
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
    message.current_term = raft_current_term(&core->raft);
    message.awaited = awaited;
    message.n_awaited = list_awaited(core, peer, awaited);
    message.spared = spared_for(core, peer);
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

void sr_core_recall_turn(struct sr_core *core)
{
    if (!core->options.recalls) {
        return;
    }
    core->recall.led_ms = sr_core_leads(core) ? core->now_ms : core->recall.led_ms;
    if (core->recall.in_doubt && !sr_core_leads(core)) {
        sr_core_recall_judge(core);
    }
    for (size_t i = 0; i < core->peer_count; i++) {
        struct sr_core_peer *peer = &core->peers[i];
        if (peer->up &&
            (peer->recall.told_ms == 0 || core->now_ms - peer->recall.told_ms >= TELL_MS)) {
            sr_core_recall_greet(core, peer);
        }
    }
}
