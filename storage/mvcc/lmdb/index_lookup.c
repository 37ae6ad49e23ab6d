/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets LMDB search, then verifies the entry found and its predecessor: both must be authentic, and
 * the requested name must sort between them.
 *
 * LMDB has no checksums, and trusts the names that it compares in the index. One altered name can
 * misdirect a search, which would then return an old version or miss a key without any error. Such
 * a search ends next to the altered name, or at a position that is out of order. Decrypting a row's
 * header authenticates its name and revision. The row found does not suffice, because it can be
 * authentic while the altered row is just before it. A row that was removed cleanly passes these
 * checks; only the digests of the tables reveal that.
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
    /* The key points into LMDB's map, so its address identifies its leaf. A page does not change
     * within a transaction, so consecutive rows of one leaf need only one check. The view clears
     * checked_page for each new transaction, and a leaf that fails is not remembered. */
    uintptr_t page = (uintptr_t)key->mv_data / page_bytes;

    if (page != view->checked_page && !sr_pages_leaf_is_intact(key->mv_data, page_bytes)) {
        return false;
    }
    view->checked_page = page;
    /* Every row of a scan passes through here. The kernel's own read-ahead is off for this file, so
     * a scan would otherwise wait for the disk at each uncached leaf. */
    sr_read_ahead(&view->idx_ahead, key->mv_data, page_bytes);
    return true;
}

static int check_entry(struct sr_view *view, const MDB_val *key, const MDB_val *encrypted,
                       struct sr_version *ret_version)
{
    /* The page comes first, because a corrupt size would make the decryption read beyond it. */
    if (!sr_index_page_is_intact(view, key)) {
        return sr_err_set(&view->err, SR_CORRUPT, "index: corrupt page");
    }
    return sr_idx_entry_decrypt(&view->decryptor, view->txn, *key, *encrypted, ret_version,
                                &view->err);
}

/* Returns LMDB's code. Corruption is reported in @ret_status, because it can accompany both a
 * row that was found and MDB_NOTFOUND. */
int sr_index_lookup_seek(struct sr_view *view, MDB_cursor *cursor, MDB_val *wanted,
                         MDB_val *ret_encrypted, struct sr_version *ret_version, int *ret_status)
{
    /* LMDB overwrites *wanted with the key that it finds. */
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
        /* A row of another name is authenticated too, because the caller concludes from it that the
         * key does not exist. */
        *ret_status = compare_keys(view, &sought, wanted) > 0
                          ? out_of_order(view)
                          : check_entry(view, wanted, ret_encrypted, ret_version);
    }
    if (*ret_status != SR_OK) {
        return code;
    }
    /* If the search found nothing, the last row of the table must confirm that. */
    int prev_code = mdb_cursor_get(cursor, &before, &encrypted, code == 0 ? MDB_PREV : MDB_LAST);
    if (prev_code != 0 && prev_code != MDB_NOTFOUND) {
        return prev_code;
    }
    if (prev_code == 0) {
        /* The predecessor must be strictly smaller. Otherwise the search has passed the row that it
         * should have found. */
        *ret_status = compare_keys(view, &before, &sought) >= 0
                          ? out_of_order(view)
                          : check_entry(view, &before, &encrypted, &neighbor);
    }
    /* In both cases there is no row to return to, and the caller must not step from the cursor. */
    if (*ret_status != SR_OK || code != 0) {
        return code;
    }
    /* Move back to the entry found. At the first entry there was no step back to undo. A scan
     * continues from the cursor. */
    return mdb_cursor_get(cursor, wanted, ret_encrypted, prev_code == 0 ? MDB_NEXT : MDB_FIRST);
}
