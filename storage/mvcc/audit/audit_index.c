/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes index pages, and searches the audit log with them. A block is omitted only if an
 * authenticated page excludes it, so a missing or corrupt row makes a search slower, but not
 * incomplete. The scrub reports a corrupt one.
 *
 * The audit log is a hash chain of blocks of numbered entries, from its base (the last pruned
 * entry) to its head. A page is an immutable index of about a megabyte of blocks. Its rows have the
 * key (last entry, part), so one seek finds the page of an entry. Part 0 is its header, and the
 * others are chunks of its postings, which name the blocks in which a search term occurs. A search
 * reads the chunks on demand. The flush thread writes only complete pages, so the newest blocks
 * have none.
 */
#include "storage/mvcc/audit/audit_index.h"

#include "storage/audit/step.h"

#define KEY_BYTES 12
/* A step also ends after it has read this many index rows, which bounds the work of a search that
 * matches nothing. */
#define SEARCH_ROWS 384

static MDB_val key_of(uint64_t last, size_t part, uint8_t out[KEY_BYTES])
{
    sr_put_u64(out, last);
    sr_put_u32(out + 8, (uint32_t)part);
    return (MDB_val){KEY_BYTES, out};
}

/* Finds the last entry of a page, or 0: the newest page with MDB_LAST, or with MDB_SET_RANGE the
 * first that reaches entry @number. The key is not authenticated yet. A malformed one counts as no
 * page, and a forged one fails when its row is decrypted. Either way, a search scans the blocks. */
static int find_page(const struct sr_audit_cursor *cursor, MDB_cursor_op op, uint64_t number,
                     uint64_t *ret, struct sr_err *err)
{
    uint8_t bytes[KEY_BYTES];
    MDB_val key = key_of(number, 0, bytes);
    MDB_val value;
    MDB_cursor *rows = NULL;
    int code = mdb_cursor_open(cursor->txn, cursor->decryptor->lmdb->audit_index, &rows);
    code = code == 0 ? mdb_cursor_get(rows, &key, &value, op) : code;
    mdb_cursor_close(rows);
    *ret = code == 0 && key.mv_size == KEY_BYTES ? sr_get_u64(key.mv_data) : 0;
    return code == 0 || code == MDB_NOTFOUND ? SR_OK
                                             : sr_lmdb_failed(code, "read the audit index", err);
}

/* ---- Writing ---- */

static int put_page(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_audit_indexer *indexer,
                    struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf encrypted = {0};
    struct sr_bytes plain = sr_buf_bytes(&indexer->header);
    for (size_t part = 0; plain.size > 0; part++) {
        uint8_t bytes[KEY_BYTES];
        MDB_val key = key_of(indexer->last, part, bytes);
        sr_buf_clear(&encrypted);
        /* The key is authenticated, so a row cannot be moved to another page and exclude its
         * blocks. Nor can it pass as a block, which has the same domain but a shorter key. */
        SR_TRY(sr_value_encrypt(lmdb, txn, SR_DOMAIN_AUDIT, (struct sr_bytes){bytes, KEY_BYTES},
                                plain, &encrypted, err));
        int code = mdb_put(txn, lmdb->audit_index, &key, &(MDB_val){encrypted.size, encrypted.data},
                           MDB_APPEND);
        if (code != 0) {
            return sr_lmdb_failed(code, "write the audit index", err);
        }
        plain = sr_audit_chunk(sr_buf_bytes(&indexer->postings), part);
    }
    return SR_OK;
}

/* Adds the page that starts at @cursor, or notes how many bytes it lacks. An incomplete page is
 * discarded, because storing it would mean rewriting it in every flush. */
static int add_page(struct sr_lmdb *lmdb, struct sr_audit_cursor *cursor, struct sr_err *err)
{
    SR_AUTO(sr_audit_indexer_close) struct sr_audit_indexer indexer = {0};
    /* A page also ends at SR_AUDIT_PAGE_ENTRIES entries, because a posting has only 16 bits for the
     * position of its block. */
    while (indexer.bytes < sr_audit_page_bytes() && sr_audit_indexer_has_space(&indexer)) {
        struct sr_audit_block block;
        if (cursor->at.number == cursor->span.head.number) {
            lmdb->audit_page_lacks = (int64_t)(sr_audit_page_bytes() - indexer.bytes);
            return SR_OK;
        }
        SR_TRY(sr_audit_next(cursor, &block, err));
        SR_TRY(sr_audit_indexer_add(&indexer, &block, err));
    }
    sr_audit_indexer_finish(&indexer);
    return put_page(lmdb, cursor->txn, &indexer, err);
}

