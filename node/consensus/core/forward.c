/* SPDX-License-Identifier: Apache-2.0
 *
 * Forwards a follower's commands to the leader in batches. The follower keeps each batch until its
 * outcome is known.
 *
 *   follower                              leader
 *   own ─Forward(batch)─────────────────► forwarded ─► entry (index, term)
 *   appended ◄────ForwardReply(index, term)─┘
 *   requeued ◄────ForwardReply(rejected)    not the leader: nothing was appended
 *   failed ◄──────ForwardReply(busy)        queue full, or invalid command: nothing was appended
 *
 * A link preserves order and delivers each frame at most once, but a frame is lost if the link
 * fails, and a reply also if the leader's queue for the link is full. The follower then learns the
 * batch's outcome from the committed entries (unknown_outcome.c).
 *
 * Forwarding lets a client write through any node (Raft thesis, section 6.2). The reply carries no
 * results: the follower produces those when it applies the entry. It sends a command again only if
 * the earlier attempt can never be committed, so no command is applied twice.
 */
#include "base/alloc.h"
#include "node/consensus/core/internal.h"
#include "node/peer/frame.h"
#include "proto/batch.h"
#include "proto/budgets.h"

/* The length that precedes each command in an entry (proto/batch.h). */
#define COMMAND_HEADER_BYTES 4
/* Delay after the presumed leader rejects a batch. An immediate retry would only be rejected by the
 * same member. */
#define RETRY_MS 20

static struct sr_proposal *proposal_of(struct sr_msg *msg)
{
    return sr_container(msg, struct sr_proposal, msg);
}

/* ---- on the follower ---- */

/* Takes as many commands as fit in one entry. The leader never splits a batch, because its reply
 * names a single index. The chunks point into the proposals, and are copied when the frame is
 * sent. */
static size_t collect_commands(struct sr_core *core, struct sr_core_batch *batch)
{
    struct sr_core_list *own = &core->batches.own;
    size_t bytes = SR_BATCH_HEADER_BYTES;
    size_t count = 0;
    while (own->head != NULL && count < SR_BATCH_COMMANDS_MAX) {
        struct sr_proposal *proposal = proposal_of(own->head);
        bytes += proposal->command.size + COMMAND_HEADER_BYTES;
        /* The first command is always taken, or one above the fill size would block the queue. */
        if (count > 0 && bytes > SR_BATCH_FILL_BYTES) {
            break;
        }
        sr_core_list_pop(own);
        sr_core_list_push(&batch->proposals, &proposal->msg);
        core->chunks[count] = sr_buf_bytes(&proposal->command);
        core->lengths[count] = (uint32_t)proposal->command.size;
        /* The batch has the earliest deadline of its commands, so that a tick need not visit each
         * one. */
        if (batch->deadline_ms == 0 || proposal->deadline_ms < batch->deadline_ms) {
            batch->deadline_ms = proposal->deadline_ms;
        }
        count++;
    }
    batch->commands = (uint32_t)count;
    return count;
}

static bool forward_one(struct sr_core *core, struct sr_core_peer *leader)
{
    struct sr_core_batches *batches = &core->batches;
    struct sr_core_batch *batch = sr_zalloc(sizeof(*batch));
    size_t count = collect_commands(core, batch);
    /* The IDs start at a random value, so that a reply to an earlier process matches no batch. */
    batch->id = ++batches->next_id;
    batch->member = leader->id;
    batch->term = core->observed_term;
    Strongroom__Forward forward = STRONGROOM__FORWARD__INIT;
    forward.batch = batch->id;
    forward.term = core->observed_term;
    forward.n_lengths = count;
    forward.lengths = core->lengths;
    Strongroom__Envelope envelope = SR_ENVELOPE(FORWARD, forward, &forward);
    if (!sr_core_send(core, leader, &envelope, core->chunks, count)) {
        /* The frame was not queued, so the leader cannot have it, and a retry is safe. */
        sr_core_list_prepend(&batches->own, &batch->proposals);
        sr_free(batch);
        return false;
    }
    batch->next = batches->list;
    batches->list = batch;
    batches->forwards++;
    sr_group_commit_submitted(&batches->group_commit);
    return true;
}

