/* SPDX-License-Identifier: Apache-2.0
 *
 * Gets, heads, and removes S3 objects. A download resumes after a broken connection, using the ETag
 * to ensure that the object is unchanged. Removing an object removes all its versions.
 */
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/target/s3/s3.h"

/* ---- Get ---- */

/* An attempt that receives at least this much resets the attempt count. The minimum prevents
 * endless retries with tiny progress. */
#define PROGRESS_BYTES ((uint64_t)4096)

struct download {
    struct sr_s3_request request;
    uint64_t next;                /* offset of the next byte */
    uint64_t end;                 /* 0: the end of the object, which is not known yet */
    bool to_end;                  /* no size was requested */
    char etag[SR_HTTP_VALUE_MAX]; /* "": no response yet */
    sr_target_data_cb on_data;
    void *data_arg;
};

static void prepare_download(struct sr_s3_request *request)
{
    struct download *download = request->arg;
    char range[64];
    if (download->next == 0 && download->end == 0) {
        return;
    }
    if (download->end == 0) {
        snprintf(range, sizeof(range), "bytes=%llu-", (unsigned long long)download->next);
    } else {
        snprintf(range, sizeof(range), "bytes=%llu-%llu", (unsigned long long)download->next,
                 (unsigned long long)download->end - 1);
    }
    sr_s3_header(request, "range", range);
    if (download->etag[0] != 0) {
        sr_s3_header(request, "if-match", download->etag);
    }
}

/* Checks, on the first chunk, that the response matches the request. */
static int check_response(struct download *download, const struct sr_http_response *response)
{
    struct sr_err *err = &download->request.err;
    bool ranged = response->status == 206;
    if (download->next != 0 && (!ranged || response->range_begin != download->next)) {
        return sr_err_set(err, SR_FORMAT, "the server does not support range requests");
    }
    if (download->etag[0] != 0 && strcmp(download->etag, response->etag) != 0) {
        return sr_err_set(err, SR_CORRUPT, "the object was replaced during the read");
    }
    uint64_t total = ranged ? response->range_total : response->length;
    if (!ranged && !response->has_length) {
        return sr_err_set(err, SR_FORMAT, "the response has no Content-Length");
    }
    if (!download->to_end && download->end > total) {
        return sr_err_set(err, SR_INVALID, "the object has only %llu bytes",
                          (unsigned long long)total);
    }
    if (download->to_end) {
        download->end = total;
    }
    snprintf(download->etag, sizeof(download->etag), "%s", response->etag);
    return SR_OK;
}

static int on_download(void *arg, const struct sr_http_response *response, const void *data,
                       size_t size)
{
    struct download *download = arg;
    bool first = download->request.exchange.received_bytes == size;
    if (first) {
        SR_TRY(check_response(download, response));
    }
    if (size > download->end - download->next) {
        return sr_err_set(&download->request.err, SR_FORMAT,
                          "the server sent more data than requested");
    }
    download->next += size;
    if (download->request.exchange.received_bytes >= PROGRESS_BYTES) {
        download->request.attempt = 0; /* progress resets the attempt count */
    }
    return download->on_data(download->data_arg, data, size, &download->request.err);
}

int sr_s3_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
              sr_target_data_cb on_data, void *arg, struct sr_err *err)
{
    struct sr_s3 *s3 = sr_s3_of(target);
    SR_AUTO_PTR(sr_free) struct download *download = sr_zalloc(sizeof(*download));
    download->next = offset;
    download->end = size == 0 ? 0 : offset + size;
    download->to_end = size == 0;
    download->on_data = on_data;
    download->data_arg = arg;
    download->request.method = SR_HTTP_GET;
    download->request.address = sr_s3_address(s3, name, "");
    download->request.bytes_per_second = s3->bytes_per_second;
    download->request.prepare = prepare_download;
    download->request.on_data = on_download;
    download->request.arg = download;
    int status = sr_s3_request_run(s3, &download->request, err);
    if (status == SR_EXISTS) {
        status = sr_err_set(err, SR_CORRUPT, "the object was replaced during the read");
    } else if (status == SR_NOT_FOUND && strcmp(download->request.error.code, "NoSuchKey") != 0) {
        /* For example, a gateway has lost its route. The object may well exist. */
        status = sr_err_set(err, SR_REJECTED, "bucket not found: %s", download->request.err.text);
    } else if (status == SR_OK && download->next < download->end) {
        status = sr_err_set(err, SR_FORMAT, "the server sent less data than requested");
    } else if (status == SR_INVALID && download->request.exchange.response.status == 416) {
        status = sr_err_set(err, SR_INVALID, "the object ends before byte %llu",
                            (unsigned long long)offset);
    }
    sr_s3_request_close(&download->request);
    return status;
}

