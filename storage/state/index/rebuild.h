/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives all index entries of a state that came from a snapshot or a backup, which have only the
 * definitions of the indexes (decisions 0173 and 0290).
 */
#ifndef SR_STORAGE_STATE_INDEX_REBUILD_H
#define SR_STORAGE_STATE_INDEX_REBUILD_H

#include "storage/mvcc/store.h"
#include "storage/state/index/derive.h"

/* The caller's own pass through all versions, from which a rebuild derives the entries. It runs
 * exactly once, even if there is no index, and does its own throttling and progress reports. */
struct sr_read_back {
    struct sr_derive_source source;
    /* These two get source.arg, and run on the caller's thread. The store does not change between
     * them. An error can end the rebuild without a call of either. */
    int (*begin)(void *arg, struct sr_err *err);
    /* It may change and flush the store, but not close it. No entry is stored before it returns. If
     * it changes a record or the policy, the entries are derived again. */
    int (*end)(void *arg, struct sr_err *err);
};

/* These callbacks are optional, and run on the caller's thread, after every few megabytes. */
struct sr_indexes_rebuild_options {
    /* An index that conflicts with the records starts to list its conflicts, instead of causing
     * SR_CORRUPT. Only a restore may do that, because it starts a new cluster. A member that
     * changed a definition on its own would diverge from the others. */
    bool is_restore;
    /* Further threads share the work if there are many records. `proceed` cannot slow them down,
     * so this is not for the background work of a node that serves clients. */
    bool uses_all_cores;
    const struct sr_read_back *read_back; /* may be NULL */
    /* For sorting. 0: 32 MiB, or less on a node with less than 1 GiB. */
    size_t memory_bytes;
    /* Gets the approximate bytes that were processed since its last call. It may sleep, or return
     * false to cancel. */
    bool (*proceed)(void *arg, size_t bytes);
    /* Follows each transaction that has appended entries. An error ends the rebuild. */
    int (*on_written)(void *arg, struct sr_err *err);
    /* @done / @total estimates the elapsed part of the time. @total is constant, and @done never
     * decreases. They are equal at the end. It is not called if there is no index. */
    void (*progress)(void *arg, uint64_t done, uint64_t total);
    void *arg;
};

/* Flushes @store, which no other thread may use, and replaces all of its entries.
 *
 * That takes many transactions, so the state must not be installed before this has succeeded. It
 * may be repeated after a crash, after SR_CLOSED (canceled), and after SR_NO_SPACE (the disk is
 * full, or below the store's reserve). */
int sr_indexes_rebuild(struct sr_store *store, const struct sr_indexes_rebuild_options *options,
                       struct sr_err *err);

#endif
