/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypts key names so that their plaintext order can still be compared, block by block.
 *
 *    encrypted name = AES-256-CBC(K, IV, blocks(name)), without padding
 *    block          = 15 bytes of the name, then one marker byte
 *    marker         = 16: more blocks follow; 0..15: the last block, with that many bytes of the
 *                     name, padded with zeros. An empty name is one block.
 *
 * Equal names have equal ciphertext, and names that share their first 15 * n bytes share n blocks.
 * docs/security.md describes what this reveals; fscrypt makes the same trade-off.
 *
 * To compare two encrypted names, decrypt the first differing block of each and compare the bytes.
 * The order is that of memcmp, with a name sorting after its prefixes.
 *
 * An LMDB key holds at most 31 blocks. A longer name is split into parts that are encrypted
 * separately (decision 0086). Each part but the last is a *link*: 31 blocks, all with marker 16.
 * The last part is the name's encrypted name, and identifies it.
 *
 *   first part     up to 465 bytes of the name
 *   further parts  16 bytes 0xff, the first 16 bytes of the SHA-256 of the previous encrypted link,
 *                  and up to 435 bytes of the name
 *
 * The parts that follow one link share these first two blocks, and form its *group*. Groups sort
 * after all first parts. Replacing each link with its group yields the names in order.
 */
#ifndef SR_STORAGE_ENCRYPTION_NAME_CIPHER_H
#define SR_STORAGE_ENCRYPTION_NAME_CIPHER_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "proto/limits.h"
#include "storage/encryption/keyring.h"

#define SR_NAME_BLOCK_BYTES 16
/* 31 blocks. */
#define SR_ENCRYPTED_NAME_BYTES_MAX 496
#define SR_LINK_BYTES               SR_ENCRYPTED_NAME_BYTES_MAX
#define SR_GROUP_BYTES              32
/* The longest name without links. */
#define SR_SHORT_NAME_BYTES_MAX 465

struct sr_name_cipher;

/* Creates a cipher whose key and IV are derived from data key @data_key_id. Any number of threads
 * may use it at the same time. */
int sr_name_cipher_new(const struct sr_keyring *keyring, uint32_t data_key_id,
                       struct sr_name_cipher **ret, struct sr_err *err);
/* As sr_name_cipher_new, but with copies of @key and @iv. */
struct sr_name_cipher *sr_name_cipher_from_key(const uint8_t key[SR_KEY_BYTES],
                                               const uint8_t iv[SR_NAME_BLOCK_BYTES]);
void sr_name_cipher_free(struct sr_name_cipher *cipher); /* wipes; NULL is fine */

/* Encrypts a name. @size is at most SR_KEY_BYTES_MAX. Returns the number of bytes written to
 * @ret_encrypted_name. */
size_t sr_name_encrypt(const struct sr_name_cipher *cipher, const uint8_t *name, size_t size,
                       uint8_t ret_encrypted_name[SR_ENCRYPTED_NAME_BYTES_MAX]);
/* The same, and append the name's links, if it has any, to @links. */
size_t sr_name_encrypt_links(const struct sr_name_cipher *cipher, struct sr_bytes name,
                             struct sr_buf *links,
                             uint8_t ret_encrypted_name[SR_ENCRYPTED_NAME_BYTES_MAX]);
/* Set @name to the plaintext; the caller wipes it. SR_CORRUPT when the bytes are no encrypted name,
 * or @links are not exactly its links. So an authentic encrypted name authenticates its links. */
int sr_name_decrypt(const struct sr_name_cipher *cipher, struct sr_bytes links,
                    struct sr_bytes encrypted_name, struct sr_buf *name, struct sr_err *err);

/* Get the bytes with which all parts in the group of @link begin. */
void sr_name_group(const struct sr_name_cipher *cipher, const uint8_t link[SR_LINK_BYTES],
                   uint8_t ret_group[SR_GROUP_BYTES]);
/* Whether @part, of at least one block, belongs to any group. */
bool sr_name_is_grouped(const struct sr_name_cipher *cipher, const uint8_t *part);

/* Compares two index keys `encrypted name || suffix8` by name, then by the unencrypted 8-byte
 * suffix. The order is total: a key whose size is not 8 modulo 16 sorts after all others. LMDB
 * passes no context to comparators, so storage/mvcc/lmdb/lmdb.c wraps this function and sets the
 * cipher per thread. */
int sr_name_compare(const struct sr_name_cipher *cipher, const uint8_t *a, size_t a_size,
                    const uint8_t *b, size_t b_size);

#endif
