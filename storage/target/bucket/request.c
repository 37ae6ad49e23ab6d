/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs one request with retries, and explains its failure.
 *
 *    IDLE ──start──► RUNNING ──response──► ENDED
 *                       ▲ └──retryable failure──► WAITING
 *                       └──────────backoff───────────┘
 *
 * The body is hashed once, but each attempt is signed again, because the credentials may have
 * changed.
 */
#include "storage/target/bucket/request.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/secret.h"

/* ---- Errors ---- */

#define CLOCK_TEXT_MAX 96
/* S3 and Azure accept up to 15 minutes of clock skew. Skew below this threshold is never the cause.
 */
#define SKEW_MS_MIN UINT64_C(240000)

/* Reports clock skew, which causes many rejections that servers do not explain. @date_ms is the
 * response's date, or 0. */
static void compare_clocks(uint64_t date_ms, char out[CLOCK_TEXT_MAX])
{
    uint64_t now_ms = sr_clock_wall_ms();
    uint64_t skew_ms = now_ms > date_ms ? now_ms - date_ms : date_ms - now_ms;
    if (date_ms != 0 && skew_ms >= SKEW_MS_MIN) {
        snprintf(out, CLOCK_TEXT_MAX, "; this machine's clock is %" PRIu64 " min %s the server's",
                 skew_ms / 60000, now_ms > date_ms ? "ahead of" : "behind");
    }
}

/* Formats the failure in request->err from the retry decision and the response. */
static void explain(struct sr_bucket_request *request)
{
    const struct sr_service_error *error = &request->error;
    const struct sr_http_exchange *exchange = &request->exchange;
    const struct sr_retry_decision *decision = &request->decision;
    const char *region = error->region;
    char tries[32] = "";
    char clock[CLOCK_TEXT_MAX] = "";
    if (request->attempt > 1) {
        snprintf(tries, sizeof(tries), ", %u attempts", request->attempt);
    }
    if (exchange->result != CURLE_OK) {
        sr_err_set(&request->err, decision->status, "%s%s%s%s",
                   exchange->reason[0] != 0 ? exchange->reason
                                            : curl_easy_strerror(exchange->result),
                   tries, decision->hint != NULL ? "; " : "",
                   decision->hint != NULL ? decision->hint : "");
        return;
    }
    if (decision->status == SR_REJECTED) {
        compare_clocks(exchange->response.date_ms, clock);
    }
    sr_err_set(&request->err, decision->status, "the server returned %ld%s%s%s%s%s%s%s%s",
               exchange->response.status, error->code[0] != 0 ? " " : "", error->code, tries,
               decision->hint != NULL ? "; " : "", decision->hint != NULL ? decision->hint : "",
               region[0] != 0 && decision->status == SR_REJECTED ? "; its region is " : "",
               decision->status == SR_REJECTED ? region : "", clock);
}

/* ---- Rejected HEAD requests ---- */

static void add_range(struct sr_bucket_request *request)
{
    sr_bucket_header(request, "range", "bytes=0-0");
}

static int discard_body(void *arg, const struct sr_http_response *response, const void *data,
                        size_t size)
{
    (void)arg;
    (void)response;
    (void)data;
    (void)size;
    return SR_CLOSED;
}

/* Gets the reason for a rejected HEAD, whose response has no body, by sending an equivalent GET. */
static void fetch_error_details(struct sr_bucket_request *head)
{
    struct sr_bucket_request get = {.method = SR_HTTP_GET,
                                    .address = sr_strdup(head->address),
                                    .best_effort = true,
                                    .prepare = add_range,
                                    .on_data = discard_body};
    if (sr_bucket_request_run(head->bucket, &get, NULL) == SR_REJECTED) {
        head->err = get.err;
    }
    sr_bucket_request_close(&get);
}

/* ---- Requests ---- */

#define MS_NS                  ((uint64_t)1000000)
#define BEST_EFFORT_TIMEOUT_MS 3000
/* Read credentials again when they expire within this time. */
#define EXPIRY_MARGIN_MS ((uint64_t)5 * 60 * 1000)
/* But wait at least this long between two reads: some sources only give credentials that expire
 * soon. */
