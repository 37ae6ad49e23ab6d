/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a reused OpenSSL context gives the same results as a new one, including after a failed
 * authentication.
 */
#include "tests/unit/cmocka.h"

#include <openssl/evp.h>

#include "storage/encryption/aead.h"
#include "storage/encryption/evp.h"

enum { BYTES_MAX = 300 };

static void encrypt_with_evp(const uint8_t *key, const uint8_t *nonce, struct sr_bytes aad,
                             struct sr_bytes plain, uint8_t *out)
{
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    int size = 0;
    assert_true(EVP_EncryptInit_ex2(context, EVP_aes_256_gcm(), key, nonce, NULL));
    assert_true(EVP_EncryptUpdate(context, NULL, &size, aad.data, (int)aad.size));
    assert_true(EVP_EncryptUpdate(context, out, &size, plain.data, (int)plain.size));
    assert_true(EVP_EncryptFinal_ex(context, out + size, &size));
    assert_true(
        EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, SR_GCM_TAG_BYTES, out + plain.size));
    EVP_CIPHER_CTX_free(context);
}

static void a_cipher_context_can_be_reused(void **state)
{
    static const uint8_t zeros[BYTES_MAX];
    struct sr_gcm *gcm = sr_gcm_new();
    uint8_t key[SR_GCM_KEY_BYTES];
    uint8_t random[BYTES_MAX];
    uint8_t ours[BYTES_MAX + SR_GCM_TAG_BYTES];
    uint8_t theirs[sizeof(ours)];

    (void)state;
    for (size_t size = 0; size < BYTES_MAX; size++) {
        struct sr_bytes aad = {random + 12, size % 50};
        struct sr_bytes ciphertext = {theirs, size + SR_GCM_TAG_BYTES};
        sr_random_bytes(random, sizeof(random));
        if (size % 3 == 0) {
            sr_random_bytes(key, sizeof(key));
            sr_gcm_set_key(gcm, key);
        }
        encrypt_with_evp(key, random, aad, (struct sr_bytes){random, size}, theirs);
        assert_true(sr_gcm_encrypt(gcm, random, aad, (struct sr_bytes){random, size}, ours));
        assert_memory_equal(ours, theirs, ciphertext.size);
        assert_true(sr_gcm_decrypt(gcm, random, aad, ciphertext, ours));
        assert_memory_equal(ours, random, size);
        theirs[size * 7 % ciphertext.size] ^= 1;
        assert_false(sr_gcm_decrypt(gcm, random, aad, ciphertext, ours));
        assert_memory_equal(ours, zeros, size);
    }
    sr_gcm_free(gcm);
}

static void a_digest_context_can_be_reused(void **state)
{
    struct sr_digest *digest = sr_digest_new();
    uint8_t random[BYTES_MAX];
    uint8_t ours[SR_DIGEST_BYTES];
    uint8_t theirs[EVP_MAX_MD_SIZE];

    (void)state;
    sr_random_bytes(random, sizeof(random));
    for (size_t size = 0; size < BYTES_MAX; size++) {
        assert_true(sr_digest_begin(digest) && sr_digest_add(digest, "given up", size % 2));
        assert_true(sr_digest_begin(digest) && sr_digest_add(digest, random, size / 3) &&
                    sr_digest_add(digest, random + size / 3, size - size / 3) &&
                    sr_digest_end(digest, ours));
        assert_true(EVP_Digest(random, size, theirs, NULL, EVP_sha256(), NULL));
        assert_memory_equal(ours, theirs, sizeof(ours));
    }
    sr_digest_free(digest);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cipher_context_can_be_reused),
        cmocka_unit_test(a_digest_context_can_be_reused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
