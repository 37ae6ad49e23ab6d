/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates frames and converts them to libraft messages. libraft's own checks are assertions that
 * are compiled out, so an invalid message would silently corrupt its state. Such messages are
 * rejected and counted here. The sender is the authenticated peer of the link; any sender named in
 * the message is not trusted.
 *
 * Four kinds of messages are valid in Raft, but are still dropped or modified:
 *
 * - A vote result on a non-candidate: libraft would read the wrong member of a union.
 * - Entries that contradict committed ones: libraft would free them twice. Either this log or the
 *   leader's is corrupt; log_conflict.c determines which.
 * - Entries that exceed the apply backlog limit: they are dropped, leaving a heartbeat, and the
 *   leader resends them later.
 * - Entries that start before the in-memory log: libraft confuses compacted entries with missing
 *   ones, and would append entry 1 after entry 20. Everything up to the last snapshot is committed
 *   and so matches the leader's log. The message is trimmed to start after it.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/log.h"
#include "node/consensus/core/internal.h"
#include "proto/batch.h"
#include "proto/budgets.h"

/* A follower drops new entries while its apply backlog exceeds this multiple of the limits. */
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

static const char *check_append(const struct sr_core *core,
                                const Strongroom__AppendEntries *message, struct sr_bytes payload)
{
    struct sr_reader reader = sr_reader_of(payload.data, payload.size);
    uint64_t term = message->prev_log_term;
    if (message->term == 0 || term > message->term) {
        return "AppendEntries: invalid term";
    }
    if ((message->prev_log_index == 0) != (term == 0)) {
        return "AppendEntries: previous index and previous term are inconsistent";
    }
    if (message->prev_log_index > INDEX_MAX) {
        return "AppendEntries: invalid previous index";
    }
    if (message->n_entries > SR_INFLIGHT_ENTRIES_MAX) {
        return "AppendEntries: too many entries";
    }
    if (message->term == raft_current_term(&core->raft) && core->raft.state == RAFT_LEADER) {
        return "AppendEntries: second leader in this term";
    }
    for (size_t i = 0; i < message->n_entries; i++) {
        const Strongroom__Entry *entry = message->entries[i];
        struct sr_bytes data = sr_read_bytes(&reader, entry->length);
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
 * one allocation. */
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
    if (prev >= trail->snapshot.index || prev > trail->offset || trail->offset == 0 ||
        message->term < raft_current_term(&core->raft) ||
        !sr_core_guard_enabled(core, SR_GUARD_COMPACTED)) {
        return 0;
    }
    uint64_t skip = trail->snapshot.index - prev;
    return skip <= message->n_entries ? (size_t)skip : SIZE_MAX;
}

/* Delivers an empty message that starts after the last snapshot, up to which the logs match. */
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
    if (core->rollback.is_waiting || detect_conflict(core, peer, message, payload)) {
        return;
    }
    peer->append_term = message->term;
    peer->was_commit_only =
        message->n_entries == 0 && message->leader_commit > core->raft.commit_index;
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
    size_t end = overloaded(core) ? from : message->n_entries;
    do {
        /* libraft records a configuration at the index of the message's first entry. */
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
 * response as stale and sends nothing more, so @peer catches up from the on-disk log. */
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
 * these rejections makes the leader send the entries again. */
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
    if (message->term == 0 || message->features > UINT16_MAX || message->capacity > UINT16_MAX) {
        sr_core_reject_message(core, peer, "AppendEntries result: invalid term or features");
        return;
    }
    if (message->last_log_index > INDEX_MAX) {
        sr_core_reject_message(core, peer, "AppendEntries result: invalid last index");
        return;
    }
    if (message->term == term && message->rejected != 0 &&
        message->last_log_index >= message->rejected) {
        sr_core_reject_message(core, peer,
                               "AppendEntries result: last index is not below the rejected index");
        return;
    }
    if (message->term == term && sr_core_is_leader(core)) {
        peer->responded_ms = core->now_ms;
        peer->impaired = message->impaired;
        update_in_flight(core, peer, message);
        sr_core_catch_up_result(core, peer, message->rejected, message->last_log_index);
        if (message->rejected == 0) {
            sr_core_rollback_record(peer, term, message->last_log_index);
        }
        detect_lost_entries(core, peer, message);
    }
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
    if (!sr_core_rollback_can_campaign(core) || !sr_core_failover_admits_result(core, message)) {
        return;
    }
    struct raft_message result = {.type = RAFT_REQUEST_VOTE_RESULT};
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

static void decode_timeout_now(struct sr_core *core, struct sr_core_peer *peer,
                               const Strongroom__TimeoutNow *message)
{
    if (message->term == 0 || (message->last_log_index == 0) != (message->last_log_term == 0)) {
        sr_core_reject_message(core, peer, "TimeoutNow: invalid term or last entry");
        return;
    }
    if (!sr_core_rollback_can_campaign(core)) {
        return;
    }
    if (sr_core_sole_voter(core)) {
        return; /* sent by a demoted leader; libraft would skip the election */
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

/* Whether the sender has a log conflict and is acting as a leader or candidate. */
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
    if (term_of(envelope) > term && term_of(envelope) - term > SR_TERM_JUMP_MAX) {
        sr_core_reject_message(core, peer, "term is implausibly far ahead");
        return;
    }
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
