/* SPDX-License-Identifier: Apache-2.0
 *
 * Queues control rows in the memtable, writes them with its flush, and reads them back.
 *
 * A control row is one fact, such as a user, a legal hold, or an erasure, that a restore must
 * not roll back. Snapshots and backups carry these rows. In LMDB, a row's key is a keyed hash of
 * its ID, and its value is its revision followed by the encrypted row. The head, in `meta`, has
 * the log index of the last change and the highest revision, so that a change can be noticed
 * without reading the table.
 */
#include "storage/mvcc/control/control_table.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/siphash.h"
#include "storage/mvcc/control/open_requests.h"

#define HEAD_NAME      "control"
#define HEAD_BYTES     16
#define KEY_BYTES      16
#define REVISION_BYTES 8
/* The first byte of the keys of holds, so that loading them need not decrypt a million erasures. */
#define HOLD_KEY_START 0xff
/* Likewise for open requests. Their tombstones, of which there are as many, keep the plain key. */
#define OPEN_REQUEST_KEY_START 0xfe
/* Likewise for closed requests, so that listing them need not decrypt the date of each person. */
#define CLOSED_REQUEST_KEY_START 0xfd
#define POSITION_BYTES           (sizeof(uint64_t) + KEY_BYTES)

static bool is_closed_request(uint8_t kind)
{
    return kind == SR_CONTROL_CERTIFICATE_KIND || kind == SR_CONTROL_DROPPED_REQUEST_KIND;
}

/* ---- Apply thread ---- */

/* A change of this index makes a backup due. Other state that changes without a revision, such as
 * the compression dictionaries, calls this without a row for that effect. */
void sr_control_note_change(struct sr_store *store)
{
    /* applied_index advances only when the entry is published, so the current entry is the next
     * one. */
    store->apply.control.index = store->apply.applied_index + 1;
}

static bool can_look_up(uint8_t kind)
{
    return kind == SR_CONTROL_HOLD_KIND || kind == SR_CONTROL_ERASURE_KIND ||
           kind == SR_CONTROL_DATE_KIND || sr_control_is_register_kind(kind);
}

/* Lets views find the @packed row until it is flushed. */
static void add_recent(struct sr_store *store, struct sr_bytes packed)
{
    struct sr_memtable *active = store->active;
    if (active->recent_rows == NULL) {
        active->recent_rows = sr_memtable_new(store->hash_key);
    }
    sr_memtable_add(active->recent_rows, (struct sr_bytes){packed.data, SR_CONTROL_ID_BYTES},
                    packed, (struct sr_bytes){0},
                    &(struct sr_version){.mod_revision = (int64_t)active->control_rows.size,
                                         .value_size = (uint32_t)packed.size});
}

/* The row replaces the stored one unconditionally, so that apply need not read the table. A command
 * is always the newest change, and a merge selects the newer rows beforehand. */
void sr_control_put(struct sr_store *store, const struct sr_control_row *row)
{
    struct sr_control_head *head = &store->apply.control;
    struct sr_buf *rows = &store->active->control_rows;
    size_t start = rows->size;
    sr_control_row_pack(row, rows);
    if (can_look_up(row->id[0])) {
        add_recent(store, (struct sr_bytes){rows->data + start, rows->size - start});
    }
    if (row->id[0] == SR_CONTROL_OPEN_REQUEST_KIND) {
        sr_open_requests_set(store->open_requests, row->id + 1, row->value.size > 0);
    }
    sr_control_note_change(store);
    /* The rows of a snapshot arrive in the order of their IDs, hence the maximum. An incremental
     * backup skips the table if this is before its start, so a lower value could omit rows. */
    head->revision = row->revision > head->revision ? row->revision : head->revision;
}

/* After an error, the earlier rows stay queued. The callers are the import of a snapshot and a
 * restore, which then fail before their store is used. */
int sr_control_put_list(struct sr_store *store, struct sr_reader *reader, struct sr_err *err)
{
    struct sr_control_row row;
    while (sr_control_row_read(reader, &row)) {
        sr_control_put(store, &row);
    }
    return reader->failed ? sr_err_set(err, SR_CORRUPT, "truncated control row") : SR_OK;
}

/* Other threads call this, so it reads the published copy. `self` lets it lock the mutex of a const
 * store. */
