/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts libraft messages to frames. Everything is copied before the call returns. An
 * AppendEntries that exceeds the frame size is split into several, each valid on its own.
 *
 * In-flight entries are not resent. In the PROBE state, libraft repeats them with every heartbeat,
 * and so on every tick, until the first response. Here the repeat becomes a heartbeat. Links
 * preserve order, so the entries arrive first; if they are lost, the follower rejects a later
 * message and libraft backs up.
 *
 * A voter receives the entry that demotes or removes it only once that entry is committed.
 * Otherwise it might be the only member with that entry after a crash. Having the longest log, it
 * would vote for no other member, but as a non-voter it would not campaign either.
 *
 * A learner receives the entry that promotes it only after two voters have stored that entry. The
 * rollback check queries only voters, so one with an intact disk must know of each new voter.
 *
 * The *rollback check* (rollback.c) is how a starting member finds out whether its disk has lost
 * votes or entries. PROBE is libraft's state for a follower whose position it has yet to confirm.
 * Withholding a message or an entry is always safe, because Raft tolerates loss.
 *
 * sr_core_guard_enabled is always true in a node. Tests disable a guard to show that it is needed.
 */
#include "node/consensus/core/internal.h"
#include "node/peer/frame.h"

/* Callers ignore a failure, because Raft treats it as a lost message. */
static bool send_simple(struct sr_core *core, struct sr_core_peer *peer,
                        const Strongroom__Envelope *envelope)
{
    return sr_core_send(core, peer, envelope, NULL, 0);
}

/* Sends the first @count entries of @append in one frame. The envelope only describes them. Their
 * data follows as the payload, straight from the caller's buffers. All messages share the scratch
 * arrays, which is safe because sr_core_send copies before it returns. */
static bool send_entries(struct sr_core *core, struct sr_core_peer *peer,
                         const struct raft_append_entries *append, unsigned count)
{
    Strongroom__AppendEntries message = STRONGROOM__APPEND_ENTRIES__INIT;
    message.term = append->term;
    message.prev_log_index = append->prev_log_index;
    message.prev_log_term = append->prev_log_term;
    /* The run identifies the process that led that term. It lets the follower detect a second
     * leader in the term, which index and term alone do not show (term_runs.h). */
    message.prev_log_run = sr_term_runs_find(&core->term_runs, append->prev_log_term).run;
    message.leader_commit = append->leader_commit;
    for (unsigned i = 0; i < count; i++) {
        const struct raft_entry *entry = &append->entries[i];
        strongroom__entry__init(&core->entries[i]);
        core->entries[i].term = entry->term;
        core->entries[i].type = (uint32_t)entry->type;
        core->entries[i].length = (uint32_t)entry->buf.len;
        core->entry_pointers[i] = &core->entries[i];
        core->chunks[i] = (struct sr_bytes){.data = entry->buf.base, .size = entry->buf.len};
    }
    message.n_entries = count;
    message.entries = core->entry_pointers;
    Strongroom__Envelope envelope = SR_ENVELOPE(APPEND_ENTRIES, append_entries, &message);
    return sr_core_send(core, peer, &envelope, core->chunks, count);
}

/* Returns how many entries go into the next frame. The receiver, and the scratch arrays, limit
 * their number. The first is taken at any size, because an entry cannot be split. */
static unsigned fill_frame(const struct raft_append_entries *append)
{
    size_t bytes = 0;
    unsigned count = 0;
    while (count < append->n_entries && count < SR_INFLIGHT_ENTRIES_MAX) {
        bytes += append->entries[count].buf.len;
        if (count > 0 && bytes > SR_CORE_FRAME_PAYLOAD_MAX) {
            break;
        }
        count++;
    }
    return count;
}

static void advance(struct raft_append_entries *append, unsigned count)
{
    if (count > 0) {
        append->prev_log_index += count;
        append->prev_log_term = append->entries[count - 1].term;
        append->entries += count;
        append->n_entries -= count;
    }
}

void sr_core_encode_append(struct sr_core *core, struct sr_core_peer *peer,
                           const struct raft_append_entries *append)
{
    struct raft_append_entries rest = *append;
    bool sent = true;
    /* A heartbeat has no entries, but needs a frame too. After a frame is dropped, the follower
     * would reject the rest because of the gap. */
    do {
        unsigned count = fill_frame(&rest);
        sent = send_entries(core, peer, &rest, count);
        advance(&rest, count);
    } while (sent && rest.n_entries > 0);
    if (!sent) {
        /* The entries are not in flight after all, so libraft's next attempt must not be
         * suppressed. */
        peer->sent_last = 0;
    }
}

static bool votes_in(const struct raft_configuration *conf, uint64_t member)
{
    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].id == member) {
            return conf->servers[i].role == RAFT_VOTER;
        }
    }
    return false;
}

