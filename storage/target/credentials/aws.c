/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes the unsigned HTTP requests of each credential provider. Tokens and responses are kept in
 * secret memory, except for the copies that libcurl and libexpat make during a request.
 */
#include "storage/target/credentials/aws.h"

#include <ctype.h>
#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/file.h"
#include "base/secret.h"
#include "storage/target/http/retry.h"
#include "storage/target/http/xml.h"

#define TIMEOUT_MS       10000L
#define LOCAL_CONNECT_MS 1000L
#define TOKEN_BYTES_MAX  20000 /* STS's limit for a web identity token */

/* One request at a time. In secret memory. */
struct exchange {
    const struct sr_credentials_source *source;
    const char *provider; /* for errors */
    const char *method;
    bool is_local; /* a link-local service: no proxy, and a short timeout */
    char url[1024];
    char token[TOKEN_BYTES_MAX];
    char header[TOKEN_BYTES_MAX + 64]; /* "": none */
    char body[4 * TOKEN_BYTES_MAX];    /* of a POST */
    char response[SR_CREDENTIALS_TEXT_MAX];
    size_t response_size;
};

/* NULL: the variable is unset or empty. */
static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && *value != 0 ? value : NULL;
}

/* ---- Requests ---- */

static bool uses_tls(const char *url)
{
    return strncasecmp(url, "https://", strlen("https://")) == 0;
}

static size_t on_response(char *data, size_t size, size_t count, void *arg)
{
    struct exchange *exchange = arg;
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
    const atomic_bool *canceled = ((struct exchange *)arg)->source->canceled;
    (void)a, (void)b, (void)c, (void)d;
    return canceled != NULL && atomic_load(canceled);
}

#define SET(option, value) (curl_easy_setopt(curl, option, value) == CURLE_OK)

static CURLcode perform(struct exchange *exchange, long *ret_status)
{
    /* Without TLS, the proxy could read the token. */
    bool is_remote = !exchange->is_local && uses_tls(exchange->url);
    const char *proxy = is_remote ? exchange->source->proxy : NULL;
    const char *ca_file = is_remote ? exchange->source->ca_file : NULL;
    struct curl_slist header = {.data = exchange->header};
    CURL *curl = curl_easy_init();
    bool is_set =
        curl != NULL && SET(CURLOPT_URL, exchange->url) &&
        SET(CURLOPT_PROTOCOLS_STR, "http,https") && SET(CURLOPT_NOSIGNAL, 1L) &&
        SET(CURLOPT_PROXY, proxy == NULL ? "" : proxy) && SET(CURLOPT_NOPROXY, "") &&
        (ca_file == NULL || SET(CURLOPT_CAINFO, ca_file)) &&
        SET(CURLOPT_CUSTOMREQUEST, exchange->method) &&
        (*exchange->header == 0 || SET(CURLOPT_HTTPHEADER, &header)) &&
        (*exchange->body == 0 || SET(CURLOPT_POSTFIELDS, exchange->body)) &&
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

/* Send a request to @base followed by @path, and leave its response, terminated, in @exchange. */
static int request(struct exchange *exchange, const char *method, const char *base,
                   const char *path, struct sr_err *err)
{
    long status = 0;
    int size = (int)strlen(base);
    size -= *path == '/' && size > 0 && base[size - 1] == '/';
    if (snprintf(exchange->url, sizeof(exchange->url), "%.*s%s", size, base, path) >=
        (int)sizeof(exchange->url)) {
        return sr_err_set(err, SR_INVALID, "%s: the URL is too long", exchange->provider);
    }
    exchange->method = method;
    exchange->response_size = 0;
    CURLcode result = perform(exchange, &status);
    exchange->response[exchange->response_size] = 0;
    if (result != CURLE_OK) {
        int failure = sr_retry_transport(result).retry ? SR_NETWORK : SR_REJECTED;
        return sr_err_set(err, result == CURLE_ABORTED_BY_CALLBACK ? SR_CLOSED : failure, "%s: %s",
                          exchange->provider, curl_easy_strerror(result));
    }
    if (status == 200) {
        return SR_OK;
    }
    struct sr_service_error error;
    sr_xml_error((struct sr_bytes){(uint8_t *)exchange->response, exchange->response_size}, &error);
    bool is_transient = status >= 500 || status == 429 || strcmp(error.code, "Throttling") == 0 ||
                        strcmp(error.code, "IDPCommunicationError") == 0;
    return sr_err_set(err, is_transient ? SR_AGAIN : SR_REJECTED, "%s: HTTP %ld %s",
                      exchange->provider, status, error.code);
}

static int parse_response(struct exchange *exchange, struct sr_credentials *ret, struct sr_err *err)
{
    SR_TRY_PREFIX(sr_credentials_parse(exchange->response, exchange->response_size, "", ret, err),
                  err, "%s", exchange->provider);
    return SR_OK;
}

/* Make @text the token, without trailing white space. It must fit into a header. */
static int set_token(struct exchange *exchange, const char *text, struct sr_err *err)
{
    size_t size = strlen(text);
    while (size > 0 && isspace((unsigned char)text[size - 1])) {
        size--;
    }
    if (size >= sizeof(exchange->token) || strcspn(text, "\r\n") < size) {
        return sr_err_set(err, SR_INVALID, "%s: the token is too long or has several lines",
                          exchange->provider);
    }
    memcpy(exchange->token, text, size);
    exchange->token[size] = 0;
    return SR_OK;
}

/* Kubernetes replaces the file before the token expires, so it is read for each request. */
static int read_token(struct exchange *exchange, const char *path, struct sr_err *err)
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
    return set_token(exchange, exchange->response, err);
}

