/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs one S3 request with retries, and explains its failure.
 *
 *    IDLE ──start──► RUNNING ──response──► ENDED
 *                       ▲ └──retryable failure──► WAITING
 *                       └──────────backoff───────────┘
 *
 * The body is hashed once. The hash is signed, so the server rejects a body that was altered in
 * transit. Content-MD5 is also sent, because some servers require it for locked objects.
 */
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
#include "storage/target/s3/s3.h"

/* ---- Addresses ---- */

static bool is_unreserved(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '.' || c == '_' || c == '~';
}

void sr_s3_encode(struct sr_buf *out, const char *text, bool keep_slash)
{
    static const char digits[] = "0123456789ABCDEF";
    for (; *text != 0; text++) {
        unsigned char c = (unsigned char)*text;
        if (is_unreserved(*text) || (c == '/' && keep_slash)) {
            sr_buf_append_u8(out, c);
        } else {
            sr_buf_append_u8(out, '%');
            sr_buf_append_u8(out, (uint8_t)digits[c >> 4]);
            sr_buf_append_u8(out, (uint8_t)digits[c & 15]);
        }
    }
}

char *sr_s3_address(const struct sr_s3 *s3, const char *name, const char *query)
{
    struct sr_buf out = {0};
    sr_buf_append(&out, s3->origin, strlen(s3->origin));
    sr_buf_append_u8(&out, '/');
    if (!s3->virtual_host) {
        sr_s3_encode(&out, s3->bucket, true);
        if (name != NULL) {
            sr_buf_append_u8(&out, '/');
        }
    }
    if (name != NULL) {
        sr_s3_encode(&out, s3->prefix, true);
        sr_s3_encode(&out, name, true);
    }
    if (query[0] != 0) {
        sr_buf_append_u8(&out, '?');
        sr_buf_append(&out, query, strlen(query));
    }
    sr_buf_append_u8(&out, 0);
    return (char *)out.data;
}

/* ---- Errors ---- */

