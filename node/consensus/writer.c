/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the log writer and worker threads, each with a mailbox. The writer syncs all queued ops as
 * one group. The worker runs tasks, and preallocates the next segment at the writer's request.
 *
 * An *op* is an append or a truncation from the consensus loop, which must not block on the disk.
 * Ops that arrive during a sync form the next group, so load increases the size of writes rather
 * than their number. An op is returned only when it is durable, and in order, because libraft then
 * acknowledges it. *Tasks* (reading old entries, writing metadata, deleting files) and the
 * preallocation of *segments* (the log's files) have their own thread, so that commits do not wait
 * for them.
 */
#include "node/consensus/writer.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "base/thread.h"

/* Retry interval on a full disk. Space may be freed automatically or by an operator. */
#define FULL_RETRY_MS 1000

struct sr_writer {
    struct sr_writer_options options;
    pthread_t writer_thread;
    pthread_t worker_thread;
    struct sr_mailbox ops;
    struct sr_mailbox tasks;
    /* The writer sleeps here on a full disk. It carries no messages: on the ops mailbox, a queued
     * op would end each sleep at once. */
    struct sr_mailbox pause;
    /* Only stop ends the threads. After a failure, they discard their input until then, because a
     * later write could follow a gap in the log. */
    atomic_bool stop;
    atomic_bool failed;
    atomic_bool prepare; /* requests a segment; cleared once the worker has tried */
};

/* Both threads can fail at once, but only the first reports. */
static void fail_writer(struct sr_writer *writer, const struct sr_err *err)
{
    if (!atomic_exchange(&writer->failed, true)) {
        writer->options.on_failure(writer->options.arg, err);
    }
}

static bool is_stopped(struct sr_writer *writer)
{
    return atomic_load(&writer->failed) || atomic_load(&writer->stop);
}

/* ---- the writer ---- */

static void queue_op(struct sr_raftlog *log, const struct sr_core_op *op)
{
    if (op->kind == SR_CORE_TRUNCATE) {
        sr_raftlog_truncate(log, op->index);
        return;
    }
    /* Entries carry no index, so both sides must count alike. */
    sr_check(op->index == sr_raftlog_next_index(log));
    for (unsigned i = 0; i < op->count; i++) {
        const struct raft_entry *entry = &op->entries[i];
        struct sr_raftlog_entry one = {
            .term = entry->term,
            .type = (uint32_t)entry->type,
            .data = {.data = entry->buf.base, .size = entry->buf.len},
        };
        sr_raftlog_append(log, &one, 1);
    }
}

/* Writes and syncs one group. Retries on a full disk, while the ops stay queued in the log. */
static void write_group(struct sr_writer *writer, struct sr_msg *list)
{
    struct sr_err err;
    bool full = false;
    for (struct sr_msg *msg = list; msg != NULL; msg = msg->next) {
        queue_op(writer->options.log, sr_container(msg, struct sr_core_op, msg));
    }
    int status = sr_raftlog_sync(writer->options.log, &err);
    /* The group cannot be dropped, because libraft already has the entries, and later ones follow
     * them. A retry is safe, because the log has erased any partial write before it returns
     * SR_NO_SPACE. */
    while (status == SR_NO_SPACE && !is_stopped(writer)) {
        if (!full) {
            full = true;
            sr_log(SR_LOG_ERROR, "consensus", "Raft log out of disk space; writes are paused",
                   "reason=\"%s\"", err.text);
            /* The core then stops proposing, and a leader tries to transfer its leadership. */
            writer->options.on_full(writer->options.arg, true);
        }
        sr_mailbox_wait(&writer->pause, FULL_RETRY_MS);
        status = sr_raftlog_sync(writer->options.log, &err);
    }
    if (full && status == SR_OK) {
        sr_log(SR_LOG_INFO, "consensus", "Raft log space available again; resuming writes", "");
        writer->options.on_full(writer->options.arg, false);
    }
    if (status == SR_OK) {
        sr_mailbox_post_list(writer->options.ops_done, list);
    } else if (!is_stopped(writer)) {
        /* The content of the disk is now unknown, so the ops are never reported as done. */
        sr_err_prefix(&err, "failed to write the Raft log");
        fail_writer(writer, &err);
    }
}

static void *writer_main(void *arg)
{
    struct sr_writer *writer = arg;
    while (!atomic_load(&writer->stop)) {
        struct sr_msg *list = sr_mailbox_take(&writer->ops);
        if (list == NULL) {
            sr_mailbox_wait(&writer->ops, -1);
        } else if (!is_stopped(writer)) {
            write_group(writer, list);
            /* Creating a segment takes tens of milliseconds, for which a commit would otherwise
             * wait. */
            if (sr_raftlog_wants_prepare(writer->options.log) && !atomic_load(&writer->prepare)) {
                /* There is still space in the current segment, so the worker may pause for this
                 * thread's syncs. */
                sr_raftlog_set_urgent(writer->options.log, false);
                atomic_store(&writer->prepare, true);
                sr_mailbox_wake(&writer->tasks);
            }
        }
    }
    return NULL;
}

/* ---- the worker ---- */

static void do_tasks(struct sr_writer *writer, struct sr_msg *list)
{
    while (list != NULL) {
        struct sr_core_task *task = sr_container(list, struct sr_core_task, msg);
        list = list->next;
        if (is_stopped(writer)) {
            sr_core_task_free(task);
            continue;
        }
        sr_core_task_run(task, writer->options.log);
        sr_mailbox_post(writer->options.tasks_done, &task->msg);
    }
}

static void prepare(struct sr_writer *writer)
{
    struct sr_err err;
    int status = sr_raftlog_prepare(writer->options.log, &err);
    /* A full disk is harmless here. The writer creates the segment itself when it needs it, and
     * reports the shortage then. */
    if (status != SR_OK && status != SR_NO_SPACE) {
        sr_err_prefix(&err, "failed to preallocate a Raft log segment");
        fail_writer(writer, &err);
    }
}

static void *worker_main(void *arg)
{
    struct sr_writer *writer = arg;
    while (!atomic_load(&writer->stop)) {
        struct sr_msg *list = sr_mailbox_take(&writer->tasks);
        bool preparing = atomic_load(&writer->prepare) && !is_stopped(writer);
        /* Tasks go first, because a follower may be waiting for one, and a release frees space. */
        do_tasks(writer, list);
        if (preparing) {
            prepare(writer);
            /* Clearing this only now keeps the writer from withdrawing the urgency of a running
             * preallocation. */
            atomic_store(&writer->prepare, false);
        }
        if (list == NULL && !preparing) {
            sr_mailbox_wait(&writer->tasks, -1);
        }
    }
    return NULL;
}

/* ---- public interface ---- */

struct sr_writer *sr_writer_start(const struct sr_writer_options *options)
{
    struct sr_writer *writer = sr_zalloc(sizeof(*writer));
    writer->options = *options;
    sr_mailbox_init(&writer->ops, NULL, NULL);
    sr_mailbox_init(&writer->tasks, NULL, NULL);
    sr_mailbox_init(&writer->pause, NULL, NULL);
    sr_check(sr_thread_start(&writer->writer_thread, "sr-log-writer", writer_main, writer) == 0);
    sr_check(sr_thread_start(&writer->worker_thread, "sr-log-worker", worker_main, writer) == 0);
    return writer;
}

void sr_writer_stop(struct sr_writer *writer)
{
    atomic_store(&writer->stop, true);
    /* End the pauses of a running preallocation, which would delay the join. */
    sr_raftlog_set_urgent(writer->options.log, true);
    sr_mailbox_wake(&writer->ops);
    sr_mailbox_wake(&writer->pause);
    sr_mailbox_wake(&writer->tasks);
    pthread_join(writer->writer_thread, NULL);
    pthread_join(writer->worker_thread, NULL);
    /* Unwritten ops can be dropped as in a crash, because this node has not acknowledged them. The
     * core frees them itself. */
    (void)sr_mailbox_take(&writer->ops);
    /* With stop set, this only frees the tasks. */
    do_tasks(writer, sr_mailbox_take(&writer->tasks));
    sr_mailbox_close(&writer->ops);
    sr_mailbox_close(&writer->tasks);
    sr_mailbox_close(&writer->pause);
    sr_free(writer);
}

void sr_writer_op(struct sr_writer *writer, struct sr_core_op *op)
{
    /* The writer is woken at the end of the loop's iteration, so that its ops share one sync. */
    sr_mailbox_post_deferred(&writer->ops, &op->msg);
}

void sr_writer_task(struct sr_writer *writer, struct sr_core_task *task)
{
    if (task->kind == SR_CORE_FETCH) {
        /* A follower is waiting, so a preallocation that occupies the worker must not pause. */
        sr_raftlog_set_urgent(writer->options.log, true);
    }
    /* Tasks share no sync, so deferring this wakeup would gain nothing. */
    sr_mailbox_post(&writer->tasks, &task->msg);
}