/* Whether @url uses TLS, or stays on this machine or goes to one of AWS's container agents. */
static bool is_safe_for_tokens(const char *url)
{
    static const char *const hosts[] = {"127.0.0.1",     "localhost",      "[::1]",
                                        "169.254.170.2", "169.254.170.23", "[fd00:ec2::23]"};
    CURLU *parsed = curl_url();
    char *host = NULL;
    bool is_safe = uses_tls(url);
    if (parsed != NULL && curl_url_set(parsed, CURLUPART_URL, url, 0) == CURLUE_OK &&
        curl_url_get(parsed, CURLUPART_HOST, &host, 0) == CURLUE_OK) {
        for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]); i++) {
            is_safe = is_safe || strcmp(host, hosts[i]) == 0;
        }
    }
    curl_free(host);
    curl_url_cleanup(parsed);
    return is_safe;
}

/* ---- Web identity: AssumeRoleWithWebIdentity in the AWS STS API Reference ---- */

/* Append "&@name=@value" to the body. False: it does not fit. */
static bool add_field(struct exchange *exchange, const char *name, const char *value)
{
    size_t used = strlen(exchange->body);
    if (used + strlen(name) + 3 * strlen(value) + 3 > sizeof(exchange->body)) {
        return false;
    }
    used += (size_t)snprintf(exchange->body + used, strlen(name) + 3, "&%s=", name);
    for (const unsigned char *at = (const unsigned char *)value; *at != 0; at++) {
        bool is_plain = isalnum(*at) || strchr("-._~", *at) != NULL;
        used += (size_t)snprintf(exchange->body + used, 4, is_plain ? "%c" : "%%%02X", *at);
    }
    return true;
}

static int on_element(void *arg, const char *parent, const char *name, const char *text,
                      struct sr_err *err)
{
    return strcmp(parent, "Credentials") != 0 ||
                   sr_credentials_set(arg, sr_bytes_of(name), sr_bytes_of(text))
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "invalid credentials");
}

static int from_web_identity(struct exchange *exchange, const char *token_file,
                             struct sr_credentials *ret, struct sr_err *err)
{
    const char *region = exchange->source->region;
    const char *role = variable("AWS_ROLE_ARN");
    const char *session = variable("AWS_ROLE_SESSION_NAME");
    const char *endpoint = variable("AWS_ENDPOINT_URL_STS");
    char regional[128];
    (void)snprintf(regional, sizeof(regional), "https://sts.%s.amazonaws.com%s", region,
                   strncmp(region, "cn-", 3) == 0 ? ".cn" : "");
    exchange->provider = "web identity";
    if (role == NULL || (endpoint != NULL && !is_safe_for_tokens(endpoint))) {
        return sr_err_set(err, SR_INVALID, "web identity: %s",
                          role == NULL ? "AWS_ROLE_ARN is not set"
                                       : "AWS_ENDPOINT_URL_STS must use HTTPS");
    }
    SR_TRY(read_token(exchange, token_file, err));
    (void)snprintf(exchange->body, sizeof(exchange->body),
                   "Action=AssumeRoleWithWebIdentity&Version=2011-06-15");
    if (!(add_field(exchange, "RoleArn", role) &&
          add_field(exchange, "RoleSessionName", session != NULL ? session : "strongroom") &&
          add_field(exchange, "WebIdentityToken", exchange->token))) {
        return sr_err_set(err, SR_INVALID, "web identity: the request is too large");
    }
    SR_TRY(request(exchange, "POST", endpoint != NULL ? endpoint : regional, "/", err));
    int status =
        sr_xml_read((struct sr_bytes){(uint8_t *)exchange->response, exchange->response_size},
                    on_element, ret, NULL);
    return status == SR_OK && ret->access_key[0] != 0 && ret->secret_key[0] != 0
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "web identity: the response has no valid credentials");
}