uint64_t sr_store_control_index(const struct sr_store *store)
{
    pthread_mutex_lock(&store->self->mutex);
    uint64_t index = store->published.control.index;
    pthread_mutex_unlock(&store->self->mutex);
    return index;
}

/* ---- Writing ---- */

/* An ID is a plain hash of a name, so as a key it would confirm a guess of a user or a person to
 * anyone who has the disk. */
static void derive_key(const struct sr_lmdb *lmdb, const uint8_t id[SR_CONTROL_ID_BYTES],
                       uint8_t out[KEY_BYTES])
{
    uint8_t input[1 + SR_CONTROL_ID_BYTES];
    memcpy(input + 1, id, SR_CONTROL_ID_BYTES);
    /* SipHash yields 64 bits. Two hashes make a collision, which would overwrite another row,
     * negligible. */
    for (size_t half = 0; half < 2; half++) {
        input[0] = (uint8_t)half;
        sr_put_u64(out + 8 * half,
                   sr_siphash(lmdb->digests.key, (struct sr_bytes){input, sizeof(input)}));
    }
    if (id[0] == SR_CONTROL_HOLD_KIND) {
        out[0] = HOLD_KEY_START;
    } else if (is_closed_request(id[0])) {
        out[0] = CLOSED_REQUEST_KEY_START;
    }
}

/* An open request and its tombstone have different keys. Changes the plain @key to that of @row,
 * and deletes the other. */
static int move_request(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_control_row *row,
                        uint8_t key[KEY_BYTES], struct sr_err *err)
{
    uint8_t other[KEY_BYTES];
    memcpy(other, key, KEY_BYTES);
    (row->value.size > 0 ? key : other)[0] = OPEN_REQUEST_KEY_START;
    int code = sr_table_digest_delete(&lmdb->digests, SR_DIGEST_CONTROL, txn, lmdb->control,
                                      (MDB_val){KEY_BYTES, other});
    return code == 0 || code == MDB_NOTFOUND ? SR_OK
                                             : sr_lmdb_failed(code, "delete a control row", err);
}

/* The revision stays unencrypted, so that readers can select rows by it. It is authenticated
 * together with the key, which is the start of the associated data. */
static int write_row(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_control_row *row,
                     struct sr_bytes packed, struct sr_buf *value, struct sr_err *err)
{
    uint8_t aad[KEY_BYTES + REVISION_BYTES];
    derive_key(lmdb, row->id, aad);
    if (row->id[0] == SR_CONTROL_OPEN_REQUEST_KIND) {
        SR_TRY(move_request(lmdb, txn, row, aad, err));
    }
    sr_put_u64(aad + KEY_BYTES, (uint64_t)row->revision);
    sr_buf_clear(value);
    sr_buf_append_u64(value, (uint64_t)row->revision);
    SR_TRY(sr_value_encrypt(lmdb, txn, SR_DOMAIN_CONTROL, (struct sr_bytes){aad, sizeof(aad)},
                            packed, value, err));
    /* The digest reveals a row that is later removed, or replaced by an older one. */
    int code = sr_table_digest_put(&lmdb->digests, SR_DIGEST_CONTROL, txn, lmdb->control,
                                   (MDB_val){KEY_BYTES, aad}, (MDB_val){value->size, value->data});
    return code == 0 ? SR_OK : sr_lmdb_failed(code, "write a control row", err);
}

int sr_control_write(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                     struct sr_err *err)
{
    const struct sr_buf *rows = &memtable->control_rows;
    struct sr_reader reader = sr_reader_of(rows->data, rows->size);
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    struct sr_control_row row;
    /* The list is in the order of the changes, so the last row of each ID remains. */
    for (size_t start = 0; sr_control_row_read(&reader, &row); start = reader.offset) {
        struct sr_bytes packed = {rows->data + start, reader.offset - start};
        SR_TRY(write_row(&store->lmdb, txn, &row, packed, &value, err));
    }
    /* The head can change without a row, through sr_control_note_change. Only this thread writes
     * `durable`, so reading it needs no mutex. */
    const struct sr_control_head *head = &memtable->state.control;
    if (head->index == store->durable.control.index &&
        head->revision == store->durable.control.revision) {
        return SR_OK;
    }
    uint8_t packed[HEAD_BYTES];
    sr_put_u64(packed, head->index);
    sr_put_u64(packed + 8, (uint64_t)head->revision);
    return sr_meta_put_encrypted(&store->lmdb, txn, HEAD_NAME,
                                 (struct sr_bytes){packed, sizeof(packed)}, err);
}

