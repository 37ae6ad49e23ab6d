/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypts and decrypts independent 16-byte blocks with OpenSSL's AES-256, from any number of
 * threads. It neither chains nor authenticates blocks, and exists only as the primitive of
 * name_cipher.h. To encrypt anything else, use aead.h.
 */
#ifndef SR_STORAGE_ENCRYPTION_BLOCK_CIPHER_H
#define SR_STORAGE_ENCRYPTION_BLOCK_CIPHER_H

#include <stddef.h>
#include <stdint.h>

#include "storage/encryption/keyring.h"

struct sr_block_cipher;

/* Creates a cipher that borrows @key until it is freed. */
struct sr_block_cipher *sr_block_cipher_new(const uint8_t key[SR_KEY_BYTES]);
/* Wipes all key schedules, and frees @cipher, which may be NULL. No thread may be using it. */
void sr_block_cipher_free(struct sr_block_cipher *cipher);

/* These transform each block of @data in place. @size is in bytes, and a multiple of 16. A failure
 * of OpenSSL aborts the process, because LMDB's comparator has no way to report an error. */
void sr_block_cipher_encrypt(struct sr_block_cipher *cipher, uint8_t *data, size_t size);
void sr_block_cipher_decrypt(struct sr_block_cipher *cipher, uint8_t *data, size_t size);

#endif
