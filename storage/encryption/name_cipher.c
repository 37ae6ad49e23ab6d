/* SPDX-License-Identifier: Apache-2.0
 *
 * Splits names into blocks, and compares encrypted names. LMDB calls the comparator some twenty
 * times for each lookup, so it decrypts two blocks and nothing more.
 *
 * OpenSSL computes AES, but this file chains the blocks (CBC). OpenSSL's own CBC mode would need
 * its context initialized again for each name, which costs more than encrypting a typical name.
 */
#include "storage/encryption/name_cipher.h"

#include <string.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/secret.h"
#include "storage/encryption/block_cipher.h"
#include "storage/encryption/evp.h"

#define DATA_BYTES   15 /* bytes of the name in each block */
#define MARKER_MORE  16
#define SUFFIX_BYTES 8
#define GROUP_FILL   0xff /* as a marker, it is above that of any name */

_Static_assert(SR_SHORT_NAME_BYTES_MAX == SR_LINK_BYTES / SR_NAME_BLOCK_BYTES * DATA_BYTES,
               "the first part holds a short name");

struct secrets {
    uint8_t key[SR_KEY_BYTES];
    uint8_t iv[SR_NAME_BLOCK_BYTES];
};

struct sr_name_cipher {
    struct secrets *secrets;              /* in secret memory */
    struct sr_block_cipher *aes;          /* borrows the key */
    uint8_t grouped[SR_NAME_BLOCK_BYTES]; /* the first block of every group, encrypted */
};

/* Returns the block with which CBC combines the block at offset @at of @encrypted. */
static const uint8_t *block_before(const struct sr_name_cipher *cipher, const uint8_t *encrypted,
                                   size_t at)
{
    return at == 0 ? cipher->secrets->iv : encrypted + at - SR_NAME_BLOCK_BYTES;
}

static void xor_block(uint8_t *restrict block, const uint8_t *restrict other)
{
    for (size_t i = 0; i < SR_NAME_BLOCK_BYTES; i++) {
        block[i] ^= other[i];
    }
}

static void encrypt_blocks(const struct sr_name_cipher *cipher, uint8_t *data, size_t size)
{
    for (size_t at = 0; at < size; at += SR_NAME_BLOCK_BYTES) {
        xor_block(data + at, block_before(cipher, data, at));
        sr_block_cipher_encrypt(cipher->aes, data + at, SR_NAME_BLOCK_BYTES);
    }
}

static void decrypt_blocks(const struct sr_name_cipher *cipher, struct sr_bytes encrypted,
                           uint8_t *ret_plain)
{
    memcpy(ret_plain, encrypted.data, encrypted.size);
    sr_block_cipher_decrypt(cipher->aes, ret_plain, encrypted.size);
    for (size_t at = 0; at < encrypted.size; at += SR_NAME_BLOCK_BYTES) {
        xor_block(ret_plain + at, block_before(cipher, encrypted.data, at));
    }
}

struct sr_name_cipher *sr_name_cipher_from_key(const uint8_t key[SR_KEY_BYTES],
                                               const uint8_t iv[SR_NAME_BLOCK_BYTES])
{
    struct sr_name_cipher *cipher = sr_zalloc(sizeof(*cipher));
    cipher->secrets = sr_secret_alloc(sizeof(*cipher->secrets));
    memcpy(cipher->secrets->key, key, SR_KEY_BYTES);
    memcpy(cipher->secrets->iv, iv, SR_NAME_BLOCK_BYTES);
    cipher->aes = sr_block_cipher_new(cipher->secrets->key);
    memset(cipher->grouped, GROUP_FILL, sizeof(cipher->grouped));
    encrypt_blocks(cipher, cipher->grouped, sizeof(cipher->grouped));
    return cipher;
}

int sr_name_cipher_new(const struct sr_keyring *keyring, uint32_t data_key_id,
                       struct sr_name_cipher **ret, struct sr_err *err)
{
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);
    uint8_t iv[SR_KEY_BYTES];
    SR_AUTO_WIPE(iv);

    SR_TRY(sr_keyring_derive(keyring, data_key_id, "strongroom names", (const uint8_t *)"", 0, key,
                             err));
    SR_TRY(sr_keyring_derive(keyring, data_key_id, "strongroom names iv", (const uint8_t *)"", 0,
                             iv, err));
    *ret = sr_name_cipher_from_key(key, iv);
    return SR_OK;
}

