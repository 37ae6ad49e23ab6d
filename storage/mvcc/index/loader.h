/* SPDX-License-Identifier: Apache-2.0
 *
 * Fills the table `entries` in bulk. The rows of all records pass through a sorter, and are then
 * appended, which writes each page once. In the order of their records, nearly every row would
 * rewrite another page.
 *
 *    clear ──► sort each record ──► sr_sorter_finish ──► step ...
 *
 * The store must have no unflushed changes, and no other thread may use it during a clear or a
 * step. After an error or a conflict, its entries and their counts are invalid until the next
 * clear.
 */
#ifndef SR_STORAGE_MVCC_INDEX_LOADER_H
#define SR_STORAGE_MVCC_INDEX_LOADER_H

#include "storage/mvcc/index/entries.h"
#include "storage/sort/sorter.h"

/* Deletes all entries and lists. The time of the first erasure stays, since the pages do. */
int sr_entries_clear(struct sr_store *store, struct sr_err *err);

/* Adds the rows of the record @key to @input of @rows. @list is as for sr_entries_set. @claims has
 * the same form, and names the entries that no other record may have. Any thread. */
int sr_entries_sort_record(struct sr_sorter *rows, size_t input, struct sr_bytes key,
                           struct sr_bytes list, struct sr_bytes claims, struct sr_err *err);

/* The items of one transaction. */
struct sr_entry_batch {
    struct sr_buf kept; /* those that are written, in the form of a block (block.h) */
    uint64_t items;     /* of the sorter, including those that are not written */
    size_t bytes;       /* about what those would take in the table */
};

/* Set the first four fields, and zero the rest. The pointers are borrowed. */
struct sr_entry_loader {
    struct sr_store *store;
    struct sr_sorter *rows; /* finished */
    bool uses_thread;       /* during a step, a second thread prepares the next one */
    /* The sr_index_bit of each index that has a conflict. The loader adds those with duplicates.
     * Unless this is 0, it writes nothing, and only looks for further duplicates. */
    uint64_t conflicting;
    uint64_t items_done;           /* the load is complete once this equals sr_sorter_count */
    struct sr_entry_batch current; /* of the last step */
    struct sr_entry_batch next;    /* without items: it is not prepared yet */
    struct sr_entry last;          /* the last entry that was read */
};
void sr_entry_loader_close(struct sr_entry_loader *loader);

/* Appends the next rows in one transaction, whose size is about that of the store's memtable.
 * SR_NO_SPACE: the disk is full, or below the store's reserve. */
int sr_entry_loader_step(struct sr_entry_loader *loader, struct sr_err *err);

#endif
