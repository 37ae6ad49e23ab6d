/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends one small request at a time with libcurl. The client of storage/target is not used, because
 * it signs each request for S3, and is built for long parallel transfers.
 */
#include "storage/oidc/provider.h"

#include <curl/curl.h>
#include <pthread.h>

#include "base/check.h"
#include "base/cleanup.h"

#define TIMEOUT_MS         10000L
#define RESPONSE_BYTES_MAX ((size_t)1024 * 1024)

static size_t on_body(char *data, size_t one, size_t size, void *arg)
{
    struct sr_buf *body = arg;
    size *= one;
    if (body->size + size > RESPONSE_BYTES_MAX) {
        return 0;
    }
    sr_buf_reserve_wiping(body, size);
    sr_buf_append(body, data, size);
    return size;
}

static int on_progress(void *arg, curl_off_t down_total, curl_off_t down, curl_off_t up_total,
                       curl_off_t up)
{
    const struct sr_provider_request *request = arg;
    (void)down_total;
    (void)down;
    (void)up_total;
    (void)up;
    return request->canceled != NULL && atomic_load(request->canceled);
}

#define SET(option, value) (curl_easy_setopt(curl, option, value) == CURLE_OK)

/* A configured CA replaces those of the system, including their directory. */
static bool set_trust(CURL *curl, const struct sr_provider_request *request)
{
    if (request->ca != NULL) {
        struct curl_blob blob = {sr_unconst(request->ca), strlen(request->ca), CURL_BLOB_COPY};
        return SET(CURLOPT_CAINFO_BLOB, &blob) && SET(CURLOPT_CAINFO, NULL) &&
               SET(CURLOPT_CAPATH, NULL);
    }
    return request->ca_file == NULL ||
           (SET(CURLOPT_CAINFO, request->ca_file) && SET(CURLOPT_CAPATH, NULL));
}

/* With QUICK_EXIT, a canceled request does not wait for a name server that hangs. */
static bool set_connection(CURL *curl, const struct sr_provider_request *request)
{
    return SET(CURLOPT_PROTOCOLS_STR, "https") &&
           SET(CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) && set_trust(curl, request) &&
           (request->proxy == NULL ||
            (SET(CURLOPT_PROXY, request->proxy) && SET(CURLOPT_NOPROXY, ""))) &&
           SET(CURLOPT_NOSIGNAL, 1L) && SET(CURLOPT_QUICK_EXIT, 1L) &&
           SET(CURLOPT_TIMEOUT_MS, TIMEOUT_MS) && SET(CURLOPT_XFERINFOFUNCTION, on_progress) &&
           SET(CURLOPT_XFERINFODATA, sr_unconst(request)) && SET(CURLOPT_NOPROGRESS, 0L);
}

/* Any media type is accepted, because Kubernetes does not send its keys as application/json. */
static bool set_message(CURL *curl, const struct sr_provider_request *request, struct sr_buf *out)
{
    return SET(CURLOPT_URL, request->url) && SET(CURLOPT_USERAGENT, "strongroom") &&
           (request->form == NULL || SET(CURLOPT_POSTFIELDS, request->form)) &&
           (request->bearer_token == NULL ||
            (SET(CURLOPT_HTTPAUTH, CURLAUTH_BEARER) &&
             SET(CURLOPT_XOAUTH2_BEARER, request->bearer_token))) &&
           SET(CURLOPT_WRITEFUNCTION, on_body) && SET(CURLOPT_WRITEDATA, out);
}

#undef SET

static void start_library(void)
{
    (void)curl_global_init(CURL_GLOBAL_DEFAULT); /* after a failure, curl_easy_init fails too */
}

int sr_provider_send(const struct sr_provider_request *request, long *ret_http_status,
                     struct sr_buf *out, struct sr_err *err)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, start_library);
    CURL *curl = curl_easy_init();
    CURLcode result = CURLE_FAILED_INIT;
    long http_status = 0;
    if (curl != NULL && set_connection(curl, request) && set_message(curl, request, out)) {
        result = curl_easy_perform(curl);
        (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &http_status);
    }
    curl_easy_cleanup(curl);

    char url[SR_OIDC_EXCERPT_CHARS];
    (void)sr_oidc_excerpt(request->url, url);
    if (result != CURLE_OK) {
        return sr_err_set(err, SR_NETWORK, "%s: %s", url,
                          result == CURLE_WRITE_ERROR ? "the response exceeds 1 MiB"
                                                      : curl_easy_strerror(result));
    }
    if (ret_http_status != NULL) {
        *ret_http_status = http_status;
    } else if (http_status != 200) {
        return sr_err_set(err, SR_NETWORK, "%s: HTTP status %ld", url, http_status);
    }
    return SR_OK;
}

char *sr_provider_discovery_url(const char *issuer)
{
    struct sr_buf url = {0};
    size_t size = strlen(issuer);
    sr_buf_append(&url, issuer, size > 0 && issuer[size - 1] == '/' ? size - 1 : size);
    sr_buf_append_text(&url, "/.well-known/openid-configuration");
    sr_buf_append_u8(&url, 0);
    return (char *)url.data;
}

int sr_provider_discover(const struct sr_provider_request *request, const char *issuer,
                         json_t **ret, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf body = {0};
    SR_TRY(sr_provider_send(request, NULL, &body, err));
    json_auto_t *document = sr_oidc_parse_object(sr_buf_bytes(&body));
    const char *stated = sr_oidc_text(document, "issuer");
    char excerpt[SR_OIDC_EXCERPT_CHARS];
    if (stated == NULL) {
        return sr_err_set(err, SR_INVALID, "%s: not a discovery document",
                          sr_oidc_excerpt(request->url, excerpt));
    }
    if (strcmp(stated, issuer) != 0) {
        return sr_err_set(err, SR_INVALID, "the discovery document names another issuer: %s",
                          sr_oidc_excerpt(stated, excerpt));
    }
    *ret = json_incref(document);
    return SR_OK;
}
