/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs and unpacks the parts of the subject table. An earlier version of a part is the current
 * one with its later changes undone.
 *
 * The table can have millions of rows, and an erasure must replace its key on disk and at every
 * target. So the table is stored in parts, and only a part whose version has changed is written
 * again. A flush or an upload names a point of the log, and apply continues meanwhile. Each part is
 * packed under the lock, as of that point, so the parts fit together although the lock is released
 * between them.
 *
 * Unpacking takes the head and then the pages in order, because a row's number is its position. The
 * bytes come from a file, a peer, or a target, so all that is wrong with them is SR_CORRUPT.
 */
#include "storage/erasure/subject_pages.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/curves.h"
#include "storage/erasure/subject_impl.h"

/* ---- Packing ---- */

/* Takes the lock for reading, if the table can be read as of @point. */
static int lock_at(struct sr_subjects *table, struct sr_subjects_point point, uint32_t part,
                   struct sr_err *err)
{
    pthread_rwlock_rdlock(&table->lock);
    sr_check(part <= sr_subjects_pages(point) && point.version <= table->point.version);
    /* Otherwise the undo records for @point are wiped. Even a pin keeps only a bounded number. */
    if (point.version >= table->oldest.version) {
        return SR_OK;
    }
    pthread_rwlock_unlock(&table->lock);
    return sr_err_set(err, SR_REJECTED, "the subjects changed during the transfer: start again");
}

/* Returns the version of @part as of @point. Redirects the entries of @rows, which may be NULL, to
 * the rows of that time. */
static uint64_t rewind_part(const struct sr_subjects *table, struct sr_subjects_point point,
                            uint32_t part, const struct sr_subject_row **rows)
{
    uint64_t version = table->part_versions[part];
    /* This goes from the newest change to the oldest. If a row has changed several times, its
     * oldest record after @point is therefore the one that stays. */
    while (version > point.version) {
        const struct sr_subject_undo *undo = sr_subjects_undo(table, version);
        if (rows != NULL) {
            rows[undo->number % SR_SUBJECT_PAGE_ROWS] = &undo->row;
        }
        version = undo->part_version;
    }
    return version;
}

int sr_subjects_part_version(struct sr_subjects *table, struct sr_subjects_point point,
                             uint32_t part, uint64_t *ret, struct sr_err *err)
{
    SR_TRY(lock_at(table, point, part, err));
    *ret = rewind_part(table, point, part, NULL);
    pthread_rwlock_unlock(&table->lock);
    return SR_OK;
}

static void pack_head(const struct sr_subjects *table, struct sr_subjects_point point,
                      struct sr_buf *out)
{
    const struct sr_subject_row *head = &table->secrets->head;
    (void)rewind_part(table, point, SR_SUBJECT_HEAD, &head);
    /* A buffer that grows would leave a copy of the epoch key in freed memory. */
    sr_buf_reserve(out, SR_SUBJECT_HEAD_BYTES + SR_AEAD_TAG_BYTES);
    sr_buf_append_u32(out, head->subject.epoch);
    sr_buf_append(out, head->key, SR_KEY_BYTES);
    sr_buf_append(out, table->secrets->salt, SR_KEY_BYTES);
}

static void pack_row(const struct sr_subject_row *row, struct sr_buf *out)
{
    const struct sr_hidden_subject *hidden = row->hidden;
    sr_buf_append(out, row->subject.id, SR_SUBJECT_ID_BYTES);
    sr_buf_append(out, row->key, SR_KEY_BYTES);
    sr_buf_append_u32(out, row->subject.epoch);
    sr_buf_append_u32(out, row->erased);
    sr_buf_append_u64(out, (uint64_t)row->created);
    sr_buf_append_u64(out, (uint64_t)row->unused);
    sr_buf_append_u16(out, hidden != NULL ? (uint16_t)hidden->prefix.size : 0);
    if (hidden == NULL) {
        return;
    }
    sr_buf_append(out, hidden->prefix.data, hidden->prefix.size);
    sr_buf_append_u8(out, (uint8_t)strlen(hidden->requester));
    sr_buf_append(out, hidden->requester, strlen(hidden->requester));
    sr_buf_append_u16(out, (uint16_t)strlen(hidden->reason));
    sr_buf_append_text(out, hidden->reason);
    sr_buf_append_u64(out, (uint64_t)hidden->revision);
    sr_buf_append_u64(out, hidden->time_ms);
    sr_buf_append_u64(out, hidden->records);
    sr_buf_append_u64(out, hidden->last_write_ms);
    sr_buf_append_u64(out, hidden->grace_period_ms);
    sr_buf_append_u64(out, hidden->due_ms);
    sr_buf_append_u64(out, hidden->clock_id);
    sr_buf_append_u64(out, hidden->deadline_ms);
    sr_buf_append_u64(out, hidden->deleted);
    sr_buf_append_u8(out, hidden->has_more_records);
}

