/* SPDX-License-Identifier: Apache-2.0
 *
 * Splits names into blocks, and compares encrypted names. LMDB calls the comparator some twenty
 * times for each lookup, so it decrypts two blocks and nothing more.
 */
#include "storage/keys/name_cipher.h"

#include <stdatomic.h>
#include <string.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/secret.h"
#include "storage/keys/name_cipher_impl.h"

#define DATA_BYTES   15 /* bytes of the name in each block */
#define MARKER_MORE  16
#define SUFFIX_BYTES 8

struct sr_keycodec *sr_keycodec_from(const uint8_t key[SR_KEY_BYTES],
                                     const uint8_t iv[SR_NAME_BLOCK_BYTES], bool native)
{
    struct sr_keycodec *codec = sr_secret_alloc(sizeof(*codec));
    codec->native = native;
    memcpy(codec->iv, iv, SR_NAME_BLOCK_BYTES);
    if (native) {
        sr_keycodec_native_init(codec, key);
    } else {
        codec->evp = sr_keycodec_evp_new(key);
    }
    return codec;
}

static atomic_bool is_openssl_only;

void sr_keycodec_use_only_openssl(void)
{
    atomic_store(&is_openssl_only, true);
}

int sr_keycodec_new(const struct sr_keyring *keyring, uint32_t dek_id, struct sr_keycodec **ret,
                    struct sr_err *err)
{
    uint8_t key[SR_KEY_BYTES];
    uint8_t iv[SR_KEY_BYTES];

    int status =
        sr_keyring_derive(keyring, dek_id, "strongroom names", (const uint8_t *)"", 0, key, err);
    if (status == SR_OK) {
        status = sr_keyring_derive(keyring, dek_id, "strongroom names iv", (const uint8_t *)"", 0,
                                   iv, err);
    }
    if (status == SR_OK) {
        *ret = sr_keycodec_from(key, iv,
                                !atomic_load(&is_openssl_only) && sr_keycodec_native_possible());
    }
    sr_secret_wipe(key, sizeof(key));
    sr_secret_wipe(iv, sizeof(iv));
    return status;
}

void sr_keycodec_free(struct sr_keycodec *codec)
{
    if (codec == NULL) {
        return;
    }
    sr_keycodec_evp_free(codec->evp);
    sr_secret_free(codec, sizeof(*codec));
}

static size_t block_count(size_t size)
{
    return size == 0 ? 1 : (size + DATA_BYTES - 1) / DATA_BYTES;
}

size_t sr_encrypted_name_size(size_t size)
{
    return block_count(size) * SR_NAME_BLOCK_BYTES;
}

size_t sr_key_encode(const struct sr_keycodec *codec, const uint8_t *name, size_t size,
                     uint8_t ret_encrypted_name[SR_ENCRYPTED_NAME_BYTES_MAX])
{
    sr_check(size <= SR_KEY_BYTES_MAX);
    size_t blocks = block_count(size);
    uint8_t *block = ret_encrypted_name;

    for (size_t i = 0; i + 1 < blocks; i++, block += SR_NAME_BLOCK_BYTES) {
        memcpy(block, name + i * DATA_BYTES, DATA_BYTES);
        block[DATA_BYTES] = MARKER_MORE;
    }
    size_t rest = size - (blocks - 1) * DATA_BYTES;
    memset(block, 0, SR_NAME_BLOCK_BYTES);
    if (rest > 0) {
        memcpy(block, name + (blocks - 1) * DATA_BYTES, rest);
    }
    block[DATA_BYTES] = (uint8_t)rest;
    if (codec->native) {
        sr_keycodec_native_encrypt(codec, ret_encrypted_name, blocks);
    } else {
        sr_keycodec_evp_encrypt(codec, ret_encrypted_name, blocks);
    }
    return blocks * SR_NAME_BLOCK_BYTES;
}

/* Join the blocks of a decrypted name, in place. Only what encoding produces is accepted, so no two
 * encrypted names stand for the same name. */
static int join_blocks(const uint8_t *plain, size_t blocks, uint8_t *ret_name, size_t *ret_size)
{
    size_t size = 0;
    for (size_t i = 0; i < blocks; i++) {
        const uint8_t *block = plain + i * SR_NAME_BLOCK_BYTES;
        uint8_t marker = block[DATA_BYTES];
        bool last = i + 1 == blocks;
        size_t used = last ? marker : DATA_BYTES;
        if (last ? marker > DATA_BYTES || (marker == 0 && i > 0) : marker != MARKER_MORE) {
            return 0;
        }
        for (size_t k = used; k < DATA_BYTES; k++) {
            if (block[k] != 0) {
                return 0;
            }
        }
        memcpy(ret_name + size, block, used);
        size += used;
    }
    *ret_size = size;
    return 1;
}

int sr_key_decode(const struct sr_keycodec *codec, const uint8_t *encrypted_name,
                  size_t encrypted_name_size, uint8_t ret_name[SR_KEY_BYTES_MAX], size_t *ret_size,
                  struct sr_err *err)
{
    uint8_t plain[SR_ENCRYPTED_NAME_BYTES_MAX];
    size_t blocks = encrypted_name_size / SR_NAME_BLOCK_BYTES;

    if (encrypted_name_size == 0 || encrypted_name_size > sizeof(plain) ||
        encrypted_name_size % SR_NAME_BLOCK_BYTES != 0) {
        return sr_err_set(err, SR_CORRUPT, "encrypted name of %zu bytes", encrypted_name_size);
    }
    memcpy(plain, encrypted_name, encrypted_name_size);
    if (codec->native) {
        sr_keycodec_native_decrypt(codec, plain, blocks);
    } else {
        sr_keycodec_evp_decrypt(codec, plain, blocks);
    }
    if (!join_blocks(plain, blocks, ret_name, ret_size)) {
        return sr_err_set(err, SR_CORRUPT, "encrypted name does not decrypt to one");
    }
    return SR_OK;
}

/* ---- Order ---- */

static int compare_u64(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

/* Compare the first blocks that differ between two names. @before is the block before them. */
static int compare_blocks(const struct sr_keycodec *codec, const uint8_t *a, const uint8_t *b,
                          const uint8_t *before)
{
    uint8_t plain[2 * SR_NAME_BLOCK_BYTES];
    if (codec->native) {
        sr_keycodec_native_pair(codec, a, b, plain);
    } else {
        sr_keycodec_evp_pair(codec, a, b, plain);
    }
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

int sr_key_compare(const struct sr_keycodec *codec, const uint8_t *a, size_t a_size,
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
            return compare_blocks(codec, a + at, b + at,
                                  at == 0 ? codec->iv : a + at - SR_NAME_BLOCK_BYTES);
        }
    }
    if (a_size != b_size) {
        return a_size < b_size ? -1 : 1;
    }
    return compare_u64(sr_get_u64(a + common), sr_get_u64(b + common));
}
