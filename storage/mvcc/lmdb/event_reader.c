/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one event from the log table: joins its chunks, decrypts it, and verifies its position.
 *
 * An event is one put or delete. Its record is split into rows (chunks) with the key (revision,
 * sub, chunk number), where sub is the event's position in its revision. One large row would need
 * consecutive overflow pages, which LMDB is slow to find. Compaction leaves holes between
 * revisions, so a missing event cannot be recognized by its number. LMDB has no checksums, and
 * startup does not check all pages of a large file.
 *
 * A corrupt page must not hide an event, which snapshots and backups would then lose permanently.
 * The reader therefore checks each leaf in which it finds the start of an event, and that no entry
 * was skipped between the requested position and that leaf.
 */
#include "storage/mvcc/lmdb/event_reader.h"

#include "base/check.h"
#include "storage/mvcc/lmdb/pages.h"

static int invalid_event(int64_t revision, struct sr_err *err)
{
    return sr_err_set(err, SR_CORRUPT, "revision %lld: invalid record", (long long)revision);
}

static int out_of_order(struct sr_err *err)
{
    return sr_err_set(err, SR_CORRUPT, "log: events are out of order");
}

static bool is_before(const MDB_val *key, const uint8_t position[SR_LOG_KEY_BYTES])
{
    return key->mv_size == SR_LOG_KEY_BYTES && memcmp(key->mv_data, position, SR_LOG_KEY_BYTES) < 0;
}

/* Whether @move leads to no entry, or to one before @position. That entry's leaf must ascend too,
 * or it could hide a later event in front of the entry. */
static bool moves_before(struct sr_event_reader *reader, MDB_cursor_op move,
                         const uint8_t position[SR_LOG_KEY_BYTES])
{
    MDB_val key;
    MDB_val data;
    int code = mdb_cursor_get(reader->cursor, &key, &data, move);

    return code == MDB_NOTFOUND ||
           (code == 0 && is_before(&key, position) &&
            sr_pages_leaf_ascends(key.mv_data, reader->decryptor->lmdb->page_bytes));
}

/* Whether @found, at the cursor, is really the first entry at or after @position. A new leaf is
 * looked up again from the root, in case a corrupt page number led to it. */
static bool is_first(struct sr_event_reader *reader, MDB_val found,
                     const uint8_t position[SR_LOG_KEY_BYTES])
{
    size_t page_bytes = reader->decryptor->lmdb->page_bytes;
    uintptr_t page = (uintptr_t)found.mv_data / page_bytes;
    MDB_cursor *cursor = reader->cursor;
    MDB_val data;

    /* Only a corrupt page leads a search backward. A caller that continues after each result could
     * then repeat events forever. */
    if (is_before(&found, position)) {
        return false;
    }
    /* A key points into LMDB's map, so its address identifies its leaf. The keys of a checked
     * leaf ascend, so a search within it is reliable. */
    if (page == reader->checked_page) {
        return true;
    }
    /* This stays set if the check fails, so the reader must not be used again after SR_CORRUPT. It
     * would then trust the leaf. */
    reader->checked_page = page;
    /* Renewing the cursor makes LMDB forget its current leaf and start at the root. The last
     * lookup returns the cursor to @found after the step to its predecessor. */
    return sr_pages_leaf_ascends(found.mv_data, page_bytes) &&
           mdb_cursor_renew(mdb_cursor_txn(cursor), cursor) == 0 &&
           mdb_cursor_get(cursor, &found, &data, MDB_SET) == 0 &&
           moves_before(reader, MDB_PREV, position) &&
           mdb_cursor_get(cursor, &found, &data, MDB_SET) == 0;
}

/* Joins the chunks of an event. @key and @data are its first chunk. */
static int join_chunks(struct sr_event_reader *reader, MDB_val key, MDB_val data,
                       struct sr_event *ret, struct sr_err *err)
{
    struct sr_version *version = &ret->version;
    uint8_t expected[SR_LOG_KEY_BYTES];
    int status = 0;

