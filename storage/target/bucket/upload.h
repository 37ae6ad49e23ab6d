/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines the outcome of an upload to Azure or Cloud Storage. Internal to storage/target.
 *
 * Objects are created conditionally, and may be locked. So if a response is lost, the repeated
 * request fails because of the object that the first one has created. A random upload ID in the
 * object's metadata distinguishes that case from a conflict with another writer.
 */
#ifndef SR_STORAGE_TARGET_BUCKET_UPLOAD_H
#define SR_STORAGE_TARGET_BUCKET_UPLOAD_H

#include "storage/target/bucket/request.h"

/* 16 random bytes in hexadecimal, with the terminating 0. */
#define SR_UPLOAD_ID_BYTES 33

/* An object as the server describes it. */
struct sr_stored_object {
    struct sr_target_object object;
    char upload_id[SR_UPLOAD_ID_BYTES]; /* "": it has none */
    char checksum[16];                  /* of the content, in the service's format; "": none */
    uint64_t server_time_ms;            /* of the response; 0: unknown */
};

struct sr_upload {
    char id[SR_UPLOAD_ID_BYTES];
    char checksum[16]; /* to compare with the stored one; "": the server has verified each part */
    int (*describe)(struct sr_bucket *bucket, const char *name, struct sr_stored_object *ret,
                    struct sr_err *err);
    struct sr_err result; /* of the request that creates the object */
};

/* Sets a random ID. SR_CRYPTO. */
int sr_upload_init(struct sr_upload *upload, struct sr_err *err);
/* Runs @request, which creates the object, and records its result. */
void sr_upload_commit(struct sr_upload *upload, struct sr_bucket *bucket,
                      struct sr_bucket_request *request);
/* Returns the outcome of @put after the commit, as sr_target_put_finish does. Removes a new object
 * that is corrupt, or that lacks its lock. */
int sr_upload_verify(const struct sr_upload *upload, const struct sr_target_put *put,
                     struct sr_target_object *ret, struct sr_err *err);

#endif
