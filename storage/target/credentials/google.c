/* SPDX-License-Identifier: Apache-2.0
 *
 * Each type of credentials file has a function that validates it, and one that exchanges it for an
 * access token. The second runs only after the first, so no secret is sent to a URL without TLS.
 */
#include "storage/target/credentials/google.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/secret.h"
#include "storage/target/credentials/exchange.h"
#include "storage/target/credentials/jwt.h"
#include "storage/target/credentials/parse.h"
#include "storage/target/credentials/token.h"

/* The narrower devstorage.read_write does not allow changes to the metadata of an object. */
#define STORAGE_SCOPE        "https://www.googleapis.com/auth/devstorage.full_control"
#define IMPERSONATION_SCOPE  "https://www.googleapis.com/auth/cloud-platform"
#define IMPERSONATION_URL    "service_account_impersonation_url"

#define ASSERTION_LIFETIME_S 3600 /* the longest that Google accepts */
#define CLOCK_SKEW_S         10   /* an assertion from the future is rejected */

static bool has(const json_t *object, const char *name)
{
    return *sr_credentials_string(object, name) != 0;
}

static int require(const json_t *object, const char *name, struct sr_err *err)
{
    return has(object, name) ? SR_OK : sr_err_set(err, SR_INVALID, "%s is missing", name);
}

static int check_url(const json_t *file, const char *name, struct sr_err *err)
{
    return !has(file, name) || sr_exchange_url_is_secure(sr_credentials_string(file, name))
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "%s must use HTTPS", name);
}

static const char *token_uri(const json_t *file)
{
    return has(file, "token_uri") ? sr_credentials_string(file, "token_uri")
                                  : "https://oauth2.googleapis.com/token";
}

static int copy_field(struct sr_exchange *exchange, const json_t *file, const char *name,
                      struct sr_err *err)
{
    return sr_exchange_add_field(exchange, name, sr_credentials_string(file, name), err);
}

/* ---- Service accounts and users ---- */

static int check_service_account(const json_t *file, struct sr_err *err)
{
    SR_TRY(require(file, "client_email", err));
    SR_TRY(require(file, "private_key", err));
    SR_TRY(check_url(file, "token_uri", err));
    return sr_assertion_check_key(sr_credentials_string(file, "private_key"), err);
}

static int from_service_account(struct sr_exchange *exchange, const json_t *file,
                                struct sr_credentials *ret, struct sr_err *err)
{
    json_int_t issued_s = (json_int_t)(sr_clock_wall_ms() / 1000) - CLOCK_SKEW_S;
    json_auto_t *claims =
        json_pack("{s:s, s:s, s:s, s:I, s:I}", "iss", sr_credentials_string(file, "client_email"),
                  "scope", STORAGE_SCOPE, "aud", token_uri(file), "iat", issued_s, "exp",
                  issued_s + ASSERTION_LIFETIME_S);
    SR_AUTO(sr_buf_wipe) struct sr_buf assertion = {0};
    SR_TRY(sr_assertion_sign(sr_credentials_string(file, "private_key"),
                             sr_credentials_string(file, "private_key_id"), claims, &assertion,
                             err));
    SR_TRY(sr_exchange_add_field(exchange, "grant_type",
                                 "urn:ietf:params:oauth:grant-type:jwt-bearer", err));
    SR_TRY(sr_exchange_add_field(exchange, "assertion", (const char *)assertion.data, err));
    return sr_exchange_get_bearer(exchange, "POST", token_uri(file), "", ret, err);
}

static int check_user(const json_t *file, struct sr_err *err)
{
    SR_TRY(require(file, "client_id", err));
    SR_TRY(require(file, "client_secret", err));
    SR_TRY(require(file, "refresh_token", err));
    return check_url(file, "token_uri", err);
}

/* The token has the scopes that the user granted when logging in. */
static int from_user(struct sr_exchange *exchange, const json_t *file, struct sr_credentials *ret,
                     struct sr_err *err)
{
    SR_TRY(sr_exchange_add_field(exchange, "grant_type", "refresh_token", err));
    SR_TRY(copy_field(exchange, file, "client_id", err));
    SR_TRY(copy_field(exchange, file, "client_secret", err));
    SR_TRY(copy_field(exchange, file, "refresh_token", err));
    return sr_exchange_get_bearer(exchange, "POST", token_uri(file), "", ret, err);
}