    if (key.mv_size != sizeof(expected)) {
        return sr_err_set(err, SR_CORRUPT, "log: invalid key size %zu", key.mv_size);
    }
    version->mod_revision = (int64_t)sr_get_u64(key.mv_data);
    version->sub = sr_get_u32((const uint8_t *)key.mv_data + 8);
    for (uint16_t chunk = 0;; chunk++) {
        sr_log_key_pack(expected, version->mod_revision, version->sub, chunk);
        /* Chunks are numbered from 0 without holes, and the number must not wrap around. A
         * missing last chunk is detected when the record fails authentication. */
        if (memcmp(key.mv_data, expected, sizeof(expected)) != 0 || chunk == UINT16_MAX) {
            return invalid_event(version->mod_revision, err);
        }
        /* The kernel's read-ahead is off for this file, so each uncached page would be a
         * separate read. */
        sr_read_ahead(&reader->decryptor->log_ahead, key.mv_data,
                      reader->decryptor->lmdb->page_bytes);
        sr_buf_append(&reader->record, data.mv_data, data.mv_size);
        status = mdb_cursor_get(reader->cursor, &key, &data, MDB_NEXT);
        if (status != 0 || key.mv_size != sizeof(expected) ||
            memcmp(key.mv_data, expected, SR_LOG_EVENT_BYTES) != 0) {
            break;
        }
    }
    /* The row after the event must not lead backward, as that of a misplaced page could. */
    if (status == 0 && is_before(&key, expected)) {
        return out_of_order(err);
    }
    return status == 0 || status == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(status, "read log", err);
}

/* The name is encrypted separately, so a caller can filter by it before decrypting the value. It
 * is authenticated only together with the value. */
static int read_name(struct sr_event_reader *reader, struct sr_event *ret, struct sr_err *err)
{
    MDB_val stored = {reader->record.size, reader->record.data};
    SR_TRY(sr_record_split(&stored, ret->version.mod_revision, &reader->fields, err));

    int status = sr_name_decrypt(reader->decryptor->lmdb->codec, reader->fields.links,
                                 reader->fields.encrypted_name, &reader->key, err);
    ret->key = sr_buf_bytes(&reader->key);
    return status;
}

int sr_event_find(struct sr_event_reader *reader, int64_t revision, uint32_t sub,
                  struct sr_event *ret, struct sr_err *err)
{
    uint8_t bytes[SR_LOG_KEY_BYTES];
    MDB_val key = {sizeof(bytes), bytes};
    MDB_val data;

    sr_log_key_pack(bytes, revision, sub, 0);
    int status = mdb_cursor_get(reader->cursor, &key, &data, MDB_SET_RANGE);
    if (status == MDB_NOTFOUND) {
        /* A misdirected search could also report the end, so confirm it with the table's last
         * row. */
        return moves_before(reader, MDB_LAST, bytes) ? SR_NOT_FOUND : out_of_order(err);
    }
    if (status != 0) {
        return sr_lmdb_failed(status, "read log", err);
    }
    if (!is_first(reader, key, bytes)) {
        return out_of_order(err);
    }
    sr_buf_clear(&reader->record);
    SR_TRY(join_chunks(reader, key, data, ret, err));
    return read_name(reader, ret, err);
}

int sr_event_decrypt(struct sr_event_reader *reader, struct sr_event *event, struct sr_err *err)
{
    sr_check(reader->record.size > 0); /* sr_event_find comes first */
    sr_buf_clear(&reader->plain);
    SR_TRY(sr_record_decrypt(reader->decryptor, mdb_cursor_txn(reader->cursor), &reader->fields,
                             &event->version, &reader->plain, err));
    event->value = (struct sr_bytes){reader->plain.data, event->version.value_size};
    event->author =
        (struct sr_bytes){reader->plain.data + event->value.size, event->version.author_size};
    return SR_OK;
}

int sr_event_read(struct sr_event_reader *reader, int64_t revision, uint32_t sub,
                  struct sr_event *ret, struct sr_err *err)
{
    SR_TRY(sr_event_find(reader, revision, sub, ret, err));
    return sr_event_decrypt(reader, ret, err);
}

void sr_event_reader_close(struct sr_event_reader *reader)
{
    sr_buf_wipe(&reader->key);
    sr_buf_wipe(&reader->plain);
    /* Only this buffer has no plaintext. */
    sr_buf_close(&reader->record);
}
