/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the requests with which the providers of all clouds exchange one credential for another.
 * Their errors go into logs, and a response can echo the secret that was sent. So an error has only
 * the provider's name, the status, and the code from the response.
 *
 * Tokens and responses are kept in secret memory, except for the copies that libcurl, libexpat, and
 * Jansson make during a request.
 */
#include "storage/target/credentials/exchange.h"

#include <ctype.h>
#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/file.h"
#include "storage/target/credentials/token.h"
#include "storage/target/http/retry.h"
#include "storage/target/http/xml.h"

#define TIMEOUT_MS       10000L
#define LOCAL_CONNECT_MS 1000L

/* ---- Requests ---- */

static bool uses_tls(const char *url)
{
    return strncasecmp(url, "https://", strlen("https://")) == 0;
}

static size_t on_response(char *data, size_t size, size_t count, void *arg)
{
    struct sr_exchange *exchange = arg;
    size *= count;
    if (size >= sizeof(exchange->response) - exchange->response_size) {
        return 0;
    }
    memcpy(exchange->response + exchange->response_size, data, size);
    exchange->response_size += size;
    return size;
}

static int on_progress(void *arg, curl_off_t a, curl_off_t b, curl_off_t c, curl_off_t d)
{
    const atomic_bool *canceled = ((struct sr_exchange *)arg)->source->canceled;
    (void)a, (void)b, (void)c, (void)d;
    return canceled != NULL && atomic_load(canceled);
}

#define SET(option, value) (curl_easy_setopt(curl, option, value) == CURLE_OK)

static CURLcode perform(struct sr_exchange *exchange, long *ret_status)
{
    /* Without TLS, the proxy could read the token. */
    bool is_remote = !exchange->is_local && uses_tls(exchange->url);
    const char *proxy = is_remote ? exchange->source->proxy : NULL;
    const char *ca_file = is_remote ? exchange->source->ca_file : NULL;
    bool is_post = strcmp(exchange->method, "POST") == 0;
    struct curl_slist type = {.data = sr_unconst("Content-Type: application/json")};
    struct curl_slist *headers = exchange->is_json ? &type : NULL;
    /* The list is on the stack, because curl_slist_append would copy the token to the heap. */
    struct curl_slist header = {.data = exchange->header, .next = headers};
    CURL *curl = curl_easy_init();
    bool is_set =
        curl != NULL && SET(CURLOPT_URL, exchange->url) &&
        SET(CURLOPT_PROTOCOLS_STR, "http,https") && SET(CURLOPT_NOSIGNAL, 1L) &&
        SET(CURLOPT_PROXY, proxy == NULL ? "" : proxy) && SET(CURLOPT_NOPROXY, "") &&
        (ca_file == NULL || SET(CURLOPT_CAINFO, ca_file)) &&
        SET(CURLOPT_CUSTOMREQUEST, exchange->method) &&
        SET(CURLOPT_HTTPHEADER, *exchange->header != 0 ? &header : headers) &&
        (!is_post || SET(CURLOPT_POSTFIELDS, exchange->body)) &&
        SET(CURLOPT_TIMEOUT_MS, TIMEOUT_MS) &&
        SET(CURLOPT_CONNECTTIMEOUT_MS, exchange->is_local ? LOCAL_CONNECT_MS : TIMEOUT_MS) &&
        SET(CURLOPT_WRITEFUNCTION, on_response) && SET(CURLOPT_WRITEDATA, exchange) &&
        SET(CURLOPT_XFERINFOFUNCTION, on_progress) && SET(CURLOPT_XFERINFODATA, exchange) &&
        SET(CURLOPT_NOPROGRESS, 0L);
    CURLcode result = is_set ? curl_easy_perform(curl) : CURLE_FAILED_INIT;
    if (result == CURLE_OK) {
        result = curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, ret_status);
    }
    curl_easy_cleanup(curl);
    return result;
}

/* Converts a response other than 200 to an error. */
static int response_error(const struct sr_exchange *exchange, struct sr_err *err)
{
    struct sr_bytes response = {(const uint8_t *)exchange->response, exchange->response_size};
    struct sr_service_error error;
    if (exchange->source->cloud == SR_CLOUD_AWS) {
        sr_xml_error(response, &error);
    } else {
        sr_bearer_error_code(response, error.code, sizeof(error.code));
    }
    long status = exchange->status;
    bool is_transient = status >= 500 || status == 408 || status == 429 ||
                        strcmp(error.code, "Throttling") == 0 ||
                        strcmp(error.code, "IDPCommunicationError") == 0 ||
                        strstr(error.code, "temporarily_unavailable") != NULL;
    return sr_err_set(err, is_transient ? SR_AGAIN : SR_REJECTED, "%s: HTTP %ld %s",
                      exchange->provider, status, error.code);
}