static void pack_page(const struct sr_subjects *table, struct sr_subjects_point point,
                      uint32_t part, struct sr_buf *out)
{
    uint32_t first = (part - 1) * SR_SUBJECT_PAGE_ROWS;
    uint32_t count = part < sr_subjects_pages(point) ? SR_SUBJECT_PAGE_ROWS : point.rows - first;
    const struct sr_subject_row **rows = sr_calloc(SR_SUBJECT_PAGE_ROWS, sizeof(void *));
    uint64_t version = rewind_part(table, point, part, rows);
    size_t size = 8 + (size_t)count * SR_SUBJECT_ROW_BYTES;
    for (uint32_t i = 0; i < count; i++) {
        /* A row without an undo record has not changed since @point. */
        rows[i] = rows[i] != NULL ? rows[i] : sr_subjects_row(table, first + i);
        const struct sr_hidden_subject *hidden = rows[i]->hidden;
        if (hidden != NULL) {
            size += SR_SUBJECT_HIDDEN_BYTES + hidden->prefix.size + strlen(hidden->requester) +
                    strlen(hidden->reason);
        }
    }
    sr_buf_reserve(out, size + SR_AEAD_TAG_BYTES); /* a buffer that grows leaves copies behind */
    sr_buf_append_u64(out, version);
    for (uint32_t i = 0; i < count; i++) {
        pack_row(rows[i], out);
    }
    sr_free(rows);
}

int sr_subjects_pack(struct sr_subjects *table, struct sr_subjects_point point, uint32_t part,
                     struct sr_buf *out, struct sr_err *err)
{
    SR_TRY(lock_at(table, point, part, err));
    if (part == SR_SUBJECT_HEAD) {
        pack_head(table, point, out);
    } else {
        pack_page(table, point, part, out);
    }
    pthread_rwlock_unlock(&table->lock);
    return SR_OK;
}

int sr_subjects_page_key(const struct sr_subjects *table, struct sr_bytes page,
                         uint8_t ret_key[SR_KEY_BYTES], struct sr_err *err)
{
    /* All members derive the same key for the same page, and a page that differs in any byte gets
     * another. */
    SR_TRY(sr_sha256(page, ret_key, err));
    sr_subject_derive(table->secrets->salt, SR_DERIVE_PAGE,
                      (struct sr_bytes){ret_key, SR_KEY_BYTES}, ret_key);
    return SR_OK;
}

/* ---- Unpacking ---- */

static bool unpack_head(struct sr_subjects *table, struct sr_subjects_point point,
                        struct sr_reader *reader)
{
    table->secrets = sr_secret_alloc(sizeof(*table->secrets));
    struct sr_subject_row *head = &table->secrets->head;
    head->subject.epoch = sr_read_u32(reader);
    sr_read_copy(reader, head->key, SR_KEY_BYTES);
    sr_read_copy(reader, table->secrets->salt, SR_KEY_BYTES);
    table->point.epoch = point.epoch;
    table->point.version = point.version;
    /* Not every epoch replaces the epoch key, so its epoch can be below the table's. */
    return !reader->failed && head->subject.epoch > 0 && head->subject.epoch <= point.epoch;
}

