/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads blobs, which are large values that are stored in chunks under internal keys (format.h).
 * Only a blob's record has the key that decrypts them. So a download first calls sr_blob_find, and
 * then reads chunks in the same view, in which they cannot have been collected as garbage.
 *
 * Call these functions on the thread of the view. They check no permissions, and each can also fail
 * as the view does. A struct sr_blob that they fill contains the key, so the caller wipes it.
 */
#ifndef SR_STORAGE_STATE_BLOB_READ_H
#define SR_STORAGE_STATE_BLOB_READ_H

#include "storage/state/blob/format.h"

/* Gets the version of @name at @revision, which is zeroed if the key does not exist, and appends
 * its value to @value unless that is NULL. A missing part is normal during an upload, so that is
 * SR_OK with a mod_revision of 0. Appending lets a caller collect the summaries of all chunks in
 * one buffer. The value is as stored, so a chunk is still encrypted. */
int sr_blob_get_part(struct sr_view *view, struct sr_blob_name name, int64_t revision,
                     struct sr_version *ret_version, struct sr_buf *value, struct sr_err *err);

/* Gets the blob in @version of @key. Returns SR_INVALID if that is no blob, and SR_NOT_FOUND if it
 * was erased, both without @err. SR_KEY: the record cannot be decrypted. This is for garbage
 * collection and for copies, which have already found a version. The first two results are normal
 * for them, whereas after SR_KEY the record may still need its chunks. */
int sr_blob_of_version(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                       struct sr_blob *ret, struct sr_err *err);
/* Finds the blob that @key had at *@revision (0: the newest), and sets that to its mod revision.
 * Rejects the read with FUTURE_REVISION, COMPACTED, BLOB_NOT_FOUND, or NOT_A_BLOB. Fails with
 * SR_KEY if the record cannot be decrypted.
 *
 * Pass that mod revision for the rest of a download, so that it never mixes two versions. It stays
 * readable after a compaction, for as long as the version itself is kept. */
int sr_blob_find(struct sr_view *view, struct sr_bytes key, int64_t *revision, struct sr_blob *ret,
                 struct sr_err *err);
/* Replaces @data with the plain chunk @number of a blob that @view has found at @revision. Chunks
 * are numbered from 0, and @number must be below sr_blob_chunk_count. SR_KEY: the chunk is missing,
 * is not authentic, or cannot be decompressed. After an error, @data may hold unauthenticated
 * bytes, which must not be used. */
int sr_blob_read_chunk(struct sr_view *view, const struct sr_blob *blob, int64_t revision,
                       uint32_t number, struct sr_buf *data, struct sr_err *err);

#endif
