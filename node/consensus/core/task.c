/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the core's blocking tasks on the worker thread: reading old entries, writing snapshot
 * metadata, and releasing old segments.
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
    sr_buf_append(&task->data, entry.data.data, entry.data.size);
    return SR_OK;
}

/* Reads entries from task->index onward, stopping at the end of the log. Fails if the first entry,
 * or the one before it, is missing. */
static int fetch_entries(struct sr_core_task *task, struct sr_raftlog *log)
{
    SR_AUTO(sr_buf_close) struct sr_buf scratch = {0};
    struct sr_raftlog_entry before;
    task->entries = sr_calloc(SR_INFLIGHT_ENTRIES_MAX, sizeof(*task->entries));
    if (task->index > 1) {
        SR_TRY(sr_raftlog_read(log, task->index - 1, &scratch, &before, &task->err));
        task->prev_term = before.term;
        task->prev_run = sr_batch_run(before.data.data, before.data.size);
    }
    int status = fetch_one(task, log, task->index, &scratch);
    while (status == SR_OK && task->count < SR_INFLIGHT_ENTRIES_MAX &&
           task->data.size < task->bytes_max) {
        status = fetch_one(task, log, task->index + task->count, &scratch);
    }
    return status == SR_NOT_FOUND && task->count > 0 ? SR_OK : status;
}

void sr_core_task_run(struct sr_core_task *task, struct sr_raftlog *log)
{
    switch (task->kind) {
    case SR_CORE_FETCH:
        task->status = fetch_entries(task, log);
        break;
    case SR_CORE_METADATA:
        task->status = sr_raftlog_put_metadata(log, task->data.data, task->data.size, &task->err);
        break;
    case SR_CORE_RELEASE:
        task->status = sr_raftlog_release(log, task->index, task->bytes_max, &task->err);
        break;
    }
}