void sr_core_forward(struct sr_core *core)
{
    struct sr_core_batches *batches = &core->batches;
    struct sr_core_peer *leader = sr_core_peer(core, core->leader);
    /* Without a known leader, the commands wait until one is elected or they time out, so that a
     * short election fails none of them. */
    if (sr_core_is_leader(core) || leader == NULL ||
        core->now_ms < batches->forward_not_before_ms) {
        return;
    }
    /* Each log entry needs a sync on every member, however few commands it has. So the follower
     * limits its batches without a reply, and waits while the group commit expects more clients.
     * Commands then accumulate into a larger batch. Otherwise a loaded follower would send many
     * small ones, which also fill the leader's queue (SR_CORE_FORWARDED_MAX). */
    while (batches->own.head != NULL && batches->forwards < SR_CORE_FORWARDS_MAX &&
           sr_core_group_missing(core) == 0 && forward_one(core, leader)) {
    }
}

/* Finds a batch that still expects its reply. An appended or lost batch no longer counts in
 * batches.forwards, and must not be subtracted again. */
static struct sr_core_batch *find_batch(const struct sr_core *core, uint64_t member, uint64_t id)
{
    struct sr_core_batch *batch = core->batches.list;
    while (batch != NULL &&
           (batch->appended || batch->lost || batch->member != member || batch->id != id)) {
        batch = batch->next;
    }
    return batch;
}

void sr_core_forward_replied(struct sr_core *core, struct sr_core_peer *peer,
                             const Strongroom__ForwardReply *reply)
{
    struct sr_core_batch *batch = find_batch(core, peer->id, reply->batch);
    if (batch == NULL) {
        /* The batch has timed out, or is resolved from the log instead. */
        return;
    }
    sr_check(core->batches.forwards > 0);
    core->batches.forwards--;
    if (!reply->rejected) {
        /* Appended is not committed. The commands are kept in case another leader replaces the
         * entry. */
        batch->appended = true;
        batch->index = reply->index;
        batch->term = reply->term;
        sr_core_batch_mark(core, batch);
        return;
    }
    /* A retry would add to the leader's overload, or repeat an invalid command. Any other rejection
     * concerns the leadership, so the commands can still succeed. They go to the head of the queue,
     * because the expiry of queued commands checks only the head. If the leader rejects several
     * batches, the last one ends up first. */
    if (reply->busy) {
        sr_core_batch_reject(core, batch, SR_API_TOO_MANY_REQUESTS);
    } else {
        sr_core_list_prepend(&core->batches.own, &batch->proposals);
        core->batches.forward_not_before_ms = core->now_ms + RETRY_MS;
    }
    sr_core_batch_drop(core, batch);
}

/* ---- on the leader ---- */

void sr_core_forwarded_free(struct sr_core_forwarded *forwarded)
{
    sr_free(forwarded->lengths);
    sr_buf_close(&forwarded->payload);
    sr_free(forwarded);
}

/* Replies to a forwarded batch. A NULL @batch rejects it. */
void sr_core_forward_reply(struct sr_core *core, const struct sr_core_forwarded *forwarded,
                           const struct sr_core_batch *batch, bool busy)
{
    struct sr_core_peer *peer = sr_core_peer(core, forwarded->member);
    if (peer == NULL) {
        return; /* removed in the meantime */
    }
    Strongroom__ForwardReply reply = STRONGROOM__FORWARD_REPLY__INIT;
    reply.batch = forwarded->id;
    reply.rejected = batch == NULL;
    reply.busy = busy;
    if (batch != NULL) {
        /* The follower responds to its clients only once it learns of the commit, which should not
         * wait for a heartbeat. */
        sr_core_commits_await(peer, batch->index);
        reply.index = batch->index;
        reply.term = batch->term;
    }
    Strongroom__Envelope envelope = SR_ENVELOPE(FORWARD_REPLY, forward_reply, &reply);
    sr_core_send(core, peer, &envelope, NULL, 0);
}

/* Whether the lengths divide the payload exactly, and the batch fits in one entry. The code that
 * builds the entry relies on both, so a faulty peer could otherwise abort the leader. */
