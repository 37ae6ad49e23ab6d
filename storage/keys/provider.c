/* SPDX-License-Identifier: Apache-2.0
 *
 * The functions are looked up once. The fetched algorithms are never freed: they keep their
 * provider loaded. An object of ours is the provider's own context.
 */
#include "storage/keys/provider.h"

#include <openssl/core_dispatch.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/provider.h>
#include <pthread.h>
#include <stdio.h>

#include "base/check.h"
#include "base/secret.h"

static struct {
    EVP_CIPHER *fetched;
    OSSL_FUNC_cipher_newctx_fn *make;
    OSSL_FUNC_cipher_freectx_fn *free;
    OSSL_FUNC_cipher_encrypt_init_fn *encrypt;
    OSSL_FUNC_cipher_decrypt_init_fn *decrypt;
    OSSL_FUNC_cipher_update_fn *update;
    OSSL_FUNC_cipher_final_fn *final;
    OSSL_FUNC_cipher_get_ctx_params_fn *get;
} aes;

static struct {
    EVP_MD *fetched;
    OSSL_FUNC_digest_newctx_fn *make;
    OSSL_FUNC_digest_freectx_fn *free;
    OSSL_FUNC_digest_init_fn *init;
    OSSL_FUNC_digest_update_fn *update;
    OSSL_FUNC_digest_final_fn *final;
} sha;

static pthread_once_t once = PTHREAD_ONCE_INIT;

/* An algorithm has its names in one text, with colons between them. */
static bool is_ours(int operation, const char *names)
{
    char first[64];

    (void)snprintf(first, sizeof(first), "%.*s", (int)strcspn(names, ":"), names);
    return operation == OSSL_OP_CIPHER ? EVP_CIPHER_is_a(aes.fetched, first) == 1
                                       : EVP_MD_is_a(sha.fetched, first) == 1;
}

static const OSSL_DISPATCH *functions_of(const OSSL_PROVIDER *provider, int operation)
{
    int no_cache = 0;
    const OSSL_ALGORITHM *at = OSSL_PROVIDER_query_operation(provider, operation, &no_cache);

    while (at != NULL && at->algorithm_names != NULL && !is_ours(operation, at->algorithm_names)) {
        at++;
    }
    sr_check(at != NULL && at->algorithm_names != NULL); /* it was fetched from there */
    return at->implementation;
}

static const OSSL_DISPATCH *find(const OSSL_DISPATCH *functions, int id)
{
    for (; functions->function_id != id; functions++) {
        sr_check(functions->function_id != 0);
    }
    return functions;
}

static void look_up(void)
{
    aes.fetched = EVP_CIPHER_fetch(NULL, "AES-256-GCM", NULL);
    sha.fetched = EVP_MD_fetch(NULL, "SHA256", NULL);
    sr_check(aes.fetched != NULL && sha.fetched != NULL);

    const OSSL_DISPATCH *all = functions_of(EVP_CIPHER_get0_provider(aes.fetched), OSSL_OP_CIPHER);
    aes.make = OSSL_FUNC_cipher_newctx(find(all, OSSL_FUNC_CIPHER_NEWCTX));
    aes.free = OSSL_FUNC_cipher_freectx(find(all, OSSL_FUNC_CIPHER_FREECTX));
    aes.encrypt = OSSL_FUNC_cipher_encrypt_init(find(all, OSSL_FUNC_CIPHER_ENCRYPT_INIT));
    aes.decrypt = OSSL_FUNC_cipher_decrypt_init(find(all, OSSL_FUNC_CIPHER_DECRYPT_INIT));
    aes.update = OSSL_FUNC_cipher_update(find(all, OSSL_FUNC_CIPHER_UPDATE));
    aes.final = OSSL_FUNC_cipher_final(find(all, OSSL_FUNC_CIPHER_FINAL));
    aes.get = OSSL_FUNC_cipher_get_ctx_params(find(all, OSSL_FUNC_CIPHER_GET_CTX_PARAMS));

    all = functions_of(EVP_MD_get0_provider(sha.fetched), OSSL_OP_DIGEST);
    sha.make = OSSL_FUNC_digest_newctx(find(all, OSSL_FUNC_DIGEST_NEWCTX));
    sha.free = OSSL_FUNC_digest_freectx(find(all, OSSL_FUNC_DIGEST_FREECTX));
    sha.init = OSSL_FUNC_digest_init(find(all, OSSL_FUNC_DIGEST_INIT));
    sha.update = OSSL_FUNC_digest_update(find(all, OSSL_FUNC_DIGEST_UPDATE));
    sha.final = OSSL_FUNC_digest_final(find(all, OSSL_FUNC_DIGEST_FINAL));
}

