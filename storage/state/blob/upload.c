/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives the key of a blob from the token and the secret of its upload, and encodes the upload's
 * value. upload.h explains both.
 */
#include "storage/state/blob/upload.h"

#include <string.h>

#include "base/check.h"
#include "base/secret.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/hkdf.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/blob/read.h"

void sr_upload_wipe(struct sr_upload *upload)
{
    sr_secret_wipe(upload, sizeof(*upload));
}

/* Another user or record gets another key, and so another ID than the token's. A caller who had
 * learned a token could otherwise write to another user's upload, or publish it as another record.
 */
static void derive_key(const uint8_t *token, const uint8_t *secret, const char *user,
                       struct sr_bytes key, struct sr_blob *ret)
{
    uint8_t halves[2 * SR_UPLOAD_HALF_BYTES];
    SR_AUTO_WIPE(halves);
    memcpy(halves, token + SR_BLOB_ID_BYTES, SR_UPLOAD_HALF_BYTES);
    memcpy(halves + SR_UPLOAD_HALF_BYTES, secret, SR_UPLOAD_HALF_BYTES);
    /* Hashes have a fixed size, so no two pairs of a user and a key give the same bytes. */
    uint8_t names[2 * SR_DIGEST_BYTES];
    sr_check(sr_digest_of(sr_bytes_of(user), names) && sr_digest_of(key, names + SR_DIGEST_BYTES));
    sr_check(sr_hkdf((struct sr_bytes){halves, sizeof(halves)},
                     (struct sr_bytes){names, sizeof(names)}, sr_bytes_of("strongroom blob key"),
                     ret->key, NULL) == SR_OK);
    sr_blob_set_id(ret);
}

void sr_upload_begin(struct sr_blob *blob, const char *user, struct sr_bytes key,
                     uint8_t ret_token[SR_BLOB_UPLOAD_BYTES], struct sr_buf *secret)
{
    /* A buffer that grew later would leave a copy of the half in freed memory. */
    sr_buf_reserve(secret, SR_UPLOAD_SECRET_BYTES_MAX);
    uint8_t *half = sr_buf_extend(secret, SR_UPLOAD_HALF_BYTES);
    sr_random_bytes(half, SR_UPLOAD_HALF_BYTES);
    sr_random_bytes(ret_token + SR_BLOB_ID_BYTES, SR_UPLOAD_HALF_BYTES);
    derive_key(ret_token, half, user, key, blob);
    memcpy(ret_token, blob->id, SR_BLOB_ID_BYTES);
    /* A parameter of the media type can be a file name, which can identify the person. */
    sr_buf_append_text(secret, blob->media_type);
}

void sr_upload_pack(const struct sr_upload *upload, struct sr_buf *out)
{
    sr_buf_append_u32(out, upload->ttl);
    sr_buf_append_u32(out, upload->erased_epoch);
    sr_buf_append_u64(out, upload->size);
    sr_buf_append_u8(out, upload->is_encrypted);
    sr_buf_append(out, upload->secret, upload->secret_size);
}

/* After an erasure, the upload would publish the person's data again. And if a pattern has made a
 * subject of @key since, the secret is in the log without a subject key, which an erasure of the
 * published blob would need. */
static bool has_same_subject(struct sr_view *view, const struct sr_upload *upload,
                             struct sr_bytes key)
{
    return sr_view_erased_epoch(view, key) <= upload->erased_epoch &&
           upload->is_encrypted == (sr_view_subject(view, key).size > 0);
}

int sr_upload_get(struct sr_view *view, const uint8_t id[SR_BLOB_ID_BYTES], struct sr_bytes key,
                  struct sr_upload *ret, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    *ret = (struct sr_upload){0};
    SR_TRY(sr_blob_get_part(view, sr_blob_name(id, SR_BLOB_UPLOAD, 0, 0), INT64_MAX, &ret->version,
                            &value, err));
    struct sr_reader reader = sr_reader_of(value.data, value.size);
    uint32_t ttl = sr_read_u32(&reader);
    ret->erased_epoch = sr_read_u32(&reader);
    ret->size = sr_read_u64(&reader);
    ret->is_encrypted = sr_read_u8(&reader) != 0;
    size_t size = sr_reader_left(&reader);
    size_t overhead = ret->is_encrypted ? SR_SUBJECT_OVERHEAD_BYTES : 0;
    /* A missing upload has an empty value, and keeps the TTL 0 like an aborted one. */
    if (reader.failed || size < SR_UPLOAD_HALF_BYTES + overhead || size > sizeof(ret->secret)) {
        return SR_OK;
    }
    memcpy(ret->secret, value.data + reader.offset, size);
    ret->secret_size = size;
    ret->ttl = key.size == 0 || has_same_subject(view, ret, key) ? ttl : 0;
    return SR_OK;
}

bool sr_upload_open(struct sr_view *view, const struct sr_upload *upload,
                    const uint8_t token[SR_BLOB_UPLOAD_BYTES], const char *user,
                    struct sr_bytes key, struct sr_blob *ret)
{
    if (upload->ttl == 0) {
        return false;
    }
    uint8_t plain[SR_UPLOAD_SECRET_BYTES_MAX];
    SR_AUTO_WIPE(plain);
    struct sr_bytes secret = {upload->secret, upload->secret_size};
    if (upload->is_encrypted) {
        /* sr_view_decrypt would count a client's wrong key as a corrupt value, and raise an alert.
         */
        if (sr_subject_decrypt(sr_view_cipher(view), key, secret, plain, NULL) != SR_OK) {
            return false;
        }
        secret = (struct sr_bytes){plain, secret.size - SR_SUBJECT_OVERHEAD_BYTES};
    }
    derive_key(token, secret.data, user, key, ret);
    return memcmp(ret->id, token, SR_BLOB_ID_BYTES) == 0 &&
           sr_blob_set_media_type(ret, (struct sr_bytes){secret.data + SR_UPLOAD_HALF_BYTES,
                                                         secret.size - SR_UPLOAD_HALF_BYTES});
}

bool sr_upload_allows_chunk(const struct sr_upload *upload, uint64_t offset, size_t size)
{
    uint64_t end = offset + size;
    return upload->size == 0 || end == upload->size ||
           (end < upload->size && size == SR_BLOB_CHUNK_BYTES);
}
