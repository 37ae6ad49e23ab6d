/* SPDX-License-Identifier: Apache-2.0
 *
 * Takes libraft snapshots, which allow the log to be compacted in memory and then on disk. Only
 * metadata is written; the state is not copied.
 *
 *   enough bytes ─► libraft's snapshot ─► held until the state is durable up to its index
 *     ─► metadata written to the log ─► libraft drops entries up to it, except trailing ones
 *     ─► segments beyond log_retention_bytes or log_retention_entries are released
 *
 * The threshold is in bytes, not in entries as in libraft, because entry sizes vary by a factor of
 * 100,000. Some *trailing* entries, at least one, stay in memory behind a snapshot. Otherwise even
 * a follower that lags slightly would have to catch up from the disk.
 *
 * The state is a database on disk, so it is its own snapshot (Raft thesis, section 5.2). To
 * *release* entries is to delete them from disk. The invariant is: released <= metadata index <=
 * the state's durable index. The disk retains more than a restart needs, so that a lagging follower
 * can catch up without a copy of the entire state.
 *
 * truncate_index overrides both the threshold and the retention. It is set when entries must
 * disappear early, for example because they contain a key that is being destroyed.
 *
 * sr_core_guard_enabled is always true in a node. Tests disable a guard to show that it is needed.
 */
#include <string.h>

#include "base/alloc.h"
#include "node/consensus/core/internal.h"

/* Delay before retrying a metadata write on a full disk. The write must not be given up, because
 * the log can be released only after it. */
#define RETRY_MS 1000
/* The log is released in steps, because syncs stall while a disk discards a deleted file's
 * blocks. */
#define RELEASE_STEP_BYTES ((size_t)16 * 1024 * 1024)
#define RELEASE_PAUSE_MS   100

/* Whether libraft's memory still has entries that must be truncated. trail.offset is the index
 * before the oldest entry in memory. */
static bool has_entries_to_truncate(const struct sr_core *core)
{
    return core->raft.trail.offset < core->snapshots.truncate_index;
}

static bool is_snapshot_due(const struct sr_core *core)
{
    /* The snapshot must be beyond truncate_index, because its last entry stays in memory. */
    if (has_entries_to_truncate(core) && core->raft.commit_index > core->snapshots.truncate_index) {
        return true;
    }
    return sr_log_samples_bytes_after(&core->samples, core->snapshots.index) >=
           core->options.snapshot_bytes;
}

/* Declines two kinds of snapshots. On a follower, the commit index can regress, even to before the
 * last snapshot; libraft's threshold then wraps around, and it requests a snapshot at the older
 * index. Also, libraft records a configuration one step after applying it, so a snapshot in between
 * would have the previous one. If the log were released up to there, the node would restart with
 * the wrong members. */
bool sr_core_snapshots_wanted(const struct sr_core *core)
{
    const struct raft *raft = &core->raft;
    if (core->snapshots.request != NULL || core->failed) {
        return false;
    }
    if (raft->configuration_committed_index != sr_core_changes_last(core, raft->commit_index) &&
        sr_core_guard_enabled(core, SR_GUARD_CONFIGURATION)) {
        return false;
    }
    /* libraft takes the snapshot at its commit index, and assumes that it has applied exactly that
     * far. After a regression, it has applied more. */
    return !sr_core_guard_enabled(core, SR_GUARD_SNAPSHOT_REGRESSION) ||
           (raft->commit_index > core->snapshots.index && raft->last_applied == raft->commit_index);
}

/* Only prepares the write. sr_core_snapshots_step submits it once the state is durable, and libraft
 * keeps its entries until @cb is called. */
