/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the derivation of repair keys, their proofs, and the copy that a keyring keeps.
 */
#include "tests/unit/cmocka.h"

#include <stdio.h>
#include <unistd.h>

#include "storage/encryption/keyring.h"
#include "storage/encryption/repair_key.h"
#include "tests/unit/environment.h"

static const struct sr_master_keys first = {.count = 1, .keys = {{1}}};
static const struct sr_master_keys second = {.count = 1, .keys = {{2}}};

/* A cluster stores the key for years, so the derivation must never change. The expected value is
 * from Python's cryptography package. */
static void the_derivation_is_stable(void **state)
{
    (void)state;
    static const uint8_t expected[] = {0xc3, 0x41, 0xa2, 0x3c, 0x79, 0x7e, 0x08, 0x8e,
                                       0xa8, 0x83, 0xf3, 0xdb, 0xa5, 0xe0, 0x7f, 0xf1,
                                       0xb9, 0xe1, 0x80, 0xa7, 0x2c, 0x1e, 0xc1, 0x10,
                                       0x20, 0xfc, 0x48, 0x99, 0x18, 0x86, 0xf0, 0x86};
    uint8_t key[SR_CURVE_KEY_BYTES];
    assert_int_equal(sr_repair_key_derive(first.keys[0], key, NULL), SR_OK);
    assert_memory_equal(key, expected, sizeof(key));
}

static void a_proof_is_valid_for_one_key_and_one_connection(void **state)
{
    (void)state;
    uint8_t key_data[SR_CURVE_KEY_BYTES];
    uint8_t proof_data[SR_SIGNATURE_BYTES];
    struct sr_bytes key = {key_data, sizeof(key_data)};
    struct sr_bytes proof = {proof_data, sizeof(proof_data)};
    struct sr_bytes binding = sr_bytes_of("this connection");
    assert_int_equal(sr_repair_key_derive(first.keys[0], key_data, NULL), SR_OK);
    assert_int_equal(sr_repair_key_prove(first.keys[0], binding, proof_data, NULL), SR_OK);
    assert_true(sr_repair_key_verify(key, binding, proof));
    assert_false(sr_repair_key_verify(key, sr_bytes_of("that connection"), proof));
    assert_false(sr_repair_key_verify((struct sr_bytes){0}, binding, proof));
    assert_false(sr_repair_key_verify(key, binding, (struct sr_bytes){proof_data, proof.size - 1}));
    assert_int_equal(sr_repair_key_prove(second.keys[0], binding, proof_data, NULL), SR_OK);
    assert_false(sr_repair_key_verify(key, binding, proof));
}

static void expect_key_of(const struct sr_keyring *keyring, const struct sr_master_keys *master)
{
    uint8_t expected[SR_CURVE_KEY_BYTES];
    uint8_t key[SR_KEY_BYTES];
    assert_int_equal(sr_repair_key_derive(master->keys[0], expected, NULL), SR_OK);
    sr_keyring_repair_key(keyring, key);
    assert_memory_equal(key, expected, sizeof(key));
}

static void only_a_rewrap_changes_the_repair_key_of_a_keyring(void **state)
{
    (void)state;
    char dir[TEST_PATH_BYTES];
    char path[TEST_PATH_BYTES + 16];
    SR_AUTO_PTR(sr_keyring_close) struct sr_keyring *keyring = NULL;
    test_directory_create(dir);
    snprintf(path, sizeof(path), "%s/keyring", dir);
    assert_int_equal(sr_keyring_create(path, first.keys[0], 1, 2, NULL), SR_OK);
    assert_int_equal(sr_keyring_open(path, first.keys[0], 1, 2, &keyring, NULL), SR_OK);
    expect_key_of(keyring, &first);
    assert_int_equal(sr_keyring_change(keyring, path, &first, SR_KEYRING_ROTATE, NULL), SR_OK);
    expect_key_of(keyring, &first);
    assert_int_equal(sr_keyring_change(keyring, path, &second, SR_KEYRING_REWRAP, NULL), SR_OK);
    expect_key_of(keyring, &second);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(dir), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_derivation_is_stable),
        cmocka_unit_test(a_proof_is_valid_for_one_key_and_one_connection),
        cmocka_unit_test(only_a_rewrap_changes_the_repair_key_of_a_keyring),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
