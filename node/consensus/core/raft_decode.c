/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates frames and converts them to libraft messages. libraft's own checks are assertions that
 * are compiled out, so an invalid message would silently corrupt its state. Such messages are
 * rejected and counted here. The sender is the authenticated peer of the link; any sender named in
 * the message is not trusted.
 *
 * Some messages are well formed, but are still dropped or modified. The main cases are:
 *
 * - A vote result on a non-candidate: libraft would read the wrong member of a union.
 * - Entries that contradict committed ones: libraft would free them twice. Either this log or the
 *   leader's is corrupt; log_conflict.c determines which.
 * - Entries that exceed the apply backlog limit: they are dropped, leaving a heartbeat, and the
 *   leader resends them later.
 * - Entries that start before the in-memory log: libraft confuses compacted entries with missing
 *   ones, and would append entry 1 after entry 20. Everything up to the last snapshot is committed
 *   and so matches the leader's log. The message is trimmed to start after it.
 *
 * Dropping a message is always safe, because Raft tolerates loss. The *rollback check* (rollback.c)
 * uses that too: a node that has just started may have lost votes and entries with its disk, and
 * takes no part until the other voters have reported theirs.
 *
 * sr_core_guard_enabled is always true in a node. Tests disable a guard to show that it is needed.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/log.h"
#include "node/consensus/core/internal.h"
#include "proto/batch.h"
#include "proto/budgets.h"

/* A follower drops new entries while its apply backlog exceeds this multiple of the limits. The
 * leader slows down only for its own backlog, so a slower follower would otherwise run out of
 * memory. */
#define BACKLOG_FACTOR 4
/* No log reaches this index. It keeps the indexes that follow a received one from wrapping. */
#define INDEX_MAX ((uint64_t)INT64_MAX)

void sr_core_reject_message(struct sr_core *core, const struct sr_core_peer *peer,
                            const char *reason)
{
    sr_count(&core->metrics->rejected_messages, 1);
    sr_log(SR_LOG_ERROR, "consensus", "peer message rejected",
           "member=%016" PRIx64 " reason=\"%s\"", peer->id, reason);
}

void sr_core_deliver(struct sr_core *core, struct sr_core_peer *peer, struct raft_message *message)
{
    message->server_id = peer->id;
    message->server_address = peer->address;
    core->recv_cb(&core->io, message);
}

/* ---- AppendEntries ---- */

/* Returns why no correct leader can have sent @message, or NULL. An entry that passes is stored,
 * and an invalid one would then fail every later start. */
static const char *check_append(const struct sr_core *core,
                                const Strongroom__AppendEntries *message, struct sr_bytes payload)
{
    struct sr_reader reader = sr_reader_of(payload.data, payload.size);
    uint64_t term = message->prev_log_term;
    if (message->term == 0 || term > message->term) {
        return "AppendEntries: invalid term";
    }
    /* Only the position before the first entry has term 0, which libraft also uses for "no such
     * entry". */
    if ((message->prev_log_index == 0) != (term == 0)) {
        return "AppendEntries: previous index and previous term are inconsistent";
    }
    if (message->prev_log_index > INDEX_MAX) {
        return "AppendEntries: invalid previous index";
    }
    /* A correct leader splits a longer message. The limit bounds the work that one frame can
     * cause. */
    if (message->n_entries > SR_INFLIGHT_ENTRIES_MAX) {
        return "AppendEntries: too many entries";
    }
    /* A term has at most one leader. libraft assumes that, and would treat its leader state as a
     * follower's. */
    if (message->term == raft_current_term(&core->raft) && core->raft.state == RAFT_LEADER) {
        return "AppendEntries: second leader in this term";
    }
    for (size_t i = 0; i < message->n_entries; i++) {
        const Strongroom__Entry *entry = message->entries[i];
        struct sr_bytes data = sr_read_bytes(&reader, entry->length);
        /* Terms never decrease along a log, and a leader has no entry of a future term. */
        if (entry->term < term || entry->term == 0 || entry->term > message->term) {
            return "AppendEntries: invalid entry term";
        }
        if (entry->type < RAFT_COMMAND || entry->type > RAFT_CHANGE) {
            return "AppendEntries: invalid entry type";
        }
        if (reader.failed || data.size > SR_BATCH_BYTES_MAX) {
            return "AppendEntries: invalid entry length";
        }
        if (entry->type == RAFT_CHANGE && sr_core_configuration_check(data, NULL) != SR_OK) {
            return "AppendEntries: invalid configuration";
        }
        term = entry->term;
    }
    return sr_reader_left(&reader) == 0 ? NULL : "AppendEntries: trailing bytes in payload";
}

