/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies committed entries to the store, using two threads. The storage thread applies entries in
 * order, and the flush thread makes memtables durable.
 *
 *   consensus loop ──sr_applier_post──► storage thread ──results──► client loops
 *                                          │ freeze
 *                                          ▼
 *                                       flush thread ──► LMDB
 *
 * A *memtable* holds applied changes in memory, because one LMDB commit for each entry would be too
 * slow (decision 0003). To *freeze* it is to hand it to the flush thread, and start a new one.
 * Results are posted before the flush, since the Raft log already makes the entries durable.
 * Applying can block on the disk, so it does not run on the consensus loop, where it would delay
 * heartbeats.
 *
 * A failure is fatal, because a node that skipped an entry would diverge from the others. The first
 * thread that fails calls on_failure, once. A full disk is not a failure: the flush is retried.
 */
#ifndef SR_NODE_CONSENSUS_APPLIER_H
#define SR_NODE_CONSENSUS_APPLIER_H

#include "node/consensus/result.h"
#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

struct sr_applier;

struct sr_applier_options {
    /* The store, and the mailboxes that receive results. Both must outlive the applier. */
    struct sr_store *store;
    const struct sr_origins *origins;
    struct sr_wait_clocks *wait_clocks; /* likewise; may be NULL */
    /* Called on the storage thread after each batch of entries, when sr_store_applied_index may
     * have advanced. Must be cheap: it should only notify waiters. Those are linearizable reads,
     * and proposals that wait for the backlog to shrink. */
    void (*on_applied)(void *arg);
    /* Called on the flush thread after each successful flush, when sr_store_durable_index may have
     * advanced. Compaction of the Raft log waits for that. */
    void (*on_durable)(void *arg);
    void (*on_failure)(void *arg, const struct sr_err *err);
    /* Returns the load of the node's clients, as sr_loop_load does. Called on the flush thread.
     * While they are active, compaction of the history runs in short batches with pauses, so that
     * it does not delay their writes. */
    unsigned (*load)(void);
    void *arg;
};

/* Starts both threads. @options is copied. */
struct sr_applier *sr_applier_start(const struct sr_applier_options *options);
/* Applies queued entries, flushes everything, stops both threads, and frees @applier. The flush
 * only shortens the replay at the next start, so its failure is merely logged. On a full disk, it
 * drops the entries that do not fit in memory; they remain in the Raft log. No entry may be posted
 * during or after the call. */
void sr_applier_stop(struct sr_applier *applier);

/* Queues the committed entry @index of @term. @data is copied. A barrier is an entry without data,
 * and must be posted too, so that the applied index has no gap. Call in index order, from one
 * thread. The queue has no limit, because a committed entry cannot be rejected, and the consensus
 * loop must not block. So the caller must stop proposing while sr_applier_backlog is high. */
void sr_applier_post(struct sr_applier *applier, uint64_t index, uint64_t term,
                     enum sr_entry_type type, const uint8_t *data, size_t size);
/* Returns the number of entries and bytes waiting to be applied. Any thread. */
void sr_applier_backlog(const struct sr_applier *applier, size_t *ret_entries, size_t *ret_bytes);

/* Whether the last flush found the disk full. Any thread. A leader uses this to hand its leadership
 * to a member that may still be able to apply entries. */
bool sr_applier_is_disk_full(const struct sr_applier *applier);
/* Starts a flush of everything up to @index, which must be applied, without waiting for the flush
 * interval. A later @index aborts the node, because it would force a flush after every entry until
 * it is reached. The call does not block: poll sr_store_durable_index. Any thread. It is for
 * callers that read the database itself, or that need a change there at the next start, before the
 * log is replayed. */
void sr_applier_flush(struct sr_applier *applier, uint64_t index);

#endif
