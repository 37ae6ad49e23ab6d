/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines what the targets in S3, Azure Blob Storage, and Cloud Storage share. Internal to
 * storage/target, and used on the target's thread.
 *
 *   bucket.h    the settings and the address
 *   request.h   one request, with its credentials, retries, and error
 *   download.h  a download that resumes
 *   parts.h     an upload in parallel parts
 *   listing.h   a listing that continues with a token
 *   upload.h    the outcome of an upload
 */
#ifndef SR_STORAGE_TARGET_BUCKET_BUCKET_H
#define SR_STORAGE_TARGET_BUCKET_BUCKET_H

#include "storage/target/credentials/credentials.h"
#include "storage/target/http/http.h"
#include "storage/target/http/retry.h"
#include "storage/target/http/url.h"
#include "storage/target/target_impl.h"

#define SR_BUCKET_LOWER_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"
/* Allowed in names that go into headers and logs. Each provider names its regions as it likes. */
#define SR_BUCKET_WORD SR_BUCKET_LOWER_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ._-"

struct sr_bucket_request;

/* How a service authenticates requests, and reports errors. */
struct sr_bucket_protocol {
    enum sr_cloud cloud;
    bool needs_md5; /* of each request's body */
    bool needs_sha256;
    /* Adds the credentials to an attempt that has all its other headers. Sets request->err if it
     * fails. */
    int (*sign)(struct sr_bucket_request *request);
    /* Classifies a complete response, and fills request->error. */
    struct sr_retry_decision (*classify)(struct sr_bucket_request *request);
};

struct sr_bucket {
    struct sr_target base;
    const struct sr_bucket_protocol *protocol;
    struct sr_target_config config; /* an owned copy, with the defaults of the numbers */
    struct sr_http *http;
    char name[256];
    char prefix[SR_TARGET_NAME_MAX]; /* "" or ends with "/" */
    char origin[640]; /* the part of a URL before the bucket's name, or with virtual_host before the
                         object's */
    struct sr_credentials_source source;
    struct sr_credentials *credentials; /* secret; empty before the first request */
    unsigned credentials_count;         /* how many different ones there have been */
    uint64_t credentials_ns;            /* when they were last loaded */
    struct sr_err credentials_err;      /* of that load */
};

static inline struct sr_bucket *sr_bucket_of(struct sr_target *target)
{
    return (struct sr_bucket *)target;
}

/* Validates and copies @config into the zeroed @bucket, whose origin becomes the endpoint, which
 * must be set. Sends no request. Call sr_bucket_close even after an error. SR_INVALID; SR_REJECTED:
 * the endpoint lacks TLS. */
int sr_bucket_init(struct sr_bucket *bucket, const struct sr_bucket_protocol *protocol,
                   const struct sr_target_config *config, struct sr_err *err);
/* Sets the name and the prefix from @path, which is "BUCKET/PREFIX". SR_INVALID. */
int sr_bucket_set_path(struct sr_bucket *bucket, const char *path, struct sr_err *err);
/* Returns the host of the origin, and whatever follows it. */
const char *sr_bucket_host(const struct sr_bucket *bucket);
/* Inserts @label, of at most 63 characters, and a dot before the host of the origin. */
void sr_bucket_prepend_host(struct sr_bucket *bucket, const char *label);
/* Frees what @bucket owns, but not the struct itself. */
void sr_bucket_close(struct sr_bucket *bucket);

/* The operations close and wake, for a kind that owns nothing else. */
void sr_bucket_free(struct sr_target *target);
void sr_bucket_wake(struct sr_target *target);

/* Returns the address of the object @name (NULL: of the bucket) with @query, from sr_alloc. @query
 * must be encoded, and sorted by name for signing; it may be "". */
char *sr_bucket_address(const struct sr_bucket *bucket, const char *name, const char *query);
/* Appends @parameter to @query, with the ID of the selected version of @name, if there is one. */
void sr_bucket_add_version(const struct sr_bucket *bucket, const char *name, const char *parameter,
                           struct sr_buf *query);
/* Returns the name within the target, which points into the bucket's @key, or NULL if the object is
 * not ours. */
const char *sr_bucket_name_of(const struct sr_bucket *bucket, const char *key);

/* Returns whether @text has between @min and @max characters, all of them from @allowed. */
bool sr_bucket_consists_of(const char *text, const char *allowed, size_t min, size_t max);
/* Copies a server's @text to @out if it is a word that fits, and otherwise makes @out empty. Such
 * text goes into logs, where a server must not be able to write whatever it likes. */
void sr_bucket_copy_word(char *out, size_t size, const char *text);

#endif
