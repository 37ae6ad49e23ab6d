/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores subject keys in rows. Rows are in blocks that never move, so no stray copy of a key is
 * left in memory.
 */
#include "storage/erasure/subject_table.h"

#include <string.h>
#include <sys/mman.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "storage/encryption/aead.h"
#include "storage/erasure/subject_impl.h"

/* ---- The index ----
 *
 * A linear-probing hash table from subject IDs to their newest rows. Once it is half full, a larger
 * one is built incrementally, because rehashing millions of rows at once would block all writes for
 * a second. */

/* The bits of a slot that hold the row. The rest are a tag that avoids most row lookups. */
#define ROW_MASK (2 * SR_SUBJECTS_MAX - 1)
/* Rows rehashed per insertion. The larger index takes over when the old one is 4/7 full. */
#define REHASH_STEP_ROWS 8

_Static_assert((ROW_MASK & (ROW_MASK + 1)) == 0, "a mask");

static size_t index_bytes(struct sr_subject_index index)
{
    return sizeof(*index.slots) << index.bits;
}

static struct sr_subject_index index_new(unsigned bits)
{
    struct sr_subject_index index = {.bits = bits};
    index.slots = sr_huge_map(index_bytes(index));
    return index;
}

static void index_free(struct sr_subject_index index)
{
    if (index.slots != NULL) {
        munmap(index.slots, index_bytes(index));
    }
}

static uint32_t tag_of(const uint8_t *id)
{
    return sr_get_u32(id + 8) & ~ROW_MASK;
}

static size_t home_of(const struct sr_subjects *table, struct sr_subject_index index,
                      const uint8_t *id)
{
    return sr_get_u64(id) * table->multiplier >> (64 - index.bits);
}

/* The first slot from @at on that is free, or has the tag of @id. */
static size_t probe(struct sr_subject_index index, size_t at, const uint8_t *id)
{
    size_t mask = ((size_t)1 << index.bits) - 1;
    while (index.slots[at & mask] != 0 && (index.slots[at & mask] & ~ROW_MASK) != tag_of(id)) {
        at++;
    }
    return at & mask;
}

static const struct sr_subject_row *row_in(const struct sr_subjects *table, uint32_t slot)
{
    return sr_subjects_row(table, (slot & ROW_MASK) - 1);
}

/* The slot of @id, or the free one where it belongs. */
static uint32_t *slot_of(const struct sr_subjects *table, struct sr_subject_index index,
                         const uint8_t *id)
{
    size_t at = probe(index, home_of(table, index, id), id);
    while (index.slots[at] != 0 &&
           memcmp(row_in(table, index.slots[at])->subject.id, id, SR_SUBJECT_ID_BYTES) != 0) {
        at = probe(index, at + 1, id);
    }
    return &index.slots[at];
}

/* With the lock, or on the writer thread: 1 + the number of the newest row of @id; 0: none. */
static uint32_t index_find(const struct sr_subjects *table, const uint8_t *id)
{
    return *slot_of(table, table->index, id) & ROW_MASK;
}

/* Make the row @number the newest of its subject. For table->index, with the lock for writing. */
static void index_set(const struct sr_subjects *table, struct sr_subject_index index,
                      uint32_t number)
{
    const uint8_t *id = sr_subjects_row(table, number)->subject.id;
    *slot_of(table, index, id) = tag_of(id) | (number + 1);
}

/* The larger index gets the rows in their order, so a subject's newest one wins. */
static void index_reserve(struct sr_subjects *table)
{
    if (table->point.rows >> (table->index.bits - 1) == 0) {
        return;
    }
    if (table->larger.slots == NULL) {
        table->larger = index_new(table->index.bits + 1);
        table->larger_rows = 0;
    }
    for (int i = 0; i < REHASH_STEP_ROWS && table->larger_rows < table->point.rows; i++) {
        index_set(table, table->larger, table->larger_rows++);
    }
    if (table->larger_rows == table->point.rows) {
        struct sr_subject_index old = table->index;
        pthread_rwlock_wrlock(&table->lock);
        table->index = table->larger;
        pthread_rwlock_unlock(&table->lock);
        table->larger = (struct sr_subject_index){0};
        index_free(old);
    }
}

/* ---- The table ---- */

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
    pthread_rwlockattr_setkind_np(&attributes, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    sr_check(pthread_rwlock_init(&table->lock, &attributes) == 0);
    pthread_rwlockattr_destroy(&attributes);
    sr_list_init(&table->ciphers);
    sr_random_bytes(&table->multiplier, sizeof(table->multiplier));
    table->multiplier |= 1;
    table->index = index_new(4);
    return table;
}