int sr_core_snapshots_put(struct sr_core *core, const struct raft_snapshot *snapshot,
                          struct raft_io_snapshot_put *request, raft_io_snapshot_put_cb cb)
{
    struct raft_buffer encoded;
    sr_check(core->snapshots.request == NULL && snapshot->index > 0);
    sr_check(raft_configuration_encode(&snapshot->configuration, &encoded) == 0);
    sr_check(snapshot->n_bufs == 1);
    struct sr_core_metadata metadata = {
        .index = snapshot->index,
        .term = snapshot->term,
        .configuration_index = snapshot->configuration_index,
        .configuration = {encoded.base, encoded.len},
        .data = {snapshot->bufs[0].base, snapshot->bufs[0].len},
    };
    struct sr_core_task *task = sr_zalloc(sizeof(*task));
    task->kind = SR_CORE_METADATA;
    sr_core_metadata_pack(&metadata, &task->data);
    sr_free(encoded.base);
    core->snapshots.task = task;
    core->snapshots.want_index = snapshot->index;
    core->snapshots.request = request;
    core->snapshots.cb = cb;
    core->snapshots.submitted = false;
    core->snapshots.not_before_ms = 0;
    /* No further snapshot is wanted until this one is done. */
    raft_set_snapshot_threshold(&core->raft, UINT_MAX);
    return 0;
}

/* Returns the last entry that may be released, so that the retained log is within both limits. */
static uint64_t releasable(const struct sr_core *core)
{
    uint64_t last = core->snapshots.index;
    uint64_t entries = core->options.log_retention_entries;
    uint64_t index =
        sr_log_samples_index_before(&core->samples, last, core->options.log_retention_bytes);
    /* The operator can limit the retention in entries as well as in bytes; 0 means no such
     * limit. */
    if (entries > 0 && last > entries && last - entries > index) {
        index = last - entries;
    }
    /* A truncation waits until a snapshot covers it, because a restart needs all later entries. */
    if (core->snapshots.truncate_index > index && core->snapshots.truncate_index <= last) {
        index = core->snapshots.truncate_index;
    }
    /* A hold overrides even a truncation, because its holder has yet to read those entries.
     * Re-encryption sets one, since its copy of the state catches up from the log. */
    return core->snapshots.hold != 0 && core->snapshots.hold <= index ? core->snapshots.hold - 1
                                                                      : index;
}

static void release_log(struct sr_core *core)
{
    struct sr_core_snapshots *snapshots = &core->snapshots;
    if (snapshots->releasing || core->now_ms < snapshots->resume_ms || core->failed) {
        return;
    }
    /* A follower that is receiving a copy of the state needs the entries after it. */
    uint64_t index = sr_core_retention_limit(core, releasable(core));
    if (snapshots->unfinished != 0 && snapshots->unfinished < index) {
        index = snapshots->unfinished; /* otherwise it would never finish under heavy writes */
    }
    snapshots->unfinished = 0;
    if (index <= snapshots->released) {
        return;
    }
    /* A restart replays the entries after the snapshot. */
    sr_check(index <= snapshots->index);
    struct sr_core_task *task = sr_zalloc(sizeof(*task));
    task->kind = SR_CORE_RELEASE;
    task->index = index;
    task->bytes_max = RELEASE_STEP_BYTES;
    snapshots->releasing = true;
    core->env.task_submit(core->env.arg, task);
}

/* Removes the entries up to @index, first from memory and then from disk. The caller repeats the
 * call until it is done, which also resumes a release that a hold has blocked. */
enum sr_truncate_status sr_core_truncate_log(struct sr_core *core, uint64_t index)
{
    struct sr_core_snapshots *snapshots = &core->snapshots;
    snapshots->truncate_index = index;
    if (has_entries_to_truncate(core)) {
        /* This requires a new snapshot, and the last entry of a snapshot is retained. An idle
         * cluster would never get there, so the caller may have to propose an entry. */
        return core->log_last > index && core->log_last > snapshots->index
                   ? SR_TRUNCATE_PENDING
                   : SR_TRUNCATE_NEEDS_ENTRY;
    }
    release_log(core);
    return snapshots->released >= index ? SR_TRUNCATE_DONE : SR_TRUNCATE_PENDING;
}

/* Keeps the entries from @index onward; 0 ends the hold. A release that is already running is not
 * affected. */
void sr_core_hold(struct sr_core *core, uint64_t index)
{
    core->snapshots.hold = index;
}

