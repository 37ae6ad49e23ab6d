/* SPDX-License-Identifier: Apache-2.0
 *
 * Shares the names and values of the items in the table `entries` between the files that read them
 * (entries.c) and write them (entries_flush.c, loader.c). entries.c explains the kinds of items.
 */
#ifndef SR_STORAGE_MVCC_INDEX_ENTRIES_IMPL_H
#define SR_STORAGE_MVCC_INDEX_ENTRIES_IMPL_H

#include "storage/mvcc/index/entries.h"
#include "storage/mvcc/index/name_set.h"

/* The first byte of a list's name. That of an entry's name is the ID of its index. */
#define SR_LIST_GROUP 0
/* The first byte of a tombstone's name. It is above every index ID, so tombstones sort last, and
 * one seek finds the deferred work. */
#define SR_TOMBSTONE_GROUP 254

/* Fills the empty @out with the name of the list of the record @key, and returns that. */
struct sr_bytes sr_entries_list_name(struct sr_bytes key, struct sr_buf *out);
/* The same for the tombstone of the list @list_name. */
struct sr_bytes sr_entries_tombstone_name(struct sr_bytes list_name, struct sr_buf *out);
/* Returns the list in the value @tombstone, from which it borrows. Either may be empty. */
struct sr_bytes sr_entries_successor(struct sr_bytes tombstone);

/* Whether @name, of a list, is a mark. Those are only counted, and have no entry. */
static inline bool sr_entry_is_mark(struct sr_bytes name)
{
    return name.data[1] <= SR_ENTRY_SKIPPED;
}

/* Reads the next name of @list that the set @other lacks. False at the end. */
static inline bool sr_entry_list_next_missing(struct sr_reader *list, struct sr_bytes other,
                                              struct sr_bytes *ret_name)
{
    while (sr_entry_list_next(list, ret_name)) {
        if (!sr_name_set_has(other, *ret_name)) {
            return true;
        }
    }
    return false;
}

/* Adds the marks in @set, the value of a new list, to the counts of @store. */
void sr_entries_count_marks(struct sr_store *store, struct sr_bytes set);
/* Stores the current counts of @store, which has no unflushed changes. */
int sr_entries_write_counts(struct sr_store *store, MDB_txn *txn, struct sr_err *err);

#endif
