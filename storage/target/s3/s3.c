/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and probes an S3 target. Opening validates every setting without sending a request, so that
 * mistakes are reported at startup. The probe checks the bucket, its region, and object lock.
 */
#include "storage/target/s3/s3.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/secret.h"

#define DEFAULT_ATTEMPTS           6
#define ATTEMPTS_MAX               100
#define DEFAULT_UPLOAD_CONCURRENCY 3
#define PART_BYTES                 ((size_t)8 * 1024 * 1024)
#define CONNECT_TIMEOUT_MS         10000
#define STALL_TIMEOUT_MS           30000
#define LOWER_AND_DIGITS           "abcdefghijklmnopqrstuvwxyz0123456789"
#define LETTERS                    LOWER_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
/* Allowed in names that go into headers and logs. Each provider names its regions as it likes. */
#define WORD LETTERS "._-"

/* ---- The configuration ---- */

/* Whether @text has between @min and @max characters, all of them from @allowed. */
static bool consists_of(const char *text, const char *allowed, size_t min, size_t max)
{
    size_t size = strlen(text);
    return size >= min && size <= max && strspn(text, allowed) == size;
}

/* Returns whether @text is a valid path component before encoding. Ceph uses "TENANT:BUCKET", and
 * Swift allows almost anything, so only control characters, backslashes, "." and ".." are
 * rejected. */
static bool is_path_component(const char *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if ((unsigned char)text[i] < ' ' || text[i] == 0x7f || text[i] == '\\') {
            return false;
        }
    }
    return size > 0 && strncmp(text, "..", size < 2 ? 1 : size) != 0;
}

static bool is_prefix(const char *text)
{
    size_t size = strcspn(text, "/");
    while (is_path_component(text, size) && text[size] == '/') {
        text += size + 1;
        size = strcspn(text, "/");
    }
    return is_path_component(text, size);
}

/* Split "s3://BUCKET/PREFIX" into bucket and prefix. */
static int parse_url(struct sr_s3 *s3, const char *url, struct sr_err *err)
{
    const char *bucket = url + strlen("s3://");
    size_t size = strcspn(bucket, "/");
    if (size >= sizeof(s3->bucket)) {
        return sr_err_set(err, SR_INVALID, "a bucket's name has at most %zu characters",
                          sizeof(s3->bucket) - 1);
    }
    memcpy(s3->bucket, bucket, size);
    if (!is_path_component(bucket, size) || strcspn(s3->bucket, "?#") != size) {
        return sr_err_set(err, SR_INVALID, "invalid bucket name");
    }
    if (s3->virtual_host && !consists_of(s3->bucket, LOWER_AND_DIGITS "-", 3, 63)) {
        return sr_err_set(err, SR_INVALID,
                          "with virtual_host, the bucket is part of the host name, and no "
                          "certificate matches one with a dot: use 3 to 63 of a-z, 0-9, and \"-\"");
    }
    const char *prefix = bucket + size + strspn(bucket + size, "/");
    size = strlen(prefix);
    while (size > 0 && prefix[size - 1] == '/') {
        size--;
    }
    if (size == 0) {
        return SR_OK;
    }
    if (size + 1 >= sizeof(s3->prefix)) {
        return sr_err_set(err, SR_INVALID, "the prefix is too long");
    }
    memcpy(s3->prefix, prefix, size);
    if (!is_prefix(s3->prefix)) {
        return sr_err_set(err, SR_INVALID,
                          "invalid prefix: its components must not be empty, \".\", or \"..\"");
    }
    s3->prefix[size] = '/';
    return SR_OK;
}

/* Returns whether @host, with an optional port, is a loopback address. A host name that merely
 * starts like one is not. */
static bool is_loopback(const char *host)
{
    char address[64];
    struct in_addr v4;
    size_t size = host[0] == '[' ? strcspn(host, "]") + 1 : strcspn(host, ":/");
    if (size >= sizeof(address) || strchr(":/", host[size]) == NULL) {
        return false;
    }
    memcpy(address, host, size);
    address[size] = 0;
    return strcmp(address, "localhost") == 0 || strcmp(address, "[::1]") == 0 ||
           (inet_pton(AF_INET, address, &v4) == 1 && ntohl(v4.s_addr) >> 24 == 127);
}

