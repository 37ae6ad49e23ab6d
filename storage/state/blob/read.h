/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads blobs and their internal keys, on the thread of a view.
 */
#ifndef SR_STORAGE_STATE_BLOB_READ_H
#define SR_STORAGE_STATE_BLOB_READ_H

#include "storage/state/blob/format.h"

/* Gets the version of @name at @revision, which is zeroed if the key does not exist, and appends
 * its value to @value unless that is NULL. */
int sr_blob_get_part(struct sr_view *view, struct sr_blob_name name, int64_t revision,
                     struct sr_version *ret_version, struct sr_buf *value, struct sr_err *err);
/* Gets the newest version of the upload @id, and its TTL in seconds, which is 0 unless it is open.
 * An erasure of its @key ends it; an empty @key skips that check. */
int sr_blob_get_upload(struct sr_view *view, const uint8_t id[SR_BLOB_ID_BYTES],
                       struct sr_bytes key, struct sr_version *ret_version, uint32_t *ret_ttl,
                       struct sr_err *err);

/* Gets the blob in @version of @key. Without @err: SR_INVALID if that is no blob, SR_NOT_FOUND if
 * it was erased. SR_KEY. */
int sr_blob_of_version(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                       struct sr_blob *ret, struct sr_err *err);
/* Finds the blob that @key had at *@revision (0: the newest), and sets that to its mod revision.
 * SR_INVALID: see *ret_error. SR_KEY. */
int sr_blob_find(struct sr_view *view, struct sr_bytes key, int64_t *revision, struct sr_blob *ret,
                 enum sr_api_error *ret_error, struct sr_err *err);
/* Replaces @data with chunk @number of a blob that @view has found at @revision. SR_KEY. */
int sr_blob_read_chunk(struct sr_view *view, const struct sr_blob *blob, int64_t revision,
                       uint32_t number, struct sr_buf *data, struct sr_err *err);

#endif
