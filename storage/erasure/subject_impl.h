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

struct sr_subject_row {
    struct sr_subject subject;
    uint8_t key[SR_KEY_BYTES];
    uint32_t erased;      /* the first epoch without it; 0: not erased */
    bool has_predecessor; /* an erased row of the same subject */
};

/* A block is one huge page, where the kernel aligns it (Linux 6.7). */
#define BLOCK_ROWS (SR_HUGE_BYTES / sizeof(struct sr_subject_row))
#define BLOCKS_MAX (SR_SUBJECTS_MAX / BLOCK_ROWS + 1)

/* A hash table of the newest row of each subject. */
struct sr_subject_index {
    uint32_t *slots; /* 0: free. Otherwise some bits of the id, and 1 + the number of the row */
    unsigned bits;   /* there are 2^bits slots */
};

struct sr_subjects {
    /* Writer thread only: the next index, and how many rows it has so far. */
    struct sr_subject_index larger;
    uint32_t larger_rows;

    /* Guards all that follows. A cipher holds it for reading while it works with a key. */
    pthread_rwlock_t lock;
    struct sr_subjects_point point;
    uint32_t live_count;
    struct sr_subject_row *blocks[BLOCKS_MAX];
    struct sr_subject_index index;
    uint64_t multiplier;                 /* random, so that clients cannot choose colliding IDs */
    uint8_t (*epoch_keys)[SR_KEY_BYTES]; /* from oldest_epoch to point.epoch */
    size_t epoch_capacity;
    uint32_t oldest_epoch;
    struct sr_buf pending_destroy; /* u32 numbers of erased rows that still have their keys */
    struct sr_list ciphers;
    atomic_uint exports;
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

/* With the lock: as sr_subjects_find. */
enum sr_subject_state sr_subjects_find_locked(const struct sr_subjects *table,
                                              const struct sr_subject *subject, uint8_t *ret_key);
/* With the lock: get a key that was erased after epoch @as_of. False: it was not, or is destroyed.
 */
bool sr_subjects_find_erased(const struct sr_subjects *table, const struct sr_subject *subject,
                             uint32_t as_of, uint8_t *ret_key);
/* With the lock: returns the epoch of the key that encrypts new values of the subject @id. */
uint32_t sr_subjects_epoch_of(const struct sr_subjects *table, const uint8_t *id);

#endif
