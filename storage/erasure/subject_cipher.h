/* SPDX-License-Identifier: Apache-2.0
 *
 * Seals and opens values under the keys of their subjects, with AES-256-GCM:
 *
 *   ciphertext, tag 16, nonce 12, epoch of the key u32, size of the subject u16
 *
 * The name of the record is authenticated with it. These bytes do not tell that a value is sealed:
 * the header of its version does. One thread at a time may use a cipher.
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
/* The size of the subject that @ciphertext names. 0: it is too short to be sealed. */
size_t sr_subject_size_in(struct sr_bytes ciphertext);
/* The key that @ciphertext, a value of the record @name, asks for. Zeros if it is malformed. */
struct sr_subject sr_subject_of(struct sr_subject_cipher *cipher, struct sr_bytes name,
                                struct sr_bytes ciphertext);

/* A value of the subject @prefix will be sealed soon: have the processor fetch its key. That takes
 * two dependent reads of memory. Each call begins the first for its subject, and the second for the
 * one before. */
void sr_subject_prefetch(struct sr_subject_cipher *cipher, struct sr_bytes prefix);
/* Seal @value of the record @name, whose first @subject_size bytes are its subject. @out takes
 * SR_SUBJECT_OVERHEAD_BYTES more than @value. Returns whether the key has a row already. */
bool sr_subject_encrypt(struct sr_subject_cipher *cipher, struct sr_bytes name, size_t subject_size,
                        struct sr_bytes value, uint8_t *out);
/* Open @ciphertext to @out, which may be the same place. SR_NOT_FOUND, without @err: the subject
 * was erased. SR_KEY: the key is missing, or does not open it. */
int sr_subject_decrypt(struct sr_subject_cipher *cipher, struct sr_bytes name,
                       struct sr_bytes ciphertext, uint8_t *out, struct sr_err *err);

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