/* ---- Reading ---- */

int sr_control_head_load(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_control_head *ret,
                         struct sr_err *err)
{
    uint8_t packed[HEAD_BYTES];
    size_t size = 0;
    int status = sr_meta_plaintext_size(decryptor->lmdb, txn, HEAD_NAME, &size, err);
    /* The head is not written until it first changes. */
    if (status == SR_NOT_FOUND) {
        return SR_OK;
    }
    SR_TRY(status);
    SR_TRY(sr_meta_get_decrypted(decryptor, txn, HEAD_NAME, packed, sizeof(packed), err));
    *ret = (struct sr_control_head){sr_get_u64(packed), (int64_t)sr_get_u64(packed + 8)};
    return SR_OK;
}

int sr_control_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_bytes key,
                       struct sr_bytes value, struct sr_buf *out, struct sr_err *err)
{
    uint8_t aad[KEY_BYTES + REVISION_BYTES];
    /* Both sizes come from the disk. The copies below must stay in bounds, and the subtractions
     * must not wrap around. */
    if (key.size != KEY_BYTES || value.size <= REVISION_BYTES + SR_ENCRYPTED_OVERHEAD_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "control: invalid size");
    }
    memcpy(aad, key.data, KEY_BYTES);
    memcpy(aad + KEY_BYTES, value.data, REVISION_BYTES);
    struct sr_bytes encrypted = {value.data + REVISION_BYTES, value.size - REVISION_BYTES};
    /* Earlier rows in @out can have password hashes. */
    sr_buf_reserve_wiping(out, encrypted.size);
    SR_TRY_PREFIX(sr_value_decrypt(decryptor, txn, SR_DOMAIN_CONTROL,
                                   (struct sr_bytes){aad, sizeof(aad)}, encrypted,
                                   sr_buf_extend(out, encrypted.size - SR_ENCRYPTED_OVERHEAD_BYTES),
                                   err),
                  err, "control");
    return SR_OK;
}

int sr_control_read_holds(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_buf *out,
                          struct sr_err *err)
{
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    /* About one in 256 other rows also starts with this byte. The caller filters them out. */
    uint8_t start[KEY_BYTES] = {HOLD_KEY_START};
    MDB_val key = {sizeof(start), start};
    MDB_val value = {0};
    int code = mdb_cursor_open(txn, decryptor->lmdb->control, &cursor);
    for (MDB_cursor_op step = MDB_SET_RANGE;
         code == 0 && (code = mdb_cursor_get(cursor, &key, &value, step)) == 0; step = MDB_NEXT) {
        SR_TRY(sr_control_decrypt(decryptor, txn, (struct sr_bytes){key.mv_data, key.mv_size},
                                  (struct sr_bytes){value.mv_data, value.mv_size}, out, err));
    }
    return code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read the legal holds", err);
}

int sr_control_load_open_requests(struct sr_store *store, MDB_txn *txn, struct sr_err *err)
{
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    uint8_t start[KEY_BYTES] = {OPEN_REQUEST_KEY_START};
    MDB_val key = {sizeof(start), start};
    MDB_val value = {0};
    int code = mdb_cursor_open(txn, store->lmdb.control, &cursor);
    for (MDB_cursor_op step = MDB_SET_RANGE;
         code == 0 && (code = mdb_cursor_get(cursor, &key, &value, step)) == 0 &&
         *(const uint8_t *)key.mv_data == OPEN_REQUEST_KEY_START;
         step = MDB_NEXT) {
        SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
        struct sr_control_row row;
        SR_TRY(sr_control_decrypt(&store->decryptor, txn,
                                  (struct sr_bytes){key.mv_data, key.mv_size},
                                  (struct sr_bytes){value.mv_data, value.mv_size}, &packed, err));
        struct sr_reader reader = sr_reader_of(packed.data, packed.size);
        /* About one in 256 other rows also starts with this byte. */
        if (sr_control_row_read(&reader, &row) && row.id[0] == SR_CONTROL_OPEN_REQUEST_KIND) {
            sr_open_requests_set(store->open_requests, row.id + 1, row.value.size > 0);
        }
    }
    return code == 0 || code == MDB_NOTFOUND
               ? SR_OK
               : sr_lmdb_failed(code, "read the requests for erasures", err);
}

