/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains and searches the `attached` table. A row's key is the lease ID and the encrypted key
 * name. Its value is an encrypted empty string, which authenticates the row, preceded by the links
 * of a long key.
 *
 * The table finds the keys that must be deleted when a lease ends. It is current as of the last
 * flush, and the memtables list the keys that were attached since. Both only yield candidates,
 * because a later version may have detached a key. The links are the leading parts of a name
 * that is too long for LMDB, and are needed to decrypt it. Every write also updates the table's
 * digest, which reveals a row that was removed from the file.
 */
#include "storage/mvcc/lease/lease_keys.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "storage/mvcc/erasure/hidden.h"

#define ID_BYTES      8
#define ROW_BYTES_MAX (ID_BYTES + SR_ENCRYPTED_NAME_BYTES_MAX)

_Static_assert(ROW_BYTES_MAX <= 511, "LMDB's longest key");

/* Packs the row key. If @links is not NULL, it receives the links of @name. */
static size_t pack_row(const struct sr_lmdb *lmdb, int64_t lease, struct sr_bytes name,
                       struct sr_buf *links, uint8_t out[ROW_BYTES_MAX])
{
    sr_put_u64(out, (uint64_t)lease);
    return ID_BYTES + sr_name_encrypt_links(lmdb->codec, name, links, out + ID_BYTES);
}

static bool has_lease_id(const MDB_val *row, const uint8_t id[ID_BYTES])
{
    return row->mv_size > ID_BYTES && memcmp(row->mv_data, id, ID_BYTES) == 0;
}

/* ---- Writing ---- */

/* A revocation calls this, although it also deletes the keys. The ID can be granted again, and no
 * stale row may outlive its lease. */
int sr_attached_clear(struct sr_lmdb *lmdb, MDB_txn *txn, int64_t id, struct sr_err *err)
{
    uint8_t prefix[ID_BYTES];
    sr_put_u64(prefix, (uint64_t)id);
    MDB_cursor *cursor = NULL;
    int code = mdb_cursor_open(txn, lmdb->attached, &cursor);
    while (code == 0) {
        /* Seek again for each row, instead of relying on the cursor's position after a deletion. */
        MDB_val row = {sizeof(prefix), prefix};
        MDB_val value = {0};
        code = mdb_cursor_get(cursor, &row, &value, MDB_SET_RANGE);
        if (code != 0 || !has_lease_id(&row, prefix)) {
            break;
        }
        /* This comes first, because `row` points into the page that the deletion changes. If the
         * transaction fails, the flush restores the digests. */
        sr_table_digest_remove(&lmdb->digests, SR_DIGEST_ATTACHED, row);
        code = mdb_cursor_del(cursor, 0);
    }
    mdb_cursor_close(cursor);
    return code == 0 || code == MDB_NOTFOUND
               ? SR_OK
               : sr_lmdb_failed(code, "detach all keys from a lease", err);
}

static int put_row(struct sr_lmdb *lmdb, MDB_txn *txn, int64_t lease, struct sr_bytes name,
                   struct sr_buf *encrypted, struct sr_err *err)
{
    uint8_t row[ROW_BYTES_MAX];
    sr_buf_clear(encrypted);
    size_t size = pack_row(lmdb, lease, name, encrypted, row);
    SR_TRY(sr_value_encrypt(lmdb, txn, SR_DOMAIN_LEASE, (struct sr_bytes){row, size},
                            (struct sr_bytes){0}, encrypted, err));
    MDB_val key = {size, row};
    MDB_val value = {encrypted->size, encrypted->data};
    int code =
        sr_table_digest_put(&lmdb->digests, SR_DIGEST_ATTACHED, txn, lmdb->attached, key, value);
    return code == 0 ? SR_OK : sr_lmdb_failed(code, "attach a key to a lease", err);
}

static int delete_row(struct sr_lmdb *lmdb, MDB_txn *txn, int64_t lease, struct sr_bytes name,
                      struct sr_err *err)
{
    uint8_t row[ROW_BYTES_MAX];
    MDB_val key = {pack_row(lmdb, lease, name, NULL, row), row};
    int code = mdb_del(txn, lmdb->attached, &key, NULL);
    if (code == 0) {
        sr_table_digest_remove(&lmdb->digests, SR_DIGEST_ATTACHED, key);
    }
    /* The row is already gone if the lease was revoked. */
    return code == 0 || code == MDB_NOTFOUND
               ? SR_OK
               : sr_lmdb_failed(code, "detach a key from a lease", err);
}

