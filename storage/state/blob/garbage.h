/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the internal keys that blobs no longer need: expired uploads, references whose versions
 * compaction has removed, and the chunks of blobs that have neither. Any one thread.
 *
 * A blob is a large value that is stored in chunks, and a reference records one put of it. Deleting
 * its record cannot delete the chunks, because older revisions and copies still need them. So the
 * leader runs this scan in the background, and proposes the deletion of what it finds. The scan
 * itself changes nothing. Its result may be stale, so apply checks again before it deletes data.
 */
#ifndef SR_STORAGE_STATE_BLOB_GARBAGE_H
#define SR_STORAGE_STATE_BLOB_GARBAGE_H

#include "proto/command.pb-c.h"
#include "storage/state/blob/format.h"

/* A scan of the uploads, or of the other keys. Zero it at first, except for is_of_uploads. The two
 * are separate because uploads become garbage with time, and references only through compaction or
 * erasure. A scan holds no view between steps, and needs no cleanup. */
struct sr_blob_scan {
    bool is_of_uploads;
    /* The scan continues after this key. Each step opens a new view, so no cursor can be kept. */
    struct sr_blob_name position;
    /* The last blob that had a needed reference. One ID suffices, because a blob's references sort
     * directly before its chunks. It is kept here because a step can end between the two. */
    uint8_t in_use[SR_BLOB_ID_BYTES];
    /* The garbage that the last step found, at most what one command may delete. `keys` has the
     * form that the command needs, and points into `names`. The next step overwrites both. */
    size_t count;
    ProtobufCBinaryData keys[SR_BLOB_GARBAGE_KEYS_MAX];
    struct sr_blob_name names[SR_BLOB_GARBAGE_KEYS_MAX];
};

/* Examines a bounded number of keys, so that a large store does not block the caller's thread.
 * @now_ms must be from sr_commit_clock, because it is compared with the commit times of uploads.
 * SR_AGAIN: there are more keys. SR_OK: the next step starts a new pass. Any other error is that of
 * a view, and the scan can continue after it, though it may skip the key that failed. Every status
 * can come with garbage. Garbage that is skipped, or that the caller fails to delete, is found
 * again by the next pass. */
int sr_blob_scan_step(struct sr_blob_scan *scan, struct sr_store *store, uint64_t now_ms,
                      struct sr_err *err);

#endif
