/* SPDX-License-Identifier: Apache-2.0
 *
 * Moves a cursor through the index. It steps over a few older versions of a name, and seeks again
 * when there are more. At a link it descends into the link's group, and afterward returns to the
 * row after the link.
 */
#include "storage/mvcc/scan_lmdb.h"

#include "storage/mvcc/lmdb/index_lookup.h"
#include "storage/mvcc/lmdb/links.h"

/* Entries stepped over one by one before the tree is searched again. */
#define STEPS_MAX 4
/* How many names without a visible version are skipped before one is returned. */
#define HIDDEN_MAX 64

/* Move the cursor to @key, as sr_index_lookup_seek does. */
static int seek(struct sr_lmdb_scan *scan, MDB_val *key, MDB_val *encrypted, int *ret_status)
{
    struct sr_version version;

    return sr_index_lookup_seek(scan->view, scan->cursor, key, encrypted, &version, ret_status);
}

/* Authenticates the entry (@key, @encrypted) at the cursor and makes it the current one. */
static int load_entry(struct sr_lmdb_scan *scan, const MDB_val *key, const MDB_val *encrypted)
{
    struct sr_view *view = scan->view;

    if (!sr_index_page_is_intact(view, key)) {
        return sr_err_set(&view->err, SR_CORRUPT, "index: corrupt page");
    }
    int status = sr_idx_entry_decrypt(&view->decryptor, view->txn, *key, *encrypted, &scan->version,
                                      &view->err);
    if (status == SR_OK) {
        scan->position.encrypted_name_size = key->mv_size - SR_IDX_SUFFIX_BYTES;
        memcpy(scan->position.bytes, key->mv_data, scan->position.encrypted_name_size);
    }
    return status;
}

/* Decrypts the name at the current position, which the scan then returns. */
static int decode_name(struct sr_lmdb_scan *scan)
{
    int status = sr_name_decrypt(
        scan->view->store->lmdb.codec, (struct sr_bytes){scan->links.data, scan->links.size},
        (struct sr_bytes){scan->position.bytes, scan->position.encrypted_name_size}, &scan->name,
        &scan->view->err);

    scan->valid = status == SR_OK;
    return status;
}

/* ---- Groups ---- */

static void update_group(struct sr_lmdb_scan *scan)
{
    if (scan->links.size > 0) {
        sr_name_group(scan->view->store->lmdb.codec,
                      scan->links.data + scan->links.size - SR_LINK_BYTES, scan->group);
    }
}

static bool is_in_group(const struct sr_lmdb_scan *scan)
{
    if (scan->links.size == 0) {
        return !sr_name_is_grouped(scan->view->store->lmdb.codec, scan->position.bytes);
    }
    return scan->position.encrypted_name_size > SR_GROUP_BYTES &&
           memcmp(scan->position.bytes, scan->group, SR_GROUP_BYTES) == 0;
}

/* Moves the current position from a link to the start of its group. */
static void enter_group(struct sr_lmdb_scan *scan)
{
    sr_buf_append(&scan->links, scan->position.bytes, SR_LINK_BYTES);
    update_group(scan);
    memcpy(scan->position.bytes, scan->group, SR_GROUP_BYTES);
    scan->position.encrypted_name_size = SR_GROUP_BYTES;
    sr_idx_key_set_first(&scan->position);
}

/* Moves the current position past the link of its group. */
static void leave_group(struct sr_lmdb_scan *scan)
{
    scan->links.size -= SR_LINK_BYTES;
    memcpy(scan->position.bytes, scan->links.data + scan->links.size, SR_LINK_BYTES);
    scan->position.encrypted_name_size = SR_LINK_BYTES;
    sr_idx_key_set_last(&scan->position);
    update_group(scan);
}

/* ---- The scan ---- */

/* Find the first name with a visible version, starting with the entry (@key, @encrypted) at the
 * cursor. @code and @status are the results of moving the cursor there. */
