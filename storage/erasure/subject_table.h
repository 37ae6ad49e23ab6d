/* SPDX-License-Identifier: Apache-2.0
 *
 * Holds the keys of all subjects in secret memory (decision 0062).
 *
 *    epoch key 1 ──erasure──► epoch key 2 ──erasure──► epoch key 3     one way
 *         └► key of a subject that is first written in epoch 1: from then on only its row has it
 *
 * Rows are append-only. An erasure marks a row, which distinguishes a destroyed key from a missing
 * one. The key itself stays until sr_subjects_destroy; until then, the table can be packed as of an
 * earlier point.
 *
 * One writer thread changes the table. Any thread may read, pack, and destroy.
 */
#ifndef SR_STORAGE_ERASURE_SUBJECT_TABLE_H
#define SR_STORAGE_ERASURE_SUBJECT_TABLE_H

#include "base/buf.h"
#include "base/err.h"
#include "storage/encryption/keyring.h"

#define SR_SUBJECT_ID_BYTES 16
/* A packed row: ID, key (zeros if erased), its epoch u32, the first epoch without it u32. */
#define SR_SUBJECT_ROW_BYTES  (SR_SUBJECT_ID_BYTES + SR_KEY_BYTES + 8)
#define SR_SUBJECT_CHUNK_ROWS 16384u

struct sr_subjects;

/* The table at one point of the log. */
struct sr_subjects_point {
    uint32_t epoch; /* 0: there are no subjects */
    uint32_t rows;
};

/* Identifies one key. A subject that is written again after its erasure gets a later epoch. */
struct sr_subject {
    uint8_t id[SR_SUBJECT_ID_BYTES]; /* the truncated SHA-256 of its prefix */
    uint32_t epoch;
};

enum sr_subject_state {
    SR_SUBJECT_KNOWN, /* a row has the key */
    SR_SUBJECT_NEW,   /* the key is derived from the epoch key, and has no row yet */
    SR_SUBJECT_ERASED,
    SR_SUBJECT_MISSING /* this table has never had that key */
};

struct sr_subjects *sr_subjects_new(void);
void sr_subjects_free(struct sr_subjects *table); /* after its ciphers; wipes; NULL is fine */

/* ---- Writer thread ---- */

/* Returns the table's current point. */
struct sr_subjects_point sr_subjects_point(const struct sr_subjects *table);
/* Starts the next or first epoch. Its key is derived from the previous one and @random. */
void sr_subjects_advance(struct sr_subjects *table, const uint8_t random[SR_KEY_BYTES]);
/* Give @subject a row if it is SR_SUBJECT_NEW. False: the table is full. */
bool sr_subjects_add(struct sr_subjects *table, const struct sr_subject *subject);
/* Mark the subject @id as erased, and advance. Returns whether it had a key. */
bool sr_subjects_erase(struct sr_subjects *table, const uint8_t id[SR_SUBJECT_ID_BYTES],
                       const uint8_t random[SR_KEY_BYTES]);
/* Append the next @chunk of a table that was packed in @epoch. SR_CORRUPT. */
int sr_subjects_unpack(struct sr_subjects *table, uint32_t epoch, struct sr_bytes chunk,
                       struct sr_err *err);

/* ---- Any thread ---- */

/* Returns the state of the key of @subject or, with epoch 0, whether the subject was ever erased.
 * If there is a key, copies it to @ret_key (may be NULL), which the caller wipes. */
enum sr_subject_state sr_subjects_find(struct sr_subjects *table, const struct sr_subject *subject,
                                       uint8_t *ret_key);
/* Returns the first epoch without the key of @subject, or a later one if the subject was written
 * again. 0: it is not erased, or a cipher as of the epoch @as_of can still use it. */
uint32_t sr_subjects_erased_in(struct sr_subjects *table, const struct sr_subject *subject,
                               uint32_t as_of);
/* Returns the first epoch without the last erased key of the subject @id, or a later one if the
 * subject was written again. 0: it was never erased. */
uint32_t sr_subjects_last_erased_in(struct sr_subjects *table,
                                    const uint8_t id[SR_SUBJECT_ID_BYTES]);
/* Appends a chunk of the table as of @point to @out, which the caller wipes: the epoch key if
 * @first is 0, and up to SR_SUBJECT_CHUNK_ROWS rows from @first. SR_REJECTED: keys of that point
 * have been destroyed. */
int sr_subjects_pack(struct sr_subjects *table, struct sr_subjects_point point, uint32_t first,
                     struct sr_buf *out, struct sr_err *err);
/* Wipe all keys that only epochs before @epoch had. */
void sr_subjects_destroy(struct sr_subjects *table, uint32_t epoch);
/* Bracket the upload of a packed copy to a target. */
void sr_subjects_export_begin(struct sr_subjects *table);
void sr_subjects_export_end(struct sr_subjects *table);
/* Returns whether the keys before @epoch are destroyed and no upload is in progress. */
bool sr_subjects_are_destroyed(struct sr_subjects *table, uint32_t epoch);
/* How many subjects have a key. */
uint64_t sr_subjects_count(struct sr_subjects *table);

enum sr_derivation {
    SR_DERIVE_EPOCH = 'E',
    SR_DERIVE_SUBJECT = 'S',
    SR_DERIVE_RESULT = 'A',
    SR_DERIVE_SALT = 'V'
};

/* The one-step key derivation of NIST SP 800-56C: SHA-256(1 u32, @key, @purpose u8, @info). HKDF
 * would cost as much as the rest of a put. @info has one size for each purpose, at most
 * SR_KEY_BYTES. @ret_key may be @key. Any thread. */
void sr_subject_derive(const uint8_t key[SR_KEY_BYTES], enum sr_derivation purpose,
                       struct sr_bytes info, uint8_t ret_key[SR_KEY_BYTES]);

#endif
