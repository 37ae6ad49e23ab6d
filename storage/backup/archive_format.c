/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs and unpacks the header of an archive, and encrypts and decrypts its blocks. Every block
 * authenticates the hash of the entire header, so a modified header makes all of them fail.
 */
#include "storage/backup/archive_format.h"

#include <openssl/evp.h>
#include <string.h>

#include "base/check.h"
#include "base/secret.h"
#include "proto/level.h"
#include "storage/encryption/hkdf.h"

#define MAGIC        "SRARCHIV"
#define MAGIC_BYTES  8
#define DIGEST_LABEL "strongroom archive digests 1"
#define LABEL        "strongroom archive pieces"
#define AAD_BYTES    (32 + 8 + 4)
#define SALT_AT      (SR_ARCHIVE_CONTEXT_BYTES - SR_SALT_BYTES)

/* ---- Header ---- */

void sr_archive_header_pack(const struct sr_archive_header *header,
                            const uint8_t salt[SR_SALT_BYTES], struct sr_buf *out)
{
    size_t start = out->size;

    sr_buf_append(out, MAGIC, MAGIC_BYTES);
    sr_buf_append_u32(out, SR_ARCHIVE_FORMAT);
    sr_buf_append_u32(out, header->compatible);
    sr_buf_append_u32(out, 0); /* incompatible */
    sr_buf_append_u32(out, (uint32_t)header->kind);
    sr_buf_append_u64(out, header->cluster_id);
    sr_buf_append(out, header->id, sizeof(header->id));
    sr_buf_append_u64(out, (uint64_t)header->since);
    sr_buf_append_u64(out, (uint64_t)header->revision);
    sr_buf_append_u64(out, header->index);
    sr_buf_append_u64(out, header->term);
    sr_buf_append(out, salt, SR_SALT_BYTES);
    sr_check(out->size - start == SR_ARCHIVE_CONTEXT_BYTES);
}

static bool is_valid(const struct sr_archive_header *header)
{
    bool full = header->kind == SR_ARCHIVE_FULL;

    return (full || header->kind == SR_ARCHIVE_INCREMENTAL) && header->index > 0 &&
           header->revision >= 1 && header->revision < INT64_MAX && header->since >= 0 &&
           (full ? header->since == 0 : header->since <= header->revision);
}

int sr_archive_header_unpack(const uint8_t *data, struct sr_archive_header *ret,
                             uint32_t *ret_wrapped_size, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(data, SR_ARCHIVE_HEADER_BYTES);
    struct sr_archive_header header = {0};
    struct sr_bytes magic = sr_read_bytes(&reader, MAGIC_BYTES);
    uint32_t format = sr_read_u32(&reader);
    uint32_t incompatible;

    header.compatible = sr_read_u32(&reader);
    incompatible = sr_read_u32(&reader);
    if (!sr_bytes_equal(magic, (struct sr_bytes){(const uint8_t *)MAGIC, MAGIC_BYTES})) {
        return sr_err_set(err, SR_CORRUPT, "not an archive header");
    }
    if (format < SR_ARCHIVE_FORMAT) {
        return sr_err_set(err, SR_FORMAT, "the backup was " SR_OLD_FORMAT_HINT);
    }
    if (format != SR_ARCHIVE_FORMAT || incompatible != 0) {
        return sr_err_set(err, SR_FORMAT, "unsupported archive format %u, features 0x%x",
                          (unsigned)format, (unsigned)incompatible);
    }
    header.kind = (enum sr_archive_kind)sr_read_u32(&reader);
    header.cluster_id = sr_read_u64(&reader);
    sr_read_copy(&reader, header.id, sizeof(header.id));
    header.since = (int64_t)sr_read_u64(&reader);
    header.revision = (int64_t)sr_read_u64(&reader);
    header.index = sr_read_u64(&reader);
    header.term = sr_read_u64(&reader);
    (void)sr_read_bytes(&reader, SR_SALT_BYTES);
    *ret_wrapped_size = sr_read_u32(&reader);
    if (!is_valid(&header) || *ret_wrapped_size > SR_ARCHIVE_WRAPPED_BYTES_MAX) {
        return sr_err_set(err, SR_CORRUPT, "malformed header");
    }
    *ret = header;
    return SR_OK;
}

