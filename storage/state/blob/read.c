/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds a blob through its record, and decrypts its chunks. A blob is a large value whose chunks
 * are stored under internal keys, and encrypted with a key that only its record has (format.h).
 *
 * The record therefore decides whether the blob can be read. It may belong to a subject, a person
 * whose values are encrypted once more. Erasing the subject makes the record unreadable, and the
 * blob then counts as missing, although its chunks are still stored.
 */
#include "storage/state/blob/read.h"

#include "proto/rejection.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"

/* A missing part is no error, because the chunks of an upload arrive one by one. The caller
 * recognizes it by the zeroed version, and @value is unchanged. */
int sr_blob_get_part(struct sr_view *view, struct sr_blob_name name, int64_t revision,
                     struct sr_version *ret_version, struct sr_buf *value, struct sr_err *err)
{
    struct sr_bytes key = sr_bytes_of(name.text);
    /* Only this lookup finds internal keys. It also finds deleted ones, which count as missing. */
    int status = sr_view_get_any(view, key, revision, ret_version, err);
    if (status == SR_NOT_FOUND || (status == SR_OK && ret_version->tombstone)) {
        *ret_version = (struct sr_version){0};
        return SR_OK;
    }
    SR_TRY(status);
    return value != NULL ? sr_view_value(view, key, ret_version, value, err) : SR_OK;
}

/* SR_INVALID means that @version is no blob. It does not set @err, because that is a normal result
 * for some callers. */
int sr_blob_of_version(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                       struct sr_blob *ret, struct sr_err *err)
{
    /* In a blob's record, plain_size is the size of its short descriptor. Most other values are
     * thus excluded without being read. A small compressed value passes this test, but its zstd
     * frame does not begin like a descriptor. */
    if (version->plain_size == 0 || version->plain_size > SR_BLOB_VALUE_BYTES_MAX) {
        return SR_INVALID;
    }
    /* Unlike the value of an upload, this one contains the blob's key, so it is wiped. */
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    SR_TRY(sr_view_value(view, key, version, &value, err));
    if (version->encrypted) {
        SR_TRY(sr_view_decrypt(view, key, &value, err));
    }
    return sr_blob_unpack(sr_buf_bytes(&value), ret) ? SR_OK : SR_INVALID;
}

static int reject_if_missing(int status, enum sr_api_error error, struct sr_err *err)
{
    return status == SR_NOT_FOUND ? sr_reject(err, error) : status;
}

/* A version that has survived compaction can be read at its own revision, so that a compaction does
 * not interrupt the download of an unchanged blob. */
static int find_version(struct sr_view *view, struct sr_bytes key, int64_t revision,
                        struct sr_version *ret, struct sr_err *err)
{
    /* The lookup would return the newest version, which need not be the one that this revision will
     * have. */
    if (revision > sr_view_revision(view)) {
        return sr_reject(err, SR_API_FUTURE_REVISION);
    }
    bool is_compacted = sr_view_lacks_history(view, &(struct sr_interval){.begin = key}, revision);
    /* In compacted history, it is unknown whether the record existed. */
    enum sr_api_error missing = is_compacted ? SR_API_COMPACTED : SR_API_BLOB_NOT_FOUND;
    SR_TRY(reject_if_missing(sr_view_get(view, key, revision, ret, err), missing, err));
    /* This node may still store a version that others have removed, and whose chunks are
     * deleted. */
    SR_TRY(reject_if_missing(sr_view_check_retained(view, key, ret, err), missing, err));
    /* At any other compacted revision, a version in between may have been removed. */
    return is_compacted && ret->mod_revision != revision ? sr_reject(err, SR_API_COMPACTED) : SR_OK;
}

int sr_blob_find(struct sr_view *view, struct sr_bytes key, int64_t *revision, struct sr_blob *ret,
                 struct sr_err *err)
{
    struct sr_version version;
    SR_TRY(
        find_version(view, key, *revision > 0 ? *revision : sr_view_revision(view), &version, err));
    /* The rest of a download names this revision, so that it never mixes two versions. */
    *revision = version.mod_revision;
    /* The old versions of an erased person are still stored. They must count as missing, because
     * NOT_A_BLOB would reveal that the record existed. This reads at most one value, so its work is
     * not counted. */
    int status = sr_view_check_erased(view, key, &version, *revision, &(struct sr_work){0}, err);
    SR_TRY(reject_if_missing(status, SR_API_BLOB_NOT_FOUND, err));
    status = sr_blob_of_version(view, key, &version, ret, err);
    if (status == SR_INVALID) {
        return sr_reject(err, SR_API_NOT_A_BLOB);
    }
    /* Decryption also reports an erased subject key, as SR_NOT_FOUND. */
    return reject_if_missing(status, SR_API_BLOB_NOT_FOUND, err);
}

/* @revision is that of the blob's record. A blob is published only when it has all of its chunks,
 * so they all exist at that revision. */
int sr_blob_read_chunk(struct sr_view *view, const struct sr_blob *blob, int64_t revision,
                       uint32_t number, struct sr_buf *data, struct sr_err *err)
{
    struct sr_version version;
    /* sr_blob_get_part appends, and @data may still have the previous chunk. */
    sr_buf_clear(data);
    SR_TRY(sr_blob_get_part(view, sr_blob_name(blob->id, SR_BLOB_CHUNK, number, 0), revision,
                            &version, data, err));
    /* A missing chunk leaves @data empty, which fails like a corrupt one. */
    return sr_blob_decrypt_chunk(blob, number, data, err);
}