int sr_audit_index_write(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_memtable *memtable,
                         struct sr_err *err)
{
    /* sr_audit_write counts the missing bytes down, so that not every flush reads the blocks of
     * the incomplete page again. The count is only a hint, and starts at 0 after a restart. */
    if (memtable->audit == NULL || lmdb->audit_page_lacks > 0) {
        return SR_OK;
    }
    SR_AUTO(sr_decryptor_close) struct sr_decryptor decryptor;
    sr_decryptor_init(&decryptor, lmdb);
    /* Read-ahead works on addresses in LMDB's file mapping, but a write transaction keeps its
     * changed pages elsewhere. */
    decryptor.log_ahead.is_disabled = true;
    SR_AUTO(sr_audit_cursor_close)
    struct sr_audit_cursor cursor = {.span = memtable->state.audit,
                                     .decryptor = &decryptor,
                                     .txn = txn,
                                     .has_table = true,
                                     .rows = {memtable->audit}};
    uint64_t base = cursor.span.base.number;
    uint64_t indexed = 0;
    SR_TRY(find_page(&cursor, MDB_LAST, 0, &indexed, err));
    /* Continue after the last page, unless those blocks are already pruned. */
    SR_TRY(sr_audit_seek(&cursor, indexed > base ? indexed : base, err));
    while (lmdb->audit_page_lacks <= 0) {
        SR_TRY(add_page(lmdb, &cursor, err));
    }
    return SR_OK;
}

/* ---- Searching ---- */

struct search {
    struct sr_audit_cursor cursor; /* after the last block in @out */
    struct sr_audit_filters filters;
    uint64_t done; /* the entries up to this one have been searched */
    uint64_t until;
    struct sr_buf *out;
    uint64_t entries, entries_max; /* in @out */
    size_t rows;                   /* of the index that were read */
    bool has_read;                 /* a backward search has read a window, which ends its step */
    struct sr_audit_page page;
    struct sr_buf header, chunk;
    size_t chunk_number; /* SIZE_MAX: none */
};

static void search_close(struct search *search)
{
    sr_audit_cursor_close(&search->cursor);
    sr_buf_wipe(&search->header);
    sr_buf_wipe(&search->chunk);
}

int sr_audit_index_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_bytes key,
                           struct sr_bytes value, struct sr_buf *plain, struct sr_err *err)
{
    size_t size = value.size - SR_ENCRYPTED_OVERHEAD_BYTES;
    sr_buf_clear(plain);
    /* The upper bound also catches a short value, for which the subtraction has wrapped around. */
    if (size == 0 || size > SR_AUDIT_BLOCK_BYTES_MAX ||
        sr_value_decrypt(decryptor, txn, SR_DOMAIN_AUDIT, key, value, sr_buf_extend(plain, size),
                         err) != SR_OK) {
        return sr_err_set(err, SR_CORRUPT, "a row of the audit index is not authentic");
    }
    return SR_OK;
}

static int read_row(struct search *search, uint64_t last, size_t part, struct sr_buf *plain,
                    struct sr_err *err)
{
    const struct sr_audit_cursor *cursor = &search->cursor;
    uint8_t bytes[KEY_BYTES];
    MDB_val key = key_of(last, part, bytes);
    MDB_val value = {0};
    int code = mdb_get(cursor->txn, cursor->decryptor->lmdb->audit_index, &key, &value);
    search->rows++;
    if (code != 0) {
        return sr_lmdb_failed(code, "read the audit index", err);
    }
    return sr_audit_index_decrypt(cursor->decryptor, cursor->txn,
                                  (struct sr_bytes){bytes, KEY_BYTES},
                                  (struct sr_bytes){value.mv_data, value.mv_size}, plain, err);
}

static int read_chunk(void *arg, size_t number, struct sr_bytes *ret, struct sr_err *err)
{
    struct search *search = arg;
    /* Consecutive reads of one chunk decrypt it only once. Chunk numbers are relative to a page, so
     * open_page resets this one for each page. */
    if (number != search->chunk_number) {
        SR_TRY(read_row(search, search->page.last, number + 1, &search->chunk, err));
        search->chunk_number = number;
    }
    *ret = sr_buf_bytes(&search->chunk);
    return SR_OK;
}

