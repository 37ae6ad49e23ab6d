/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the key of each subject, so that an erasure can destroy it. The whole path of an erasure
 * is in docs/erasure-path.md.
 *
 * All members must have the same keys, but the log cannot carry them, because nothing can be
 * removed from the middle of it. So each member derives a new subject's key from the epoch key and
 * the subject's ID, and stores it in a row. An erasure zeroes the row's key. If the epoch key could
 * derive that key again, it is replaced too, by a one-way step.
 *
 * These invariants hold whenever the lock is free:
 *
 *   - Rows are in blocks that never move, so no stray copy of a key is left in memory.
 *   - The rows from 0 to point.rows - 1 are in use, and the index has each ID once.
 *   - Each change of a row or of the epoch key has first saved an undo record (subject_undo.c).
 *   - live_count is the number of rows with a key, and `hidden` has the hidden subjects of all
 *     rows.
 */
#include "storage/erasure/subject_table.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "storage/encryption/curves.h"
#include "storage/erasure/subject_impl.h"

void sr_subject_derive(const uint8_t key[SR_KEY_BYTES], enum sr_derivation purpose,
                       struct sr_bytes info, uint8_t ret_key[SR_KEY_BYTES])
{
    enum { INFO_AT = 4 + SR_KEY_BYTES + 1 };
    uint8_t input[INFO_AT + SR_KEY_BYTES];
    SR_AUTO_WIPE(input);
    sr_check(info.size <= SR_KEY_BYTES);
    sr_put_u32(input, 1);
    memcpy(input + 4, key, SR_KEY_BYTES);
    input[INFO_AT - 1] = (uint8_t)purpose;
    memcpy(input + INFO_AT, info.data, info.size);
    struct sr_digest *digest = sr_digest_new();
    sr_check(sr_digest_begin(digest) && sr_digest_add(digest, input, INFO_AT + info.size) &&
             sr_digest_end(digest, ret_key));
    sr_digest_free(digest);
}

struct sr_subjects *sr_subjects_new(void)
{
    struct sr_subjects *table = sr_zalloc(sizeof(*table));
    pthread_rwlockattr_t attributes;
    pthread_rwlockattr_init(&attributes);
    /* By default, glibc prefers readers, and a steady load of decryptions could block apply. With
     * this kind, a thread must never take the lock for reading twice. */
    pthread_rwlockattr_setkind_np(&attributes, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    sr_check(pthread_rwlock_init(&table->lock, &attributes) == 0);
    pthread_rwlockattr_destroy(&attributes);
    sr_list_init(&table->ciphers);
    sr_list_init(&table->pins);
    sr_subject_index_open(table);
    return table;
}

void sr_subjects_free(struct sr_subjects *table)
{
    if (table == NULL) {
        return;
    }
    sr_check(sr_list_is_empty(&table->ciphers) && sr_list_is_empty(&table->pins));
    /* The undo records have references to hidden subjects, which this releases. */
    sr_subjects_destroy(table, table->point);
    for (size_t i = 0; i < BLOCKS_MAX; i++) {
        sr_secret_free(table->blocks[i], SR_HUGE_BYTES);
    }
    sr_secret_free(table->undo, table->undo_capacity * sizeof(*table->undo));
    sr_secret_free(table->secrets, sizeof(*table->secrets));
    sr_hidden_set_unref(table->hidden);
    sr_subject_index_close(table);
    pthread_rwlock_destroy(&table->lock);
    sr_free(table);
}

/* ---- Finding ---- */

const struct sr_subject_row *sr_subjects_row_of(const struct sr_subjects *table, const uint8_t *id)
{
    static const struct sr_subject_row none;
    uint32_t number = sr_subject_index_find(table, id);
    return number == SR_NO_ROW ? &none : sr_subjects_row(table, number);
}

uint32_t sr_subjects_epoch_of(const struct sr_subjects *table, const struct sr_subject_row *row)
{
    bool is_new = row->subject.epoch == 0 && table->secrets != NULL;
    return is_new ? table->secrets->head.subject.epoch : row->subject.epoch;
}

enum sr_subject_state sr_subjects_find_locked(const struct sr_subjects *table,
                                              const struct sr_subject *subject, uint8_t *ret_key)
{
    const struct sr_subject_row *row = sr_subjects_row_of(table, subject->id);
    bool has_key = row->subject.epoch != 0;
    /* Only the mark of a later erasure shows that a key was destroyed on purpose. */
    if (subject->epoch == 0 || subject->epoch != sr_subjects_epoch_of(table, row)) {
        return subject->epoch < row->erased ? SR_SUBJECT_ERASED : SR_SUBJECT_MISSING;
    }
    if (ret_key != NULL && has_key) {
        memcpy(ret_key, row->key, SR_KEY_BYTES);
    } else if (ret_key != NULL) {
        sr_subject_derive(table->secrets->head.key, SR_DERIVE_SUBJECT,
                          (struct sr_bytes){subject->id, SR_SUBJECT_ID_BYTES}, ret_key);
    }
    return has_key ? SR_SUBJECT_KNOWN : SR_SUBJECT_NEW;
}

/* Follows the undo records of the subject's row back to the epoch @as_of, as far as they exist. */
static const struct sr_subject_row *row_as_of(const struct sr_subjects *table, const uint8_t *id,
                                              uint32_t as_of)
{
    uint32_t number = sr_subject_index_find(table, id);
    /* The subject is SR_SUBJECT_ERASED, which only a row can show. */
    sr_check(number != SR_NO_ROW);
    const struct sr_subject_row *row = sr_subjects_row(table, number);
    uint64_t version = table->part_versions[sr_subjects_part_of(number)];
    while (row->erased > as_of && version > table->oldest.version) {
        const struct sr_subject_undo *undo = sr_subjects_undo(table, version);
        /* The records of all rows of a part form one chain. */
        row = memcmp(undo->row.subject.id, id, SR_SUBJECT_ID_BYTES) == 0 ? &undo->row : row;
        version = undo->part_version;
    }
    return row;
}

bool sr_subjects_find_erased(const struct sr_subjects *table, const struct sr_subject *subject,
                             uint32_t as_of, uint8_t *ret_key)
{
    const struct sr_subject_row *row = row_as_of(table, subject->id, as_of);
    if (subject->epoch == 0 || row->subject.epoch != subject->epoch) {
        return false;
    }
    memcpy(ret_key, row->key, SR_KEY_BYTES);
    return true;
}

uint32_t sr_subjects_erased_in(struct sr_subjects *table, const struct sr_subject *subject,
                               uint32_t as_of)
{
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);
    uint32_t epoch = 0;
    pthread_rwlock_rdlock(&table->lock);
    if (sr_subjects_find_locked(table, subject, NULL) == SR_SUBJECT_ERASED &&
        !sr_subjects_find_erased(table, subject, as_of, key)) {
        epoch = sr_subjects_row_of(table, subject->id)->erased;
    }
    pthread_rwlock_unlock(&table->lock);
    return epoch;
}

