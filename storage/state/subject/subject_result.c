/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypts and decrypts the results that are stored so that a retried write gets its original
 * response. Such a result can contain values of subjects, the people whose records each have their
 * own key, and it goes into backups. As plaintext, it would outlast the erasure of those keys. So
 * it is encrypted with a key that is derived from all of them. subject_result.h has the format.
 *
 * Apply must be deterministic and cannot use random numbers, so the salt is a keyed hash of the
 * result, as in SIV. Two different results therefore never share a key, which makes the constant
 * nonce safe.
 */
#include "storage/state/subject/subject_result.h"

#include <string.h>

#include "base/check.h"
#include "base/secret.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/curves.h"
#include "storage/mvcc/erasure/subject_value.h"

/* Reads the list of subjects and derives one key from theirs. Returns false if one is erased or
 * hidden. A hidden subject, whose erasure is requested, still has its key, but a retry must not
 * reveal what a read would not. */
static bool join_keys(struct sr_store *store, struct sr_reader *reader,
                      uint8_t ret_key[SR_KEY_BYTES])
{
    uint8_t key[SR_KEY_BYTES] = {0};
    SR_AUTO_WIPE(key);
    bool has_all = true;
    memset(ret_key, 0, SR_KEY_BYTES);
    /* This is the zero byte that marks an encrypted result. */
    (void)sr_read_u8(reader);
    for (unsigned left = sr_read_u16(reader); has_all && left > 0; left--) {
        struct sr_subject subject;
        sr_read_copy(reader, subject.id, sizeof(subject.id));
        /* A person who returns after an erasure has the same ID but a new key, which the epoch
         * distinguishes. */
        subject.epoch = sr_read_u32(reader);
        enum sr_subject_state state = sr_subjects_find(sr_store_subjects(store), &subject, key);
        /* A subject is NEW if the table has no key for it, but can still derive the key of that
         * epoch. Values can be decrypted with such a key, so it is not an erased one. */
        has_all = (state == SR_SUBJECT_KNOWN || state == SR_SUBJECT_NEW) &&
                  !sr_subjects_info(sr_store_subjects(store), subject.id).is_hidden;
        /* Each step depends on the previous result, so losing any one key makes the joint key
         * underivable. */
        sr_subject_derive(ret_key, SR_DERIVE_RESULT, (struct sr_bytes){key, sizeof(key)}, ret_key);
    }
    return has_all;
}

/* Returns the cipher for the one result that has @salt. Wipes @key. */
static struct sr_aead *aead_of(uint8_t key[SR_KEY_BYTES], const uint8_t salt[SR_SALT_BYTES])
{
    sr_subject_derive(key, SR_DERIVE_RESULT, (struct sr_bytes){salt, SR_SALT_BYTES}, key);
    struct sr_aead *aead = sr_aead_new(key);
    sr_secret_wipe(key, SR_KEY_BYTES);
    return aead;
}

static int encrypt_result(struct sr_store *store, struct sr_bytes result,
                          const struct sr_buf *subjects, struct sr_buf *out, struct sr_err *err)
{
    uint8_t key[SR_KEY_BYTES];
    uint8_t salt[SR_SALT_BYTES];
    struct sr_subject subject;
    SR_TRY(sr_sha256(result, salt, err));
    /* No protobuf message starts with a zero byte, so this marks the result as encrypted. */
    sr_buf_append_u8(out, 0);
    /* The count fits, because the result has at most 64 KiB, and each record takes several
     * bytes. */
    sr_buf_append_u16(out, (uint16_t)(subjects->size / sizeof(subject)));
    for (size_t at = 0; at < subjects->size; at += sizeof(subject)) {
        memcpy(&subject, subjects->data + at, sizeof(subject));
        sr_buf_append(out, subject.id, sizeof(subject.id));
        sr_buf_append_u32(out, subject.epoch);
    }
    /* The list is read back, so that encryption and decryption derive the key with the same
     * code. */
    struct sr_reader reader = sr_reader_of(out->data, out->size);
    sr_check(join_keys(store, &reader, key)); /* these keys have just decrypted the values */
    /* The salt is stored unencrypted. A plain hash would confirm a guess of the result after the
     * erasure. */
    sr_subject_derive(key, SR_DERIVE_SALT, (struct sr_bytes){salt, sizeof(salt)}, salt);
    sr_buf_append(out, salt, sizeof(salt));
    SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = aead_of(key, salt);
    /* No associated data is needed. The key depends on the listed subjects and on the salt, so
     * changing either makes the decryption fail. */
    return sr_aead_encrypt(aead, SR_DOMAIN_SUBJECT_RESULT, 0, NULL, 0, result.data, result.size,
                           sr_buf_extend(out, result.size + SR_AEAD_TAG_BYTES), err);
}

int sr_subject_result_store(struct sr_store *store, const struct sr_request_name *name,
                            uint64_t digest, const struct sr_outcome *outcome, bool without_body,
                            const struct sr_buf *subjects, struct sr_err *err)
{
    struct sr_bytes result = {outcome->body.data, outcome->body.size};
    /* sr_requests_add does not store a body that is too large, so that needs no encryption. It also
     * drops a body that only the encryption takes beyond the limit. */
    if (subjects->size == 0 || result.size == 0 ||
        result.size > (size_t)SR_DEDUP_RESULT_BYTES_MAX) {
        sr_requests_add(store, name, digest, outcome, without_body);
        return SR_OK;
    }
    /* This is a copy, because the waiting client still gets @outcome as plaintext. */
    struct sr_outcome encrypted = {.error = outcome->error,
                                   .revision = outcome->revision,
                                   .wrote_nothing = outcome->wrote_nothing};
    int status = encrypt_result(store, result, subjects, &encrypted.body, err);
    if (status == SR_OK) {
        sr_requests_add(store, name, digest, &encrypted, without_body);
    }
    sr_buf_close(&encrypted.body);
    return status;
}

int sr_subject_result_decrypt(struct sr_store *store, struct sr_outcome *outcome,
                              struct sr_err *err)
{
    struct sr_buf *body = &outcome->body;
    if (body->size == 0 || body->data[0] != 0) {
        return SR_OK;
    }
    struct sr_reader reader = sr_reader_of(body->data, body->size);
    uint8_t key[SR_KEY_BYTES];
    /* Here SR_CORRUPT stands for any result that cannot be read, usually because a key is gone. */
    int status = SR_CORRUPT;
    if (join_keys(store, &reader, key) &&
        sr_reader_left(&reader) >= SR_SALT_BYTES + SR_AEAD_TAG_BYTES) {
        SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = aead_of(key, body->data + reader.offset);
        sr_buf_consume(body, reader.offset + SR_SALT_BYTES);
        body->size -= SR_AEAD_TAG_BYTES;
        status = sr_aead_decrypt(aead, SR_DOMAIN_SUBJECT_RESULT, 0, NULL, 0, body->data, body->size,
                                 body->data, err);
    }
    sr_secret_wipe(key, sizeof(key));
    if (status != SR_CORRUPT) {
        return status;
    }
    /* The store is healthy, and the write must not run again. The client only loses the
     * response. */
    sr_buf_close(body);
    outcome->error = SR_API_RESULT_NOT_STORED;
    return SR_OK;
}
