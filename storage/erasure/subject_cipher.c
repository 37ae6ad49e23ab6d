/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypts and decrypts subjects' values. All nodes use the same keys, so nonces cannot be
 * counters; each is 96 random bits. OpenSSL fails here only if it is misused.
 *
 * An erasure must also remove a key from memory. A copy of a key exists only on the stack, which is
 * wiped at once, and in the GCM context of a cipher, which keeps the last one. So each cipher is
 * listed in its table, and uses its context only while it holds the table's lock for reading.
 * subject_undo.c takes that lock for writing, and can then overwrite the keys of all contexts.
 */
#include "storage/erasure/subject_cipher.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "storage/encryption/aead.h"
#include "storage/erasure/subject_impl.h"

/* Offsets after the ciphertext. */
enum { NONCE_AT = SR_AEAD_TAG_BYTES, EPOCH_AT = NONCE_AT + 12, SIZE_AT = EPOCH_AT + 4 };
_Static_assert(SIZE_AT + 2 == SR_SUBJECT_OVERHEAD_BYTES, "layout");

static void digest_of(struct sr_digest *digest, struct sr_bytes data, uint8_t ret[SR_DIGEST_BYTES])
{
    sr_check(sr_digest_begin(digest) && sr_digest_add(digest, data.data, data.size) &&
             sr_digest_end(digest, ret));
}

struct sr_subject_cipher *sr_subject_cipher_new(struct sr_subjects *table)
{
    struct sr_subject_cipher *cipher = sr_zalloc(sizeof(*cipher));
    cipher->table = table;
    cipher->as_of = UINT32_MAX;
    cipher->digest = sr_digest_new();
    cipher->gcm = sr_gcm_new();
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
    sr_gcm_free(cipher->gcm);
    sr_digest_free(cipher->digest);
    sr_free(cipher);
}

void sr_subject_cipher_as_of(struct sr_subject_cipher *cipher, uint32_t epoch)
{
    cipher->as_of = epoch;
}

struct sr_subject sr_subject_named(struct sr_subject_cipher *cipher, struct sr_bytes prefix)
{
    struct sr_subject subject = {0};
    uint8_t digest[SR_DIGEST_BYTES];
    digest_of(cipher->digest, prefix, digest);
    memcpy(subject.id, digest, sizeof(subject.id));
    return subject;
}

size_t sr_subject_size_in(struct sr_bytes ciphertext)
{
    return ciphertext.size < SR_SUBJECT_OVERHEAD_BYTES
               ? 0
               : (size_t)ciphertext.data[ciphertext.size - 2] << 8 |
                     ciphertext.data[ciphertext.size - 1];
}

struct sr_subject sr_subject_of(struct sr_subject_cipher *cipher, struct sr_bytes name,
                                struct sr_bytes ciphertext)
{
    size_t size = sr_subject_size_in(ciphertext);
    /* These bytes are not authenticated yet. No key has the epoch 0, so a decryption then fails
     * before it reads beyond @ciphertext. */
    if (size == 0 || size > name.size) {
        return (struct sr_subject){0};
    }
    struct sr_subject subject = sr_subject_named(cipher, (struct sr_bytes){name.data, size});
    subject.epoch =
        sr_get_u32(ciphertext.data + ciphertext.size - SR_SUBJECT_OVERHEAD_BYTES + EPOCH_AT);
    return subject;
}

bool sr_subject_encrypt(struct sr_subject_cipher *cipher, struct sr_bytes name, size_t subject_size,
                        struct sr_bytes value, uint8_t *out)
{
    sr_check(subject_size <= name.size);
    struct sr_subject subject =
        sr_subject_named(cipher, (struct sr_bytes){name.data, subject_size});
    uint8_t *end = out + value.size;
    uint8_t key[SR_KEY_BYTES];
    uint8_t nonce[SR_GCM_NONCE_BYTES];
    sr_random_bytes(nonce, sizeof(nonce));

    pthread_rwlock_rdlock(&cipher->table->lock);
    const struct sr_subject_row *row = sr_subjects_row_of(cipher->table, subject.id);
    bool is_ready = sr_subject_row_is_ready(row);
    /* A subject without a key gets the one that the epoch key derives. That changes nothing in the
     * table, so any node can encrypt a first write before it is proposed. */
    subject.epoch = sr_subjects_epoch_of(cipher->table, row);
    enum sr_subject_state state = sr_subjects_find_locked(cipher->table, &subject, key);
    sr_check(state == SR_SUBJECT_KNOWN || state == SR_SUBJECT_NEW);
    sr_gcm_set_key(cipher->gcm, key);
    sr_secret_wipe(key, sizeof(key));
    sr_check(sr_gcm_encrypt(cipher->gcm, nonce, name, value, out));
    pthread_rwlock_unlock(&cipher->table->lock);

    memcpy(end + NONCE_AT, nonce, sizeof(nonce));
    sr_put_u32(end + EPOCH_AT, subject.epoch);
    sr_put_u16(end + SIZE_AT, (uint16_t)subject_size);
    return is_ready;
}

static bool decrypt_with(struct sr_gcm *gcm, const uint8_t *key, struct sr_bytes name,
                         struct sr_bytes ciphertext, uint8_t *out)
{
    size_t size = ciphertext.size - SR_SUBJECT_OVERHEAD_BYTES;
    sr_gcm_set_key(gcm, key);
    return sr_gcm_decrypt(gcm, ciphertext.data + size + NONCE_AT, name,
                          (struct sr_bytes){ciphertext.data, size + SR_AEAD_TAG_BYTES}, out);
}

int sr_subject_decrypt(struct sr_subject_cipher *cipher, struct sr_bytes name,
                       struct sr_bytes ciphertext, uint8_t *out, struct sr_err *err)
{
    struct sr_subject subject = sr_subject_of(cipher, name, ciphertext);
    uint8_t key[SR_KEY_BYTES];
    pthread_rwlock_rdlock(&cipher->table->lock);
    enum sr_subject_state state = sr_subjects_find_locked(cipher->table, &subject, key);
    /* A reader whose view is from before the erasure still sees the records. The undo records give
     * it their key until that is destroyed. */
    if (state == SR_SUBJECT_ERASED &&
        sr_subjects_find_erased(cipher->table, &subject, cipher->as_of, key)) {
        state = SR_SUBJECT_KNOWN;
    }
    bool decrypted = (state == SR_SUBJECT_KNOWN || state == SR_SUBJECT_NEW) &&
                     decrypt_with(cipher->gcm, key, name, ciphertext, out);
    sr_secret_wipe(key, sizeof(key));
    pthread_rwlock_unlock(&cipher->table->lock);
    /* An erased key is expected, and its value counts as absent. A key that is merely missing must
     * not look like that, or a loss of keys would pass for an erasure. */
    if (state == SR_SUBJECT_ERASED) {
        return SR_NOT_FOUND;
    }
    return decrypted ? SR_OK
                     : sr_err_set(err, SR_KEY, "failed to decrypt a value with its subject's key");
}
