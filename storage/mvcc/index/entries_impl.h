/* SPDX-License-Identifier: Apache-2.0
 *
 * Shares the format of the table `entries` between entries.c, which implements it, and loader.c.
 */
#ifndef SR_STORAGE_MVCC_INDEX_ENTRIES_IMPL_H
#define SR_STORAGE_MVCC_INDEX_ENTRIES_IMPL_H

#include "storage/mvcc/index/entries.h"
#include "storage/mvcc/lmdb/record.h"

/* Fills the empty @out with the name of the list of the record @key, and returns that. */
struct sr_bytes sr_entries_list_name(struct sr_bytes key, struct sr_buf *out);
/* Returns LMDB's key for the row @name, which points into @row. Any thread. */
MDB_val sr_entries_encrypt_name(const struct sr_lmdb *lmdb, struct sr_bytes name,
                                struct sr_idx_key *row);
/* Encrypts @value, and writes it through @cursor under LMDB's key @row, which must follow all that
 * the table has. @scratch gets only ciphertext. */
int sr_entries_append(struct sr_lmdb *lmdb, MDB_cursor *cursor, struct sr_bytes row,
                      struct sr_bytes value, struct sr_buf *scratch, struct sr_err *err);
/* Adds the marks in @set, the value of a new list, to the counts of @store. */
void sr_entries_count_marks(struct sr_store *store, struct sr_bytes set);
/* Stores the current counts of @store, which has no unflushed changes. */
int sr_entries_write_counts(struct sr_store *store, MDB_txn *txn, struct sr_err *err);

#endif