/* Reads the rest of a hidden @row, and sets row->hidden. */
static bool unpack_hidden(const struct sr_subjects *table, struct sr_reader *reader,
                          struct sr_bytes prefix, struct sr_subject_row *row)
{
    char requester[UINT8_MAX + 1] = {0};
    char reason[SR_ERASURE_TEXT_BYTES_MAX + 1] = {0};
    uint8_t id[SR_SHA256_BYTES];
    struct sr_hidden_subject hidden = {.prefix = prefix, .requester = requester, .reason = reason};
    sr_read_copy(reader, requester, sr_read_u8(reader));
    size_t reason_size = sr_read_u16(reader);
    if (reason_size > SR_ERASURE_TEXT_BYTES_MAX) {
        return false;
    }
    sr_read_copy(reader, reason, reason_size);
    hidden.revision = (int64_t)sr_read_u64(reader);
    hidden.time_ms = sr_read_u64(reader);
    hidden.records = sr_read_u64(reader);
    hidden.last_write_ms = sr_read_u64(reader);
    hidden.grace_period_ms = sr_read_u64(reader);
    hidden.due_ms = sr_read_u64(reader);
    hidden.clock_id = sr_read_u64(reader);
    hidden.deadline_ms = sr_read_u64(reader);
    hidden.deleted = sr_read_u64(reader);
    hidden.has_more_records = sr_read_u8(reader) != 0;
    /* Reads find a hidden subject by its prefix, and apply finds it by its ID. If the two did not
     * match, one person would be hidden, and another one erased. */
    if (reader->failed || prefix.size > SR_KEY_BYTES_MAX || !sr_subjects_can_hide(table, &hidden) ||
        sr_sha256(prefix, id, NULL) != SR_OK ||
        memcmp(id, row->subject.id, SR_SUBJECT_ID_BYTES) != 0) {
        return false;
    }
    row->hidden = sr_hidden_subject_new(&hidden);
    return true;
}

static bool unpack_row(struct sr_subjects *table, struct sr_reader *reader)
{
    struct sr_subject_row row = {0};
    SR_AUTO_WIPE(row);
    sr_read_copy(reader, row.subject.id, SR_SUBJECT_ID_BYTES);
    sr_read_copy(reader, row.key, SR_KEY_BYTES);
    row.subject.epoch = sr_read_u32(reader);
    row.erased = sr_read_u32(reader);
    row.created = (int64_t)sr_read_u64(reader);
    row.unused = (int64_t)sr_read_u64(reader);
    struct sr_bytes prefix = sr_read_bytes(reader, sr_read_u16(reader));
    /* The index has one slot for an ID. With a second row, an erasure would leave a key in the
     * first. */
    if (reader->failed || row.subject.epoch > table->point.epoch ||
        row.erased > table->point.epoch ||
        sr_subject_index_find(table, row.subject.id) != SR_NO_ROW ||
        (prefix.size > 0 && !unpack_hidden(table, reader, prefix, &row))) {
        return false;
    }
    sr_subjects_load_row(table, &row);
    return true;
}

static bool unpack_page(struct sr_subjects *table, struct sr_reader *reader)
{
    struct sr_subjects_point *point = &table->point;
    uint64_t version = sr_read_u64(reader);
    /* Only the last page may be short. After it, rows would get the numbers of another page. */
    if (point->rows % SR_SUBJECT_PAGE_ROWS != 0 || point->rows == SR_SUBJECTS_MAX) {
        return false;
    }
    table->part_versions[sr_subjects_pages(*point) + 1] = version;
    /* The caller may not know the table's version. It is at least that of each page. */
    point->version = version > point->version ? version : point->version;
    bool ok = true;
    do {
        ok = unpack_row(table, reader);
    } while (ok && sr_reader_left(reader) > 0 && point->rows % SR_SUBJECT_PAGE_ROWS != 0);
    return ok;
}

int sr_subjects_unpack(struct sr_subjects *table, struct sr_subjects_point point,
                       struct sr_bytes parts, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(parts.data, parts.size);
    pthread_rwlock_wrlock(&table->lock);
    /* Loading makes no undo records, so the table must have none that it would invalidate. */
    sr_check(table->oldest.version == table->point.version);
    bool ok = table->secrets == NULL ? unpack_head(table, point, &reader)
                                     : table->point.epoch == point.epoch;
    while (ok && sr_reader_left(&reader) > 0) {
        ok = unpack_page(table, &reader);
    }
    /* No earlier point of a loaded table can be packed. */
    table->oldest = table->durable = table->point;
    pthread_rwlock_unlock(&table->lock);
    return ok && table->point.version < INT64_MAX
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "invalid subject key data");
}
