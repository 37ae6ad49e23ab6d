/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the internals shared by the subject table and its ciphers.
 */
#ifndef SR_STORAGE_ERASURE_SUBJECT_IMPL_H
#define SR_STORAGE_ERASURE_SUBJECT_IMPL_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/huge.h"
#include "base/list.h"
#include "proto/limits.h"
#include "storage/encryption/evp.h"
#include "storage/erasure/subject_cipher.h"
#include "storage/erasure/subject_pages.h"

/* See also struct sr_subject_info. */
struct sr_subject_row {
    struct sr_subject subject; /* epoch 0: it has no key */
    uint8_t key[SR_KEY_BYTES];
    uint32_t erased;
    int64_t created;
    int64_t unused;
    const struct sr_hidden_subject *hidden; /* owned by the table's set; NULL: it is visible */
};

/* What one version of the table has replaced. */
struct sr_subject_undo {
    struct sr_subject_row row; /* has a reference to `hidden` */
    uint64_t part_version;     /* links the changes of one part */
    uint32_t number;           /* of the row */
};

/* A block is one huge page, where the kernel aligns it (Linux 6.7). */
#define BLOCK_ROWS (SR_HUGE_BYTES / sizeof(struct sr_subject_row))
#define BLOCKS_MAX (SR_SUBJECTS_MAX / BLOCK_ROWS + 1)

/* A hash table of the row of each subject. */
struct sr_subject_index {
    uint32_t *slots; /* 0: free. Otherwise some bits of the id, and 1 + the number of the row */
    unsigned bits;   /* there are 2^bits slots */
};

struct sr_subjects {
    /* Guards all fields; the writer thread reads rows without it. A cipher holds it for reading
     * while it works with a key. */
    pthread_rwlock_t lock;
    struct sr_subjects_point point;
    uint32_t live_count;
    struct sr_subject_row *blocks[BLOCKS_MAX];
    struct sr_subject_index index;
    struct sr_subject_index larger; /* the next index, of the rows below larger_rows */
    uint32_t larger_rows;
    uint64_t multiplier; /* random, so that clients cannot choose colliding IDs */
    struct {
        struct sr_subject_row head; /* the epoch key, and its epoch */
        uint8_t salt[SR_KEY_BYTES]; /* for sr_subjects_page_key; never changes */
    } * secrets;                    /* NULL before the first epoch */
    struct sr_hidden_set *hidden;
    uint64_t part_versions[1 + SR_SUBJECT_PAGES_MAX];

    struct sr_subject_undo *undo; /* a ring, for the versions after oldest.version */
    size_t undo_capacity;
    size_t undo_bytes;
    struct sr_subjects_point oldest;
    struct sr_subjects_point durable; /* as given to sr_subjects_destroy */
    struct sr_list pins;
    struct sr_list ciphers;
    atomic_uint copies;
};

struct sr_subject_cipher {
    struct sr_list all; /* in table->ciphers */
    struct sr_subjects *table;
    struct sr_digest *digest;
    struct sr_gcm *gcm; /* keeps the last key that it was given */
    uint32_t as_of;
};

static inline struct sr_subject_row *sr_subjects_row(const struct sr_subjects *table,
                                                     uint32_t number)
{
    return &table->blocks[number / BLOCK_ROWS][number % BLOCK_ROWS];
}

static inline struct sr_subject_undo *sr_subjects_undo(const struct sr_subjects *table,
                                                       uint64_t version)
{
    return &table->undo[version % table->undo_capacity];
}

/* Whether a put leaves @row unchanged. */
static inline bool sr_subject_row_is_ready(const struct sr_subject_row *row)
{
    return row->subject.epoch != 0 && row->unused == SR_SUBJECT_IN_USE;
}

/* All of the following need the lock. */

/* ---- subject_index.c ---- */

void sr_subject_index_open(struct sr_subjects *table);
void sr_subject_index_close(struct sr_subjects *table);
/* Returns the number of the row of @id, or SR_NO_ROW. */
uint32_t sr_subject_index_find(const struct sr_subjects *table, const uint8_t *id);
/* Call before a row is appended. */
void sr_subject_index_reserve(struct sr_subjects *table);
/* Both take the ID from the row @number. */
void sr_subject_index_add(struct sr_subjects *table, uint32_t number);
void sr_subject_index_remove(struct sr_subjects *table, uint32_t number);

/* ---- subject_undo.c ---- */

/* Starts the next version, in which the caller changes @row, the row @number in @part. */
void sr_subjects_save(struct sr_subjects *table, uint32_t part, uint32_t number,
                      const struct sr_subject_row *row);

/* ---- subject_table.c ---- */

/* Appends a row without a new version, and takes the reference from->hidden. */
void sr_subjects_load_row(struct sr_subjects *table, const struct sr_subject_row *from);
/* Returns the row of @id, or one of zeros. */
const struct sr_subject_row *sr_subjects_row_of(const struct sr_subjects *table, const uint8_t *id);
/* As sr_subjects_find. */
enum sr_subject_state sr_subjects_find_locked(const struct sr_subjects *table,
                                              const struct sr_subject *subject, uint8_t *ret_key);
/* Gets the key of an SR_SUBJECT_ERASED. False: it was erased by epoch @as_of, or is destroyed. */
bool sr_subjects_find_erased(const struct sr_subjects *table, const struct sr_subject *subject,
                             uint32_t as_of, uint8_t *ret_key);
/* Returns the epoch of the key that encrypts new values of the subject with @row. */
uint32_t sr_subjects_epoch_of(const struct sr_subjects *table, const struct sr_subject_row *row);

#endif