int sr_exchange_request(struct sr_exchange *exchange, const char *method, const char *base,
                        const char *path, struct sr_err *err)
{
    const char *query = strcmp(method, "GET") == 0 ? exchange->body : "";
    int size = (int)strlen(base);
    size -= *path == '/' && size > 0 && base[size - 1] == '/';
    if (snprintf(exchange->url, sizeof(exchange->url), "%.*s%s%s%s", size, base, path,
                 *query != 0 ? "?" : "", query) >= (int)sizeof(exchange->url)) {
        return sr_err_set(err, SR_INVALID, "%s: the URL is too long", exchange->provider);
    }
    exchange->method = method;
    exchange->status = 0;
    exchange->response_size = 0;
    CURLcode result = perform(exchange, &exchange->status);
    exchange->response[exchange->response_size] = 0;
    if (result != CURLE_OK) {
        int failure = sr_retry_transport(result).retry ? SR_NETWORK : SR_REJECTED;
        return sr_err_set(err, result == CURLE_ABORTED_BY_CALLBACK ? SR_CLOSED : failure, "%s: %s",
                          exchange->provider, curl_easy_strerror(result));
    }
    return exchange->status == 200 ? SR_OK : response_error(exchange, err);
}

int sr_exchange_get_bearer(struct sr_exchange *exchange, const char *method, const char *base,
                           const char *path, struct sr_credentials *ret, struct sr_err *err)
{
    SR_TRY(sr_exchange_request(exchange, method, base, path, err));
    SR_TRY_PREFIX(sr_bearer_parse(sr_bytes_of(exchange->response), ret, err), err, "%s",
                  exchange->provider);
    return SR_OK;
}

int sr_exchange_get_metadata_bearer(struct sr_exchange *exchange, const char *base,
                                    const char *path, struct sr_credentials *ret,
                                    struct sr_err *err)
{
    exchange->provider = "metadata service";
    exchange->is_local = true;
    int status = sr_exchange_get_bearer(exchange, "GET", base, path, ret, err);
    /* The service responds like this while it is being updated, or does not know a new pod yet. */
    if (exchange->status == 404 || exchange->status == 410) {
        return sr_err_set(err, SR_AGAIN, "%s: HTTP %ld", exchange->provider, exchange->status);
    }
    return status;
}

/* ---- Forms and tokens ---- */

int sr_exchange_add_field(struct sr_exchange *exchange, const char *name, const char *value,
                          struct sr_err *err)
{
    size_t used = strlen(exchange->body);
    if (used + strlen(name) + 3 * strlen(value) + 3 > sizeof(exchange->body)) {
        return sr_err_set(err, SR_INVALID, "%s: the request is too large", exchange->provider);
    }
    used += (size_t)snprintf(exchange->body + used, strlen(name) + 3, "%s%s=", used > 0 ? "&" : "",
                             name);
    for (const unsigned char *at = (const unsigned char *)value; *at != 0; at++) {
        bool is_plain = isalnum(*at) || strchr("-._~", *at) != NULL;
        used += (size_t)snprintf(exchange->body + used, 4, is_plain ? "%c" : "%%%02X", *at);
    }
    return SR_OK;
}

int sr_exchange_set_token(struct sr_exchange *exchange, const char *text, struct sr_err *err)
{
    size_t size = strlen(text);
    while (size > 0 && isspace((unsigned char)text[size - 1])) {
        size--;
    }
    /* The token goes into a header, where a line break would start another one. */
    if (size >= sizeof(exchange->token) || strcspn(text, "\r\n") < size) {
        return sr_err_set(err, SR_INVALID, "%s: the token is too long or has several lines",
                          exchange->provider);
    }
    memcpy(exchange->token, text, size);
    exchange->token[size] = 0;
    return SR_OK;
}

int sr_exchange_read_file(struct sr_exchange *exchange, const char *path, struct sr_err *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    int64_t size =
        fd < 0 ? -errno : sr_file_pread(fd, exchange->response, sizeof(exchange->response) - 1, 0);
    if (fd >= 0) {
        (void)close(fd);
    }
    if (size < 0) {
        return sr_err_errno(err, SR_REJECTED, (int)-size, "%s: %s", exchange->provider, path);
    }
    exchange->response[size] = 0;
    return SR_OK;
}

int sr_exchange_read_token(struct sr_exchange *exchange, const char *path, struct sr_err *err)
{
    SR_TRY(sr_exchange_read_file(exchange, path, err));
    return sr_exchange_set_token(exchange, exchange->response, err);
}

/* ---- URLs ---- */

bool sr_exchange_url_has_host(const char *url, const char *host)
{
    CURLU *parsed = curl_url();
    char *actual = NULL;
    bool has_host = parsed != NULL && curl_url_set(parsed, CURLUPART_URL, url, 0) == CURLUE_OK &&
                    curl_url_get(parsed, CURLUPART_HOST, &actual, 0) == CURLUE_OK &&
                    strcmp(actual, host) == 0;
    curl_free(actual);
    curl_url_cleanup(parsed);
    return has_host;
}

bool sr_exchange_url_is_secure(const char *url)
{
    return uses_tls(url) || sr_exchange_url_has_host(url, "127.0.0.1") ||
           sr_exchange_url_has_host(url, "localhost") || sr_exchange_url_has_host(url, "[::1]");
}
