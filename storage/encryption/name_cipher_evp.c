/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the name cipher's AES-256 with OpenSSL. Threads share a cipher, but OpenSSL contexts
 * are not thread-safe, so each cipher keeps a pool of idle contexts. Unlike thread-local contexts,
 * these can all be wiped when the cipher is freed.
 */
#include "storage/encryption/name_cipher_impl.h"

#include <openssl/evp.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"

struct contexts {
    struct contexts *next;
    EVP_CIPHER_CTX *encrypt; /* CBC */
    EVP_CIPHER_CTX *decrypt; /* CBC */
    EVP_CIPHER_CTX *single;  /* decrypts blocks without chaining */
};

struct sr_name_cipher_evp {
    pthread_mutex_t mutex; /* protects idle */
    struct contexts *idle;
    uint8_t *key; /* secret memory */
};

static EVP_CIPHER_CTX *new_context(const char *algorithm, const uint8_t *key, int encrypt)
{
    static const uint8_t zeros[SR_NAME_BLOCK_BYTES];
    EVP_CIPHER *fetched = EVP_CIPHER_fetch(NULL, algorithm, NULL);
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    sr_check(fetched != NULL && ctx != NULL);
    sr_check(EVP_CipherInit_ex2(ctx, fetched, key, zeros, encrypt, NULL) == 1);
    sr_check(EVP_CIPHER_CTX_set_padding(ctx, 0) == 1);
    EVP_CIPHER_free(fetched);
    return ctx;
}

static struct contexts *acquire_contexts(struct sr_name_cipher_evp *evp)
{
    sr_check(pthread_mutex_lock(&evp->mutex) == 0);
    struct contexts *taken = evp->idle;
    if (taken != NULL) {
        evp->idle = taken->next;
    }
    pthread_mutex_unlock(&evp->mutex);
    if (taken == NULL) {
        taken = sr_zalloc(sizeof(*taken));
        taken->encrypt = new_context("AES-256-CBC", evp->key, 1);
        taken->decrypt = new_context("AES-256-CBC", evp->key, 0);
        taken->single = new_context("AES-256-ECB", evp->key, 0);
    }
    return taken;
}

static void release_contexts(struct sr_name_cipher_evp *evp, struct contexts *contexts)
{
    sr_check(pthread_mutex_lock(&evp->mutex) == 0);
    contexts->next = evp->idle;
    evp->idle = contexts;
    pthread_mutex_unlock(&evp->mutex);
}

struct sr_name_cipher_evp *sr_name_cipher_evp_new(const uint8_t key[SR_KEY_BYTES])
{
    struct sr_name_cipher_evp *evp = sr_zalloc(sizeof(*evp));
    sr_check(pthread_mutex_init(&evp->mutex, NULL) == 0);
    evp->key = sr_secret_alloc(SR_KEY_BYTES);
    __builtin_memcpy(evp->key, key, SR_KEY_BYTES);
    return evp;
}

void sr_name_cipher_evp_free(struct sr_name_cipher_evp *evp)
{
    if (evp == NULL) {
        return;
    }
    while (evp->idle != NULL) {
        struct contexts *next = evp->idle->next;
        EVP_CIPHER_CTX_free(evp->idle->encrypt);
        EVP_CIPHER_CTX_free(evp->idle->decrypt);
        EVP_CIPHER_CTX_free(evp->idle->single);
        sr_free(evp->idle);
        evp->idle = next;
    }
    pthread_mutex_destroy(&evp->mutex);
    sr_secret_free(evp->key, SR_KEY_BYTES);
    sr_free(evp);
}

/* Chain from @iv over @size bytes of @data, in place. */
static void run_cbc(EVP_CIPHER_CTX *ctx, const uint8_t *iv, uint8_t *data, size_t size)
{
    int written = 0;
    sr_check(EVP_CipherInit_ex2(ctx, NULL, NULL, iv, -1, NULL) == 1);
    sr_check(EVP_CipherUpdate(ctx, data, &written, data, (int)size) == 1);
    sr_check((size_t)written == size);
}

void sr_name_cipher_evp_encrypt(const struct sr_name_cipher *cipher, uint8_t *data, size_t blocks)
{
    struct contexts *contexts = acquire_contexts(cipher->evp);
    run_cbc(contexts->encrypt, cipher->iv, data, blocks * SR_NAME_BLOCK_BYTES);
    release_contexts(cipher->evp, contexts);
}

void sr_name_cipher_evp_decrypt(const struct sr_name_cipher *cipher, uint8_t *data, size_t blocks)
{
    struct contexts *contexts = acquire_contexts(cipher->evp);
    run_cbc(contexts->decrypt, cipher->iv, data, blocks * SR_NAME_BLOCK_BYTES);
    release_contexts(cipher->evp, contexts);
}

void sr_name_cipher_evp_pair(const struct sr_name_cipher *cipher, const uint8_t *a,
                             const uint8_t *b, uint8_t out[2 * SR_NAME_BLOCK_BYTES])
{
    struct contexts *contexts = acquire_contexts(cipher->evp);
    int written = 0;
    __builtin_memcpy(out, a, SR_NAME_BLOCK_BYTES);
    __builtin_memcpy(out + SR_NAME_BLOCK_BYTES, b, SR_NAME_BLOCK_BYTES);
    sr_check(EVP_CipherUpdate(contexts->single, out, &written, out, 2 * SR_NAME_BLOCK_BYTES) == 1);
    sr_check(written == 2 * SR_NAME_BLOCK_BYTES);
    release_contexts(cipher->evp, contexts);
}
