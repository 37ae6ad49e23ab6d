/* SPDX-License-Identifier: Apache-2.0
 *
 * Puts an object to S3. One that fits into a single part is sent in one request, at the end. A
 * larger one is a multipart upload: each part is sent as soon as it is full, and S3 creates the
 * object when the upload is completed.
 */
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "base/rfc3339.h"
#include "storage/target/s3/s3.h"

#define SR_S3_PARTS_MAX    10000 /* S3's limit per upload */
#define EXPECTED_PARTS_MAX 8000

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
    char upload[SR_XML_TEXT_MAX]; /* "": everything fits into one part so far */
    struct sr_s3_part parts[SR_TARGET_UPLOAD_CONCURRENCY_MAX + 1];
    unsigned part_count; /* upload_concurrency, plus one being filled */
    struct sr_s3_part *filling;
    struct sr_s3_sent *sent; /* by number - 1 */
    unsigned sent_count, sent_capacity;
};

/* ---- Parts ----
 *
 * Several parts are uploaded at a time. Each has a buffer, and one more is being filled. */

static void add_checksum(struct sr_s3_request *request)
{
    sr_s3_header(request, "x-amz-checksum-sha256", request->body_sha256);
    sr_s3_header(request, "x-amz-sdk-checksum-algorithm", "SHA256");
}

/* The etag is copied into an XML document, so it must not contain markup. */
static bool is_etag(const char *etag)
{
    size_t size = strcspn(etag, "<>&");
    return size > 0 && etag[size] == 0 && size < sizeof(((struct sr_s3_sent *)NULL)->etag);
}

/* Records the ETag of the uploaded @part. */
static int record_etag(struct sr_s3_put *put, struct sr_s3_part *part, struct sr_err *err)
{
    struct sr_s3_sent *sent = &put->sent[part->number - 1];
    const char *etag = part->request.exchange.response.etag;
    if (!is_etag(etag)) {
        return sr_err_set(err, SR_FORMAT, "the response for part %u has no valid ETag",
                          part->number);
    }
    snprintf(sent->etag, sizeof(sent->etag), "%.*s", (int)sizeof(sent->etag) - 1, etag);
    snprintf(sent->sha256, sizeof(sent->sha256), "%s", part->request.body_sha256);
    return SR_OK;
}

/* Continue all parts that are being sent. @ret_wait_ms: how long the caller may wait before the
 * next step. */
static int step(struct sr_s3_put *put, unsigned *ret_wait_ms, unsigned *ret_in_flight,
                struct sr_err *err)
{
    *ret_wait_ms = 1000;
    *ret_in_flight = 0;
    for (unsigned i = 0; i < put->part_count; i++) {
        struct sr_s3_part *part = &put->parts[i];
        if (!part->used || part == put->filling) {
            continue;
        }
        unsigned wait_ms = sr_s3_request_step(&part->request);
        if (part->request.state != SR_S3_ENDED) {
            (*ret_in_flight)++;
            *ret_wait_ms = wait_ms < *ret_wait_ms ? wait_ms : *ret_wait_ms;
            continue;
        }
        int status = part->request.status;
        if (status != SR_OK) {
            sr_err_set(err, status, "part %u: %.400s", part->number, part->request.err.text);
        } else {
            status = record_etag(put, part, err);
        }
        sr_s3_request_close(&part->request);
        part->used = false;
        SR_TRY(status);
    }
    return SR_OK;
}

static struct sr_s3_part *find_free(struct sr_s3_put *put)
{
    for (unsigned i = 0; i < put->part_count; i++) {
        if (!put->parts[i].used) {
            return &put->parts[i];
        }
    }
    return NULL;
}

/* Wait for a free part to fill. Fails if any part that was being sent has failed. */
static int parts_acquire(struct sr_s3_put *put, struct sr_s3_part **ret, struct sr_err *err)
{
    struct sr_s3_part *part = NULL;
    unsigned wait_ms = 0, in_flight = 0;
    SR_TRY(step(put, &wait_ms, &in_flight, err));
    while ((part = find_free(put)) == NULL) {
        sr_http_step(put->s3->http, wait_ms);
        SR_TRY(step(put, &wait_ms, &in_flight, err));
    }
    if (part->data == NULL) {
        part->data = sr_try_alloc(put->part_bytes);
        if (part->data == NULL) {
            return sr_err_set(err, SR_LIMIT, "out of memory for a part buffer");
        }
    }
    part->used = true;
    part->size = 0;
    *ret = part;
    return SR_OK;
}

