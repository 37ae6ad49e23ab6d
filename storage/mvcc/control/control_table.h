/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the control rows (rows.h) in the table `control`.
 *
 * A control row is one fact, such as a user, a legal hold, or an erasure, that must not roll
 * back when a new cluster takes over from an old backup or disk. Its stamp orders its changes.
 * The key is hashed with a secret so that the disk cannot confirm a guessed name. The revision
 * is unencrypted, so that an incremental backup can skip old rows without decrypting them.
 *
 *    key    a keyed hash of the row's ID, 16 bytes; the first byte is 255 for a legal hold,
 *           254 for an open request for an erasure, and 253 for a closed one
 *    value  the row's revision u64; the packed row, encrypted and bound to the key and that
 *           revision
 *
 * Ordinary commands read only the rows of one subject, which they look up by their IDs. So
 * the table needs no copy in memory, however many erasures and dates it has. Its other readers are
 * snapshots, backups, and takeovers. The legal holds are also read when the store opens
 * (storage/mvcc/history/hold_rows.h).
 *
 * Rows are no part of the state hash. They are a function of the log and of state that is hashed.
 */
#ifndef SR_STORAGE_MVCC_CONTROL_CONTROL_TABLE_H
#define SR_STORAGE_MVCC_CONTROL_CONTROL_TABLE_H

#include "storage/mvcc/control/rows.h"
#include "storage/mvcc/store_internal.h"

/* Apply thread: replaces the row with the ID of @row by a copy of it, whatever their stamps. A
 * caller that merges rows must select the newer ones first (sr_control_newer), because this
 * function does not read the table. To delete a fact, put a row with an empty value. Without that
 * row, a merge with an older source would bring the fact back. */
void sr_control_put(struct sr_store *store, const struct sr_control_row *row);
/* Apply thread: counts the current entry as a change of a row. For other state that has no
 * revision, and must be backed up as promptly. */
void sr_control_note_change(struct sr_store *store);
/* Apply thread: puts each row that @reader has left. SR_CORRUPT: one is malformed. The import of a
 * snapshot and the restore of an incremental backup store their rows this way. The rows before a
 * malformed one stay, so the store must not be used after an error. */
int sr_control_put_list(struct sr_store *store, struct sr_reader *reader, struct sr_err *err);

/* Any thread: sets the empty @out to the merged list of the flushed rows that @view sees, except
 * those with a revision before @since. Rows at @since are included, because a row can change
 * without a new revision. The memtable is not searched, so flush first to get the latest rows. The
 * list is sorted by ID, because the order of the keys differs between members. The caller wipes it,
 * even after an error, because it has password hashes. An error means that the table is corrupt or
 * unreadable; this function does not fail the store. */
int sr_control_read(struct sr_view *view, int64_t since, struct sr_buf *out, struct sr_err *err);
/* The same for all rows but the retain-until dates, of which each subject can have one. */
int sr_control_read_without_dates(struct sr_view *view, struct sr_buf *out, struct sr_err *err);
/* Like sr_control_read, but passes each packed row to @visit, and keeps only their IDs in memory.
 */
int sr_control_each(struct sr_view *view, int64_t since,
                    void (*visit)(void *arg, struct sr_bytes row), void *arg, struct sr_err *err);

/* Any thread: sets the empty @out to the packed row with @id, or leaves it empty if there
 * is none. Its kind must be one that can be looked up (rows.h). It finds unflushed rows too, and in
 * a reader's view also those that were applied after the view was opened. An error fails the store.
 */
int sr_control_get(struct sr_view *view, const uint8_t id[SR_CONTROL_ID_BYTES], struct sr_buf *out,
                   struct sr_err *err);

/* Any thread: sets the empty @ids to the IDs of the next closed requests for erasures, at most
 * @count_max > 0, including unflushed ones. Their order is that of this database's keys.
 * @position is empty at first, and again after the last page. SR_INVALID: it is from another node,
 * or from before a rotation of the data key. Any other error fails the store. */
int sr_control_list_closed(struct sr_view *view, size_t count_max, struct sr_buf *position,
                           struct sr_buf *ids, struct sr_err *err);

/* Any thread: returns the index of the last published log entry that has changed a row. A change
 * is witnessed once every witness has reached that index (node/backup/witnesses.h). A witness is
 * a backup target or a region of standbys, from which a takeover could get the change. */
uint64_t sr_store_control_index(const struct sr_store *store);

/* ---- For the store ---- */

/* Flush thread: writes the rows of @memtable, and its sr_control_head. The head has the log index
 * of the last change and the highest revision of any row, so that a backup can notice a change
 * without reading the table. */
int sr_control_write(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                     struct sr_err *err);
/* Appends the rows of all legal holds to @out, and a few others. Fails as sr_control_read. The
 * others are those whose hash happens to start with 255. The common first byte spares startup from
 * decrypting all other rows, of which there is one for each erasure. */
int sr_control_read_holds(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_buf *out,
                          struct sr_err *err);
/* Fills the index of open requests of a store that is being opened. Fails as sr_control_read. */
int sr_control_load_open_requests(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
/* Appends the packed row that the table has as @key and @value to @out. SR_CORRUPT. The scrub uses
 * this to authenticate the rows, since ordinary commands would never notice a corrupt one. */
int sr_control_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_bytes key,
                       struct sr_bytes value, struct sr_buf *out, struct sr_err *err);
/* Reads what sr_control_write has written of the head. The head is not written until it first
 * changes. Until then, this succeeds and leaves @ret unchanged, so the caller must initialize
 * it. */
int sr_control_head_load(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_control_head *ret,
                         struct sr_err *err);

#endif
