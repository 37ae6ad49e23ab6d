/* SPDX-License-Identifier: Apache-2.0
 *
 * The two threads that write to the store. The storage thread applies committed entries in order.
 * The flush thread makes memtables durable.
 *
 *   consensus loop ──sr_applier_post──► storage thread ──answers──► client loops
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
    /* The storage thread calls this after each batch of entries: sr_store_applied_index has moved.
     * It must be cheap: it only posts to whoever waits. */
    void (*on_applied)(void *arg);
    /* The flush thread calls this: sr_store_durable_index has moved. */
    void (*on_durable)(void *arg);
    void (*on_failure)(void *arg, const struct sr_err *err);
    void *arg;
};

struct sr_applier *sr_applier_start(const struct sr_applier_options *options);
/* Apply what is queued, flush everything, stop both threads, free. */
void sr_applier_stop(struct sr_applier *applier);

/* Queue the committed entry @index of @term. Its bytes are copied; those of a barrier are ignored.
 * Call it in index order, from one thread. The queue has no bound of its own: the caller watches
 * sr_applier_backlog. */
void sr_applier_post(struct sr_applier *applier, uint64_t index, uint64_t term,
                     enum sr_entry_type type, const uint8_t *data, size_t size);
/* A hint: the commands in @data go into the log at @index. It may be dropped. The same thread. */
void sr_applier_prefetch(struct sr_applier *applier, uint64_t index, const uint8_t *data,
                         size_t size);
/* How many entries and bytes wait. Any thread. */
void sr_applier_backlog(const struct sr_applier *applier, size_t *ret_entries, size_t *ret_bytes);

/* Whether the last flush found the disk full. Any thread. */
bool sr_applier_is_disk_full(const struct sr_applier *applier);
/* Any thread: see sr_consensus_flush. */
void sr_applier_flush(struct sr_applier *applier, uint64_t index);

#endif
