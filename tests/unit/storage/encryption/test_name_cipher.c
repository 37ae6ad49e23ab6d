/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the name cipher: that encrypted names compare like their plaintexts, including edge cases,
 * and that the ciphertext is that of OpenSSL's AES-256-CBC.
 */
#include "tests/unit/cmocka.h"

#include <openssl/evp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "storage/encryption/name_cipher.h"

#define NAMES_MAX 2000

struct name {
    size_t size;
    size_t encrypted_name_size;
    uint8_t bytes[SR_SHORT_NAME_BYTES_MAX];
    uint8_t encrypted_name[SR_ENCRYPTED_NAME_BYTES_MAX + 8];
};

static const uint8_t key[SR_KEY_BYTES + 1] = "thirty-two bytes make an AES key";
static const uint8_t iv[SR_NAME_BLOCK_BYTES + 1] = "sixteen an iv...";
static struct name *names;
static size_t name_count;
static struct sr_name_cipher *cipher;
static uint64_t seed = 88172645463325252U;

static uint64_t random_u64(void)
{
    seed ^= seed << 13;
    seed ^= seed >> 7;
    seed ^= seed << 17;
    return seed;
}

static void add_name(const void *bytes, size_t size)
{
    if (name_count == NAMES_MAX) {
        return;
    }
    struct name *name = &names[name_count++];
    name->size = size;
    memcpy(name->bytes, bytes, size);
    name->encrypted_name_size = sr_name_encrypt(cipher, name->bytes, size, name->encrypted_name);
    assert_int_equal(name->encrypted_name_size, size == 0 ? 16 : (size + 14) / 15 * 16);
}

static void add_edge_case_names(void)
{
    static const uint8_t fills[] = {0x00, 0x01, 0x02, 0x0e, 0x0f, 0x10,
                                    0x11, 0x7f, 0x80, 0xfe, 0xff};
    uint8_t bytes[SR_SHORT_NAME_BYTES_MAX];
    for (size_t f = 0; f < sizeof(fills); f++) {
        memset(bytes, fills[f], sizeof(bytes));
        for (size_t size = 0; size <= 64; size++) {
            add_name(bytes, size);
        }
    }
    memset(bytes, 'k', sizeof(bytes));
    for (size_t size = SR_SHORT_NAME_BYTES_MAX - 20; size <= SR_SHORT_NAME_BYTES_MAX; size++) {
        add_name(bytes, size);
    }
    for (size_t size = 13; size <= 50;
         size++) { /* bytes that equal the length markers, at block boundaries */
        for (uint8_t last = 14; last <= 17; last++) {
            bytes[size - 1] = last;
            add_name(bytes, size);
            bytes[size - 1] = 'k';
        }
    }
    for (unsigned i = 0; i < 300; i++) {
        char text[64];
        add_name(text, (size_t)snprintf(text, sizeof(text), "/registry/pods/ns-%03u/pod-%016x",
                                        i % 17, (unsigned)random_u64()));
    }
    while (name_count < NAMES_MAX) { /* few letters, so that prefixes are shared */
        size_t size = random_u64() % 70;
        for (size_t i = 0; i < size; i++) {
            bytes[i] = fills[random_u64() % 3];
        }
        add_name(bytes, size);
    }
}

static int set_up(void **state)
{
    (void)state;
    cipher = sr_name_cipher_from_key(key, iv);
    names = sr_calloc(NAMES_MAX, sizeof(*names));
    add_edge_case_names();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    sr_name_cipher_free(cipher);
    sr_free(names);
    return 0;
}

/* Decrypts a name that has no links. */
static int decode(const uint8_t *encrypted_name, size_t size,
                  uint8_t ret_name[SR_SHORT_NAME_BYTES_MAX], size_t *ret_size, struct sr_err *err)
{
    struct sr_buf name = {0};
    int status = sr_name_decrypt(cipher, (struct sr_bytes){0},
                                 (struct sr_bytes){encrypted_name, size}, &name, err);
    if (status == SR_OK) {
        memcpy(ret_name, name.data, name.size);
        *ret_size = name.size;
    }
    sr_buf_close(&name);
    return status;
}

