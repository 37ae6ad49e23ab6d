/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs each algorithm on fixed data, because a provider may offer one and still reject its use.
 */
#include "storage/encryption/algorithms.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>

#include "storage/encryption/curves.h"
#include "storage/encryption/hkdf.h"

static const uint8_t key[SR_KEY_BYTES] = {1};
static const struct sr_bytes data = {key, sizeof(key)};

static bool try_digest(const char *name)
{
    uint8_t out[EVP_MAX_MD_SIZE];
    return EVP_Q_digest(NULL, name, NULL, data.data, data.size, out, NULL) == 1;
}

static bool try_cipher(const char *name)
{
    uint8_t out[sizeof(key) + EVP_MAX_BLOCK_LENGTH];
    int size = 0;
    EVP_CIPHER *cipher = EVP_CIPHER_fetch(NULL, name, NULL);
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    bool works = cipher != NULL && context != NULL &&
                 EVP_EncryptInit_ex2(context, cipher, key, key, NULL) == 1 &&
                 EVP_EncryptUpdate(context, out, &size, data.data, (int)data.size) == 1;
    EVP_CIPHER_CTX_free(context);
    EVP_CIPHER_free(cipher);
    return works;
}

static bool try_mac(const char *name)
{
    uint8_t out[EVP_MAX_MD_SIZE];
    return EVP_Q_mac(NULL, name, NULL, "SHA-256", NULL, key, sizeof(key), data.data, data.size, out,
                     sizeof(out), NULL) != NULL;
}

static bool try_hkdf(const char *name)
{
    uint8_t out[SR_KEY_BYTES];
    EVP_KDF *kdf = EVP_KDF_fetch(NULL, name, NULL);
    bool exists = kdf != NULL;
    EVP_KDF_free(kdf);
    return exists && sr_hkdf(data, data, data, out, NULL) == SR_OK;
}

static bool try_ed25519(const char *name)
{
    uint8_t public_key[SR_CURVE_KEY_BYTES];
    uint8_t signature[SR_SIGNATURE_BYTES];
    (void)name;
    return sr_ed25519_public(key, public_key, NULL) == SR_OK &&
           sr_ed25519_sign(key, data, signature, NULL) == SR_OK &&
           sr_ed25519_verify(public_key, data, signature, NULL) == SR_OK;
}

static bool try_x25519(const char *name)
{
    uint8_t public_key[SR_CURVE_KEY_BYTES];
    uint8_t shared[SR_CURVE_KEY_BYTES];
    (void)name;
    return sr_x25519_public(key, public_key, NULL) == SR_OK &&
           sr_x25519(key, public_key, shared, NULL) == SR_OK;
}

static const struct algorithm {
    enum sr_algorithm_use use;
    const char *name;
    const char *purpose;
    bool (*works)(const char *name);
} algorithms[] = {
    {SR_ALGORITHMS_NODE, "SHA-256", "hashing the state", try_digest},
    {SR_ALGORITHMS_NODE, "AES-256-GCM", "encrypting records", try_cipher},
    {SR_ALGORITHMS_NODE, "AES-256-ECB", "encrypting key names", try_cipher},
    {SR_ALGORITHMS_NODE, "HMAC", "tokens", try_mac},
    {SR_ALGORITHMS_NODE, "HKDF", "deriving keys", try_hkdf},
    {SR_ALGORITHMS_NODE, "Ed25519", "signing the audit log and backups", try_ed25519},
    {SR_ALGORITHMS_BACKUP, "X25519", "encrypting backups", try_x25519},
    {SR_ALGORITHMS_MD5, "MD5", "the checksums of S3 and Azure", try_digest},
};

int sr_algorithms_check(enum sr_algorithm_use use, struct sr_err *err)
{
    for (size_t i = 0; i < sizeof(algorithms) / sizeof(algorithms[0]); i++) {
        const struct algorithm *one = &algorithms[i];
        if (one->use == use && !one->works(one->name)) {
            ERR_clear_error();
            return sr_err_set(err, SR_CRYPTO,
                              "OpenSSL does not provide %s, which is needed for %s: check the "
                              "providers and default_properties in its configuration",
                              one->name, one->purpose);
        }
    }
    return SR_OK;
}
