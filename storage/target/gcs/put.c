/* SPDX-License-Identifier: Apache-2.0
 *
 * Puts an object to Cloud Storage. One that fits into a single chunk is sent in one request, with
 * its metadata. A larger one is a resumable upload, whose chunks go in order. Parallel parts would
 * have to be composed from objects of their own, which locks and soft delete would keep.
 *
 * The server ignores bytes that it already has, so a failed chunk is simply sent again. The request
 * that completes the object carries its CRC-32C, so a corrupt object never appears.
 */
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/crc32.h"
#include "base/json/object.h"
#include "storage/target/gcs/gcs.h"

/* Each chunk but the last must be a multiple of this. */
#define CHUNK_UNIT_BYTES ((size_t)256 * 1024)

struct gcs_put {
    struct sr_target_put base;
    struct sr_bucket *bucket;
    struct sr_upload upload;
    char *session;         /* the address of the resumable upload; NULL: none is open */
    struct sr_buf chunk;   /* the bytes after stored_bytes */
    size_t chunk_bytes;    /* the size at which it is full */
    uint64_t stored_bytes; /* that the server has confirmed */
    unsigned idle_chunks;  /* consecutive ones of which it has stored nothing */
    uint32_t crc32c;
    bool is_complete; /* the caller has written everything */
};

/* ---- Metadata ---- */

static void append_metadata(const struct gcs_put *put, struct sr_buf *out)
{
    const struct sr_target_config *config = &put->bucket->config;
    uint64_t until_ms = put->base.options.retain_until_ms / 1000 * 1000;
    char key[2 * SR_TARGET_NAME_MAX];
    json_t *object = json_pack("{s:{s:s}}", "metadata", SR_GCS_UPLOAD_ID_FIELD, put->upload.id);
    (void)snprintf(key, sizeof(key), "%s%s", put->bucket->prefix, put->base.name);
    sr_json_set_text(object, "name", key);
    sr_json_set_text(object, "contentType", "application/octet-stream");
    if (put->is_complete) {
        sr_json_set_text(object, "crc32c", put->upload.checksum);
    }
    if (config->storage_class != NULL) {
        sr_json_set_text(object, "storageClass", config->storage_class);
    }
    if (until_ms != 0) {
        (void)json_object_set_new(object, "retention", sr_gcs_retention(put->bucket, until_ms));
    }
    sr_json_dump(object, out);
}

static char *upload_address(const struct gcs_put *put, const char *type)
{
    SR_AUTO(sr_buf_close) struct sr_buf query = {0};
    sr_query_add(&query, "uploadType", type);
    if (!put->base.options.replace) {
        /* The generation 0 matches only if the name has no live object. */
        sr_query_add(&query, "ifGenerationMatch", "0");
    }
    return sr_gcs_address(put->bucket, SR_GCS_UPLOAD_API, "", sr_query_text(&query));
}

/* ---- A single request (RFC 2387) ----
 *
 * The boundary is the upload ID, which the content cannot contain because it is random. */

static void add_multipart_type(struct sr_bucket_request *request)
{
    const struct gcs_put *put = request->arg;
    char type[80];
    (void)snprintf(type, sizeof(type), "multipart/related; boundary=%s", put->upload.id);
    sr_bucket_header(request, "content-type", type);
}

static void append_boundary(const struct gcs_put *put, const char *suffix, struct sr_buf *out)
{
    sr_buf_append_text(out, out->size == 0 ? "--" : "\r\n--");
    sr_buf_append_text(out, put->upload.id);
    sr_buf_append_text(out, suffix);
}

static void put_single_request(struct gcs_put *put)
{
    SR_AUTO(sr_buf_close) struct sr_buf body = {0};
    append_boundary(put, "\r\nContent-Type: application/json; charset=UTF-8\r\n\r\n", &body);
    append_metadata(put, &body);
    append_boundary(put, "\r\nContent-Type: application/octet-stream\r\n\r\n", &body);
    sr_buf_append(&body, put->chunk.data, put->chunk.size);
    append_boundary(put, "--\r\n", &body);
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_POST,
                                        .address = upload_address(put, "multipart"),
                                        .body = body.data,
                                        .body_size = body.size,
                                        .bytes_per_second = put->bucket->config.bytes_per_second,
                                        .prepare = add_multipart_type,
                                        .arg = put};
    sr_upload_commit(&put->upload, put->bucket, &request);
}