/* ---- Federation: token exchange (RFC 8693) ---- */

static bool is_json_format(const json_t *format)
{
    return strcmp(sr_credentials_string(format, "type"), "json") == 0;
}

static int check_external_account(const json_t *file, struct sr_err *err)
{
    const json_t *source = json_object_get(file, "credential_source");
    const json_t *format = json_object_get(source, "format");
    if (!has(source, "file") || has(file, "client_secret") ||
        has(file, "workforce_pool_user_project")) {
        return sr_err_set(err, SR_INVALID,
                          "only a workload identity pool with credential_source.file is supported; "
                          "use credentials_command");
    }
    if (is_json_format(format)) {
        SR_TRY(require(format, "subject_token_field_name", err));
    }
    SR_TRY(require(file, "audience", err));
    SR_TRY(require(file, "subject_token_type", err));
    SR_TRY(require(file, "token_url", err));
    SR_TRY(check_url(file, "token_url", err));
    return check_url(file, IMPERSONATION_URL, err);
}

static int read_subject_token(struct sr_exchange *exchange, const json_t *source,
                              struct sr_err *err)
{
    const char *path = sr_credentials_string(source, "file");
    const json_t *format = json_object_get(source, "format");
    if (!is_json_format(format)) {
        return sr_exchange_read_token(exchange, path, err);
    }
    const char *name = sr_credentials_string(format, "subject_token_field_name");
    json_auto_t *content = NULL;
    SR_TRY(sr_exchange_read_file(exchange, path, err));
    SR_TRY_PREFIX(sr_credentials_parse_object(sr_bytes_of(exchange->response), &content, err), err,
                  "%s", path);
    SR_TRY_PREFIX(require(content, name, err), err, "%s", path);
    return sr_exchange_set_token(exchange, sr_credentials_string(content, name), err);
}

/* Replaces the federated token in @ret with a token of a service account. */
static int impersonate(struct sr_exchange *exchange, const char *url, struct sr_credentials *ret,
                       struct sr_err *err)
{
    exchange->provider = "service account impersonation";
    exchange->is_json = true;
    (void)snprintf(exchange->header, sizeof(exchange->header), "Authorization: Bearer %s",
                   ret->bearer_token);
    (void)snprintf(exchange->body, sizeof(exchange->body), "{\"scope\":[\"" STORAGE_SCOPE "\"]}");
    sr_secret_wipe(ret, sizeof(*ret));
    return sr_exchange_get_bearer(exchange, "POST", url, "", ret, err);
}

static int from_external_account(struct sr_exchange *exchange, const json_t *file,
                                 struct sr_credentials *ret, struct sr_err *err)
{
    bool impersonates = has(file, IMPERSONATION_URL);
    SR_TRY(read_subject_token(exchange, json_object_get(file, "credential_source"), err));
    SR_TRY(sr_exchange_add_field(exchange, "grant_type",
                                 "urn:ietf:params:oauth:grant-type:token-exchange", err));
    SR_TRY(sr_exchange_add_field(exchange, "requested_token_type",
                                 "urn:ietf:params:oauth:token-type:access_token", err));
    SR_TRY(sr_exchange_add_field(exchange, "scope",
                                 impersonates ? IMPERSONATION_SCOPE : STORAGE_SCOPE, err));
    SR_TRY(sr_exchange_add_field(exchange, "subject_token", exchange->token, err));
    SR_TRY(copy_field(exchange, file, "subject_token_type", err));
    SR_TRY(copy_field(exchange, file, "audience", err));
    SR_TRY(sr_exchange_get_bearer(exchange, "POST", sr_credentials_string(file, "token_url"), "",
                                  ret, err));
    return impersonates
               ? impersonate(exchange, sr_credentials_string(file, IMPERSONATION_URL), ret, err)
               : SR_OK;
}

/* ---- Choosing the provider ---- */

static const struct provider {
    const char *type;
    int (*check)(const json_t *file, struct sr_err *err);
    int (*get)(struct sr_exchange *exchange, const json_t *file, struct sr_credentials *ret,
               struct sr_err *err);
} providers[] = {
    {"service_account", check_service_account, from_service_account},
    {"authorized_user", check_user, from_user},
    {"external_account", check_external_account, from_external_account},
};

