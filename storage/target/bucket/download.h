/* SPDX-License-Identifier: Apache-2.0
 *
 * Downloads an object from a bucket. Internal to storage/target.
 */
#ifndef SR_STORAGE_TARGET_BUCKET_DOWNLOAD_H
#define SR_STORAGE_TARGET_BUCKET_DOWNLOAD_H

#include "storage/target/bucket/bucket.h"

struct sr_download_source {
    char *address;              /* from sr_alloc; the download frees it */
    const char *version_header; /* the response header that changes with the content */
    /* The error code that proves the object's absence. NULL: the service has none, so the caller
     * must verify SR_NOT_FOUND. */
    const char *absent_code;
};

/* Implements sr_target_get. */
int sr_download(struct sr_bucket *bucket, const struct sr_download_source *source, uint64_t offset,
                uint64_t size, sr_target_data_cb on_data, void *arg, struct sr_err *err);

#endif
