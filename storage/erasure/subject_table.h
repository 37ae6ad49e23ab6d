/* SPDX-License-Identifier: Apache-2.0
 *
 * Holds the keys of all subjects in secret memory (decision 0062).
 *
 *    epoch key 1 ──erasure──► epoch key 2 ──erasure──► epoch key 5     one way
 *         └► key of a subject that is first written then: afterward only its row has it
 *
 * Each step of an erasure starts an epoch. The epoch key is replaced only if the erased key could
 * be derived from it, because first writes that are in progress must then be encrypted again.
 *
 * A subject has one row. An erasure marks it, which distinguishes a destroyed key from a missing
 * one. Replaced rows stay in memory until sr_subjects_destroy; until then, the table can be packed
 * as of an earlier point (subject_pages.h).
 *
 * One writer thread changes the table. Any thread may read, pack, and destroy.
 */
#ifndef SR_STORAGE_ERASURE_SUBJECT_TABLE_H
#define SR_STORAGE_ERASURE_SUBJECT_TABLE_H

#include "base/buf.h"
#include "base/err.h"
#include "base/list.h"
#include "storage/encryption/keyring.h"
#include "storage/erasure/hidden_set.h"

#define SR_SUBJECT_ID_BYTES 16
#define SR_NO_ROW           UINT32_MAX

struct sr_subjects;

/* The table at one point of the log. */
struct sr_subjects_point {
    uint32_t epoch; /* 0: there are no subjects */
    uint32_t rows;
    uint64_t version; /* counts the changes of rows and of the epoch key */
};

/* Identifies one key. A subject that is written again after its erasure gets a later epoch. */
struct sr_subject {
    uint8_t id[SR_SUBJECT_ID_BYTES]; /* the truncated SHA-256 of its prefix */
    uint32_t epoch;
};

enum sr_subject_state {
    SR_SUBJECT_KNOWN, /* a row has the key */
    SR_SUBJECT_NEW,   /* the key is derived from the epoch key, and is in no row yet */
    SR_SUBJECT_ERASED,
    SR_SUBJECT_MISSING /* this table knows nothing of that key */
};

/* The values of `unused` before it is a revision (decision 0168). */
enum {
    SR_SUBJECT_IN_USE = 0,
    SR_SUBJECT_MARKED = -1 /* a sweep found no version, but may have missed a concurrent put */
};

/* A row without its key. */
struct sr_subject_info {
    uint32_t row;    /* its number; SR_NO_ROW: there is none, and the rest is zero */
    uint32_t erased; /* the epoch that its last erasure started; 0: there was none */
    int64_t created; /* the subject had no version before this revision */
    int64_t unused;  /* no state after this revision has a version of it, even in its history */
    bool is_hidden;
    bool has_key;
};

struct sr_subjects *sr_subjects_new(void);
void sr_subjects_free(struct sr_subjects *table); /* after its ciphers; wipes; NULL is fine */

/* ---- Writer thread ---- */

/* Returns the table's current point. */
struct sr_subjects_point sr_subjects_point(const struct sr_subjects *table);
/* Returns the hidden subjects, which are borrowed until the next change. */
struct sr_hidden_set *sr_subjects_hidden(const struct sr_subjects *table);
/* Starts the next epoch. With SR_KEY_BYTES of @random, which the first epoch requires, it gets a
 * key that is derived from those and the previous key. */
void sr_subjects_advance(struct sr_subjects *table, const uint8_t *random);
/* Whether the subject @id has a row, or can get one. */
bool sr_subjects_has_space(const struct sr_subjects *table, const uint8_t id[SR_SUBJECT_ID_BYTES]);
/* Whether @hidden fits within SR_HIDDEN_BYTES_MAX. */
bool sr_subjects_can_hide(const struct sr_subjects *table, const struct sr_hidden_subject *hidden);

/* The next three require space. They record that the subject is in use since @revision, or earlier.
 */

/* Stores the key of @subject, which is SR_SUBJECT_NEW or SR_SUBJECT_KNOWN. */
void sr_subjects_use(struct sr_subjects *table, const struct sr_subject *subject, int64_t revision);
/* Gives the subject @id a copy of @hidden. NULL makes it visible. */
void sr_subjects_hide(struct sr_subjects *table, const uint8_t id[SR_SUBJECT_ID_BYTES],
                      const struct sr_hidden_subject *hidden, int64_t revision);
