/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns records into a sorter's items, and those into blocks (block.h). The key of a sorter's item
 * is its name. Its value is one byte of enum item_kind, followed by the value to be stored.
 *
 * Sorting makes duplicates adjacent, so finding them needs no lookup. But a unique index also
 * treats 1 and "1" as equal, whose names differ. A record with one of them therefore *claims* the
 * other name, with an item that is not written. It sorts directly after any entry of that name.
 *
 * LMDB has only one writer. So a batch of items is read from the sorter beforehand, which can
 * overlap with writing the previous batch.
 */
#include "storage/mvcc/index/loader.h"

#include "base/check.h"
#include "base/thread.h"
#include "storage/mvcc/flush.h"
#include "storage/mvcc/index/block.h"
#include "storage/mvcc/index/entries_impl.h"
#include "storage/mvcc/store_internal.h"

/* What an item adds to its name and value in a full page, at most. */
#define ITEM_OVERHEAD_BYTES 56

enum item_kind { ITEM_LIST, ITEM_ENTRY, ITEM_CLAIM };

/* ---- Clearing ---- */

static int delete_rows(void *arg, MDB_txn *txn, struct sr_err *err)
{
    struct sr_store *store = arg;
    int code = mdb_drop(txn, store->lmdb.entries, 0);
    if (code != 0) {
        return sr_lmdb_failed(code, "delete entries", err);
    }
    store->lmdb.digests.sums[SR_DIGEST_ENTRIES] = 0;
    for (size_t i = 0; i < SR_ENTRY_COUNTS; i++) {
        store->entries.counts[i] = 0;
    }
    return sr_entries_write_counts(store, txn, err);
}

int sr_entries_clear(struct sr_store *store, struct sr_err *err)
{
    sr_check(store->frozen == NULL && store->active->entry_rows == NULL);
    /* Stored counts mark a database as one that has had entries, whose data key must be rotated
     * after an erasure. */
    if (!store->entries.was_used && store->entries.applied == 0) {
        return SR_OK;
    }
    return sr_store_write_direct(store, delete_rows, store, err);
}

/* ---- Sorting ---- */

static struct sr_bytes pack_item(enum item_kind kind, struct sr_bytes value, struct sr_buf *out)
{
    sr_buf_clear(out);
    sr_buf_reserve_wiping(out, 1 + value.size);
    sr_buf_append_u8(out, (uint8_t)kind);
    sr_buf_append(out, value.data, value.size);
    return sr_buf_bytes(out);
}