static int parse_endpoint(struct sr_s3 *s3, const char *endpoint, bool *ret_plain,
                          struct sr_err *err)
{
    char default_endpoint[128];
    if (endpoint == NULL) {
        snprintf(default_endpoint, sizeof(default_endpoint), "https://s3.%s.amazonaws.com%s",
                 s3->region, strncmp(s3->region, "cn-", 3) == 0 ? ".cn" : "");
        endpoint = default_endpoint;
    }
    *ret_plain = strncmp(endpoint, "http://", 7) == 0;
    if (!*ret_plain && strncmp(endpoint, "https://", 8) != 0) {
        return sr_err_set(err, SR_INVALID, "endpoint must be https://HOST or https://HOST:PORT");
    }
    const char *host = endpoint + (*ret_plain ? 7 : 8);
    size_t size = strlen(host);
    size -= size > 0 && host[size - 1] == '/';
    if (size == 0 || size > 255 || strcspn(host, "/?#@ ") < size) {
        return sr_err_set(err, SR_INVALID, "endpoint must be https://HOST or https://HOST:PORT");
    }
    if (*ret_plain && !is_loopback(host)) {
        return sr_err_set(err, SR_REJECTED, "an endpoint without TLS must be a loopback address");
    }
    if (*ret_plain && s3->proxy != NULL) {
        return sr_err_set(err, SR_REJECTED,
                          "an endpoint without TLS cannot be used through a proxy");
    }
    snprintf(s3->origin, sizeof(s3->origin), "%s%s%s%.*s", *ret_plain ? "http://" : "https://",
             s3->virtual_host ? s3->bucket : "", s3->virtual_host ? "." : "", (int)size, host);
    return SR_OK;
}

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
    if (config->region != NULL && !consists_of(config->region, WORD, 1, 63)) {
        return sr_err_set(err, SR_INVALID, "region: invalid name");
    }
    if (config->storage_class != NULL && !consists_of(config->storage_class, WORD, 1, 63)) {
        return sr_err_set(err, SR_INVALID, "storage_class: invalid name");
    }
    if (config->acl != NULL && !is_acl(config->acl)) {
        return sr_err_set(
            err, SR_INVALID,
            "acl: must be bucket-owner-full-control, bucket-owner-read, private, or none");
    }
    if (config->sse_kms_key != NULL && (config->sse != SR_TARGET_SSE_KMS ||
                                        !consists_of(config->sse_kms_key, WORD ":/", 1, 2048))) {
        return sr_err_set(err, SR_INVALID, "sse_kms_key: invalid key, or sse is not KMS");
    }
    if (config->credentials_file != NULL && config->credentials_command != NULL) {
        return sr_err_set(err, SR_INVALID,
                          "credentials must come from a file or from a command, not both");
    }
    if (config->proxy != NULL && strchr(config->proxy, '@') != NULL) {
        return sr_err_set(err, SR_INVALID, "proxy: must contain no credentials");
    }
    return SR_OK;
}

static int check_numbers(const struct sr_target_config *config, struct sr_err *err)
{
    if (config->upload_concurrency > SR_TARGET_UPLOAD_CONCURRENCY_MAX) {
        return sr_err_set(err, SR_INVALID, "upload_concurrency: at most %d",
                          SR_TARGET_UPLOAD_CONCURRENCY_MAX);
    }
    if (config->part_bytes != 0 && (config->part_bytes < SR_TARGET_PART_BYTES_MIN ||
                                    config->part_bytes > SR_TARGET_PART_BYTES_MAX)) {
        return sr_err_set(err, SR_INVALID, "part_bytes: between 5 and 64 MiB");
    }
    if (config->max_attempts > ATTEMPTS_MAX) {
        return sr_err_set(err, SR_INVALID, "max_attempts: at most %d", ATTEMPTS_MAX);
    }
    return SR_OK;
}

static char *copy(const char *text)
{
    return text == NULL ? NULL : sr_strdup(text);
}

