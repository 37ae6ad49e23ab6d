/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads index entries and their lists from the memtables and the table `entries`, and adds changes
 * to the active memtable. entries_flush.c stores them.
 *
 * An index finds records by a field of their values. There are three kinds of items (block.h),
 * which sort in this order:
 *
 *    1. A list has the names of one record's entries, so that they can be removed without its
 *       old value. It also has marks, which show whether an index has indexed or skipped the
 *       record. Marks are only counted. An item has its list in the form of name_set.h.
 *    2. An entry maps a name (index ID, kind, indexed value) to the key of a record.
 *    3. A tombstone shows that a stored list is replaced, and contains its successor.
 *
 * Apply never deletes an entry. It only adds the new list and the new entries to the memtable. An
 * entry is stale if the current list of its record lacks it. That list is the one in a memtable, or
 * else the successor in a tombstone, or else the stored one.
 */
#include "storage/mvcc/index/entries.h"

#include "base/check.h"
#include "storage/encryption/evp.h"
#include "storage/mvcc/index/block.h"
#include "storage/mvcc/index/entries_impl.h"
#include "storage/mvcc/index/name_set.h"
#include "storage/mvcc/lmdb/index_lookup.h"

/* The name of a list has at most this much of the record's key. A longer key is cut, and gets a
 * hash. The name's size then fits into one byte. */
#define LIST_KEY_BYTES_MAX 200
/* What an item adds to its name and value in the database, at most. */
#define ROW_OVERHEAD_BYTES 96
/* What a changed row counts toward the size of a memtable, because it may dirty a page. */
#define CHANGE_BYTES 1024

void sr_entry_close(struct sr_entry *entry)
{
    sr_buf_wipe(&entry->name);
    sr_buf_wipe(&entry->key);
}

bool sr_entry_list_next(struct sr_reader *list, struct sr_bytes *ret_name)
{
    if (sr_reader_left(list) == 0) {
        return false;
    }
    *ret_name = sr_read_bytes(list, sr_read_u8(list));
    /* Lists are built by this node and authenticated, so only a bug can omit the ID or the kind. */
    sr_check(ret_name->size >= 2);
    return true;
}

void sr_entry_append_hash(struct sr_buf *out, struct sr_bytes data)
{
    uint8_t digest[SR_DIGEST_BYTES];
    sr_check(sr_digest_of(data, digest));
    sr_buf_append(out, digest, SR_ENTRY_HASH_BYTES);
}

struct sr_bytes sr_entries_list_name(struct sr_bytes key, struct sr_buf *out)
{
    sr_buf_append_u8(out, SR_LIST_GROUP);
    sr_buf_append(out, key.data, key.size < LIST_KEY_BYTES_MAX ? key.size : LIST_KEY_BYTES_MAX);
    if (key.size > LIST_KEY_BYTES_MAX) {
        sr_entry_append_hash(out, key);
    }
    return sr_buf_bytes(out);
}

struct sr_bytes sr_entries_tombstone_name(struct sr_bytes list_name, struct sr_buf *out)
{
    sr_buf_append_u8(out, SR_TOMBSTONE_GROUP);
    sr_buf_append(out, list_name.data + 1, list_name.size - 1);
    return sr_buf_bytes(out);
}

struct sr_bytes sr_entries_successor(struct sr_bytes tombstone)
{
    struct sr_reader reader = sr_reader_of(tombstone.data, tombstone.size);
    struct sr_bytes list_name;
    return sr_entry_list_next(&reader, &list_name) ? sr_read_bytes(&reader, sr_reader_left(&reader))
                                                   : (struct sr_bytes){0};
}

/* ---- Reading ---- */

/* Fills @ret with the block of the row that a cursor has found with the result @code, or makes it
 * empty if there is none. */
static int read_block(struct sr_view *view, int code, MDB_val key, MDB_val encrypted,
                      struct sr_buf *ret)
{
    sr_buf_clear(ret);
    if (code != 0) {
        return code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read entries", &view->err);
    }
    if (!sr_index_page_is_intact(view, &key)) {
        return sr_err_set(&view->err, SR_CORRUPT, "entries: corrupt page");
    }
    return sr_block_decrypt(&view->decryptor, view->txn, key, encrypted, ret, &view->err);
}