/* ---- AES-256-GCM ---- */

struct sr_gcm *sr_gcm_new(void)
{
    sr_check(pthread_once(&once, look_up) == 0);
    struct sr_gcm *gcm =
        aes.make(OSSL_PROVIDER_get0_provider_ctx(EVP_CIPHER_get0_provider(aes.fetched)));

    sr_check(gcm != NULL);
    return gcm;
}

void sr_gcm_free(struct sr_gcm *gcm)
{
    if (gcm != NULL) {
        aes.free(gcm);
    }
}

void sr_gcm_set_key(struct sr_gcm *gcm, const uint8_t key[SR_GCM_KEY_BYTES])
{
    sr_check(aes.encrypt(gcm, key, SR_GCM_KEY_BYTES, NULL, 0, NULL) == 1);
}

/* Encrypt or decrypt, as @gcm was set up. */
static bool run(struct sr_gcm *gcm, struct sr_bytes aad, struct sr_bytes in, uint8_t *out)
{
    uint8_t none;
    size_t written = 0;

    return (aad.size == 0 || aes.update(gcm, NULL, &written, aad.size, aad.data, aad.size) == 1) &&
           (in.size == 0 || aes.update(gcm, out, &written, in.size, in.data, in.size) == 1) &&
           aes.final(gcm, &none, &written, 0) == 1;
}

bool sr_gcm_seal(struct sr_gcm *gcm, const uint8_t nonce[SR_GCM_NONCE_BYTES], struct sr_bytes aad,
                 struct sr_bytes plain, uint8_t *out)
{
    OSSL_PARAM tag[] = {
        OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, out + plain.size, SR_GCM_TAG_BYTES),
        OSSL_PARAM_END};

    return aes.encrypt(gcm, NULL, 0, nonce, SR_GCM_NONCE_BYTES, NULL) == 1 &&
           run(gcm, aad, plain, out) && aes.get(gcm, tag) == 1;
}

bool sr_gcm_open(struct sr_gcm *gcm, const uint8_t nonce[SR_GCM_NONCE_BYTES], struct sr_bytes aad,
                 struct sr_bytes sealed, uint8_t *out)
{
    uint8_t bytes[SR_GCM_TAG_BYTES];
    OSSL_PARAM tag[] = {OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, bytes, sizeof(bytes)),
                        OSSL_PARAM_END};

    sr_check(sealed.size >= SR_GCM_TAG_BYTES);
    sealed.size -= SR_GCM_TAG_BYTES;
    memcpy(bytes, sealed.data + sealed.size, sizeof(bytes));
    if (aes.decrypt(gcm, NULL, 0, nonce, SR_GCM_NONCE_BYTES, tag) != 1 ||
        !run(gcm, aad, sealed, out)) {
        sr_secret_wipe(out, sealed.size);
        return false;
    }
    return true;
}

/* ---- SHA-256 ---- */

struct sr_digest *sr_digest_new(void)
{
    sr_check(pthread_once(&once, look_up) == 0);
    struct sr_digest *digest =
        sha.make(OSSL_PROVIDER_get0_provider_ctx(EVP_MD_get0_provider(sha.fetched)));

    sr_check(digest != NULL);
    return digest;
}

void sr_digest_free(struct sr_digest *digest)
{
    if (digest != NULL) {
        sha.free(digest);
    }
}

bool sr_digest_begin(struct sr_digest *digest)
{
    return sha.init(digest, NULL) == 1;
}

bool sr_digest_add(struct sr_digest *digest, const void *data, size_t size)
{
    return size == 0 || sha.update(digest, data, size) == 1;
}

bool sr_digest_end(struct sr_digest *digest, uint8_t ret[SR_DIGEST_BYTES])
{
    size_t size = 0;

    return sha.final(digest, ret, &size, SR_DIGEST_BYTES) == 1 && size == SR_DIGEST_BYTES;
}
