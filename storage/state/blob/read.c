/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds a blob through its record, and decrypts its chunks.
 */
#include "storage/state/blob/read.h"

#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"

int sr_blob_get_part(struct sr_view *view, struct sr_blob_name name, int64_t revision,
                     struct sr_version *ret_version, struct sr_buf *value, struct sr_err *err)
{
    struct sr_bytes key = sr_bytes_of(name.text);
    int status = sr_view_get_any(view, key, revision, ret_version, err);
    if (status == SR_NOT_FOUND || (status == SR_OK && ret_version->tombstone)) {
        *ret_version = (struct sr_version){0};
        return SR_OK;
    }
    SR_TRY(status);
    return value != NULL ? sr_view_value(view, key, ret_version, value, err) : SR_OK;
}

int sr_blob_get_upload(struct sr_view *view, const uint8_t id[SR_BLOB_ID_BYTES],
                       struct sr_bytes key, struct sr_version *ret_version, uint32_t *ret_ttl,
                       struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    SR_TRY(sr_blob_get_part(view, sr_blob_name(id, SR_BLOB_UPLOAD, 0, 0), INT64_MAX, ret_version,
                            &value, err));
    bool is_open = value.size == 8 && sr_view_erased_epoch(view, key) <= sr_get_u32(value.data + 4);
    *ret_ttl = is_open ? sr_get_u32(value.data) : 0;
    return SR_OK;
}

int sr_blob_of_version(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                       struct sr_blob *ret, struct sr_err *err)
{
    if (version->plain_size == 0 || version->plain_size > SR_BLOB_VALUE_BYTES_MAX) {
        return SR_INVALID;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    SR_TRY(sr_view_value(view, key, version, &value, err));
    if (version->encrypted) {
        SR_TRY(sr_view_decrypt(view, key, &value, err));
    }
    return sr_blob_unpack(sr_buf_bytes(&value), ret) ? SR_OK : SR_INVALID;
}

/* A version that has survived compaction can be read at its own revision, so that a compaction does
 * not interrupt the download of an unchanged blob. */
static int find_version(struct sr_view *view, struct sr_bytes key, int64_t revision,
                        struct sr_version *ret, enum sr_api_error *ret_error, struct sr_err *err)
{
    if (revision > sr_view_revision(view)) {
        *ret_error = SR_API_FUTURE_REVISION;
        return SR_INVALID;
    }
    bool is_compacted = sr_view_lacks_history(view, &(struct sr_interval){.begin = key}, revision);
    *ret_error = is_compacted ? SR_API_COMPACTED : SR_API_BLOB_NOT_FOUND;
    SR_TRY(sr_view_get(view, key, revision, ret, err));
    SR_TRY(sr_view_check_retained(view, key, ret, err));
    return !is_compacted || ret->mod_revision == revision ? SR_OK : SR_INVALID;
}

int sr_blob_find(struct sr_view *view, struct sr_bytes key, int64_t *revision, struct sr_blob *ret,
                 enum sr_api_error *ret_error, struct sr_err *err)
{
    struct sr_version version;
    int status = find_version(view, key, *revision > 0 ? *revision : sr_view_revision(view),
                              &version, ret_error, err);
    SR_TRY(status == SR_NOT_FOUND ? SR_INVALID : status);
    *revision = version.mod_revision;
    *ret_error = SR_API_BLOB_NOT_FOUND;
    status = sr_view_check_erased(view, key, &version, *revision, &(struct sr_work){0}, err);
    SR_TRY(status == SR_NOT_FOUND ? SR_INVALID : status);
    status = sr_blob_of_version(view, key, &version, ret, err);
    *ret_error = status == SR_INVALID     ? SR_API_NOT_A_BLOB
                 : status == SR_NOT_FOUND ? SR_API_BLOB_NOT_FOUND
                                          : SR_API_NONE;
    return status == SR_NOT_FOUND ? SR_INVALID : status;
}

int sr_blob_read_chunk(struct sr_view *view, const struct sr_blob *blob, int64_t revision,
                       uint32_t number, struct sr_buf *data, struct sr_err *err)
{
    struct sr_version version;
    sr_buf_clear(data);
    SR_TRY(sr_blob_get_part(view, sr_blob_name(blob->id, SR_BLOB_CHUNK, number, 0), revision,
                            &version, data, err));
    return sr_blob_decrypt_chunk(blob, number, data, err);
}
