/* SPDX-License-Identifier: Apache-2.0
 *
 * Batches commands into log entries, and tracks each batch until its outcome is known. Each entry
 * costs a sync and a round of messages, so commands share one (Raft thesis, section 10.2.2). *Own*
 * commands were proposed on this node, and *forwarded* ones on a follower. A command is proposed
 * again only if its earlier entry can never be committed, so it is applied at most once.
 *
 *   own ───────┐                          applied, same term ─► done: apply posts the results
 *              ├─► one entry ─► appended ─┤
 *   forwarded ─┘   (index, term)          applied, other term ─► never committed: requeued
 *
 * An appended batch is kept until the entry at its index is applied, which here means that libraft
 * has delivered it as committed. The storage thread may process it later. If that entry has the
 * batch's term, it is the batch, and apply has posted or will post the results. Otherwise a later
 * leader has permanently replaced the entry, and the commands are requeued for that leader. Only a
 * batch that times out, or is in flight when this node stops, fails with "outcome unknown".
 *
 * A new leader first appends an entry of its own, which is empty if no commands are waiting. Once a
 * node applies it, every entry of an earlier term has been applied or never will be. This resolves
 * batches that were lost in transit to the previous leader (unknown_outcome.c).
 *
 * While entries_in_flight entries are uncommitted, further commands accumulate, so load increases
 * the size of entries rather than their number. Under load, commands are also delayed briefly
 * (group_commit.h).
 */
#include "proto/batch.h"
#include "base/alloc.h"
#include "base/clock.h"
#include "node/consensus/core/internal.h"
#include "proto/budgets.h"

/* The length that precedes each command in an entry (proto/batch.h). */
#define COMMAND_HEADER_BYTES 4

static struct sr_proposal *proposal_of(struct sr_msg *msg)
{
    return sr_container(msg, struct sr_proposal, msg);
}

static struct sr_core_forwarded *forwarded_of(struct sr_msg *msg)
{
    return sr_container(msg, struct sr_core_forwarded, msg);
}

void sr_core_proposal_reject(struct sr_core *core, struct sr_proposal *proposal,
                             enum sr_api_error error)
{
    sr_count(&core->metrics->proposals_failed, 1);
    core->env.post_result(core->env.arg, proposal->origin, proposal->sequence, error, 0);
    sr_core_proposal_done(core, proposal);
}

void sr_core_propose(struct sr_core *core, struct sr_proposal *proposal)
{
    /* The node is about to stop, and might never learn the outcome. A rejection now lets the client
     * retry safely on another member. */
    if (core->failed || core->stepping_down) {
        sr_core_proposal_reject(core, proposal, SR_API_STOPPED);
        return;
    }
    /* A command is never split, and followers reject an entry above this size. */
    if (proposal->command.size >
        SR_BATCH_BYTES_MAX - SR_BATCH_HEADER_BYTES - COMMAND_HEADER_BYTES) {
        sr_core_proposal_reject(core, proposal, SR_API_REQUEST_TOO_LARGE);
        return;
    }
    /* A standby (a learner in another region) may not propose administrative commands. The leader
     * would reject such a command together with the rest of its batch, so reject it alone here. */
    struct sr_bytes packed = {proposal->command.data, proposal->command.size};
    if (core->env.is_command != NULL && sr_core_role(core, core->options.self) == SR_ROLE_LEARNER &&
        !core->env.is_command(core->env.arg, packed, core->options.self)) {
        sr_core_proposal_reject(core, proposal, SR_API_NOT_FROM_STANDBY);
        return;
    }
    uint64_t now_ns = core->env.now_ns(core->env.arg);
    sr_group_commit_add(&core->batches.group_commit, 1, proposal->command.size, now_ns);
    proposal->deadline_ms = now_ns / 1000000u + SR_REQUEST_TIMEOUT_MS;
    /* The leader's queue counts as a place in the log, because it waits for the earlier entries. */
    if (sr_core_is_leader(core)) {
        sr_wait_mark_set(proposal->mark, proposal->sequence,
                         sr_wait_clocks_at(core->options.wait_clocks, now_ns));
    }
    sr_core_list_push(&core->batches.own, &proposal->msg);
}

