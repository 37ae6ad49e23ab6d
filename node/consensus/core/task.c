/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the core's blocking tasks on the worker thread: reading old entries, writing snapshot
 * metadata, and releasing old segments.
 *
 * On the consensus loop, this work would delay heartbeats. A task touches only its own fields and
 * the log, never the core, and the log has its own locks. It returns its status in the task, and
 * the core decides whether an error is fatal. A *fetch* reads entries for a follower that lags
 * behind libraft's memory.
 */
#include "base/alloc.h"
#include "node/consensus/core/internal.h"
#include "proto/batch.h"

void sr_core_task_free(struct sr_core_task *task)
{
    if (task != NULL) {
        sr_buf_close(&task->data);
        sr_free(task->entries);
        sr_free(task);
    }
}

static int fetch_one(struct sr_core_task *task, struct sr_raftlog *log, uint64_t index,
                     struct sr_buf *scratch)
{
    struct sr_raftlog_entry entry;
    SR_TRY(sr_raftlog_read(log, index, scratch, &entry, &task->err));
    task->entries[task->count++] = (struct sr_core_fetched){
        .term = entry.term, .type = entry.type, .size = (uint32_t)entry.data.size};
    /* The next read overwrites @scratch. Only sizes are recorded, because task->data moves as it
     * grows. */
    sr_buf_append(&task->data, entry.data.data, entry.data.size);
    return SR_OK;
}

/* Reads entries from task->index onward, stopping at the end of the log. Fails if the first entry,
 * or the one before it, is missing. After an error, the core sends none of the entries that were
 * read. It also discards them if this node has stopped leading, because the log may then have been
 * truncated between two reads. */
static int fetch_entries(struct sr_core_task *task, struct sr_raftlog *log)
{
    SR_AUTO(sr_buf_close) struct sr_buf scratch = {0};
    struct sr_raftlog_entry before;
    /* A follower accepts no more entries than this in one message. */
    task->entries = sr_calloc(SR_INFLIGHT_ENTRIES_MAX, sizeof(*task->entries));
    /* AppendEntries names the term of the preceding entry, by which the follower checks that the
     * logs match (Raft thesis, section 3.5). Entry 1 has none. */
    if (task->index > 1) {
        SR_TRY(sr_raftlog_read(log, task->index - 1, &scratch, &before, &task->err));
        task->prev_term = before.term;
        /* The run identifies the process that wrote it, and exposes two leaders in one term. */
        task->prev_run = sr_batch_run(before.data.data, before.data.size);
    }
    /* The first entry is read at any size, so that a large one cannot block the follower. */
    int status = fetch_one(task, log, task->index, &scratch);
    /* bytes_max keeps one batch from occupying the loop and the link for long. It is not a hard
     * limit: the last entry can exceed it. */
    while (status == SR_OK && task->count < SR_INFLIGHT_ENTRIES_MAX &&
           task->data.size < task->bytes_max) {
        status = fetch_one(task, log, task->index + task->count, &scratch);
    }
    /* After the first entry, a missing one just ends the batch. Otherwise the core must get
     * SR_NOT_FOUND, because the follower may need a snapshot. */
    return status == SR_NOT_FOUND && task->count > 0 ? SR_OK : status;
}

void sr_core_task_run(struct sr_core_task *task, struct sr_raftlog *log)
{
    switch (task->kind) {
    case SR_CORE_FETCH:
        task->status = fetch_entries(task, log);
        break;
    case SR_CORE_METADATA:
        /* The metadata records the snapshot from which libraft restarts once older entries are
         * gone. On a full disk, the previous metadata remains valid, and the core retries. */
        task->status = sr_raftlog_put_metadata(log, task->data.data, task->data.size, &task->err);
        break;
    case SR_CORE_RELEASE:
        /* The log's syncs stall while the disk discards large files, so one task deletes only about
         * bytes_max, or more if very much is due. SR_AGAIN means that segments remain, and the core
         * continues after a pause. */
        task->status = sr_raftlog_release(log, task->index, task->bytes_max, &task->err);
        break;
    }
}