/* Whether @message contradicts an entry that this node has committed. Besides the term, it compares
 * the *run*, the random number of the process that wrote the entry. Voters whose disks were rolled
 * back together can elect a second leader in a term, which only the run reveals. */
static bool detect_conflict(struct sr_core *core, struct sr_core_peer *peer,
                            const Strongroom__AppendEntries *message, struct sr_bytes payload)
{
    if (message->term < raft_current_term(&core->raft) ||
        !sr_core_guard_enabled(core, SR_GUARD_COMMITTED)) {
        return false; /* libraft rejects a stale term before it examines the entries */
    }
    struct sr_reader reader = sr_reader_of(payload.data, payload.size);
    struct sr_term_run entry = {message->prev_log_term, message->prev_log_run,
                                message->prev_log_index};
    bool found = sr_core_conflict_detect(core, peer, entry);
    for (size_t i = 0; i < message->n_entries && !found; i++) {
        struct sr_bytes data = sr_read_bytes(&reader, message->entries[i]->length);
        entry = (struct sr_term_run){message->entries[i]->term, sr_batch_run(data.data, data.size),
                                     entry.index + 1};
        found = sr_core_conflict_detect(core, peer, entry);
    }
    return found;
}

static bool overloaded(const struct sr_core *core)
{
    size_t entries = 0;
    size_t bytes = 0;
    sr_core_backlog(core, &entries, &bytes);
    return entries > (size_t)BACKLOG_FACTOR * SR_APPLY_ENTRIES_MAX ||
           bytes > (size_t)BACKLOG_FACTOR * sr_budget(SR_BUDGET_APPLY);
}

/* Delivers the entries [from, to) of @message as a separate message. libraft requires their data in
 * one allocation. It frees both that and the array. The data is copied, because libraft keeps it
 * after the frame is gone. */
static void deliver_range(struct sr_core *core, struct sr_core_peer *peer,
                          const Strongroom__AppendEntries *message, size_t from, size_t to,
                          struct sr_reader *reader)
{
    struct raft_message request = {.type = RAFT_APPEND_ENTRIES};
    struct raft_append_entries *append = &request.append_entries;
    append->term = message->term;
    append->prev_log_index = message->prev_log_index + from;
    append->prev_log_term = from == 0 ? message->prev_log_term : message->entries[from - 1]->term;
    append->leader_commit = message->leader_commit;
    append->n_entries = (unsigned)(to - from);
    if (to > from) {
        size_t bytes = 0;
        for (size_t i = from; i < to; i++) {
            bytes += message->entries[i]->length;
        }
        struct sr_bytes data = sr_read_bytes(reader, bytes);
        uint8_t *batch = sr_memdup(data.data, data.size);
        uint8_t *next = batch;
        append->entries = sr_calloc(to - from, sizeof(*append->entries));
        for (size_t i = from; i < to; i++) {
            struct raft_entry *entry = &append->entries[i - from];
            entry->term = message->entries[i]->term;
            entry->type = (enum raft_entry_type)message->entries[i]->type;
            entry->buf.base = next;
            entry->buf.len = message->entries[i]->length;
            entry->batch = batch;
            next += entry->buf.len;
        }
    }
    sr_core_deliver(core, peer, &request);
}

