/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads, changes, and stores the blocks of the table `entries` (block_editor.h).
 *
 * A new name between two blocks could join either. It joins the next one, whose key then stays the
 * same. If that block is of another group, or is one large item, the name joins the previous block
 * on the same terms, or else starts a new one. Without that rule, each change of a small item could
 * rewrite a megabyte.
 *
 * A block that has grown too large is split evenly when it is stored. Blocks are never merged, so
 * after many deletions each item may have a row of its own again. A rebuild of the table, as in a
 * defragmentation, fills them.
 */
#include "storage/mvcc/index/block_editor.h"

#include "storage/mvcc/store_internal.h"

/* A run of new items is stored whenever it has this size, which bounds the memory. */
#define PENDING_BYTES_MAX ((size_t)64 * SR_BLOCK_BYTES_MAX)

int sr_block_editor_open(struct sr_block_editor *editor, struct sr_store *store, MDB_txn *txn,
                         struct sr_err *err)
{
    editor->store = store;
    int code = mdb_cursor_open(txn, store->lmdb.entries, &editor->cursor);
    return code == 0 ? sr_block_bytes_max(&store->lmdb, txn, &editor->bytes_max, err)
                     : sr_lmdb_failed(code, "write entries", err);
}

void sr_block_editor_close(struct sr_block_editor *editor)
{
    mdb_cursor_close(editor->cursor);
    sr_buf_wipe(&editor->items);
    sr_buf_wipe(&editor->low);
    sr_buf_wipe(&editor->end);
    sr_buf_close(&editor->encrypted);
}

/* ---- Storing ---- */

static int put_block(struct sr_block_editor *editor, struct sr_bytes block, struct sr_idx_key *key,
                     struct sr_err *err)
{
    struct sr_lmdb *lmdb = &editor->store->lmdb;
    SR_TRY(sr_block_encrypt(lmdb, mdb_cursor_txn(editor->cursor), block, key, &editor->encrypted,
                            err));
    int code = sr_table_digest_put_near(&lmdb->digests, SR_DIGEST_ENTRIES, editor->cursor,
                                        sr_idx_key_val(key),
                                        sr_lmdb_val(sr_buf_bytes(&editor->encrypted)));
    return code == 0 ? SR_OK : sr_lmdb_failed(code, "write entries", err);
}

/* The size of each block if @bytes are divided evenly among as few as possible. Filling the first
 * blocks instead would leave a tiny last one, and the next insertion would split a full one again.
 */
static size_t even_share(size_t bytes, size_t bytes_max)
{
    size_t blocks = bytes_max > 0 ? (bytes + bytes_max - 1) / bytes_max : bytes;
    return (bytes + blocks - 1) / blocks;
}

static int write_items(struct sr_block_editor *editor, struct sr_err *err)
{
    struct sr_lmdb *lmdb = &editor->store->lmdb;
    bool has_old_row = editor->row.encrypted_name_size > 0;
    const MDB_val old_key = sr_idx_key_val(&editor->row);
    for (struct sr_bytes rest = sr_buf_bytes(&editor->items); rest.size > 0;) {
        struct sr_bytes block = sr_block_cut(&rest, even_share(rest.size, editor->bytes_max));
        struct sr_idx_key key;
        sr_block_key(lmdb, block, &key);
        SR_TRY(put_block(editor, block, &key, err));
        if (sr_idx_key_val(&key).mv_size == old_key.mv_size &&
            memcmp(key.bytes, old_key.mv_data, old_key.mv_size) == 0) {
            has_old_row = false; /* the put has replaced it */
        }
    }
    int code = has_old_row
                   ? sr_table_digest_delete(&lmdb->digests, SR_DIGEST_ENTRIES,
                                            mdb_cursor_txn(editor->cursor), lmdb->entries, old_key)
                   : 0;
    return code == 0 ? SR_OK : sr_lmdb_failed(code, "write entries", err);
}

int sr_block_editor_store(struct sr_block_editor *editor, struct sr_err *err)
{
    SR_TRY(editor->is_changed ? write_items(editor, err) : SR_OK);
    editor->is_changed = false;
    sr_buf_clear(&editor->end);
    return SR_OK;
}

/* ---- Loading ---- */

static void replace(struct sr_buf *buf, struct sr_bytes content)
{
    sr_buf_clear(buf);
    sr_buf_reserve_wiping(buf, content.size + 1); /* the spare byte is for end_after */
    sr_buf_append(buf, content.data, content.size);
}

static void end_after(struct sr_block_editor *editor, struct sr_bytes name)
{
    replace(&editor->end, name);
    sr_buf_append_u8(&editor->end, 0); /* the smallest name after it */
}

/* Loads the row that the cursor has found with the result @code. Without one, `items` is empty. */
static int read_row(struct sr_block_editor *editor, int code, MDB_val key, MDB_val encrypted,
                    struct sr_err *err)
{
    sr_buf_clear(&editor->items);
    editor->row.encrypted_name_size = 0;
    if (code != 0) {
        return code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read entries", err);
    }
    SR_TRY(sr_block_decrypt(&editor->store->decryptor, mdb_cursor_txn(editor->cursor), key,
                            encrypted, &editor->items, err));
    /* The key is authentic now, so it fits. */
    memcpy(editor->row.bytes, key.mv_data, key.mv_size);
    editor->row.encrypted_name_size = key.mv_size - SR_IDX_SUFFIX_BYTES;
    return SR_OK;
}

/* Returns the first name in `items`, or nothing. */
static struct sr_bytes first_name(const struct sr_block_editor *editor)
{
    struct sr_reader reader = sr_reader_of(editor->items.data, editor->items.size);
    struct sr_item item = {0};
    (void)sr_block_next(&reader, &item);
    return item.name;
}

