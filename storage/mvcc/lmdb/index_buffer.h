/* SPDX-License-Identifier: Apache-2.0
 *
 * The index buffer: headers whose records are in LMDB's log table but not yet in its index.
 *
 * Appending to the log table is cheap. The index is changed at random places, and each changed page
 * must be copied, whether one header goes there or twenty. So headers wait in memory over several
 * flushes. Then they are written in key order, one slice with each flush, while new ones collect:
 *
 *   flushed memtable ──► filling ──(when full)──► flushing ──slice by slice──► idx
 *
 * Both tables are memtables without values, and every view reads them. After a crash they are
 * rebuilt from the log table, starting after the last revision that the index holds completely.
 * Headers that the crash left in the index beyond that are written again, unchanged.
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
/* Whether one slice with each memtable is too little, as in a large index. Then slices are written
 * between them, so that `flushing` is gone before `filling` is full. */
bool sr_index_buffer_is_lagging(const struct sr_store *store);
/* Write a slice of `flushing` to the index. @memtable is the memtable that @txn writes, or NULL.
 * @after is a copy of store->index_buffer that is advanced; the store's own follows when the
 * transaction is committed (sr_index_buffer_rotate). */
int sr_index_buffer_flush(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                          struct sr_index_buffer *after, struct sr_err *err);
/* How many entries are not yet in the index. */
size_t sr_index_buffer_count(const struct sr_index_buffer *index_buffer);
/* Collect the headers of @memtable, whose records have been committed. */
void sr_index_buffer_fill(struct sr_store *store, const struct sr_memtable *memtable);
/* Take over @after, as its transaction is committed. If `flushing` is written completely, let it
 * go. Then `filling` takes its place if it is full, or if @force is set. The caller holds the
 * mutex, and store->durable must be up to date. Returns the table that was let go, for
 * sr_memtable_unref. */
struct sr_memtable *sr_index_buffer_rotate(struct sr_store *store,
                                           const struct sr_index_buffer *after, bool force);

#endif
