/* SPDX-License-Identifier: Apache-2.0
 *
 * Buffers the headers of records that are in LMDB's log table but not yet in its index.
 *
 * The log table has each version's record in revision order. The index has its header (all
 * metadata) in key order, and is what gets and ranges search.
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
    struct sr_memtable *filling;  /* headers; the flush thread adds to it */
    struct sr_memtable *flushing; /* older headers; NULL: none */
    /* The bytes of values that a rebuild of `filling` must read. Long keys add to it too, because
     * the limit on entries does not bound their cost. */
    size_t filling_value_bytes;
    const struct sr_memtable_entry *next; /* the next entry of flushing to write to the index */
    size_t flushed;                       /* how many entries of flushing are written */
    int64_t indexed;                      /* the index has every event at or below this revision */
    /* The index may hold events up to this revision from before a restart, so those may be
     * overwritten. Finding a later one there fails the flush, because each version is written
     * once. */
    int64_t rebuilt;
};

/* When the store opens: collect all headers after index_buffer->indexed from the log table.
 * SR_CORRUPT, SR_KEY, SR_IO. */
int sr_index_buffer_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
void sr_index_buffer_close(struct sr_index_buffer *index_buffer);

/* ---- Flush thread ---- */

/* Whether the next memtable must wait until `flushing` is written. This bounds the buffer's
 * memory, and the records that a restart must read to rebuild it. */
bool sr_index_buffer_is_full(const struct sr_store *store);
/* Whether one batch per memtable is too slow, as with a large index. Extra batches are then written
 * between memtables, so that `flushing` is drained before `filling` is full. */
bool sr_index_buffer_is_lagging(const struct sr_store *store);
/* Writes a batch of `flushing` to the index. @memtable is the memtable that @txn writes, or
 * NULL. Advances @after, a copy of store->index_buffer; sr_index_buffer_rotate updates the
 * original after the commit. If the transaction fails, the same batch is thus written again. */
int sr_index_buffer_flush(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                          struct sr_index_buffer *after, struct sr_err *err);
/* How many entries are not yet in the index. The metric of stored versions adds them to the index's
 * rows, and startup drains a rebuilt buffer that is far over its limit. */
size_t sr_index_buffer_count(const struct sr_index_buffer *index_buffer);
/* Collect the headers of @memtable, whose records have been committed. Call it while new views
 * still get @memtable, or they would miss its versions. */
void sr_index_buffer_fill(struct sr_store *store, const struct sr_memtable *memtable);
/* Installs @after once its transaction has committed. Detaches `flushing` if it is fully written,
 * and then replaces it with `filling` if that is full or @force is set. The caller holds the
 * store's mutex, under which new views take both tables, unless no other thread uses the store yet.
 * store->durable must be current, because its revision later becomes `indexed`. Returns the
 * detached table, or NULL. Call sr_memtable_unref after unlocking, because wiping a table takes too
 * long to do under the mutex. Compaction sets @force, because it can proceed only as far as the
 * index is complete. */
struct sr_memtable *sr_index_buffer_rotate(struct sr_store *store,
                                           const struct sr_index_buffer *after, bool force);

#endif