static void a_long_name_needs_exactly_its_links(void **state)
{
    static const size_t sizes[] = {466, 899, 900, 901, 1335, 1336, SR_KEY_BYTES_MAX};
    static uint8_t bytes[SR_KEY_BYTES_MAX];
    (void)state;
    for (size_t i = 0; i < sizeof(bytes); i++) {
        bytes[i] = (uint8_t)random_u64();
    }
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        struct sr_bytes name = {bytes, sizes[i]};
        uint8_t last[SR_ENCRYPTED_NAME_BYTES_MAX];
        struct sr_buf buf = {0};
        struct sr_buf back = {0};
        struct sr_bytes encrypted = {last, sr_name_encrypt_links(cipher, name, &buf, last)};
        struct sr_bytes links = {buf.data, buf.size};
        assert_int_equal(links.size / SR_LINK_BYTES, (sizes[i] - 466) / 435 + 1);
        assert_int_equal(sr_name_decrypt(cipher, links, encrypted, &back, NULL), SR_OK);
        assert_true(sr_bytes_equal((struct sr_bytes){back.data, back.size}, name));
        for (size_t at = 0; at < links.size; at += 1 + links.size / 200) {
            buf.data[at] ^= 1;
            assert_int_equal(sr_name_decrypt(cipher, links, encrypted, &back, NULL), SR_CORRUPT);
            buf.data[at] ^= 1;
        }
        links.size -= SR_LINK_BYTES;
        assert_int_equal(sr_name_decrypt(cipher, links, encrypted, &back, NULL), SR_CORRUPT);
        links.data += SR_LINK_BYTES;
        assert_int_equal(sr_name_decrypt(cipher, links, encrypted, &back, NULL), SR_CORRUPT);
        sr_buf_close(&buf);
        sr_buf_close(&back);
    }
}

/* Encrypts @name as name_cipher.h specifies, with OpenSSL's CBC mode. @ret is zeroed. */
static void encrypt_with_openssl(const struct name *name, uint8_t *ret)
{
    for (size_t at = 0; at < name->encrypted_name_size; at += 16) {
        size_t done = at / 16 * 15;
        size_t left = name->size - done;
        memcpy(ret + at, name->bytes + done, left > 15 ? 15 : left);
        ret[at + 15] = left > 15 ? 16 : (uint8_t)left;
    }
    int size = 0;
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    assert_true(EVP_EncryptInit_ex2(context, EVP_aes_256_cbc(), key, iv, NULL));
    assert_true(EVP_EncryptUpdate(context, ret, &size, ret, (int)name->encrypted_name_size));
    assert_int_equal(size, name->encrypted_name_size);
    EVP_CIPHER_CTX_free(context);
}

static void the_chaining_matches_openssl(void **state)
{
    (void)state;
    for (size_t i = 0; i < name_count; i++) {
        uint8_t expected[SR_ENCRYPTED_NAME_BYTES_MAX] = {0};
        uint8_t back[SR_SHORT_NAME_BYTES_MAX];
        size_t size = 0;
        encrypt_with_openssl(&names[i], expected);
        assert_memory_equal(names[i].encrypted_name, expected, names[i].encrypted_name_size);
        assert_int_equal(decode(expected, names[i].encrypted_name_size, back, &size, NULL), SR_OK);
        assert_int_equal(size, names[i].size);
        assert_memory_equal(back, names[i].bytes, size);
    }
}

/* Checks the vector of FIPS 197, appendix C.3, using an IV that turns the first block into its
 * plaintext. */
static void the_cipher_is_aes(void **state)
{
    (void)state;
    uint8_t aes_key[SR_KEY_BYTES];
    uint8_t aes_iv[SR_NAME_BLOCK_BYTES];
    uint8_t encrypted_name[SR_ENCRYPTED_NAME_BYTES_MAX];
    static const uint8_t expected[] = {0x8e, 0xa2, 0xb7, 0xca, 0x51, 0x67, 0x45, 0xbf,
                                       0xea, 0xfc, 0x49, 0x90, 0x4b, 0x49, 0x60, 0x89};
    for (size_t i = 0; i < sizeof(aes_key); i++) {
        aes_key[i] = (uint8_t)i;
    }
    for (size_t i = 0; i < sizeof(aes_iv); i++) {
        aes_iv[i] = (uint8_t)(i * 0x11); /* the empty name is a block of zeros */
    }
    struct sr_name_cipher *aes = sr_name_cipher_from_key(aes_key, aes_iv);
    assert_int_equal(sr_name_encrypt(aes, (const uint8_t *)"", 0, encrypted_name), 16);
    assert_memory_equal(encrypted_name, expected, 16);
    sr_name_cipher_free(aes);
}

static int sign(int value)
{
    return (value > 0) - (value < 0);
}

static void names_order_as_memcmp(void **state)
{
    (void)state;
    size_t wrong = 0;
    for (size_t i = 0; i < name_count; i++) {
        for (size_t k = 0; k < name_count; k++) {
            struct name *a = &names[i];
            struct name *b = &names[k];
            int expected = sr_bytes_compare((struct sr_bytes){a->bytes, a->size},
                                            (struct sr_bytes){b->bytes, b->size});
            int order = sr_name_compare(cipher, a->encrypted_name, a->encrypted_name_size + 8,
                                        b->encrypted_name, b->encrypted_name_size + 8);
            wrong += sign(order) != sign(expected);
        }
    }
    assert_int_equal(wrong, 0);
}

