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
#include "node/consensus/core/raft_decode.h"

#include "node/consensus/core/internal.h"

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
    if (!sr_core_rollback_can_vote_for(core, last)) {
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
    if (!sr_core_rollback_can_campaign(core)) {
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
        sr_core_decode_append(core, peer, envelope->append_entries, frame->payload);
        break;
    case STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES_RESULT:
        sr_core_decode_append_result(core, peer, envelope->append_entries_result);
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