/* Appends the flushed row with @id to @out, if there is one. */
static int read_row(struct sr_view *view, const uint8_t id[SR_CONTROL_ID_BYTES], struct sr_buf *out,
                    struct sr_err *err)
{
    uint8_t key[KEY_BYTES];
    MDB_val value = {0};
    derive_key(&view->store->lmdb, id, key);
    int code = mdb_get(view->txn, view->store->lmdb.control, &(MDB_val){sizeof(key), key}, &value);
    if (code == MDB_NOTFOUND && id[0] == SR_CONTROL_OPEN_REQUEST_KIND) {
        key[0] = OPEN_REQUEST_KEY_START;
        code = mdb_get(view->txn, view->store->lmdb.control, &(MDB_val){sizeof(key), key}, &value);
    }
    if (code != 0) {
        return code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read a control row", err);
    }
    return sr_control_decrypt(&view->decryptor, view->txn, (struct sr_bytes){key, sizeof(key)},
                              (struct sr_bytes){value.mv_data, value.mv_size}, out, err);
}

int sr_control_get(struct sr_view *view, const uint8_t id[SR_CONTROL_ID_BYTES], struct sr_buf *out,
                   struct sr_err *err)
{
    sr_check(can_look_up(id[0]));
    struct sr_memtable *tables[SR_TABLES_WITH_VALUES];
    for (size_t i = 0; i < SR_TABLES_WITH_VALUES; i++) {
        tables[i] = view->tables[i] != NULL ? atomic_load(&view->tables[i]->recent_rows) : NULL;
    }
    const struct sr_memtable_entry *recent = sr_memtables_get(
        tables, SR_TABLES_WITH_VALUES, (struct sr_bytes){id, SR_CONTROL_ID_BYTES}, INT64_MAX);
    if (recent != NULL) {
        sr_buf_append(out, recent->value, recent->version.value_size);
        return SR_OK;
    }
    if (view->open_status != SR_OK || read_row(view, id, out, &view->err) != SR_OK) {
        return sr_view_failed(view, err);
    }
    return SR_OK;
}

/* ---- Listing the closed requests ---- */

/* The keys after `after`, up to and including `last`. */
struct key_span {
    uint8_t after[KEY_BYTES];
    uint8_t last[KEY_BYTES];
};

/* A closed request, and its place in the table. */
struct listed_row {
    uint8_t key[KEY_BYTES];
    uint8_t id[SR_CONTROL_ID_BYTES];
};

/* Appends the next flushed closed requests to @rows, and lowers the end of @span to the last key
 * that it has examined, if there are more than @count_max. */
static int list_flushed_closed(struct sr_view *view, size_t count_max, struct key_span *span,
                               struct sr_buf *rows, struct sr_err *err)
{
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    SR_AUTO(sr_buf_wipe) struct sr_buf row = {0};
    MDB_val key = {KEY_BYTES, span->after};
    MDB_val value = {0};
    size_t count = 0;
    int code = mdb_cursor_open(view->txn, view->store->lmdb.control, &cursor);
    for (MDB_cursor_op step = MDB_SET_RANGE;
         code == 0 && (code = mdb_cursor_get(cursor, &key, &value, step)) == 0 &&
         *(const uint8_t *)key.mv_data == CLOSED_REQUEST_KEY_START;
         step = MDB_NEXT) {
        sr_buf_clear(&row);
        SR_TRY(sr_control_decrypt(&view->decryptor, view->txn,
                                  (struct sr_bytes){key.mv_data, key.mv_size},
                                  (struct sr_bytes){value.mv_data, value.mv_size}, &row, err));
        if (memcmp(key.mv_data, span->after, KEY_BYTES) == 0) {
            continue;
        }
        /* About one in 256 other rows also starts with this byte. */
        if (is_closed_request(row.data[0])) {
            sr_buf_append(rows, key.mv_data, KEY_BYTES);
            sr_buf_append(rows, row.data, SR_CONTROL_ID_BYTES);
        }
        if (++count == count_max) {
            memcpy(span->last, key.mv_data, KEY_BYTES);
            break;
        }
    }
    return code == 0 || code == MDB_NOTFOUND
               ? SR_OK
               : sr_lmdb_failed(code, "read the closed requests for erasures", err);
}

