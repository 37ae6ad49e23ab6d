/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides AES-256-GCM and SHA-256 from OpenSSL, with reusable contexts.
 *
 * Contexts are not thread-safe. Constructors abort if out of memory. Functions that return bool
 * return false if OpenSSL fails.
 */
#ifndef SR_STORAGE_ENCRYPTION_EVP_H
#define SR_STORAGE_ENCRYPTION_EVP_H

#include "base/buf.h"

#define SR_GCM_KEY_BYTES   32
#define SR_GCM_NONCE_BYTES 12
#define SR_GCM_TAG_BYTES   16
#define SR_DIGEST_BYTES    32

struct sr_gcm;

/* Creates a context without a key. */
struct sr_gcm *sr_gcm_new(void);
void sr_gcm_free(struct sr_gcm *gcm); /* wipes its key; NULL is fine */
/* Use @key from now on. The one before is overwritten. */
void sr_gcm_set_key(struct sr_gcm *gcm, const uint8_t key[SR_GCM_KEY_BYTES]);
/* Writes the ciphertext of @plain to @out, followed by the tag. @out may be plain.data. */
bool sr_gcm_encrypt(struct sr_gcm *gcm, const uint8_t nonce[SR_GCM_NONCE_BYTES],
                    struct sr_bytes aad, struct sr_bytes plain, uint8_t *out);
/* Decrypts @ciphertext, which ends with its tag. If it is not authentic, wipes @out and returns
 * false. */
bool sr_gcm_decrypt(struct sr_gcm *gcm, const uint8_t nonce[SR_GCM_NONCE_BYTES],
                    struct sr_bytes aad, struct sr_bytes ciphertext, uint8_t *out);

/* SHA-256 of @message. Any thread. */
bool sr_digest_of(struct sr_bytes message, uint8_t ret[SR_DIGEST_BYTES]);

/* SHA-256 of one message after the other: begin, add any number of times, end. */
struct sr_digest;

struct sr_digest *sr_digest_new(void);
void sr_digest_free(struct sr_digest *digest); /* wipes it; NULL is fine */
bool sr_digest_begin(struct sr_digest *digest);
bool sr_digest_add(struct sr_digest *digest, const void *data, size_t size);
bool sr_digest_end(struct sr_digest *digest, uint8_t ret[SR_DIGEST_BYTES]);

#endif