void sr_subjects_free(struct sr_subjects *table)
{
    if (table == NULL) {
        return;
    }
    sr_check(sr_list_is_empty(&table->ciphers));
    for (size_t i = 0; i < BLOCKS_MAX; i++) {
        sr_secret_free(table->blocks[i], SR_HUGE_BYTES);
    }
    sr_secret_free(table->epoch_keys, table->epoch_capacity * SR_KEY_BYTES);
    sr_buf_close(&table->pending_destroy);
    index_free(table->index);
    index_free(table->larger);
    pthread_rwlock_destroy(&table->lock);
    sr_free(table);
}

/* ---- Finding ---- */

static struct sr_subject_row *row_of(const struct sr_subjects *table, const uint8_t *id)
{
    uint32_t position = index_find(table, id);
    return position == 0 ? NULL : sr_subjects_row(table, position - 1);
}

static uint8_t *epoch_key(const struct sr_subjects *table, uint32_t epoch)
{
    return table->epoch_keys[epoch - table->oldest_epoch];
}

uint32_t sr_subjects_epoch_of(const struct sr_subjects *table, const uint8_t *id)
{
    const struct sr_subject_row *row = row_of(table, id);
    return row != NULL && row->erased == 0 ? row->subject.epoch : table->point.epoch;
}

enum sr_subject_state sr_subjects_find_locked(const struct sr_subjects *table,
                                              const struct sr_subject *subject, uint8_t *ret_key)
{
    const struct sr_subject_row *row = row_of(table, subject->id);
    if (row != NULL && (subject->epoch < row->erased ||
                        (row->has_predecessor && subject->epoch < row->subject.epoch))) {
        return SR_SUBJECT_ERASED;
    }
    bool is_live = row != NULL && row->erased == 0;
    if (subject->epoch == 0 ||
        subject->epoch != (is_live ? row->subject.epoch : table->point.epoch)) {
        return SR_SUBJECT_MISSING;
    }
    if (ret_key != NULL && is_live) {
        memcpy(ret_key, row->key, SR_KEY_BYTES);
    } else if (ret_key != NULL) {
        sr_subject_derive(epoch_key(table, subject->epoch), SR_DERIVE_SUBJECT,
                          (struct sr_bytes){subject->id, SR_SUBJECT_ID_BYTES}, ret_key);
    }
    return is_live ? SR_SUBJECT_KNOWN : SR_SUBJECT_NEW;
}

bool sr_subjects_find_erased(const struct sr_subjects *table, const struct sr_subject *subject,
                             uint32_t as_of, uint8_t *ret_key)
{
    for (size_t at = table->pending_destroy.size; at > 0; at -= 4) {
        const struct sr_subject_row *row =
            sr_subjects_row(table, sr_get_u32(table->pending_destroy.data + at - 4));
        if (row->erased <= as_of) {
            break;
        }
        if (memcmp(&row->subject, subject, sizeof(*subject)) == 0) {
            memcpy(ret_key, row->key, SR_KEY_BYTES);
            return true;
        }
    }
    return false;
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
        const struct sr_subject_row *row = row_of(table, subject->id);
        epoch = subject->epoch < row->subject.epoch ? row->subject.epoch : row->erased;
    }
    pthread_rwlock_unlock(&table->lock);
    return epoch;
}

