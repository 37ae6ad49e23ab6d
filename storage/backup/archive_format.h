/* SPDX-License-Identifier: Apache-2.0
 *
 * The archive file format, described fully in docs/formats/archive.md. Integers are big-endian.
 * Private to storage/.
 *
 *   header   magic 8, format u32, compatible u32, incompatible u32, kind u32, cluster u64, id 16,
 *            since u64, revision u64, index u64, term u64, salt 32; size u32 and wrapped keys
 *   block    word u32 (the size; the highest bit marks the last block), encrypted bytes, tag 16
 *
 * The decrypted blocks form one zstd frame. It has the size u32 and the bytes of each chunk, then
 * u32 0 and the content hash.
 */
#ifndef SR_STORAGE_BACKUP_ARCHIVE_FORMAT_H
#define SR_STORAGE_BACKUP_ARCHIVE_FORMAT_H

#include "storage/backup/archive.h"
#include "storage/encryption/aead.h"

#define SR_ARCHIVE_FORMAT       2
#define SR_ARCHIVE_PREFIX_BYTES 4 /* of a block */
#define SR_ARCHIVE_LAST         UINT32_C(0x80000000)
/* The window that a zstd reader needs, as a power of two: 2 MiB. */
#define SR_ARCHIVE_WINDOW_LOG 21

/* Append the fixed part, SR_ARCHIVE_CONTEXT_BYTES. */
void sr_archive_header_pack(const struct sr_archive_header *header,
                            const uint8_t salt[SR_SALT_BYTES], struct sr_buf *out);
/* Read SR_ARCHIVE_HEADER_BYTES at @data. SR_CORRUPT, SR_FORMAT. */
int sr_archive_header_unpack(const uint8_t *data, struct sr_archive_header *ret,
                             uint32_t *ret_wrapped_size, struct sr_err *err);

/* Encrypts or decrypts the blocks of one archive, in order. */
struct sr_archive_cipher {
    struct sr_aead *aead;
    uint8_t *digest_key; /* SR_KEY_BYTES of secret memory */
    uint8_t header_hash[32];
    uint64_t block; /* the next one */
};

/* Initializes the cipher of an archive. @header: the entire header, including the wrapped keys.
 * SR_CRYPTO. */
int sr_archive_cipher_init(struct sr_archive_cipher *cipher,
                           const uint8_t archive_key[SR_KEY_BYTES], struct sr_bytes header,
                           struct sr_err *err);
void sr_archive_cipher_close(struct sr_archive_cipher *cipher); /* wipes; a zeroed one is fine */

/* Set the keyed hashes of @info from its plain ones. SR_CRYPTO. */
int sr_archive_key_hashes(const struct sr_archive_cipher *cipher, struct sr_archive_info *info,
                          struct sr_err *err);

/* Encrypts @block in place. It has space for the word, then @size bytes, then space for the tag. */
int sr_archive_block_encrypt(struct sr_archive_cipher *cipher, uint8_t *block, size_t size,
                             bool last, struct sr_err *err);
/* Decrypts @block in place. Its word gives its size. SR_CORRUPT. */
int sr_archive_block_decrypt(struct sr_archive_cipher *cipher, uint8_t *block, struct sr_err *err);

#endif
