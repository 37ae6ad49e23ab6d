/* SPDX-License-Identifier: Apache-2.0
 *
 * Moves a cursor through the index. It steps over a few older versions of a name one by one, and
 * searches the tree again when there are more.
 */
#include "storage/mvcc/scan_lmdb.h"

#include "storage/mvcc/index_lookup.h"

/* Entries stepped over one by one before the tree is searched again. */
#define STEPS_MAX 4
/* How many names without a visible version are skipped before one is returned. */
#define HIDDEN_MAX 64

/* Move the cursor to @key, as sr_index_lookup_seek does. */
static int seek(struct sr_lmdb_scan *scan, MDB_val *key, MDB_val *sealed, int *ret_status)
{
    struct sr_version version;

    return sr_index_lookup_seek(scan->view, scan->cursor, key, sealed, &version, ret_status);
}

/* Skip the entry at the cursor, whose revision is too new. Check first that the entry is
 * authentic. */
static int pass_over(struct sr_lmdb_scan *scan, struct sr_bytes encrypted_name, int64_t revision,
                     const MDB_val *sealed)
{
    struct sr_view *view = scan->view;
    struct sr_version version;

    memcpy(scan->place.bytes, encrypted_name.data, encrypted_name.size);
    scan->place.encrypted_name_size = encrypted_name.size;
    return sr_header_open(&view->decryptor, view->txn, encrypted_name, revision, sealed, &version,
                          &view->err);
}

static int set_name(struct sr_lmdb_scan *scan, struct sr_bytes encrypted_name)
{
    int status = sr_key_decode(scan->view->store->lmdb.codec, encrypted_name.data,
                               encrypted_name.size, scan->name, &scan->name_size, &scan->view->err);

    if (status != SR_OK) {
        return status;
    }
    memcpy(scan->place.bytes, encrypted_name.data, encrypted_name.size);
    scan->place.encrypted_name_size = encrypted_name.size;
    return SR_OK;
}

/* Return the name that was just skipped, as if it had been deleted. */
static int show_hidden(struct sr_lmdb_scan *scan, int64_t revision)
{
    struct sr_bytes encrypted_name = {scan->place.bytes, scan->place.encrypted_name_size};
    int status = sr_key_decode(scan->view->store->lmdb.codec, encrypted_name.data,
                               encrypted_name.size, scan->name, &scan->name_size, &scan->view->err);

    scan->version = (struct sr_version){.mod_revision = revision, .tombstone = true};
    scan->hidden = status == SR_OK;
    scan->valid = status == SR_OK;
    return status;
}

/* Find the first name with a visible version, starting with the entry (@key, @sealed) at the
 * cursor. @code and @status are the results of moving the cursor there. */
static int settle(struct sr_lmdb_scan *scan, int code, int status, MDB_val *key, MDB_val *sealed)
{
    struct sr_view *view = scan->view;
    struct sr_bytes encrypted_name;
    int64_t revision;
    unsigned hidden = 0;

    scan->valid = false;
    for (;;) {
        if (status != SR_OK) {
            return status;
        }
        if (code == MDB_NOTFOUND) {
            return SR_OK;
        }
        if (code != 0) {
            return sr_lmdb_failed(code, "scan index", &view->err);
        }
        if (!sr_index_page_is_whole(view, key)) {
            return sr_err_set(&view->err, SR_CORRUPT, "index: a page is damaged");
        }
        code = sr_idx_key_parse(key, &encrypted_name, &revision, &view->err);
        if (code != SR_OK) {
            return code;
        }
        if (revision <= scan->revision) {
            break;
        }
        status = pass_over(scan, encrypted_name, revision, sealed);
        if (status != SR_OK) {
            return status;
        }
        sr_idx_key_set_revision(&scan->place, scan->revision);
        *key = sr_idx_key_val(&scan->place);
        code = seek(scan, key, sealed, &status);
        if (code == 0 && status == SR_OK && !sr_idx_key_same(&scan->place, key) &&
            ++hidden == HIDDEN_MAX) {
            return show_hidden(scan, revision);
        }
    }
    code = set_name(scan, encrypted_name);
    if (code == SR_OK) {
        code = sr_header_open(&view->decryptor, view->txn, encrypted_name, revision, sealed,
                              &scan->version, &view->err);
    }
    scan->valid = code == SR_OK;
    return code;
}

int sr_lmdb_scan_open(struct sr_lmdb_scan *scan, struct sr_view *view, struct sr_bytes begin,
                      bool above, int64_t revision)
{
    MDB_val key;
    MDB_val sealed;
    int status;
    int code;

    scan->view = view;
    scan->revision = revision;
    scan->valid = false;
    if (view->broken != SR_OK) {
        return view->broken;
    }
    sr_lmdb_enter(&view->store->lmdb);
    code = mdb_cursor_open(view->txn, view->store->lmdb.idx, &scan->cursor);
    if (code != 0) {
        return sr_lmdb_failed(code, "open scan", &view->err);
    }
    /* No stored name is as long as this bound. Cut it: the names after the bound are those after
     * its first SR_KEY_BYTES_MAX bytes. */
    if (begin.size > SR_KEY_BYTES_MAX) {
        begin.size = SR_KEY_BYTES_MAX;
        above = true;
    }
    scan->place.encrypted_name_size =
        sr_key_encode(view->store->lmdb.codec, begin.data, begin.size, scan->place.bytes);
    if (above) {
        sr_idx_key_set_last(&scan->place);
    } else {
        sr_idx_key_set_first(&scan->place);
    }
    key = sr_idx_key_val(&scan->place);
    code = seek(scan, &key, &sealed, &status);
    return settle(scan, code, status, &key, &sealed);
}

int sr_lmdb_scan_next(struct sr_lmdb_scan *scan)
{
    MDB_val key;
    MDB_val sealed;
    int status;
    int code;

    sr_lmdb_enter(&scan->view->store->lmdb);
    for (int steps = 0; steps < STEPS_MAX && !scan->hidden; steps++) {
        code = mdb_cursor_get(scan->cursor, &key, &sealed, MDB_NEXT);
        if (code != 0 || !sr_idx_key_same(&scan->place, &key)) {
            return settle(scan, code, SR_OK, &key, &sealed);
        }
    }
    scan->hidden = false;
    sr_idx_key_set_last(&scan->place);
    key = sr_idx_key_val(&scan->place);
    code = seek(scan, &key, &sealed, &status);
    return settle(scan, code, status, &key, &sealed);
}

void sr_lmdb_scan_close(struct sr_lmdb_scan *scan)
{
    if (scan->cursor != NULL) {
        mdb_cursor_close(scan->cursor);
    }
    scan->cursor = NULL;
}
