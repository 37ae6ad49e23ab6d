/* SPDX-License-Identifier: Apache-2.0
 *
 * Resumes a download after a broken connection. Each response must be of the same version of the
 * object, and start at the next byte, so that the caller gets every byte exactly once.
 */
#include "storage/target/bucket/download.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "storage/target/bucket/request.h"

/* An attempt that receives at least this much resets the attempt count. The minimum prevents
 * endless retries with tiny progress. */
#define PROGRESS_BYTES ((uint64_t)4096)

struct download {
    struct sr_bucket_request request;
    uint64_t next; /* offset of the next byte */
    uint64_t end;  /* 0: the end of the object, which is not known yet */
    bool to_end;   /* no size was requested */
    const char *version_header;
    char version[SR_HTTP_VALUE_MAX]; /* "": no response yet */
    sr_target_data_cb on_data;
    void *data_arg;
};

static void prepare_download(struct sr_bucket_request *request)
{
    struct download *download = request->arg;
    char range[64];
    /* An empty object has no valid range, so a request for all of an object has none. */
    if (download->next == 0 && download->end == 0) {
        return;
    }
    if (download->end == 0) {
        snprintf(range, sizeof(range), "bytes=%llu-", (unsigned long long)download->next);
    } else {
        snprintf(range, sizeof(range), "bytes=%llu-%llu", (unsigned long long)download->next,
                 (unsigned long long)download->end - 1);
    }
    sr_bucket_header(request, "range", range);
    if (download->version[0] != 0 && strcmp(download->version_header, "etag") == 0) {
        sr_bucket_header(request, "if-match", download->version);
    }
}

/* Checks, on the first chunk, that the response matches the request. */
static int check_response(struct download *download, const struct sr_http_response *response)
{
    struct sr_err *err = &download->request.err;
    const char *version = sr_http_header(response, download->version_header);
    bool ranged = response->status == 206;
    /* A server that ignores the range starts again at the first byte, which the caller already
     * has. */
    if (download->next != 0 && (!ranged || response->range_begin != download->next)) {
        return sr_err_set(err, SR_FORMAT, "the server does not support range requests");
    }
    /* Not every service gets if-match, and a server can ignore it. */
    if (download->version[0] != 0 && strcmp(download->version, version) != 0) {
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
    snprintf(download->version, sizeof(download->version), "%s", version);
    return SR_OK;
}

static int on_download(void *arg, const struct sr_http_response *response, const void *data,
                       size_t size)
{
    struct download *download = arg;
    /* The count starts again with each attempt, so each response is checked. */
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

int sr_download(struct sr_bucket *bucket, const struct sr_download_source *source, uint64_t offset,
                uint64_t size, sr_target_data_cb on_data, void *arg, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) struct download *download = sr_zalloc(sizeof(*download));
    download->version_header = source->version_header;
    download->next = offset;
    download->end = size == 0 ? 0 : offset + size;
    download->to_end = size == 0;
    download->on_data = on_data;
    download->data_arg = arg;
    download->request =
        (struct sr_bucket_request){.method = SR_HTTP_GET,
                                   .address = source->address,
                                   .bytes_per_second = bucket->config.bytes_per_second,
                                   .prepare = prepare_download,
                                   .on_data = on_download,
                                   .arg = download};
    int status = sr_bucket_request_run(bucket, &download->request, err);
    const struct sr_http_exchange *exchange = &download->request.exchange;
    if ((status == SR_FORMAT && exchange->response.status == 400) ||
        (status != SR_OK &&
         strcmp(download->request.error.code, "BlobUsesCustomerSpecifiedEncryption") == 0)) {
        /* Someone has encrypted this one object with a key of their own. That is no outage. */
        status = sr_err_set(err, SR_REJECTED, "%s", download->request.err.text);
    } else if (status == SR_EXISTS) {
        status = sr_err_set(err, SR_CORRUPT, "the object was replaced during the read");
    } else if (status == SR_NOT_FOUND && source->absent_code != NULL &&
               strcmp(download->request.error.code, source->absent_code) != 0) {
        /* For example, a gateway has lost its route. The object may well exist. */
        status = sr_err_set(err, SR_REJECTED, "bucket not found: %s", download->request.err.text);
    } else if (exchange->response.status == 416 ||
               (status == SR_OK && exchange->response.status == 206 &&
                exchange->response.range_total <= offset)) {
        /* Some servers respond with an empty range instead of 416. */
        status = sr_err_set(err, SR_INVALID, "the object ends before byte %llu",
                            (unsigned long long)offset);
    } else if (status == SR_OK && download->next < download->end) {
        status = sr_err_set(err, SR_FORMAT, "the server sent less data than requested");
    }
    sr_bucket_request_close(&download->request);
    return status;
}
