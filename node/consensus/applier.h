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
 * Any failure is fatal to the node. The failing thread calls on_failure, once.
 */
#ifndef SR_NODE_CONSENSUS_APPLIER_H
#define SR_NODE_CONSENSUS_APPLIER_H

#include "node/consensus/result.h"
#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

struct sr_applier;

struct sr_applier_options {
    struct sr_store *store;
    const struct sr_origins *origins;
    /* Called on the storage thread after each batch of entries, when sr_store_applied_index has
     * advanced. Must be cheap: it should only notify waiters. */
    void (*on_applied)(void *arg);
    /* Called on the flush thread when sr_store_durable_index has advanced. */
    void (*on_durable)(void *arg);
    void (*on_failure)(void *arg, const struct sr_err *err);
    /* Returns the load of the node's clients, as sr_loop_load does. Called on the flush thread. */
    unsigned (*load)(void);
    void *arg;
};

struct sr_applier *sr_applier_start(const struct sr_applier_options *options);
/* Applies queued entries, flushes everything, stops both threads, and frees @applier. On a full
 * disk, it drops the entries that do not fit in memory; they remain in the Raft log. */
void sr_applier_stop(struct sr_applier *applier);

/* Queues the committed entry @index of @term. @data is copied, and is ignored for a barrier. Call
 * in index order, from one thread. The queue does not limit itself: the caller must check
 * sr_applier_backlog. */
void sr_applier_post(struct sr_applier *applier, uint64_t index, uint64_t term,
                     enum sr_entry_type type, const uint8_t *data, size_t size);
/* Returns the number of entries and bytes waiting to be applied. Any thread. */
void sr_applier_backlog(const struct sr_applier *applier, size_t *ret_entries, size_t *ret_bytes);

/* Whether the last flush found the disk full. Any thread. */
bool sr_applier_is_disk_full(const struct sr_applier *applier);
/* See sr_consensus_flush. Any thread. */
void sr_applier_flush(struct sr_applier *applier, uint64_t index);

#endif