/* Returns how many entries of @message to skip because libraft has compacted them, or SIZE_MAX if
 * the message ends before the in-memory log. */
static size_t count_compacted(const struct sr_core *core, const Strongroom__AppendEntries *message)
{
    const struct raft_trail *trail = &core->raft.trail;
    uint64_t prev = message->prev_log_index;
    /* Nothing is skipped if libraft knows the previous entry, has compacted nothing, or will reject
     * the message for its term. */
    if (prev >= trail->snapshot.index || prev > trail->offset || trail->offset == 0 ||
        message->term < raft_current_term(&core->raft) ||
        !sr_core_guard_enabled(core, SR_GUARD_COMPACTED)) {
        return 0;
    }
    uint64_t skip = trail->snapshot.index - prev;
    return skip <= message->n_entries ? (size_t)skip : SIZE_MAX;
}

/* Delivers an empty message that starts after the last snapshot, up to which the logs match. The
 * response makes the leader continue from there. If the message were dropped, the leader would keep
 * repeating it. */
static void deliver_known(struct sr_core *core, struct sr_core_peer *peer,
                          const Strongroom__AppendEntries *message)
{
    struct raft_message request = {.type = RAFT_APPEND_ENTRIES};
    request.append_entries = (struct raft_append_entries){
        .term = message->term,
        .prev_log_index = core->raft.trail.snapshot.index,
        .prev_log_term = core->raft.trail.snapshot.term,
        .leader_commit = message->leader_commit,
    };
    sr_core_deliver(core, peer, &request);
}

/* Delivers the commit index before a new configuration. libraft records a configuration as
 * committed only if no newer one has arrived, and would otherwise revert too far if the new one
 * were truncated. */
static void commit_before_change(struct sr_core *core, struct sr_core_peer *peer,
                                 const Strongroom__AppendEntries *message, size_t from, size_t end,
                                 struct sr_reader *reader)
{
    uint64_t prev = message->prev_log_index + from;
    uint64_t term = from == 0 ? message->prev_log_term : message->entries[from - 1]->term;
    /* The extra heartbeat helps only if it advances the commit index. If the logs do not match at
     * prev, it would just cause a second rejection. */
    if (from < end && message->entries[from]->type == RAFT_CHANGE && prev > 0 &&
        core->raft.commit_index < prev && core->raft.commit_index < message->leader_commit &&
        sr_core_term_of(core, prev) == term && sr_core_guard_enabled(core, SR_GUARD_COMMIT_FIRST)) {
        deliver_range(core, peer, message, from, from, reader);
    }
}

/* Validates @message, whose entry data is in @payload, and delivers what libraft can accept. */
static void decode_append(struct sr_core *core, struct sr_core_peer *peer,
                          const Strongroom__AppendEntries *message, struct sr_bytes payload)
{
    const char *reason = check_append(core, message, payload);
    if (reason != NULL) {
        sr_core_reject_message(core, peer, reason);
        return;
    }
    /* A rolled-back node may have forgotten a later term, and could help a deposed leader to
     * commit. */
    if (core->rollback.is_waiting || detect_conflict(core, peer, message, payload)) {
        return;
    }
    /* The encoder needs these two to correct or suppress libraft's response. */
    peer->append_term = message->term;
    peer->was_commit_only =
        message->n_entries == 0 && message->leader_commit > core->raft.commit_index;
    /* A deposed leader is no contact: it must not keep this node from forgetting its silent
     * leader. */
    if (message->term >= raft_current_term(&core->raft)) {
        core->leader_contact_ms = core->now_ms;
    }
    struct sr_reader reader = sr_reader_of(payload.data, payload.size);
    size_t from = count_compacted(core, message);
    if (from == SIZE_MAX) {
        deliver_known(core, peer, message);
        return;
    }
    for (size_t i = 0; i < from; i++) {
        (void)sr_read_bytes(&reader, message->entries[i]->length);
    }
    /* An overloaded follower still delivers the heartbeat, or it would start an election. */
    size_t end = overloaded(core) ? from : message->n_entries;
    do {
        /* libraft records a configuration at the index of the message's first entry, so each
         * configuration must start a message. With a wrong index, it would not be marked as
         * committed. The loop runs at least once, to deliver a heartbeat. */
        size_t to = from + 1;
        while (to < end && (message->entries[to]->type != RAFT_CHANGE ||
                            !sr_core_guard_enabled(core, SR_GUARD_SPLIT_CHANGE))) {
            to++;
        }
        to = to < end ? to : end;
        commit_before_change(core, peer, message, from, end, &reader);
        deliver_range(core, peer, message, from, to, &reader);
        from = to;
    } while (from < end && !core->failed);
}

