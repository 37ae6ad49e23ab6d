/* SPDX-License-Identifier: Apache-2.0
 *
 * An S3 bucket as a target: what its source files share. Inside storage/target only.
 *
 *   s3.c        opens and probes
 *   protocol.c  signs requests, and reads errors
 *   object.c    get, head, lock, remove
 *   list.c      lists objects, versions, and unfinished uploads
 *   put.c       puts, in one request or in parts
 */
#ifndef SR_STORAGE_TARGET_S3_S3_H
#define SR_STORAGE_TARGET_S3_S3_H

#include "storage/target/bucket/request.h"

/* The default ACL. Without it the owner of the bucket may be unable to read the object. */
#define SR_S3_ACL      "bucket-owner-full-control"
#define SR_S3_ACL_NONE "none"

struct sr_s3 {
    struct sr_bucket bucket;
    bool acl_rejected;     /* the server rejected the default ACL */
    bool is_versioned;     /* the server has reported that versioning is or was enabled */
    bool is_cloud_storage; /* a response has come from Google Cloud Storage */
};

static inline struct sr_s3 *sr_s3_of(struct sr_bucket *bucket)
{
    return (struct sr_s3 *)bucket;
}

static inline const char *sr_s3_lock_mode(const struct sr_bucket *bucket)
{
    return bucket->config.object_lock_mode == SR_TARGET_LOCK_COMPLIANCE ? "COMPLIANCE"
                                                                        : "GOVERNANCE";
}

extern const struct sr_bucket_protocol sr_s3_protocol;

/* ---- Target operations ---- */

int sr_s3_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
              sr_target_data_cb on_data, void *arg, struct sr_err *err);
int sr_s3_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
               struct sr_err *err);
int sr_s3_remove(struct sr_target *target, const char *name, struct sr_err *err);
int sr_s3_list(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
               struct sr_err *err);
int sr_s3_clean(struct sr_target *target, const char *prefix, uint64_t before_ms,
                uint64_t *ret_count, struct sr_err *err);
int sr_s3_put_begin(struct sr_target *target, const char *name,
                    const struct sr_target_put_options *options, struct sr_target_put **ret,
                    struct sr_err *err);
int sr_s3_put_finish(struct sr_target_put *base, struct sr_target_object *ret, struct sr_err *err);
void sr_s3_put_abort(struct sr_target_put *base);

int sr_s3_list_from(struct sr_target *target, const struct sr_target_query *query,
                    sr_target_version_cb each, void *arg, struct sr_err *err);
int sr_s3_set_lock(struct sr_target *target, const char *name, uint64_t until_ms,
                   struct sr_err *err);
int sr_s3_list_hidden(struct sr_target *target, const char *prefix, const char *after,
                      sr_target_each_cb each, void *arg, struct sr_err *err);
int sr_s3_list_versions(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                        void *arg, struct sr_err *err);
/* Whether the server confirms that versioning was never enabled for the bucket, or that it does not
 * implement versioning. */
bool sr_s3_is_unversioned(struct sr_bucket *bucket);
/* Remove all versions of @name, delete markers included. @ret_count: how many there were. */
int sr_s3_remove_versions(struct sr_bucket *bucket, const char *name, size_t *ret_count,
                          struct sr_err *err);

#endif
