/* SPDX-License-Identifier: Apache-2.0
 *
 * Splits an upload into parts, and sends several at a time. Internal to storage/target.
 *
 * A part is sent only when more data follows it. So if no part has been sent at the end, the kind
 * of target can store the object with a single request.
 */
#ifndef SR_STORAGE_TARGET_BUCKET_PARTS_H
#define SR_STORAGE_TARGET_BUCKET_PARTS_H

#include "storage/target/bucket/request.h"

struct sr_part {
    bool used;       /* being filled or uploaded */
    unsigned number; /* from 1 */
    uint8_t *data;   /* part_bytes, kept for the next one */
    size_t size;
    struct sr_bucket_request request;
};

/* The first member of a kind's put. */
struct sr_parts {
    struct sr_target_put base;
    /* Sets the address of part->request, and its prepare if needed. It may run other requests. */
    int (*address_part)(struct sr_parts *parts, struct sr_part *part, struct sr_err *err);
    /* Reads the successful response to @part. May be NULL. */
    int (*on_stored)(struct sr_parts *parts, struct sr_part *part, struct sr_err *err);
    struct sr_bucket *bucket;
    unsigned sent_count; /* parts that are stored, or on their way */

    /* ---- Private ---- */
    size_t part_bytes;
    struct sr_part slots[SR_TARGET_UPLOAD_CONCURRENCY_MAX + 1];
    unsigned slot_count; /* upload_concurrency, plus one being filled */
    struct sr_part *filling;
};

/* Initializes the zeroed @parts, except for the callbacks. */
void sr_parts_init(struct sr_parts *parts, struct sr_bucket *bucket,
                   const struct sr_target_put_options *options);
/* The operation put_write. Blocks while all parts are in use. */
int sr_parts_write(struct sr_target_put *base, const void *data, size_t size, struct sr_err *err);
/* Returns the data that has not been sent. If sent_count is 0, that is the whole object. */
struct sr_bytes sr_parts_unsent(const struct sr_parts *parts);
/* Sends the last part, and waits until all are stored. sent_count must not be 0. */
int sr_parts_flush(struct sr_parts *parts, struct sr_err *err);
/* Stops all requests, and frees the buffers. */
void sr_parts_close(struct sr_parts *parts);

#endif
