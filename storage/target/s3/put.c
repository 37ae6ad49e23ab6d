/* SPDX-License-Identifier: Apache-2.0
 *
 * Puts an object to S3. One that fits into a single part is sent in one request, at the end. A
 * larger one is a multipart upload: each part is sent as soon as it is full, and S3 creates the
 * object when the upload is completed.
 *
 * A put succeeds only after a HEAD has shown the object with the expected size and lock. A
 * multipart upload that fails is aborted, because its parts would stay in the bucket, where no
 * listing of objects shows them.
 */
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "base/rfc3339.h"
#include "storage/target/bucket/parts.h"
#include "storage/target/s3/s3.h"

struct sr_s3_sent {
    char etag[72];   /* with its quotes */
    char sha256[48]; /* base64 */
};

struct sr_s3_put {
    struct sr_parts parts;
    char upload[SR_XML_TEXT_MAX]; /* "": everything fits into one part so far */
    struct sr_s3_sent *sent;      /* by number - 1 */
    unsigned sent_count, sent_capacity;
};

/* ---- Parts ---- */

static void add_checksum(struct sr_bucket_request *request)
{
    sr_bucket_header(request, "x-amz-checksum-sha256", request->body_sha256);
    sr_bucket_header(request, "x-amz-sdk-checksum-algorithm", "SHA256");
}

/* The etag is copied into an XML document, so it must not contain markup. */
static bool is_etag(const char *etag)
{
    size_t size = strcspn(etag, "<>&");
    return size > 0 && etag[size] == 0 && size < sizeof(((struct sr_s3_sent *)NULL)->etag);
}