void sr_core_batch_mark(const struct sr_core *core, const struct sr_core_batch *batch)
{
    const struct sr_wait_reading now = sr_wait_clocks_now(core->options.wait_clocks);
    for (struct sr_msg *msg = batch->proposals.head; msg != NULL; msg = msg->next) {
        sr_wait_mark_set(proposal_of(msg)->mark, proposal_of(msg)->sequence, now);
    }
}

/* ---- appending ---- */

/* Whether @commands with a total of @bytes may join @entry. An empty entry accepts anything, or a
 * command above the fill size would block its queue. */
static bool fits(const struct sr_buf *entry, size_t commands, size_t bytes)
{
    size_t size = entry->size + bytes + commands * COMMAND_HEADER_BYTES;
    size_t count = sr_batch_count(entry) + commands;
    return sr_batch_count(entry) == 0 ||
           (size <= SR_BATCH_FILL_BYTES && count <= SR_BATCH_COMMANDS_MAX);
}

static void add_own(struct sr_core *core, struct sr_core_batch *batch, struct sr_buf *entry)
{
    struct sr_core_batches *batches = &core->batches;
    while (batches->own.head != NULL) {
        struct sr_proposal *proposal = proposal_of(batches->own.head);
        if (!fits(entry, 1, proposal->command.size)) {
            break;
        }
        sr_core_list_pop(&batches->own);
        sr_batch_add(entry, proposal->command.data, proposal->command.size);
        sr_core_list_push(&batch->proposals, &proposal->msg);
        batch->commands++;
        /* The batch has the earliest deadline of its commands, so that a tick need not visit each
         * one. */
        if (batch->deadline_ms == 0 || proposal->deadline_ms < batch->deadline_ms) {
            batch->deadline_ms = proposal->deadline_ms;
        }
    }
}

/* Moves forwarded batches to @entry and @taken. A batch is never split, because its follower tracks
 * it by a single index. */
static void add_forwarded(struct sr_core *core, struct sr_core_list *taken, struct sr_buf *entry)
{
    struct sr_core_batches *batches = &core->batches;
    while (batches->forwarded.head != NULL) {
        struct sr_core_forwarded *forwarded = forwarded_of(batches->forwarded.head);
        if (!fits(entry, forwarded->count, forwarded->payload.size)) {
            break;
        }
        sr_core_list_pop(&batches->forwarded);
        struct sr_reader reader = sr_reader_of(forwarded->payload.data, forwarded->payload.size);
        for (size_t i = 0; i < forwarded->count; i++) {
            struct sr_bytes command = sr_read_bytes(&reader, forwarded->lengths[i]);
            sr_batch_add(entry, command.data, command.size);
        }
        batches->forwarded_count--;
        batches->forwarded_bytes -= forwarded->payload.size;
        sr_core_list_push(taken, &forwarded->msg);
    }
}

static void submit(struct sr_core *core, struct sr_core_batch *batch, struct sr_buf *entry)
{
    /* Pass one buffer: libraft accepts an array, but silently drops all except the first. */
    struct raft_buffer buffer = {.base = entry->data, .len = entry->size};
    sr_check(entry->size <= SR_BATCH_BYTES_MAX); /* each command's size was checked on arrival */
    batch->term = raft_current_term(&core->raft);
    batch->started_ns = core->env.now_ns(core->env.arg);
    /* This fails only on a non-leader or during a leadership transfer; both were ruled out. No
     * callback is needed, because the committed log shows the outcome even after a change of
     * leader. */
    sr_check(raft_apply(&core->raft, &batch->request, &buffer, 1, NULL) == 0);
    *entry = (struct sr_buf){0}; /* libraft owns it now, and uses the same allocator */
    batch->index = batch->request.index;
    /* The first flag means that the index is known, which a follower learns from the leader's
     * reply. The second means that libraft's queue points to the batch, so it must not be freed. */
    batch->appended = true;
    batch->queued = true;
    batch->next = core->batches.list;
    core->batches.list = batch;
    core->batches.in_flight++;
}

static void add_waiting(struct sr_core *core, struct sr_core_batch *batch,
                        struct sr_core_list *taken, struct sr_buf *entry)
{
    struct sr_core_batches *batches = &core->batches;
    /* The two queues take turns at going first. Otherwise one could fill every entry, and starve
     * the other. */
    if (batches->own_first) {
        add_own(core, batch, entry);
    }
    add_forwarded(core, taken, entry);
    add_own(core, batch, entry);
    batches->own_first = !batches->own_first;
    /* The group commit expects the followers' clients to return too, so their commands are
     * counted. */
    batch->forwarded = (uint32_t)sr_batch_count(entry) - batch->commands;
    sr_group_commit_submitted(&batches->group_commit);
}