static void copy_item(struct sr_item item, struct sr_entry *ret)
{
    sr_buf_clear(&ret->name);
    sr_buf_clear(&ret->key);
    sr_buf_reserve_wiping(&ret->name, item.name.size);
    sr_buf_reserve_wiping(&ret->key, item.value.size);
    sr_buf_append(&ret->name, item.name.data, item.name.size);
    sr_buf_append(&ret->key, item.value.data, item.value.size);
}

/* Reads the items on both sides of @name, although only one is wanted. An altered key can
 * misdirect LMDB's search, which would then hide an entry (index_lookup.h). A failure is in
 * view->err. */
static int seek_stored(struct sr_view *view, struct sr_bytes name, bool is_before,
                       struct sr_entry *ret)
{
    const struct sr_lmdb *lmdb = &view->store->lmdb;
    SR_AUTO(sr_buf_wipe) struct sr_buf block = {0};
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    MDB_val key = {0};
    MDB_val encrypted = {0};
    SR_TRY(view->open_status);
    sr_lmdb_enter(lmdb);
    int code = mdb_cursor_open(view->txn, lmdb->entries, &cursor);
    code = code == 0 ? sr_block_seek(lmdb, cursor, name, &key, &encrypted) : code;
    SR_TRY(read_block(view, code, key, encrypted, &block));
    const size_t at = sr_block_find(sr_buf_bytes(&block), 0, name);
    struct sr_reader rest = sr_reader_of(block.data, block.size);
    struct sr_item after = {0};
    rest.offset = at;
    if (block.size > 0 && !sr_block_next(&rest, &after)) {
        return sr_err_set(&view->err, SR_CORRUPT, "entries: names are out of order");
    }
    /* The search has skipped nothing if an authentic block has both neighbors, or the very name. */
    if (at > 0 || (!is_before && sr_bytes_equal(after.name, name))) {
        copy_item(is_before ? sr_block_last((struct sr_bytes){block.data, at}) : after, ret);
        return SR_OK;
    }
    copy_item(is_before ? (struct sr_item){0} : after, ret);
    code = mdb_cursor_get(cursor, &key, &encrypted, block.size > 0 ? MDB_PREV : MDB_LAST);
    SR_TRY(read_block(view, code, key, encrypted, &block));
    if (block.size == 0) {
        return SR_OK;
    }
    struct sr_item before = sr_block_last(sr_buf_bytes(&block));
    if (sr_bytes_compare(before.name, name) >= 0) {
        return sr_err_set(&view->err, SR_CORRUPT, "entries: names are out of order");
    }
    if (is_before) {
        copy_item(before, ret);
    }
    return SR_OK;
}

/* Fills the empty @ret with the stored value of @name, if that exists. The row at which a search
 * ends would not suffice to show that it does not: one altered key could hide a whole block. */
static int get_stored(struct sr_view *view, struct sr_bytes name, struct sr_buf *ret,
                      struct sr_err *err)
{
    SR_AUTO(sr_entry_close) struct sr_entry found = {0};
    if (seek_stored(view, name, false, &found) != SR_OK) {
        return sr_view_failed(view, err);
    }
    if (sr_bytes_equal(sr_buf_bytes(&found.name), name)) {
        *ret = SR_TAKE(found.key);
    }
    return SR_OK;
}