int sr_attached_write(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_memtable *memtable,
                      struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf encrypted = {0};
    for (const struct sr_memtable_entry *entry = sr_memtable_log(memtable, 0, 0); entry != NULL;
         entry = sr_memtable_log_next(entry)) {
        int64_t before = entry->lease_before;
        int64_t now = entry->version.lease;
        /* An update that keeps its lease keeps its row. The import of a snapshot also sets both
         * to the same value for an old version whose lease is gone, so that it gets no row. */
        if (before == now) {
            continue;
        }
        if (before != 0) {
            SR_TRY(delete_row(lmdb, txn, before, sr_memtable_key(entry), err));
        }
        if (now != 0) {
            SR_TRY(put_row(lmdb, txn, now, sr_memtable_key(entry), &encrypted, err));
        }
    }
    return SR_OK;
}

/* ---- Reading ---- */

/* Adds @name if its newest version is attached to the lease. A listing for a client sets
 * omits_hidden, because even a key's name would reveal a hidden person. */
static int add_name(struct sr_lease_search *search, struct sr_view *view, struct sr_bytes name,
                    struct sr_err *err)
{
    struct sr_version version = {0};
    /* This also finds the keys of a person whose erasure is pending. They are hidden from
     * clients, but must still be deleted with their lease. */
    int status = sr_view_get_any(view, name, INT64_MAX, &version, err);
    if (status == SR_OK && !version.tombstone && version.lease == search->lease &&
        !(search->omits_hidden && sr_view_hides(view, name) != NULL)) {
        sr_buf_append_u16(&search->names.packed, (uint16_t)name.size);
        sr_buf_append(&search->names.packed, name.data, name.size);
        search->names.count++;
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* The other tables of the view have been flushed, so their rows are in LMDB. */
static int search_memory(struct sr_lease_search *search, struct sr_view *view, struct sr_err *err)
{
    for (int i = 0; i < SR_TABLES_WITH_VALUES; i++) {
        const struct sr_memtable_entry *entry =
            view->tables[i] == NULL
                ? NULL
                : sr_memtable_leases_first(&view->tables[i]->by_lease, search->lease);
        for (; entry != NULL; entry = entry->lease_next) {
            SR_TRY(add_name(search, view, sr_memtable_key(entry), err));
        }
    }
    return SR_OK;
}

static int visit_row(struct sr_lease_search *search, struct sr_view *view, const MDB_val *row,
                     const MDB_val *value, struct sr_err *err)
{
    struct sr_bytes row_key = {row->mv_data, row->mv_size};
    uint8_t nothing[1];
    /* The value must be whole links and one encrypted empty string. Neither size is authenticated
     * yet, and the buffers below rely on both. */
    if (row->mv_size > ROW_BYTES_MAX ||
        value->mv_size % SR_LINK_BYTES != SR_ENCRYPTED_OVERHEAD_BYTES) {
        (void)sr_err_set(&view->err, SR_CORRUPT, "lease attachment: invalid size");
        return sr_view_failed(view, err);
    }
    struct sr_bytes links = {value->mv_data, value->mv_size - SR_ENCRYPTED_OVERHEAD_BYTES};
    struct sr_bytes encrypted = {links.data + links.size, SR_ENCRYPTED_OVERHEAD_BYTES};
    int status = sr_value_decrypt(&view->decryptor, view->txn, SR_DOMAIN_LEASE, row_key, encrypted,
                                  nothing, &view->err);
    if (status != SR_OK) {
        return sr_view_failed(view, err);
    }
    /* The next batch has another view, and so cannot reuse the cursor. It resumes after the
     * encrypted name, because that is the order of the rows. */
    search->last_size = row_key.size - ID_BYTES;
    memcpy(search->last, row_key.data + ID_BYTES, search->last_size);
    if (sr_name_decrypt(view->store->lmdb.codec, links,
                        (struct sr_bytes){search->last, search->last_size}, &search->name,
                        &view->err) != SR_OK) {
        return sr_view_failed(view, err);
    }
    return add_name(search, view, sr_buf_bytes(&search->name), err);
}

static int search_rows(struct sr_lease_search *search, struct sr_view *view, size_t max,
                       struct sr_err *err)
{
    uint8_t start[ROW_BYTES_MAX + 1];
    sr_put_u64(start, (uint64_t)search->lease);
    memcpy(start + ID_BYTES, search->last, search->last_size);
    start[ID_BYTES + search->last_size] = 0; /* the first position after the last row */
    MDB_val row = {ID_BYTES + search->last_size + (search->last_size > 0), start};
    MDB_val value = {0};
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    int code = mdb_cursor_open(view->txn, view->store->lmdb.attached, &cursor);
    if (code == 0) {
        code = mdb_cursor_get(cursor, &row, &value, MDB_SET_RANGE);
    }
    size_t seen = 0;
    for (; code == 0 && has_lease_id(&row, start); seen++) {
        if (seen >= max) {
            return SR_AGAIN;
        }
        /* A long key takes more work, so each of its links counts as a row. */
        seen += value.mv_size / SR_LINK_BYTES;
        SR_TRY(visit_row(search, view, &row, &value, err));
        code = mdb_cursor_get(cursor, &row, &value, MDB_NEXT);
    }
    if (code != 0 && code != MDB_NOTFOUND) {
        (void)sr_lmdb_failed(code, "read the keys of a lease", &view->err);
        return sr_view_failed(view, err);
    }
    return SR_OK;
}

int sr_lease_search_step(struct sr_lease_search *search, struct sr_view *view, size_t max,
                         struct sr_err *err)
{
    if (view->open_status != SR_OK) {
        return sr_view_failed(view, err);
    }
    /* The memtables are searched first. If they came last, a flush between two batches could
     * move a key to a part of the table that was already read. They are searched only once, so a
     * key that is attached after the first batch may be missed. A revocation needs all keys, and so
     * searches in a single batch. */
    int status = search->started ? SR_OK : search_memory(search, view, err);
    search->started = true;
    SR_TRY(status);
    /* The table does not exist before the first lease is flushed. */
    if (view->has_leases) {
        sr_lmdb_enter(&view->store->lmdb);
        SR_TRY(search_rows(search, view, max, err));
    }
    return SR_OK;
}

void sr_lease_search_close(struct sr_lease_search *search)
{
    sr_buf_wipe(&search->name);
    sr_buf_wipe(&search->names.packed);
}

static int compare_names(const void *a, const void *b)
{
    return sr_bytes_compare(*(const struct sr_bytes *)a, *(const struct sr_bytes *)b);
}

/* Rows are in the order of their ciphertexts, which differs between members, and a key can be
 * found both in memory and in LMDB. Sorting gives all members the same list. */
struct sr_bytes *sr_lease_names_sort(const struct sr_lease_names *names, size_t *ret_count)
{
    struct sr_bytes *sorted = sr_calloc(names->count + 1, sizeof(*sorted));
    struct sr_reader reader = sr_reader_of(names->packed.data, names->packed.size);
    for (size_t i = 0; i < names->count; i++) {
        sorted[i] = sr_read_bytes(&reader, sr_read_u16(&reader));
    }
    qsort(sorted, names->count, sizeof(*sorted), compare_names);
    size_t count = 0;
    for (size_t i = 0; i < names->count; i++) {
        if (count == 0 || !sr_bytes_equal(sorted[count - 1], sorted[i])) {
            sorted[count++] = sorted[i];
        }
    }
    *ret_count = count;
    return sorted;
}

/* ---- Summaries ---- */

/* A summary has the cost of deleting a lease's keys. It is not stored, so it is computed on first
 * use. Apply needs it to limit the keys of a lease, whose expiry must delete them all in one
 * command. */
int sr_lease_summarize(struct sr_view *view, int64_t id, struct sr_lease_summary **ret,
                       struct sr_err *err)
{
    struct sr_lease_summary *summary = *ret = sr_lease_summary_of(view->store, id);
    if (summary == NULL || summary->is_known) {
        return SR_OK;
    }
    struct sr_lease_search search = {.lease = id};
    int status = sr_lease_search_step(&search, view, SIZE_MAX, err);
    size_t count = 0;
    SR_AUTO_PTR(sr_free) struct sr_bytes *keys = sr_lease_names_sort(&search.names, &count);
    /* After an error, the weight is incomplete. But the store has then failed, and applies no more
     * commands. */
    summary->is_known = true;
    for (size_t i = 0; i < count; i++) {
        summary->weight += (uint32_t)sr_key_weight(keys[i]);
    }
    sr_lease_search_close(&search);
    return status;
}

void sr_lease_move_key(struct sr_store *store, struct sr_bytes key, int64_t from, int64_t to)
{
    struct sr_lease_summary *source = sr_lease_summary_of(store, from);
    struct sr_lease_summary *destination = sr_lease_summary_of(store, to);
    /* An unknown summary stays 0, because its later search will see this change. */
    if (source != NULL && source->is_known) {
        source->weight -= (uint32_t)sr_key_weight(key);
    }
    if (destination != NULL && destination->is_known) {
        destination->weight += (uint32_t)sr_key_weight(key);
    }
}
