/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the row of a version to the index, for the index buffer and for a bulk load.
 */
#ifndef SR_STORAGE_MVCC_LMDB_INDEX_ROW_H
#define SR_STORAGE_MVCC_LMDB_INDEX_ROW_H

#include "storage/mvcc/lmdb/record.h"

/* Flush thread: writes the header of @version, and any missing links of @key, through @cursor on
 * the index. @flags are those of mdb_cursor_put, and SR_CORRUPT means that the row violates them.
 * @scratch gets no plaintext. After an error, the caller aborts the transaction. */
int sr_index_row_put(struct sr_lmdb *lmdb, MDB_cursor *cursor, struct sr_bytes key,
                     const struct sr_version *version, unsigned flags, struct sr_buf *scratch,
                     struct sr_err *err);

#endif