/* Whether the entry at @index may be sent to the learner that it promotes. Two of the previous
 * voters must have stored it, so that one copy survives the rollback of any single disk. With a
 * sole voter, there is no second disk to wait for. A committed entry is on a quorum already, even
 * if the match indexes of a new leader do not show that yet. */
static bool is_on_two_disks(const struct sr_core *core, uint64_t index)
{
    const struct raft_configuration *conf = &core->raft.configuration_committed;
    unsigned count = 0;
    for (unsigned i = 0; i < conf->n; i++) {
        raft_index match = 0;
        count += conf->servers[i].role == RAFT_VOTER &&
                 raft_match_index(&core->raft, conf->servers[i].id, &match) == 0 && match >= index;
    }
    return count >= 2 || sr_core_voters(conf) < 2 || sr_core_is_committed(core, index);
}

unsigned sr_core_sendable(const struct sr_core *core, const struct sr_core_peer *peer,
                          const struct raft_append_entries *append)
{
    const struct raft *raft = &core->raft;
    uint64_t change = raft->configuration_uncommitted_index;
    uint64_t prev = append->prev_log_index;
    /* When standbys are promoted to a new cluster, the previous voters belong to the old one, and
     * will never store the entry. Waiting for them would block the new cluster. */
    if (change == 0 || prev + append->n_entries < change || sr_core_is_promoting(core)) {
        return append->n_entries;
    }
    /* These select the two rules at the top of this file, for a member that loses its vote and for
     * one that gains it. */
    bool voted = votes_in(&raft->configuration_committed, peer->id);
    bool votes = votes_in(&raft->configuration, peer->id);
    if ((voted && !votes && sr_core_guard_enabled(core, SR_GUARD_LOST_VOTE)) ||
        (!voted && votes && prev < change && !is_on_two_disks(core, change) &&
         sr_core_guard_enabled(core, SR_GUARD_PROMOTION))) {
        /* The log has no gaps, so everything after the change is withheld too. */
        return prev >= change ? 0 : (unsigned)(change - 1 - prev);
    }
    return append->n_entries;
}

/* Sends an AppendEntries from libraft, omitting the entries that are in flight. */
static void encode_append(struct sr_core *core, struct sr_core_peer *peer,
                          const struct raft_append_entries *from)
{
    struct raft_append_entries sendable = *from;
    sendable.n_entries = sr_core_sendable(core, peer, from);
    /* The follower's position is the higher of its match index and its hint, the last index in its
     * latest response. The match index is 0 until it accepts a message of this leader, and the
     * response to a heartbeat can report less than it has. */
    raft_index match = 0;
    (void)raft_match_index(&core->raft, peer->id, &match);
    /* libraft limits entries, not bytes, and would send a lagging learner many megabytes at once,
     * which blocks the loop and overflows the link. The learner gets a heartbeat, and paced batches
     * from the disk. */
    if (sr_core_catch_up_is_far(core, peer,
                                peer->hinted && peer->hint > match ? peer->hint : match)) {
        sendable.n_entries = 0;
        sr_core_catch_up_wanted(core, peer);
    }
    const struct raft_append_entries *append = &sendable;
    struct raft_append_entries rest = sendable;
    uint64_t last = append->prev_log_index + append->n_entries;
    /* libraft follows most responses with an empty message that only adds load. Empty messages are
     * sent only as the heartbeat of a tick, or to announce a new term. */
    if (!sr_core_commits_should_send(core, peer, append)) {
        return;
    }
    if (append->n_entries > 0) {
        sr_core_catch_up_stop(peer); /* libraft has what the follower needs in memory */
    }
    /* Entries count as in flight for at most an election timeout, so that a lost response cannot
     * suppress them forever. */
    bool in_flight = peer->sent_last > 0 && peer->sent_term == append->term &&
                     append->prev_log_index >= peer->sent_prev &&
                     append->prev_log_index < peer->sent_last &&
                     core->now_ms - peer->sent_ms < core->options.election_timeout_ms;
    if (in_flight && append->n_entries > 0 && sr_core_guard_enabled(core, SR_GUARD_RESEND)) {
        uint64_t skip = peer->sent_last - append->prev_log_index;
        if (skip >= append->n_entries) {
            /* The heartbeat is still sent, so that the follower responds and starts no election. */
            rest.n_entries = 0;
        } else {
            advance(&rest, (unsigned)skip);
        }
    }
    if (rest.n_entries > 0) {
        /* Extending the range must not restart that timeout. */
        if (!in_flight) {
            peer->sent_prev = append->prev_log_index;
            peer->sent_ms = core->now_ms;
        }
        peer->sent_term = append->term;
        peer->sent_last = last;
    }
    sr_core_encode_append(core, peer, &rest);
}

