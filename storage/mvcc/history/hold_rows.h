/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the set of legal holds from their control rows (decision 0207).
 *
 * The policy record has the number and the digest of the holds, and is flushed in one transaction
 * with their rows. So a store that has lost a row does not open, instead of compacting or erasing
 * what the hold had protected.
 *
 * A list here need not be merged. Of the rows with one ID, the last counts, as in the table.
 */
#ifndef SR_STORAGE_MVCC_HISTORY_HOLD_ROWS_H
#define SR_STORAGE_MVCC_HISTORY_HOLD_ROWS_H

#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/history/hold_set.h"

/* Appends the rows of holds in @list to @out, with their tombstones. Stops at a malformed row. */
void sr_hold_rows_select(struct sr_bytes list, struct sr_buf *out);
/* Sets the empty @ret to the holds of @list, which has no malformed row. The caller releases it,
 * also after a failure. SR_CORRUPT: a value is invalid. */
int sr_hold_set_of_rows(struct sr_bytes list, struct sr_hold_set **ret, struct sr_err *err);

/* ---- For a store without threads, and without a frozen memtable ---- */

/* Sets the empty @out to the current row of each hold, flushed or not. Fails as sr_control_read. */
int sr_hold_rows_read(struct sr_store *store, struct sr_buf *out, struct sr_err *err);
/* Gives the policy record, which was just loaded or imported, its holds. SR_CORRUPT: the rows do
 * not match it. Also fails as sr_control_read. */
int sr_holds_load(struct sr_store *store, struct sr_err *err);

#endif
