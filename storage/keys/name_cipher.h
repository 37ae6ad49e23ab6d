/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypts key names so that the plaintext order can still be compared, block by block.
 *
 *   encrypted name = AES-256-CBC(K, IV, blocks(name)), without padding
 *   block          = 15 bytes of the name, then one marker byte
 *   marker         = 16: more blocks follow; 0..15: the last block, with that many bytes of the
 *                    name, filled up with zeros. An empty name is one block.
 *
 * Equal names give equal ciphertext. Names that share their first 15 * n bytes share n blocks.
 * docs/security.md says what this reveals; fscrypt does the same.
 *
 * To compare two encrypted names, find the first block that differs. Decrypt it on both sides and
 * compare the bytes. The order is that of memcmp, and a name comes after its own prefixes.
 */
#ifndef SR_STORAGE_KEYS_NAME_CIPHER_H
#define SR_STORAGE_KEYS_NAME_CIPHER_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "proto/limits.h"
#include "storage/keys/keyring.h"

#define SR_NAME_BLOCK_BYTES 16
/* 31 blocks. */
#define SR_ENCRYPTED_NAME_BYTES_MAX ((SR_KEY_BYTES_MAX / 15) * SR_NAME_BLOCK_BYTES)

_Static_assert(SR_KEY_BYTES_MAX % 15 == 0, "a full last block carries 15 bytes");

struct sr_keycodec;

/* By default the codec runs AES with the processor's instructions through our own code
 * (name_cipher_native.c), because an index search decrypts single blocks many times. After this
 * call, codecs that the process creates use OpenSSL. The ciphertext is the same. Any thread. */
void sr_keycodec_use_only_openssl(void);

/* Derive the key and IV from DEK @dek_id of @keyring. The codec never changes, so any thread may
 * use it. */
int sr_keycodec_new(const struct sr_keyring *keyring, uint32_t dek_id, struct sr_keycodec **ret,
                    struct sr_err *err);
void sr_keycodec_free(struct sr_keycodec *codec); /* wipes; NULL is fine */

/* The size that a name of @size bytes has when encrypted: 16 for every 15 bytes or part of them,
 * and at least 16. */
size_t sr_encrypted_name_size(size_t size);
/* @size is at most SR_KEY_BYTES_MAX. Returns the number of bytes written to @ret_encrypted_name. */
size_t sr_key_encode(const struct sr_keycodec *codec, const uint8_t *name, size_t size,
                     uint8_t ret_encrypted_name[SR_ENCRYPTED_NAME_BYTES_MAX]);
/* SR_CORRUPT when the bytes are no encrypted name. */
int sr_key_decode(const struct sr_keycodec *codec, const uint8_t *encrypted_name,
                  size_t encrypted_name_size, uint8_t ret_name[SR_KEY_BYTES_MAX], size_t *ret_size,
                  struct sr_err *err);

/* Compare two index keys `encrypted name || suffix8`: by name, then by the 8-byte suffix, which is
 * in the clear. Any bytes have a place in this order: a key whose size is not 8 modulo 16 comes
 * after all others. LMDB gives its comparators no context, so storage/mvcc/lmdb.c wraps this
 * function and sets the codec for each thread. */
int sr_key_compare(const struct sr_keycodec *codec, const uint8_t *a, size_t a_size,
                   const uint8_t *b, size_t b_size);

#endif