uint32_t sr_subjects_last_erased_in(struct sr_subjects *table,
                                    const uint8_t id[SR_SUBJECT_ID_BYTES])
{
    pthread_rwlock_rdlock(&table->lock);
    const struct sr_subject_row *row = row_of(table, id);
    uint32_t epoch = row == NULL ? 0 : row->erased;
    if (row != NULL && row->erased == 0 && row->has_predecessor) {
        epoch = row->subject.epoch;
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

/* ---- Changing ---- */

struct sr_subjects_point sr_subjects_point(const struct sr_subjects *table)
{
    return table->point;
}

/* Move @row into the table, and wipe it. False: the table is full. */
static bool append(struct sr_subjects *table, struct sr_subject_row *row)
{
    uint32_t number = table->point.rows;
    if (number < SR_SUBJECTS_MAX) {
        index_reserve(table);
        if (number % BLOCK_ROWS == 0) {
            table->blocks[number / BLOCK_ROWS] = sr_secret_alloc(SR_HUGE_BYTES);
        }
        row->has_predecessor = row_of(table, row->subject.id) != NULL;
        *sr_subjects_row(table, number) = *row;
        pthread_rwlock_wrlock(&table->lock);
        index_set(table, table->index, table->point.rows++);
        table->live_count += row->erased == 0;
        pthread_rwlock_unlock(&table->lock);
    }
    sr_secret_wipe(row, sizeof(*row));
    return number < SR_SUBJECTS_MAX;
}

bool sr_subjects_add(struct sr_subjects *table, const struct sr_subject *subject)
{
    struct sr_subject_row row = {.subject = *subject};
    SR_AUTO_WIPE(row);
    return sr_subjects_find(table, subject, row.key) != SR_SUBJECT_NEW || append(table, &row);
}

/* With the lock: makes @epoch current, and returns the buffer for its key. */
static uint8_t *enter_epoch(struct sr_subjects *table, uint32_t epoch)
{
    size_t capacity = table->epoch_capacity;
    if (table->point.epoch == 0) {
        table->oldest_epoch = epoch;
    }
    if (epoch - table->oldest_epoch == capacity) {
        table->epoch_capacity = capacity == 0 ? 128 : 2 * capacity;
        void *keys = sr_secret_alloc(table->epoch_capacity * SR_KEY_BYTES);
        if (capacity > 0) {
            memcpy(keys, table->epoch_keys, capacity * SR_KEY_BYTES);
        }
        sr_secret_free(table->epoch_keys, capacity * SR_KEY_BYTES);
        table->epoch_keys = keys;
    }
    table->point.epoch = epoch;
    return epoch_key(table, epoch);
}

/* With the lock. */
static void advance(struct sr_subjects *table, const uint8_t random[SR_KEY_BYTES])
{
    static const uint8_t none[SR_KEY_BYTES];
    uint32_t last = table->point.epoch;
    sr_check(last < UINT32_MAX);
    uint8_t *next = enter_epoch(table, last + 1);
    sr_subject_derive(last == 0 ? none : epoch_key(table, last), SR_DERIVE_EPOCH,
                      (struct sr_bytes){random, SR_KEY_BYTES}, next);
}

void sr_subjects_advance(struct sr_subjects *table, const uint8_t random[SR_KEY_BYTES])
{
    pthread_rwlock_wrlock(&table->lock);
    advance(table, random);
    pthread_rwlock_unlock(&table->lock);
}

bool sr_subjects_erase(struct sr_subjects *table, const uint8_t id[SR_SUBJECT_ID_BYTES],
                       const uint8_t random[SR_KEY_BYTES])
{
    struct sr_subject_row *row = row_of(table, id);
    bool had_key = row != NULL && row->erased == 0;
    if (row == NULL) {
        /* A restore deletes its records from before the pattern, if it finds this row. */
        struct sr_subject subject = {.epoch = table->point.epoch};
        memcpy(subject.id, id, SR_SUBJECT_ID_BYTES);
        (void)sr_subjects_add(table, &subject);
        row = row_of(table, id);
    }
    pthread_rwlock_wrlock(&table->lock);
    advance(table, random);
    if (row != NULL && row->erased == 0) {
        row->erased = table->point.epoch;
        table->live_count--;
        sr_buf_append_u32(&table->pending_destroy, index_find(table, id) - 1);
    }
    pthread_rwlock_unlock(&table->lock);
    return had_key;
}

void sr_subjects_destroy(struct sr_subjects *table, uint32_t epoch)
{
    pthread_rwlock_wrlock(&table->lock);
    sr_check(epoch >= table->oldest_epoch && epoch <= table->point.epoch);
    size_t kept = (size_t)(table->point.epoch - epoch) + 1;
    memmove(table->epoch_keys, epoch_key(table, epoch), kept * SR_KEY_BYTES);
    sr_secret_wipe(table->epoch_keys + kept, (table->epoch_capacity - kept) * SR_KEY_BYTES);
    table->oldest_epoch = epoch;
    while (table->pending_destroy.size > 0) {
        struct sr_subject_row *row =
            sr_subjects_row(table, sr_get_u32(table->pending_destroy.data));
        if (row->erased > epoch) {
            break;
        }
        sr_secret_wipe(row->key, SR_KEY_BYTES);
        sr_buf_consume(&table->pending_destroy, 4);
    }
    for (struct sr_list *at = table->ciphers.next; at != &table->ciphers; at = at->next) {
        static const uint8_t none[SR_KEY_BYTES]; /* overwrites the key that it used last */
        sr_gcm_set_key(((struct sr_subject_cipher *)at)->gcm, none);
    }
    pthread_rwlock_unlock(&table->lock);
}

/* ---- Chunks ---- */

static void pack_row(const struct sr_subject_row *row, uint32_t epoch, struct sr_buf *out)
{
    static const uint8_t none[SR_KEY_BYTES];
    uint32_t erased = row->erased <= epoch ? row->erased : 0;
    sr_buf_append(out, row->subject.id, SR_SUBJECT_ID_BYTES);
    sr_buf_append(out, erased == 0 ? row->key : none, SR_KEY_BYTES);
    sr_buf_append_u32(out, row->subject.epoch);
    sr_buf_append_u32(out, erased);
}

int sr_subjects_pack(struct sr_subjects *table, struct sr_subjects_point point, uint32_t first,
                     struct sr_buf *out, struct sr_err *err)
{
    uint32_t end =
        point.rows - first > SR_SUBJECT_CHUNK_ROWS ? first + SR_SUBJECT_CHUNK_ROWS : point.rows;
    /* A buffer that grows leaves copies behind. */
    sr_buf_reserve(out,
                   SR_KEY_BYTES + (size_t)(end - first) * SR_SUBJECT_ROW_BYTES + SR_AEAD_TAG_BYTES);
    pthread_rwlock_rdlock(&table->lock);
    sr_check(first <= point.rows && point.rows <= table->point.rows &&
             point.epoch <= table->point.epoch);
    bool has_keys = point.epoch >= table->oldest_epoch;
    if (has_keys && first == 0) {
        sr_buf_append(out, epoch_key(table, point.epoch), SR_KEY_BYTES);
    }
    for (uint32_t i = first; has_keys && i < end; i++) {
        pack_row(sr_subjects_row(table, i), point.epoch, out);
    }
    pthread_rwlock_unlock(&table->lock);
    return has_keys ? SR_OK
                    : sr_err_set(err, SR_REJECTED,
                                 "a subject was erased during the transfer: start again");
}

static bool unpack_row(struct sr_subjects *table, struct sr_reader *reader)
{
    struct sr_subject_row row = {0};
    SR_AUTO_WIPE(row);
    sr_read_copy(reader, row.subject.id, SR_SUBJECT_ID_BYTES);
    sr_read_copy(reader, row.key, SR_KEY_BYTES);
    row.subject.epoch = sr_read_u32(reader);
    row.erased = sr_read_u32(reader);
    const struct sr_subject_row *before = row_of(table, row.subject.id);
    return !reader->failed && row.subject.epoch > 0 && row.subject.epoch <= table->point.epoch &&
           row.erased <= table->point.epoch &&
           (row.erased == 0 || row.erased > row.subject.epoch) &&
           (before == NULL || (before->erased != 0 && before->erased <= row.subject.epoch)) &&
           append(table, &row);
}

int sr_subjects_unpack(struct sr_subjects *table, uint32_t epoch, struct sr_bytes chunk,
                       struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(chunk.data, chunk.size);
    bool ok = epoch > 0 && (table->point.epoch == 0 || table->point.epoch == epoch);
    if (ok && table->point.rows == 0) {
        pthread_rwlock_wrlock(&table->lock);
        sr_read_copy(&reader, enter_epoch(table, epoch), SR_KEY_BYTES);
        pthread_rwlock_unlock(&table->lock);
        ok = !reader.failed;
    }
    while (ok && sr_reader_left(&reader) > 0) {
        ok = unpack_row(table, &reader);
    }
    return ok ? SR_OK : sr_err_set(err, SR_CORRUPT, "invalid subject key data");
}

/* ---- Status ---- */

void sr_subjects_export_begin(struct sr_subjects *table)
{
    atomic_fetch_add(&table->exports, 1);
}

void sr_subjects_export_end(struct sr_subjects *table)
{
    atomic_fetch_sub(&table->exports, 1);
}

bool sr_subjects_are_destroyed(struct sr_subjects *table, uint32_t epoch)
{
    pthread_rwlock_rdlock(&table->lock);
    bool destroyed = table->oldest_epoch >= epoch && atomic_load(&table->exports) == 0;
    pthread_rwlock_unlock(&table->lock);
    return destroyed;
}

uint64_t sr_subjects_count(struct sr_subjects *table)
{
    pthread_rwlock_rdlock(&table->lock);
    uint64_t count = table->live_count;
    pthread_rwlock_unlock(&table->lock);
    return count;
}
