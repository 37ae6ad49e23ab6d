/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes and reads audit blocks. Authenticated encryption binds each block to its position, and the
 * hash chain reveals missing blocks.
 *
 * A block has consecutive numbered entries of the audit log. The apply thread appends it to a
 * list in the memtable, and the flush writes it to LMDB. Its key is the number of its last
 * entry, so one seek finds the block of any entry.
 *
 * The span is stored in the same transaction. It has the number and hash of the base, up to
 * which the log is pruned, and of the head. Without it, a log whose end was cut off would still
 * be a valid chain.
 */
#include "storage/mvcc/audit/audit_table.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "storage/mvcc/lmdb/lmdb_format.h"
#include "storage/mvcc/memtable/memtable.h"
#include "storage/mvcc/store_internal.h"

#define NAME "audit"

/* How much one call of sr_audit_read returns. It is a constant, because all nodes must split the
 * chunks of a snapshot at the same positions. */
#define READ_BYTES ((size_t)256 * 1024)

struct sr_audit_row {
    _Atomic(struct sr_audit_row *) next;
    struct sr_audit_block block;
    uint8_t bytes[];
};

/* ---- Writing ---- */

void sr_audit_append(struct sr_store *store, const struct sr_audit_block *block)
{
    struct sr_memtable *active = store->active;
    size_t size = sizeof(struct sr_audit_row) + block->bytes.size;
    /* Entries name users and keys in plaintext, so they go into an arena that is wiped. It lasts as
     * long as the memtable, which lets a view borrow the rows. */
    struct sr_audit_row *row = sr_plain_alloc(&active->audit_arena, size);
    sr_check(block->first == store->apply.audit.head.number + 1);
    atomic_init(&row->next, NULL);
    row->block = *block;
    row->block.bytes.data = memcpy(row->bytes, block->bytes.data, block->bytes.size);
    /* Readers follow the list without a lock, so the row is linked only once it is complete. */
    atomic_store_explicit(active->audit_last == NULL ? &active->audit : &active->audit_last->next,
                          row, memory_order_release);
    active->audit_last = row;
    /* This counts toward the memtable's size limit, so that audit entries cause a flush even if no
     * record changes. */
    active->audit_bytes += size;
    store->apply.audit.head = block->end;
}

static int put_row(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_audit_block *block,
                   struct sr_buf *encrypted, struct sr_err *err)
{
    uint8_t number[8];
    sr_put_u64(number, block->end.number);
    sr_buf_clear(encrypted);
    SR_TRY(sr_value_encrypt(lmdb, txn, SR_DOMAIN_AUDIT, (struct sr_bytes){number, sizeof(number)},
                            block->bytes, encrypted, err));
    /* Numbers only grow. MDB_APPEND then fills the pages, and fails instead of replacing a
     * block. */
    int code = mdb_put(txn, lmdb->audit, &(MDB_val){sizeof(number), number},
                       &(MDB_val){encrypted->size, encrypted->data}, MDB_APPEND);
    return code == 0 ? SR_OK : sr_lmdb_failed(code, "write the audit log", err);
}

/* The keys of both blocks and index pages start with their last entry. A page that is only partly
 * pruned therefore stays. Each round seeks to the first row again, so as not to depend on where a
 * deletion leaves the cursor. */
static int remove_pruned(MDB_txn *txn, MDB_dbi table, uint64_t base, struct sr_err *err)
{
    MDB_cursor *cursor = NULL;
    MDB_val key;
    MDB_val value;
    int code = mdb_cursor_open(txn, table, &cursor);
    while (code == 0 && (code = mdb_cursor_get(cursor, &key, &value, MDB_FIRST)) == 0 &&
           key.mv_size >= 8 && sr_get_u64(key.mv_data) <= base) {
        code = mdb_cursor_del(cursor, 0);
    }
    mdb_cursor_close(cursor);
    return code == 0 || code == MDB_NOTFOUND ? SR_OK
                                             : sr_lmdb_failed(code, "prune the audit log", err);
}

