/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns records into a sorter's items, and the sorted items into rows. The key of an item is the
 * name of a row, whose encryption keeps the order. Its value is one byte of enum item_kind,
 * followed by the value of the row.
 *
 * Sorting makes duplicates adjacent, so finding them needs no lookup. But a unique index also
 * treats 1 and "1" as equal, whose names differ. A record with one of them therefore *claims* the
 * other name, with an item that is not written. It sorts directly after any entry of that name.
 */
#include "storage/mvcc/index/loader.h"

#include "base/check.h"
#include "storage/mvcc/flush.h"
#include "storage/mvcc/index/entries_impl.h"
#include "storage/mvcc/index/name_set.h"
#include "storage/mvcc/store_internal.h"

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
        if (name.data[1] > SR_ENTRY_SKIPPED) { /* the lower kinds are marks, which have no row */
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

/* ---- Appending ---- */

void sr_entry_loader_close(struct sr_entry_loader *loader)
{
    sr_entry_close(&loader->last);
}

static void replace(struct sr_buf *buf, struct sr_bytes content)
{
    sr_buf_clear(buf);
    sr_buf_reserve_wiping(buf, content.size);
    sr_buf_append(buf, content.data, content.size);
}

/* Compares an item with the last entry, and notes a duplicate. Returns whether it is a new row. */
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

/* Reads the items of one step. @cursor may be NULL if there is a conflict already. */
static int read_items(struct sr_entry_loader *loader, MDB_cursor *cursor, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf scratch = {0};
    while (loader->rows_read < sr_sorter_count(loader->rows) &&
           loader->step_bytes < loader->store->options.memtable_bytes_max) {
        struct sr_bytes name;
        struct sr_bytes item;
        SR_TRY(sr_sorter_next(loader->rows, &name, &item, err));
        struct sr_bytes value = {item.data + 1, item.size - 1};
        loader->rows_read++;
        loader->step_bytes += name.size + value.size + SR_ENCRYPTED_OVERHEAD_BYTES;
        if (check_item(loader, (enum item_kind)item.data[0], name, value) &&
            loader->conflicting == 0) {
            SR_TRY(sr_entries_append(loader->store, cursor, name, value, &scratch, err));
        }
    }
    return SR_OK;
}

static int append_rows(void *arg, MDB_txn *txn, struct sr_err *err)
{
    struct sr_entry_loader *loader = arg;
    struct sr_store *store = loader->store;
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    int code = mdb_cursor_open(txn, store->lmdb.entries, &cursor);
    if (code != 0) {
        return sr_lmdb_failed(code, "write entries", err);
    }
    /* From here on, a clear has work to do, and an erasure must schedule a rotation of the data
     * key. After a restart, the stored counts show that, so each transaction has them. */
    store->entries.was_used = true;
    SR_TRY(read_items(loader, cursor, err));
    return sr_entries_write_counts(store, txn, err);
}

int sr_entry_loader_step(struct sr_entry_loader *loader, struct sr_err *err)
{
    sr_check(loader->rows_read < sr_sorter_count(loader->rows));
    loader->step_bytes = 0;
    if (loader->conflicting != 0) {
        return read_items(loader, NULL, err);
    }
    sr_store_refresh(loader->store);
    if (!sr_store_has_space(loader->store)) {
        return sr_err_set(err, SR_NO_SPACE, "free disk space is below the reserve");
    }
    return sr_store_write_direct(loader->store, append_rows, loader, err);
}
