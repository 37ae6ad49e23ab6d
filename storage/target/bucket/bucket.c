/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the settings that all buckets share. No request is sent, so mistakes are reported at
 * startup, even if the service is unreachable.
 *
 * A bucket owns a copy of its configuration, because it can outlive the policy that it was opened
 * for. sr_bucket_close accepts a bucket whose initialization has failed at any point.
 */
#include "storage/target/bucket/bucket.h"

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

/* ---- Names and addresses ---- */

bool sr_bucket_consists_of(const char *text, const char *allowed, size_t min, size_t max)
{
    size_t size = strlen(text);
    return size >= min && size <= max && strspn(text, allowed) == size;
}

void sr_bucket_copy_word(char *out, size_t size, const char *text)
{
    /* The text comes from a server, and goes into logs and errors. Anything but a plain word is
     * dropped, because a response can echo the request with its credentials. */
    (void)snprintf(out, size, "%s",
                   sr_bucket_consists_of(text, SR_BUCKET_WORD, 0, size - 1) ? text : "");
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

int sr_bucket_set_path(struct sr_bucket *bucket, const char *path, struct sr_err *err)
{
    size_t size = strcspn(path, "/");
    if (size >= sizeof(bucket->name)) {
        return sr_err_set(err, SR_INVALID, "a bucket's name has at most %zu characters",
                          sizeof(bucket->name) - 1);
    }
    memcpy(bucket->name, path, size);
    if (!is_path_component(path, size) || strcspn(bucket->name, "?#") != size) {
        return sr_err_set(err, SR_INVALID, "invalid bucket name");
    }
    const char *prefix = path + size + strspn(path + size, "/");
    size = strlen(prefix);
    while (size > 0 && prefix[size - 1] == '/') {
        size--;
    }
    if (size == 0) {
        return SR_OK;
    }
    if (size + 1 >= sizeof(bucket->prefix)) {
        return sr_err_set(err, SR_INVALID, "the prefix is too long");
    }
    memcpy(bucket->prefix, prefix, size);
    if (!is_prefix(bucket->prefix)) {
        return sr_err_set(err, SR_INVALID,
                          "invalid prefix: its components must not be empty, \".\", or \"..\"");
    }
    /* Without the slash, the prefix "a" would also list the objects of a target with "ab". */
    bucket->prefix[size] = '/';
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

static int parse_endpoint(struct sr_bucket *bucket, const char *endpoint, bool *ret_plain,
                          struct sr_err *err)
{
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
    /* Tokens and signatures would otherwise cross a network unencrypted. */
    if (*ret_plain && !is_loopback(host)) {
        return sr_err_set(err, SR_REJECTED, "an endpoint without TLS must be a loopback address");
    }
    if (*ret_plain && bucket->config.proxy != NULL) {
        return sr_err_set(err, SR_REJECTED,
                          "an endpoint without TLS cannot be used through a proxy");
    }
    snprintf(bucket->origin, sizeof(bucket->origin), "%s%.*s", *ret_plain ? "http://" : "https://",
             (int)size, host);
    return SR_OK;
}

const char *sr_bucket_host(const struct sr_bucket *bucket)
{
    return bucket->origin + strcspn(bucket->origin, ":") + strlen("://");
}

void sr_bucket_prepend_host(struct sr_bucket *bucket, const char *label)
{
    char origin[sizeof(bucket->origin)];
    const char *host = sr_bucket_host(bucket);
    (void)snprintf(origin, sizeof(origin), "%.*s%.63s.%.255s", (int)(host - bucket->origin),
                   bucket->origin, label, host);
    memcpy(bucket->origin, origin, strlen(origin) + 1);
}

char *sr_bucket_address(const struct sr_bucket *bucket, const char *name, const char *query)
{
    struct sr_buf out = {0};
    sr_buf_append(&out, bucket->origin, strlen(bucket->origin));
    sr_buf_append_u8(&out, '/');
    if (!bucket->config.virtual_host) {
        sr_url_encode(&out, bucket->name, true);
        if (name != NULL) {
            sr_buf_append_u8(&out, '/');
        }
    }
    if (name != NULL) {
        sr_url_encode(&out, bucket->prefix, true);
        sr_url_encode(&out, name, true);
    }
    if (query[0] != 0) {
        sr_buf_append_u8(&out, '?');
        sr_buf_append(&out, query, strlen(query));
    }
    sr_buf_append_u8(&out, 0);
    return (char *)out.data;
}

void sr_bucket_add_version(const struct sr_bucket *bucket, const char *name, const char *parameter,
                           struct sr_buf *query)
{
    const char *id = sr_target_selected_version(&bucket->base, name);
    if (id != NULL) {
        sr_query_add(query, parameter, id);
    }
}

const char *sr_bucket_name_of(const struct sr_bucket *bucket, const char *key)
{
    /* A bucket can be shared. An object that we could not have stored is ignored in every
     * listing. */
    size_t size = strlen(bucket->prefix);
    return strncmp(key, bucket->prefix, size) == 0 && sr_target_name_is_valid(key + size)
               ? key + size
               : NULL;
}

/* ---- Settings ---- */

static int check_texts(const struct sr_target_config *config, struct sr_err *err)
{
    if (config->region != NULL && !sr_bucket_consists_of(config->region, SR_BUCKET_WORD, 1, 63)) {
        return sr_err_set(err, SR_INVALID, "region: invalid name");
    }
    if (config->storage_class != NULL &&
        !sr_bucket_consists_of(config->storage_class, SR_BUCKET_WORD, 1, 63)) {
        return sr_err_set(err, SR_INVALID, "storage_class: invalid name");
    }
    if (config->credentials_file != NULL && config->credentials_command != NULL) {
        return sr_err_set(err, SR_INVALID,
                          "credentials must come from a file or from a command, not both");
    }
    /* The setting is not treated as a secret. */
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

/* An ignored setting would let the operator rely on something that does not happen. */
static int check_supported(const struct sr_target_config *config, enum sr_cloud cloud,
                           struct sr_err *err)
{
    const struct {
        const char *name;
        bool is_set;
        enum sr_cloud cloud;
    } settings[] = {
        {"acl", config->acl != NULL, SR_CLOUD_AWS},
        {"checksum_sha256", config->checksum_sha256, SR_CLOUD_AWS},
        {"profile", config->profile != NULL, SR_CLOUD_AWS},
        {"resource_group", config->resource_group != NULL, SR_CLOUD_AZURE},
        {"soft_delete_disabled", config->soft_delete_disabled, SR_CLOUD_AWS},
        {"sse", config->sse != SR_TARGET_SSE_NONE, SR_CLOUD_AWS},
        {"sse_kms_key", config->sse_kms_key != NULL, SR_CLOUD_AWS},
        {"virtual_host", config->virtual_host, SR_CLOUD_AWS},
    };
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        if (settings[i].is_set && settings[i].cloud != cloud) {
            return sr_err_set(err, SR_INVALID, "%s: not supported by this kind of target",
                              settings[i].name);
        }
    }
    return SR_OK;
}

static const char *copy_text(const char *text)
{
    return text == NULL ? NULL : sr_strdup(text);
}

static const char *free_text(const char *text)
{
    sr_free(sr_unconst(text));
    return NULL;
}

/* Replaces each string of @config, whose array of regions must be its own. */
static void replace_texts(struct sr_target_config *config, const char *(*replace)(const char *text))
{
    const char **texts[] = {&config->url,
                            &config->region,
                            &config->endpoint,
                            &config->credentials_file,
                            &config->credentials_command,
                            &config->profile,
                            &config->storage_class,
                            &config->acl,
                            &config->sse_kms_key,
                            &config->proxy,
                            &config->ca_file,
                            &config->resource_group};
    const char **regions = sr_unconst(config->allowed_regions);
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        *texts[i] = replace(*texts[i]);
    }
    for (size_t i = 0; i < config->allowed_regions_count; i++) {
        regions[i] = replace(regions[i]);
    }
}

static unsigned or_default(unsigned value, unsigned fallback)
{
    return value != 0 ? value : fallback;
}

static void copy_config(const struct sr_target_config *config, struct sr_target_config *copy)
{
    const char **regions = sr_zalloc((config->allowed_regions_count + 1) * sizeof(*regions));
    for (size_t i = 0; i < config->allowed_regions_count; i++) {
        regions[i] = config->allowed_regions[i];
    }
    *copy = *config;
    copy->allowed_regions = regions;
    replace_texts(copy, copy_text);
    copy->max_attempts = or_default(config->max_attempts, DEFAULT_ATTEMPTS);
    copy->upload_concurrency = or_default(config->upload_concurrency, DEFAULT_UPLOAD_CONCURRENCY);
    copy->connect_timeout_ms = or_default(config->connect_timeout_ms, CONNECT_TIMEOUT_MS);
    copy->stall_timeout_ms = or_default(config->stall_timeout_ms, STALL_TIMEOUT_MS);
    copy->part_bytes = config->part_bytes != 0 ? config->part_bytes : PART_BYTES;
}

/* ---- Open and close ---- */

int sr_bucket_init(struct sr_bucket *bucket, const struct sr_bucket_protocol *protocol,
                   const struct sr_target_config *config, struct sr_err *err)
{
    SR_TRY(check_supported(config, protocol->cloud, err));
    SR_TRY(check_texts(config, err));
    SR_TRY(check_numbers(config, err));
    copy_config(config, &bucket->config);
    const struct sr_target_config *own = &bucket->config;
    bucket->protocol = protocol;
    bucket->credentials = sr_secret_alloc(sizeof(*bucket->credentials));
    bucket->source = (struct sr_credentials_source){.cloud = protocol->cloud,
                                                    .file = own->credentials_file,
                                                    .profile = own->profile,
                                                    .command = own->credentials_command,
                                                    .region = own->region,
                                                    .proxy = own->proxy,
                                                    .ca_file = own->ca_file,
                                                    .canceled = &bucket->base.canceled};
    (void)snprintf(bucket->base.region, sizeof(bucket->base.region), "%s",
                   own->region != NULL ? own->region : "");
    struct sr_http_options options = {.ca_file = own->ca_file,
                                      .proxy = own->proxy,
                                      .connect_timeout_ms = own->connect_timeout_ms,
                                      .stall_timeout_ms = own->stall_timeout_ms,
                                      .canceled = &bucket->base.canceled};
    SR_TRY(parse_endpoint(bucket, config->endpoint, &options.plain, err));
    return sr_http_new(&options, &bucket->http, err);
}

void sr_bucket_close(struct sr_bucket *bucket)
{
    sr_http_free(bucket->http);
    sr_secret_free(bucket->credentials, sizeof(*bucket->credentials));
    replace_texts(&bucket->config, free_text);
    sr_free(sr_unconst(bucket->config.allowed_regions));
}

void sr_bucket_free(struct sr_target *target)
{
    sr_bucket_close(sr_bucket_of(target));
    sr_free(target);
}

void sr_bucket_wake(struct sr_target *target)
{
    sr_http_wake(sr_bucket_of(target)->http);
}