/* ---- A resumable upload ---- */

static int open_session(struct gcs_put *put, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf body = {0};
    append_metadata(put, &body);
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_POST,
                                        .address = upload_address(put, "resumable"),
                                        .body = body.data,
                                        .body_size = body.size,
                                        .prepare = sr_gcs_add_json_type};
    SR_TRY(sr_bucket_request_run(put->bucket, &request, err));
    /* Only the query is used, so that the data and the token go to no host but the endpoint. */
    const char *query = strchr(sr_bucket_response_header(&request, "location"), '?');
    if (query == NULL) {
        return sr_err_set(err, SR_FORMAT, "the response has no session");
    }
    put->session = sr_gcs_address(put->bucket, SR_GCS_UPLOAD_API, "", query + 1);
    return SR_OK;
}

static void add_range(struct sr_bucket_request *request)
{
    const struct gcs_put *put = request->arg;
    uint64_t end = put->stored_bytes + put->chunk.size;
    char bytes[48] = "*", total[24] = "*", value[96];
    if (put->chunk.size > 0) {
        (void)snprintf(bytes, sizeof(bytes), "%" PRIu64 "-%" PRIu64, put->stored_bytes, end - 1);
    }
    if (put->is_complete) {
        (void)snprintf(total, sizeof(total), "%" PRIu64, end);
        (void)snprintf(value, sizeof(value), "crc32c=%s", put->upload.checksum);
        sr_bucket_header(request, "x-goog-hash", value);
    }
    (void)snprintf(value, sizeof(value), "bytes %s/%s", bytes, total);
    sr_bucket_header(request, "content-range", value);
}

/* Drops what the server has stored according to @range, which may be only a part of the chunk. */
static int advance(struct gcs_put *put, const char *range, struct sr_err *err)
{
    static const char start[] = "bytes=0-";
    uint64_t stored = strncmp(range, start, strlen(start)) == 0
                          ? strtoull(range + strlen(start), NULL, 10) + 1
                          : 0;
    if (stored < put->stored_bytes || stored > put->stored_bytes + put->chunk.size) {
        return sr_err_set(err, SR_FORMAT,
                          "the server reports a range that does not match the upload");
    }
    put->idle_chunks = stored == put->stored_bytes ? put->idle_chunks + 1 : 0;
    /* Such a response is a success, so the retries of a request do not limit these repetitions. */
    if (put->idle_chunks >= put->bucket->config.max_attempts) {
        return sr_err_set(err, SR_AGAIN, "the server stores no more of the upload");
    }
    sr_buf_consume(&put->chunk, (size_t)(stored - put->stored_bytes));
    put->stored_bytes = stored;
    return SR_OK;
}

/* Sends the chunk. @ret_is_open: the server expects more. Otherwise put->upload has the result. */
static int send_chunk(struct gcs_put *put, bool *ret_is_open, struct sr_err *err)
{
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_PUT,
                                        .address = sr_strdup(put->session),
                                        .body = put->chunk.data,
                                        .body_size = put->chunk.size,
                                        .bytes_per_second = put->bucket->config.bytes_per_second,
                                        .prepare = add_range,
                                        .arg = put};
    sr_upload_commit(&put->upload, put->bucket, &request);
    *ret_is_open = request.status == SR_OK && request.exchange.response.status == 308;
    return *ret_is_open ? advance(put, sr_bucket_response_header(&request, "range"), err) : SR_OK;
}