/* ---- Containers and instances ---- */

static int from_container(struct exchange *exchange, const char *base, const char *path,
                          struct sr_credentials *ret, struct sr_err *err)
{
    const char *token_file = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    const char *token = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    exchange->provider = "container credentials";
    exchange->is_local = true;
    if (!is_safe_for_tokens(base) || (*path != 0 && *path != '/')) {
        return sr_err_set(err, SR_INVALID,
                          "container credentials: the URI must use HTTPS, a loopback address, or "
                          "the address of AWS's agent");
    }
    SR_TRY(token_file != NULL ? read_token(exchange, token_file, err)
                              : set_token(exchange, token != NULL ? token : "", err));
    if (*exchange->token != 0) {
        (void)snprintf(exchange->header, sizeof(exchange->header), "Authorization: %s",
                       exchange->token);
    }
    SR_TRY(request(exchange, "GET", base, path, err));
    return parse_response(exchange, ret, err);
}

static int from_instance(struct exchange *exchange, struct sr_credentials *ret, struct sr_err *err)
{
    const char *base = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT");
    char path[256] = "/latest/meta-data/iam/security-credentials/";
    base = base != NULL ? base : "http://169.254.169.254";
    exchange->provider = "instance metadata";
    exchange->is_local = true;
    (void)snprintf(exchange->header, sizeof(exchange->header),
                   "X-aws-ec2-metadata-token-ttl-seconds: 60");
    int status = request(exchange, "PUT", base, "/latest/api/token", err);
    if (status != SR_OK) { /* probably this is no EC2 instance */
        return status == SR_CLOSED || status == SR_AGAIN
                   ? status
                   : sr_err_set(err, SR_NOT_FOUND, "no instance metadata service responds");
    }
    SR_TRY(set_token(exchange, exchange->response, err));
    (void)snprintf(exchange->header, sizeof(exchange->header), "X-aws-ec2-metadata-token: %s",
                   exchange->token);
    SR_TRY(request(exchange, "GET", base, path, err));
    /* the response is the name of the role */
    size_t used = strlen(path);
    (void)snprintf(path + used, sizeof(path) - used, "%.*s",
                   (int)strcspn(exchange->response, "\r\n"), exchange->response);
    SR_TRY(request(exchange, "GET", base, path, err));
    return parse_response(exchange, ret, err);
}

int sr_credentials_from_role(const struct sr_credentials_source *source, struct sr_credentials *ret,
                             struct sr_err *err)
{
    const char *token_file = variable("AWS_WEB_IDENTITY_TOKEN_FILE");
    const char *relative = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *full = variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    const char *disabled = variable("AWS_EC2_METADATA_DISABLED");
    struct exchange *exchange = sr_secret_alloc(sizeof(*exchange));
    int status;
    exchange->source = source;
    if (token_file != NULL) {
        status = from_web_identity(exchange, token_file, ret, err);
    } else if (relative != NULL) {
        status = from_container(exchange, "http://169.254.170.2", relative, ret, err);
    } else if (full != NULL) {
        status = from_container(exchange, full, "", ret, err);
    } else if (disabled == NULL || strcasecmp(disabled, "true") != 0) {
        status = from_instance(exchange, ret, err);
    } else {
        status = sr_err_set(err, SR_NOT_FOUND, "instance metadata is disabled");
    }
    sr_secret_free(exchange, sizeof(*exchange));
    return status;
}
