/* SPDX-License-Identifier: Apache-2.0
 *
 * Performs the consensus loop's disk I/O on two threads. The writer appends to the log, combining
 * all queued ops into one write and one sync. The worker preallocates segments and runs the core's
 * tasks: reading old entries for followers, writing snapshot metadata, and releasing old segments.
 */
#ifndef SR_NODE_CONSENSUS_WRITER_H
#define SR_NODE_CONSENSUS_WRITER_H

#include "node/consensus/core/core.h"

struct sr_writer;

struct sr_writer_options {
    struct sr_raftlog *log;
    /* Receive durable ops, oldest first, and completed tasks. */
    struct sr_mailbox *ops_done;
    struct sr_mailbox *tasks_done;
    /* Called on the writer thread when the disk becomes full, and when it has space again. */
    void (*on_full)(void *arg, bool full);
    /* Reports a fatal error, after which nothing is written. Called on either thread. */
    void (*on_failure)(void *arg, const struct sr_err *err);
    void *arg;
};

struct sr_writer *sr_writer_start(const struct sr_writer_options *options);
/* Finishes the current write, drops the rest, and frees the writer and its unfinished tasks. Ops
 * are not freed: they belong to the core. */
void sr_writer_stop(struct sr_writer *writer);

/* Queue a log write or a background task. Call both from one thread, in order. libraft limits the
 * number of ops. */
void sr_writer_op(struct sr_writer *writer, struct sr_core_op *op);
void sr_writer_task(struct sr_writer *writer, struct sr_core_task *task);

#endif
