/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the lists and entries of a memtable in the table `entries` (entries.c has the terms).
 *
 * The flush compares each list with the stored one, and deletes the entries that have become stale.
 * Each deletion may dirty a page, which LMDB holds in memory until the commit. So after a limit,
 * the flush only writes tombstones, and later flushes finish the work.
 */
#include "storage/mvcc/index/block_editor.h"
#include "storage/mvcc/index/entries_impl.h"
#include "storage/mvcc/store_internal.h"

#define COUNTS_NAME "entries"

/* ---- The counts ---- */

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

int sr_entries_write_counts(struct sr_store *store, MDB_txn *txn, struct sr_err *err)
{
    uint64_t counts[SR_ENTRY_COUNTS];
    for (size_t i = 0; i < SR_ENTRY_COUNTS; i++) {
        counts[i] = store->entries.counts[i];
    }
    return put_counts(&store->lmdb, txn, counts, sr_entries_erased_ms(store), err);
}

/* ---- The items ---- */

/* Replacing a list touches all three kinds of items. Each has its own editor, so that the block of
 * the list stays in memory meanwhile. */
struct flush {
    struct sr_store *store;
    MDB_txn *txn;
    struct sr_block_editor lists;
    struct sr_block_editor entries;
    struct sr_block_editor tombstones;
    struct sr_work deletions; /* of entries, until the rest is deferred */
    bool has_tombstones;      /* false saves a search for each list */
};

static void flush_close(struct flush *flush)
{
    sr_block_editor_close(&flush->lists);
    sr_block_editor_close(&flush->entries);
    sr_block_editor_close(&flush->tombstones);
}

/* A deferred list may name an entry that another record has taken since. */
static int delete_entry(struct flush *flush, struct sr_bytes list_name, struct sr_bytes name,
                        struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf owner = {0};
    struct sr_bytes key;
    sr_work_spend(&flush->deletions, 1);
    SR_TRY(sr_block_editor_get(&flush->entries, name, &key, err));
    return sr_bytes_equal(sr_entries_list_name(key, &owner), list_name)
               ? sr_block_editor_set(&flush->entries, (struct sr_item){.name = name}, err)
               : SR_OK;
}

/* Deletes the entries of @from that neither @list nor @kept has. */
static int delete_entries(struct flush *flush, struct sr_bytes list_name, struct sr_bytes from,
                          struct sr_bytes list, struct sr_bytes kept, struct sr_err *err)
{
    struct sr_reader reader = sr_name_set_reader(from);
    for (struct sr_bytes entry; sr_entry_list_next_missing(&reader, list, &entry);) {
        if (!sr_entry_is_mark(entry) && !sr_name_set_has(kept, entry)) {
            SR_TRY(delete_entry(flush, list_name, entry, err));
        }
    }
    return SR_OK;
}

/* Defers the replacement of the stored list @name by @list. The tombstone's value begins with that
 * name, so it is not empty even if @list is. The editor would take an empty value for a deletion.
 */
static int write_tombstone(struct flush *flush, struct sr_bytes tombstone_name,
                           struct sr_bytes name, struct sr_bytes list, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    /* Growing the buffer could leave copies of the plaintext that are not wiped. */
    sr_buf_reserve(&value, 1 + name.size + list.size);
    sr_buf_append_u8(&value, (uint8_t)name.size);
    sr_buf_append(&value, name.data, name.size);
    sr_buf_append(&value, list.data, list.size);
    flush->has_tombstones = true;
    return sr_block_editor_set(&flush->tombstones,
                               (struct sr_item){tombstone_name, sr_buf_bytes(&value)}, err);
}

/* Writes @list, and deletes the entries that only its stored version has, or defers both. */
static int write_list(struct flush *flush, struct sr_bytes name, struct sr_bytes list,
                      struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf buffer = {0};
    struct sr_bytes tombstone_name = sr_entries_tombstone_name(name, &buffer);
    struct sr_bytes old;
    struct sr_bytes tombstone = {0};
    SR_TRY(sr_block_editor_get(&flush->lists, name, &old, err));
    if (flush->has_tombstones) {
        SR_TRY(sr_block_editor_get(&flush->tombstones, tombstone_name, &tombstone, err));
    }
    /* The tombstone is about to be replaced. No item will then name the entries that only its
     * successor had, so their deletion cannot be deferred. Those that the old list has too are
     * handled with that list below. */
    SR_TRY(delete_entries(flush, name, sr_entries_successor(tombstone), list, old, err));
    /* The old list stays, because it names the entries that are still to be deleted. */
    if (old.size > 0 && flush->deletions.left == 0) {
        return write_tombstone(flush, tombstone_name, name, list, err);
    }
    if (tombstone.size > 0) {
        SR_TRY(
            sr_block_editor_set(&flush->tombstones, (struct sr_item){.name = tombstone_name}, err));
    }
    SR_TRY(delete_entries(flush, name, old, list, (struct sr_bytes){0}, err));
    return sr_block_editor_set(&flush->lists, (struct sr_item){name, list}, err);
}

