/* SPDX-License-Identifier: Apache-2.0
 *
 * An S3 bucket as a target: what its source files share. Inside storage/target only.
 *
 *   s3.c          opens, probes
 *   s3_request.c  one request, with its address, retries, and error
 *   s3_object.c   get, head, remove
 *   s3_list.c     lists objects, versions and unfinished uploads
 *   s3_put.c      puts, in one request or in parts
 */
#ifndef SR_STORAGE_TARGET_S3_S3_H
#define SR_STORAGE_TARGET_S3_S3_H

#include "storage/target/http/http.h"
#include "storage/target/http/retry.h"
#include "storage/target/http/xml.h"
#include "storage/target/target_impl.h"

/* The default ACL. Without it the owner of the bucket may be unable to read the object. */
#define SR_S3_ACL      "bucket-owner-full-control"
#define SR_S3_ACL_NONE "none"

#define SR_S3_HASH_HEX 65 /* SHA-256 as text, with the 0 */

struct sr_s3 {
    struct sr_target base;
    struct sr_http *http;
    char bucket[256];
    char prefix[SR_TARGET_NAME_MAX]; /* "" or ends with "/" */
    char origin[640];                /* "https://host:port", with the bucket if that is there */
    bool virtual_host;
    struct sr_credentials *credentials; /* secret; empty before the first request */
    unsigned credentials_count;         /* how many different ones there have been */
    uint64_t credentials_ns;            /* when they were last loaded */
    struct sr_err credentials_err;      /* of that load */
    bool has_residency;                 /* the region of the bucket must be checked */
    /* Copies of the configuration; NULL where it has none. */
    char *region, *ca_file, *proxy, *credentials_file, *credentials_command, *profile;
    char *storage_class, *sse_kms_key, *acl;
    bool acl_rejected; /* the server rejected the default ACL */
    enum sr_target_sse sse;
    enum sr_target_lock object_lock_mode;
    bool checksum_sha256;
    bool soft_delete_disabled;
    bool is_cloud_storage; /* a response has come from Google Cloud Storage */
    unsigned max_attempts;
    unsigned upload_concurrency;
    size_t part_bytes;
    uint64_t bytes_per_second;
};

static inline struct sr_s3 *sr_s3_of(struct sr_target *target)
{
    return (struct sr_s3 *)target;
}

/* ---- Addresses (s3_request.c) ---- */

/* Append @text, percent-encoded except for unreserved characters, and "/" if @keep_slash. */
void sr_s3_encode(struct sr_buf *out, const char *text, bool keep_slash);
/* The address of object @name (NULL: of the bucket) with @query, as a string in memory of sr_alloc.
 * @query must be encoded and sorted; it may be "". */
char *sr_s3_address(const struct sr_s3 *s3, const char *name, const char *query);

/* ---- Requests (s3_request.c) ---- */

enum sr_s3_state { SR_S3_IDLE, SR_S3_RUNNING, SR_S3_WAITING, SR_S3_ENDED };

struct sr_s3_request {
    /* ---- Set by the caller; zero-initialize the rest ---- */
    enum sr_http_method method;
    char *address; /* now owned by the request */
    const void *body;
    size_t body_size;
    bool best_effort;          /* one attempt of 3 s, even if the target is canceled */
    bool is_long_running;      /* the server assembles a large object before it responds */
    uint64_t bytes_per_second; /* of the request or response body */
    /* Called before each attempt, to add headers with sr_s3_header. NULL: none. */
    void (*prepare)(struct sr_s3_request *request);
    int (*on_data)(void *arg, const struct sr_http_response *response, const void *data,
                   size_t size);
    void *arg; /* of both */

    /* ---- Filled in ---- */
    int status; /* once ENDED */
    struct sr_err err;
    struct sr_retry_decision decision;
    struct sr_service_error error; /* in the last response */

    /* ---- Private ---- */
    struct sr_s3 *s3;
    enum sr_s3_state state;
    unsigned attempt;           /* from 1; progress may set it back to 0 */
    unsigned credentials_count; /* of s3 when this attempt began */
    bool credentials_renewed;
    bool has_digest; /* body_hash and body_md5 are computed */
    uint64_t retry_at_ns;
    char body_hash[SR_S3_HASH_HEX];
    char body_md5[32];    /* base64 */
    char body_sha256[48]; /* base64 */
    struct curl_slist *headers;
    struct sr_http_exchange exchange;
};

/* Add header "@name: @value"; only in prepare. */
void sr_s3_header(struct sr_s3_request *request, const char *name, const char *value);
/* Start @request. If that fails, its state is ENDED. */
void sr_s3_request_start(struct sr_s3 *s3, struct sr_s3_request *request);
/* Advances a request: handles its response, or starts the next attempt. Returns how many
 * milliseconds the caller may wait before the next step. */
unsigned sr_s3_request_step(struct sr_s3_request *request);
/* Run @request to its end and return its status. */
int sr_s3_request_run(struct sr_s3 *s3, struct sr_s3_request *request, struct sr_err *err);
/* Stop @request if it runs, free what it holds, and wipe it. */
void sr_s3_request_close(struct sr_s3_request *request);
static inline struct sr_bytes sr_s3_response_body(const struct sr_s3_request *request)
{
    return (struct sr_bytes){request->exchange.response.body.data,
                             request->exchange.response.body.size};
}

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
int sr_s3_put_write(struct sr_target_put *base, const void *data, size_t size, struct sr_err *err);
int sr_s3_put_finish(struct sr_target_put *base, struct sr_target_object *ret, struct sr_err *err);
void sr_s3_put_abort(struct sr_target_put *base);

int sr_s3_list_hidden(struct sr_target *target, const char *prefix, const char *after,
                      sr_target_each_cb each, void *arg, struct sr_err *err);
int sr_s3_list_versions(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                        void *arg, struct sr_err *err);
/* Whether the server confirms that versioning was never enabled for the bucket, or that it does not
 * implement versioning. */
bool sr_s3_is_unversioned(struct sr_s3 *s3);
/* Remove all versions of @name, delete markers included. @ret_count: how many there were. */
int sr_s3_remove_versions(struct sr_s3 *s3, const char *name, size_t *ret_count,
                          struct sr_err *err);

#endif
