/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the internal keys that blobs no longer need: expired uploads, references whose versions
 * compaction has removed, and the chunks of blobs that have neither. Any one thread.
 */
#ifndef SR_STORAGE_STATE_BLOB_GARBAGE_H
#define SR_STORAGE_STATE_BLOB_GARBAGE_H

#include "proto/command.pb-c.h"
#include "storage/state/blob/format.h"

/* A scan of the uploads, or of the other keys. Zero it at first, except for is_of_uploads. */
struct sr_blob_scan {
    bool is_of_uploads;
    struct sr_blob_name position;     /* it continues after this key */
    uint8_t in_use[SR_BLOB_ID_BYTES]; /* the last blob that had a needed reference */
    /* The garbage that the last step found. */
    size_t count;
    ProtobufCBinaryData keys[SR_BLOB_GARBAGE_KEYS_MAX];
    struct sr_blob_name names[SR_BLOB_GARBAGE_KEYS_MAX];
};

/* Examines a bounded number of keys. @now_ms is from sr_commit_clock, as are the times of chunks.
 * SR_AGAIN: there are more. After SR_OK, the next step starts a new pass. Or the error of a view.
 */
int sr_blob_scan_step(struct sr_blob_scan *scan, struct sr_store *store, uint64_t now_ms,
                      struct sr_err *err);

#endif
