/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a request to a bucket, with retries and fresh credentials. Internal to storage/target.
 */
#ifndef SR_STORAGE_TARGET_BUCKET_REQUEST_H
#define SR_STORAGE_TARGET_BUCKET_REQUEST_H

#include "storage/target/bucket/bucket.h"
#include "storage/target/http/xml.h"

#define SR_BUCKET_HASH_HEX 65 /* SHA-256 as text, with the 0 */

enum sr_bucket_request_state {
    SR_BUCKET_IDLE,
    SR_BUCKET_RUNNING,
    SR_BUCKET_WAITING,
    SR_BUCKET_ENDED
};

struct sr_bucket_request {
    /* ---- Set by the caller; zero-initialize the rest ---- */
    enum sr_http_method method;
    char *address; /* now owned by the request */
    const void *body;
    size_t body_size;
    bool best_effort;          /* one attempt of 3 s, even if the target is canceled */
    bool is_long_running;      /* the server assembles a large object before it responds */
    uint64_t bytes_per_second; /* of the request or response body */
    /* Called before each attempt, to add headers with sr_bucket_header. NULL: none. */
    void (*prepare)(struct sr_bucket_request *request);
    int (*on_data)(void *arg, const struct sr_http_response *response, const void *data,
                   size_t size);
    void *arg; /* of both */

    /* ---- Filled in ---- */
    int status; /* once ENDED */
    struct sr_err err;
    struct sr_retry_decision decision;
    struct sr_service_error error; /* in the last response */

    /* ---- For request.c and the protocol ---- */
    struct sr_bucket *bucket;
    enum sr_bucket_request_state state;
    unsigned attempt;           /* from 1; progress may set it back to 0 */
    unsigned credentials_count; /* of the bucket when this attempt began */
    bool credentials_renewed;
    bool has_digest; /* body_hash and body_md5 are computed */
    uint64_t retry_at_ns;
    char body_hash[SR_BUCKET_HASH_HEX];
    char body_md5[32];    /* base64 */
    char body_sha256[48]; /* base64 */
    struct curl_slist *headers;
    struct sr_buf signed_address; /* secret, NUL-terminated; if not empty, it replaces address */
    struct sr_http_exchange exchange;
};

/* Add header "@name: @value"; only in prepare or sign. */
void sr_bucket_header(struct sr_bucket_request *request, const char *name, const char *value);
/* Adds the bearer token of the bucket; only in sign. */
void sr_bucket_add_bearer_token(struct sr_bucket_request *request);
/* Start @request. If that fails, its state is ENDED. */
void sr_bucket_request_start(struct sr_bucket *bucket, struct sr_bucket_request *request);
/* Advances a request: handles its response, or starts the next attempt. Returns how many
 * milliseconds the caller may wait before the next step. */
unsigned sr_bucket_request_step(struct sr_bucket_request *request);
/* Run @request to its end and return its status. */
int sr_bucket_request_run(struct sr_bucket *bucket, struct sr_bucket_request *request,
                          struct sr_err *err);
/* Stop @request if it runs, free what it holds, and wipe it. */
void sr_bucket_request_close(struct sr_bucket_request *request);
static inline struct sr_bytes sr_bucket_response_body(const struct sr_bucket_request *request)
{
    return (struct sr_bytes){request->exchange.response.body.data,
                             request->exchange.response.body.size};
}

/* Returns a header of the last response, as sr_http_header does. */
static inline const char *sr_bucket_response_header(const struct sr_bucket_request *request,
                                                    const char *name)
{
    return sr_http_header(&request->exchange.response, name);
}

/* Runs a request without a body, of which only the status matters. Takes ownership of @address. */
int sr_bucket_call(struct sr_bucket *bucket, enum sr_http_method method, char *address,
                   struct sr_err *err);

#endif
