/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the blocks of the audit log. They are buffered in the memtable until a flush appends them.
 *
 *    audit          number of the block's last entry u64 -> encrypted block
 *    meta "audit"   base and head of the chain, encrypted; absent if the log is empty
 */
#ifndef SR_STORAGE_MVCC_AUDIT_AUDIT_TABLE_H
#define SR_STORAGE_MVCC_AUDIT_AUDIT_TABLE_H

#include "storage/audit/block.h"
#include "storage/mvcc/lmdb/lmdb.h"
#include "storage/mvcc/memtable/memtable.h"
#include "storage/mvcc/view.h"

/* Apply thread: appends a copy of @block, which must follow the current head. */
void sr_audit_append(struct sr_store *store, const struct sr_audit_block *block);

/* Flush thread: write the blocks of @memtable. With @may_remove, delete those that are pruned. */
int sr_audit_write(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                   bool may_remove, struct sr_err *err);

/* lmdb.c: open the table; @flags is MDB_CREATE or 0. */
int sr_audit_table_open(struct sr_lmdb *lmdb, MDB_txn *txn, unsigned flags, struct sr_err *err);

/* Loads the span of entries stored in @txn; zeros if there are none. */
int sr_audit_span_load(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_audit_span *ret,
                       struct sr_err *err);

/* Any thread: the entries that new views see. */
struct sr_audit_span sr_store_audit_span(struct sr_store *store);

/* Reads blocks and verifies that each follows the previous one. Must not outlive its view. */
struct sr_audit_cursor {
    struct sr_audit_span span; /* the expected entries */
    struct sr_audit_link at;   /* the next block follows this */
    struct sr_decryptor *decryptor;
    MDB_txn *txn;
    bool has_table;
    const struct sr_audit_row *rows[2]; /* the first of the active and of the frozen memtable */
    const struct sr_audit_row *last;    /* last memtable row read */
    struct sr_buf plain;
};

/* A cursor at the base of @span. NULL: all that @view sees. */
struct sr_audit_cursor sr_audit_cursor_of(struct sr_view *view, const struct sr_audit_span *span);
void sr_audit_cursor_close(struct sr_audit_cursor *cursor);

/* Moves to the last block boundary at or before entry @after, which may be any number. SR_REJECTED:
 * already pruned. SR_LIMIT: retry with a new view. SR_CORRUPT includes the position; the caller
 * must fail the store. */
int sr_audit_seek(struct sr_audit_cursor *cursor, uint64_t after, struct sr_err *err);

/* Read the next block, which is valid until the next call. The cursor must be before the head.
 * Fails as above. */
int sr_audit_next(struct sr_audit_cursor *cursor, struct sr_audit_block *ret, struct sr_err *err);

/* Seek to *@after, and pack blocks until @out has 256 KiB or the head is reached. *@after becomes
 * the last entry in them. @span and errors as above. */
int sr_audit_read(struct sr_view *view, const struct sr_audit_span *span, uint64_t *after,
                  struct sr_buf *out, struct sr_err *err);

#endif
