/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypts and decrypts values with their subjects' keys, using AES-256-GCM:
 *
 *    ciphertext, tag 16, nonce 12, epoch of the key u32, size of the subject u16
 *
 * The record's key name is authenticated too. Only the version's header, not these bytes, marks a
 * value as encrypted. A cipher is not thread-safe.
 */
#ifndef SR_STORAGE_ERASURE_SUBJECT_CIPHER_H
#define SR_STORAGE_ERASURE_SUBJECT_CIPHER_H

#include "storage/erasure/subject_table.h"

#define SR_SUBJECT_OVERHEAD_BYTES 34

struct sr_subject_cipher;

struct sr_subject_cipher *sr_subject_cipher_new(struct sr_subjects *table);
void sr_subject_cipher_free(struct sr_subject_cipher *cipher); /* NULL is fine */

/* Let @cipher ignore erasures after @epoch until their keys are destroyed. At first it ignores
 * none. */
void sr_subject_cipher_as_of(struct sr_subject_cipher *cipher, uint32_t epoch);

/* The subject @prefix, with epoch 0. */
struct sr_subject sr_subject_named(struct sr_subject_cipher *cipher, struct sr_bytes prefix);
/* Returns the subject size stored in @ciphertext, or 0 if it is too short to be valid. */
size_t sr_subject_size_in(struct sr_bytes ciphertext);
/* Identifies the subject key for @ciphertext, a value of the record @name. Zero if malformed. */
struct sr_subject sr_subject_of(struct sr_subject_cipher *cipher, struct sr_bytes name,
                                struct sr_bytes ciphertext);

/* Encrypts @value of the record @name, whose first @subject_size bytes are its subject. @out needs
 * SR_SUBJECT_OVERHEAD_BYTES more than @value. Returns false if a put of it needs sr_subjects_use.
 */
bool sr_subject_encrypt(struct sr_subject_cipher *cipher, struct sr_bytes name, size_t subject_size,
                        struct sr_bytes value, uint8_t *out);
/* Decrypts @ciphertext to @out, which may alias it. SR_NOT_FOUND, without @err: the subject was
 * erased. SR_KEY: the key is missing or wrong. */
int sr_subject_decrypt(struct sr_subject_cipher *cipher, struct sr_bytes name,
                       struct sr_bytes ciphertext, uint8_t *out, struct sr_err *err);

#endif