static void encode_append_result(struct sr_core *core, struct sr_core_peer *peer,
                                 const struct raft_append_entries_result *result)
{
    /* The leader must first learn that this node has restarted. Otherwise it would attribute the
     * acknowledgment to the previous process, and report an intact disk as rolled back. The second
     * test drops the response to a mere commit notification if it repeats one that was just
     * sent. */
    if (sr_core_rollback_report_pending(core, peer) ||
        !sr_core_commits_should_respond(core, peer, result)) {
        return;
    }
    Strongroom__AppendEntriesResult message = STRONGROOM__APPEND_ENTRIES_RESULT__INIT;
    message.term = result->term;
    message.rejected = result->rejected;
    /* libraft leaves this unset in a response to a leader with a stale term, so copying it would
     * send uninitialized memory. */
    message.last_log_index = result->term > peer->append_term ? 0 : result->last_log_index;
    message.features = result->features;
    message.capacity = result->capacity;
    message.applied_index = core->applies.applied;
    /* This keeps the leader from relying on a node that is stopping or cannot write, for a transfer
     * or a membership change. */
    message.impaired = sr_core_is_impaired(core, core->options.self);
    Strongroom__Envelope envelope =
        SR_ENVELOPE(APPEND_ENTRIES_RESULT, append_entries_result, &message);
    send_simple(core, peer, &envelope);
}

static void encode_vote(struct sr_core *core, struct sr_core_peer *peer,
                        const struct raft_request_vote *vote)
{
    Strongroom__RequestVote message = STRONGROOM__REQUEST_VOTE__INIT;
    message.term = vote->term;
    message.candidate_id = vote->candidate_id;
    message.last_log_index = vote->last_log_index;
    message.last_log_term = vote->last_log_term;
    /* Voters that have a leader reject other requests (Raft thesis, section 4.2.3). A leader that
     * was deposed only by a higher term overrides that, because it is the leader that they have. */
    message.disrupt_leader = vote->disrupt_leader || sr_core_election_is_forced(core);
    message.pre_vote = vote->pre_vote;
    Strongroom__Envelope envelope = SR_ENVELOPE(REQUEST_VOTE, request_vote, &message);
    send_simple(core, peer, &envelope);
}

static void encode_vote_result(struct sr_core *core, struct sr_core_peer *peer,
                               const struct raft_request_vote_result *result)
{
    Strongroom__RequestVoteResult message = STRONGROOM__REQUEST_VOTE_RESULT__INIT;
    message.term = result->term;
    /* libraft responds to a pre-vote with the term of the request. A candidate with a stale term
     * would never learn the new one, and if it had the longest log, no member could be elected. */
    if (result->pre_vote && !result->vote_granted &&
        raft_current_term(&core->raft) > result->term) {
        message.term = raft_current_term(&core->raft);
    }
    message.vote_granted = result->vote_granted;
    message.pre_vote = result->pre_vote;
    message.features = result->features;
    message.capacity = result->capacity;
    Strongroom__Envelope envelope = SR_ENVELOPE(REQUEST_VOTE_RESULT, request_vote_result, &message);
    send_simple(core, peer, &envelope);
}

static void encode_timeout_now(struct sr_core *core, struct sr_core_peer *peer,
                               const struct raft_timeout_now *now)
{
    Strongroom__TimeoutNow message = STRONGROOM__TIMEOUT_NOW__INIT;
    message.term = now->term;
    message.last_log_index = now->last_log_index;
    message.last_log_term = now->last_log_term;
    Strongroom__Envelope envelope = SR_ENVELOPE(TIMEOUT_NOW, timeout_now, &message);
    send_simple(core, peer, &envelope);
}

/* The caller has checked that the recipient is a peer. */
void sr_core_encode(struct sr_core *core, const struct raft_message *message)
{
    struct sr_core_peer *peer = sr_core_peer(core, message->server_id);
    switch (message->type) {
    case RAFT_APPEND_ENTRIES:
        encode_append(core, peer, &message->append_entries);
        break;
    case RAFT_APPEND_ENTRIES_RESULT:
        encode_append_result(core, peer, &message->append_entries_result);
        break;
    case RAFT_REQUEST_VOTE:
        encode_vote(core, peer, &message->request_vote);
        break;
    case RAFT_REQUEST_VOTE_RESULT:
        encode_vote_result(core, peer, &message->request_vote_result);
        break;
    case RAFT_TIMEOUT_NOW:
        encode_timeout_now(core, peer, &message->timeout_now);
        break;
    /* libraft's snapshots contain no state, so the follower catches up from the on-disk log
     * instead, or fetches a copy of the state over another connection. */
    case RAFT_INSTALL_SNAPSHOT:
        break; /* intercepted in raft_io.c */
    }
}
