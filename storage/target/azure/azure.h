/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements a target in a container of Azure Blob Storage, after the Azure Storage REST API
 * Reference (decision 0354). Internal to storage/target.
 *
 *   azure.c     opens and probes
 *   protocol.c  signs requests, and reads errors
 *   region.c    gets the account's regions from Azure Resource Manager
 *   list.c      lists blobs and their copies
 *   object.c    get, head, remove
 *   put.c       puts, in one request or in blocks
 */
#ifndef SR_STORAGE_TARGET_AZURE_AZURE_H
#define SR_STORAGE_TARGET_AZURE_AZURE_H

#include "storage/target/bucket/listing.h"
#include "storage/target/bucket/upload.h"

#define SR_AZURE_UPLOAD_ID_HEADER "x-ms-meta-upload"
#define SR_AZURE_DATE_BYTES       40

struct sr_azure {
    struct sr_bucket bucket;
    char account[25];
    bool is_hierarchical; /* a response has shown that the account has a hierarchical namespace */
    /* The connection to Resource Manager, which has its own host and token. Zero without
     * allowed_regions. */
    struct sr_bucket manager;
    bool is_region_confirmed; /* by its last response */
};

static inline struct sr_azure *sr_azure_of(struct sr_bucket *bucket)
{
    return (struct sr_azure *)bucket;
}

extern const struct sr_bucket_protocol sr_azure_protocol;

/* Writes @ms as an HTTP date, and returns @out. */
const char *sr_azure_date(uint64_t ms, char out[SR_AZURE_DATE_BYTES]);

/* Validates resource_group, and initializes azure->manager if it is needed. SR_INVALID. */
int sr_azure_open_manager(struct sr_azure *azure, struct sr_err *err);
/* Checks the account's regions against the configuration. SR_REJECTED, or the request's error. */
int sr_azure_check_region(struct sr_azure *azure, struct sr_err *err);

/* Describes a listing. @selection is the "include" parameter of List Blobs. Strings are borrowed.
 */
struct sr_listing sr_azure_listing(struct sr_bucket *bucket, const char *prefix,
                                   const char *selection);
/* SR_REJECTED if the account is known to have a hierarchical namespace. Sends no request. */
int sr_azure_check_namespace(const struct sr_azure *azure, struct sr_err *err);
/* Parses a response of List Blobs, which the server sent at @now_ms by its clock. SR_FORMAT. */
int sr_azure_parse_page(const struct sr_bucket *bucket, struct sr_bytes body, uint64_t now_ms,
                        struct sr_listing_page *page, struct sr_err *err);
/* Reads the properties of a blob. SR_NOT_FOUND. */
int sr_azure_describe(struct sr_bucket *bucket, const char *name, struct sr_stored_object *ret,
                      struct sr_err *err);

/* ---- Target operations (target_impl.h) ---- */

/* Adds the headers of a lock in the bucket's mode; only in a request's prepare. */
void sr_azure_add_lock(struct sr_bucket_request *request, uint64_t until_ms);

int sr_azure_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
                 sr_target_data_cb on_data, void *arg, struct sr_err *err);
int sr_azure_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                  struct sr_err *err);
int sr_azure_list(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
                  struct sr_err *err);
int sr_azure_list_versions(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                           void *arg, struct sr_err *err);
int sr_azure_list_from(struct sr_target *target, const struct sr_target_query *query,
                       sr_target_version_cb each, void *arg, struct sr_err *err);
int sr_azure_set_lock(struct sr_target *target, const char *name, uint64_t until_ms,
                      struct sr_err *err);
int sr_azure_list_hidden(struct sr_target *target, const char *prefix, const char *after,
                         sr_target_each_cb each, void *arg, struct sr_err *err);
int sr_azure_put_begin(struct sr_target *target, const char *name,
                       const struct sr_target_put_options *options, struct sr_target_put **ret,
                       struct sr_err *err);
int sr_azure_put_finish(struct sr_target_put *base, struct sr_target_object *ret,
                        struct sr_err *err);
void sr_azure_put_abort(struct sr_target_put *base);
int sr_azure_remove(struct sr_target *target, const char *name, struct sr_err *err);
int sr_azure_remove_unchecked(struct sr_target *target, const char *name, struct sr_err *err);

#endif