#define CLOCK_TEXT_MAX 96
/* S3 accepts up to 15 minutes of clock skew. Skew below this threshold is never the cause. */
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
static void explain(struct sr_s3_request *request)
{
    const struct sr_service_error *error = &request->error;
    const struct sr_http_exchange *exchange = &request->exchange;
    const struct sr_retry_decision *decision = &request->decision;
    const char *region = error->region[0] != 0 ? error->region : exchange->response.region;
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

static void add_range(struct sr_s3_request *request)
{
    sr_s3_header(request, "range", "bytes=0-0");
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
static void fetch_error_details(struct sr_s3_request *head)
{
    struct sr_s3_request get = {.method = SR_HTTP_GET,
                                .address = sr_strdup(head->address),
                                .best_effort = true,
                                .prepare = add_range,
                                .on_data = discard_body};
    if (sr_s3_request_run(head->s3, &get, NULL) == SR_REJECTED) {
        head->err = get.err;
    }
    sr_s3_request_close(&get);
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

static void append(struct sr_s3_request *request, const char *line)
{
    struct curl_slist *longer = curl_slist_append(request->headers, line);
    sr_check(longer != NULL);
    request->headers = longer;
}

void sr_s3_header(struct sr_s3_request *request, const char *name, const char *value)
{
    SR_AUTO_PTR(sr_free) char *line = sr_alloc(strlen(name) + strlen(value) + 3);
    sprintf(line, "%s: %s", name, value);
    append(request, line);
}

static void add_token(struct sr_s3_request *request)
{
    static const char name[] = "x-amz-security-token: ";
    const char *token = request->s3->credentials->session_token;
    size_t size = sizeof(name) + strlen(token);
    char *line = sr_secret_alloc(size);
    snprintf(line, size, "%s%s", name, token);
    append(request, line);
    sr_secret_free(line, size);
}

/* libcurl keeps its list on the heap. Wipe it, because it contains the token. */
static void drop_headers(struct sr_s3_request *request)
{
    for (struct curl_slist *at = request->headers; at != NULL; at = at->next) {
        sr_secret_wipe(at->data, strlen(at->data));
    }
    curl_slist_free_all(request->headers);
    request->headers = NULL;
}

static bool digest_body(struct sr_s3_request *request)
{
    uint8_t sha256[EVP_MAX_MD_SIZE], md5[EVP_MAX_MD_SIZE];
    unsigned sha256_size = 0, md5_size = 0;
    const void *body = request->body_size == 0 ? "" : request->body;
    if (EVP_Digest(body, request->body_size, sha256, &sha256_size, EVP_sha256(), NULL) != 1 ||
        EVP_Digest(body, request->body_size, md5, &md5_size, EVP_md5(), NULL) != 1) {
        return false;
    }
    sr_hex(sha256, sha256_size, request->body_hash);
    EVP_EncodeBlock((unsigned char *)request->body_md5, md5, (int)md5_size);
    EVP_EncodeBlock((unsigned char *)request->body_sha256, sha256, (int)sha256_size);
    request->has_digest = true;
    return true;
}

static void make_headers(struct sr_s3_request *request)
{
    drop_headers(request);
    sr_s3_header(request, "x-amz-content-sha256", request->body_hash);
    if (request->s3->credentials->session_token[0] != 0) {
        add_token(request);
    }
    if (request->method == SR_HTTP_PUT || request->method == SR_HTTP_POST) {
        sr_s3_header(request, "content-type", "application/octet-stream");
        if (request->method == SR_HTTP_PUT || request->body_size > 0) {
            sr_s3_header(request, "content-md5", request->body_md5);
        }
    }
    if (request->prepare != NULL) {
        request->prepare(request);
    }
}

/* ---- Attempts ---- */

static void end_request(struct sr_s3_request *request, int status)
{
    request->status = status;
    request->state = SR_S3_ENDED;
}

/* Read the credentials, and count when they have changed. Never SR_NOT_FOUND, which callers would
 * take for a deleted object. */
static int load_credentials(struct sr_s3 *s3)
{
    struct sr_credentials *fresh = sr_secret_alloc(sizeof(*fresh));
    struct sr_credentials_source source = {.file = s3->credentials_file,
                                           .profile = s3->profile,
                                           .command = s3->credentials_command,
                                           .region = s3->region,
                                           .proxy = s3->proxy,
                                           .ca_file = s3->ca_file,
                                           .canceled = &s3->base.canceled};
    int status = sr_credentials_load(&source, fresh, &s3->credentials_err);
    s3->credentials_err.status = status == SR_NOT_FOUND ? SR_REJECTED : status;
    s3->credentials_ns = sr_clock_monotonic_ns();
    if (status == SR_OK) {
        const struct sr_credentials *now = s3->credentials;
        if (strcmp(fresh->access_key, now->access_key) != 0 ||
            strcmp(fresh->secret_key, now->secret_key) != 0 ||
            strcmp(fresh->session_token, now->session_token) != 0) {
            s3->credentials_count++;
        }
        memcpy(s3->credentials, fresh, sizeof(*fresh));
    }
    sr_secret_free(fresh, sizeof(*fresh));
    return s3->credentials_err.status;
}

/* If there are no new credentials, keep the old ones for as long as the server accepts them. */
static int ensure_credentials(struct sr_s3 *s3)
{
    const struct sr_credentials *now = s3->credentials;
    if (now->access_key[0] == 0) {
        return load_credentials(s3);
    }
    if (now->expires_ms != 0 && now->expires_ms < sr_clock_wall_ms() + EXPIRY_MARGIN_MS &&
        sr_clock_monotonic_ns() - s3->credentials_ns >= RELOAD_INTERVAL_NS) {
        (void)load_credentials(s3);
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
static void renew_credentials(struct sr_s3_request *request)
{
    if (request->credentials_count != request->s3->credentials_count ||
        request->credentials_renewed || request->best_effort) {
        return;
    }
    struct sr_retry_decision outage = without_credentials(load_credentials(request->s3));
    request->credentials_renewed = !outage.retry;
    request->decision = outage.retry ? outage : request->decision;
}

/* Decide whether to try again, and when. */
static bool schedule_retry(struct sr_s3_request *request)
{
    uint64_t random = 0;
    if (!request->decision.retry || request->best_effort) {
        return false;
    }
    /* With new credentials it is a new request, so it is tried even after the last attempt. */
    if (request->decision.credentials ? request->credentials_count == request->s3->credentials_count
                                      : request->attempt >= request->s3->max_attempts) {
        return false;
    }
    if (getrandom(&random, sizeof(random), 0) != sizeof(random)) {
        random = 0; /* no jitter */
    }
    uint64_t wait_ms =
        sr_retry_wait_ms(request->attempt + 1, request->exchange.response.retry_after_s, random);
    request->retry_at_ns =
        sr_clock_monotonic_ns() + (request->decision.credentials ? 0 : wait_ms * MS_NS);
    request->state = SR_S3_WAITING;
    request->s3->base.stats.retries++;
    return true;
}

static void attempt(struct sr_s3_request *request)
{
    struct sr_s3 *s3 = request->s3;
    struct sr_http_exchange *exchange = &request->exchange;
    if (atomic_load(&s3->base.canceled) && !request->best_effort) {
        end_request(request, sr_err_set(&request->err, SR_CLOSED, "the node is shutting down"));
        return;
    }
    request->attempt++;
    int status = ensure_credentials(s3);
    if (status != SR_OK) {
        request->decision = without_credentials(status);
        if (!schedule_retry(request)) {
            request->err = s3->credentials_err;
            end_request(request, status);
        }
        return;
    }
    if (!request->has_digest && !digest_body(request)) {
        end_request(request,
                    sr_err_set(&request->err, SR_CRYPTO, "failed to hash the request body"));
        return;
    }
    make_headers(request);
    exchange->method = request->method;
    exchange->url = request->address;
    exchange->headers = request->headers;
    exchange->credentials = s3->credentials;
    exchange->body = request->body;
    exchange->body_size = request->body_size;
    exchange->bytes_per_second = request->bytes_per_second;
    exchange->timeout_ms = request->best_effort ? BEST_EFFORT_TIMEOUT_MS : 0;
    exchange->ignore_cancel = request->best_effort;
    exchange->is_long_running = request->is_long_running;
    exchange->on_data = request->on_data;
    exchange->data_arg = request->arg;
    exchange->moved_bytes = &s3->base.moved_bytes;
    request->credentials_count = s3->credentials_count;
    s3->base.stats.requests++;
    status = sr_http_start(s3->http, exchange, &request->err);
    if (status != SR_OK) {
        end_request(request, status);
        return;
    }
    request->state = SR_S3_RUNNING;
}

void sr_s3_request_start(struct sr_s3 *s3, struct sr_s3_request *request)
{
    sr_check(request->state == SR_S3_IDLE || request->state == SR_S3_ENDED);
    request->s3 = s3;
    request->attempt = 0;
    request->decision = (struct sr_retry_decision){0};
    attempt(request);
}

/* ---- Results ---- */

static struct sr_retry_decision classify_response(struct sr_s3_request *request)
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
    sr_xml_error(sr_s3_response_body(request), error);
    struct sr_retry_decision decision = sr_retry_response(exchange->response.status, error->code);
    /* A HEAD response has no body that would identify a credentials error. */
    if (request->method == SR_HTTP_HEAD &&
        (exchange->response.status == 400 || exchange->response.status == 403)) {
        decision =
            (struct sr_retry_decision){.status = SR_REJECTED, .retry = true, .credentials = true};
    }
    return decision;
}

static void finish_attempt(struct sr_s3_request *request)
{
    struct sr_http_exchange *exchange = &request->exchange;
    request->s3->base.stats.sent_bytes += exchange->sent_bytes;
    request->s3->base.stats.received_bytes += exchange->received_bytes;
    request->s3->is_cloud_storage |= exchange->response.is_cloud_storage;
    if (exchange->data_status != SR_OK) { /* on_data has set the error */
        end_request(request, exchange->data_status);
        return;
    }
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
        if (needs_credentials && request->s3->credentials_err.status != SR_OK) {
            (void)sr_err_prefix(&request->err, "failed to renew the credentials (%s)",
                                request->s3->credentials_err.text);
        }
        end_request(request, request->decision.status);
    }
}

unsigned sr_s3_request_step(struct sr_s3_request *request)
{
    if (request->state == SR_S3_RUNNING && request->exchange.done) {
        finish_attempt(request);
    }
    if (request->state == SR_S3_WAITING) {
        uint64_t now_ns = sr_clock_monotonic_ns();
        if (now_ns < request->retry_at_ns && !atomic_load(&request->s3->base.canceled)) {
            uint64_t left_ms = (request->retry_at_ns - now_ns) / MS_NS + 1;
            return left_ms < STEP_MS ? (unsigned)left_ms : STEP_MS;
        }
        attempt(request);
    }
    return request->state == SR_S3_ENDED ? 0 : STEP_MS;
}

int sr_s3_request_run(struct sr_s3 *s3, struct sr_s3_request *request, struct sr_err *err)
{
    sr_s3_request_start(s3, request);
    for (unsigned wait_ms = 0; request->state != SR_S3_ENDED;) {
        sr_http_step(s3->http, wait_ms);
        wait_ms = sr_s3_request_step(request);
    }
    if (request->method == SR_HTTP_HEAD && request->status == SR_REJECTED &&
        request->exchange.response.status >= 400) {
        fetch_error_details(request);
    }
    if (request->status != SR_OK && err != NULL) {
        *err = request->err;
    }
    return request->status;
}

void sr_s3_request_close(struct sr_s3_request *request)
{
    if (request->s3 != NULL) {
        sr_http_close(request->s3->http, &request->exchange);
    }
    drop_headers(request);
    sr_free(request->address);
    memset(request, 0, sizeof(*request));
}