/* Records the ETag of the uploaded @part. */
static int record_etag(struct sr_parts *parts, struct sr_part *part, struct sr_err *err)
{
    sr_check(part->number >= 1 && part->number <= ((struct sr_s3_put *)parts)->sent_count);
    struct sr_s3_put *put = (struct sr_s3_put *)parts;
    struct sr_s3_sent *sent = &put->sent[part->number - 1];
    const char *etag = sr_bucket_response_header(&part->request, "etag");
    if (!is_etag(etag)) {
        return sr_err_set(err, SR_FORMAT, "the response for part %u has no valid ETag",
                          part->number);
    }
    snprintf(sent->etag, sizeof(sent->etag), "%.*s", (int)sizeof(sent->etag) - 1, etag);
    snprintf(sent->sha256, sizeof(sent->sha256), "%s", part->request.body_sha256);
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

/* ---- Object attributes ---- */

static void lock_date(const struct sr_s3_put *put, char out[SR_RFC3339_CHARS])
{
    sr_rfc3339_text(put->parts.base.options.retain_until_ms / 1000 * 1000, out);
}

static void add_lock(struct sr_bucket_request *request, const struct sr_s3_put *put)
{
    char date[SR_RFC3339_CHARS];
    lock_date(put, date);
    sr_bucket_header(request, "x-amz-object-lock-mode", sr_s3_lock_mode(put->parts.bucket));
    sr_bucket_header(request, "x-amz-object-lock-retain-until-date", date);
}

static void add_acl(struct sr_bucket_request *request, struct sr_bucket *bucket)
{
    const char *acl = bucket->config.acl != NULL       ? bucket->config.acl
                      : sr_s3_of(bucket)->acl_rejected ? SR_S3_ACL_NONE
                                                       : SR_S3_ACL;
    if (strcmp(acl, SR_S3_ACL_NONE) != 0) {
        sr_bucket_header(request, "x-amz-acl", acl);
    }
}

static void add_attributes(struct sr_bucket_request *request)
{
    const struct sr_s3_put *put = request->arg;
    struct sr_bucket *bucket = put->parts.bucket;
    add_acl(request, bucket);
    if (bucket->config.storage_class != NULL) {
        sr_bucket_header(request, "x-amz-storage-class", bucket->config.storage_class);
    }
    if (bucket->config.sse != SR_TARGET_SSE_NONE) {
        sr_bucket_header(request, "x-amz-server-side-encryption",
                         bucket->config.sse == SR_TARGET_SSE_KMS ? "aws:kms" : "AES256");
    }
    if (bucket->config.sse_kms_key != NULL) {
        sr_bucket_header(request, "x-amz-server-side-encryption-aws-kms-key-id",
                         bucket->config.sse_kms_key);
    }
    if (put->parts.base.options.retain_until_ms != 0) {
        add_lock(request, put);
    }
    if (bucket->config.checksum_sha256) {
        if (request->method == SR_HTTP_POST) {
            sr_bucket_header(request, "x-amz-checksum-algorithm", "SHA256");
        } else {
            sr_bucket_header(request, "x-amz-checksum-sha256", request->body_sha256);
            sr_bucket_header(request, "x-amz-sdk-checksum-algorithm", "SHA256");
        }
    }
}

/* Send the request that creates the object. Some servers do not support ACLs, and some credentials
 * may not set them. If the default ACL may be the problem, try again without it. */
static int run_create_request(struct sr_s3_put *put, struct sr_bucket_request *request,
                              struct sr_err *err)
{
    struct sr_bucket *bucket = put->parts.bucket;
    struct sr_err cause = {0};
    int status = sr_bucket_request_run(bucket, request, &cause);
    long http_status = request->exchange.response.status;
    bool may_be_acl = (http_status == 400 || http_status == 403 || http_status == 501) &&
                      request->decision.hint == NULL && bucket->config.acl == NULL &&
                      !sr_s3_of(bucket)->acl_rejected;
    if (status != SR_OK && may_be_acl) {
        /* The flag makes add_acl omit the header in this attempt. It stays set only if that
         * succeeds, and otherwise the first error is reported. */
        sr_s3_of(bucket)->acl_rejected = true;
        sr_s3_of(bucket)->acl_rejected = sr_bucket_request_run(bucket, request, NULL) == SR_OK;
        status = sr_s3_of(bucket)->acl_rejected ? SR_OK : status;
    }
    if (status == SR_OK && may_be_acl) {
        sr_log(
            SR_LOG_WARN, "backup",
            "uploaded without the default ACL; the bucket owner may be unable to read the object",
            "target=%s reason=\"%s\"", bucket->base.title, cause.text);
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
    sr_url_encode(&query, put->upload, false);
    sr_buf_append_u8(&query, 0);
    char *address =
        sr_bucket_address(put->parts.bucket, put->parts.base.name, (const char *)query.data);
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
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {
        .method = SR_HTTP_POST,
        .address = sr_bucket_address(put->parts.bucket, put->parts.base.name, "uploads="),
        .body = "",
        .prepare = add_attributes,
        .arg = put};
    SR_TRY_PREFIX(run_create_request(put, &request, err), err, "start a multipart upload");
    SR_TRY_PREFIX(sr_xml_read(sr_bucket_response_body(&request), on_initiated, put, err), err,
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
        if (put->parts.bucket->config.checksum_sha256) {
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
    struct sr_bucket_request request = {.method = SR_HTTP_POST,
                                        .address = upload_address(put),
                                        .is_long_running = true,
                                        .body = parts.data,
                                        .body_size = parts.size};
    int status = sr_bucket_request_run(put->parts.bucket, &request, err);
    if (status == SR_NOT_FOUND && request.attempt > 1) {
        status = put->parts.base.options.replace
                     ? sr_err_set(err, SR_NETWORK, "the outcome is unknown")
                     : SR_OK;
    }
    if (status == SR_OK) {
        put->upload[0] = 0;
    } else {
        sr_err_prefix(err, "complete an upload of %u parts", put->sent_count);
    }
    sr_bucket_request_close(&request);
    return status;
}

static void abort_upload(struct sr_s3_put *put, bool best_effort)
{
    struct sr_bucket_request request = {
        .method = SR_HTTP_DELETE, .address = upload_address(put), .best_effort = best_effort};
    sr_bucket_request_run(put->parts.bucket, &request, NULL);
    sr_bucket_request_close(&request);
}

/* @status: why the put ends. If the target could not be reached, do not wait for it again. */
static void discard(struct sr_s3_put *put, int status)
{
    bool best_effort = atomic_load(&put->parts.bucket->base.canceled) || status == SR_NETWORK ||
                       status == SR_TIMEOUT || status == SR_CLOSED;
    /* The running parts are stopped before their upload is aborted. */
    sr_parts_close(&put->parts);
    sr_free(put->sent);
    if (put->upload[0] != 0) {
        abort_upload(put, best_effort);
    }
    sr_free(put);
}

/* ---- Begin ---- */

static int address_part(struct sr_parts *parts, struct sr_part *part, struct sr_err *err)
{
    struct sr_s3_put *put = (struct sr_s3_put *)parts;
    SR_AUTO(sr_buf_close) struct sr_buf query = {0};
    char number[16];
    if (put->upload[0] == 0) {
        SR_TRY(begin_upload(put, err));
    }
    grow_sent(put);
    snprintf(number, sizeof(number), "%u", part->number);
    sr_query_add(&query, "partNumber", number);
    sr_query_add(&query, "uploadId", put->upload);
    part->request.address =
        sr_bucket_address(parts->bucket, parts->base.name, sr_query_text(&query));
    part->request.prepare = parts->bucket->config.checksum_sha256 ? add_checksum : NULL;
    return SR_OK;
}

int sr_s3_put_begin(struct sr_target *target, const char *name,
                    const struct sr_target_put_options *options, struct sr_target_put **ret,
                    struct sr_err *err)
{
    (void)name;
    (void)err;
    struct sr_s3_put *put = sr_zalloc(sizeof(*put));
    sr_parts_init(&put->parts, sr_bucket_of(target), options);
    put->parts.address_part = address_part;
    put->parts.on_stored = record_etag;
    *ret = &put->parts.base;
    return SR_OK;
}

/* ---- Finish ---- */

static int put_single_request(struct sr_s3_put *put, struct sr_err *err)
{
    struct sr_bytes content = sr_parts_unsent(&put->parts);
    struct sr_bucket_request request = {
        .method = SR_HTTP_PUT,
        .address = sr_bucket_address(put->parts.bucket, put->parts.base.name, ""),
        .body = content.data,
        .body_size = content.size,
        .bytes_per_second = put->parts.bucket->config.bytes_per_second,
        .prepare = add_attributes,
        .arg = put};
    int status = run_create_request(put, &request, err);
    sr_bucket_request_close(&request);
    return status;
}

/* A server without object lock may treat the lock request as a put and overwrite the object, so
 * verify it again. */
static int verify_lock(struct sr_s3_put *put, uint64_t until_ms, struct sr_target_object *ret,
                       struct sr_err *err)
{
    SR_TRY(sr_s3_head(&put->parts.bucket->base, put->parts.base.name, ret, err));
    if (ret->size != put->parts.base.size || ret->retain_until_ms < until_ms) {
        return sr_err_set(
            err, SR_REJECTED,
            "the object was uploaded, but is not locked: the server does not support object lock");
    }
    return SR_OK;
}

/* Verifies the uploaded object's size and lock. */
static int verify_object(struct sr_s3_put *put, struct sr_target_object *ret, struct sr_err *err)
{
    uint64_t until_ms = put->parts.base.options.retain_until_ms / 1000 * 1000;
    SR_TRY_PREFIX(sr_s3_head(&put->parts.bucket->base, put->parts.base.name, ret, err), err,
                  "verify the upload");
    if (ret->size != put->parts.base.size) {
        return sr_err_set(err, SR_CORRUPT,
                          "verify the upload: size mismatch: %llu of %llu bytes stored",
                          (unsigned long long)ret->size, (unsigned long long)put->parts.base.size);
    }
    if (ret->retain_until_ms < until_ms) {
        /* Some servers (Ceph 16) ignore an upload's lock headers. */
        SR_TRY_PREFIX(sr_s3_set_lock(&put->parts.bucket->base, put->parts.base.name, until_ms, err),
                      err, "the object was uploaded, but is not locked");
        SR_TRY(verify_lock(put, until_ms, ret, err));
    }
    return SR_OK;
}

/* Removes an object that failed verification. Keeps it after a network error, because it may be
 * intact, and with replace, because it may be the old object. */
static void remove_bad_object(struct sr_s3_put *put, int status)
{
    if (!sr_target_is_outage(status) && !put->parts.base.options.replace) {
        (void)sr_s3_remove(&put->parts.bucket->base, put->parts.base.name, NULL);
    }
}

static int finish_put(struct sr_s3_put *put, struct sr_target_object *ret, struct sr_err *err)
{
    if (put->upload[0] == 0) {
        SR_TRY(put_single_request(put, err));
    } else {
        SR_TRY(sr_parts_flush(&put->parts, err));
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