static bool lengths_are_valid(const Strongroom__Forward *forward, const struct sr_bytes *payload)
{
    size_t total = 0;
    for (size_t i = 0; i < forward->n_lengths; i++) {
        total += forward->lengths[i];
    }
    size_t entry = SR_BATCH_HEADER_BYTES + total + forward->n_lengths * COMMAND_HEADER_BYTES;
    return forward->n_lengths > 0 && forward->n_lengths <= SR_BATCH_COMMANDS_MAX &&
           total == payload->size && entry <= SR_BATCH_BYTES_MAX;
}

/* Validates forwarded commands. An invalid one must stay out of the log, where every member would
 * have to apply it. */
static bool commands_are_valid(const struct sr_core *core, uint64_t member,
                               const Strongroom__Forward *forward, const struct sr_bytes *payload)
{
    struct sr_reader reader = sr_reader_of(payload->data, payload->size);
    /* The leader cannot verify who called a follower, so it accepts no administrative commands from
     * a standby, which is a learner in another region (decision 0140). */
    uint64_t learner = sr_core_is_voter(core, member) ? 0 : member;
    for (size_t i = 0; core->env.is_command != NULL && i < forward->n_lengths; i++) {
        struct sr_bytes packed = sr_read_bytes(&reader, forward->lengths[i]);
        if (!core->env.is_command(core->env.arg, packed, learner)) {
            return false;
        }
    }
    return true;
}

void sr_core_forward_received(struct sr_core *core, struct sr_core_peer *peer,
                              const struct sr_frame *frame)
{
    const Strongroom__Forward *forward = frame->envelope->forward;
    struct sr_core_batches *batches = &core->batches;
    /* A correct follower never sends such a frame, so no client depends on a reply. */
    if (!lengths_are_valid(forward, &frame->payload)) {
        sr_count(&core->metrics->rejected_messages, 1);
        return;
    }
    struct sr_core_forwarded *forwarded = sr_zalloc(sizeof(*forwarded));
    forwarded->member = peer->id;
    forwarded->id = forward->batch;
    /* By then the commands have timed out on the follower, so a batch that is still queued is
     * dropped. */
    forwarded->deadline_ms = core->now_ms + SR_REQUEST_TIMEOUT_MS;
    forwarded->count = forward->n_lengths;
    /* The term must match. When the follower sees a committed entry of a later term, it concludes
     * that the batch was lost, and sends it again. Appending it in a later term would apply it
     * twice. A leader that is stepping down is about to stop, so it leaves the batch to the next
     * one. */
    bool is_leader = sr_core_is_leader(core) && !core->stepping_down &&
                     forward->term == raft_current_term(&core->raft);
    /* Forwarded commands bypass the limits on this node's own proposals. Without these, followers
     * could exhaust the memory of a leader that cannot append. */
    bool busy = batches->forwarded_count >= SR_CORE_FORWARDED_MAX ||
                batches->forwarded_bytes + frame->payload.size > sr_budget(SR_BUDGET_PROPOSALS);
    bool rejected =
        is_leader && !busy && !commands_are_valid(core, peer->id, forward, &frame->payload);
    if (rejected) {
        sr_count(&core->metrics->rejected_messages, 1);
    }
    if (!is_leader || busy ||
        rejected) { /* a leader reports busy, so that the follower does not retry */
        sr_core_forward_reply(core, forwarded, NULL, is_leader);
        sr_core_forwarded_free(forwarded);
        return;
    }
    /* The frame is valid only during this call. */
    forwarded->lengths =
        sr_memdup(forward->lengths, forwarded->count * sizeof(*forwarded->lengths));
    sr_buf_append(&forwarded->payload, frame->payload.data, frame->payload.size);
    /* Forwarded commands count toward the leader's group commit too, so that they share an entry
     * with those of other members. */
    sr_group_commit_add(&batches->group_commit, forwarded->count, forwarded->payload.size,
                        core->env.now_ns(core->env.arg));
    batches->forwarded_count++;
    batches->forwarded_bytes += forwarded->payload.size;
    sr_core_list_push(&batches->forwarded, &forwarded->msg);
}