#define RELOAD_INTERVAL_NS ((uint64_t)10 * 1000 * 1000 * 1000)
#define STEP_MS            1000 /* check for cancellation at least this often */

/* ---- Headers ---- */

static void add_header(struct sr_bucket_request *request, const char *name, const char *scheme,
                       const char *value)
{
    size_t size = strlen(name) + strlen(scheme) + strlen(value) + sizeof(": ");
    SR_AUTO_PTR(sr_free) char *line = sr_alloc(size);
    (void)snprintf(line, size, "%s: %s%s", name, scheme, value);
    request->headers = curl_slist_append(request->headers, line);
    sr_check(request->headers != NULL);
    sr_secret_wipe(line, size); /* it may contain a token */
}

void sr_bucket_header(struct sr_bucket_request *request, const char *name, const char *value)
{
    add_header(request, name, "", value);
}

void sr_bucket_add_bearer_token(struct sr_bucket_request *request)
{
    add_header(request, "authorization", "Bearer ", request->bucket->credentials->bearer_token);
}

/* libcurl keeps its list on the heap. Wipe it, because it contains the token. */
static void drop_headers(struct sr_bucket_request *request)
{
    for (struct curl_slist *at = request->headers; at != NULL; at = at->next) {
        sr_secret_wipe(at->data, strlen(at->data));
    }
    curl_slist_free_all(request->headers);
    request->headers = NULL;
    sr_buf_wipe(&request->signed_address);
}

static bool digest_body(struct sr_bucket_request *request)
{
    uint8_t sha256[EVP_MAX_MD_SIZE] = {0}, md5[EVP_MAX_MD_SIZE] = {0};
    unsigned sha256_size = 0, md5_size = 0;
    const void *body = request->body_size == 0 ? "" : request->body;
    const struct sr_bucket_protocol *protocol = request->bucket->protocol;
    if ((protocol->needs_sha256 &&
         EVP_Digest(body, request->body_size, sha256, &sha256_size, EVP_sha256(), NULL) != 1) ||
        (protocol->needs_md5 &&
         EVP_Digest(body, request->body_size, md5, &md5_size, EVP_md5(), NULL) != 1)) {
        return false;
    }
    sr_hex(sha256, sha256_size, request->body_hash);
    EVP_EncodeBlock((unsigned char *)request->body_md5, md5, (int)md5_size);
    EVP_EncodeBlock((unsigned char *)request->body_sha256, sha256, (int)sha256_size);
    request->has_digest = true;
    return true;
}

static int make_headers(struct sr_bucket_request *request)
{
    if (!request->has_digest && !digest_body(request)) {
        return sr_err_set(&request->err, SR_CRYPTO, "failed to hash the request body");
    }
    /* `prepare` runs for each attempt, because a resumed download needs another range. */
    drop_headers(request);
    if (request->prepare != NULL) {
        request->prepare(request);
    }
    return request->bucket->protocol->sign(request);
}

/* ---- Attempts ---- */

static void end_request(struct sr_bucket_request *request, int status)
{
    request->status = status;
    request->state = SR_BUCKET_ENDED;
}

/* Read the credentials, and count when they have changed. Never SR_NOT_FOUND, which callers would
 * take for a deleted object. */
static int load_credentials(struct sr_bucket *bucket)
{
    struct sr_credentials *fresh = sr_secret_alloc(sizeof(*fresh));
    int status = sr_credentials_load(&bucket->source, fresh, &bucket->credentials_err);
    bucket->credentials_err.status = status == SR_NOT_FOUND ? SR_REJECTED : status;
    bucket->credentials_ns = sr_clock_monotonic_ns();
    if (status == SR_OK) {
        const struct sr_credentials *now = bucket->credentials;
        if (strcmp(fresh->access_key, now->access_key) != 0 ||
            strcmp(fresh->secret_key, now->secret_key) != 0 ||
            strcmp(fresh->session_token, now->session_token) != 0 ||
            strcmp(fresh->bearer_token, now->bearer_token) != 0 ||
            strcmp(fresh->account_key, now->account_key) != 0 ||
            strcmp(fresh->sas, now->sas) != 0) {
            bucket->credentials_count++;
        }
        memcpy(bucket->credentials, fresh, sizeof(*fresh));
    }
    sr_secret_free(fresh, sizeof(*fresh));
    return bucket->credentials_err.status;
}

