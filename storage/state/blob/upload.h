/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the state of an upload, which is a blob that no record refers to yet (decision 0255). Each
 * call of an upload may go to another node, and each of those needs the blob's key. But nothing
 * that outlives an erasure may yield that key, and a client can keep whatever it is given. So the
 * key is derived from two random halves:
 *
 *    token, for the client    the blob's ID, one half
 *    secret, in the cluster   the other half, the media type
 *
 * The secret is encrypted like a value of the upload's record before it enters the Raft log, so an
 * erasure makes it unreadable there, in the database, and in backups. Outside a subject it has no
 * such encryption, but is useless without the token, which the cluster never stores.
 *
 *    the upload's value: TTL u32, erased epoch u32, declared size u64, is encrypted u8, secret
 *
 * A function with a view runs on the thread of that view. The others are thread-safe.
 */
#ifndef SR_STORAGE_STATE_BLOB_UPLOAD_H
#define SR_STORAGE_STATE_BLOB_UPLOAD_H

#include "storage/erasure/subject_cipher.h"
#include "storage/state/blob/format.h"

#define SR_UPLOAD_HALF_BYTES (SR_BLOB_UPLOAD_BYTES - SR_BLOB_ID_BYTES)
#define SR_UPLOAD_SECRET_BYTES_MAX                                                                 \
    (SR_UPLOAD_HALF_BYTES + SR_MEDIA_TYPE_BYTES_MAX + SR_SUBJECT_OVERHEAD_BYTES)

/* Declare it with SR_AUTO(sr_upload_wipe). */
struct sr_upload {
    struct sr_version version; /* zeroed if the upload is missing */
    /* In seconds; 0: it is missing or closed. A closed upload keeps its version, and an expired one
     * also its TTL, until the leader deletes it. */
    uint32_t ttl;
    uint32_t erased_epoch; /* sr_view_erased_epoch at its creation */
    uint64_t size;         /* as declared, in bytes; 0: unknown */
    bool is_encrypted;     /* the secret, with a subject key */
    size_t secret_size;
    uint8_t secret[SR_UPLOAD_SECRET_BYTES_MAX];
};
void sr_upload_wipe(struct sr_upload *upload);

/* Gives @blob, whose media type is set, a random key and its ID, for an upload of @user to the
 * record @key. Appends the unencrypted secret to @secret. The caller wipes all three results. */
void sr_upload_begin(struct sr_blob *blob, const char *user, struct sr_bytes key,
                     uint8_t ret_token[SR_BLOB_UPLOAD_BYTES], struct sr_buf *secret);
/* Appends the stored value of @upload to @out. */
void sr_upload_pack(const struct sr_upload *upload, struct sr_buf *out);

/* Gets the upload @id. A missing one is no error. It counts as closed if the subject of its record
 * @key has been erased, or has become a subject, since its creation. An empty @key skips those
 * checks, for garbage collection, which knows only the ID. This reads no clock, so apply can call
 * it. Fails with the error of the view. */
int sr_upload_get(struct sr_view *view, const uint8_t id[SR_BLOB_ID_BYTES], struct sr_bytes key,
                  struct sr_upload *ret, struct sr_err *err);
/* Sets the key, the ID, and the media type of @ret. False: @upload is closed, its subject key is
 * gone, or it was not created with this @token, @user, and @key. */
bool sr_upload_open(struct sr_view *view, const struct sr_upload *upload,
                    const uint8_t token[SR_BLOB_UPLOAD_BYTES], const char *user,
                    struct sr_bytes key, struct sr_blob *ret);
/* Whether the declared size of @upload allows a chunk of @size bytes at @offset. */
bool sr_upload_allows_chunk(const struct sr_upload *upload, uint64_t offset, size_t size);

#endif