static bool has_space(const struct search *search)
{
    return search->out->size < SR_AUDIT_STEP_BYTES && search->entries < search->entries_max;
}

static void add_block(struct search *search, const struct sr_audit_block *block)
{
    sr_audit_block_pack(block, search->out);
    search->entries += block->end.number - block->first + 1;
}

/* Appends to the result the blocks of entry @number and of the entry before it, whose hash verifies
 * it. */
static int emit(struct search *search, uint64_t number, struct sr_err *err)
{
    struct sr_audit_cursor *cursor = &search->cursor;
    /* The cursor must be before entry number - 1. If it is that close already, a seek could move
     * it back and repeat a block. */
    if (number > cursor->at.number + 2) {
        SR_TRY(sr_audit_seek(cursor, number - 2, err));
    }
    while (cursor->at.number < number) {
        struct sr_audit_block block;
        SR_TRY(sr_audit_next(cursor, &block, err));
        add_block(search, &block);
    }
    search->done = cursor->at.number;
    return SR_OK;
}

static int emit_all(struct search *search, uint64_t last, struct sr_err *err)
{
    while (search->done < last && search->done < search->until && has_space(search)) {
        SR_TRY(emit(search, search->done + 1, err));
    }
    return SR_OK;
}

static int open_page(struct search *search, uint64_t last, struct sr_err *err)
{
    search->chunk_number = SIZE_MAX;
    SR_TRY(read_row(search, last, 0, &search->header, err));
    return sr_audit_page_open(&search->page, sr_buf_bytes(&search->header), err);
}

static int select_blocks(struct search *search, uint64_t last, struct sr_err *err)
{
    struct sr_audit_page *page = &search->page;
    bool with_times = sr_audit_filters_have_times(search->filters);
    SR_TRY(open_page(search, last, err));
    /* Whatever the filters, the reader must learn what the log has not recorded, or an empty
     * result would be misleading. */
    SR_TRY(sr_audit_page_select_coverage(page, with_times, err));
    return sr_audit_page_select(page, search->filters, err);
}

static int emit_selected(struct search *search, struct sr_err *err)
{
    const struct sr_audit_page *page = &search->page;
    while (has_space(search)) {
        uint64_t next = sr_audit_page_next(page, search->done);
        if (next == UINT64_MAX) {
            search->done = page->last;
            break;
        }
        SR_TRY(emit(search, next, err));
    }
    return SR_OK;
}

static int search_next_page(struct search *search, struct sr_err *err)
{
    struct sr_audit_page *page = &search->page;
    uint64_t last = 0;
    /* Without a filter, every block is wanted, and the index cannot help. Its table does not exist
     * until the first block is flushed. */
    if (search->filters.count > 0 && search->cursor.has_table) {
        SR_TRY(find_page(&search->cursor, MDB_SET_RANGE, search->done + 1, &last, err));
    }
    /* Return every block if no page covers the next entry. Do the same if the page extends beyond
     * the search, because emit_selected would not stop at `until`. */
    if (last <= search->done || last > search->until) {
        return emit_all(search, UINT64_MAX, err);
    }
    /* A page that is partly pruned may have lost the blocks that show its times. It is scanned
     * instead, as is one that cannot be read, or that starts after the next entry because its
     * predecessor is missing. */
    return select_blocks(search, last, &(struct sr_err){0}) != SR_OK ||
                   page->first > search->done + 1 || page->first <= search->cursor.span.base.number
               ? emit_all(search, last, err)
               : emit_selected(search, err);
}

static int search_forward(struct search *search, uint64_t *after, uint64_t until,
                          struct sr_err *err)
{
    uint64_t head = search->cursor.span.head.number;
    search->until = until != 0 && until < head ? until : head;
    SR_TRY(sr_audit_seek(&search->cursor, *after, err));
    search->done = search->cursor.at.number;
    /* The first and the last block are always returned, so the result shows which part was
     * searched. */
    SR_TRY(emit_all(search, search->done + 1, err));
    while (search->done < search->until && has_space(search) && search->rows < SEARCH_ROWS) {
        SR_TRY(search_next_page(search, err));
    }
    SR_TRY(emit(search, search->done, err));
    *after = search->done;
    return SR_OK;
}