void sr_name_cipher_free(struct sr_name_cipher *cipher)
{
    if (cipher == NULL) {
        return;
    }
    sr_block_cipher_free(cipher->aes);
    sr_secret_free(cipher->secrets, sizeof(*cipher->secrets));
    sr_free(cipher);
}

/* Computes the plaintext prefix of the group of @link. @ret may be @link. */
static void begin_group(const uint8_t link[SR_LINK_BYTES], uint8_t ret[SR_GROUP_BYTES])
{
    uint8_t digest[SR_DIGEST_BYTES];

    sr_check(sr_digest_of((struct sr_bytes){link, SR_LINK_BYTES}, digest));
    memset(ret, GROUP_FILL, SR_NAME_BLOCK_BYTES);
    memcpy(ret + SR_NAME_BLOCK_BYTES, digest, SR_NAME_BLOCK_BYTES);
}

void sr_name_group(const struct sr_name_cipher *cipher, const uint8_t link[SR_LINK_BYTES],
                   uint8_t ret_group[SR_GROUP_BYTES])
{
    begin_group(link, ret_group);
    encrypt_blocks(cipher, ret_group, SR_GROUP_BYTES);
}

bool sr_name_is_grouped(const struct sr_name_cipher *cipher, const uint8_t *part)
{
    return memcmp(part, cipher->grouped, sizeof(cipher->grouped)) == 0;
}

size_t sr_name_encrypt_links(const struct sr_name_cipher *cipher, struct sr_bytes name,
                             struct sr_buf *links,
                             uint8_t ret_encrypted_name[SR_ENCRYPTED_NAME_BYTES_MAX])
{
    sr_check(name.size <= SR_KEY_BYTES_MAX);
    uint8_t *part = ret_encrypted_name;
    size_t at = 0;

    for (; name.size > DATA_BYTES; name.data += DATA_BYTES, name.size -= DATA_BYTES) {
        memcpy(part + at, name.data, DATA_BYTES);
        part[at + DATA_BYTES] = MARKER_MORE;
        at += SR_NAME_BLOCK_BYTES;
        if (at == SR_LINK_BYTES) {
            encrypt_blocks(cipher, part, at);
            if (links != NULL) {
                sr_buf_append(links, part, at);
            }
            begin_group(part, part);
            at = SR_GROUP_BYTES;
        }
    }
    memset(part + at, 0, SR_NAME_BLOCK_BYTES);
    if (name.size > 0) {
        memcpy(part + at, name.data, name.size);
    }
    part[at + DATA_BYTES] = (uint8_t)name.size;
    encrypt_blocks(cipher, part, at + SR_NAME_BLOCK_BYTES);
    return at + SR_NAME_BLOCK_BYTES;
}

size_t sr_name_encrypt(const struct sr_name_cipher *cipher, const uint8_t *name, size_t size,
                       uint8_t ret_encrypted_name[SR_ENCRYPTED_NAME_BYTES_MAX])
{
    return sr_name_encrypt_links(cipher, (struct sr_bytes){name, size}, NULL, ret_encrypted_name);
}

/* Appends the name bytes in the blocks of @plain, from offset @at, to @name. Accepts only the
 * canonical encoding, so no two encrypted names represent the same name. */
static bool join_blocks(struct sr_bytes plain, size_t at, bool is_link, struct sr_buf *name)
{
    for (; at < plain.size; at += SR_NAME_BLOCK_BYTES) {
        const uint8_t *block = plain.data + at;
        uint8_t marker = block[DATA_BYTES];
        bool last = !is_link && at + SR_NAME_BLOCK_BYTES == plain.size;
        size_t used = last ? marker : DATA_BYTES;
        if (last ? marker > DATA_BYTES || (marker == 0 && at > 0) : marker != MARKER_MORE) {
            return false;
        }
        for (size_t k = used; k < DATA_BYTES; k++) {
            if (block[k] != 0) {
                return false;
            }
        }
        sr_buf_append(name, block, used);
    }
    return true;
}

/* Append the plaintext of @part to @name. @before is the link before it, or NULL. */
static bool decrypt_part(const struct sr_name_cipher *cipher, const uint8_t *before,
                         struct sr_bytes part, bool is_link, struct sr_buf *name)
{
    uint8_t plain[SR_ENCRYPTED_NAME_BYTES_MAX];
    uint8_t group[SR_GROUP_BYTES];

