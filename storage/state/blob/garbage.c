/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the garbage of blobs, which are large values that are stored in chunks under internal keys.
 * Deleting a blob's record cannot delete its chunks, because older revisions and copies still need
 * them. Instead, each put of a blob writes a reference, which names the record and the revision. A
 * reference is garbage once compaction has removed that version. The chunks are garbage once the
 * blob has neither a reference nor an upload.
 *
 * The scan decides from the versions that this node still stores. What one node has removed can be
 * read on none, so no rule of retention is repeated here. The scan changes nothing: the leader
 * proposes the keys that it finds, and apply checks again that their blob is unused before it
 * deletes data.
 */
#include "storage/state/blob/garbage.h"

#include "proto/message.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/blob/read.h"
#include "storage/state/blob/upload.h"

/* About how many keys one step examines, which bounds how long it blocks its thread. */
#define STEP_WORK 2048

/* Sets *@ret to whether a stored version still has the blob of the reference @name. A put with
 * ignore_value keeps the blob without a new reference, so this one covers those versions too. They
 * are consecutive, so if any is left, the oldest version from the reference's revision on is
 * one. */
static int needs_reference(struct sr_view *view, const struct sr_blob_name *name,
                           struct sr_work *work, bool *ret, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf key = {0};
    SR_AUTO(sr_blob_wipe) struct sr_blob blob = {0};
    struct sr_version version;
    SR_TRY(sr_blob_get_part(view, *name, INT64_MAX, &version, &key, err));
    /* A purged value must not be read, because it may be removed at any time. */
    int64_t from = (int64_t)name->number;
    SR_TRY(sr_view_purge_bound(view, sr_buf_bytes(&key), &from, err));
    SR_TRY(sr_view_get_oldest(view, sr_buf_bytes(&key), from, work, &version, err));
    int status = sr_blob_of_version(view, sr_buf_bytes(&key), &version, &blob, err);
    /* A record that cannot be decrypted (SR_KEY) may have this blob, and a deletion is final. One
     * that is erased (SR_NOT_FOUND) or is no blob (SR_INVALID) does not need it. */
    *ret = status == SR_KEY || (status == SR_OK && memcmp(blob.id, name->id, sizeof(blob.id)) == 0);
    return status == SR_KEY || status == SR_INVALID || status == SR_NOT_FOUND ? SR_OK : status;
}

/* Examines the key at the position. Moves that past a blob whose chunks are needed. A blob's keys
 * sort as references, chunks, summaries, and owner, so `in_use` is known when its first chunk is
 * reached. */
static int examine(struct sr_blob_scan *scan, struct sr_view *view, uint64_t now_ms,
                   struct sr_work *work, struct sr_err *err)
{
    const struct sr_blob_name name = scan->position;
    SR_AUTO(sr_upload_wipe) struct sr_upload upload = {0};
    bool is_needed = false;
    /* The key of the upload's record is not stored, so an erasure is not detected here. An upload
     * that an erasure has closed is collected when its TTL expires. */
    SR_TRY(sr_upload_get(view, name.id, (struct sr_bytes){0}, &upload, err));
    if (name.part == SR_BLOB_UPLOAD) {
        /* An aborted upload has the TTL 0. Each chunk rewrites the upload, so the TTL counts from
         * the last one. */
        is_needed = upload.ttl > 0 && now_ms < upload.version.time_ms + (uint64_t)upload.ttl * 1000;
    } else if (name.part == SR_BLOB_REFERENCE) {
        SR_TRY(needs_reference(view, &name, work, &is_needed, err));
    } else if (upload.version.mod_revision != 0 ||
               memcmp(scan->in_use, name.id, sizeof(name.id)) == 0) {
        /* This is the last name that the blob can have. Even an expired upload keeps its chunks,
         * because it can be published until its key is deleted. */
        scan->position = sr_blob_name(name.id, SR_BLOB_OWNER, UINT64_MAX, 0);
        return SR_OK;
    }
    if (is_needed) {
        memcpy(scan->in_use, name.id, sizeof(name.id));
    } else {
        scan->names[scan->count] = name;
        scan->keys[scan->count] = sr_binary_from(sr_bytes_of(scan->names[scan->count].text));
        scan->count++;
    }
    return SR_OK;
}

/* Moves the position to the next live key. Errors as for sr_scan_step. Uploads have their own scan
 * because they expire with time, so the leader checks them at every tick. It scans the other keys
 * less often, mainly after a compaction or the deletion of an upload. */
static int advance(struct sr_blob_scan *scan, struct sr_view *view, struct sr_work *work,
                   struct sr_err *err)
{
    /* A tilde sorts after all hexadecimal digits, with which a blob's ID begins. */
    const struct sr_interval uploads = {sr_bytes_of(SR_BLOB_UPLOADS),
                                        sr_bytes_of(SR_BLOB_UPLOADS "~")};
    const struct sr_interval parts = {sr_bytes_of(SR_BLOB_PARTS), sr_bytes_of(SR_BLOB_PARTS "~")};
    struct sr_bytes key = sr_bytes_of(scan->position.text);
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *keys = NULL;
    /* Each call opens a new scan, because examine may have moved the position past a blob. */
    SR_TRY(
        sr_scan_open(view, scan->is_of_uploads ? &uploads : &parts, INT64_MAX, &key, &keys, err));
    sr_scan_include_internal(keys);
    for (;;) {
        int status = sr_scan_step(keys, work, &key, &(struct sr_version){0}, err);
        /* The position is saved even if the work ran out on a deleted key. Otherwise, the scan
         * would never get past a long run of those. */
        if (sr_blob_name_parse(sr_scan_position(keys), &scan->position) || status != SR_OK) {
            return status;
        }
    }
}

int sr_blob_scan_step(struct sr_blob_scan *scan, struct sr_store *store, uint64_t now_ms,
                      struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_work work = {.left = STEP_WORK};
    scan->count = 0;
    SR_TRY(sr_view_open(store, &view, err));
    /* The result of a step must fit in one command. */
    while (scan->count < SR_BLOB_GARBAGE_KEYS_MAX) {
        int status = advance(scan, view, &work, err);
        /* The pass is complete. The next one must not assume that the last blob is still in use. */
        if (status == SR_NOT_FOUND) {
            scan->position = (struct sr_blob_name){0};
            memset(scan->in_use, 0, sizeof(scan->in_use));
            return SR_OK;
        }
        SR_TRY(status);
        SR_TRY(examine(scan, view, now_ms, &work, err));
    }
    return SR_AGAIN;
}