/* Appends the closed requests in @recent whose keys will be in @span to @rows. */
static void list_unflushed_closed(const struct sr_lmdb *lmdb, const struct sr_memtable *recent,
                                  const struct key_span *span, struct sr_buf *rows)
{
    static const uint8_t first[SR_CONTROL_ID_BYTES] = {SR_CONTROL_CERTIFICATE_KIND};
    struct sr_memtable_cursor cursor;
    sr_memtable_seek(&cursor, recent, (struct sr_bytes){first, sizeof(first)}, false);
    const struct sr_memtable_entry *entry = NULL;
    while ((entry = sr_memtable_next(&cursor, INT64_MAX)) != NULL &&
           is_closed_request(sr_memtable_key(entry).data[0])) {
        uint8_t key[KEY_BYTES];
        derive_key(lmdb, sr_memtable_key(entry).data, key);
        if (memcmp(key, span->after, KEY_BYTES) > 0 && memcmp(key, span->last, KEY_BYTES) <= 0) {
            sr_buf_append(rows, key, KEY_BYTES);
            sr_buf_append(rows, sr_memtable_key(entry).data, SR_CONTROL_ID_BYTES);
        }
    }
}

static int compare_keys(const void *a, const void *b)
{
    return memcmp(a, b, KEY_BYTES);
}

/* Appends the IDs of the first @count_max distinct @rows to @ids, and ends @span at the last of
 * them if it omits any. */
static void take_first(struct sr_buf *rows, size_t count_max, struct key_span *span,
                       struct sr_buf *ids)
{
    const struct listed_row *list = (const void *)rows->data;
    size_t count = rows->size / sizeof(*list);
    if (count > 0) {
        qsort(rows->data, count, sizeof(*list), compare_keys);
    }
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && compare_keys(&list[i - 1], &list[i]) == 0) {
            continue; /* it has changed since it was flushed */
        }
        if (ids->size == count_max * SR_CONTROL_ID_BYTES) {
            memcpy(span->last, list[i - 1].key, KEY_BYTES);
            return;
        }
        sr_buf_append(ids, list[i].id, SR_CONTROL_ID_BYTES);
    }
}

int sr_control_list_closed(struct sr_view *view, size_t count_max, struct sr_buf *position,
                           struct sr_buf *ids, struct sr_err *err)
{
    const struct sr_lmdb *lmdb = &view->store->lmdb;
    /* Each database has its own order. A position from another would silently skip rows. */
    uint64_t order = sr_siphash(lmdb->digests.key, sr_bytes_of("order of the control rows"));
    struct key_span span = {.after = {CLOSED_REQUEST_KEY_START},
                            .last = {CLOSED_REQUEST_KEY_START + 1}};
    if (position->size > 0) {
        if (position->size != POSITION_BYTES || sr_get_u64(position->data) != order ||
            position->data[sizeof(order)] != CLOSED_REQUEST_KEY_START) {
            return sr_err_set(err, SR_INVALID, "the position is not from this database");
        }
        memcpy(span.after, position->data + sizeof(order), KEY_BYTES);
    }
    SR_AUTO(sr_buf_close) struct sr_buf rows = {0}; /* of struct listed_row */
    if (view->open_status != SR_OK ||
        list_flushed_closed(view, count_max, &span, &rows, &view->err) != SR_OK) {
        return sr_view_failed(view, err);
    }
    for (size_t i = 0; i < SR_TABLES_WITH_VALUES; i++) {
        const struct sr_memtable *recent =
            view->tables[i] != NULL ? atomic_load(&view->tables[i]->recent_rows) : NULL;
        if (recent != NULL) {
            list_unflushed_closed(lmdb, recent, &span, &rows);
        }
    }
    take_first(&rows, count_max, &span, ids);
    sr_buf_clear(position);
    if (span.last[0] == CLOSED_REQUEST_KEY_START) {
        sr_buf_append_u64(position, order);
        sr_buf_append(position, span.last, KEY_BYTES);
    }
    return SR_OK;
}

