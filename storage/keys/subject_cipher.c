/* SPDX-License-Identifier: Apache-2.0
 *
 * All nodes seal under the same keys, so nonces cannot count from 0. Each cipher counts from a
 * random start of 96 bits. OpenSSL fails here only if it is used wrongly.
 */
#include "storage/keys/subject_cipher.h"

#include <limits.h>
#include <openssl/core_names.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "storage/keys/seal.h"
#include "storage/keys/subject_impl.h"

/* Behind the ciphertext. */
enum { NONCE_AT = SR_SEAL_TAG_BYTES, EPOCH_AT = NONCE_AT + 12, SIZE_AT = EPOCH_AT + 4 };
_Static_assert(SIZE_AT + 2 == SR_SUBJECT_OVERHEAD_BYTES, "layout");

static EVP_MD *sha256;
static pthread_once_t sha256_once = PTHREAD_ONCE_INIT;

static void fetch_sha256(void)
{
    sha256 = EVP_MD_fetch(NULL, "SHA256", NULL);
    sr_check(sha256 != NULL);
}

void sr_subject_derive(const uint8_t key[SR_KEY_BYTES], enum sr_derivation purpose,
                       struct sr_bytes info, uint8_t ret_key[SR_KEY_BYTES])
{
    enum { INFO_AT = 4 + SR_KEY_BYTES + 1 };
    uint8_t input[INFO_AT + SR_KEY_BYTES];
    sr_check(info.size <= SR_KEY_BYTES && pthread_once(&sha256_once, fetch_sha256) == 0);
    sr_put_u32(input, 1);
    memcpy(input + 4, key, SR_KEY_BYTES);
    input[INFO_AT - 1] = (uint8_t)purpose;
    memcpy(input + INFO_AT, info.data, info.size);
    sr_check(EVP_Digest(input, INFO_AT + info.size, ret_key, NULL, sha256, NULL) == 1);
    sr_secret_wipe(input, sizeof(input));
}

struct sr_subject_cipher *sr_subject_cipher_new(struct sr_subjects *table)
{
    struct sr_subject_cipher *cipher = sr_zalloc(sizeof(*cipher));
    sr_check(pthread_once(&sha256_once, fetch_sha256) == 0);
    cipher->table = table;
    cipher->as_of = UINT32_MAX;
    cipher->digest = EVP_MD_CTX_new();
    cipher->gcm = EVP_CIPHER_CTX_new();
    sr_check(cipher->digest != NULL && cipher->gcm != NULL);
    sr_check(EVP_EncryptInit_ex2(cipher->gcm, EVP_aes_256_gcm(), NULL, NULL, NULL) == 1);
    sr_random_bytes(cipher->nonce, sizeof(cipher->nonce));
    sr_list_init(&cipher->all);
    pthread_rwlock_wrlock(&table->lock);
    sr_list_append(&table->ciphers, &cipher->all);
    pthread_rwlock_unlock(&table->lock);
    return cipher;
}

void sr_subject_cipher_free(struct sr_subject_cipher *cipher)
{
    if (cipher == NULL) {
        return;
    }
    pthread_rwlock_wrlock(&cipher->table->lock);
    sr_list_remove(&cipher->all);
    pthread_rwlock_unlock(&cipher->table->lock);
    EVP_CIPHER_CTX_free(cipher->gcm);
    EVP_MD_CTX_free(cipher->digest);
    sr_free(cipher);
}

void sr_subject_cipher_as_of(struct sr_subject_cipher *cipher, uint32_t epoch)
{
    cipher->as_of = epoch;
}

void sr_subject_cipher_forget(struct sr_subject_cipher *cipher)
{
    static const uint8_t none[SR_KEY_BYTES];
    sr_check(EVP_EncryptInit_ex2(cipher->gcm, NULL, none, NULL, NULL) == 1);
}

struct sr_subject sr_subject_named(struct sr_subject_cipher *cipher, struct sr_bytes prefix)
{
    struct sr_subject subject = {0};
    uint8_t digest[EVP_MAX_MD_SIZE];
    sr_check(EVP_DigestInit_ex2(cipher->digest, sha256, NULL) == 1 &&
             EVP_DigestUpdate(cipher->digest, prefix.data, prefix.size) == 1 &&
             EVP_DigestFinal_ex(cipher->digest, digest, NULL) == 1);
    memcpy(subject.id, digest, sizeof(subject.id));
    return subject;
}

size_t sr_subject_size_in(struct sr_bytes sealed)
{
    return sealed.size < SR_SUBJECT_OVERHEAD_BYTES
               ? 0
               : (size_t)sealed.data[sealed.size - 2] << 8 | sealed.data[sealed.size - 1];
}