enum sr_subject_state sr_subjects_find(struct sr_subjects *table, const struct sr_subject *subject,
                                       uint8_t *ret_key)
{
    pthread_rwlock_rdlock(&table->lock);
    enum sr_subject_state state = sr_subjects_find_locked(table, subject, ret_key);
    pthread_rwlock_unlock(&table->lock);
    return state;
}

static struct sr_subject_info info_of(const struct sr_subjects *table, uint32_t number)
{
    if (number >= table->point.rows) {
        return (struct sr_subject_info){.row = SR_NO_ROW};
    }
    const struct sr_subject_row *row = sr_subjects_row(table, number);
    return (struct sr_subject_info){number,      row->erased,         row->created,
                                    row->unused, row->hidden != NULL, row->subject.epoch != 0};
}

struct sr_subject_info sr_subjects_info(struct sr_subjects *table,
                                        const uint8_t id[SR_SUBJECT_ID_BYTES])
{
    pthread_rwlock_rdlock(&table->lock);
    struct sr_subject_info info = info_of(table, sr_subject_index_find(table, id));
    pthread_rwlock_unlock(&table->lock);
    return info;
}

struct sr_subject_info sr_subject_info_of(struct sr_subjects *table, struct sr_bytes prefix)
{
    uint8_t id[SR_SHA256_BYTES];
    sr_check(sr_sha256(prefix, id, NULL) == SR_OK);
    return sr_subjects_info(table, id);
}

struct sr_subject_info sr_subjects_row_info(struct sr_subjects *table, uint32_t row)
{
    pthread_rwlock_rdlock(&table->lock);
    struct sr_subject_info info = info_of(table, row);
    pthread_rwlock_unlock(&table->lock);
    return info;
}

void sr_subjects_row_id(struct sr_subjects *table, uint32_t row,
                        uint8_t ret_id[SR_SUBJECT_ID_BYTES])
{
    pthread_rwlock_rdlock(&table->lock);
    sr_check(row < table->point.rows);
    memcpy(ret_id, sr_subjects_row(table, row)->subject.id, SR_SUBJECT_ID_BYTES);
    pthread_rwlock_unlock(&table->lock);
}