/* Detects that @peer may have lost entries that it acknowledged in this term. libraft treats its
 * response as stale and sends nothing more, so @peer catches up from the on-disk log. Only a
 * rejection is evidence, because the acceptance of a heartbeat can report less than the match
 * index. */
static void detect_lost_entries(struct sr_core *core, struct sr_core_peer *peer,
                                const Strongroom__AppendEntriesResult *message)
{
    raft_index match = 0;
    if (message->rejected != 0 && raft_match_index(&core->raft, peer->id, &match) == 0 &&
        message->last_log_index < match) {
        peer->lost = match;
    }
    if (message->last_log_index < peer->lost) {
        sr_core_catch_up_wanted(core, peer);
    } else {
        peer->lost = 0;
    }
}

/* After a gap, a distant learner rejects every message of an entire round trip. Only the first of
 * these rejections makes the leader send the entries again. Clearing sent_last allows that, because
 * the encoder suppresses entries that it considers in flight. Commits may be waiting for a voter,
 * so each of its rejections counts. So does one that arrives more than a round trip after the
 * entries were sent, because it may concern those. */
static void update_in_flight(const struct sr_core *core, struct sr_core_peer *peer,
                             const Strongroom__AppendEntriesResult *message)
{
    if (message->rejected == 0) {
        peer->sent_last = message->last_log_index >= peer->sent_last ? 0 : peer->sent_last;
    } else if (sr_core_is_voter(core, peer->id) || message->rejected <= peer->sent_prev ||
               core->now_ms - peer->sent_ms > sr_core_lag_ms_max(core)) {
        peer->sent_last = 0;
    }
}

/* Validates and delivers a follower's response. */
static void decode_append_result(struct sr_core *core, struct sr_core_peer *peer,
                                 const Strongroom__AppendEntriesResult *message)
{
    uint64_t term = raft_current_term(&core->raft);
    /* libraft's fields for features and capacity have 16 bits. */
    if (message->term == 0 || message->features > UINT16_MAX || message->capacity > UINT16_MAX) {
        sr_core_reject_message(core, peer, "AppendEntries result: invalid term or features");
        return;
    }
    if (message->last_log_index > INDEX_MAX) {
        sr_core_reject_message(core, peer, "AppendEntries result: invalid last index");
        return;
    }
    /* A catch-up from the disk continues after the last index, so such a rejection would not make
     * it back up. */
    if (message->term == term && message->rejected != 0 &&
        message->last_log_index >= message->rejected) {
        sr_core_reject_message(core, peer,
                               "AppendEntries result: last index is not below the rejected index");
        return;
    }
    /* A response of another term describes the follower's log in relation to another leader's. */
    if (message->term == term && sr_core_is_leader(core)) {
        peer->responded_ms = core->now_ms;
        peer->impaired = message->impaired;
        /* A member that rejects entries cannot apply the end of its log, however fast it is. */
        peer->unapplied = message->rejected == 0 && message->last_log_index > message->applied_index
                              ? message->last_log_index - message->applied_index
                              : 0;
        update_in_flight(core, peer, message);
        sr_core_catch_up_result(core, peer, message->rejected, message->last_log_index);
        if (message->rejected == 0) {
            /* If the peer later restarts with less than this, its disk was rolled back. */
            sr_core_rollback_record(peer, term, message->last_log_index);
        }
        detect_lost_entries(core, peer, message);
    }
    /* A higher term deposes this leader even if no other was elected, so it prepares to campaign
     * again without waiting for an election timeout. This must precede the delivery, which makes
     * libraft step down. */
    if (message->term > term && sr_core_is_leader(core)) {
        sr_core_election_higher_term(core, peer->id, message->term);
    }
    struct raft_message result = {.type = RAFT_APPEND_ENTRIES_RESULT};
    result.append_entries_result = (struct raft_append_entries_result){
        .version = 2,
        .term = message->term,
        .rejected = message->rejected,
        .last_log_index = message->last_log_index,
        .features = (unsigned short)message->features,
        .capacity = (unsigned short)message->capacity,
    };
    sr_core_deliver(core, peer, &result);
}