static void grow_sent(struct sr_s3_put *put)
{
    if (put->sent_count == put->sent_capacity) {
        put->sent_capacity = put->sent_capacity == 0 ? 64 : put->sent_capacity * 2;
        put->sent = sr_realloc(put->sent, put->sent_capacity * sizeof(*put->sent));
    }
    memset(&put->sent[put->sent_count++], 0, sizeof(*put->sent));
}

/* Share the rate limit among the parts. 0: no limit. */
static uint64_t part_speed(const struct sr_s3 *s3)
{
    uint64_t speed = s3->bytes_per_second / s3->upload_concurrency;
    return s3->bytes_per_second > 0 && speed == 0 ? 1 : speed;
}

/* Continue sending, without waiting. */
static int parts_pump(struct sr_s3_put *put, struct sr_err *err)
{
    unsigned wait_ms = 0, in_flight = 0;
    sr_http_step(put->s3->http, 0);
    return step(put, &wait_ms, &in_flight, err);
}

/* Start to send @part, with the next number. */
static int parts_send(struct sr_s3_put *put, struct sr_s3_part *part, struct sr_err *err)
{
    struct sr_s3 *s3 = put->s3;
    struct sr_buf query = {0};
    char number[32];
    if (put->sent_count == SR_S3_PARTS_MAX) {
        return sr_err_set(err, SR_LIMIT,
                          "an object has at most %d parts of %zu bytes: increase part_bytes",
                          SR_S3_PARTS_MAX, put->part_bytes);
    }
    grow_sent(put);
    part->number = put->sent_count;
    snprintf(number, sizeof(number), "partNumber=%u&uploadId=", part->number);
    sr_buf_append(&query, number, strlen(number));
    sr_s3_encode(&query, put->upload, false);
    sr_buf_append_u8(&query, 0);
    part->request = (struct sr_s3_request){
        .method = SR_HTTP_PUT,
        .address = sr_s3_address(s3, put->base.name, (const char *)query.data),
        .body = part->data,
        .body_size = part->size,
        .bytes_per_second = part_speed(s3),
        .prepare = s3->checksum_sha256 ? add_checksum : NULL};
    sr_buf_close(&query);
    sr_s3_request_start(s3, &part->request);
    return parts_pump(put, err);
}

/* Wait until all parts have arrived. */
static int parts_wait(struct sr_s3_put *put, struct sr_err *err)
{
    unsigned wait_ms = 0, in_flight = 0;
    SR_TRY(step(put, &wait_ms, &in_flight, err));
    while (in_flight > 0) {
        sr_http_step(put->s3->http, wait_ms);
        SR_TRY(step(put, &wait_ms, &in_flight, err));
    }
    return SR_OK;
}

/* Stop all requests and free all parts. */
static void parts_close(struct sr_s3_put *put)
{
    for (unsigned i = 0; i < put->part_count; i++) {
        sr_s3_request_close(&put->parts[i].request);
        sr_free(put->parts[i].data);
    }
    sr_free(put->sent);
    put->part_count = 0;
    put->sent = NULL;
}

/* ---- Object attributes ---- */

static const char *lock_mode(const struct sr_s3_put *put)
{
    return put->s3->object_lock_mode == SR_TARGET_LOCK_COMPLIANCE ? "COMPLIANCE" : "GOVERNANCE";
}

static void lock_date(const struct sr_s3_put *put, char out[SR_RFC3339_CHARS])
{
    sr_rfc3339_text(put->base.options.retain_until_ms / 1000 * 1000, out);
}

static void add_lock(struct sr_s3_request *request, const struct sr_s3_put *put)
{
    char date[SR_RFC3339_CHARS];
    lock_date(put, date);
    sr_s3_header(request, "x-amz-object-lock-mode", lock_mode(put));
    sr_s3_header(request, "x-amz-object-lock-retain-until-date", date);
}

static void add_acl(struct sr_s3_request *request, const struct sr_s3 *s3)
{
    const char *acl = s3->acl != NULL ? s3->acl : s3->acl_rejected ? SR_S3_ACL_NONE : SR_S3_ACL;
    if (strcmp(acl, SR_S3_ACL_NONE) != 0) {
        sr_s3_header(request, "x-amz-acl", acl);
    }
}

