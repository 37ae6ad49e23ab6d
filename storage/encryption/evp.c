/* SPDX-License-Identifier: Apache-2.0
 *
 * Wraps OpenSSL's EVP interface (EVP_EncryptInit(3), EVP_DigestInit(3)).
 */
#include "storage/encryption/evp.h"

#include <limits.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"

struct sr_gcm {
    EVP_CIPHER_CTX *context;
};

struct sr_digest {
    EVP_MD_CTX *context;
};

/* Fetched once: an implicit fetch takes a global lock for each message. */
static EVP_CIPHER *aes_256_gcm;
static EVP_MD *sha_256;
static pthread_once_t fetched = PTHREAD_ONCE_INIT;

static void fetch(void)
{
    aes_256_gcm = EVP_CIPHER_fetch(NULL, "AES-256-GCM", NULL);
    sha_256 = EVP_MD_fetch(NULL, "SHA2-256", NULL);
    sr_check(aes_256_gcm != NULL && sha_256 != NULL);
}

/* ---- AES-256-GCM ---- */

struct sr_gcm *sr_gcm_new(void)
{
    pthread_once(&fetched, fetch);
    struct sr_gcm *gcm = sr_alloc(sizeof(*gcm));
    gcm->context = EVP_CIPHER_CTX_new();
    sr_check(gcm->context != NULL &&
             EVP_EncryptInit_ex2(gcm->context, aes_256_gcm, NULL, NULL, NULL) == 1);
    return gcm;
}

void sr_gcm_free(struct sr_gcm *gcm)
{
    if (gcm != NULL) {
        EVP_CIPHER_CTX_free(gcm->context);
        sr_free(gcm);
    }
}

void sr_gcm_set_key(struct sr_gcm *gcm, const uint8_t key[SR_GCM_KEY_BYTES])
{
    sr_check(EVP_EncryptInit_ex2(gcm->context, NULL, key, NULL, NULL) == 1);
}

/* Process @in, or authenticate it if @out is NULL. */
static bool update(struct sr_gcm *gcm, struct sr_bytes in, uint8_t *out)
{
    int size = 0;
    return in.size == 0 || (in.size <= INT_MAX &&
                            EVP_CipherUpdate(gcm->context, out, &size, in.data, (int)in.size) == 1);
}

bool sr_gcm_encrypt(struct sr_gcm *gcm, const uint8_t nonce[SR_GCM_NONCE_BYTES],
                    struct sr_bytes aad, struct sr_bytes plain, uint8_t *out)
{
    uint8_t *tag = out + plain.size;
    int size = 0;
    return EVP_EncryptInit_ex2(gcm->context, NULL, NULL, nonce, NULL) == 1 &&
           update(gcm, aad, NULL) && update(gcm, plain, out) &&
           EVP_EncryptFinal_ex(gcm->context, tag, &size) == 1 &&
           EVP_CIPHER_CTX_ctrl(gcm->context, EVP_CTRL_AEAD_GET_TAG, SR_GCM_TAG_BYTES, tag) == 1;
}

bool sr_gcm_decrypt(struct sr_gcm *gcm, const uint8_t nonce[SR_GCM_NONCE_BYTES],
                    struct sr_bytes aad, struct sr_bytes ciphertext, uint8_t *out)
{
    sr_check(ciphertext.size >= SR_GCM_TAG_BYTES);
    struct sr_bytes cipher = {ciphertext.data, ciphertext.size - SR_GCM_TAG_BYTES};
    uint8_t tag[SR_GCM_TAG_BYTES];
    int size = 0;
    memcpy(tag, cipher.data + cipher.size, sizeof(tag));
    bool is_authentic =
        EVP_DecryptInit_ex2(gcm->context, NULL, NULL, nonce, NULL) == 1 && update(gcm, aad, NULL) &&
        update(gcm, cipher, out) &&
        EVP_CIPHER_CTX_ctrl(gcm->context, EVP_CTRL_AEAD_SET_TAG, sizeof(tag), tag) == 1 &&
        EVP_DecryptFinal_ex(gcm->context, tag, &size) == 1;
    if (!is_authentic) {
        sr_secret_wipe(out, cipher.size);
    }
    return is_authentic;
}

/* ---- SHA-256 ---- */

bool sr_digest_of(struct sr_bytes message, uint8_t ret[SR_DIGEST_BYTES])
{
    pthread_once(&fetched, fetch);
    return EVP_Digest(message.data, message.size, ret, NULL, sha_256, NULL) == 1;
}

struct sr_digest *sr_digest_new(void)
{
    pthread_once(&fetched, fetch);
    struct sr_digest *digest = sr_alloc(sizeof(*digest));
    digest->context = EVP_MD_CTX_new();
    sr_check(digest->context != NULL);
    return digest;
}

void sr_digest_free(struct sr_digest *digest)
{
    if (digest != NULL) {
        EVP_MD_CTX_free(digest->context);
        sr_free(digest);
    }
}

bool sr_digest_begin(struct sr_digest *digest)
{
    return EVP_DigestInit_ex2(digest->context, sha_256, NULL) == 1;
}

bool sr_digest_add(struct sr_digest *digest, const void *data, size_t size)
{
    return EVP_DigestUpdate(digest->context, data, size) == 1;
}

bool sr_digest_end(struct sr_digest *digest, uint8_t ret[SR_DIGEST_BYTES])
{
    return EVP_DigestFinal_ex(digest->context, ret, NULL) == 1;
}