int sr_audit_write(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                   bool may_remove, struct sr_err *err)
{
    const struct sr_audit_span *span = &memtable->state.audit;
    struct sr_lmdb *lmdb = &store->lmdb;
    SR_AUTO(sr_buf_close) struct sr_buf scratch = {0};
    /* A store that has never audited anything gets neither the tables nor their format flag. */
    if (span->head.number == 0) {
        return SR_OK;
    }
    sr_audit_span_pack(span, &scratch);
    SR_TRY(sr_meta_put_encrypted(lmdb, txn, NAME, sr_buf_bytes(&scratch), err));
    /* The first block creates the tables. has_audit is set only after the commit, so a retry
     * repeats this. */
    if (!atomic_load(&lmdb->has_audit)) {
        SR_TRY(sr_lmdb_format_add(lmdb, txn, SR_STORE_AUDIT, err));
        SR_TRY(sr_audit_table_open(lmdb, txn, MDB_CREATE, err));
    }
    for (const struct sr_audit_row *row = memtable->audit; row != NULL; row = row->next) {
        SR_TRY(put_row(lmdb, txn, &row->block, &scratch, err));
        /* At 0, audit_index.c has enough blocks for its next page. */
        lmdb->audit_page_lacks -= (int64_t)row->block.bytes.size;
    }
    /* A snapshot that is being read may still need pruned blocks. A later flush removes them. */
    if (may_remove && span->base.number > 0) {
        SR_TRY(remove_pruned(txn, lmdb->audit, span->base.number, err));
        SR_TRY(remove_pruned(txn, lmdb->audit_index, span->base.number, err));
    }
    return SR_OK;
}

/* ---- Reading ---- */

int sr_audit_span_load(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_audit_span *ret,
                       struct sr_err *err)
{
    uint8_t packed[SR_AUDIT_SPAN_BYTES] = {0};
    struct sr_reader reader = sr_reader_of(packed, sizeof(packed));
    size_t size = 0;
    int status = sr_meta_plaintext_size(decryptor->lmdb, txn, NAME, &size, err);
    /* A store that has never audited anything has no such row. The zeros then yield an empty span.
     * If an attacker removes the row, the digest of `meta` reveals that. */
    if (status != SR_NOT_FOUND) {
        SR_TRY(status);
        SR_TRY(sr_meta_get_decrypted(decryptor, txn, NAME, packed, sizeof(packed), err));
    }
    sr_audit_span_read(&reader, ret);
    return SR_OK;
}

struct sr_audit_span sr_store_audit_span(struct sr_store *store)
{
    pthread_mutex_lock(&store->mutex);
    struct sr_audit_span span = store->published.audit;
    pthread_mutex_unlock(&store->mutex);
    return span;
}

struct sr_audit_cursor sr_audit_cursor_of(struct sr_view *view, const struct sr_audit_span *span)
{
    span = span != NULL ? span : &view->state.audit;
    struct sr_audit_cursor cursor = {.span = *span,
                                     .at = span->base,
                                     .decryptor = &view->decryptor,
                                     .txn = view->txn,
                                     .has_table = view->has_audit};
    /* Only the active and the frozen memtable can have unflushed blocks. The active list keeps
     * growing, but the cursor stops at the head of its span, and so never returns a later block. */
    for (size_t i = 0; i < SR_TABLES_WITH_VALUES; i++) {
        cursor.rows[i] = view->tables[i] != NULL ? atomic_load(&view->tables[i]->audit) : NULL;
    }
    return cursor;
}

void sr_audit_cursor_close(struct sr_audit_cursor *cursor)
{
    sr_buf_wipe(&cursor->plain);
}

static const struct sr_audit_row *find_row(const struct sr_audit_row *row, uint64_t number)
{
    while (row != NULL && row->block.end.number < number) {
        row = row->next;
    }
    return row != NULL && row->block.first <= number ? row : NULL;
}

static int find_on_disk(struct sr_audit_cursor *cursor, uint64_t number, struct sr_audit_block *ret,
                        struct sr_err *err)
{
    uint8_t wanted[8];
    MDB_val key = {sizeof(wanted), wanted};
    MDB_val encrypted = {0};
    MDB_cursor *rows = NULL;
    sr_put_u64(wanted, number);
    int code = mdb_cursor_open(cursor->txn, cursor->decryptor->lmdb->audit, &rows);
    code = code == 0 ? mdb_cursor_get(rows, &key, &encrypted, MDB_SET_RANGE) : code;
    mdb_cursor_close(rows);
    if (code != 0) {
        return code == MDB_NOTFOUND
                   ? sr_audit_corrupt(err, number, "truncated: the log ends before this entry")
                   : sr_lmdb_failed(code, "read", err);
    }
    /* The kernel's read-ahead is off for the database, so a sequential read would otherwise wait
     * for the disk at each page. */
    sr_read_ahead(&cursor->decryptor->log_ahead, encrypted.mv_data,
                  cursor->decryptor->lmdb->page_bytes);
    size_t size = encrypted.mv_size - SR_ENCRYPTED_OVERHEAD_BYTES;
    sr_buf_clear(&cursor->plain);
    /* The upper bound also catches a short value, for which the subtraction has wrapped around. */
    int status = size == 0 || size > SR_AUDIT_BLOCK_BYTES_MAX
                     ? SR_CORRUPT
                     : sr_value_decrypt(cursor->decryptor, cursor->txn, SR_DOMAIN_AUDIT,
                                        (struct sr_bytes){key.mv_data, key.mv_size},
                                        (struct sr_bytes){encrypted.mv_data, encrypted.mv_size},
                                        sr_buf_extend(&cursor->plain, size), err);
    if (status != SR_OK || !sr_audit_block_open((struct sr_bytes){cursor->plain.data, size}, ret)) {
        return sr_audit_corrupt(err, number, "edited or moved: block authentication failed");
    }
    /* If the wanted block is missing, the seek has found an authentic later one. */
    return ret->first <= number ? SR_OK : sr_audit_corrupt(err, number, "deleted");
}

