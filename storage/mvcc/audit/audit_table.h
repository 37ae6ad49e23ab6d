/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the blocks of the audit log. They are buffered in the memtable until a flush appends them.
 *
 *    audit          number of the block's last entry u64 -> encrypted block
 *    meta "audit"   base and head of the chain, encrypted; absent if the log is empty
 *
 * The audit log records which caller did what. Its entries are numbered and grouped into blocks,
 * which form a hash chain. A span is the part that the store has: the entries after its base, up
 * to which the log is pruned, through its head. Both ends are stored with their hashes, because
 * the chain alone would not reveal blocks that were cut off. With the last entry as the key, one
 * seek finds the block of any entry.
 */
#ifndef SR_STORAGE_MVCC_AUDIT_AUDIT_TABLE_H
#define SR_STORAGE_MVCC_AUDIT_AUDIT_TABLE_H

#include "storage/audit/block.h"
#include "storage/mvcc/lmdb/lmdb.h"
#include "storage/mvcc/memtable/memtable.h"
#include "storage/mvcc/view.h"

/* Apply thread: appends a copy of @block, which must follow the current head. The block is flushed
 * in one transaction with the other changes of its log entry, so a crash cannot separate them. */
void sr_audit_append(struct sr_store *store, const struct sr_audit_block *block);

/* Flush thread: writes the blocks and the span of @memtable. With @may_remove, deletes the pruned
 * blocks and their index pages. @may_remove is false while a snapshot or backup may still need
 * them. A later flush then deletes them, and readers ignore them meanwhile because they are before
 * the base. */
int sr_audit_write(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                   bool may_remove, struct sr_err *err);

/* Opens the tables of the blocks and of their index. The first flush with a block passes MDB_CREATE
 * as @flags. Startup passes 0, so that a removed table is an error instead of an empty log. This is
 * implemented in lmdb.c. */
int sr_audit_table_open(struct sr_lmdb *lmdb, MDB_txn *txn, unsigned flags, struct sr_err *err);

/* Loads the span of entries stored in @txn; zeros if there are none. Startup and incremental
 * backups need what is flushed, which can be less than sr_store_audit_span returns. */
int sr_audit_span_load(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_audit_span *ret,
                       struct sr_err *err);

/* Any thread: the entries that new views see. The backup jobs use this to learn, without opening a
 * view, whether the log has grown or was pruned. */
struct sr_audit_span sr_store_audit_span(struct sr_store *store);

/* Reads blocks and verifies that each follows the previous one. It borrows the transaction and the
 * memtables of its view, and must not outlive it. It needs both, because the newest blocks are not
 * flushed yet. */
struct sr_audit_cursor {
    struct sr_audit_span span; /* the expected entries */
    struct sr_audit_link at;   /* the next block follows this */
    struct sr_decryptor *decryptor;
    MDB_txn *txn;
    bool has_table; /* txn can use the table, which the first flushed block creates */
    const struct sr_audit_row *rows[2]; /* the first of the active and of the frozen memtable */
    const struct sr_audit_row *last;    /* last memtable row read, where the next search starts */
    /* The last block that was decrypted from LMDB. A returned block can borrow from it. */
    struct sr_buf plain;
};

/* A cursor at the base of @span. NULL: all that @view sees. A snapshot passes the span that it
 * began with, so that all its views read the same entries. */
struct sr_audit_cursor sr_audit_cursor_of(struct sr_view *view, const struct sr_audit_span *span);
/* Wipes the decrypted block, whose entries name users and keys. */
void sr_audit_cursor_close(struct sr_audit_cursor *cursor);

/* Moves to the last block boundary at or before entry @after, which may be any number. SR_REJECTED:
 * already pruned. SR_LIMIT: the view predates the table; retry with a new one. SR_CORRUPT includes
 * the position; the caller must fail the store. Only whole blocks can be verified, so a cursor
 * never stops inside one. After an error, its position is undefined. */
int sr_audit_seek(struct sr_audit_cursor *cursor, uint64_t after, struct sr_err *err);

/* Reads the next block, which is valid until the next call. The cursor must be before the head.
 * Fails as above. */
int sr_audit_next(struct sr_audit_cursor *cursor, struct sr_audit_block *ret, struct sr_err *err);

/* Seeks to *@after, and packs blocks until @out has 256 KiB or the head is reached. *@after becomes
 * the last entry in them. @span and errors as above. The size is fixed, because all nodes must
 * split a snapshot at the same positions. */
int sr_audit_read(struct sr_view *view, const struct sr_audit_span *span, uint64_t *after,
                  struct sr_buf *out, struct sr_err *err);

#endif
