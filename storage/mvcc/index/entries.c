/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes index entries and their lists, in the memtables and in the table `entries`.
 *
 * An index finds records by a field of their values. There are three kinds of rows, which sort
 * in this order:
 *
 *    1. A list has the names of one record's entries, so that they can be removed without its
 *       old value. It also has marks, which show whether an index has indexed or skipped the
 *       record. Marks are only counted. Rows have a list in the form of name_set.h.
 *    2. An entry maps a name (index ID, kind, indexed value) to the key of a record.
 *    3. A tombstone shows that a stored list is replaced, and contains its successor.
 *
 * Apply never deletes an entry. It only adds the new list and the new entries to the memtable. An
 * entry is stale if the current list of its record lacks it. That list is the one in a memtable, or
 * else the successor in a tombstone, or else the stored one.
 *
 * The flush deletes stale entries. Each deletion may dirty a page, which LMDB holds in memory
 * until the commit. So after a limit, the flush only writes tombstones, and later flushes finish
 * the work.
 */
#include "storage/mvcc/index/entries.h"

#include "base/check.h"
#include "storage/encryption/evp.h"
#include "storage/mvcc/index/entries_impl.h"
#include "storage/mvcc/index/name_set.h"
#include "storage/mvcc/lmdb/index_lookup.h"

#define COUNTS_NAME "entries"
/* The name of a list is this byte and the record's key. A longer key is cut, and gets a hash.
 * The name then fits into an LMDB key, and its size into the one byte that a tombstone has for
 * it. */
#define LIST_ID            0
#define LIST_KEY_BYTES_MAX 200
/* The name of a list's tombstone begins with this instead. It is above every index ID, so
 * tombstones sort last, and one seek finds the deferred work. */
#define TOMBSTONE_ID 254
/* What a row adds to its name and value in the database, roughly. */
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

static struct sr_reader names_in(struct sr_bytes set)
{
    struct sr_bytes list = sr_name_set_list(set);
    return sr_reader_of(list.data, list.size);
}

/* Reads the next name of @list that the set @other lacks. */
static bool next_missing(struct sr_reader *list, struct sr_bytes other, struct sr_bytes *ret_name)
{
    while (sr_entry_list_next(list, ret_name)) {
        if (!sr_name_set_has(other, *ret_name)) {
            return true;
        }
    }
    return false;
}

static bool is_mark(struct sr_bytes name)
{
    return name.data[1] <= SR_ENTRY_SKIPPED;
}

void sr_entry_append_hash(struct sr_buf *out, struct sr_bytes data)
{
    uint8_t digest[SR_DIGEST_BYTES];
    sr_check(sr_digest_of(data, digest));
    sr_buf_append(out, digest, SR_ENTRY_HASH_BYTES);
}

struct sr_bytes sr_entries_list_name(struct sr_bytes key, struct sr_buf *out)
{
    sr_buf_append_u8(out, LIST_ID);
    sr_buf_append(out, key.data, key.size < LIST_KEY_BYTES_MAX ? key.size : LIST_KEY_BYTES_MAX);
    if (key.size > LIST_KEY_BYTES_MAX) {
        sr_entry_append_hash(out, key);
    }
    return sr_buf_bytes(out);
}

static struct sr_bytes name_tombstone(struct sr_bytes list_name, struct sr_buf *out)
{
    sr_buf_append_u8(out, TOMBSTONE_ID);
    sr_buf_append(out, list_name.data + 1, list_name.size - 1);
    return sr_buf_bytes(out);
}

/* ---- Reading ---- */

static struct sr_bytes bytes_of(MDB_val val)
{
    return (struct sr_bytes){val.mv_data, val.mv_size};
}

/* A row's key has the form of the table `idx`, whose comparator it shares. */
MDB_val sr_entries_encrypt_name(const struct sr_lmdb *lmdb, struct sr_bytes name,
                                struct sr_idx_key *row)
{
    row->encrypted_name_size = sr_name_encrypt(lmdb->codec, name.data, name.size, row->bytes);
    sr_idx_key_set_revision(row, 0);
    return sr_idx_key_val(row);
}

