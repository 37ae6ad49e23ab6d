/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the requests of each of AWS's credential providers, and reads their responses.
 *
 * The environment selects exactly one provider: a web identity, a container's agent, or the
 * instance. If that fails, no other is tried, because the node would then act as another role.
 */
#include "storage/target/credentials/aws.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/secret.h"
#include "storage/target/credentials/exchange.h"
#include "storage/target/credentials/parse.h"
#include "storage/target/http/xml.h"

static int parse_response(struct sr_exchange *exchange, struct sr_credentials *ret,
                          struct sr_err *err)
{
    SR_TRY_PREFIX(sr_credentials_parse(exchange->response, exchange->response_size, "", ret, err),
                  err, "%s", exchange->provider);
    return SR_OK;
}

/* Whether @url uses TLS, or stays on this machine or goes to one of AWS's container agents. */
static bool is_safe_for_tokens(const char *url)
{
    return sr_exchange_url_is_secure(url) || sr_exchange_url_has_host(url, "169.254.170.2") ||
           sr_exchange_url_has_host(url, "169.254.170.23") ||
           sr_exchange_url_has_host(url, "[fd00:ec2::23]");
}

/* ---- Web identity: AssumeRoleWithWebIdentity in the AWS STS API Reference ---- */

static int on_element(void *arg, const char *parent, const char *name, const char *text,
                      struct sr_err *err)
{
    return strcmp(parent, "Credentials") != 0 ||
                   sr_credentials_set(arg, sr_bytes_of(name), sr_bytes_of(text))
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "invalid credentials");
}

static int from_web_identity(struct sr_exchange *exchange, const char *token_file,
                             struct sr_credentials *ret, struct sr_err *err)
{
    const char *region = exchange->source->region;
    const char *role = sr_credentials_variable("AWS_ROLE_ARN");
    const char *session = sr_credentials_variable("AWS_ROLE_SESSION_NAME");
    const char *endpoint = sr_credentials_variable("AWS_ENDPOINT_URL_STS");
    char regional[128];
    (void)snprintf(regional, sizeof(regional), "https://sts.%s.amazonaws.com%s", region,
                   strncmp(region, "cn-", 3) == 0 ? ".cn" : "");
    exchange->provider = "web identity";
    if (role == NULL || (endpoint != NULL && !is_safe_for_tokens(endpoint))) {
        return sr_err_set(err, SR_INVALID, "web identity: %s",
                          role == NULL ? "AWS_ROLE_ARN is not set"
                                       : "AWS_ENDPOINT_URL_STS must use HTTPS");
    }
    SR_TRY(sr_exchange_read_token(exchange, token_file, err));
    (void)snprintf(exchange->body, sizeof(exchange->body),
                   "Action=AssumeRoleWithWebIdentity&Version=2011-06-15");
    SR_TRY(sr_exchange_add_field(exchange, "RoleArn", role, err));
    SR_TRY(sr_exchange_add_field(exchange, "RoleSessionName",
                                 session != NULL ? session : "strongroom", err));
    SR_TRY(sr_exchange_add_field(exchange, "WebIdentityToken", exchange->token, err));
    SR_TRY(sr_exchange_request(exchange, "POST", endpoint != NULL ? endpoint : regional, "/", err));
    int status =
        sr_xml_read((struct sr_bytes){(uint8_t *)exchange->response, exchange->response_size},
                    on_element, ret, NULL);
    return status == SR_OK && ret->access_key[0] != 0 && ret->secret_key[0] != 0
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "web identity: the response has no valid credentials");
}

/* ---- Containers and instances ---- */

static int from_container(struct sr_exchange *exchange, const char *base, const char *path,
                          struct sr_credentials *ret, struct sr_err *err)
{
    const char *token_file = sr_credentials_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    const char *token = sr_credentials_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    exchange->provider = "container credentials";
    exchange->is_local = true;
    if (!is_safe_for_tokens(base) || (*path != 0 && *path != '/')) {
        return sr_err_set(err, SR_INVALID,
                          "container credentials: the URI must use HTTPS, a loopback address, or "
                          "the address of AWS's agent");
    }
    SR_TRY(token_file != NULL ? sr_exchange_read_token(exchange, token_file, err)
                              : sr_exchange_set_token(exchange, token != NULL ? token : "", err));
    if (*exchange->token != 0) {
        (void)snprintf(exchange->header, sizeof(exchange->header), "Authorization: %s",
                       exchange->token);
    }
    SR_TRY(sr_exchange_request(exchange, "GET", base, path, err));
    return parse_response(exchange, ret, err);
}

static int from_instance(struct sr_exchange *exchange, struct sr_credentials *ret,
                         struct sr_err *err)
{
    const char *base = sr_credentials_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT");
    char path[256] = "/latest/meta-data/iam/security-credentials/";
    base = base != NULL ? base : "http://169.254.169.254";
    exchange->provider = "instance metadata";
    exchange->is_local = true;
    /* This is IMDSv2, in which a PUT first gets a token for the other requests. */
    (void)snprintf(exchange->header, sizeof(exchange->header),
                   "X-aws-ec2-metadata-token-ttl-seconds: 60");
    int status = sr_exchange_request(exchange, "PUT", base, "/latest/api/token", err);
    if (status != SR_OK) { /* probably this is no EC2 instance */
        return status == SR_CLOSED || status == SR_AGAIN
                   ? status
                   : sr_err_set(err, SR_NOT_FOUND, "no instance metadata service responds");
    }
    SR_TRY(sr_exchange_set_token(exchange, exchange->response, err));
    (void)snprintf(exchange->header, sizeof(exchange->header), "X-aws-ec2-metadata-token: %s",
                   exchange->token);
    SR_TRY(sr_exchange_request(exchange, "GET", base, path, err));
    /* the response is the name of the role */
    size_t used = strlen(path);
    (void)snprintf(path + used, sizeof(path) - used, "%.*s",
                   (int)strcspn(exchange->response, "\r\n"), exchange->response);
    SR_TRY(sr_exchange_request(exchange, "GET", base, path, err));
    return parse_response(exchange, ret, err);
}

int sr_credentials_from_role(const struct sr_credentials_source *source, struct sr_credentials *ret,
                             struct sr_err *err)
{
    const char *token_file = sr_credentials_variable("AWS_WEB_IDENTITY_TOKEN_FILE");
    const char *relative = sr_credentials_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *full = sr_credentials_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    const char *disabled = sr_credentials_variable("AWS_EC2_METADATA_DISABLED");
    struct sr_exchange *exchange = sr_secret_alloc(sizeof(*exchange));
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