int sr_entries_sort_record(struct sr_sorter *rows, size_t input, struct sr_bytes key,
                           struct sr_bytes list, struct sr_bytes claims, struct sr_err *err)
{
    if (list.size == 0) {
        return SR_OK;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf list_name = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf item = {0};
    struct sr_bytes set = sr_name_set_pack(list, &packed);
    struct sr_bytes name = sr_entries_list_name(key, &list_name);
    SR_TRY(sr_sorter_add(rows, input, name, pack_item(ITEM_LIST, set, &item), err));
    struct sr_reader names = sr_reader_of(list.data, list.size);
    while (sr_entry_list_next(&names, &name)) {
        if (!sr_entry_is_mark(name)) {
            SR_TRY(sr_sorter_add(rows, input, name, pack_item(ITEM_ENTRY, key, &item), err));
        }
    }
    /* Candidates may have duplicates, which the build of their index lists. */
    names = sr_reader_of(claims.data, claims.size);
    while (sr_entry_list_next(&names, &name)) {
        if (name.data[1] != SR_ENTRY_CANDIDATE && !sr_name_set_has(set, name)) {
            SR_TRY(sr_sorter_add(rows, input, name, pack_item(ITEM_CLAIM, key, &item), err));
        }
    }
    return SR_OK;
}

/* ---- Preparing a batch ---- */

static void replace(struct sr_buf *buf, struct sr_bytes content)
{
    sr_buf_clear(buf);
    sr_buf_reserve_wiping(buf, content.size);
    sr_buf_append(buf, content.data, content.size);
}

/* Compares an item with the last entry, and notes a duplicate. Returns whether to store it. */
static bool check_item(struct sr_entry_loader *loader, enum item_kind kind, struct sr_bytes name,
                       struct sr_bytes value)
{
    if (sr_bytes_equal(name, sr_buf_bytes(&loader->last.name))) {
        if (!sr_bytes_equal(value, sr_buf_bytes(&loader->last.key))) {
            loader->conflicting |= sr_index_bit(name.data[0]);
        }
        return false;
    }
    if (kind == ITEM_ENTRY) {
        replace(&loader->last.name, name);
        replace(&loader->last.key, value);
    }
    return kind != ITEM_CLAIM;
}

/* Fills the empty loader->next. It changes only that, the sorter, `last`, and `conflicting`. */
static int prepare_batch(struct sr_entry_loader *loader, struct sr_err *err)
{
    struct sr_entry_batch *batch = &loader->next;
    const uint64_t left = sr_sorter_count(loader->rows) - loader->items_done;
    const size_t bytes_max = loader->store->options.memtable_bytes_max;
    for (; batch->items < left && batch->bytes < bytes_max; batch->items++) {
        struct sr_bytes name;
        struct sr_bytes item;
        SR_TRY(sr_sorter_next(loader->rows, &name, &item, err));
        enum item_kind kind = (enum item_kind)item.data[0];
        struct sr_bytes value = {item.data + 1, item.size - 1};
        batch->bytes += name.size + value.size + ITEM_OVERHEAD_BYTES;
        if (check_item(loader, kind, name, value) && loader->conflicting == 0) {
            sr_block_insert(&batch->kept, batch->kept.size, (struct sr_item){name, value});
        }
    }
    return SR_OK;
}

struct preparation {
    struct sr_entry_loader *loader;
    struct sr_err err;
};

static void *run_preparation(void *arg)
{
    struct preparation *preparation = arg;
    preparation->err.status = prepare_batch(preparation->loader, &preparation->err);
    return NULL;
}

/* ---- Writing a batch ---- */

/* @scratch gets only ciphertext. */
static int append_block(struct sr_store *store, MDB_cursor *cursor, struct sr_bytes block,
                        struct sr_buf *scratch, struct sr_err *err)
{
    struct sr_lmdb *lmdb = &store->lmdb;
    struct sr_reader items = sr_reader_of(block.data, block.size);
    for (struct sr_item item; sr_block_next(&items, &item) && item.name.data[0] == SR_LIST_GROUP;) {
        sr_entries_count_marks(store, item.value);
    }
    struct sr_idx_key key;
    sr_block_key(lmdb, block, &key);
    SR_TRY(sr_block_encrypt(lmdb, mdb_cursor_txn(cursor), block, &key, scratch, err));
    int code = sr_table_digest_append(&lmdb->digests, SR_DIGEST_ENTRIES, cursor,
                                      sr_idx_key_val(&key), sr_lmdb_val(sr_buf_bytes(scratch)));
    return code == 0 ? SR_OK : sr_lmdb_failed(code, "write entries", err);
}

static int append_rows(void *arg, MDB_txn *txn, struct sr_err *err)
{
    const struct sr_entry_loader *loader = arg;
    struct sr_store *store = loader->store;
    SR_AUTO(sr_buf_close) struct sr_buf scratch = {0};
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    int code = mdb_cursor_open(txn, store->lmdb.entries, &cursor);
    if (code != 0) {
        return sr_lmdb_failed(code, "write entries", err);
    }
    /* From here on, a clear has work to do, and an erasure must schedule a rotation of the data
     * key. After a restart, the stored counts show that, so each transaction has them. */
    store->entries.was_used = true;
    size_t bytes_max = 0;
    SR_TRY(sr_block_bytes_max(&store->lmdb, txn, &bytes_max, err));
    for (struct sr_bytes rest = sr_buf_bytes(&loader->current.kept); rest.size > 0;) {
        SR_TRY(append_block(store, cursor, sr_block_cut(&rest, bytes_max), &scratch, err));
    }
    return sr_entries_write_counts(store, txn, err);
}

static int write_batch(struct sr_entry_loader *loader, struct sr_err *err)
{
    sr_store_refresh(loader->store);
    if (!sr_store_has_space(loader->store)) {
        return sr_err_set(err, SR_NO_SPACE, "free disk space is below the reserve");
    }
    return sr_store_write_direct(loader->store, append_rows, loader, err);
}

/* Without a second thread, the next step prepares its batch itself. */
static int write_and_prepare(struct sr_entry_loader *loader, struct sr_err *err)
{
    struct preparation preparation = {.loader = loader};
    pthread_t thread;
    if (!loader->uses_thread ||
        sr_thread_start(&thread, "sr-merge", run_preparation, &preparation) != 0) {
        return write_batch(loader, err);
    }
    int status = write_batch(loader, err);
    sr_check(pthread_join(thread, NULL) == 0);
    SR_TRY(status);
    if (preparation.err.status != SR_OK && err != NULL) {
        *err = preparation.err;
    }
    return preparation.err.status;
}

int sr_entry_loader_step(struct sr_entry_loader *loader, struct sr_err *err)
{
    sr_check(loader->items_done < sr_sorter_count(loader->rows));
    SR_TRY(loader->next.items == 0 ? prepare_batch(loader, err) : SR_OK);
    struct sr_buf spare = loader->current.kept;
    sr_buf_clear(&spare);
    loader->current = loader->next;
    loader->next = (struct sr_entry_batch){.kept = spare};
    loader->items_done += loader->current.items;
    return loader->conflicting == 0 ? write_and_prepare(loader, err) : SR_OK;
}

void sr_entry_loader_close(struct sr_entry_loader *loader)
{
    sr_buf_wipe(&loader->current.kept);
    sr_buf_wipe(&loader->next.kept);
    sr_entry_close(&loader->last);
}