static void add_attributes(struct sr_s3_request *request)
{
    const struct sr_s3_put *put = request->arg;
    const struct sr_s3 *s3 = put->s3;
    add_acl(request, s3);
    if (s3->storage_class != NULL) {
        sr_s3_header(request, "x-amz-storage-class", s3->storage_class);
    }
    if (s3->sse != SR_TARGET_SSE_NONE) {
        sr_s3_header(request, "x-amz-server-side-encryption",
                     s3->sse == SR_TARGET_SSE_KMS ? "aws:kms" : "AES256");
    }
    if (s3->sse_kms_key != NULL) {
        sr_s3_header(request, "x-amz-server-side-encryption-aws-kms-key-id", s3->sse_kms_key);
    }
    if (put->base.options.retain_until_ms != 0) {
        add_lock(request, put);
    }
    if (s3->checksum_sha256) {
        if (request->method == SR_HTTP_POST) {
            sr_s3_header(request, "x-amz-checksum-algorithm", "SHA256");
        } else {
            sr_s3_header(request, "x-amz-checksum-sha256", request->body_sha256);
            sr_s3_header(request, "x-amz-sdk-checksum-algorithm", "SHA256");
        }
    }
}

/* Send the request that creates the object. Some servers do not support ACLs, and some credentials
 * may not set them. If the default ACL may be the problem, try again without it. */
static int run_create_request(struct sr_s3_put *put, struct sr_s3_request *request,
                              struct sr_err *err)
{
    struct sr_s3 *s3 = put->s3;
    struct sr_err cause = {0};
    int status = sr_s3_request_run(s3, request, &cause);
    long http_status = request->exchange.response.status;
    bool may_be_acl = (http_status == 400 || http_status == 403 || http_status == 501) &&
                      request->decision.hint == NULL && s3->acl == NULL && !s3->acl_rejected;
    if (status != SR_OK && may_be_acl) {
        s3->acl_rejected = true;
        s3->acl_rejected = sr_s3_request_run(s3, request, NULL) == SR_OK;
        status = s3->acl_rejected ? SR_OK : status;
    }
    if (status == SR_OK && may_be_acl) {
        sr_log(
            SR_LOG_WARN, "backup",
            "uploaded without the default ACL; the bucket owner may be unable to read the object",
            "target=%s reason=\"%s\"", s3->base.title, cause.text);
    } else if (status != SR_OK && err != NULL) {
        *err = cause;
    }
    return status;
}

/* ---- The upload ---- */

static char *upload_address(const struct sr_s3_put *put)
{
    static const char name[] = "uploadId=";
    SR_AUTO(sr_buf_close) struct sr_buf query = {0};
    sr_buf_append(&query, name, strlen(name));
    sr_s3_encode(&query, put->upload, false);
    sr_buf_append_u8(&query, 0);
    char *address = sr_s3_address(put->s3, put->base.name, (const char *)query.data);
    return address;
}

static int on_initiated(void *arg, const char *parent, const char *name, const char *text,
                        struct sr_err *err)
{
    struct sr_s3_put *put = arg;
    (void)parent;
    (void)err;
    if (strcmp(name, "UploadId") == 0) {
        snprintf(put->upload, sizeof(put->upload), "%s", text);
    }
    return SR_OK;
}

static int begin_upload(struct sr_s3_put *put, struct sr_err *err)
{
    SR_AUTO(sr_s3_request_close)
    struct sr_s3_request request = {.method = SR_HTTP_POST,
                                    .address = sr_s3_address(put->s3, put->base.name, "uploads="),
                                    .body = "",
                                    .prepare = add_attributes,
                                    .arg = put};
    SR_TRY_PREFIX(run_create_request(put, &request, err), err, "start a multipart upload");
    SR_TRY_PREFIX(sr_xml_read(sr_s3_response_body(&request), on_initiated, put, err), err,
                  "start a multipart upload");
    if (put->upload[0] == 0) {
        return sr_err_set(err, SR_FORMAT,
                          "start a multipart upload: the response has no upload ID");
    }
    return SR_OK;
}

