/* SPDX-License-Identifier: Apache-2.0
 *
 * Performs the consensus loop's disk I/O on two threads, except for the vote file, which must be
 * durable before the loop continues. The writer appends to the log, combining all queued ops into
 * one group, which usually takes one write and one sync. The worker preallocates segments and runs
 * the core's tasks: reading old entries for followers, writing snapshot metadata, and releasing old
 * segments.
 *
 * On the loop itself, a slow disk would delay heartbeats and cause elections (decision 0051). There
 * are two threads because every commit waits for the writer, which must not queue behind the slower
 * tasks. An *op* is an append or a truncation, and a *segment* is one file of the log.
 */
#ifndef SR_NODE_CONSENSUS_WRITER_H
#define SR_NODE_CONSENSUS_WRITER_H

#include "node/consensus/core/core.h"

struct sr_writer;

struct sr_writer_options {
    /* Borrowed, like the mailboxes, until sr_writer_stop returns. No other thread may append while
     * ops are queued. */
    struct sr_raftlog *log;
    /* Receive durable ops, oldest first, and completed tasks. The order matters, because an op's
     * completion stands for the entire log up to it. A task carries its own status; a failed op is
     * never returned. */
    struct sr_mailbox *ops_done;
    struct sr_mailbox *tasks_done;
    /* Called on the writer thread when the disk becomes full, and when it has space again. The
     * writer retries by itself. The caller should stop proposing, or entries pile up in memory. */
    void (*on_full)(void *arg, bool full);
    /* Reports a fatal error, after which no further op or task is started. Called at most once, on
     * either thread. After a failed write or sync, the content of the disk is unknown. */
    void (*on_failure)(void *arg, const struct sr_err *err);
    void *arg;
};

/* Starts both threads. @options is copied. */
struct sr_writer *sr_writer_start(const struct sr_writer_options *options);
/* Finishes the current write, drops the rest, and frees the writer and its unfinished tasks. Ops
 * are not freed: they belong to the core. Call it before the core is stopped, because ops point to
 * libraft's entries. Dropping them is safe, since this node has not acknowledged them. */
void sr_writer_stop(struct sr_writer *writer);

/* Queue a log write or a background task, without blocking. Call both from one thread, in order: an
 * append that does not continue the log aborts the node. Tasks are not ordered with ops, and can
 * read only entries that are already durable. The caller must keep @op and its entries valid, and
 * must not touch @task, until it is returned. The queues have no limit of their own. */
void sr_writer_op(struct sr_writer *writer, struct sr_core_op *op);
void sr_writer_task(struct sr_writer *writer, struct sr_core_task *task);

#endif