int sr_entries_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_bytes row,
                       struct sr_bytes encrypted, struct sr_buf *ret, struct sr_err *err)
{
    /* The size is not authenticated yet, and decides an allocation. The bound allows for a list
     * with all entries and a mark for each index, each of up to 255 bytes, with its size and its
     * offset. */
    if (encrypted.size <= SR_ENCRYPTED_OVERHEAD_BYTES ||
        encrypted.size > (size_t)(SR_INDEX_ENTRIES_MAX + SR_INDEXES_MAX) *
                             (UINT8_MAX + 1 + SR_NAME_SET_OFFSET_BYTES)) {
        return sr_err_set(err, SR_CORRUPT, "entries: invalid size of a row");
    }
    sr_buf_wipe(ret);
    return sr_value_decrypt(decryptor, txn, SR_DOMAIN_ENTRIES, row, encrypted,
                            sr_buf_extend(ret, encrypted.size - SR_ENCRYPTED_OVERHEAD_BYTES), err);
}

/* Leaves @ret empty if there is no such row. */
static int get_stored(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_bytes name,
                      struct sr_buf *ret, struct sr_err *err)
{
    struct sr_idx_key buffer;
    MDB_val row = sr_entries_encrypt_name(decryptor->lmdb, name, &buffer);
    MDB_val value = {0};
    int code = mdb_get(txn, decryptor->lmdb->entries, &row, &value);
    if (code != 0) {
        return code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read entries", err);
    }
    return sr_entries_decrypt(decryptor, txn, bytes_of(row), bytes_of(value), ret, err);
}

/* Leaves @ret empty if the list has no tombstone. */
static int get_tombstone(struct sr_view *view, struct sr_bytes list_name, struct sr_buf *ret,
                         struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
    int status =
        get_stored(&view->decryptor, view->txn, name_tombstone(list_name, &name), ret, &view->err);
    return status == SR_OK ? SR_OK : sr_view_failed(view, err);
}

/* Returns the list that replaces the one with @tombstone, or an empty one if that is empty. */
static struct sr_bytes successor_in(const struct sr_buf *tombstone)
{
    struct sr_reader reader = sr_reader_of(tombstone->data, tombstone->size);
    struct sr_bytes list_name;
    return sr_entry_list_next(&reader, &list_name) ? sr_read_bytes(&reader, sr_reader_left(&reader))
                                                   : (struct sr_bytes){0};
}

/* Moves @cursor to a neighbor of @name, and reads that into @ret unless there is none. */
static int read_neighbor(struct sr_view *view, MDB_cursor *cursor, struct sr_bytes name,
                         MDB_cursor_op move, struct sr_entry *ret)
{
    const struct sr_lmdb *lmdb = &view->store->lmdb;
    struct sr_idx_key sought;
    MDB_val row = sr_entries_encrypt_name(lmdb, name, &sought);
    MDB_val value = {0};
    sr_buf_clear(&ret->name);
    int code = mdb_cursor_get(cursor, &row, &value, move);
    if (code != 0) {
        return code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read entries", &view->err);
    }
    if (!sr_index_page_is_intact(view, &row)) {
        return sr_err_set(&view->err, SR_CORRUPT, "entries: corrupt page");
    }
    SR_TRY(sr_entries_decrypt(&view->decryptor, view->txn, bytes_of(row), bytes_of(value),
                              &ret->key, &view->err));
    /* Drop the unused revision that sr_entries_encrypt_name has appended. */
    row.mv_size -= sizeof(int64_t);
    SR_TRY(
        sr_name_decrypt(lmdb->codec, (struct sr_bytes){0}, bytes_of(row), &ret->name, &view->err));
    return (sr_bytes_compare(sr_buf_bytes(&ret->name), name) >= 0) == (move == MDB_SET_RANGE)
               ? SR_OK
               : sr_err_set(&view->err, SR_CORRUPT, "entries: names are out of order");
}

/* Reads the rows on both sides of @name, although only one is wanted. An altered name can
 * misdirect LMDB's search, which would then hide an entry (index_lookup.h). A failure is in
 * view->err. */
