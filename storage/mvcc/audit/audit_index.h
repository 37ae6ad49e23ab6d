/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the index of the audit log (storage/audit/index.h). Each node derives it from the blocks
 * that it flushes, so it is in no snapshot or backup.
 *
 *    audit_index    the page's last entry u64, part u32 -> encrypted header (part 0) or chunk
 */
#ifndef SR_STORAGE_MVCC_AUDIT_AUDIT_INDEX_H
#define SR_STORAGE_MVCC_AUDIT_AUDIT_INDEX_H

#include "storage/audit/index.h"
#include "storage/mvcc/audit/audit_table.h"

/* Flush thread: adds the pages that are complete, after sr_audit_write has written @memtable. */
int sr_audit_index_write(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_memtable *memtable,
                         struct sr_err *err);

/* Authenticates a row, and replaces @plain with its content. SR_CORRUPT. */
int sr_audit_index_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_bytes key,
                           struct sr_bytes value, struct sr_buf *plain, struct sr_err *err);

/* Like sr_audit_read, but ends with the block of entry @until at the latest (0: the head), and
 * omits blocks that cannot match @filters, if there are any. It keeps the first and the last block,
 * those of sr_audit_page_select_coverage, and the one before each of these or a match. The work of
 * one call is bounded. */
int sr_audit_search(struct sr_view *view, struct sr_audit_filters filters, uint64_t *after,
                    uint64_t until, struct sr_buf *out, struct sr_err *err);

#endif
