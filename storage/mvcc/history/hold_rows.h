/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the set of legal holds from their control rows (decision 0207).
 *
 * A legal hold blocks the erasure of a person's records and the removal of their history. Its
 * only copy on disk is its control row, which snapshots and backups carry. Rows are found by a
 * hash, but compaction needs the holds that cover a key, so they are also indexed in memory. A
 * row with an empty value, a tombstone, is a released hold.
 *
 * The policy record has the number and the digest of the holds, and is flushed in one transaction
 * with their rows. So a store that has lost a row does not open, instead of compacting or erasing
 * what the hold had protected.
 *
 * A list is a sequence of packed control rows. It may have several rows with one ID, so a caller
 * can append newer rows without merging them. The last one counts, as it would in the table.
 */
#ifndef SR_STORAGE_MVCC_HISTORY_HOLD_ROWS_H
#define SR_STORAGE_MVCC_HISTORY_HOLD_ROWS_H

#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/history/hold_set.h"

/* Appends the rows of holds in @list to @out, with their tombstones. Stops at a malformed row. The
 * tombstones are needed to cancel earlier rows. A restore collects them from each backup this way,
 * without keeping all other rows in memory. */
void sr_hold_rows_select(struct sr_bytes list, struct sr_buf *out);
/* Sets the empty @ret to the holds of @list, which has no malformed row. The caller releases it,
 * also after a failure. SR_CORRUPT: a value is invalid. Snapshots and restores use this for the
 * holds as of their own point, which can differ from the store's current ones. */
int sr_hold_set_of_rows(struct sr_bytes list, struct sr_hold_set **ret, struct sr_err *err);

/* ---- For a store without threads, and without a frozen memtable ---- */

/* Sets the empty @out to the current row of each hold, flushed or not. Fails as sr_control_read. It
 * reads only LMDB and the active memtable, with the flush thread's decryptor, which explains the
 * restriction above. A restore needs the rows instead of the set, because it rewrites them and must
 * keep their stamps, which date the holds for a merge with another cluster's. The rows name
 * persons, so the caller wipes @out. */
int sr_hold_rows_read(struct sr_store *store, struct sr_buf *out, struct sr_err *err);
/* Gives the policy record, which was just loaded or imported, its holds. SR_CORRUPT: the rows do
 * not match it. Also fails as sr_control_read. This modifies the record, so it must precede any
 * use by another thread. */
int sr_holds_load(struct sr_store *store, struct sr_err *err);

#endif
