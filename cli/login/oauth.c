/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes OAuth requests, and interprets their responses. Text from the provider is untrusted, so
 * an error has only an excerpt of it, and none that repeats a secret of the request.
 */
#include "cli/login/oauth.h"

#include "base/clock.h"
#include "base/hex.h"
#include "proto/limits.h"
#include "storage/oidc/provider.h"

#define UNRESERVED "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~"
/* A provider that hangs must not delay every command. */
#define FAILURE_PAUSE_MS   60000
#define EXPIRY_SECONDS_MAX 1e12

static void append_field(struct sr_buf *form, const char *name, const char *value)
{
    if (value == NULL) {
        return;
    }
    sr_buf_reserve_wiping(form, strlen(name) + 3 * strlen(value) + sizeof("&=") + 1);
    sr_buf_append_text(form, form->size > 0 ? "&" : "");
    sr_buf_append_text(form, name);
    sr_buf_append_u8(form, '=');
    for (const uint8_t *at = (const uint8_t *)value; *at != 0; at++) {
        char digits[3];
        if (strchr(UNRESERVED, *at) != NULL) {
            sr_buf_append_u8(form, *at);
        } else {
            sr_buf_append_u8(form, '%');
            sr_buf_append_text(form, sr_hex(at, 1, digits));
        }
    }
}

static int describe_rejection(const json_t *login, const json_t *response, struct sr_err *err)
{
    char code[SR_OIDC_EXCERPT_CHARS];
    char excerpt[SR_OIDC_EXCERPT_CHARS];
    const char *description = sr_oidc_text(response, "error_description");
    const char *secret = login_text(login, "tokens", "refresh");
    bool is_shown = description != NULL && (secret == NULL || strstr(description, secret) == NULL);
    return sr_err_set(err, SR_REJECTED, "the provider responded with %s%s%s",
                      sr_oidc_excerpt(sr_oidc_text(response, "error"), code), is_shown ? ": " : "",
                      is_shown ? sr_oidc_excerpt(description, excerpt) : "");
}

int oauth_post(const json_t *login, const char *url, const struct oauth_field *fields, json_t **ret,
               struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf form = {0};
    append_field(&form, "client_id", login_text(login, "options", "--client-id"));
    for (; fields->name != NULL; fields++) {
        append_field(&form, fields->name, fields->value);
    }
    sr_buf_append_u8(&form, 0);
    const struct sr_provider_request request = {
        .url = url,
        .form = (const char *)form.data,
        .ca_file = login_text(login, "options", "--issuer-cacert")};
    SR_AUTO(sr_buf_wipe) struct sr_buf body = {0};
    long http_status = 0;
    *ret = NULL;
    SR_TRY(sr_provider_send(&request, &http_status, &body, err));
    *ret = body.size > 0 ? sr_oidc_parse_object(sr_buf_bytes(&body)) : NULL;
    if (http_status < 500 && sr_oidc_text(*ret, "error") != NULL) {
        return describe_rejection(login, *ret, err);
    }
    if (http_status / 100 != 2) {
        return sr_err_set(err, SR_NETWORK, "the provider responded with HTTP status %ld",
                          http_status);
    }
    return SR_OK;
}

bool oauth_has_error(const json_t *response, const char *code)
{
    const char *error = sr_oidc_text(response, "error");
    return error != NULL && strcmp(error, code) == 0;
}

/* Returns the unverified expiry of @token since 1970, or 0 unless it is a JWT that has one. */
static uint64_t expiry_ms_of(const char *token)
{
    const char *dot = strchr(token, '.');
    SR_AUTO(sr_buf_wipe) struct sr_buf payload = {0};
    if (dot == NULL ||
        !sr_base64url_decode((struct sr_bytes){(const uint8_t *)dot + 1, strcspn(dot + 1, ".")},
                             &payload) ||
        payload.size == 0) {
        return 0;
    }
    json_auto_t *claims = sr_oidc_parse_object(sr_buf_bytes(&payload));
    double seconds = json_number_value(json_object_get(claims, "exp"));
    return seconds > 0 && seconds < EXPIRY_SECONDS_MAX ? (uint64_t)(seconds * 1000) : 0;
}

static void refresh_after(json_t *tokens, uint64_t ms)
{
    uint64_t at_ms = sr_clock_wall_ms() + ms;
    json_object_set_new(tokens, "refresh_at_ms", json_integer((json_int_t)at_ms));
}

int oauth_take_tokens(json_t *login, const json_t *response, struct sr_err *err)
{
    json_t *tokens = json_object_get(login, "tokens");
    /* This comes first, because the old refresh token is spent even if the rest is unusable. */
    if (sr_oidc_text(response, "refresh_token") != NULL) {
        json_object_set(tokens, "refresh", json_object_get(response, "refresh_token"));
    }
    const char *kind =
        login_text(login, "options", "--id-token") != NULL ? "id_token" : "access_token";
    const char *token = sr_oidc_text(response, kind);
    if (token == NULL || strlen(token) > SR_IDENTITY_TOKEN_BYTES_MAX) {
        return sr_err_set(err, SR_INVALID, "the provider's %s is %s", kind,
                          token == NULL ? "missing" : "larger than 16 KiB");
    }
    uint64_t expiry_ms = expiry_ms_of(token);
    if (expiry_ms == 0) {
        return sr_err_set(err, SR_INVALID,
                          "the provider's %s is opaque, and the cluster needs a signed JWT: name "
                          "the cluster with --resource or --scope, or use --id-token",
                          kind);
    }
    uint64_t now_ms = sr_clock_wall_ms();
    json_object_set_new(tokens, "identity", json_string(token));
    /* It is due after half of its lifetime, so the library gets a new one after two thirds. */
    refresh_after(tokens, expiry_ms > now_ms ? (expiry_ms - now_ms) / 2 : FAILURE_PAUSE_MS);
    return SR_OK;
}

int oauth_refresh(json_t *login, struct sr_err *err)
{
    const struct oauth_field fields[] = {{"grant_type", "refresh_token"},
                                         {"refresh_token", login_text(login, "tokens", "refresh")},
                                         {"resource", login_text(login, "options", "--resource")},
                                         {0}};
    json_t *tokens = json_object_get(login, "tokens");
    json_auto_t *response = NULL;
    int status =
        oauth_post(login, login_text(login, "provider", "token_endpoint"), fields, &response, err);
    refresh_after(tokens, FAILURE_PAUSE_MS);
    if (status == SR_REJECTED && oauth_has_error(response, "invalid_grant")) {
        json_object_del(tokens, "refresh"); /* it has expired or was revoked */
    }
    SR_TRY(status);
    return oauth_take_tokens(login, response, err);
}

int oauth_revoke(const json_t *login, struct sr_err *err)
{
    const char *url = login_text(login, "provider", "revocation_endpoint");
    const char *token = login_text(login, "tokens", "refresh");
    if (token == NULL) {
        return SR_OK;
    }
    if (url == NULL) {
        return sr_err_set(err, SR_NOT_FOUND, "the provider has no revocation endpoint");
    }
    const struct oauth_field fields[] = {
        {"token", token}, {"token_type_hint", "refresh_token"}, {0}};
    json_auto_t *response = NULL;
    return oauth_post(login, url, fields, &response, err);
}