static void propose_one(struct sr_core *core)
{
    /* sr_core_leadership_update must have rejected the batches forwarded in an earlier term. */
    sr_check(core->state == RAFT_LEADER && core->observed_term == raft_current_term(&core->raft));
    struct sr_core_batches *batches = &core->batches;
    struct sr_core_batch *batch = sr_zalloc(sizeof(*batch));
    struct sr_core_list taken = {0};
    struct sr_buf entry = {0};
    const struct sr_group_commit *group_commit = &batches->group_commit;
    size_t bytes = group_commit->waiting_bytes + group_commit->waiting * COMMAND_HEADER_BYTES;
    sr_buf_reserve(&entry,
                   bytes < SR_BATCH_FILL_BYTES ? bytes : 0); /* avoids copying as it grows */
    /* The entry carries the leader's time, so that all members apply it with the same commit time.
     * sr_commit_clock limits the effect of a jump of the wall clock. Only tests run without a
     * store, and they need not provide that clock. */
    uint64_t wall_ms = core->options.store != NULL ? core->env.wall_ms(core->env.arg) : 0;
    sr_batch_begin(&entry, raft_current_term(&core->raft), sr_commit_clock(wall_ms));
    /* The run identifies this process. It exposes a second leader in the same term, which is
     * possible after all voters were rolled back (term_runs.h). */
    sr_batch_set_run(&entry, core->rollback.run);
    /* A leader is suspended until it has checked that no other cluster has taken over. It still
     * appends the first entry of its term. Commands that have waited for the election must not get
     * into that, or a superseded quorum would acknowledge them. */
    if (!core->is_suspended) {
        add_waiting(core, batch, &taken, &entry);
    }
    submit(core, batch, &entry);
    sr_core_batch_mark(core, batch); /* for the commands that arrived before the election */
    /* The replies name the entry's index, which is known only now. */
    for (struct sr_msg *msg = sr_core_list_pop(&taken); msg != NULL;
         msg = sr_core_list_pop(&taken)) {
        sr_core_forward_reply(core, forwarded_of(msg), batch, false);
        sr_core_forwarded_free(forwarded_of(msg));
    }
}

/* Whether the disk and the state machine can take more. A committed entry cannot be rejected, so
 * without this limit, a slow state machine would let the backlog exhaust the memory. */
static bool has_capacity(const struct sr_core *core)
{
    size_t entries = 0;
    size_t bytes = 0;
    sr_core_backlog(core, &entries, &bytes);
    return !core->log_full && entries < SR_APPLY_ENTRIES_MAX && bytes < sr_budget(SR_BUDGET_APPLY);
}

/* This uses the time of the last step, and not the clock. If the deadline has passed since that
 * step held commands back, the loop would otherwise get 0, and set no timer for them. */
size_t sr_core_group_missing(const struct sr_core *core)
{
    return sr_group_commit_missing(&core->batches.group_commit, core->step_ns);
}

unsigned sr_core_group_wait_ms(const struct sr_core *core)
{
    sr_check(core->batches.group_commit.deadline_ns > core->step_ns);
    /* Round up, or the loop would wake before the deadline and find nothing to do. */
    return (unsigned)((core->batches.group_commit.deadline_ns - core->step_ns + 999999) / 1000000);
}

void sr_core_batches_propose(struct sr_core *core)
{
    struct sr_core_batches *batches = &core->batches;
    /* The first entry of a term is exempt from the limits below. Lost batches, lease renewals, and
     * membership changes all wait for its commit. */
    if (batches->noop_due && sr_core_is_leader(core) && raft_transferee(&core->raft) == 0) {
        batches->noop_due = false;
        propose_one(core);
    }
    /* libraft rejects entries during a leadership transfer. The wait before a transfer, and the
     * pause before a third voter is added, both need the log to stop growing so that a member can
     * reach its end. */
    while (sr_core_is_leader(core) && raft_transferee(&core->raft) == 0 &&
           !core->transfer_wait.is_waiting && !core->members.is_paused && !core->is_suspended &&
           (batches->own.head != NULL || batches->forwarded.head != NULL) &&
           batches->in_flight < core->options.entries_in_flight && has_capacity(core) &&
           sr_core_group_missing(core) == 0) {
        propose_one(core);
    }
}