/* Marks the subject @id as erased and visible, and advances. Returns whether it had a key. */
bool sr_subjects_erase(struct sr_subjects *table, const uint8_t id[SR_SUBJECT_ID_BYTES],
                       const uint8_t random[SR_KEY_BYTES], int64_t revision);

/* Stores `created` and `unused` of @info. Advance before the next put. */
void sr_subjects_set_span(struct sr_subjects *table, const struct sr_subject_info *info);
/* Removes @row, which is not hidden. The last row takes its number. Likewise advance. */
void sr_subjects_remove(struct sr_subjects *table, uint32_t row);

/* ---- Any thread ---- */

/* Returns the state of the key of @subject or, with epoch 0, whether the subject was ever erased.
 * If there is a key, copies it to @ret_key (may be NULL), which the caller wipes. */
enum sr_subject_state sr_subjects_find(struct sr_subjects *table, const struct sr_subject *subject,
                                       uint8_t *ret_key);
/* Returns the first epoch without the key of @subject, or a later one if the subject was erased
 * again. 0: it is not erased, or a cipher as of the epoch @as_of can still use it. */
uint32_t sr_subjects_erased_in(struct sr_subjects *table, const struct sr_subject *subject,
                               uint32_t as_of);
/* Describe the row of the subject @id, or with the number @row. */
struct sr_subject_info sr_subjects_info(struct sr_subjects *table,
                                        const uint8_t id[SR_SUBJECT_ID_BYTES]);
struct sr_subject_info sr_subjects_row_info(struct sr_subjects *table, uint32_t row);
/* The same for the subject @prefix. */
struct sr_subject_info sr_subject_info_of(struct sr_subjects *table, struct sr_bytes prefix);
/* Copies the ID of the subject in the existing @row to @ret_id. */
void sr_subjects_row_id(struct sr_subjects *table, uint32_t row,
                        uint8_t ret_id[SR_SUBJECT_ID_BYTES]);
/* Returns a reference to the hidden subject in @row, or NULL. */
const struct sr_hidden_subject *sr_subjects_row_hidden(struct sr_subjects *table, uint32_t row);

/* Lets a transfer pack the durable point, or a later one, while the table changes. It delays
 * erasures, and keeps a bounded number of changes. Zero it at first. */
struct sr_subjects_pin {
    struct sr_list link;
    struct sr_subjects *table; /* NULL: it is not held */
    struct sr_subjects_point point;
};

void sr_subjects_pin(struct sr_subjects *table, struct sr_subjects_pin *pin);
void sr_subjects_unpin(struct sr_subjects_pin *pin); /* does nothing if it is not held */
/* Reports that only @point is on disk. What it has replaced is wiped once no pin needs it. */
void sr_subjects_destroy(struct sr_subjects *table, struct sr_subjects_point point);
/* Bracket the life of another copy of the keys on this node, of any epoch. */
void sr_subjects_copy_begin(struct sr_subjects *table);
void sr_subjects_copy_end(struct sr_subjects *table);
/* Returns whether the keys before @epoch are destroyed, and no transfer or copy may have them. */
bool sr_subjects_are_destroyed(struct sr_subjects *table, uint32_t epoch);
/* How many subjects have a row. */
uint32_t sr_subjects_rows(struct sr_subjects *table);
/* How many subjects have a key. */
uint64_t sr_subjects_count(struct sr_subjects *table);

enum sr_derivation {
    SR_DERIVE_EPOCH = 'E',
    SR_DERIVE_SUBJECT = 'S',
    SR_DERIVE_PAGE = 'P',
    SR_DERIVE_TAG = 'T',
    SR_DERIVE_RESULT = 'A',
    SR_DERIVE_SALT = 'V',
    SR_DERIVE_INSTALL = 'I'
};

/* The one-step key derivation of NIST SP 800-56C: SHA-256(1 u32, @key, @purpose u8, @info). HKDF
 * would cost as much as the rest of a put. @info has one size for each purpose, at most
 * SR_KEY_BYTES. @ret_key may be @key. Any thread. */
void sr_subject_derive(const uint8_t key[SR_KEY_BYTES], enum sr_derivation purpose,
                       struct sr_bytes info, uint8_t ret_key[SR_KEY_BYTES]);

#endif