/* ---- Reading all rows ---- */

/* Appends the IDs of the rows from the revision @since on to @ids, and adds their sizes to @bytes.
 */
static int list_ids(struct sr_view *view, int64_t since, bool has_dates, struct sr_buf *ids,
                    size_t *bytes, struct sr_err *err)
{
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    SR_AUTO(sr_buf_wipe) struct sr_buf row = {0};
    MDB_val key = {0};
    MDB_val value = {0};
    int code = mdb_cursor_open(view->txn, view->store->lmdb.control, &cursor);
    while (code == 0 && (code = mdb_cursor_get(cursor, &key, &value, MDB_NEXT)) == 0) {
        /* An incremental backup needs few rows, and the others are not worth decrypting. The scrub
         * authenticates their revisions. A value that is too short is passed on, so that it is
         * reported as corrupt. Rows at @since itself are included, because a row can change after a
         * backup without a new revision. */
        if (since <= 0 || value.mv_size < REVISION_BYTES ||
            (int64_t)sr_get_u64(value.mv_data) >= since) {
            sr_buf_clear(&row);
            SR_TRY(sr_control_decrypt(&view->decryptor, view->txn,
                                      (struct sr_bytes){key.mv_data, key.mv_size},
                                      (struct sr_bytes){value.mv_data, value.mv_size}, &row, err));
            sr_check(row.size > SR_CONTROL_ID_BYTES); /* it is authentic */
            if (has_dates || row.data[0] != SR_CONTROL_DATE_KIND) {
                sr_buf_append(ids, row.data, SR_CONTROL_ID_BYTES);
                *bytes += row.size;
            }
        }
    }
    return code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read the control rows", err);
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, SR_CONTROL_ID_BYTES);
}

/* Each member hashes the keys with its own secret, but their snapshots must be equal, so the rows
 * are sorted by ID. Each subject can have a row, and sorting a list takes three times its memory.
 * So only the IDs are sorted, and the rows are then read again in that order. */
static void sort_ids(struct sr_buf *ids)
{
    if (ids->size > 0) {
        qsort(ids->data, ids->size / SR_CONTROL_ID_BYTES, SR_CONTROL_ID_BYTES, compare_ids);
    }
}

/* Like read_row, for an ID that list_ids has found. */
static int read_listed(struct sr_view *view, const uint8_t *id, struct sr_buf *out,
                       struct sr_err *err)
{
    size_t before = out->size;
    SR_TRY(read_row(view, id, out, err));
    return out->size > before ? SR_OK
                              : sr_err_set(err, SR_CORRUPT, "control: rows are out of order");
}

int sr_control_each(struct sr_view *view, int64_t since,
                    void (*visit)(void *arg, struct sr_bytes row), void *arg, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf ids = {0};
    SR_TRY(list_ids(view, since, true, &ids, &(size_t){0}, err));
    sort_ids(&ids);
    for (size_t at = 0; at < ids.size; at += SR_CONTROL_ID_BYTES) {
        SR_AUTO(sr_buf_wipe) struct sr_buf row = {0};
        SR_TRY(read_listed(view, ids.data + at, &row, err));
        visit(arg, sr_buf_bytes(&row));
    }
    return SR_OK;
}

static int read_sorted(struct sr_view *view, int64_t since, bool has_dates, struct sr_buf *out,
                       struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf ids = {0};
    size_t bytes = 0;
    bool has_other_rows = out->size > 0;
    SR_TRY(list_ids(view, since, has_dates, &ids, &bytes, err));
    sort_ids(&ids);
    sr_buf_reserve_wiping(out, bytes + SR_ENCRYPTED_OVERHEAD_BYTES);
    for (size_t at = 0; at < ids.size; at += SR_CONTROL_ID_BYTES) {
        SR_TRY(read_listed(view, ids.data + at, out, err));
    }
    if (has_other_rows) {
        sr_control_merge(out);
    }
    return SR_OK;
}

int sr_control_read(struct sr_view *view, int64_t since, struct sr_buf *out, struct sr_err *err)
{
    return read_sorted(view, since, true, out, err);
}

int sr_control_read_without_dates(struct sr_view *view, struct sr_buf *out, struct sr_err *err)
{
    return read_sorted(view, 0, false, out, err);
}