/* Fills the empty @ret with the tombstone of the list @list_name, if it has one. */
static int get_tombstone(struct sr_view *view, struct sr_bytes list_name, struct sr_buf *ret,
                         struct sr_err *err)
{
    /* Usually there are none. One search then shows that for all entries that the view reads. */
    if (view->tombstones == SR_TOMBSTONES_UNKNOWN) {
        SR_AUTO(sr_entry_close) struct sr_entry first = {0};
        const struct sr_bytes group = {&(uint8_t){SR_TOMBSTONE_GROUP}, 1};
        if (seek_stored(view, group, false, &first) != SR_OK) {
            return sr_view_failed(view, err);
        }
        view->tombstones = first.name.size > 0 ? SR_TOMBSTONES_SOME : SR_TOMBSTONES_NONE;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
    return view->tombstones == SR_TOMBSTONES_SOME
               ? get_stored(view, sr_entries_tombstone_name(list_name, &name), ret, err)
               : SR_OK;
}

static struct sr_memtable *rows_of(const struct sr_view *view, int table)
{
    /* The load is atomic because apply creates entry_rows on first use, while readers may already
     * have the memtable. */
    return view->tables[table] != NULL ? atomic_load(&view->tables[table]->entry_rows) : NULL;
}

static const struct sr_memtable_entry *get_recent(const struct sr_view *view, struct sr_bytes name)
{
    struct sr_memtable *tables[] = {rows_of(view, SR_ACTIVE), rows_of(view, SR_FROZEN)};
    return sr_memtables_get(tables, SR_TABLES_WITH_VALUES, name, view->entry_sequence);
}

/* Replaces @best if @rows, which is newer, has an entry that is at least as close to @name. */
static void seek_recent(const struct sr_memtable *rows, int64_t sequence, struct sr_bytes name,
                        bool is_before, struct sr_entry *best)
{
    struct sr_memtable_cursor cursor;
    if (!is_before) {
        sr_memtable_seek(&cursor, rows, name, false);
    }
    const struct sr_memtable_entry *row =
        is_before ? sr_memtable_before(rows, name, sequence) : sr_memtable_next(&cursor, sequence);
    if (row == NULL) {
        return;
    }
    int order = sr_bytes_compare(sr_memtable_key(row), sr_buf_bytes(&best->name));
    if (best->name.size == 0 || (is_before ? order >= 0 : order <= 0)) {
        sr_entry_close(best);
        sr_buf_append(&best->name, row->key, row->key_size);
        sr_buf_append(&best->key, row->value, row->version.value_size);
    }
}

int sr_entries_seek(struct sr_view *view, struct sr_bytes name, bool is_before,
                    struct sr_entry *ret, struct sr_err *err)
{
    if (seek_stored(view, name, is_before, ret) != SR_OK) {
        return sr_view_failed(view, err);
    }
    /* The newest source comes last and wins, because a name can have moved to another record. */
    for (int table = SR_FROZEN; table >= SR_ACTIVE; table--) {
        if (rows_of(view, table) != NULL) {
            seek_recent(rows_of(view, table), view->entry_sequence, name, is_before, ret);
        }
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf list_name = {0};
    const struct sr_memtable_entry *list =
        get_recent(view, sr_entries_list_name(sr_buf_bytes(&ret->key), &list_name));
    if (list == NULL) {
        SR_AUTO(sr_buf_wipe) struct sr_buf tombstone = {0};
        SR_TRY(get_tombstone(view, sr_buf_bytes(&list_name), &tombstone, err));
        /* Without a tombstone, the flush has deleted all stale entries of this record, so the
         * stored list need not be read. */
        ret->is_stale =
            tombstone.size > 0 && !sr_name_set_has(sr_entries_successor(sr_buf_bytes(&tombstone)),
                                                   sr_buf_bytes(&ret->name));
        return SR_OK;
    }
    ret->is_stale = !sr_name_set_has(sr_memtable_value(list), sr_buf_bytes(&ret->name));
    return SR_OK;
}

static int read_set(struct sr_view *view, struct sr_bytes key, struct sr_buf *ret,
                    struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
    const struct sr_memtable_entry *recent = get_recent(view, sr_entries_list_name(key, &name));
    if (recent != NULL) {
        sr_buf_append(ret, recent->value, recent->version.value_size);
        return SR_OK;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf tombstone = {0};
    SR_TRY(get_tombstone(view, sr_buf_bytes(&name), &tombstone, err));
    if (tombstone.size > 0) {
        struct sr_bytes list = sr_entries_successor(sr_buf_bytes(&tombstone));
        sr_buf_append(ret, list.data, list.size);
        return SR_OK;
    }
    return get_stored(view, sr_buf_bytes(&name), ret, err);
}

int sr_entries_list(struct sr_view *view, struct sr_bytes key, struct sr_buf *ret,
                    struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf set = {0};
    SR_TRY(read_set(view, key, &set, err));
    struct sr_bytes list = sr_name_set_list(sr_buf_bytes(&set));
    sr_buf_append(ret, list.data, list.size);
    return SR_OK;
}

uint64_t sr_entries_count(const struct sr_store *store, unsigned id, enum sr_entry_kind kind)
{
    sr_check(kind == SR_ENTRY_INDEXED || kind == SR_ENTRY_SKIPPED);
    return atomic_load(&store->entries.counts[2 * (id - 1) + kind]);
}

uint64_t sr_entries_erased_ms(const struct sr_store *store)
{
    return atomic_load(&store->entries.erased_ms);
}

/* ---- Applying ---- */

static size_t row_bytes(struct sr_bytes name, struct sr_bytes value)
{
    return value.size > 0 ? name.size + value.size + ROW_OVERHEAD_BYTES : 0;
}

static void add_row(struct sr_store *store, struct sr_bytes name, struct sr_bytes value)
{
    struct sr_memtable *active = store->active;
    if (active->entry_rows == NULL) {
        active->entry_rows = sr_memtable_new(store->hash_key);
    }
    /* Entries also change without a new revision, as when an index is built. So views select
     * them by a sequence number, which takes the place of the revision. */
    active->entry_sequence = ++store->entries.applied;
    sr_memtable_add(active->entry_rows, name, value, (struct sr_bytes){0},
                    &(struct sr_version){.mod_revision = active->entry_sequence,
                                         .value_size = (uint32_t)value.size});
    active->entry_bytes += CHANGE_BYTES + value.size;
    active->version_bytes += row_bytes(name, value);
}

/* Each index, numbered from 1, has two counters: its indexed and its skipped records. */
static _Atomic uint64_t *count_of(struct sr_store *store, struct sr_bytes mark)
{
    return &store->entries.counts[2 * (mark.data[0] - 1) + mark.data[1]];
}

int sr_entries_set(struct sr_view *writer, struct sr_bytes key, struct sr_bytes list,
                   size_t *freed_bytes, struct sr_err *err)
{
    struct sr_store *store = writer->store;
    SR_AUTO(sr_buf_wipe) struct sr_buf buffer = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf stored = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf tombstone = {0};
    struct sr_bytes name = sr_entries_list_name(key, &buffer);
    struct sr_bytes old = {0};
    const struct sr_memtable_entry *recent = get_recent(writer, name);
    if (recent != NULL) {
        old = sr_memtable_value(recent);
    } else {
        SR_TRY(get_stored(writer, name, &stored, err));
        /* A tombstone exists only beside a stored list. */
        SR_TRY(stored.size > 0 ? get_tombstone(writer, name, &tombstone, err) : SR_OK);
        old = tombstone.size > 0 ? sr_entries_successor(sr_buf_bytes(&tombstone))
                                 : sr_buf_bytes(&stored);
    }
    /* A put that changes no indexed value thus adds no rows to the flush. */
    if (sr_bytes_equal(sr_name_set_list(old), list)) {
        return SR_OK;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    struct sr_bytes set = sr_name_set_pack(list, &packed);
    add_row(store, name, set);
    /* The caller's share of the database is charged for added rows, and is later refunded these
     * bytes. */
    *freed_bytes += row_bytes(name, old);
    for (struct sr_reader at = sr_name_set_reader(old);
         sr_entry_list_next_missing(&at, set, &name);) {
        if (sr_entry_is_mark(name)) {
            --*count_of(store, name);
        } else {
            /* The removal adds no row to the memtable, but the flush must still delete one. */
            store->active->entry_bytes += CHANGE_BYTES;
            *freed_bytes += row_bytes(name, key);
        }
    }
    for (struct sr_reader at = sr_reader_of(list.data, list.size);
         sr_entry_list_next_missing(&at, old, &name);) {
        if (sr_entry_is_mark(name)) {
            ++*count_of(store, name);
        } else {
            add_row(store, name, key);
        }
    }
    return SR_OK;
}

/* Indexed values of an erased person stay in LMDB's pages until the data key is rotated, which
 * the time of the first such erasure schedules. This applies if the database has ever had
 * entries. Those of deleted records and dropped indexes count too, because LMDB does not wipe
 * what it deletes. */
void sr_entries_note_erasure(struct sr_store *store, struct sr_bytes subject, uint64_t wall_ms)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
    if ((store->entries.was_used || store->entries.applied > 0) &&
        sr_entries_erased_ms(store) == 0) {
        store->entries.erased_ms = wall_ms;
        /* A flush stores the counts only if it has a row. This empty list has no other effect,
         * because the subject's records are deleted. */
        add_row(store, sr_entries_list_name(subject, &name), (struct sr_bytes){0});
    }
}

void sr_entries_count_marks(struct sr_store *store, struct sr_bytes set)
{
    struct sr_reader list = sr_name_set_reader(set);
    for (struct sr_bytes name; sr_entry_list_next(&list, &name);) {
        if (sr_entry_is_mark(name)) {
            ++*count_of(store, name);
        }
    }
}
