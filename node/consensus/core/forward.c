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
 * A link preserves order and delivers each frame at most once, so a batch without a reply is either
 * in flight or was lost with the link. unknown_outcome.c handles the latter case.
 */
#include "base/alloc.h"
#include "node/consensus/core/internal.h"
#include "node/peer/frame.h"
#include "proto/batch.h"
#include "proto/budgets.h"

#define COMMAND_HEADER_BYTES 4
/* Delay after the presumed leader rejects a batch. A later tick discovers the new leader. */
#define RETRY_MS 20

static struct sr_proposal *proposal_of(struct sr_msg *msg)
{
    return sr_container(msg, struct sr_proposal, msg);
}

/* ---- on the follower ---- */

/* Takes as many commands as fit in one entry. The chunks point into the proposals. */
static size_t collect_commands(struct sr_core *core, struct sr_core_batch *batch)
{
    struct sr_core_list *own = &core->batches.own;
    size_t bytes = SR_BATCH_HEADER_BYTES;
    size_t count = 0;
    while (own->head != NULL && count < SR_BATCH_COMMANDS_MAX) {
        struct sr_proposal *proposal = proposal_of(own->head);
        bytes += proposal->command.size + COMMAND_HEADER_BYTES;
        if (count > 0 && bytes > SR_BATCH_FILL_BYTES) {
            break;
        }
        sr_core_list_pop(own);
        sr_core_list_push(&batch->proposals, &proposal->msg);
        core->chunks[count] = sr_buf_bytes(&proposal->command);
        core->lengths[count] = (uint32_t)proposal->command.size;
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
    if (sr_core_is_leader(core) || leader == NULL ||
        core->now_ms < batches->forward_not_before_ms) {
        return;
    }
    while (batches->own.head != NULL && batches->forwards < SR_CORE_FORWARDS_MAX &&
           sr_core_group_missing(core) == 0 && forward_one(core, leader)) {
    }
}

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
        return; /* timed out in the meantime */
    }
    sr_check(core->batches.forwards > 0);
    core->batches.forwards--;
    if (!reply->rejected) {
        batch->appended = true;
        batch->index = reply->index;
        batch->term = reply->term;
        return;
    }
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
        sr_core_commits_await(peer, batch->index);
        reply.index = batch->index;
        reply.term = batch->term;
    }
    Strongroom__Envelope envelope = SR_ENVELOPE(FORWARD_REPLY, forward_reply, &reply);
    sr_core_send(core, peer, &envelope, NULL, 0);
}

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
    if (!lengths_are_valid(forward, &frame->payload)) {
        sr_count(&core->metrics->rejected_messages, 1);
        return;
    }
    struct sr_core_forwarded *forwarded = sr_zalloc(sizeof(*forwarded));
    forwarded->member = peer->id;
    forwarded->id = forward->batch;
    forwarded->deadline_ms = core->now_ms + SR_REQUEST_TIMEOUT_MS;
    forwarded->count = forward->n_lengths;
    bool is_leader = sr_core_is_leader(core) && !core->stepping_down &&
                     forward->term == raft_current_term(&core->raft);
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
    forwarded->lengths =
        sr_memdup(forward->lengths, forwarded->count * sizeof(*forwarded->lengths));
    sr_buf_append(&forwarded->payload, frame->payload.data, frame->payload.size);
    sr_group_commit_add(&batches->group_commit, forwarded->count, forwarded->payload.size,
                        core->env.now_ns(core->env.arg));
    batches->forwarded_count++;
    batches->forwarded_bytes += forwarded->payload.size;
    sr_core_list_push(&batches->forwarded, &forwarded->msg);
}