static void copy_settings(struct sr_s3 *s3, const struct sr_target_config *config)
{
    s3->region = sr_strdup(config->region == NULL ? "us-east-1" : config->region);
    s3->ca_file = copy(config->ca_file);
    s3->proxy = copy(config->proxy);
    s3->credentials_file = copy(config->credentials_file);
    s3->credentials_command = copy(config->credentials_command);
    s3->profile = copy(config->profile);
    s3->storage_class = copy(config->storage_class);
    s3->acl = copy(config->acl);
    s3->sse_kms_key = copy(config->sse_kms_key);
    s3->sse = config->sse;
    s3->object_lock_mode = config->object_lock_mode;
    s3->checksum_sha256 = config->checksum_sha256;
    s3->soft_delete_disabled = config->soft_delete_disabled;
    s3->virtual_host = config->virtual_host;
    s3->has_residency = config->allowed_regions_count > 0;
    s3->bytes_per_second = config->bytes_per_second;
    s3->max_attempts = config->max_attempts == 0 ? DEFAULT_ATTEMPTS : config->max_attempts;
    s3->upload_concurrency =
        config->upload_concurrency == 0 ? DEFAULT_UPLOAD_CONCURRENCY : config->upload_concurrency;
    s3->part_bytes = config->part_bytes == 0 ? PART_BYTES : (size_t)config->part_bytes;
    snprintf(s3->base.region, sizeof(s3->base.region), "%s", s3->region);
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
    if (strcmp(name, "LocationConstraint") == 0 && consists_of(text, WORD, 0, 63)) {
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
static int query_bucket(struct sr_s3 *s3, const char *query, sr_xml_element_cb call, void *arg,
                        struct sr_err *err)
{
    SR_AUTO(sr_s3_request_close)
    struct sr_s3_request request = {.method = SR_HTTP_GET,
                                    .address = sr_s3_address(s3, NULL, query)};
    SR_TRY(sr_s3_request_run(s3, &request, err));
    return sr_xml_read(sr_s3_response_body(&request), call, arg, err);
}

static int query_location(struct sr_s3 *s3, struct location *location, struct sr_err *err)
{
    if (!location->is_reported) {
        SR_TRY(query_bucket(s3, "location=", on_location, location, err));
    }
    if (!location->is_reported) {
        return sr_err_set(err, SR_REJECTED, "the response has no location");
    }
    return SR_OK;
}

static int check_location(struct sr_s3 *s3, const char *header, struct sr_err *err)
{
    struct location location = {.is_reported = header[0] != 0};
    snprintf(location.region, sizeof(location.region), "%s", header);
    SR_TRY_PREFIX(query_location(s3, &location, err), err,
                  "residency: failed to determine the bucket's region");
    if (location.region[0] != 0 && strcmp(location.region, s3->region) != 0) {
        return sr_err_set(err, SR_REJECTED, "the bucket is in region %s, and not in %s",
                          location.region, s3->region);
    }
    return SR_OK;
}

static int s3_probe(struct sr_target *target, struct sr_err *err)
{
    struct sr_s3 *s3 = sr_s3_of(target);
    struct sr_s3_request request = {.method = SR_HTTP_HEAD, .address = sr_s3_address(s3, NULL, "")};
    char region[64];
    bool locks = false;
    int status = sr_s3_request_run(s3, &request, err);
    long http_status = request.exchange.response.status;
    snprintf(region, sizeof(region), "%s", request.exchange.response.region);
    sr_s3_request_close(&request);
    if (http_status == 404) {
        return sr_err_set(err, SR_NOT_FOUND, "bucket not found");
    }
    SR_TRY(status);
    if (s3->has_residency) {
        SR_TRY(check_location(s3, region, err));
    }
    if (s3->object_lock_mode == SR_TARGET_LOCK_NONE) {
        return SR_OK;
    }
    status = query_bucket(s3, "object-lock=", on_lock, &locks, err);
    if (status == SR_NOT_FOUND || (status == SR_OK && !locks)) {
        return sr_err_set(
            err, SR_REJECTED,
            "object lock is configured, but the bucket was created without object lock");
    }
    return status == SR_REJECTED ? SR_OK : status; /* we may lack permission for this query */
}

/* ---- Open ---- */

static void s3_close(struct sr_target *target)
{
    struct sr_s3 *s3 = sr_s3_of(target);
    sr_http_free(s3->http);
    sr_secret_free(s3->credentials, sizeof(*s3->credentials));
    char *const texts[] = {s3->region,  s3->ca_file,       s3->proxy,       s3->credentials_file,
                           s3->profile, s3->storage_class, s3->sse_kms_key, s3->credentials_command,
                           s3->acl};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        sr_free(texts[i]);
    }
    sr_free(s3);
}

static void s3_wake(struct sr_target *target)
{
    sr_http_wake(sr_s3_of(target)->http);
}

static const struct sr_target_operations s3_operations = {
    .close = s3_close,
    .wake = s3_wake,
    .probe = s3_probe,
    .put_begin = sr_s3_put_begin,
    .put_write = sr_s3_put_write,
    .put_finish = sr_s3_put_finish,
    .put_abort = sr_s3_put_abort,
    .get = sr_s3_get,
    .head = sr_s3_head,
    .list = sr_s3_list,
    .remove = sr_s3_remove,
    .list_versions = sr_s3_list_versions,
    .list_hidden = sr_s3_list_hidden,
    .clean = sr_s3_clean,
};

static int configure(const struct sr_target_config *config, struct sr_s3 *s3, struct sr_err *err)
{
    bool plain = false;
    SR_TRY(check_texts(config, err));
    SR_TRY(check_numbers(config, err));
    copy_settings(s3, config);
    s3->credentials = sr_secret_alloc(sizeof(*s3->credentials));
    SR_TRY(parse_url(s3, config->url, err));
    SR_TRY(parse_endpoint(s3, config->endpoint, &plain, err));
    const struct sr_http_options options = {
        .region = s3->region,
        .ca_file = s3->ca_file,
        .proxy = s3->proxy,
        .plain = plain,
        .connect_timeout_ms =
            config->connect_timeout_ms == 0 ? CONNECT_TIMEOUT_MS : config->connect_timeout_ms,
        .stall_timeout_ms =
            config->stall_timeout_ms == 0 ? STALL_TIMEOUT_MS : config->stall_timeout_ms,
        .canceled = &s3->base.canceled};
    return sr_http_new(&options, &s3->http, err);
}

int sr_target_open_s3(const struct sr_target_config *config, struct sr_target **ret,
                      struct sr_err *err)
{
    struct sr_s3 *s3 = sr_zalloc(sizeof(*s3));
    s3->base.operations = &s3_operations;
    int status = configure(config, s3, err);
    if (status != SR_OK) {
        s3_close(&s3->base);
        return status;
    }
    *ret = &s3->base;
    return SR_OK;
}