/* ---- Head ---- */

/* @ret_version: SR_HTTP_VALUE_MAX bytes, "" where the bucket keeps no versions; may be NULL. */
static int head(struct sr_s3 *s3, const char *name, struct sr_target_object *ret, char *ret_version,
                struct sr_err *err)
{
    SR_AUTO(sr_s3_request_close)
    struct sr_s3_request request = {.method = SR_HTTP_HEAD, .address = sr_s3_address(s3, name, "")};
    SR_TRY(sr_s3_request_run(s3, &request, err));
    const struct sr_http_response *response = &request.exchange.response;
    if (!response->has_length) {
        return sr_err_set(err, SR_FORMAT, "the response has no Content-Length");
    }
    memset(ret, 0, sizeof(*ret));
    snprintf(ret->name, sizeof(ret->name), "%s", name);
    ret->size = response->length;
    ret->modified_ms = response->modified_ms;
    ret->retain_until_ms = response->object_lock_held ? UINT64_MAX : response->retain_until_ms;
    if (ret_version != NULL) {
        snprintf(ret_version, SR_HTTP_VALUE_MAX, "%s",
                 strcmp(response->version, "null") == 0 ? "" : response->version);
    }
    return SR_OK;
}

int sr_s3_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
               struct sr_err *err)
{
    return head(sr_s3_of(target), name, ret, NULL, err);
}

/* ---- Remove ---- */

/* If versioning was enabled after the object was written, or is suspended, this request only adds a
 * delete marker. The response then names a version, and all versions are removed. */
static int remove_unversioned(struct sr_s3 *s3, const char *name, struct sr_err *err)
{
    struct sr_s3_request request = {.method = SR_HTTP_DELETE,
                                    .address = sr_s3_address(s3, name, "")};
    size_t count = 0;
    int status = sr_s3_request_run(s3, &request, err);
    bool is_hidden = status == SR_OK && request.exchange.response.version[0] != 0;
    sr_s3_request_close(&request);
    return is_hidden ? sr_s3_remove_versions(s3, name, &count, err) : status;
}

/* HEAD has not found @name. @err keeps that error if there is no version, or if the server does not
 * list versions. */
static int remove_hidden(struct sr_s3 *s3, const char *name, struct sr_err *err)
{
    struct sr_err cause = {0};
    size_t count = 0;
    int status = sr_s3_remove_versions(s3, name, &count, &cause);
    if (count == 0 && status != SR_NETWORK && status != SR_TIMEOUT && status != SR_AGAIN &&
        status != SR_CLOSED) {
        return SR_NOT_FOUND;
    }
    return status == SR_OK ? SR_OK : sr_err_set(err, status, "%s", cause.text);
}

int sr_s3_remove(struct sr_target *target, const char *name, struct sr_err *err)
{
    struct sr_s3 *s3 = sr_s3_of(target);
    struct sr_target_object object;
    char version[SR_HTTP_VALUE_MAX];
    size_t count = 0;
    int status = head(s3, name, &object, version, err);
    if (status != SR_OK) {
        return status == SR_NOT_FOUND ? remove_hidden(s3, name, err) : status;
    }
    if (version[0] == 0) {
        return remove_unversioned(s3, name, err);
    }
    status = sr_s3_remove_versions(s3, name, &count, err);
    if (status == SR_OK && count == 0) { /* it has a version id, but lists no versions */
        return remove_unversioned(s3, name, err);
    }
    if (status == SR_REJECTED && object.retain_until_ms != 0) {
        sr_err_prefix(err, "the object is locked");
    }
    return status;
}

/* ---- Versioning ---- */

struct versioning {
    bool is_configuration;
    bool has_status; /* Enabled or Suspended */
};

static int on_versioning(void *arg, const char *parent, const char *name, const char *text,
                         struct sr_err *err)
{
    struct versioning *found = arg;
    (void)err;
    found->is_configuration |= parent[0] == 0 && strcmp(name, "VersioningConfiguration") == 0;
    found->has_status |= strcmp(name, "Status") == 0 && text[0] != 0;
    return SR_OK;
}

bool sr_s3_is_unversioned(struct sr_s3 *s3)
{
    struct sr_s3_request request = {.method = SR_HTTP_GET,
                                    .address = sr_s3_address(s3, NULL, "versioning=")};
    struct versioning found = {0};
    struct sr_err err = {0};
    bool is =
        sr_s3_request_run(s3, &request, &err) == SR_OK
            ? sr_xml_read(sr_s3_response_body(&request), on_versioning, &found, &err) == SR_OK &&
                  found.is_configuration && !found.has_status
            : request.exchange.response.status == 501;
    sr_s3_request_close(&request);
    return is;
}