int sr_audit_search(struct sr_view *view, struct sr_audit_filters filters, uint64_t *after,
                    uint64_t until, struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO(search_close)
    struct search search = {.cursor = sr_audit_cursor_of(view, NULL),
                            .filters = filters,
                            .out = out,
                            .entries_max = UINT64_MAX,
                            .page = {.read = read_chunk, .arg = &search}};
    return search_forward(&search, after, until, err);
}

int sr_audit_search_step(struct sr_view *view, struct sr_audit_filters filters, uint64_t *after,
                         struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO(search_close)
    struct search search = {.cursor = sr_audit_cursor_of(view, NULL),
                            .filters = filters,
                            .out = out,
                            .entries_max = SR_AUDIT_STEP_ENTRIES,
                            .page = {.read = read_chunk, .arg = &search}};
    return search_forward(&search, after, 0, err);
}

/* ---- Searching backward ---- */

/* Replaces the result with the blocks from the cursor to `until`, or with @is_indexed, with those
 * that the page has selected. SR_AGAIN: they are too large. */
static int read_window(struct search *search, bool is_indexed, struct sr_err *err)
{
    struct sr_audit_cursor *cursor = &search->cursor;
    sr_buf_clear(search->out);
    search->entries = 0;
    for (;;) {
        uint64_t at = cursor->at.number;
        uint64_t next = is_indexed ? sr_audit_page_next(&search->page, at) : at + 1;
        if (next > search->until) {
            return SR_OK;
        }
        if (!has_space(search)) {
            return SR_AGAIN;
        }
        if (next > at + 1) {
            SR_TRY(sr_audit_seek(cursor, next - 1, err));
        }
        struct sr_audit_block block;
        SR_TRY(sr_audit_next(cursor, &block, err));
        add_block(search, &block);
    }
}

/* Searches up to @count entries that end at `until`, and lowers that. Unflushed blocks are in a
 * list that can only be walked forward, so this reads a window of them, and not each on its own.
 * The size of a window is unknown in advance, so it shrinks until it fits, which one block always
 * does. */
static int search_window(struct search *search, uint64_t count, bool is_indexed, struct sr_err *err)
{
    search->has_read = true;
    for (;; count = (count + 3) / 4) {
        SR_TRY(sr_audit_seek(&search->cursor, search->until - count, err));
        uint64_t start = search->cursor.at.number;
        int status = read_window(search, is_indexed, err);
        if (status != SR_AGAIN) {
            search->until = start;
            return status;
        }
    }
}

static int search_previous_page(struct search *search, struct sr_err *err)
{
    struct sr_audit_page *page = &search->page;
    uint64_t base = search->cursor.span.base.number;
    uint64_t last = 0;
    if (search->cursor.has_table) {
        SR_TRY(find_page(&search->cursor, MDB_SET_RANGE, search->until, &last, err));
    }
    struct sr_err ignored = {0};
    if (last < search->until || open_page(search, last, &ignored) != SR_OK ||
        page->first > search->until ||
        sr_audit_page_select(page, search->filters, &ignored) != SR_OK) {
        uint64_t left = search->until - base;
        return search_window(search, left < SR_AUDIT_STEP_ENTRIES ? left : SR_AUDIT_STEP_ENTRIES,
                             false, err);
    }
    uint64_t start = page->first > base ? page->first - 1 : base;
    uint64_t next = sr_audit_page_next(page, start);
    if (next > search->until) {
        search->until = start;
        return SR_OK;
    }
    return search_window(search, search->until - next + 1, true, err);
}

int sr_audit_search_backward(struct sr_view *view, struct sr_audit_filters filters, uint64_t *until,
                             struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO(search_close)
    struct search search = {.cursor = sr_audit_cursor_of(view, NULL),
                            .filters = filters,
                            .until = *until,
                            .entries_max = SR_AUDIT_STEP_ENTRIES,
                            .out = out,
                            .page = {.read = read_chunk, .arg = &search}};
    while (search.until > search.cursor.span.base.number && !search.has_read &&
           search.rows < SEARCH_ROWS) {
        SR_TRY(search_previous_page(&search, err));
    }
    *until = search.until;
    return SR_OK;
}