/* ---- elections ---- */

static void decode_vote(struct sr_core *core, struct sr_core_peer *peer,
                        const Strongroom__RequestVote *message)
{
    /* libraft records its vote for candidate_id, but sends it to the sender, so they must be the
     * same. */
    if (message->term == 0 || message->candidate_id != peer->id ||
        (message->last_log_index == 0) != (message->last_log_term == 0)) {
        sr_core_reject_message(core, peer, "RequestVote: invalid term, candidate, or last entry");
        return;
    }
    struct raft_message vote = {.type = RAFT_REQUEST_VOTE};
    vote.request_vote = (struct raft_request_vote){
        .version = 2,
        .term = message->term,
        .candidate_id = message->candidate_id,
        .last_log_index = message->last_log_index,
        .last_log_term = message->last_log_term,
        .disrupt_leader = message->disrupt_leader,
        .pre_vote = message->pre_vote,
    };
    struct sr_log_position last = {message->last_log_term, message->last_log_index};
    /* libraft compares the candidate's log only with the local one, which may have lost entries.
     * The second check ranks simultaneous candidates after a leader's exit, to avoid a split
     * vote. */
    if (!sr_core_rollback_can_vote_for(core, last) ||
        !sr_core_failover_admits_request(core, &vote.request_vote)) {
        return;
    }
    sr_core_election_vote(core, peer, &vote);
}

static void decode_vote_result(struct sr_core *core, struct sr_core_peer *peer,
                               const Strongroom__RequestVoteResult *message)
{
    if (message->term == 0 || message->features > UINT16_MAX || message->capacity > UINT16_MAX) {
        sr_core_reject_message(core, peer, "RequestVote result: invalid term or features");
        return;
    }
    if (core->raft.state != RAFT_CANDIDATE && sr_core_guard_enabled(core, SR_GUARD_VOTE_RESULT)) {
        return; /* late results are normal after an election */
    }
    /* A rollback can be detected during a campaign, which this node must then not win. The second
     * check drops granted pre-votes after this node has yielded to a better candidate, because they
     * would start a competing election. */
    if (!sr_core_rollback_can_campaign(core) || !sr_core_failover_admits_result(core, message)) {
        return;
    }
    struct raft_message result = {.type = RAFT_REQUEST_VOTE_RESULT};
    /* libraft distinguishes pre-votes from votes only from version 2 on. */
    result.request_vote_result = (struct raft_request_vote_result){
        .version = 2,
        .term = message->term,
        .vote_granted = message->vote_granted,
        .pre_vote = message->pre_vote,
        .features = (unsigned short)message->features,
        .capacity = (unsigned short)message->capacity,
    };
    sr_core_deliver(core, peer, &result);
}

/* TimeoutNow makes this node campaign at once, for a leadership transfer (Raft thesis, section
 * 3.10). */