static int send_full_chunk(struct gcs_put *put, struct sr_err *err)
{
    const struct sr_err *result = &put->upload.result;
    bool is_open = false;
    if (put->session == NULL) {
        SR_TRY_PREFIX(open_session(put, err), err, "start a resumable upload");
    }
    SR_TRY(send_chunk(put, &is_open, err));
    if (result->status != SR_OK) {
        return sr_err_set(err, result->status, "%s", result->text);
    }
    return is_open ? SR_OK
                   : sr_err_set(err, SR_FORMAT, "the server has completed the upload too early");
}

/* ---- Operations ---- */

int sr_gcs_put_begin(struct sr_target *target, const char *name,
                     const struct sr_target_put_options *options, struct sr_target_put **ret,
                     struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) struct gcs_put *put = sr_zalloc(sizeof(*put));
    SR_TRY(sr_upload_init(&put->upload, err));
    put->upload.describe = sr_gcs_describe;
    /* soft_delete.c calls this function without target.c, which otherwise sets the base. */
    put->base = (struct sr_target_put){.target = target, .options = *options};
    (void)snprintf(put->base.name, sizeof(put->base.name), "%s", name);
    put->bucket = sr_bucket_of(target);
    size_t size = (size_t)put->bucket->config.part_bytes;
    size = options->single_request_bytes > size ? options->single_request_bytes : size;
    put->chunk_bytes = (size + CHUNK_UNIT_BYTES - 1) / CHUNK_UNIT_BYTES * CHUNK_UNIT_BYTES;
    *ret = &SR_TAKE(put)->base;
    return SR_OK;
}

int sr_gcs_put_write(struct sr_target_put *base, const void *data, size_t size, struct sr_err *err)
{
    struct gcs_put *put = (struct gcs_put *)base;
    const uint8_t *at = data;
    while (size > 0) {
        /* A full chunk is sent only when more data follows, so that the last one can carry the
         * checksum. It is sent again if the server has stored none of it. */
        while (put->chunk.size == put->chunk_bytes) {
            SR_TRY(send_full_chunk(put, err));
        }
        size_t space = put->chunk_bytes - put->chunk.size;
        size_t taken = size < space ? size : space;
        if (!sr_buf_try_append(&put->chunk, at, taken)) {
            return sr_err_set(err, SR_LIMIT, "out of memory for a part buffer");
        }
        put->crc32c = sr_crc32c(put->crc32c, at, taken);
        at += taken;
        size -= taken;
    }
    return atomic_load(&base->target->canceled)
               ? sr_err_set(err, SR_CLOSED, "the node is shutting down")
               : SR_OK;
}

static int finish_put(struct gcs_put *put, struct sr_target_object *ret, struct sr_err *err)
{
    uint8_t checksum[4];
    sr_put_u32(checksum, put->crc32c);
    EVP_EncodeBlock((unsigned char *)put->upload.checksum, checksum, sizeof(checksum));
    put->is_complete = true;
    if (put->session == NULL) {
        put_single_request(put);
    }
    for (bool is_open = put->session != NULL; is_open;) {
        SR_TRY(send_chunk(put, &is_open, err));
    }
    if (put->upload.result.status == SR_OK) {
        sr_free(SR_TAKE(put->session)); /* there is nothing to cancel */
    }
    return sr_upload_verify(&put->upload, &put->base, ret, err);
}

int sr_gcs_put_finish(struct sr_target_put *base, struct sr_target_object *ret, struct sr_err *err)
{
    int status = finish_put((struct gcs_put *)base, ret, err);
    sr_gcs_put_abort(base);
    return status;
}

static void add_empty_length(struct sr_bucket_request *request)
{
    sr_bucket_header(request, "content-length", "0");
}

void sr_gcs_put_abort(struct sr_target_put *base)
{
    struct gcs_put *put = (struct gcs_put *)base;
    if (put->session != NULL) { /* if this fails, the session expires after a week */
        SR_AUTO(sr_bucket_request_close)
        struct sr_bucket_request request = {.method = SR_HTTP_DELETE,
                                            .address = put->session,
                                            .best_effort = true,
                                            .prepare = add_empty_length};
        (void)sr_bucket_request_run(put->bucket, &request, NULL);
    }
    sr_buf_close(&put->chunk);
    sr_free(put);
}
