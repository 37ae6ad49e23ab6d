/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the entries of all indexes (docs/formats/index-entries.md). An entry maps a name to the
 * key of a record. Each record has a *list* of its entries' names, so that they can be removed
 * without its value. Only the current state is stored, and only on this node.
 *
 * A memtable gets changed lists and new entries. An entry is stale if a list in memory lacks it.
 * The flush compares each list with the stored one, and deletes and writes the entries that differ.
 * Once it has deleted many, it only adds a tombstone for each replaced list, which contains the
 * successor. The entries that this lacks are stale too, and later flushes delete them.
 *
 * A function that returns a status fails only if the store fails.
 */
#ifndef SR_STORAGE_MVCC_INDEX_ENTRIES_H
#define SR_STORAGE_MVCC_INDEX_ENTRIES_H

#include "storage/mvcc/lmdb/lmdb.h"
#include "storage/mvcc/memtable/memtable.h"

/* A name begins with the ID of its index, from 1 on, and one of these. */
enum sr_entry_kind {
    SR_ENTRY_INDEXED, /* these two appear only in lists, and are counted */
    SR_ENTRY_SKIPPED,
    SR_ENTRY_UNIQUE,
    SR_ENTRY_SHARED,
    SR_ENTRY_SCOPED,
};

#define SR_ENTRY_HASH_BYTES 16

struct sr_entry {
    struct sr_buf name; /* empty: there is no such entry */
    struct sr_buf key;
    bool is_stale;
};
void sr_entry_close(struct sr_entry *entry); /* wipes it */

/* Reads the next name of a list, in which each is preceded by its size u8. False at the end. */
bool sr_entry_list_next(struct sr_reader *list, struct sr_bytes *ret_name);
bool sr_entry_list_has(struct sr_bytes list, struct sr_bytes name);
/* Appends the first SR_ENTRY_HASH_BYTES of the SHA-256 of @data. */
void sr_entry_append_hash(struct sr_buf *out, struct sr_bytes data);

/* ---- Any thread ---- */

/* Finds the first entry at or after @name, or with @is_before the last one before it. @name has 1
 * to 256 bytes. The caller ignores a result of another index. @ret is zeroed or reused. */
int sr_entries_seek(struct sr_view *view, struct sr_bytes name, bool is_before,
                    struct sr_entry *ret, struct sr_err *err);
/* Fills the empty @ret with the list of the record @key. */
int sr_entries_list(struct sr_view *view, struct sr_bytes key, struct sr_buf *ret,
                    struct sr_err *err);
/* How many lists mark the index @id as INDEXED or SKIPPED, including unpublished ones. */
uint64_t sr_entries_count(const struct sr_store *store, unsigned id, enum sr_entry_kind kind);
/* The time of the first erasure whose entries may remain in the pages of this database; 0: none. */
uint64_t sr_entries_erased_ms(const struct sr_store *store);
/* Authenticates a row of the table, and sets @ret to its value. SR_CORRUPT. */
int sr_entries_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_bytes row,
                       struct sr_bytes encrypted, struct sr_buf *ret, struct sr_err *err);

/* ---- Apply thread ---- */

/* Replaces the list of the record @key. By the end of the command, no two lists may share an entry.
 * Adds the database bytes that this frees to *@freed_bytes. */
int sr_entries_set(struct sr_view *writer, struct sr_bytes key, struct sr_bytes list,
                   size_t *freed_bytes, struct sr_err *err);
/* Records the erasure of @subject, whose records are deleted, for sr_entries_erased_ms. */
void sr_entries_note_erasure(struct sr_store *store, struct sr_bytes subject, uint64_t wall_ms);

/* ---- Flush thread, or while the store opens ---- */

int sr_entries_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
/* @memtable may be NULL. */
int sr_entries_write(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                     struct sr_err *err);

#endif