static struct sr_buf list_parts(const struct sr_s3_put *put)
{
    struct sr_buf out = {0};
    sr_buf_append_text(&out, "<CompleteMultipartUpload "
                             "xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
    for (unsigned i = 0; i < put->sent_count; i++) {
        char number[16];
        snprintf(number, sizeof(number), "%u", i + 1);
        sr_buf_append_text(&out, "<Part><PartNumber>");
        sr_buf_append_text(&out, number);
        sr_buf_append_text(&out, "</PartNumber><ETag>");
        sr_buf_append_text(&out, put->sent[i].etag);
        sr_buf_append_text(&out, "</ETag>");
        if (put->s3->checksum_sha256) {
            sr_buf_append_text(&out, "<ChecksumSHA256>");
            sr_buf_append_text(&out, put->sent[i].sha256);
            sr_buf_append_text(&out, "</ChecksumSHA256>");
        }
        sr_buf_append_text(&out, "</Part>");
    }
    sr_buf_append_text(&out, "</CompleteMultipartUpload>");
    return out;
}

/* If the response to an earlier attempt was lost, the retry finds no such upload. It was then
 * probably completed, and the caller verifies the object. With replace, that proves nothing,
 * because the old object has the same name. */
static int complete_upload(struct sr_s3_put *put, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf parts = list_parts(put);
    struct sr_s3_request request = {.method = SR_HTTP_POST,
                                    .address = upload_address(put),
                                    .is_long_running = true,
                                    .body = parts.data,
                                    .body_size = parts.size};
    int status = sr_s3_request_run(put->s3, &request, err);
    if (status == SR_NOT_FOUND && request.attempt > 1) {
        status = put->base.options.replace ? sr_err_set(err, SR_NETWORK, "the outcome is unknown")
                                           : SR_OK;
    }
    if (status == SR_OK) {
        put->upload[0] = 0;
    } else {
        sr_err_prefix(err, "complete an upload of %u parts", put->sent_count);
    }
    sr_s3_request_close(&request);
    return status;
}

static void abort_upload(struct sr_s3_put *put, bool best_effort)
{
    struct sr_s3_request request = {
        .method = SR_HTTP_DELETE, .address = upload_address(put), .best_effort = best_effort};
    sr_s3_request_run(put->s3, &request, NULL);
    sr_s3_request_close(&request);
}

/* @status: why the put ends. If the target could not be reached, do not wait for it again. */
static void discard(struct sr_s3_put *put, int status)
{
    bool best_effort = atomic_load(&put->s3->base.canceled) || status == SR_NETWORK ||
                       status == SR_TIMEOUT || status == SR_CLOSED;
    parts_close(put);
    if (put->upload[0] != 0) {
        abort_upload(put, best_effort);
    }
    sr_free(put);
}

/* ---- Begin and write ---- */

int sr_s3_put_begin(struct sr_target *target, const char *name,
                    const struct sr_target_put_options *options, struct sr_target_put **ret,
                    struct sr_err *err)
{
    (void)name;
    (void)err;
    struct sr_s3_put *put = sr_zalloc(sizeof(*put));
    put->s3 = sr_s3_of(target);
    put->part_bytes = options->single_request_bytes > put->s3->part_bytes
                          ? options->single_request_bytes
                          : put->s3->part_bytes;
    size_t needed = (size_t)(options->expected_bytes / EXPECTED_PARTS_MAX);
    put->part_bytes = needed > put->part_bytes ? needed : put->part_bytes;
    put->part_count = put->s3->upload_concurrency + 1;
    *ret = &put->base;
    return SR_OK;
}

static int send_filled(struct sr_s3_put *put, struct sr_err *err)
{
    struct sr_s3_part *part = put->filling;
    if (put->upload[0] == 0) {
        SR_TRY(begin_upload(put, err));
    }
    put->filling = NULL;
    return parts_send(put, part, err);
}

int sr_s3_put_write(struct sr_target_put *base, const void *data, size_t size, struct sr_err *err)
{
    struct sr_s3_put *put = (struct sr_s3_put *)base;
    size_t part_bytes = put->part_bytes;
    const uint8_t *at = data;
    while (size > 0) {
        if (put->filling != NULL && put->filling->size == part_bytes) {
            SR_TRY(send_filled(put, err));
        }
        if (put->filling == NULL) {
            SR_TRY(parts_acquire(put, &put->filling, err));
        }
        struct sr_s3_part *part = put->filling;
        size_t chunk = size < part_bytes - part->size ? size : part_bytes - part->size;
        memcpy(part->data + part->size, at, chunk);
        part->size += chunk;
        at += chunk;
        size -= chunk;
    }
    if (atomic_load(&put->s3->base.canceled)) {
        return sr_err_set(err, SR_CLOSED, "the node is shutting down");
    }
    return put->sent_count > 0 ? parts_pump(put, err) : SR_OK;
}

/* ---- Finish ---- */

static int put_single_request(struct sr_s3_put *put, struct sr_err *err)
{
    const struct sr_s3_part *part = put->filling;
    struct sr_s3_request request = {.method = SR_HTTP_PUT,
                                    .address = sr_s3_address(put->s3, put->base.name, ""),
                                    .body = part == NULL ? (const uint8_t *)"" : part->data,
                                    .body_size = part == NULL ? 0 : part->size,
                                    .bytes_per_second = put->s3->bytes_per_second,
                                    .prepare = add_attributes,
                                    .arg = put};
    int status = run_create_request(put, &request, err);
    sr_s3_request_close(&request);
    return status;
}

/* Some servers (Ceph 16) ignore an upload's lock headers, so lock the object after the upload. */
static int lock_afterwards(struct sr_s3_put *put, struct sr_err *err)
{
    char document[160], date[SR_RFC3339_CHARS];
    lock_date(put, date);
    int size = snprintf(document, sizeof(document),
                        "<Retention><Mode>%s</Mode><RetainUntilDate>%s</RetainUntilDate>"
                        "</Retention>",
                        lock_mode(put), date);
    struct sr_s3_request request = {.method = SR_HTTP_PUT,
                                    .address = sr_s3_address(put->s3, put->base.name, "retention="),
                                    .body = document,
                                    .body_size = (size_t)size};
    int status = sr_s3_request_run(put->s3, &request, err);
    sr_s3_request_close(&request);
    SR_TRY_PREFIX(status, err, "the object was uploaded, but is not locked");
    return SR_OK;
}

/* A server without object lock may treat the lock request as a put and overwrite the object, so
 * verify it again. */
static int verify_lock(struct sr_s3_put *put, uint64_t until_ms, struct sr_target_object *ret,
                       struct sr_err *err)
{
    SR_TRY(sr_s3_head(&put->s3->base, put->base.name, ret, err));
    if (ret->size != put->base.size || ret->retain_until_ms < until_ms) {
        return sr_err_set(
            err, SR_REJECTED,
            "the object was uploaded, but is not locked: the server does not support object lock");
    }
    return SR_OK;
}

/* Verifies the uploaded object's size and lock. */
static int verify_object(struct sr_s3_put *put, struct sr_target_object *ret, struct sr_err *err)
{
    uint64_t until_ms = put->base.options.retain_until_ms / 1000 * 1000;
    SR_TRY_PREFIX(sr_s3_head(&put->s3->base, put->base.name, ret, err), err, "verify the upload");
    if (ret->size != put->base.size) {
        return sr_err_set(err, SR_CORRUPT,
                          "verify the upload: size mismatch: %llu of %llu bytes stored",
                          (unsigned long long)ret->size, (unsigned long long)put->base.size);
    }
    if (ret->retain_until_ms < until_ms) {
        SR_TRY(lock_afterwards(put, err));
        SR_TRY(verify_lock(put, until_ms, ret, err));
    }
    return SR_OK;
}

/* Removes an object that failed verification. Keeps it after a network error, because it may be
 * intact, and with replace, because it may be the old object. */
static void remove_bad_object(struct sr_s3_put *put, int status)
{
    bool is_known =
        status != SR_NETWORK && status != SR_TIMEOUT && status != SR_AGAIN && status != SR_CLOSED;
    if (is_known && !put->base.options.replace) {
        (void)sr_s3_remove(&put->s3->base, put->base.name, NULL);
    }
}

static int finish_put(struct sr_s3_put *put, struct sr_target_object *ret, struct sr_err *err)
{
    if (put->upload[0] == 0) {
        SR_TRY(put_single_request(put, err));
    } else {
        SR_TRY(send_filled(put, err));
        SR_TRY(parts_wait(put, err));
        SR_TRY(complete_upload(put, err));
    }
    int status = verify_object(put, ret, err);
    if (status != SR_OK) {
        remove_bad_object(put, status);
    }
    return status;
}

int sr_s3_put_finish(struct sr_target_put *base, struct sr_target_object *ret, struct sr_err *err)
{
    struct sr_s3_put *put = (struct sr_s3_put *)base;
    int status = finish_put(put, ret, err);
    discard(put, status);
    return status;
}

void sr_s3_put_abort(struct sr_target_put *base)
{
    discard((struct sr_s3_put *)base, base->failed ? SR_NETWORK : SR_OK);
}