static void equal_names_order_by_suffix(void **state)
{
    (void)state;
    for (size_t i = 0; i < name_count; i += 7) {
        uint8_t a[SR_ENCRYPTED_NAME_BYTES_MAX + 8];
        uint8_t b[SR_ENCRYPTED_NAME_BYTES_MAX + 8];
        size_t size = names[i].encrypted_name_size + 8;
        memcpy(a, names[i].encrypted_name, size);
        memcpy(b, names[i].encrypted_name, size);
        uint64_t x = random_u64();
        uint64_t y = random_u64() % 2 == 0 ? x : random_u64();
        sr_put_u64(a + size - 8, x);
        sr_put_u64(b + size - 8, y);
        assert_int_equal(sign(sr_name_compare(cipher, a, size, b, size)), (x > y) - (x < y));
    }
}

/* The comparator is a total order (antisymmetric and transitive) even on arbitrary bytes. */
static void arbitrary_bytes_are_totally_ordered(void **state)
{
    (void)state;
    enum { COUNT = 90 };
    static uint8_t bytes[COUNT][64];
    size_t sizes[COUNT];
    int order[COUNT][COUNT];
    for (size_t i = 0; i < COUNT; i++) {
        sizes[i] = i % 3 == 0 ? 8 + 16 * (random_u64() % 4) : random_u64() % 64;
        for (size_t k = 0; k < sizeof(bytes[i]); k++) {
            bytes[i][k] = (uint8_t)(random_u64() % 2);
        }
    }
    for (size_t i = 0; i < COUNT; i++) {
        for (size_t k = 0; k < COUNT; k++) {
            order[i][k] = sign(sr_name_compare(cipher, bytes[i], sizes[i], bytes[k], sizes[k]));
        }
    }
    for (size_t i = 0; i < COUNT; i++) {
        for (size_t k = 0; k < COUNT; k++) {
            assert_int_equal(order[i][k], -order[k][i]);
            for (size_t m = 0; m < COUNT; m++) {
                assert_false(order[i][k] <= 0 && order[k][m] <= 0 && order[i][m] > 0);
            }
        }
    }
}

static void invalid_ciphertext_is_rejected(void **state)
{
    (void)state;
    uint8_t out[SR_SHORT_NAME_BYTES_MAX];
    uint8_t encrypted_name[SR_ENCRYPTED_NAME_BYTES_MAX + 16];
    size_t size = 0;
    struct sr_err err;
    for (size_t i = 0; i < name_count; i += 3) {
        size_t encrypted_name_size = names[i].encrypted_name_size;
        memcpy(encrypted_name, names[i].encrypted_name, encrypted_name_size);
        encrypted_name[encrypted_name_size - 1] ^= 1; /* scrambles the last block */
        int status = decode(encrypted_name, encrypted_name_size, out, &size, &err);
        if (status == SR_OK) { /* then it must be the unique encoding of another name */
            uint8_t again[SR_ENCRYPTED_NAME_BYTES_MAX];
            assert_int_equal(sr_name_encrypt(cipher, out, size, again), encrypted_name_size);
            assert_memory_equal(again, encrypted_name, encrypted_name_size);
        } else {
            assert_int_equal(status, SR_CORRUPT);
        }
        if (encrypted_name_size >
            16) { /* truncated at a block boundary: the last block is not marked as final */
            assert_int_equal(
                decode(names[i].encrypted_name, encrypted_name_size - 16, out, &size, &err),
                SR_CORRUPT);
        }
        assert_int_equal(decode(names[i].encrypted_name, encrypted_name_size - 1, out, &size, &err),
                         SR_CORRUPT);
    }
    memset(encrypted_name, 0, sizeof(encrypted_name));
    assert_int_equal(decode(encrypted_name, 0, out, &size, &err), SR_CORRUPT);
    assert_int_equal(decode(encrypted_name, sizeof(encrypted_name), out, &size, &err), SR_CORRUPT);
}

static void *compare_in_a_thread(void *arg)
{
    size_t *wrong = arg;
    for (size_t i = 0; i + 1 < name_count; i++) {
        const struct name *a = &names[i];
        const struct name *b = &names[i + 1];
        int expected = sr_bytes_compare((struct sr_bytes){a->bytes, a->size},
                                        (struct sr_bytes){b->bytes, b->size});
        *wrong +=
            sign(sr_name_compare(cipher, a->encrypted_name, a->encrypted_name_size + 8,
                                 b->encrypted_name, b->encrypted_name_size + 8)) != sign(expected);
    }
    return NULL;
}

static void threads_can_share_a_cipher(void **state)
{
    (void)state;
    pthread_t threads[4];
    size_t wrong[4] = {0};
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, compare_in_a_thread, &wrong[i]), 0);
    }
    for (size_t i = 0; i < 4; i++) {
        pthread_join(threads[i], NULL);
        assert_int_equal(wrong[i], 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_cipher_is_aes),
        cmocka_unit_test(a_long_name_needs_exactly_its_links),
        cmocka_unit_test(the_chaining_matches_openssl),
        cmocka_unit_test(names_order_as_memcmp),
        cmocka_unit_test(equal_names_order_by_suffix),
        cmocka_unit_test(arbitrary_bytes_are_totally_ordered),
        cmocka_unit_test(invalid_ciphertext_is_rejected),
        cmocka_unit_test(threads_can_share_a_cipher),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
