/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads deduplication entries for a snapshot or backup stream. They are numbered in apply order, so
 * those of a revision range are found by scanning backward from the newest.
 */
#include "storage/snapshot/requests.h"

#include "base/alloc.h"
#include "storage/mvcc/dedup/request_record.h"

static int add_requests(struct sr_view *view, MDB_cursor *cursor, uint64_t *number, uint64_t end,
                        struct sr_buf *chunk, struct sr_err *err)
{
    struct sr_dedup_entry *item = NULL;
    uint8_t bytes[SR_REQUEST_KEY_BYTES];
    MDB_val key;
    MDB_val encrypted;

    while (*number < end && chunk->size < SR_SNAPSHOT_CHUNK_FILL) {
        sr_put_u64(bytes, *number);
        key = (MDB_val){sizeof(bytes), bytes};
        int status = mdb_cursor_get(cursor, &key, &encrypted, MDB_SET_KEY);
        if (status == MDB_NOTFOUND) {
            return sr_err_set(err, SR_CORRUPT, "deduplication entry %llu is missing",
                              (unsigned long long)*number);
        }
        if (status != 0) {
            return sr_lmdb_failed(status, "read deduplication entry", err);
        }
        status =
            sr_request_record_decrypt(&view->decryptor, view->txn, &key, &encrypted, &item, err);
        SR_TRY(status);
        sr_snapshot_request_pack(item, chunk);
        sr_free(item);
        (*number)++;
    }
    return SR_OK;
}

int sr_snapshot_requests_add(struct sr_store *store, struct sr_view *view, uint64_t *number,
                             uint64_t end, struct sr_buf *chunk, struct sr_err *err)
{
    MDB_cursor *cursor;
    int status = mdb_cursor_open(view->txn, store->lmdb.request, &cursor);

    if (status != 0) {
        return sr_lmdb_failed(status, "read deduplication entries", err);
    }
    status = add_requests(view, cursor, number, end, chunk, err);
    mdb_cursor_close(cursor);
    return status;
}

/* Revisions never decrease as numbers increase, so scan backward from the last entry. */
static int find_requests(struct sr_view *view, MDB_cursor *cursor, int64_t first, int64_t until,
                         uint64_t *ret_first, uint64_t *ret_end, struct sr_err *err)
{
    struct sr_dedup_entry *item = NULL;
    int64_t revision = INT64_MAX;
    uint64_t number = 0;
    MDB_val key;
    MDB_val encrypted;
    int code = mdb_cursor_get(cursor, &key, &encrypted, MDB_LAST);

    *ret_first = *ret_end = 0;
    for (; code == 0; code = mdb_cursor_get(cursor, &key, &encrypted, MDB_PREV)) {
        SR_TRY(
            sr_request_record_decrypt(&view->decryptor, view->txn, &key, &encrypted, &item, err));
        revision = item->revision;
        number = item->number;
        sr_free(item);
        if (revision < first) {
            break;
        }
        *ret_first = number;
        if (revision > until || *ret_end == 0) {
            *ret_end = revision > until ? number : number + 1;
        }
    }
    return code == 0 || code == MDB_NOTFOUND
               ? SR_OK
               : sr_lmdb_failed(code, "read deduplication entries", err);
}

int sr_snapshot_requests_find(struct sr_store *store, struct sr_view *view, int64_t first,
                              int64_t until, uint64_t *ret_first, uint64_t *ret_end,
                              struct sr_err *err)
{
    MDB_cursor *cursor;
    int status = mdb_cursor_open(view->txn, store->lmdb.request, &cursor);

    if (status != 0) {
        return sr_lmdb_failed(status, "read deduplication entries", err);
    }
    status = find_requests(view, cursor, first, until, ret_first, ret_end, err);
    mdb_cursor_close(cursor);
    return status;
}

int sr_snapshot_requests_retained(struct sr_store *store, struct sr_view *view,
                                  const struct sr_request_clock *clock, uint64_t *ret_first,
                                  uint64_t *ret_count, struct sr_err *err)
{
    MDB_cursor *cursor = NULL;
    MDB_val key;
    MDB_val data;
    int code = mdb_cursor_open(view->txn, store->lmdb.request, &cursor);

    code = code == 0 ? mdb_cursor_get(cursor, &key, &data, MDB_LAST) : code;
    mdb_cursor_close(cursor);
    *ret_first = clock->first;
    *ret_count = 0;
    if (code != 0) {
        return code == MDB_NOTFOUND ? SR_OK
                                    : sr_lmdb_failed(code, "read deduplication entries", err);
    }
    if (key.mv_size != SR_REQUEST_KEY_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "deduplication entry: invalid size");
    }
    uint64_t last = sr_get_u64(key.mv_data); /* may have expired without being deleted yet */
    *ret_count = last < clock->first ? 0 : last - clock->first + 1;
    return SR_OK;
}
