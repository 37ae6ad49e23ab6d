/* SPDX-License-Identifier: Apache-2.0
 *
 * Calls OpenSSL's HKDF. The algorithm is fetched once, and each derivation has a context of its
 * own.
 */
#include "storage/encryption/hkdf.h"

#include <openssl/core_names.h>
#include <openssl/kdf.h>
#include <openssl/params.h>
#include <pthread.h>

#include "base/check.h"

static EVP_KDF *hkdf;
static pthread_once_t hkdf_once = PTHREAD_ONCE_INIT;

static void fetch_hkdf(void)
{
    hkdf = EVP_KDF_fetch(NULL, "HKDF", NULL);
    sr_check(hkdf != NULL);
}

int sr_hkdf(struct sr_bytes key, struct sr_bytes salt, struct sr_bytes info,
            uint8_t ret_key[SR_KEY_BYTES], struct sr_err *err)
{
    sr_check(pthread_once(&hkdf_once, fetch_hkdf) == 0);
    EVP_KDF_CTX *context = EVP_KDF_CTX_new(hkdf);
    OSSL_PARAM params[5];
    size_t count = 0;
    char digest[] = "SHA256";
    bool done;

    params[count++] = OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0);
    params[count++] =
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, sr_unconst(key.data), key.size);
    params[count++] =
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, sr_unconst(info.data), info.size);
    if (salt.size > 0) {
        params[count++] = OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SALT,
                                                            sr_unconst(salt.data), salt.size);
    }
    params[count] = OSSL_PARAM_construct_end();
    done = context != NULL && EVP_KDF_derive(context, ret_key, SR_KEY_BYTES, params) == 1;
    EVP_KDF_CTX_free(context);
    return done ? SR_OK : sr_err_set(err, SR_CRYPTO, "HKDF failed");
}
