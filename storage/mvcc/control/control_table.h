/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the control rows (rows.h) in the table `control`.
 *
 *    key    a keyed hash of the row's ID, 16 bytes; for a legal hold, the first byte is 255
 *    value  the row's revision u64; the packed row, encrypted and bound to the key and that
 * revision
 *
 * Apply only writes rows, and never reads one. So the table needs no copy in memory, however many
 * erasures it has. Its readers are snapshots, backups, and takeovers. The legal holds are also read
 * when the store opens (storage/mvcc/history/hold_rows.h).
 *
 * Rows are no part of the state hash. They are a function of the log and of state that is hashed.
 */
#ifndef SR_STORAGE_MVCC_CONTROL_CONTROL_TABLE_H
#define SR_STORAGE_MVCC_CONTROL_CONTROL_TABLE_H

#include "storage/mvcc/control/rows.h"
#include "storage/mvcc/store_internal.h"

/* Apply thread: replaces the row with the ID of @row by a copy of it, whatever their stamps. */
void sr_control_put(struct sr_store *store, const struct sr_control_row *row);
/* Apply thread: counts the current entry as a change of a row. For other state that has no
 * revision, and must be backed up as promptly. */
void sr_control_note_change(struct sr_store *store);
/* Apply thread: puts each row that @reader has left. SR_CORRUPT: one is malformed. */
int sr_control_put_list(struct sr_store *store, struct sr_reader *reader, struct sr_err *err);

/* Any thread: sets the empty @out to the merged list of the flushed rows that @view sees, except
 * those with a revision before @since. The caller wipes it, because it has password hashes. An
 * error means that the store has failed. */
int sr_control_read(struct sr_view *view, int64_t since, struct sr_buf *out, struct sr_err *err);

/* Any thread: returns the index of the last published log entry that has changed a row. A change is
 * witnessed once every witness has reached that index (node/backup/witnesses.h). */
uint64_t sr_store_control_index(const struct sr_store *store);

/* ---- For the store ---- */

/* Flush thread: writes the rows of @memtable, and its sr_control_head. */
int sr_control_write(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                     struct sr_err *err);
/* Appends the rows of all legal holds to @out, and a few others. Fails as sr_control_read. */
int sr_control_read_holds(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_buf *out,
                          struct sr_err *err);
/* Appends the packed row that the table has as @key and @value to @out. SR_CORRUPT. */
int sr_control_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_bytes key,
                       struct sr_bytes value, struct sr_buf *out, struct sr_err *err);
/* Reads what sr_control_write has written of the head. @ret stays unchanged if there is nothing. */
int sr_control_head_load(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_control_head *ret,
                         struct sr_err *err);

#endif