static bool can_join(const struct sr_block_editor *editor, struct sr_bytes name)
{
    return editor->items.size > 0 && editor->items.size <= editor->bytes_max &&
           first_name(editor).data[0] == name.data[0];
}

/* Checks that the block in @previous, if any, ends before @name. */
static int check_precedes(const struct sr_buf *previous, struct sr_bytes name, struct sr_err *err)
{
    bool precedes = previous->size == 0 ||
                    sr_bytes_compare(sr_block_last(sr_buf_bytes(previous)).name, name) < 0;
    return precedes ? SR_OK : sr_err_set(err, SR_CORRUPT, "entries: names are out of order");
}

/* Checks that the search for @name, which precedes all of `items`, has not passed the row that has
 * it. The flush would otherwise miss an old list or entry, or store a second item of that name. */
static int check_previous(struct sr_block_editor *editor, struct sr_bytes name, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf previous = {0};
    MDB_val key = {0};
    MDB_val encrypted = {0};
    int code = mdb_cursor_get(editor->cursor, &key, &encrypted, MDB_PREV);
    if (code != 0) {
        return code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read entries", err);
    }
    SR_TRY(sr_block_decrypt(&editor->store->decryptor, mdb_cursor_txn(editor->cursor), key,
                            encrypted, &previous, err));
    return check_precedes(&previous, name, err);
}

/* Loads the block before the one in `items`, which @name cannot join, or else starts a new one. */
static int load_previous(struct sr_block_editor *editor, struct sr_bytes name, struct sr_err *err)
{
    struct sr_bytes next = first_name(editor);
    const uint8_t next_group = (uint8_t)(name.data[0] + 1);
    sr_check(next_group > 0);
    replace(&editor->end, next.size > 0 && next.data[0] == name.data[0]
                              ? next
                              : (struct sr_bytes){&next_group, 1});
    MDB_val key = {0};
    MDB_val encrypted = {0};
    int code =
        mdb_cursor_get(editor->cursor, &key, &encrypted, next.size > 0 ? MDB_PREV : MDB_LAST);
    SR_TRY(read_row(editor, code, key, encrypted, err));
    SR_TRY(check_precedes(&editor->items, name, err));
    return can_join(editor, name) ? SR_OK : read_row(editor, MDB_NOTFOUND, key, encrypted, err);
}

static int load(struct sr_block_editor *editor, struct sr_bytes name, struct sr_err *err)
{
    MDB_val key = {0};
    MDB_val encrypted = {0};
    int code = sr_block_seek(&editor->store->lmdb, editor->cursor, name, &key, &encrypted);
    SR_TRY(read_row(editor, code, key, encrypted, err));
    editor->at = 0;
    if (editor->items.size == 0) {
        return load_previous(editor, name, err);
    }
    struct sr_bytes last = sr_block_last(sr_buf_bytes(&editor->items)).name;
    /* An altered key can misdirect LMDB's search. Adding the name to this block would then produce
     * authentic rows that overlap. */
    if (sr_bytes_compare(last, name) < 0) {
        return sr_err_set(err, SR_CORRUPT, "entries: names are out of order");
    }
    if (sr_bytes_compare(first_name(editor), name) > 0) {
        if (!can_join(editor, name)) {
            return load_previous(editor, name, err);
        }
        SR_TRY(check_previous(editor, name, err));
    }
    end_after(editor, last);
    return SR_OK;
}

/* Loads the block for @name unless the editor has it, and sets `at` to the name's place. Sets
 * @ret_size to the item's size in the block, and @ret_value to its value. Both are 0 if it is
 * absent. */
static int move_to(struct sr_block_editor *editor, struct sr_bytes name, size_t *ret_size,
                   struct sr_bytes *ret_value, struct sr_err *err)
{
    if (sr_bytes_compare(name, sr_buf_bytes(&editor->low)) < 0 ||
        sr_bytes_compare(name, sr_buf_bytes(&editor->end)) >= 0 ||
        (editor->is_changed && editor->items.size > PENDING_BYTES_MAX)) {
        SR_TRY(sr_block_editor_store(editor, err));
        SR_TRY(load(editor, name, err));
    }
    replace(&editor->low, name);
    editor->at = sr_block_find(sr_buf_bytes(&editor->items), editor->at, name);
    struct sr_reader reader = sr_reader_of(editor->items.data, editor->items.size);
    reader.offset = editor->at;
    struct sr_item item;
    bool exists = sr_block_next(&reader, &item) && sr_bytes_equal(item.name, name);
    *ret_size = exists ? reader.offset - editor->at : 0;
    *ret_value = exists ? item.value : (struct sr_bytes){0};
    return SR_OK;
}

/* ---- Items ---- */

int sr_block_editor_get(struct sr_block_editor *editor, struct sr_bytes name, struct sr_bytes *ret,
                        struct sr_err *err)
{
    return move_to(editor, name, &(size_t){0}, ret, err);
}

int sr_block_editor_set(struct sr_block_editor *editor, struct sr_item item, struct sr_err *err)
{
    struct sr_buf *items = &editor->items;
    size_t old_size = 0;
    struct sr_bytes old_value;
    SR_TRY(move_to(editor, item.name, &old_size, &old_value, err));
    if (sr_bytes_equal(old_value, item.value)) {
        return SR_OK;
    }
    if (old_size > 0) {
        items->size -= old_size;
        memmove(items->data + editor->at, items->data + editor->at + old_size,
                items->size - editor->at);
    }
    if (item.value.size > 0) {
        sr_block_insert(items, editor->at, item);
    }
    editor->is_changed = true;
    return SR_OK;
}
