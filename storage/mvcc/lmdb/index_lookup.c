/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets LMDB search, then verifies the entry found and its predecessor: both must be authentic, and
 * the requested name must sort between them.
 */
#include "storage/mvcc/lmdb/index_lookup.h"

#include "storage/mvcc/lmdb/pages.h"

static int out_of_order(struct sr_view *view)
{
    return sr_err_set(&view->err, SR_CORRUPT, "index: names are out of order");
}

static int compare_keys(const struct sr_view *view, const MDB_val *a, const MDB_val *b)
{
    return sr_name_compare(view->store->lmdb.codec, a->mv_data, a->mv_size, b->mv_data, b->mv_size);
}

bool sr_index_page_is_intact(struct sr_view *view, const MDB_val *key)
{
    size_t page_bytes = view->store->lmdb.page_bytes;
    uintptr_t page = (uintptr_t)key->mv_data / page_bytes;

    if (page != view->checked_page && !sr_pages_leaf_is_intact(key->mv_data, page_bytes)) {
        return false;
    }
    view->checked_page = page;
    sr_read_ahead(&view->idx_ahead, key->mv_data, page_bytes);
    return true;
}

static int check_entry(struct sr_view *view, const MDB_val *key, const MDB_val *encrypted,
                       struct sr_version *ret_version)
{
    if (!sr_index_page_is_intact(view, key)) {
        return sr_err_set(&view->err, SR_CORRUPT, "index: corrupt page");
    }
    return sr_idx_entry_decrypt(&view->decryptor, view->txn, *key, *encrypted, ret_version,
                                &view->err);
}

int sr_index_lookup_seek(struct sr_view *view, MDB_cursor *cursor, MDB_val *wanted,
                         MDB_val *ret_encrypted, struct sr_version *ret_version, int *ret_status)
{
    const MDB_val sought = *wanted;
    struct sr_version neighbor;
    MDB_val before;
    MDB_val encrypted;
    int code = mdb_cursor_get(cursor, wanted, ret_encrypted, MDB_SET_RANGE);

    *ret_status = SR_OK;
    if (code != 0 && code != MDB_NOTFOUND) {
        return code;
    }
    if (code == 0) {
        *ret_status = compare_keys(view, &sought, wanted) > 0
                          ? out_of_order(view)
                          : check_entry(view, wanted, ret_encrypted, ret_version);
    }
    if (*ret_status != SR_OK) {
        return code;
    }
    int prev_code = mdb_cursor_get(cursor, &before, &encrypted, code == 0 ? MDB_PREV : MDB_LAST);
    if (prev_code != 0 && prev_code != MDB_NOTFOUND) {
        return prev_code;
    }
    if (prev_code == 0) {
        *ret_status = compare_keys(view, &before, &sought) >= 0
                          ? out_of_order(view)
                          : check_entry(view, &before, &encrypted, &neighbor);
    }
    if (*ret_status != SR_OK || code != 0) {
        return code;
    }
    /* Move back to the entry found. At the first entry there was no step back to undo. */
    return mdb_cursor_get(cursor, wanted, ret_encrypted, prev_code == 0 ? MDB_NEXT : MDB_FIRST);
}