/* Sets flush->has_tombstones, and fills @ret with the first block of them, or makes it empty. */
static int read_first_tombstones(struct flush *flush, struct sr_buf *ret, struct sr_err *err)
{
    const struct sr_lmdb *lmdb = &flush->store->lmdb;
    const struct sr_bytes first = {&(uint8_t){SR_TOMBSTONE_GROUP}, 1};
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    MDB_val key = {0};
    MDB_val encrypted = {0};
    /* Unlike the seek below, the editor verifies that no altered key hides a tombstone. */
    SR_TRY(sr_block_editor_get(&flush->tombstones, first, &(struct sr_bytes){0}, err));
    SR_TRY(sr_block_editor_store(&flush->tombstones, err));
    sr_buf_clear(ret);
    /* Tombstones sort last, so any row here has them. */
    int code = mdb_cursor_open(flush->txn, lmdb->entries, &cursor);
    code = code == 0 ? sr_block_seek(lmdb, cursor, first, &key, &encrypted) : code;
    flush->has_tombstones = code == 0;
    if (code != 0) {
        return code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read entries", err);
    }
    return sr_block_decrypt(&flush->store->decryptor, flush->txn, key, encrypted, ret, err);
}

/* Replaces the lists that have tombstones, as far as the deletions last. */
static int remove_deferred(struct flush *flush, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf block = {0};
    /* Each round reads the first block again, because write_list has deleted the previous one. */
    for (;;) {
        SR_TRY(read_first_tombstones(flush, &block, err));
        flush->store->entries.has_deferred = flush->has_tombstones; /* it requests another flush */
        if (!flush->has_tombstones || flush->deletions.left == 0) {
            return SR_OK;
        }
        struct sr_reader items = sr_reader_of(block.data, block.size);
        for (struct sr_item item; flush->deletions.left > 0 && sr_block_next(&items, &item);) {
            /* The item is authentic, so if it is not a tombstone, corruption has misdirected the
             * seek. */
            if (item.name.data[0] != SR_TOMBSTONE_GROUP) {
                return sr_err_set(err, SR_CORRUPT, "entries: names are out of order");
            }
            const struct sr_bytes name = {item.value.data + 1, item.value.data[0]};
            SR_TRY(write_list(flush, name, sr_entries_successor(item.value), err));
            /* Each list costs one unit, so that lists without entries cannot make the loop
             * unbounded. */
            sr_work_spend(&flush->deletions, 1);
        }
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

static int write_changes(struct flush *flush, const struct sr_memtable *memtable,
                         const struct sr_memtable *rows, struct sr_err *err)
{
    struct sr_store *store = flush->store;
    SR_AUTO(sr_buf_wipe) struct sr_buf block = {0};
    /* has_deferred cannot replace this search, because it is unset after a restart, and can be the
     * result of an aborted transaction. */
    SR_TRY(read_first_tombstones(flush, &block, err));
    /* LMDB has no history of entries. A view with an earlier sequence number that opens during
     * this flush must start again, so this precedes the commit (view.c). */
    atomic_store(&store->entries.flushing, memtable->entry_sequence);
    /* Lists sort first, so an entry that moves to another record is deleted before it is put. */
    struct sr_memtable_cursor cursor;
    sr_memtable_seek(&cursor, rows, SR_SMALLEST_KEY, false);
    for (const struct sr_memtable_entry *row;
         (row = sr_memtable_next(&cursor, INT64_MAX)) != NULL;) {
        const struct sr_item item = {sr_memtable_key(row), sr_memtable_value(row)};
        if (row->key[0] == SR_LIST_GROUP) {
            SR_TRY(write_list(flush, item.name, item.value, err));
        } else if (is_listed(rows, row)) {
            SR_TRY(sr_block_editor_set(&flush->entries, item, err));
        }
    }
    /* These are the counts as of the freeze. The store's include later changes, which a replay of
     * the Raft log would count again. */
    return put_counts(&store->lmdb, flush->txn, memtable->entry_counts, memtable->entries_erased_ms,
                      err);
}

int sr_entries_write(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                     struct sr_err *err)
{
    SR_AUTO(flush_close)
    struct flush flush = {
        .store = store, .txn = txn, .deletions = {.left = store->options.memtable_entries_max}};
    SR_TRY(sr_block_editor_open(&flush.lists, store, txn, err));
    SR_TRY(sr_block_editor_open(&flush.entries, store, txn, err));
    SR_TRY(sr_block_editor_open(&flush.tombstones, store, txn, err));
    const struct sr_memtable *rows = memtable != NULL ? atomic_load(&memtable->entry_rows) : NULL;
    SR_TRY(rows != NULL ? write_changes(&flush, memtable, rows, err) : SR_OK);
    SR_TRY(remove_deferred(&flush, err)); /* it also stores the tombstones */
    SR_TRY(sr_block_editor_store(&flush.lists, err));
    return sr_block_editor_store(&flush.entries, err);
}