/* If there are no new credentials, keep the old ones for as long as the server accepts them. */
static int ensure_credentials(struct sr_bucket *bucket)
{
    const struct sr_credentials *now = bucket->credentials;
    if (bucket->credentials_count == 0) {
        return load_credentials(bucket);
    }
    if (now->expires_ms != 0 && now->expires_ms < sr_clock_wall_ms() + EXPIRY_MARGIN_MS &&
        sr_clock_monotonic_ns() - bucket->credentials_ns >= RELOAD_INTERVAL_NS) {
        (void)load_credentials(bucket);
    }
    return SR_OK;
}

/* The decision for a request that cannot proceed, because loading the credentials has failed. */
static struct sr_retry_decision without_credentials(int status)
{
    return (struct sr_retry_decision){.status = status,
                                      .retry = status == SR_AGAIN || status == SR_NETWORK};
}

/* Reads the credentials again after the server has rejected this attempt's: once for each request,
 * not counting reads while their provider is unavailable. */
static void renew_credentials(struct sr_bucket_request *request)
{
    /* If another request has loaded new ones since this attempt was signed, those are tried
     * first. */
    if (request->credentials_count != request->bucket->credentials_count ||
        request->credentials_renewed || request->best_effort) {
        return;
    }
    struct sr_retry_decision outage = without_credentials(load_credentials(request->bucket));
    request->credentials_renewed = !outage.retry;
    request->decision = outage.retry ? outage : request->decision;
}

/* Decide whether to try again, and when. */
static bool schedule_retry(struct sr_bucket_request *request)
{
    uint64_t random = 0;
    if (!request->decision.retry || request->best_effort) {
        return false;
    }
    /* With new credentials it is a new request, so it is tried even after the last attempt. */
    if (request->decision.credentials
            ? request->credentials_count == request->bucket->credentials_count
            : request->attempt >= request->bucket->config.max_attempts) {
        return false;
    }
    if (getrandom(&random, sizeof(random), 0) != sizeof(random)) {
        random = 0; /* no jitter */
    }
    uint64_t wait_ms =
        sr_retry_wait_ms(request->attempt + 1, request->exchange.response.retry_after_s, random);
    request->retry_at_ns =
        sr_clock_monotonic_ns() + (request->decision.credentials ? 0 : wait_ms * MS_NS);
    request->state = SR_BUCKET_WAITING;
    request->bucket->base.stats.retries++;
    return true;
}

static void attempt(struct sr_bucket_request *request)
{
    struct sr_bucket *bucket = request->bucket;
    struct sr_http_exchange *exchange = &request->exchange;
    /* A best-effort request cleans up after a canceled upload, so it must still be sent. */
    if (atomic_load(&bucket->base.canceled) && !request->best_effort) {
        end_request(request, sr_err_set(&request->err, SR_CLOSED, "the node is shutting down"));
        return;
    }
    request->attempt++;
    int status = ensure_credentials(bucket);
    if (status != SR_OK) {
        request->decision = without_credentials(status);
        if (!schedule_retry(request)) {
            request->err = bucket->credentials_err;
            end_request(request, status);
        }
        return;
    }
    status = make_headers(request);
    if (status != SR_OK) {
        end_request(request, status);
        return;
    }
    exchange->method = request->method;
    exchange->url = request->signed_address.size > 0 ? (const char *)request->signed_address.data
                                                     : request->address;
    exchange->headers = request->headers;
    exchange->body = request->body;
    exchange->body_size = request->body_size;
    exchange->bytes_per_second = request->bytes_per_second;
    exchange->timeout_ms = request->best_effort ? BEST_EFFORT_TIMEOUT_MS : 0;
    exchange->ignore_cancel = request->best_effort;
    exchange->is_long_running = request->is_long_running;
    exchange->on_data = request->on_data;
    exchange->data_arg = request->arg;
    exchange->moved_bytes = &bucket->base.moved_bytes;
    request->credentials_count = bucket->credentials_count;
    bucket->base.stats.requests++;
    status = sr_http_start(bucket->http, exchange, &request->err);
    if (status != SR_OK) {
        end_request(request, status);
        return;
    }
    request->state = SR_BUCKET_RUNNING;
}

