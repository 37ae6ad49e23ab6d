/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the index of the audit log (storage/audit/index.h). Each node derives it from the blocks
 * that it flushes, so it is in no snapshot or backup.
 *
 *    audit_index    the page's last entry u64, part u32 -> encrypted header (part 0) or chunk
 *
 * The audit log is a hash chain of blocks of numbered entries. The index lets a search read only
 * the blocks that may match. It consists of immutable pages, each for about a megabyte of
 * blocks, because one tree would dirty a random LMDB page for each entry. Blocks after the last
 * complete page are scanned. A page is stored in chunks, so that a search reads only those that
 * it needs.
 */
#ifndef SR_STORAGE_MVCC_AUDIT_AUDIT_INDEX_H
#define SR_STORAGE_MVCC_AUDIT_AUDIT_INDEX_H

#include "storage/audit/index.h"
#include "storage/mvcc/audit/audit_table.h"

/* Flush thread: adds the pages that are complete, after sr_audit_write has written @memtable. That
 * call creates the table, and counts the bytes that make the next page due. Use the same @txn, so
 * that no page is committed without its blocks, and abort it after an error. */
int sr_audit_index_write(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_memtable *memtable,
                         struct sr_err *err);

/* Authenticates a row, and replaces @plain with its content. SR_CORRUPT. The scrub needs this,
 * because a search does not report a corrupt page, and scans its blocks instead. */
int sr_audit_index_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_bytes key,
                           struct sr_bytes value, struct sr_buf *plain, struct sr_err *err);

/* Packs into @out the blocks after entry *@after that may match any of @filters, or all blocks if
 * there are no filters. The search ends with the block of entry @until (0: the newest entry). One
 * call does bounded work, so that it does not block its thread. It advances *@after, and the caller
 * repeats it with an empty @out until the end.
 *
 * The reader must still filter the entries, because only whole blocks can be verified, and the
 * index may select too many. The result also has the first and the last block, which show what was
 * searched, and the blocks that show what the log has not recorded. Each later block comes with the
 * preceding entry's block, whose hash verifies it.
 *
 * SR_REJECTED: the entries are pruned. SR_LIMIT: retry with a new view. SR_CORRUPT: the log is
 * corrupt. After an error, *@after is unchanged, and @out may have a partial result. */
int sr_audit_search(struct sr_view *view, struct sr_audit_filters filters, uint64_t *after,
                    uint64_t until, struct sr_buf *out, struct sr_err *err);

/* The same toward the newest entry, but with so few entries that an event loop can decode them. */
int sr_audit_search_step(struct sr_view *view, struct sr_audit_filters filters, uint64_t *after,
                         struct sr_buf *out, struct sr_err *err);

/* Packs into the empty @out the newest blocks up to that of entry *@until that may match @filters,
 * of which there must be at least one. Within @out, they are oldest first. *@until must not be
 * after the head, and becomes the newest entry that is left to search. The caller repeats this
 * until that is at or before the base. The work and the errors are those of sr_audit_search_step,
 * but the result has no additional blocks. */
int sr_audit_search_backward(struct sr_view *view, struct sr_audit_filters filters, uint64_t *until,
                             struct sr_buf *out, struct sr_err *err);

#endif