const struct sr_hidden_subject *sr_subjects_row_hidden(struct sr_subjects *table, uint32_t row)
{
    pthread_rwlock_rdlock(&table->lock);
    const struct sr_hidden_subject *hidden =
        row < table->point.rows ? sr_hidden_subject_ref(sr_subjects_row(table, row)->hidden) : NULL;
    pthread_rwlock_unlock(&table->lock);
    return hidden;
}

uint32_t sr_subjects_rows(struct sr_subjects *table)
{
    pthread_rwlock_rdlock(&table->lock);
    uint32_t rows = table->point.rows;
    pthread_rwlock_unlock(&table->lock);
    return rows;
}

uint64_t sr_subjects_count(struct sr_subjects *table)
{
    pthread_rwlock_rdlock(&table->lock);
    uint64_t count = table->live_count;
    pthread_rwlock_unlock(&table->lock);
    return count;
}

/* ---- Changing ---- */

struct sr_subjects_point sr_subjects_point(const struct sr_subjects *table)
{
    return table->point;
}

struct sr_hidden_set *sr_subjects_hidden(const struct sr_subjects *table)
{
    return table->hidden;
}

/* With the lock: appends an empty row for @id. */
static struct sr_subject_row *append(struct sr_subjects *table, const uint8_t *id)
{
    uint32_t number = table->point.rows;
    sr_check(number < SR_SUBJECTS_MAX);
    /* This comes first, because it rehashes existing rows, and the new one has no ID yet. */
    sr_subject_index_reserve(table);
    if (table->blocks[number / BLOCK_ROWS] == NULL) {
        table->blocks[number / BLOCK_ROWS] = sr_secret_alloc(SR_HUGE_BYTES);
    }
    struct sr_subject_row *row = sr_subjects_row(table, number);
    memcpy(row->subject.id, id, SR_SUBJECT_ID_BYTES);
    sr_subject_index_add(table, table->point.rows++);
    return row;
}

/* With the lock: returns the row @number, ready for a change. */
static struct sr_subject_row *edit_row(struct sr_subjects *table, uint32_t number)
{
    struct sr_subject_row *row = sr_subjects_row(table, number);
    sr_check(number < table->point.rows);
    sr_subjects_save(table, sr_subjects_part_of(number), number, row);
    return row;
}

/* The same for the row of @id, which is appended at @revision if there is none. It is in use. */
static struct sr_subject_row *edit_subject(struct sr_subjects *table, const uint8_t *id,
                                           int64_t revision)
{
    uint32_t number = sr_subject_index_find(table, id);
    if (number == SR_NO_ROW) {
        number = table->point.rows;
        append(table, id)->created = revision;
    }
    struct sr_subject_row *row = edit_row(table, number);
    /* The span only grows here. A sweep relies on it to determine which backups need the row. */
    row->created = revision < row->created ? revision : row->created;
    row->unused = SR_SUBJECT_IN_USE;
    return row;
}

/* Takes the reference @hidden, which may be NULL. */
static void set_hidden(struct sr_subjects *table, struct sr_subject_row *row,
                       const struct sr_hidden_subject *hidden)
{
    const struct sr_hidden_subject *either = hidden != NULL ? hidden : row->hidden;
    /* A row has only the hash of its prefix, so a removal takes the prefix from the old element.
     * The new set has its own reference, which row->hidden borrows. */
    if (either != NULL) {
        struct sr_hidden_set *before = table->hidden;
        table->hidden = sr_hidden_set_with(before, either->prefix, hidden);
        row->hidden = hidden;
        sr_hidden_set_unref(before);
        sr_hidden_subject_unref(hidden);
    }
}

void sr_subjects_load_row(struct sr_subjects *table, const struct sr_subject_row *from)
{
    struct sr_subject_row *row = append(table, from->subject.id);
    *row = *from;
    table->live_count += row->subject.epoch != 0;
    set_hidden(table, row, from->hidden);
}

bool sr_subjects_has_space(const struct sr_subjects *table, const uint8_t id[SR_SUBJECT_ID_BYTES])
{
    return table->point.rows < SR_SUBJECTS_MAX || sr_subject_index_find(table, id) != SR_NO_ROW;
}

