/* SPDX-License-Identifier: Apache-2.0
 *
 * Gets, heads, locks, and removes S3 objects. Removing an object removes all its versions.
 *
 * In a versioned bucket, a DELETE without a version only adds a delete marker. It succeeds,
 * although the data stays, and an erased key could still be read. So a removal first finds out
 * whether the object has versions, and then deletes each by its ID.
 */
#include <stdio.h>
#include <string.h>

#include "base/rfc3339.h"
#include "storage/target/bucket/download.h"
#include "storage/target/s3/s3.h"

/* Returns the address of the selected version of @name, from sr_alloc. @resource is NULL, or a
 * subresource such as "retention", which must sort before "versionId". */
static char *address_of(const struct sr_bucket *bucket, const char *name, const char *resource)
{
    SR_AUTO(sr_buf_close) struct sr_buf query = {0};
    if (resource != NULL) {
        sr_query_add(&query, resource, "");
    }
    sr_bucket_add_version(bucket, name, "versionId", &query);
    return sr_bucket_address(bucket, name, sr_query_text(&query));
}

/* ---- Get ---- */

int sr_s3_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
              sr_target_data_cb on_data, void *arg, struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    bool is_current = sr_target_selected_version(target, name) == NULL;
    /* The version was just listed, so its bucket exists, and servers differ in their code for it.
     */
    const struct sr_download_source source = {.address = address_of(bucket, name, NULL),
                                              .version_header = "etag",
                                              .absent_code = is_current ? "NoSuchKey" : NULL};
    return sr_download(bucket, &source, offset, size, on_data, arg, err);
}

/* ---- Head ---- */

/* @ret_version: SR_HTTP_VALUE_MAX bytes, "" where the bucket keeps no versions; may be NULL. */
static int head(struct sr_bucket *bucket, const char *name, struct sr_target_object *ret,
                char *ret_version, struct sr_err *err)
{
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_HEAD,
                                        .address = address_of(bucket, name, NULL)};
    SR_TRY(sr_bucket_request_run(bucket, &request, err));
    const struct sr_http_response *response = &request.exchange.response;
    if (!response->has_length) {
        return sr_err_set(err, SR_FORMAT, "the response has no Content-Length");
    }
    memset(ret, 0, sizeof(*ret));
    snprintf(ret->name, sizeof(ret->name), "%s", name);
    ret->size = response->length;
    ret->modified_ms = response->modified_ms;
    ret->lock.mode =
        sr_target_lock_from_text(sr_http_header(response, "x-amz-object-lock-mode"), "COMPLIANCE");
    ret->lock.until_ms =
        sr_http_time(sr_http_header(response, "x-amz-object-lock-retain-until-date"));
    /* A legal hold of the bucket has no end, and prevents a removal like a lock. */
    ret->retain_until_ms =
        strcasecmp(sr_http_header(response, "x-amz-object-lock-legal-hold"), "ON") == 0
            ? UINT64_MAX
            : ret->lock.until_ms;
    if (ret_version != NULL) {
        const char *version = sr_http_header(response, "x-amz-version-id");
        snprintf(ret_version, SR_HTTP_VALUE_MAX, "%s", strcmp(version, "null") == 0 ? "" : version);
    }
    return SR_OK;
}

int sr_s3_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
               struct sr_err *err)
{
    return head(sr_bucket_of(target), name, ret, NULL, err);
}

/* ---- Lock ---- */

int sr_s3_set_lock(struct sr_target *target, const char *name, uint64_t until_ms,
                   struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    char document[160];
    char date[SR_RFC3339_CHARS];
    int size = snprintf(document, sizeof(document),
                        "<Retention><Mode>%s</Mode><RetainUntilDate>%s</RetainUntilDate>"
                        "</Retention>",
                        sr_s3_lock_mode(bucket), sr_rfc3339_text(until_ms, date));
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_PUT,
                                        .address = address_of(bucket, name, "retention"),
                                        .body = document,
                                        .body_size = (size_t)size};
    return sr_bucket_request_run(bucket, &request, err);
}

/* ---- Remove ---- */

/* If versioning was enabled after the object was written, or is suspended, this request only adds a
 * delete marker. The response then names a version, and all versions are removed. */
static int remove_unversioned(struct sr_bucket *bucket, const char *name, struct sr_err *err)
{
    struct sr_bucket_request request = {.method = SR_HTTP_DELETE,
                                        .address = sr_bucket_address(bucket, name, "")};
    size_t count = 0;
    int status = sr_bucket_request_run(bucket, &request, err);
    bool is_hidden =
        status == SR_OK && *sr_bucket_response_header(&request, "x-amz-version-id") != 0;
    sr_bucket_request_close(&request);
    return is_hidden ? sr_s3_remove_versions(bucket, name, &count, err) : status;
}

/* HEAD has not found @name. @err keeps that error if there is no version, or if the server does not
 * list versions. */
static int remove_hidden(struct sr_bucket *bucket, const char *name, struct sr_err *err)
{
    struct sr_err cause = {0};
    size_t count = 0;
    int status = sr_s3_remove_versions(bucket, name, &count, &cause);
    if (count == 0 && !sr_target_is_outage(status)) {
        return SR_NOT_FOUND;
    }
    return status == SR_OK ? SR_OK : sr_err_set(err, status, "%s", cause.text);
}

int sr_s3_remove(struct sr_target *target, const char *name, struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    struct sr_target_object object;
    char version[SR_HTTP_VALUE_MAX];
    size_t count = 0;
    int status = head(bucket, name, &object, version, err);
    if (status != SR_OK) {
        /* A delete marker may hide versions that still have the data. */
        return status == SR_NOT_FOUND ? remove_hidden(bucket, name, err) : status;
    }
    if (version[0] == 0) {
        return remove_unversioned(bucket, name, err);
    }
    status = sr_s3_remove_versions(bucket, name, &count, err);
    if (status == SR_OK && count == 0) { /* it has a version id, but lists no versions */
        return remove_unversioned(bucket, name, err);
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

bool sr_s3_is_unversioned(struct sr_bucket *bucket)
{
    struct sr_bucket_request request = {.method = SR_HTTP_GET,
                                        .address = sr_bucket_address(bucket, NULL, "versioning=")};
    struct versioning found = {0};
    struct sr_err err = {0};
    /* In case of doubt, the bucket counts as versioned, or its old versions would be overlooked.
     * The status 501 means that the server has no versioning at all. */
    bool is = sr_bucket_request_run(bucket, &request, &err) == SR_OK
                  ? sr_xml_read(sr_bucket_response_body(&request), on_versioning, &found, &err) ==
                            SR_OK &&
                        found.is_configuration && !found.has_status
                  : request.exchange.response.status == 501;
    sr_bucket_request_close(&request);
    sr_s3_of(bucket)->is_versioned |= found.has_status;
    return is;
}