void sr_core_snapshots_step(struct sr_core *core)
{
    struct sr_core_snapshots *snapshots = &core->snapshots;
    if (snapshots->unfinished != 0) {
        release_log(core);
    }
    if (snapshots->request == NULL) {
        /* libraft cannot be made to take a snapshot directly. With a threshold of 1, it does so
         * after one of its next events. */
        raft_set_snapshot_threshold(&core->raft, is_snapshot_due(core) ? 1 : UINT_MAX);
        return;
    }
    /* A restart replays only the entries after the metadata. If that were written first, a crash
     * would lose the entries that the state had not flushed. */
    bool durable = core->env.durable_index(core->env.arg) >= snapshots->want_index ||
                   !sr_core_guard_enabled(core, SR_GUARD_METADATA_DURABLE);
    if (!snapshots->submitted && durable && core->now_ms >= snapshots->not_before_ms) {
        struct sr_core_task *task = snapshots->task;
        snapshots->submitted = true;
        snapshots->task = NULL; /* owned by the environment until done */
        core->env.task_submit(core->env.arg, task);
    }
}

/* Returns how many entries up to @index stay in memory: about trailing_bytes, without those that
 * must be truncated. */
static unsigned trailing(const struct sr_core *core, uint64_t index)
{
    if (!sr_core_guard_enabled(core, SR_GUARD_TRAILING)) {
        return 0;
    }
    uint64_t from =
        sr_log_samples_index_before(&core->samples, index, core->options.trailing_bytes);
    if (from < core->snapshots.truncate_index && core->snapshots.truncate_index < index) {
        from = core->snapshots.truncate_index;
    }
    uint64_t count = index - from;
    return count == 0 ? 1 : count > UINT_MAX ? UINT_MAX : (unsigned)count;
}

static void metadata_done(struct sr_core *core)
{
    struct sr_core_snapshots *snapshots = &core->snapshots;
    struct raft_io_snapshot_put *request = snapshots->request;
    sr_check(request != NULL && snapshots->submitted);
    snapshots->index = snapshots->want_index;
    snapshots->request = NULL;
    /* libraft drops its entries in the callback, so the number to keep must be set first. It is
     * computed for each snapshot, because libraft counts entries and the limit is in bytes. */
    raft_set_snapshot_trailing(&core->raft, trailing(core, snapshots->index));
    snapshots->cb(request, 0);
    release_log(core);
}

static void retry_later(struct sr_core *core, struct sr_core_task *task)
{
    struct sr_core_snapshots *snapshots = &core->snapshots;
    task->status = SR_OK;
    snapshots->task = task;
    snapshots->submitted = false;
    snapshots->not_before_ms = core->now_ms + RETRY_MS;
}

void sr_core_snapshots_task_done(struct sr_core *core, struct sr_core_task *task)
{
    /* A full disk is temporary, and the previous metadata remains valid, so the node keeps
     * running. */
    if (task->kind == SR_CORE_METADATA && task->status == SR_NO_SPACE) {
        retry_later(core, task);
        return;
    }
    /* SR_AGAIN means that one step is done, and segments remain. */
    if (task->kind == SR_CORE_RELEASE && task->status == SR_AGAIN) {
        core->snapshots.releasing = false;
        core->snapshots.unfinished = task->index;
        core->snapshots.resume_ms = core->now_ms + RELEASE_PAUSE_MS;
    } else if (task->status != SR_OK) {
        sr_err_prefix(&task->err, task->kind == SR_CORE_METADATA
                                      ? "failed to write snapshot metadata"
                                      : "failed to compact the Raft log");
        sr_core_fail(core, &task->err);
    } else if (task->kind == SR_CORE_METADATA) {
        metadata_done(core);
    } else {
        sr_check(core->snapshots.releasing && task->index > core->snapshots.released);
        core->snapshots.released = task->index;
        core->snapshots.releasing = false;
        sr_log_samples_release(&core->samples, task->index);
        release_log(core); /* entries that became releasable in the meantime */
    }
    sr_core_task_free(task);
}

void sr_core_snapshots_close(struct sr_core *core)
{
    struct sr_core_snapshots *snapshots = &core->snapshots;
    /* Dropping unwritten metadata is safe, because no entry has been released on account of it. */
    sr_core_task_free(snapshots->task);
    snapshots->task = NULL;
    if (snapshots->request != NULL) {
        struct raft_io_snapshot_put *request = snapshots->request;
        snapshots->request = NULL;
        /* libraft frees the snapshot only in this callback. */
        snapshots->cb(request, RAFT_CANCELED);
    }
}
