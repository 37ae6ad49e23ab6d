/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements a target in Google Cloud Storage, with its JSON API (decision 0354). Internal to
 * storage/target.
 *
 *   gcs.c          opens and probes
 *   protocol.c     addresses and authorizes requests, and reads errors
 *   list.c         lists objects and their copies
 *   object.c       get, head, remove
 *   put.c          puts, in one request or in a resumable upload
 *   soft_delete.c  accounts for soft-deleted subject keys
 */
#ifndef SR_STORAGE_TARGET_GCS_GCS_H
#define SR_STORAGE_TARGET_GCS_GCS_H

#include "storage/target/bucket/json.h"
#include "storage/target/bucket/listing.h"
#include "storage/target/bucket/upload.h"

#define SR_GCS_UPLOAD_ID_FIELD "upload"
#define SR_GCS_API             "/storage/v1"
#define SR_GCS_UPLOAD_API      "/upload/storage/v1"

extern const struct sr_bucket_protocol sr_gcs_protocol;

/* Returns an address in @api, from sr_alloc: that of the object @name, of the collection of objects
 * if @name is "", or of the bucket if it is NULL. @query is encoded, and may be "". */
char *sr_gcs_address(const struct sr_bucket *bucket, const char *api, const char *name,
                     const char *query);
/* Reads the bucket's resource, which the caller releases. @ret_now_ms gets the server's time. */
int sr_gcs_get_bucket(struct sr_bucket *bucket, json_t **ret, uint64_t *ret_now_ms,
                      struct sr_err *err);

/* Describes a listing. @selection is "versions" or "softDeleted". Strings are borrowed. */
struct sr_listing sr_gcs_listing(struct sr_bucket *bucket, const char *prefix,
                                 const char *selection);
/* Reads a response of objects.list. SR_FORMAT. */
int sr_gcs_parse_page(const struct sr_listing *listing, const json_t *response,
                      struct sr_listing_page *page, struct sr_err *err);
/* Reads the metadata of an object. SR_NOT_FOUND. */
int sr_gcs_describe(struct sr_bucket *bucket, const char *name, struct sr_stored_object *ret,
                    struct sr_err *err);

/* Call this before @name is deleted or replaced. If it holds subject keys, this records how long
 * soft delete may keep it. After an error, the object must stay. */
int sr_gcs_record_deletion(struct sr_bucket *bucket, const char *name, struct sr_err *err);

/* ---- Target operations (target_impl.h) ---- */

/* Returns the new JSON object for a lock in the bucket's mode. */
json_t *sr_gcs_retention(const struct sr_bucket *bucket, uint64_t until_ms);
/* The prepare of a request whose body is JSON. */
void sr_gcs_add_json_type(struct sr_bucket_request *request);

int sr_gcs_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
               sr_target_data_cb on_data, void *arg, struct sr_err *err);
int sr_gcs_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                struct sr_err *err);
int sr_gcs_list(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
                struct sr_err *err);
int sr_gcs_list_versions(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                         void *arg, struct sr_err *err);
int sr_gcs_list_from(struct sr_target *target, const struct sr_target_query *query,
                     sr_target_version_cb each, void *arg, struct sr_err *err);
int sr_gcs_set_lock(struct sr_target *target, const char *name, uint64_t until_ms,
                    struct sr_err *err);
int sr_gcs_list_hidden(struct sr_target *target, const char *prefix, const char *after,
                       sr_target_each_cb each, void *arg, struct sr_err *err);
int sr_gcs_put_begin(struct sr_target *target, const char *name,
                     const struct sr_target_put_options *options, struct sr_target_put **ret,
                     struct sr_err *err);
int sr_gcs_put_finish(struct sr_target_put *base, struct sr_target_object *ret, struct sr_err *err);
void sr_gcs_put_abort(struct sr_target_put *base);
int sr_gcs_remove(struct sr_target *target, const char *name, struct sr_err *err);
int sr_gcs_put_write(struct sr_target_put *base, const void *data, size_t size, struct sr_err *err);

int sr_gcs_clean(struct sr_target *target, const char *prefix, uint64_t before_ms,
                 uint64_t *ret_count, struct sr_err *err);

#endif