static int pruned(uint64_t base, struct sr_err *err)
{
    return sr_err_set(err, SR_REJECTED, "the audit log is pruned up to entry %" PRIu64, base);
}

/* Finds the block that contains entry @number. */
static int find(struct sr_audit_cursor *cursor, uint64_t number, struct sr_audit_block *ret,
                struct sr_err *err)
{
    struct sr_audit_span stored;
    /* Starting at the previous row keeps a sequential read from walking the list for each block. */
    cursor->last = find_row(cursor->last, number);
    for (size_t i = 0; cursor->last == NULL && i < SR_TABLES_WITH_VALUES; i++) {
        cursor->last = find_row(cursor->rows[i], number);
    }
    if (cursor->last != NULL) {
        *ret = cursor->last->block;
        return SR_OK;
    }
    /* A transaction cannot use a table that was created after it began. The caller retries with a
     * new view. */
    if (!cursor->has_table) {
        return sr_err_set(err, SR_LIMIT, "the first block of the audit log is being written");
    }
    if (find_on_disk(cursor, number, ret, err) == SR_OK) {
        return SR_OK;
    }
    /* The transaction of a view may be newer than its state. The block may then have been pruned
     * in between, which must not be reported as corruption. */
    if (sr_audit_span_load(cursor->decryptor, cursor->txn, &stored, err) == SR_OK &&
        number <= stored.base.number) {
        return pruned(stored.base.number, err);
    }
    return sr_err_prefix(err, "audit log");
}

int sr_audit_seek(struct sr_audit_cursor *cursor, uint64_t after, struct sr_err *err)
{
    const struct sr_audit_span *span = &cursor->span;
    struct sr_audit_block block = {0};
    if (after < span->base.number) {
        return pruned(span->base.number, err);
    }
    /* The span has the hashes of both ends, so they need no lookup. The block that ends at the base
     * may not even exist anymore. */
    if (after == span->base.number || after >= span->head.number) {
        cursor->at = after == span->base.number ? span->base : span->head;
        return SR_OK;
    }
    int status = find(cursor, after, &block, err);
    cursor->at = block.end;
    SR_TRY(status);
    /* Verification needs the hash at a boundary. Inside a block, go back to the end of the
     * previous one. */
    return block.end.number > after ? sr_audit_seek(cursor, block.first - 1, err) : SR_OK;
}

int sr_audit_next(struct sr_audit_cursor *cursor, struct sr_audit_block *ret, struct sr_err *err)
{
    const struct sr_audit_link *head = &cursor->span.head;
    sr_check(cursor->at.number < head->number);
    SR_TRY(find(cursor, cursor->at.number + 1, ret, err));
    SR_TRY_PREFIX(sr_audit_link_advance(&cursor->at, ret, err), err, "audit log");
    /* A chain that is valid by itself may still be that of another history. */
    if (cursor->at.number >= head->number && !sr_audit_link_equal(&cursor->at, head)) {
        (void)sr_audit_corrupt(err, ret->first, "forked: the block does not match the stored head");
        return sr_err_prefix(err, "audit log");
    }
    return SR_OK;
}

int sr_audit_read(struct sr_view *view, const struct sr_audit_span *span, uint64_t *after,
                  struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO(sr_audit_cursor_close) struct sr_audit_cursor cursor = sr_audit_cursor_of(view, span);
    struct sr_audit_block block = {0};
    SR_TRY(sr_audit_seek(&cursor, *after, err));
    while (cursor.at.number < cursor.span.head.number && out->size < READ_BYTES) {
        SR_TRY(sr_audit_next(&cursor, &block, err));
        sr_audit_block_pack(&block, out);
        *after = block.end.number;
    }
    return SR_OK;
}
