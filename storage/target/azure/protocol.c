/* SPDX-License-Identifier: Apache-2.0
 *
 * Authorizes requests to Blob Storage with a bearer token, a shared access signature, or the
 * account's key ("Authorize with Shared Key" in the REST API Reference).
 *
 * Shared Key signs a canonical form of the request. This file relies on its callers for part of
 * that form: the names of headers and parameters are in lowercase, and the query is sorted.
 */
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/clock.h"
#include "storage/target/azure/azure.h"

#define API_VERSION         "2023-11-03"
#define SERVICE_HEADERS_MAX 16

const char *sr_azure_date(uint64_t ms, char out[SR_AZURE_DATE_BYTES])
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm when = {0};
    (void)gmtime_r(&seconds, &when);
    (void)strftime(out, SR_AZURE_DATE_BYTES, "%a, %d %b %Y %H:%M:%S GMT", &when);
    return out;
}

/* ---- Shared Key ---- */

static void append_line(struct sr_buf *out, const char *text)
{
    sr_buf_append_text(out, text);
    sr_buf_append_u8(out, '\n');
}

/* Returns the value of the request header @name, or "". */
static const char *find_header(const struct sr_bucket_request *request, const char *name)
{
    size_t size = strlen(name);
    for (const struct curl_slist *at = request->headers; at != NULL; at = at->next) {
        if (strncmp(at->data, name, size) == 0 && at->data[size] == ':') {
            return at->data + size + strlen(": ");
        }
    }
    return "";
}

static void append_standard_headers(const struct sr_bucket_request *request, struct sr_buf *out)
{
    static const char *const names[] = {"content-encoding",
                                        "content-language",
                                        "content-length",
                                        "content-md5",
                                        "content-type",
                                        "date",
                                        "if-modified-since",
                                        "if-match",
                                        "if-none-match",
                                        "if-unmodified-since",
                                        "range"};
    char length[24] = ""; /* libcurl adds this header; a length of 0 is signed as empty */
    if (request->body_size > 0) {
        (void)snprintf(length, sizeof(length), "%zu", request->body_size);
    }
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        append_line(out, strcmp(names[i], "content-length") == 0 ? length
                                                                 : find_header(request, names[i]));
    }
}

/* The service's collation differs from strcmp, but not for the names that we send. */
static int compare_lines(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void append_service_headers(const struct sr_bucket_request *request, struct sr_buf *out)
{
    const char *lines[SERVICE_HEADERS_MAX];
    size_t count = 0;
    for (const struct curl_slist *at = request->headers; at != NULL; at = at->next) {
        if (strncmp(at->data, "x-ms-", strlen("x-ms-")) == 0) {
            sr_check(count < SERVICE_HEADERS_MAX);
            lines[count++] = at->data;
        }
    }
    qsort(lines, count, sizeof(lines[0]), compare_lines);
    for (size_t i = 0; i < count; i++) {
        size_t size = strcspn(lines[i], " "); /* of the name and its colon */
        sr_buf_append(out, lines[i], size);
        append_line(out, lines[i] + size + 1);
    }
}

/* The path is signed as it is sent, but the parameters are decoded. */
static void append_resource(const struct sr_bucket_request *request, struct sr_buf *out)
{
    const char *at = request->address + strcspn(request->address, ":") + strlen("://");
    at += strcspn(at, "/");
    size_t size = strcspn(at, "?");
    sr_buf_append_u8(out, '/');
    sr_buf_append_text(out, sr_azure_of(request->bucket)->account);
    sr_buf_append(out, at, size);
    while (at[size] != 0) {
        at += size + 1;
        size = strcspn(at, "&");
        char *parameter = curl_easy_unescape(NULL, at, (int)size, NULL);
        sr_check(parameter != NULL && strchr(parameter, '=') != NULL);
        /* Only the first "=" separates the name. A block's ID can contain more. */
        parameter[strcspn(parameter, "=")] = ':';
        sr_buf_append_u8(out, '\n');
        sr_buf_append_text(out, parameter);
        curl_free(parameter);
    }
}

static int sign_with_key(struct sr_bucket_request *request)
{
    static const char *const methods[] = {
        [SR_HTTP_GET] = "GET",   [SR_HTTP_HEAD] = "HEAD",   [SR_HTTP_PUT] = "PUT",
        [SR_HTTP_POST] = "POST", [SR_HTTP_PATCH] = "PATCH", [SR_HTTP_DELETE] = "DELETE"};
    const struct sr_credentials *credentials = request->bucket->credentials;
    SR_AUTO(sr_buf_wipe) struct sr_buf key = {0};
    SR_AUTO(sr_buf_close) struct sr_buf canonical = {0};
    SR_AUTO(sr_buf_close) struct sr_buf authorization = {0};
    uint8_t mac[EVP_MAX_MD_SIZE];
    unsigned mac_size = 0;
    sr_buf_reserve(&key, sizeof(credentials->account_key)); /* growth would leave a copy */
    if (!sr_base64_decode_standard(sr_bytes_of(credentials->account_key), &key)) {
        return sr_err_set(&request->err, SR_INVALID, "the account key is not base64");
    }
    append_line(&canonical, methods[request->method]);
    append_standard_headers(request, &canonical);
    append_service_headers(request, &canonical);
    append_resource(request, &canonical);
    if (HMAC(EVP_sha256(), key.data, (int)key.size, canonical.data, canonical.size, mac,
             &mac_size) == NULL) {
        return sr_err_set(&request->err, SR_CRYPTO, "failed to sign the request");
    }
    sr_buf_append_text(&authorization, "SharedKey ");
    sr_buf_append_text(&authorization, sr_azure_of(request->bucket)->account);
    sr_buf_append_u8(&authorization, ':');
    sr_base64_encode((struct sr_bytes){mac, mac_size}, &authorization);
    sr_buf_append_u8(&authorization, 0);
    sr_bucket_header(request, "authorization", (const char *)authorization.data);
    return SR_OK;
}

/* ---- Requests and responses ---- */

static void add_signature_to_address(struct sr_bucket_request *request, const char *sas)
{
    sr_buf_append_text(&request->signed_address, request->address);
    sr_buf_append_u8(&request->signed_address, strchr(request->address, '?') != NULL ? '&' : '?');
    sr_buf_append(&request->signed_address, sas, strlen(sas) + 1);
}

static int sign(struct sr_bucket_request *request)
{
    const struct sr_credentials *credentials = request->bucket->credentials;
    char date[SR_AZURE_DATE_BYTES];
    sr_bucket_header(request, "x-ms-date", sr_azure_date(sr_clock_wall_ms(), date));
    sr_bucket_header(request, "x-ms-version", API_VERSION);
    if (request->method == SR_HTTP_PUT) {
        sr_bucket_header(request, "content-type", "application/octet-stream");
        sr_bucket_header(request, "content-md5", request->body_md5);
    }
    if (credentials->account_key[0] != 0) {
        return sign_with_key(request);
    }
    if (credentials->sas[0] != 0) {
        add_signature_to_address(request, credentials->sas);
    } else {
        sr_bucket_add_bearer_token(request);
    }
    return SR_OK;
}

static struct sr_retry_decision classify(struct sr_bucket_request *request)
{
    struct sr_service_error *error = &request->error;
    sr_bucket_copy_word(error->code, sizeof(error->code),
                        sr_bucket_response_header(request, "x-ms-error-code"));
    return sr_retry_response(request->exchange.response.status, error->code);
}

const struct sr_bucket_protocol sr_azure_protocol = {
    .cloud = SR_CLOUD_AZURE, .needs_md5 = true, .sign = sign, .classify = classify};
