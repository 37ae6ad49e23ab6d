/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements ML-KEM-768 with only the functions of OpenSSL 3.0, so that its availability depends on
 * the library at run time, and not on the headers.
 */
#include "storage/encryption/mlkem.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include "base/buf.h"

#define ALGORITHM "ML-KEM-768"

SR_DEFINE_AUTO_PTR(EVP_PKEY_free, EVP_PKEY *);
SR_DEFINE_AUTO_PTR(EVP_PKEY_CTX_free, EVP_PKEY_CTX *);

static int failed(struct sr_err *err, int status, const char *what)
{
    ERR_clear_error();
    return sr_err_set(err, status, ALGORITHM ": %s", what);
}

int sr_mlkem_check(struct sr_err *err)
{
    EVP_KEM *kem = EVP_KEM_fetch(NULL, ALGORITHM, NULL);
    if (kem == NULL) {
        ERR_clear_error();
        return sr_err_set(err, SR_CRYPTO,
                          "a hybrid recovery key needs " ALGORITHM ", which OpenSSL %s does not "
                          "provide here: use OpenSSL 3.5 or later, as the tarball and the image do",
                          OpenSSL_version(OPENSSL_VERSION_STRING));
    }
    EVP_KEM_free(kem);
    return SR_OK;
}

static int expand_seed(const uint8_t seed[SR_MLKEM_SEED_BYTES], EVP_PKEY **ret, struct sr_err *err)
{
    SR_TRY(sr_mlkem_check(err));
    const OSSL_PARAM params[] = {
        OSSL_PARAM_octet_string("seed", sr_unconst(seed), SR_MLKEM_SEED_BYTES), OSSL_PARAM_END};
    SR_AUTO_PTR(EVP_PKEY_CTX_free)
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, ALGORITHM, NULL);
    bool done = context != NULL && EVP_PKEY_keygen_init(context) == 1 &&
                EVP_PKEY_CTX_set_params(context, params) == 1 &&
                EVP_PKEY_generate(context, ret) == 1;
    return done ? SR_OK : failed(err, SR_CRYPTO, "key derivation failed");
}

int sr_mlkem_public(const uint8_t seed[SR_MLKEM_SEED_BYTES],
                    uint8_t ret_public[SR_MLKEM_PUBLIC_BYTES], struct sr_err *err)
{
    size_t size = SR_MLKEM_PUBLIC_BYTES;
    SR_AUTO_PTR(EVP_PKEY_free) EVP_PKEY *key = NULL;
    SR_TRY(expand_seed(seed, &key, err));
    bool done = EVP_PKEY_get_raw_public_key(key, ret_public, &size) == 1;
    return done ? SR_OK : failed(err, SR_CRYPTO, "public key derivation failed");
}

int sr_mlkem_encapsulate(const uint8_t public_key[SR_MLKEM_PUBLIC_BYTES],
                         uint8_t ret_ciphertext[SR_MLKEM_CIPHERTEXT_BYTES],
                         uint8_t ret_shared[SR_MLKEM_SHARED_BYTES], struct sr_err *err)
{
    size_t size = SR_MLKEM_CIPHERTEXT_BYTES;
    size_t shared_size = SR_MLKEM_SHARED_BYTES;
    SR_TRY(sr_mlkem_check(err));
    SR_AUTO_PTR(EVP_PKEY_free)
    EVP_PKEY *key =
        EVP_PKEY_new_raw_public_key_ex(NULL, ALGORITHM, NULL, public_key, SR_MLKEM_PUBLIC_BYTES);
    if (key == NULL) {
        return failed(err, SR_KEY, "invalid public key");
    }
    SR_AUTO_PTR(EVP_PKEY_CTX_free)
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_pkey(NULL, key, NULL);
    bool done = context != NULL && EVP_PKEY_encapsulate_init(context, NULL) == 1 &&
                EVP_PKEY_encapsulate(context, ret_ciphertext, &size, ret_shared, &shared_size) == 1;
    return done ? SR_OK : failed(err, SR_CRYPTO, "encapsulation failed");
}

int sr_mlkem_decapsulate(const uint8_t seed[SR_MLKEM_SEED_BYTES],
                         const uint8_t ciphertext[SR_MLKEM_CIPHERTEXT_BYTES],
                         uint8_t ret_shared[SR_MLKEM_SHARED_BYTES], struct sr_err *err)
{
    size_t size = SR_MLKEM_SHARED_BYTES;
    SR_AUTO_PTR(EVP_PKEY_free) EVP_PKEY *key = NULL;
    SR_TRY(expand_seed(seed, &key, err));
    SR_AUTO_PTR(EVP_PKEY_CTX_free)
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_pkey(NULL, key, NULL);
    bool done = context != NULL && EVP_PKEY_decapsulate_init(context, NULL) == 1 &&
                EVP_PKEY_decapsulate(context, ret_shared, &size, ciphertext,
                                     SR_MLKEM_CIPHERTEXT_BYTES) == 1;
    return done ? SR_OK : failed(err, SR_CRYPTO, "decapsulation failed");
}
