/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines how blobs are stored (decision 0175). Each blob has its own key, which is stored only in
 * the values of its records, after the descriptor. The rest is under internal keys, in which the
 * blob's ID and the numbers are hexadecimal:
 *
 *    u ID                the upload: its TTL, or 0 once it is aborted, and sr_view_erased_epoch,
 *                        as two u32. Each new chunk rewrites it, so its version counts them
 *    b ID a REVISION SUB a reference: the key of the record that was put at this position
 *    b ID c NUMBER       a chunk: nonce, AES-256-GCM of the data or of a smaller zstd frame, tag
 *    b ID s GROUP        the summaries of a group of chunks, with zeros for a missing one
 *
 * A summary is a chunk's SHA-256 and size, encrypted likewise. Equal data gives an equal summary,
 * so apply recognizes a repeated write without the key. Thread-safe.
 */
#ifndef SR_STORAGE_STATE_BLOB_FORMAT_H
#define SR_STORAGE_STATE_BLOB_FORMAT_H

#include "proto/blob.h"
#include "storage/encryption/evp.h"
#include "storage/mvcc/compression.h"
#include "storage/mvcc/mvcc.h"

#define SR_BLOB_UPLOADS       SR_INTERNAL_PREFIX "u"
#define SR_BLOB_PARTS         SR_INTERNAL_PREFIX "b"
#define SR_BLOB_ID_BYTES      16
#define SR_BLOB_SUMMARY_BYTES ((size_t)SR_GCM_NONCE_BYTES + SR_DIGEST_BYTES + 4 + SR_GCM_TAG_BYTES)
#define SR_BLOB_GROUP_CHUNKS  128
/* Of a record's stored value, and of what follows its descriptor. */
#define SR_BLOB_VALUE_BYTES_MAX 192
#define SR_BLOB_TRAILER_BYTES   (SR_GCM_KEY_BYTES + SR_DIGEST_BYTES + 8)

/* Contains a secret: declare it with SR_AUTO(sr_blob_wipe). */
struct sr_blob {
    uint8_t key[SR_GCM_KEY_BYTES];
    uint8_t id[SR_BLOB_ID_BYTES]; /* the start of the key's SHA-256 */
    uint8_t digest[SR_DIGEST_BYTES];
    uint64_t size;
};
void sr_blob_wipe(struct sr_blob *blob);

/* Sets the key and ID for the secret @upload. Another @user or @key gets another blob. */
void sr_blob_of_upload(struct sr_bytes upload, const char *user, struct sr_bytes key,
                       struct sr_blob *ret);
/* Writes the stored value of a record of @blob, and returns its size. */
size_t sr_blob_pack(const struct sr_blob *blob, uint8_t out[SR_BLOB_VALUE_BYTES_MAX]);
/* False: @value is not such a value. */
bool sr_blob_unpack(struct sr_bytes value, struct sr_blob *ret);

/* ---- Internal keys ---- */

enum sr_blob_part {
    SR_BLOB_REFERENCE = 'a',
    SR_BLOB_CHUNK = 'c',
    SR_BLOB_SUMMARIES = 's',
    SR_BLOB_UPLOAD = 'u'
};

struct sr_blob_name {
    uint8_t id[SR_BLOB_ID_BYTES];
    enum sr_blob_part part;
    uint64_t number; /* or the revision, or the group */
    char text[80];   /* the key, NUL-terminated */
};

struct sr_blob_name sr_blob_name(const uint8_t id[SR_BLOB_ID_BYTES], enum sr_blob_part part,
                                 uint64_t number, uint32_t sub);
/* False: @key is not one of these. */
bool sr_blob_name_parse(struct sr_bytes key, struct sr_blob_name *ret);

/* ---- Chunks ---- */

/* Appends the chunk for @data to @out. @compressor may be NULL. */
void sr_blob_encrypt_chunk(const struct sr_blob *blob, uint32_t number, struct sr_bytes data,
                           struct sr_compressor *compressor, struct sr_buf *out,
                           uint8_t ret_summary[SR_BLOB_SUMMARY_BYTES]);
/* Replaces @chunk with its data. SR_KEY: it is not authentic. */
int sr_blob_decrypt_chunk(const struct sr_blob *blob, uint32_t number, struct sr_buf *chunk,
                          struct sr_err *err);
/* Sets blob->digest from the @summaries of all chunks. False: they do not match blob->size. */
bool sr_blob_set_digest(struct sr_blob *blob, struct sr_bytes summaries);

static inline uint64_t sr_blob_chunk_count(const struct sr_blob *blob)
{
    return blob->size / SR_BLOB_CHUNK_BYTES + (blob->size % SR_BLOB_CHUNK_BYTES != 0);
}

#endif