    decrypt_blocks(cipher, part, plain);
    if (before != NULL) {
        begin_group(before, group);
        if (part.size <= sizeof(group) || memcmp(plain, group, sizeof(group)) != 0) {
            return false;
        }
    }
    return join_blocks((struct sr_bytes){plain, part.size}, before != NULL ? sizeof(group) : 0,
                       is_link, name);
}

int sr_name_decrypt(const struct sr_name_cipher *cipher, struct sr_bytes links,
                    struct sr_bytes encrypted_name, struct sr_buf *name, struct sr_err *err)
{
    const uint8_t *before = NULL;
    bool is_valid = true;

    if (encrypted_name.size == 0 || encrypted_name.size > SR_ENCRYPTED_NAME_BYTES_MAX ||
        encrypted_name.size % SR_NAME_BLOCK_BYTES != 0 || links.size % SR_LINK_BYTES != 0) {
        return sr_err_set(err, SR_CORRUPT, "invalid encrypted name size: %zu bytes",
                          links.size + encrypted_name.size);
    }
    if (links.size + encrypted_name.size >= name->capacity) {
        sr_buf_wipe(name); /* growing would leave a copy of the last name behind */
        sr_buf_reserve(name, links.size + encrypted_name.size + 1);
    }
    sr_buf_clear(name);
    for (size_t at = 0; is_valid && at < links.size; at += SR_LINK_BYTES) {
        is_valid = decrypt_part(cipher, before, (struct sr_bytes){links.data + at, SR_LINK_BYTES},
                                true, name);
        before = links.data + at;
    }
    if (!is_valid || !decrypt_part(cipher, before, encrypted_name, false, name) ||
        name->size > SR_KEY_BYTES_MAX) {
        return sr_err_set(err, SR_CORRUPT, "encrypted name does not decrypt to a valid name");
    }
    return SR_OK;
}

/* ---- Order ---- */

static int compare_u64(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

/* Compare the first blocks that differ between two names. @before is the block before them. */
static int compare_blocks(const struct sr_name_cipher *cipher, const uint8_t *a, const uint8_t *b,
                          const uint8_t *before)
{
    uint8_t plain[2 * SR_NAME_BLOCK_BYTES];
    __builtin_memcpy(plain, a, SR_NAME_BLOCK_BYTES);
    __builtin_memcpy(plain + SR_NAME_BLOCK_BYTES, b, SR_NAME_BLOCK_BYTES);
    sr_block_cipher_decrypt(cipher->aes, plain, sizeof(plain));
    uint64_t chain = sr_get_u64(before);
    int order =
        compare_u64(sr_get_u64(plain) ^ chain, sr_get_u64(plain + SR_NAME_BLOCK_BYTES) ^ chain);
    if (order != 0) {
        return order;
    }
    chain = sr_get_u64(before + 8);
    return compare_u64(sr_get_u64(plain + 8) ^ chain,
                       sr_get_u64(plain + SR_NAME_BLOCK_BYTES + 8) ^ chain);
}

static bool is_index_key(size_t size)
{
    return size % SR_NAME_BLOCK_BYTES == SUFFIX_BYTES;
}

static bool blocks_equal(const uint8_t *a, const uint8_t *b)
{
    uint64_t x[2];
    uint64_t y[2];
    __builtin_memcpy(x, a, sizeof(x));
    __builtin_memcpy(y, b, sizeof(y));
    return ((x[0] ^ y[0]) | (x[1] ^ y[1])) == 0;
}

int sr_name_compare(const struct sr_name_cipher *cipher, const uint8_t *a, size_t a_size,
                    const uint8_t *b, size_t b_size)
{
    if (!is_index_key(a_size) || !is_index_key(b_size)) {
        /* Keys that cannot be valid go last, so that the order stays consistent. */
        if (is_index_key(a_size) != is_index_key(b_size)) {
            return is_index_key(a_size) ? -1 : 1;
        }
        return sr_bytes_compare((struct sr_bytes){a, a_size}, (struct sr_bytes){b, b_size});
    }
    size_t common = (a_size < b_size ? a_size : b_size) - SUFFIX_BYTES;
    for (size_t at = 0; at < common; at += SR_NAME_BLOCK_BYTES) {
        if (!blocks_equal(a + at, b + at)) {
            return compare_blocks(cipher, a + at, b + at, block_before(cipher, a, at));
        }
    }
    if (a_size != b_size) {
        return a_size < b_size ? -1 : 1;
    }
    return compare_u64(sr_get_u64(a + common), sr_get_u64(b + common));
}