void sr_bucket_request_start(struct sr_bucket *bucket, struct sr_bucket_request *request)
{
    sr_check(request->state == SR_BUCKET_IDLE || request->state == SR_BUCKET_ENDED);
    request->bucket = bucket;
    request->attempt = 0;
    request->decision = (struct sr_retry_decision){0};
    attempt(request);
}

/* ---- Results ---- */

static struct sr_retry_decision classify_response(struct sr_bucket_request *request)
{
    struct sr_service_error *error = &request->error;
    const struct sr_http_exchange *exchange = &request->exchange;
    memset(error, 0, sizeof(*error));
    if (exchange->response_too_large) {
        return (struct sr_retry_decision){.status = SR_FORMAT, .hint = "the response is too large"};
    }
    if (exchange->result != CURLE_OK) {
        return sr_retry_transport(exchange->result);
    }
    return request->bucket->protocol->classify(request);
}

static void finish_attempt(struct sr_bucket_request *request)
{
    struct sr_http_exchange *exchange = &request->exchange;
    request->bucket->base.stats.sent_bytes += exchange->sent_bytes;
    request->bucket->base.stats.received_bytes += exchange->received_bytes;
    if (exchange->data_status != SR_OK) { /* on_data has set the error */
        end_request(request, exchange->data_status);
        return;
    }
    /* A stall also aborts from the callback, but http.c reports that as a timeout. */
    if (exchange->result == CURLE_ABORTED_BY_CALLBACK) {
        end_request(request, sr_err_set(&request->err, SR_CLOSED, "the node is shutting down"));
        return;
    }
    request->decision = classify_response(request);
    bool needs_credentials = request->decision.credentials;
    if (needs_credentials) {
        renew_credentials(request);
    }
    if (request->decision.status == SR_OK) {
        end_request(request, SR_OK);
    } else if (!schedule_retry(request)) {
        explain(request);
        if (needs_credentials && request->bucket->credentials_err.status != SR_OK) {
            (void)sr_err_prefix(&request->err, "failed to renew the credentials (%s)",
                                request->bucket->credentials_err.text);
        }
        end_request(request, request->decision.status);
    }
}

unsigned sr_bucket_request_step(struct sr_bucket_request *request)
{
    if (request->state == SR_BUCKET_RUNNING && request->exchange.done) {
        finish_attempt(request);
    }
    if (request->state == SR_BUCKET_WAITING) {
        uint64_t now_ns = sr_clock_monotonic_ns();
        if (now_ns < request->retry_at_ns && !atomic_load(&request->bucket->base.canceled)) {
            uint64_t left_ms = (request->retry_at_ns - now_ns) / MS_NS + 1;
            return left_ms < STEP_MS ? (unsigned)left_ms : STEP_MS;
        }
        attempt(request);
    }
    return request->state == SR_BUCKET_ENDED ? 0 : STEP_MS;
}

int sr_bucket_request_run(struct sr_bucket *bucket, struct sr_bucket_request *request,
                          struct sr_err *err)
{
    sr_bucket_request_start(bucket, request);
    for (unsigned wait_ms = 0; request->state != SR_BUCKET_ENDED;) {
        sr_http_step(bucket->http, wait_ms);
        wait_ms = sr_bucket_request_step(request);
    }
    if (request->method == SR_HTTP_HEAD && request->status == SR_REJECTED &&
        request->exchange.response.status >= 400 && request->error.code[0] == 0) {
        fetch_error_details(request);
    }
    if (request->status != SR_OK && err != NULL) {
        *err = request->err;
    }
    return request->status;
}

void sr_bucket_request_close(struct sr_bucket_request *request)
{
    if (request->bucket != NULL) {
        sr_http_close(request->bucket->http, &request->exchange);
    }
    drop_headers(request);
    sr_free(request->address);
    memset(request, 0, sizeof(*request));
}

int sr_bucket_call(struct sr_bucket *bucket, enum sr_http_method method, char *address,
                   struct sr_err *err)
{
    SR_AUTO(sr_bucket_request_close) struct sr_bucket_request request = {.method = method};
    request.address = address;
    return sr_bucket_request_run(bucket, &request, err);
}