static int find_visible(struct sr_lmdb_scan *scan, int code, int status, MDB_val *key,
                        MDB_val *encrypted)
{
    size_t hidden = 0;

    scan->valid = false;
    for (;;) {
        if (status == SR_OK && code != MDB_NOTFOUND) {
            status = code == 0 ? load_entry(scan, key, encrypted)
                               : sr_lmdb_failed(code, "scan index", &scan->view->err);
        }
        if (status != SR_OK) {
            return status;
        }
        bool is_too_new = false;
        if (code == MDB_NOTFOUND || !is_in_group(scan)) {
            if (scan->links.size == 0) {
                return SR_OK;
            }
            leave_group(scan);
        } else if (scan->version.mod_revision == SR_LINK_REVISION) {
            enter_group(scan);
        } else if (scan->version.mod_revision <= scan->revision) {
            return decode_name(scan);
        } else {
            is_too_new = true;
            sr_idx_key_set_revision(&scan->position, scan->revision);
        }
        *key = sr_idx_key_val(&scan->position);
        code = seek(scan, key, encrypted, &status);
        if (is_too_new && code == 0 && status == SR_OK && !sr_idx_key_same(&scan->position, key)) {
            hidden += 1 + scan->links.size / SR_LINK_BYTES;
        }
        if (hidden >= HIDDEN_MAX) { /* return the name as if it had been deleted */
            scan->version =
                (struct sr_version){.mod_revision = scan->version.mod_revision, .tombstone = true};
            scan->hidden = true;
            return decode_name(scan);
        }
    }
}

int sr_lmdb_scan_open(struct sr_lmdb_scan *scan, struct sr_view *view, struct sr_bytes begin,
                      bool above, int64_t revision)
{
    MDB_val key;
    MDB_val encrypted;
    int status;
    int code;

    scan->view = view;
    scan->revision = revision;
    scan->valid = false;
    if (view->open_status != SR_OK) {
        return view->open_status;
    }
    sr_lmdb_enter(&view->store->lmdb);
    code = mdb_cursor_open(view->txn, view->store->lmdb.idx, &scan->cursor);
    if (code != 0) {
        return sr_lmdb_failed(code, "open scan", &view->err);
    }
    /* No stored name is as long as this bound, so truncate it: the names after the bound are those
     * after its first SR_KEY_BYTES_MAX bytes. */
    if (begin.size > SR_KEY_BYTES_MAX) {
        begin.size = SR_KEY_BYTES_MAX;
        above = true;
    }
    scan->position.encrypted_name_size =
        sr_name_encrypt_links(view->store->lmdb.codec, begin, &scan->links, scan->position.bytes);
    update_group(scan);
    if (above) {
        sr_idx_key_set_last(&scan->position);
    } else {
        sr_idx_key_set_first(&scan->position);
    }
    key = sr_idx_key_val(&scan->position);
    code = seek(scan, &key, &encrypted, &status);
    return find_visible(scan, code, status, &key, &encrypted);
}

int sr_lmdb_scan_next(struct sr_lmdb_scan *scan)
{
    MDB_val key;
    MDB_val encrypted;
    int status;
    int code;

    sr_lmdb_enter(&scan->view->store->lmdb);
    for (int steps = 0; steps < STEPS_MAX && !scan->hidden; steps++) {
        code = mdb_cursor_get(scan->cursor, &key, &encrypted, MDB_NEXT);
        if (code != 0 || !sr_idx_key_same(&scan->position, &key)) {
            return find_visible(scan, code, SR_OK, &key, &encrypted);
        }
    }
    scan->hidden = false;
    sr_idx_key_set_last(&scan->position);
    key = sr_idx_key_val(&scan->position);
    code = seek(scan, &key, &encrypted, &status);
    return find_visible(scan, code, status, &key, &encrypted);
}

void sr_lmdb_scan_close(struct sr_lmdb_scan *scan)
{
    if (scan->cursor != NULL) {
        mdb_cursor_close(scan->cursor);
    }
    scan->cursor = NULL;
    sr_buf_close(&scan->links);
    sr_buf_wipe(&scan->name);
}