/* Returns NULL if @file is NULL or of no known type. */
static const struct provider *provider_of(const json_t *file)
{
    for (size_t i = 0; i < sizeof(providers) / sizeof(providers[0]); i++) {
        if (strcmp(sr_credentials_string(file, "type"), providers[i].type) == 0) {
            return &providers[i];
        }
    }
    return NULL;
}

/* On success, either *@ret_file is valid for its provider, or @ret has a token. The caller always
 * frees *@ret_file. */
static int parse(char *text, json_t **ret_file, struct sr_credentials *ret, struct sr_err *err)
{
    text = sr_credentials_trim(text);
    if (*text != '{') {
        /* If any word counted as a token, an Azure connection string would be sent to Google. */
        return sr_bearer_issuer(text) == SR_CLOUD_GOOGLE &&
                       sr_credentials_copy(ret->bearer_token, sizeof(ret->bearer_token),
                                           sr_bytes_of(text))
                   ? SR_OK
                   : sr_err_set(err, SR_INVALID,
                                "expected Google Cloud credentials in JSON, or one access token "
                                "that starts with \"ya29.\"");
    }
    SR_TRY(sr_credentials_parse_object(sr_bytes_of(text), ret_file, err));
    const struct provider *provider = provider_of(*ret_file);
    if (provider != NULL) {
        SR_TRY_PREFIX(provider->check(*ret_file, err), err, "%s", provider->type);
        return SR_OK;
    }
    if (!has(*ret_file, "access_token")) {
        return sr_err_set(err, SR_INVALID,
                          "expected an access_token for Google Cloud, or the type service_account, "
                          "authorized_user, or external_account");
    }
    SR_TRY(sr_bearer_parse(sr_bytes_of(text), ret, err));
    return sr_bearer_issuer(ret->bearer_token) != SR_CLOUD_AZURE
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "the token is a JWT, not a Google Cloud access token");
}

int sr_google_credentials_check(char *text, struct sr_credentials *ret, struct sr_err *err)
{
    json_auto_t *file = NULL;
    return parse(text, &file, ret, err);
}

bool sr_google_credentials_are_public(const char *text)
{
    json_auto_t *file = NULL;
    return sr_credentials_parse_object(sr_bytes_of(text), &file, NULL) == SR_OK &&
           strcmp(sr_credentials_string(file, "type"), "external_account") == 0 &&
           !has(file, "client_secret");
}

int sr_google_credentials_from_text(char *text, const struct sr_credentials_source *source,
                                    struct sr_credentials *ret, struct sr_err *err)
{
    json_auto_t *file = NULL;
    SR_TRY(parse(text, &file, ret, err));
    const struct provider *provider = provider_of(file);
    if (provider == NULL) {
        return SR_OK;
    }
    struct sr_exchange *exchange = sr_secret_alloc(sizeof(*exchange));
    SR_AUTO_SECRET_FREE(exchange, sizeof(*exchange));
    exchange->source = source;
    exchange->provider = provider->type;
    return provider->get(exchange, file, ret, err);
}

int sr_google_credentials_from_metadata(const struct sr_credentials_source *source,
                                        struct sr_credentials *ret, struct sr_err *err)
{
    const char *host = sr_credentials_variable("GCE_METADATA_HOST");
    struct sr_exchange *exchange = sr_secret_alloc(sizeof(*exchange));
    SR_AUTO_SECRET_FREE(exchange, sizeof(*exchange));
    char base[sizeof(exchange->url)];
    /* Unlike metadata.google.internal, the address does not depend on DNS. */
    (void)snprintf(base, sizeof(base), "http://%s", host != NULL ? host : "169.254.169.254");
    exchange->source = source;
    (void)snprintf(exchange->header, sizeof(exchange->header), "Metadata-Flavor: Google");
    SR_TRY_PREFIX(sr_exchange_get_metadata_bearer(
                      exchange, base, "/computeMetadata/v1/instance/service-accounts/default/token",
                      ret, err),
                  err,
                  "no service account is available (attach one, or configure credentials_file, "
                  "credentials_command, or GOOGLE_APPLICATION_CREDENTIALS)");
    return SR_OK;
}