static void decode_timeout_now(struct sr_core *core, struct sr_core_peer *peer,
                               const Strongroom__TimeoutNow *message)
{
    if (message->term == 0 || (message->last_log_index == 0) != (message->last_log_term == 0)) {
        sr_core_reject_message(core, peer, "TimeoutNow: invalid term or last entry");
        return;
    }
    /* This node's log may lack entries that it has acknowledged, so it must not be elected. The
     * leader aborts the transfer after a timeout. */
    if (!sr_core_rollback_can_campaign(core)) {
        return;
    }
    if (sr_core_sole_voter(core)) {
        /* A demoted leader sent this. libraft would skip the election, and lead in the sender's
         * term. The election timer starts a new term instead (election.c). */
        return;
    }
    struct raft_message now = {.type = RAFT_TIMEOUT_NOW};
    now.timeout_now = (struct raft_timeout_now){
        .term = message->term,
        .last_log_index = message->last_log_index,
        .last_log_term = message->last_log_term,
    };
    sr_core_deliver(core, peer, &now);
}

/* Returns the term of a Raft message, or 0 for any other message. */
static uint64_t term_of(const Strongroom__Envelope *envelope)
{
    switch (envelope->message_case) {
    case STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES:
        return envelope->append_entries->term;
    case STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES_RESULT:
        return envelope->append_entries_result->term;
    case STRONGROOM__ENVELOPE__MESSAGE_REQUEST_VOTE:
        return envelope->request_vote->term;
    case STRONGROOM__ENVELOPE__MESSAGE_REQUEST_VOTE_RESULT:
        return envelope->request_vote_result->term;
    case STRONGROOM__ENVELOPE__MESSAGE_TIMEOUT_NOW:
        return envelope->timeout_now->term;
    default:
        return 0;
    }
}

/* Whether the sender has a log conflict and is acting as a leader or candidate. It has contradicted
 * this log, so this node neither follows it nor helps to elect it. Its responses still pass,
 * because they cannot replace entries here. */
static bool is_ignored(const struct sr_core_peer *peer, const Strongroom__Envelope *envelope)
{
    return peer->has_conflict &&
           (envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES ||
            envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_REQUEST_VOTE ||
            envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_TIMEOUT_NOW);
}

void sr_core_decode(struct sr_core *core, struct sr_core_peer *peer, const struct sr_frame *frame)
{
    const Strongroom__Envelope *envelope = frame->envelope;
    uint64_t term = raft_current_term(&core->raft);
    /* A higher term is adopted and stored for good. One near the end of the range would leave no
     * terms for further elections. */
    if (term_of(envelope) > term && term_of(envelope) - term > SR_TERM_JUMP_MAX) {
        sr_core_reject_message(core, peer, "term is implausibly far ahead");
        return;
    }
    /* The conflict was logged when it was found. Logging here would repeat that with every
     * heartbeat. */
    if (is_ignored(peer, envelope)) {
        sr_count(&core->metrics->rejected_messages, 1);
        return;
    }
    switch (envelope->message_case) {
    case STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES:
        decode_append(core, peer, envelope->append_entries, frame->payload);
        break;
    case STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES_RESULT:
        decode_append_result(core, peer, envelope->append_entries_result);
        break;
    case STRONGROOM__ENVELOPE__MESSAGE_REQUEST_VOTE:
        decode_vote(core, peer, envelope->request_vote);
        break;
    case STRONGROOM__ENVELOPE__MESSAGE_REQUEST_VOTE_RESULT:
        decode_vote_result(core, peer, envelope->request_vote_result);
        break;
    case STRONGROOM__ENVELOPE__MESSAGE_TIMEOUT_NOW:
        decode_timeout_now(core, peer, envelope->timeout_now);
        break;
    default:
        sr_core_reject_message(core, peer, "unknown message type");
        break;
    }
}
