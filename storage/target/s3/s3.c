/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and probes an S3 target. Opening validates every setting without sending a request, so that
 * mistakes are reported at startup. The probe checks the bucket, its region, and object lock.
 */
#include "storage/target/s3/s3.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "storage/target/bucket/parts.h"

/* ---- The configuration ---- */

/* Public ACLs are deliberately not accepted. */
static bool is_acl(const char *text)
{
    static const char *const known[] = {SR_S3_ACL, "bucket-owner-read", "private", SR_S3_ACL_NONE};
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (strcmp(known[i], text) == 0) {
            return true;
        }
    }
    return false;
}

static int check_texts(const struct sr_target_config *config, struct sr_err *err)
{
    if (config->acl != NULL && !is_acl(config->acl)) {
        return sr_err_set(
            err, SR_INVALID,
            "acl: must be bucket-owner-full-control, bucket-owner-read, private, or none");
    }
    if (config->sse_kms_key != NULL &&
        (config->sse != SR_TARGET_SSE_KMS ||
         !sr_bucket_consists_of(config->sse_kms_key, SR_BUCKET_WORD ":/", 1, 2048))) {
        return sr_err_set(err, SR_INVALID, "sse_kms_key: invalid key, or sse is not KMS");
    }
    return SR_OK;
}

/* ---- Probe ---- */

/* A server that does not support ?location responds with a list of objects instead. */
struct location {
    bool is_reported; /* "": the default region */
    char region[64];
};

static int on_location(void *arg, const char *parent, const char *name, const char *text,
                       struct sr_err *err)
{
    (void)parent;
    (void)err;
    struct location *location = arg;
    if (strcmp(name, "LocationConstraint") == 0 &&
        sr_bucket_consists_of(text, SR_BUCKET_WORD, 0, 63)) {
        location->is_reported = true;
        snprintf(location->region, sizeof(location->region), "%s",
                 strcmp(text, "EU") == 0 ? "eu-west-1" : text);
    }
    return SR_OK;
}

static int on_lock(void *arg, const char *parent, const char *name, const char *text,
                   struct sr_err *err)
{
    (void)parent;
    (void)err;
    if (strcmp(name, "ObjectLockEnabled") == 0 && strcmp(text, "Enabled") == 0) {
        *(bool *)arg = true;
    }
    return SR_OK;
}

/* Sends @query to the bucket and parses the response. */
static int query_bucket(struct sr_bucket *bucket, const char *query, sr_xml_element_cb call,
                        void *arg, struct sr_err *err)
{
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_GET,
                                        .address = sr_bucket_address(bucket, NULL, query)};
    SR_TRY(sr_bucket_request_run(bucket, &request, err));
    return sr_xml_read(sr_bucket_response_body(&request), call, arg, err);
}

static int query_location(struct sr_bucket *bucket, struct location *location, struct sr_err *err)
{
    if (!location->is_reported) {
        SR_TRY(query_bucket(bucket, "location=", on_location, location, err));
    }
    if (!location->is_reported) {
        return sr_err_set(err, SR_REJECTED, "the response has no location");
    }
    return SR_OK;
}

static int check_location(struct sr_bucket *bucket, const char *header, struct sr_err *err)
{
    struct location location = {.is_reported = header[0] != 0};
    snprintf(location.region, sizeof(location.region), "%s", header);
    SR_TRY_PREFIX(query_location(bucket, &location, err), err,
                  "residency: failed to determine the bucket's region");
    if (location.region[0] != 0 && strcmp(location.region, bucket->config.region) != 0) {
        return sr_err_set(err, SR_REJECTED, "the bucket is in region %s, and not in %s",
                          location.region, bucket->config.region);
    }
    return SR_OK;
}

static int s3_probe(struct sr_target *target, struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    struct sr_bucket_request request = {.method = SR_HTTP_HEAD,
                                        .address = sr_bucket_address(bucket, NULL, "")};
    char region[64];
    int status = sr_bucket_request_run(bucket, &request, err);
    long http_status = request.exchange.response.status;
    snprintf(region, sizeof(region), "%s", request.error.region);
    sr_bucket_request_close(&request);
    if (http_status == 404) {
        return sr_err_set(err, SR_NOT_FOUND, "bucket not found");
    }
    SR_TRY(status);
    /* The configured region is only the operator's statement, so residency needs the server's. */
    if (bucket->config.allowed_regions_count > 0) {
        SR_TRY(check_location(bucket, region, err));
    }
    return SR_OK;
}

static int s3_probe_locks(struct sr_target *target, bool *ret_is_known, struct sr_err *err)
{
    bool locks = false;
    int status = query_bucket(sr_bucket_of(target), "object-lock=", on_lock, &locks, err);
    *ret_is_known = status == SR_OK;
    if (status == SR_NOT_FOUND || (status == SR_OK && !locks)) {
        return sr_err_set(
            err, SR_REJECTED,
            "object lock is configured, but the bucket was created without object lock");
    }
    return status == SR_REJECTED ? SR_OK : status; /* we may lack permission for this query */
}

/* ---- Open ---- */

static const struct sr_target_operations s3_operations = {
    .close = sr_bucket_free,
    .wake = sr_bucket_wake,
    .probe = s3_probe,
    .probe_locks = s3_probe_locks,
    .put_begin = sr_s3_put_begin,
    .put_write = sr_parts_write,
    .put_finish = sr_s3_put_finish,
    .put_abort = sr_s3_put_abort,
    .get = sr_s3_get,
    .head = sr_s3_head,
    .list = sr_s3_list,
    .remove = sr_s3_remove,
    .list_versions = sr_s3_list_versions,
    .list_hidden = sr_s3_list_hidden,
    .list_from = sr_s3_list_from,
    .lists_newest_first = true,
    .can_seek = true,
    .set_lock = sr_s3_set_lock,
    .clean = sr_s3_clean,
};

static int configure(struct sr_target_config config, struct sr_bucket *bucket, struct sr_err *err)
{
    char default_endpoint[128];
    config.region = config.region != NULL ? config.region : "us-east-1";
    if (config.endpoint == NULL) {
        snprintf(default_endpoint, sizeof(default_endpoint), "https://s3.%s.amazonaws.com%s",
                 config.region, strncmp(config.region, "cn-", 3) == 0 ? ".cn" : "");
        config.endpoint = default_endpoint;
    }
    SR_TRY(check_texts(&config, err));
    SR_TRY(sr_bucket_init(bucket, &sr_s3_protocol, &config, err));
    SR_TRY(sr_bucket_set_path(bucket, config.url + strlen("s3://"), err));
    if (!config.virtual_host) {
        return SR_OK;
    }
    if (!sr_bucket_consists_of(bucket->name, SR_BUCKET_LOWER_AND_DIGITS "-", 3, 63)) {
        return sr_err_set(err, SR_INVALID,
                          "with virtual_host, the bucket is part of the host name, and no "
                          "certificate matches one with a dot: use 3 to 63 of a-z, 0-9, and \"-\"");
    }
    sr_bucket_prepend_host(bucket, bucket->name);
    return SR_OK;
}

int sr_target_open_s3(const struct sr_target_config *config, struct sr_target **ret,
                      struct sr_err *err)
{
    struct sr_s3 *s3 = sr_zalloc(sizeof(*s3));
    s3->bucket.base.operations = &s3_operations;
    int status = configure(*config, &s3->bucket, err);
    if (status != SR_OK) {
        sr_bucket_free(&s3->bucket.base);
        return status;
    }
    *ret = &s3->bucket.base;
    return SR_OK;
}