int sr_archive_peek(const void *data, size_t size, struct sr_archive_header *ret,
                    struct sr_err *err)
{
    uint32_t wrapped_size;

    if (size < SR_ARCHIVE_HEADER_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "it is truncated: %zu bytes", size);
    }
    return sr_archive_header_unpack(data, ret, &wrapped_size, err);
}

/* ---- Blocks ---- */

int sr_archive_cipher_init(struct sr_archive_cipher *cipher,
                           const uint8_t archive_key[SR_KEY_BYTES], struct sr_bytes header,
                           struct sr_err *err)
{
    struct sr_bytes salt = {header.data + SALT_AT, SR_SALT_BYTES};
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);

    if (EVP_Digest(header.data, header.size, cipher->header_hash, NULL, EVP_sha256(), NULL) != 1) {
        return sr_err_set(err, SR_CRYPTO, "SHA-256 failed");
    }
    SR_TRY(
        sr_hkdf((struct sr_bytes){archive_key, SR_KEY_BYTES}, salt, sr_bytes_of(LABEL), key, err));
    cipher->aead = sr_aead_new(key);
    cipher->digest_key = sr_secret_alloc(SR_KEY_BYTES);
    SR_TRY(sr_hkdf((struct sr_bytes){archive_key, SR_KEY_BYTES}, salt, sr_bytes_of(DIGEST_LABEL),
                   cipher->digest_key, err));
    cipher->block = 0;
    return SR_OK;
}

static int key_hash(const struct sr_archive_cipher *cipher, const char *purpose,
                    const uint8_t hash[32], uint8_t ret[32], struct sr_err *err)
{
    return sr_hkdf((struct sr_bytes){cipher->digest_key, SR_KEY_BYTES}, sr_bytes_of(purpose),
                   (struct sr_bytes){hash, 32}, ret, err);
}

int sr_archive_key_hashes(const struct sr_archive_cipher *cipher, struct sr_archive_info *info,
                          struct sr_err *err)
{
    SR_TRY(key_hash(cipher, "content", info->content, info->keyed_content, err));
    return key_hash(cipher, "state", info->state_hash, info->keyed_state, err);
}

void sr_archive_cipher_close(struct sr_archive_cipher *cipher)
{
    if (cipher->digest_key != NULL) {
        sr_secret_free(cipher->digest_key, SR_KEY_BYTES);
    }
    sr_aead_free(cipher->aead);
    *cipher = (struct sr_archive_cipher){0};
}

static void make_aad(const struct sr_archive_cipher *cipher, const uint8_t *word,
                     uint8_t aad[AAD_BYTES])
{
    memcpy(aad, cipher->header_hash, 32);
    sr_put_u64(aad + 32, cipher->block);
    memcpy(aad + 40, word, SR_ARCHIVE_PREFIX_BYTES);
}

int sr_archive_block_encrypt(struct sr_archive_cipher *cipher, uint8_t *block, size_t size,
                             bool last, struct sr_err *err)
{
    uint8_t *bytes = block + SR_ARCHIVE_PREFIX_BYTES;
    uint8_t aad[AAD_BYTES];
    int status;

    sr_check(size > 0 && size <= SR_ARCHIVE_BLOCK_BYTES);
    sr_put_u32(block, (uint32_t)size | (last ? SR_ARCHIVE_LAST : 0));
    make_aad(cipher, block, aad);
    cipher->block = sr_aead_next_counter(cipher->aead);
    status = sr_aead_encrypt(cipher->aead, SR_DOMAIN_ARCHIVE, cipher->block, aad, sizeof(aad),
                             bytes, size, bytes, err);
    cipher->block++;
    return status;
}

int sr_archive_block_decrypt(struct sr_archive_cipher *cipher, uint8_t *block, struct sr_err *err)
{
    size_t size = sr_get_u32(block) & ~SR_ARCHIVE_LAST;
    uint8_t *bytes = block + SR_ARCHIVE_PREFIX_BYTES;
    uint8_t aad[AAD_BYTES];
    int status;

    make_aad(cipher, block, aad);
    status = sr_aead_decrypt(cipher->aead, SR_DOMAIN_ARCHIVE, cipher->block, aad, sizeof(aad),
                             bytes, size, bytes, err);
    cipher->block++;
    return status;
}
