/* SPDX-License-Identifier: Apache-2.0
 *
 * An index finds records by a field of their JSON values. Only its definition is replicated.
 * Each node derives the entries, so that indexed values are in no backup, where they would
 * outlive an erasure.
 *
 * This module stores the entries of all indexes (docs/formats/index-entries.md). An entry maps a
 * name to the key of a record. Each record has a *list* of its entries' names, so that they can be
 * removed without its value. Only the current state is stored, and only on this node.
 *
 * A memtable gets changed lists and new entries. An entry is stale if its record has a list in
 * memory that lacks it. The flush compares each list with the stored one, and deletes and writes
 * the entries that differ. Once it has deleted many, it only adds a tombstone for each replaced
 * list, which contains the successor. The entries that this lacks are stale too, and later flushes
 * delete them. Without that deferral, one range delete could dirty more pages than a small node has
 * memory.
 *
 * A function that returns a status fails only if the database cannot be read or written.
 */
#ifndef SR_STORAGE_MVCC_INDEX_ENTRIES_H
#define SR_STORAGE_MVCC_INDEX_ENTRIES_H

#include "storage/mvcc/lmdb/lmdb.h"
#include "storage/mvcc/memtable/memtable.h"

/* A name begins with the ID of its index, from 1 on, and one of these. The first two mark whether
 * the index has found all its fields in the record, so that the counts can be corrected when the
 * record changes. The hash in a shared entry keeps records with equal values apart. */
enum sr_entry_kind {
    SR_ENTRY_INDEXED, /* these two appear only in lists, and are counted */
    SR_ENTRY_SKIPPED,
    SR_ENTRY_UNIQUE, /* followed by the indexed value, so two records would collide */
    SR_ENTRY_SHARED, /* followed by the value and the hash of the record's key */
    SR_ENTRY_SCOPED, /* followed by the hash of a key prefix, for lookups below it */
    /* Like a shared entry, of a unique index whose build has failed and is listing the duplicates.
     * It has a kind of its own, because only some members have the build's earlier entries. */
    SR_ENTRY_CANDIDATE,
};

#define SR_ENTRY_HASH_BYTES 16

/* Returns the bit of the index @id in a set of indexes. */
static inline uint64_t sr_index_bit(unsigned id)
{
    _Static_assert(SR_INDEXES_MAX <= 64, "each index has a bit");
    return UINT64_C(1) << (id - 1);
}

struct sr_entry {
    struct sr_buf name; /* empty: there is no such entry */
    struct sr_buf key;
    bool is_stale; /* its record no longer has it; the caller must skip it */
};
void sr_entry_close(struct sr_entry *entry); /* wipes it */

/* Reads the next name of a list, in which each is preceded by its size u8. False at the end. A
 * malformed list aborts the node, because lists are built locally and are authenticated when they
 * are read. */
bool sr_entry_list_next(struct sr_reader *list, struct sr_bytes *ret_name);
/* Appends the first SR_ENTRY_HASH_BYTES of the SHA-256 of @data. A hash stands in for a key or a
 * long value, because the size of a name must fit into one byte. */
void sr_entry_append_hash(struct sr_buf *out, struct sr_bytes data);

/* ---- Any thread ---- */

/* Finds the first entry at or after @name, or with @is_before the last one before it. @name has 1
 * to 256 bytes. The result may be of another index, or a list or tombstone, because all share one
 * table; the caller ignores those. @ret is zeroed or reused. A descending lookup needs @is_before.
 * If there is no such item, the status is SR_OK and the name is empty. A stale entry is returned
 * instead of skipped, so one call takes bounded work however many deletions are deferred. */
int sr_entries_seek(struct sr_view *view, struct sr_bytes name, bool is_before,
                    struct sr_entry *ret, struct sr_err *err);
/* Fills the empty @ret with the list of the record @key. A record can match a lookup with several
 * values. The lookup uses the list to return it only at the first one. */
int sr_entries_list(struct sr_view *view, struct sr_bytes key, struct sr_buf *ret,
                    struct sr_err *err);
/* How many lists mark the index @id as INDEXED or SKIPPED, including unpublished ones. The listing
 * of indexes reports these, which shows an operator how many records an index cannot find. */
uint64_t sr_entries_count(const struct sr_store *store, unsigned id, enum sr_entry_kind kind);
/* The time of the first erasure whose entries may remain in the pages of this database; 0: none.
 * Entries are encrypted with the node's data key and not with their subject's, so only a
 * rotation of the data key removes those remains. This time schedules it. */
uint64_t sr_entries_erased_ms(const struct sr_store *store);

/* ---- Apply thread ---- */

/* Replaces the list of the record @key. By the end of the command, no two lists may share an entry.
 * An entry has only one record's key, so the other record could not be found. Adds the database
 * bytes that this frees to *@freed_bytes, so that the client's share of the database can be
 * refunded. An empty @list removes all entries of the record. */
int sr_entries_set(struct sr_view *writer, struct sr_bytes key, struct sr_bytes list,
                   size_t *freed_bytes, struct sr_err *err);
/* Records the erasure of @subject, whose records are deleted, for sr_entries_erased_ms. An earlier
 * time is kept, or repeated erasures could postpone the rotation forever. A database that never had
 * entries needs no rotation, and records nothing. */
void sr_entries_note_erasure(struct sr_store *store, struct sr_bytes subject, uint64_t wall_ms);

/* ---- Flush thread, or while the store opens ---- */

/* Loads the counts and the time of the first erasure. */
int sr_entries_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
/* Writes the changes of @memtable, and continues deferred deletions. If @memtable is NULL, it
 * does only the latter, which lets an idle store finish them. */
int sr_entries_write(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                     struct sr_err *err);

#endif