static int seek_stored(struct sr_view *view, struct sr_bytes name, bool is_before,
                       struct sr_entry *ret)
{
    SR_AUTO(sr_entry_close) struct sr_entry other = {0};
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    struct sr_entry *after = is_before ? &other : ret;
    SR_TRY(view->open_status);
    sr_lmdb_enter(&view->store->lmdb);
    int code = mdb_cursor_open(view->txn, view->store->lmdb.entries, &cursor);
    if (code != 0) {
        return sr_lmdb_failed(code, "read entries", &view->err);
    }
    SR_TRY(read_neighbor(view, cursor, name, MDB_SET_RANGE, after));
    /* An authentic row with this very name shows that the search has skipped nothing. */
    if (!is_before && sr_bytes_equal(sr_buf_bytes(&after->name), name)) {
        return SR_OK;
    }
    return read_neighbor(view, cursor, name, after->name.size > 0 ? MDB_PREV : MDB_LAST,
                         is_before ? ret : &other);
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
        ret->is_stale = tombstone.size > 0 &&
                        !sr_name_set_has(successor_in(&tombstone), sr_buf_bytes(&ret->name));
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
    sr_lmdb_enter(&view->store->lmdb);
    SR_AUTO(sr_buf_wipe) struct sr_buf tombstone = {0};
    SR_TRY(get_tombstone(view, sr_buf_bytes(&name), &tombstone, err));
    if (tombstone.size > 0) {
        struct sr_bytes list = successor_in(&tombstone);
        sr_buf_append(ret, list.data, list.size);
        return SR_OK;
    }
    int status = get_stored(&view->decryptor, view->txn, sr_buf_bytes(&name), ret, &view->err);
    return status == SR_OK ? SR_OK : sr_view_failed(view, err);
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
    SR_AUTO(sr_entry_close) struct sr_entry stored = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf tombstone = {0};
    struct sr_bytes name = sr_entries_list_name(key, &buffer);
    struct sr_bytes old = {0};
    /* Unlike get_stored, seek_stored verifies that a missing list is really absent. If corruption
     * hid the old list, its marks would be counted twice. A tombstone exists only beside a stored
     * list. */
    const struct sr_memtable_entry *recent = get_recent(writer, name);
    if (recent != NULL) {
        old = sr_memtable_value(recent);
    } else if (seek_stored(writer, name, false, &stored) != SR_OK) {
        return sr_view_failed(writer, err);
    } else if (sr_bytes_equal(sr_buf_bytes(&stored.name), name)) {
        SR_TRY(get_tombstone(writer, name, &tombstone, err));
        old = tombstone.size > 0 ? successor_in(&tombstone) : sr_buf_bytes(&stored.key);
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
    for (struct sr_reader at = names_in(old); next_missing(&at, set, &name);) {
        if (is_mark(name)) {
            --*count_of(store, name);
        } else {
            /* The removal adds no row to the memtable, but the flush must still delete one. */
            store->active->entry_bytes += CHANGE_BYTES;
            *freed_bytes += row_bytes(name, key);
        }
    }
    for (struct sr_reader at = sr_reader_of(list.data, list.size); next_missing(&at, old, &name);) {
        if (is_mark(name)) {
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

/* ---- Flushing ---- */

/* The row COUNTS_NAME of the table `meta`. Each field is a u64. */
struct packed_counts {
    uint8_t counts[SR_ENTRY_COUNTS][8];
    uint8_t erased_ms[8];
};

int sr_entries_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err)
{
    struct packed_counts packed;
    size_t size = 0;
    int status = sr_meta_plaintext_size(&store->lmdb, txn, COUNTS_NAME, &size, err);
    if (status != SR_OK) {
        return status == SR_NOT_FOUND ? SR_OK : status;
    }
    SR_TRY(sr_meta_get_decrypted(&store->decryptor, txn, COUNTS_NAME, (uint8_t *)&packed,
                                 sizeof(packed), err));
    store->entries.was_used = true;
    for (size_t i = 0; i < SR_ENTRY_COUNTS; i++) {
        store->entries.counts[i] = sr_get_u64(packed.counts[i]);
    }
    store->entries.erased_ms = sr_get_u64(packed.erased_ms);
    return SR_OK;
}

static int put_counts(struct sr_lmdb *lmdb, MDB_txn *txn, const uint64_t counts[SR_ENTRY_COUNTS],
                      uint64_t erased_ms, struct sr_err *err)
{
    struct packed_counts packed;
    for (size_t i = 0; i < SR_ENTRY_COUNTS; i++) {
        sr_put_u64(packed.counts[i], counts[i]);
    }
    sr_put_u64(packed.erased_ms, erased_ms);
    return sr_meta_put_encrypted(lmdb, txn, COUNTS_NAME,
                                 (struct sr_bytes){(const uint8_t *)&packed, sizeof(packed)}, err);
}

/* A flush visits its rows in order. One cursor follows it, so that a row next to the previous one
 * needs no search from the root, in which each comparison decrypts a block of a name. */
struct flush {
    struct sr_store *store;
    MDB_txn *txn;
    MDB_cursor *cursor;
    struct sr_work deletions; /* of entries, until the rest is deferred */
    bool has_tombstones;      /* false saves a search for each list */
    struct sr_buf encrypted;  /* the value that is being written */
};

static void flush_close(struct flush *flush)
{
    mdb_cursor_close(flush->cursor);
    sr_buf_close(&flush->encrypted);
}

/* Leaves @ret empty if there is no such row. */
static int read_row(struct flush *flush, struct sr_bytes name, struct sr_buf *ret,
                    struct sr_err *err)
{
    struct sr_idx_key buffer;
    MDB_val row = sr_entries_encrypt_name(&flush->store->lmdb, name, &buffer);
    MDB_val value = {0};
    int code = mdb_cursor_get(flush->cursor, &row, &value, MDB_SET);
    if (code != 0) {
        return code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read entries", err);
    }
    return sr_entries_decrypt(&flush->store->decryptor, flush->txn, bytes_of(row), bytes_of(value),
                              ret, err);
}

/* An empty @value deletes the row, if it exists. */
static int write_row(struct flush *flush, struct sr_bytes name, struct sr_bytes value,
                     struct sr_err *err)
{
    struct sr_lmdb *lmdb = &flush->store->lmdb;
    struct sr_idx_key buffer;
    MDB_val row = sr_entries_encrypt_name(lmdb, name, &buffer);
    int code = 0;
    if (value.size == 0) {
        code = sr_table_digest_delete(&lmdb->digests, SR_DIGEST_ENTRIES, flush->txn, lmdb->entries,
                                      row);
    } else {
        sr_buf_clear(&flush->encrypted);
        SR_TRY(sr_value_encrypt(lmdb, flush->txn, SR_DOMAIN_ENTRIES, bytes_of(row), value,
                                &flush->encrypted, err));
        code = sr_table_digest_put_near(&lmdb->digests, SR_DIGEST_ENTRIES, flush->cursor, row,
                                        sr_lmdb_val(sr_buf_bytes(&flush->encrypted)));
    }
    return code == 0 || code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "write entries", err);
}

/* A deferred list may name an entry that another record has taken since. */
static int delete_entry(struct flush *flush, struct sr_bytes list_name, struct sr_bytes name,
                        struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf key = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf owner = {0};
    sr_work_spend(&flush->deletions, 1);
    SR_TRY(get_stored(&flush->store->decryptor, flush->txn, name, &key, err));
    return sr_bytes_equal(sr_entries_list_name(sr_buf_bytes(&key), &owner), list_name)
               ? write_row(flush, name, (struct sr_bytes){0}, err)
               : SR_OK;
}

/* Deletes the entries of @from that neither @list nor @kept has. */
static int delete_entries(struct flush *flush, struct sr_bytes list_name, struct sr_bytes from,
                          struct sr_bytes list, struct sr_bytes kept, struct sr_err *err)
{
    struct sr_reader reader = names_in(from);
    for (struct sr_bytes entry; next_missing(&reader, list, &entry);) {
        if (!is_mark(entry) && !sr_name_set_has(kept, entry)) {
            SR_TRY(delete_entry(flush, list_name, entry, err));
        }
    }
    return SR_OK;
}

/* Writes @list, and deletes the entries that only its stored version has, or defers both. */
static int write_list(struct flush *flush, struct sr_bytes name, struct sr_bytes list,
                      struct sr_err *err)
{
    struct sr_store *store = flush->store;
    SR_AUTO(sr_buf_wipe) struct sr_buf old = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf buffer = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf tombstone = {0};
    struct sr_bytes tombstone_name = name_tombstone(name, &buffer);
    SR_TRY(read_row(flush, name, &old, err));
    if (flush->has_tombstones) {
        SR_TRY(get_stored(&store->decryptor, flush->txn, tombstone_name, &tombstone, err));
    }
    /* The tombstone is about to be replaced. No row will then name the entries that only its
     * successor had, so their deletion cannot be deferred. Those that the old list has too are
     * handled with that list below. */
    SR_TRY(delete_entries(flush, name, successor_in(&tombstone), list, sr_buf_bytes(&old), err));
    /* The old list stays, because it names the entries that are still to be deleted. The
     * tombstone's value begins with the list's name, so it is not empty even if the successor is.
     * write_row would take an empty value for a deletion. */
    if (old.size > 0 && flush->deletions.left == 0) {
        sr_buf_wipe(&tombstone);
        /* Growing the buffer could leave copies of the plaintext that are not wiped. */
        sr_buf_reserve(&tombstone, 1 + name.size + list.size);
        sr_buf_append_u8(&tombstone, (uint8_t)name.size);
        sr_buf_append(&tombstone, name.data, name.size);
        sr_buf_append(&tombstone, list.data, list.size);
        flush->has_tombstones = true;
        return write_row(flush, tombstone_name, sr_buf_bytes(&tombstone), err);
    }
    if (tombstone.size > 0) {
        SR_TRY(write_row(flush, tombstone_name, (struct sr_bytes){0}, err));
    }
    SR_TRY(delete_entries(flush, name, sr_buf_bytes(&old), list, (struct sr_bytes){0}, err));
    return write_row(flush, name, list, err);
}

/* Sets flush->has_tombstones. If there are any, reads the first into @ret. */
static int read_first_tombstone(struct flush *flush, struct sr_buf *ret, struct sr_err *err)
{
    struct sr_idx_key buffer;
    MDB_val row = sr_entries_encrypt_name(&flush->store->lmdb,
                                          (struct sr_bytes){&(uint8_t){TOMBSTONE_ID}, 1}, &buffer);
    MDB_val value = {0};
    /* Tombstones sort last, so any row here is one. */
    int code = mdb_cursor_get(flush->cursor, &row, &value, MDB_SET_RANGE);
    flush->has_tombstones = code == 0;
    if (code != 0) {
        return code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read entries", err);
    }
    return sr_entries_decrypt(&flush->store->decryptor, flush->txn, bytes_of(row), bytes_of(value),
                              ret, err);
}

/* Replaces the lists that have tombstones, as far as the deletions last. */
static int remove_deferred(struct flush *flush, struct sr_err *err)
{
    struct sr_store *store = flush->store;
    SR_AUTO(sr_buf_wipe) struct sr_buf tombstone = {0};
    /* Each list costs one unit, so that lists without entries cannot make the loop unbounded. Each
     * round seeks the first tombstone again, because write_list has deleted the previous one. */
    for (;; sr_work_spend(&flush->deletions, 1)) {
        SR_TRY(read_first_tombstone(flush, &tombstone, err));
        store->entries.has_deferred = flush->has_tombstones; /* it requests another flush */
        if (!flush->has_tombstones || flush->deletions.left == 0) {
            return SR_OK;
        }
        struct sr_reader reader = sr_reader_of(tombstone.data, tombstone.size);
        struct sr_bytes name = sr_read_bytes(&reader, sr_read_u8(&reader));
        /* The row is authentic, so if it is not a tombstone, corruption has misdirected the
         * seek. */
        if (reader.failed || name.size < 2 || name.data[0] != LIST_ID) {
            return sr_err_set(err, SR_CORRUPT, "entries: names are out of order");
        }
        SR_TRY(write_list(flush, name, successor_in(&tombstone), err));
    }
}

/* Whether @entry is still current. A later change in the same memtable may have dropped it, and
 * then no stored list would ever cause its deletion. @rows always has the record's list, because
 * sr_entries_set adds it before the entries. */
static bool is_listed(const struct sr_memtable *rows, const struct sr_memtable_entry *entry)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
    const struct sr_memtable_entry *list =
        sr_memtable_get(rows, sr_entries_list_name(sr_memtable_value(entry), &name), INT64_MAX);
    return sr_name_set_has(sr_memtable_value(list), sr_memtable_key(entry));
}

int sr_entries_write(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                     struct sr_err *err)
{
    SR_AUTO(flush_close)
    struct flush flush = {
        .store = store, .txn = txn, .deletions = {.left = store->options.memtable_entries_max}};
    int code = mdb_cursor_open(txn, store->lmdb.entries, &flush.cursor);
    if (code != 0) {
        return sr_lmdb_failed(code, "write entries", err);
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf tombstone = {0};
    const struct sr_memtable *rows = memtable != NULL ? atomic_load(&memtable->entry_rows) : NULL;
    if (rows == NULL) {
        return remove_deferred(&flush, err);
    }
    /* has_deferred cannot replace this search, because it is unset after a restart, and can be the
     * result of an aborted transaction. */
    SR_TRY(read_first_tombstone(&flush, &tombstone, err));
    /* LMDB has no history of entries. A view with an earlier sequence number that opens during
     * this flush must start again, so this precedes the commit (view.c). */
    atomic_store(&store->entries.flushing, memtable->entry_sequence);
    /* Lists sort first, so an entry that moves to another record is deleted before it is put. */
    struct sr_memtable_cursor cursor;
    sr_memtable_seek(&cursor, rows, SR_SMALLEST_KEY, false);
    for (const struct sr_memtable_entry *row;
         (row = sr_memtable_next(&cursor, INT64_MAX)) != NULL;) {
        if (row->key[0] == LIST_ID) {
            SR_TRY(write_list(&flush, sr_memtable_key(row), sr_memtable_value(row), err));
        } else if (is_listed(rows, row)) {
            SR_TRY(write_row(&flush, sr_memtable_key(row), sr_memtable_value(row), err));
        }
    }
    SR_TRY(remove_deferred(&flush, err));
    /* These are the counts as of the freeze. The store's include later changes, which a replay of
     * the Raft log would count again. */
    return put_counts(&store->lmdb, txn, memtable->entry_counts, memtable->entries_erased_ms, err);
}

/* ---- Loading in bulk ---- */

int sr_entries_append(struct sr_lmdb *lmdb, MDB_cursor *cursor, struct sr_bytes row,
                      struct sr_bytes value, struct sr_buf *scratch, struct sr_err *err)
{
    sr_buf_clear(scratch);
    SR_TRY(sr_value_encrypt(lmdb, mdb_cursor_txn(cursor), SR_DOMAIN_ENTRIES, row, value, scratch,
                            err));
    int code = sr_table_digest_append(&lmdb->digests, SR_DIGEST_ENTRIES, cursor, sr_lmdb_val(row),
                                      sr_lmdb_val(sr_buf_bytes(scratch)));
    return code == 0 ? SR_OK : sr_lmdb_failed(code, "write entries", err);
}

void sr_entries_count_marks(struct sr_store *store, struct sr_bytes set)
{
    struct sr_reader list = names_in(set);
    for (struct sr_bytes name; sr_entry_list_next(&list, &name);) {
        if (is_mark(name)) {
            ++*count_of(store, name);
        }
    }
}

int sr_entries_write_counts(struct sr_store *store, MDB_txn *txn, struct sr_err *err)
{
    uint64_t counts[SR_ENTRY_COUNTS];
    for (size_t i = 0; i < SR_ENTRY_COUNTS; i++) {
        counts[i] = store->entries.counts[i];
    }
    return put_counts(&store->lmdb, txn, counts, sr_entries_erased_ms(store), err);
}
