/* SPDX-License-Identifier: Apache-2.0
 *
 * An open put to S3. Only s3_put.c and s3_parts.c use it.
 *
 *   bytes ──► the part that is being filled ──► parts that are being sent ──► etags
 */
#ifndef SR_STORAGE_TARGET_S3_PUT_H
#define SR_STORAGE_TARGET_S3_PUT_H

#include "storage/target/s3.h"

#define SR_S3_PARTS_MAX 10000 /* S3's limit per upload */

struct sr_s3_part {
    bool used; /* being filled or uploaded */
    unsigned number;
    uint8_t *data; /* part_bytes, kept for the next one */
    size_t size;
    struct sr_s3_request request;
};

struct sr_s3_sent {
    char etag[72];   /* with its quotes */
    char sha256[48]; /* base64 */
};

struct sr_s3_put {
    struct sr_target_put base;
    struct sr_s3 *s3;
    size_t part_bytes;
    char upload[SR_S3_TEXT_MAX]; /* "": everything fits into one part so far */
    struct sr_s3_part parts[SR_TARGET_UPLOAD_CONCURRENCY_MAX + 1];
    unsigned part_count; /* upload_concurrency, plus one being filled */
    struct sr_s3_part *filling;
    struct sr_s3_sent *sent; /* by number - 1 */
    unsigned sent_count, sent_capacity;
};

/* Wait for a free part to fill. Fails if any part that was being sent has failed. */
int sr_s3_parts_acquire(struct sr_s3_put *put, struct sr_s3_part **ret, struct sr_err *err);
/* Start to send @part, with the next number. */
int sr_s3_parts_send(struct sr_s3_put *put, struct sr_s3_part *part, struct sr_err *err);
/* Continue sending, without waiting. */
int sr_s3_parts_pump(struct sr_s3_put *put, struct sr_err *err);
/* Wait until all parts have arrived. */
int sr_s3_parts_wait(struct sr_s3_put *put, struct sr_err *err);
/* Stop all requests and free all parts. */
void sr_s3_parts_close(struct sr_s3_put *put);

#endif