/* ---- outcomes ---- */

/* Unlinks @batch. It is freed at the end of the iteration, when libraft no longer uses it. */
void sr_core_batch_drop(struct sr_core *core, struct sr_core_batch *batch)
{
    /* Each command was committed, rejected, or requeued. */
    sr_check(batch->proposals.head == NULL);
    struct sr_core_batch **link = &core->batches.list;
    while (*link != batch) {
        sr_check(*link != NULL); /* already dropped */
        link = &(*link)->next;
    }
    *link = batch->next;
    batch->next = core->batches.finished;
    core->batches.finished = batch;
}

void sr_core_batch_reject(struct sr_core *core, struct sr_core_batch *batch,
                          enum sr_api_error error)
{
    for (struct sr_msg *msg = sr_core_list_pop(&batch->proposals); msg != NULL;
         msg = sr_core_list_pop(&batch->proposals)) {
        sr_core_proposal_reject(core, proposal_of(msg), error);
    }
}

/* Releases the commands without posting results, because the storage thread posts those when it
 * applies the entry. */
void sr_core_batch_committed(struct sr_core *core, struct sr_core_batch *batch)
{
    sr_count(&core->metrics->proposals_committed, batch->commands);
    uint64_t now_ns = core->env.now_ns(core->env.arg);
    sr_group_commit_committed(&core->batches.group_commit, batch->commands + batch->forwarded,
                              now_ns);
    /* The metric covers only batches that this node appended in its current leadership. A forwarded
     * batch has no start time. */
    if (batch->queued) {
        sr_histogram_observe(&core->metrics->commit_duration, now_ns - batch->started_ns);
    }
    for (struct sr_msg *msg = sr_core_list_pop(&batch->proposals); msg != NULL;
         msg = sr_core_list_pop(&batch->proposals)) {
        sr_core_proposal_done(core, proposal_of(msg));
    }
}

void sr_core_batches_applied(struct sr_core *core, uint64_t index, uint64_t term)
{
    struct sr_core_batch *next = NULL;
    for (struct sr_core_batch *batch = core->batches.list; batch != NULL; batch = next) {
        next = batch->next;
        if (!batch->appended || batch->index != index) {
            continue;
        }
        /* Index and term identify an entry (Raft thesis, section 3.5). With another term at this
         * index, the batch can never be committed, so a retry cannot apply it twice. */
        if (batch->term == term) {
            sr_core_batch_committed(core, batch);
        } else {
            /* They go to the front, because they keep their deadlines, and expire_waiting checks
             * only the head. Followers requeue their own commands. */
            sr_core_list_prepend(&core->batches.own, &batch->proposals);
        }
        if (batch->queued) {
            sr_check(core->batches.in_flight > 0);
            core->batches.in_flight--;
        }
        sr_core_batch_drop(core, batch);
    }
}

/* Appended batches stay, because the next leader may still commit them. Queued forwarded batches
 * are rejected: they are valid only in the term that they name, and their followers retry them. */
void sr_core_batches_lost_leadership(struct sr_core *core)
{
    struct sr_core_batches *batches = &core->batches;
    for (struct sr_core_batch *batch = batches->list; batch != NULL; batch = batch->next) {
        /* libraft emptied its queue when it stepped down. */
        batch->queued = false;
    }
    batches->in_flight = 0;
    batches->noop_due = false;
    for (struct sr_msg *msg = sr_core_list_pop(&batches->forwarded); msg != NULL;
         msg = sr_core_list_pop(&batches->forwarded)) {
        sr_core_forward_reply(core, forwarded_of(msg), NULL, false);
        sr_core_forwarded_free(forwarded_of(msg));
    }
    batches->forwarded_count = 0;
    batches->forwarded_bytes = 0;
}

/* Fails the queued commands that have timed out. No entry with them can be committed, so each gets
 * an error that means "not applied", and that names the likely cause. */