void sr_subjects_use(struct sr_subjects *table, const struct sr_subject *subject, int64_t revision)
{
    const struct sr_subject_row *found = sr_subjects_row_of(table, subject->id);
    /* Most puts end here. Only this thread changes rows, so it needs no lock to read one. A new
     * version for each put would make every flush write the page again. */
    if (sr_subject_row_is_ready(found) && found->created <= revision) {
        return;
    }
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);
    enum sr_subject_state state = sr_subjects_find_locked(table, subject, key);
    sr_check(state == SR_SUBJECT_NEW || state == SR_SUBJECT_KNOWN);
    pthread_rwlock_wrlock(&table->lock);
    struct sr_subject_row *row = edit_subject(table, subject->id, revision);
    row->subject.epoch = subject->epoch;
    memcpy(row->key, key, SR_KEY_BYTES);
    table->live_count += state == SR_SUBJECT_NEW;
    pthread_rwlock_unlock(&table->lock);
}

/* With the lock. */
static void advance(struct sr_subjects *table, const uint8_t *random)
{
    sr_check(table->point.epoch < UINT32_MAX);
    table->point.epoch++;
    if (random == NULL) {
        return;
    }
    struct sr_bytes info = {random, SR_KEY_BYTES};
    if (table->secrets == NULL) {
        table->secrets = sr_secret_alloc(sizeof(*table->secrets));
        sr_subject_derive(table->secrets->salt, SR_DERIVE_PAGE, info, table->secrets->salt);
    }
    struct sr_subject_row *head = &table->secrets->head;
    sr_subjects_save(table, SR_SUBJECT_HEAD, 0, head);
    head->subject.epoch = table->point.epoch;
    /* @random is in the log. The previous key is an input too, so that this entry alone does not
     * reveal the new one. */
    sr_subject_derive(head->key, SR_DERIVE_EPOCH, info, head->key);
}

void sr_subjects_advance(struct sr_subjects *table, const uint8_t *random)
{
    pthread_rwlock_wrlock(&table->lock);
    advance(table, random);
    pthread_rwlock_unlock(&table->lock);
}

bool sr_subjects_can_hide(const struct sr_subjects *table, const struct sr_hidden_subject *hidden)
{
    return sr_hidden_set_summary(table->hidden).cost + sr_hidden_subject_cost(hidden) <=
           SR_HIDDEN_BYTES_MAX;
}

void sr_subjects_hide(struct sr_subjects *table, const uint8_t id[SR_SUBJECT_ID_BYTES],
                      const struct sr_hidden_subject *hidden, int64_t revision)
{
    const struct sr_hidden_subject *copy = hidden != NULL ? sr_hidden_subject_new(hidden) : NULL;
    pthread_rwlock_wrlock(&table->lock);
    set_hidden(table, edit_subject(table, id, revision), copy);
    pthread_rwlock_unlock(&table->lock);
}

bool sr_subjects_erase(struct sr_subjects *table, const uint8_t id[SR_SUBJECT_ID_BYTES],
                       const uint8_t random[SR_KEY_BYTES], int64_t revision)
{
    /* Apply rejects an erasure before the first epoch. */
    sr_check(table->secrets != NULL);
    pthread_rwlock_wrlock(&table->lock);
    struct sr_subject_row *row = edit_subject(table, id, revision);
    bool had_key = row->subject.epoch != 0;
    /* Also without a key of its own, the log may have values of it, as in a failed transaction. */
    bool is_derivable = sr_subjects_epoch_of(table, row) == table->secrets->head.subject.epoch;
    advance(table, is_derivable ? random : NULL);
    /* The undo record still has the key. sr_subjects_destroy wipes that after the next flush. */
    memset(row->key, 0, SR_KEY_BYTES);
    row->subject.epoch = 0;
    row->erased = table->point.epoch;
    set_hidden(table, row, NULL);
    table->live_count -= had_key;
    pthread_rwlock_unlock(&table->lock);
    return had_key;
}

void sr_subjects_set_span(struct sr_subjects *table, const struct sr_subject_info *info)
{
    pthread_rwlock_wrlock(&table->lock);
    struct sr_subject_row *row = edit_row(table, info->row);
    row->created = info->created;
    row->unused = info->unused;
    pthread_rwlock_unlock(&table->lock);
}

void sr_subjects_remove(struct sr_subjects *table, uint32_t row)
{
    uint32_t last = table->point.rows - 1;
    pthread_rwlock_wrlock(&table->lock);
    struct sr_subject_row *removed = edit_row(table, row);
    sr_check(removed->hidden == NULL);
    table->live_count -= removed->subject.epoch != 0;
    sr_subject_index_remove(table, row);
    /* The last row fills the gap. That changes its page too, so it gets its own undo record. */
    if (row != last) {
        sr_subject_index_remove(table, last);
        *removed = *edit_row(table, last);
        sr_subject_index_add(table, row);
    }
    memset(sr_subjects_row(table, last), 0, sizeof(*removed));
    table->point.rows--;
    pthread_rwlock_unlock(&table->lock);
}