struct sr_subject sr_subject_of(struct sr_subject_cipher *cipher, struct sr_bytes name,
                                struct sr_bytes sealed)
{
    size_t size = sr_subject_size_in(sealed);
    if (size == 0 || size > name.size) {
        return (struct sr_subject){0};
    }
    struct sr_subject subject = sr_subject_named(cipher, (struct sr_bytes){name.data, size});
    subject.epoch = sr_get_u32(sealed.data + sealed.size - SR_SUBJECT_OVERHEAD_BYTES + EPOCH_AT);
    return subject;
}

/* Encrypt or decrypt, as @gcm was set up. False: the tag is wrong. */
static bool run(EVP_CIPHER_CTX *gcm, struct sr_bytes name, struct sr_bytes in, uint8_t *out)
{
    uint8_t none;
    int written = 0;
    sr_check(name.size <= INT_MAX && in.size <= INT_MAX);
    sr_check(EVP_CipherUpdate(gcm, NULL, &written, name.data, (int)name.size) == 1);
    sr_check(in.size == 0 || EVP_CipherUpdate(gcm, out, &written, in.data, (int)in.size) == 1);
    return EVP_CipherFinal_ex(gcm, &none, &written) == 1;
}

bool sr_subject_seal(struct sr_subject_cipher *cipher, struct sr_bytes name, size_t subject_size,
                     struct sr_bytes value, uint8_t *out)
{
    struct sr_subject subject =
        sr_subject_named(cipher, (struct sr_bytes){name.data, subject_size});
    uint8_t *end = out + value.size;
    OSSL_PARAM tag[] = {OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, end, SR_SEAL_TAG_BYTES),
                        OSSL_PARAM_END};
    uint8_t key[SR_KEY_BYTES];
    sr_put_u64(cipher->nonce + 4, sr_get_u64(cipher->nonce + 4) + 1);

    pthread_rwlock_rdlock(&cipher->table->lock);
    subject.epoch = sr_subjects_epoch_of(cipher->table, subject.id);
    enum sr_subject_state state = sr_subjects_look(cipher->table, &subject, key);
    sr_check(state == SR_SUBJECT_KNOWN || state == SR_SUBJECT_NEW);
    sr_check(EVP_EncryptInit_ex2(cipher->gcm, NULL, key, cipher->nonce, NULL) == 1);
    sr_secret_wipe(key, sizeof(key));
    sr_check(run(cipher->gcm, name, value, out) &&
             EVP_CIPHER_CTX_get_params(cipher->gcm, tag) == 1);
    pthread_rwlock_unlock(&cipher->table->lock);

    memcpy(end + NONCE_AT, cipher->nonce, sizeof(cipher->nonce));
    sr_put_u32(end + EPOCH_AT, subject.epoch);
    sr_put_u16(end + SIZE_AT, (uint16_t)subject_size);
    return state == SR_SUBJECT_KNOWN;
}

static bool open_with(EVP_CIPHER_CTX *gcm, const uint8_t *key, struct sr_bytes name,
                      struct sr_bytes sealed, uint8_t *out)
{
    size_t size = sealed.size - SR_SUBJECT_OVERHEAD_BYTES;
    uint8_t bytes[SR_SEAL_TAG_BYTES];
    OSSL_PARAM tag[] = {OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, bytes, sizeof(bytes)),
                        OSSL_PARAM_END};
    memcpy(bytes, sealed.data + size, sizeof(bytes));
    sr_check(EVP_DecryptInit_ex2(gcm, NULL, key, sealed.data + size + NONCE_AT, tag) == 1);
    return run(gcm, name, (struct sr_bytes){sealed.data, size}, out);
}

int sr_subject_open(struct sr_subject_cipher *cipher, struct sr_bytes name, struct sr_bytes sealed,
                    uint8_t *out, struct sr_err *err)
{
    struct sr_subject subject = sr_subject_of(cipher, name, sealed);
    uint8_t key[SR_KEY_BYTES];
    pthread_rwlock_rdlock(&cipher->table->lock);
    enum sr_subject_state state = sr_subjects_look(cipher->table, &subject, key);
    if (state == SR_SUBJECT_ERASED &&
        sr_subjects_look_back(cipher->table, &subject, cipher->as_of, key)) {
        state = SR_SUBJECT_KNOWN;
    }
    bool opens = (state == SR_SUBJECT_KNOWN || state == SR_SUBJECT_NEW) &&
                 open_with(cipher->gcm, key, name, sealed, out);
    sr_secret_wipe(key, sizeof(key));
    pthread_rwlock_unlock(&cipher->table->lock);
    if (state == SR_SUBJECT_ERASED) {
        return SR_NOT_FOUND;
    }
    return opens ? SR_OK : sr_err_set(err, SR_KEY, "no key of its subject opens a value");
}