static void expire_waiting(struct sr_core *core)
{
    struct sr_core_batches *batches = &core->batches;
    while (batches->own.head != NULL &&
           proposal_of(batches->own.head)->deadline_ms <= core->now_ms) {
        struct sr_proposal *proposal = proposal_of(sr_core_list_pop(&batches->own));
        sr_core_proposal_reject(core, proposal,
                                core->leader == 0 ? SR_API_NO_LEADER
                                : core->log_full  ? SR_API_NO_SPACE
                                                  : SR_API_TOO_MANY_REQUESTS);
    }
    while (batches->forwarded.head != NULL &&
           forwarded_of(batches->forwarded.head)->deadline_ms <= core->now_ms) {
        struct sr_core_forwarded *forwarded = forwarded_of(sr_core_list_pop(&batches->forwarded));
        batches->forwarded_count--;
        batches->forwarded_bytes -= forwarded->payload.size;
        /* The reply reports "busy", so that the follower fails the commands instead of sending them
         * again. */
        sr_core_forward_reply(core, forwarded, NULL, true);
        sr_core_forwarded_free(forwarded);
    }
}

/* Fails the commands of @batch that have timed out. The others may be much more recent. The batch
 * can still be committed, so both errors mean that the outcome is unknown. */
static void expire_batch(struct sr_core *core, struct sr_core_batch *batch)
{
    bool same_leader = core->leader != 0 && batch->term == core->observed_term;
    struct sr_core_list kept = {0};
    batch->deadline_ms = UINT64_MAX;
    for (struct sr_msg *msg = sr_core_list_pop(&batch->proposals); msg != NULL;
         msg = sr_core_list_pop(&batch->proposals)) {
        struct sr_proposal *proposal = proposal_of(msg);
        if (proposal->deadline_ms <= core->now_ms) {
            sr_core_proposal_reject(core, proposal,
                                    same_leader ? SR_API_TIMED_OUT : SR_API_TIMED_OUT_LEADER);
            continue;
        }
        sr_core_list_push(&kept, msg);
        if (proposal->deadline_ms < batch->deadline_ms) {
            batch->deadline_ms = proposal->deadline_ms;
        }
    }
    batch->proposals = kept;
}

void sr_core_batches_expire(struct sr_core *core)
{
    expire_waiting(core);
    struct sr_core_batch *next = NULL;
    for (struct sr_core_batch *batch = core->batches.list; batch != NULL; batch = next) {
        next = batch->next;
        /* A batch without own commands has no deadline. */
        if (batch->deadline_ms == 0 || batch->deadline_ms > core->now_ms) {
            continue;
        }
        expire_batch(core, batch);
        if (batch->proposals.head != NULL || batch->queued) {
            /* A client is still waiting, or libraft's queue still points to the batch. */
            continue;
        }
        /* A batch without a reply occupies one of the follower's few slots for forwarding, unless
         * the loss of the link has already freed that. */
        if (!batch->appended && !batch->lost) {
            sr_check(core->batches.forwards > 0);
            core->batches.forwards--;
        }
        sr_core_batch_drop(core, batch);
    }
}

void sr_core_batches_reap(struct sr_core *core)
{
    while (core->batches.finished != NULL) {
        struct sr_core_batch *batch = core->batches.finished;
        core->batches.finished = batch->next;
        sr_free(batch);
    }
}

/* Moves the batches to the finished list, because libraft's queue links them until raft_close.
 * Queued forwarded batches get no reply. Their followers resolve them as after a crash of the
 * leader. */
void sr_core_batches_close(struct sr_core *core)
{
    struct sr_core_batches *batches = &core->batches;
    for (struct sr_msg *msg = sr_core_list_pop(&batches->own); msg != NULL;
         msg = sr_core_list_pop(&batches->own)) {
        sr_core_proposal_reject(core, proposal_of(msg), SR_API_STOPPED);
    }
    for (struct sr_msg *msg = sr_core_list_pop(&batches->forwarded); msg != NULL;
         msg = sr_core_list_pop(&batches->forwarded)) {
        sr_core_forwarded_free(forwarded_of(msg));
    }
    while (batches->list != NULL) {
        struct sr_core_batch *batch = batches->list;
        /* STOPPED would promise that the commands were not applied, but the other members may still
         * commit them. */
        sr_core_batch_reject(core, batch, SR_API_TIMED_OUT_LEADER);
        sr_core_batch_drop(core, batch);
    }
}
