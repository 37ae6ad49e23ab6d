/* SPDX-License-Identifier: Apache-2.0
 *
 * Buffers the headers of records that are in LMDB's log table but not yet in its index.
 *
 * Appending to the log table is cheap, but index writes are random, and each dirtied page is copied
 * whether it receives one header or twenty. Headers therefore accumulate in memory over several
 * flushes and are then written in key order, one batch per flush, while new ones accumulate:
 *
 *    flushed memtable ──► filling ──(when full)──► flushing ──batch by batch──► idx
 *
 * Both tables are memtables without values, and every view reads them. After a crash they are
 * rebuilt from the log table, starting after the last fully indexed revision. Later headers that
 * are already in the index are rewritten unchanged.
 */
#ifndef SR_STORAGE_MVCC_LMDB_INDEX_BUFFER_H
#define SR_STORAGE_MVCC_LMDB_INDEX_BUFFER_H

#include <lmdb.h>
#include <stdbool.h>

#include "storage/mvcc/memtable/memtable.h"

struct sr_store;

struct sr_index_buffer {
    struct sr_memtable *filling;          /* headers; the flush thread adds to it */
    struct sr_memtable *flushing;         /* older headers; NULL: none */
    size_t filling_value_bytes;           /* bytes of values that a rebuild must read */
    const struct sr_memtable_entry *next; /* the next entry of flushing to write to the index */
    size_t flushed;                       /* how many entries of flushing are written */
    int64_t indexed;                      /* the index has every event at or below this revision */
    int64_t rebuilt; /* the index may hold events up to this one from before a restart */
};

/* When the store opens: collect all headers after index_buffer->indexed from the log table. */
int sr_index_buffer_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
void sr_index_buffer_close(struct sr_index_buffer *index_buffer);

/* ---- Flush thread ---- */

/* Whether the next memtable must wait until `flushing` is written. */
bool sr_index_buffer_is_full(const struct sr_store *store);
/* Whether one batch per memtable is too slow, as with a large index. Extra batches are then written
 * between memtables, so that `flushing` is drained before `filling` is full. */
bool sr_index_buffer_is_lagging(const struct sr_store *store);
/* Writes a batch of `flushing` to the index. @memtable is the memtable that @txn writes, or NULL.
 * Advances @after, a copy of store->index_buffer; sr_index_buffer_rotate updates the original after
 * the commit. */
int sr_index_buffer_flush(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                          struct sr_index_buffer *after, struct sr_err *err);
/* How many entries are not yet in the index. */
size_t sr_index_buffer_count(const struct sr_index_buffer *index_buffer);
/* Collect the headers of @memtable, whose records have been committed. */
void sr_index_buffer_fill(struct sr_store *store, const struct sr_memtable *memtable);
/* Installs @after once its transaction has committed. Detaches `flushing` if it is fully written,
 * and then replaces it with `filling` if that is full or @force is set. The caller holds the mutex,
 * and store->durable must be current. Returns the detached table, for sr_memtable_unref. */
struct sr_memtable *sr_index_buffer_rotate(struct sr_store *store,
                                           const struct sr_index_buffer *after, bool force);

#endif
