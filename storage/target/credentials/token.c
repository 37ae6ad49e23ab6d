/* SPDX-License-Identifier: Apache-2.0
 *
 * An expiry that is missing or invalid is not an error: the storage service's rejection of the
 * token then causes its renewal.
 */
#include "storage/target/credentials/token.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "storage/target/credentials/parse.h"

/* Returns a number of seconds in ms, or 0. Azure's metadata service sends numbers as strings. */
static uint64_t milliseconds_of(const json_t *seconds)
{
    long long value = json_is_string(seconds) ? strtoll(json_string_value(seconds), NULL, 10)
                                              : json_integer_value(seconds);
    return value > 0 && value <= UINT32_MAX ? (uint64_t)value * 1000 : 0;
}

static uint64_t expiry_of(const json_t *root)
{
    /* The absolute times come first, because expires_in is wrong for a response that was stored.
     * The Azure CLI's expiresOn is ignored, because it is a local time without a zone. */
    uint64_t ms = milliseconds_of(json_object_get(root, "expires_on"));
    if (ms != 0 || sr_rfc3339_parse(sr_credentials_string(root, "expireTime"), &ms)) {
        return ms;
    }
    ms = milliseconds_of(json_object_get(root, "expires_in"));
    return ms != 0 ? sr_clock_wall_ms() + ms : 0;
}

int sr_bearer_parse(struct sr_bytes text, struct sr_credentials *ret, struct sr_err *err)
{
    json_auto_t *root = NULL;
    SR_TRY(sr_credentials_parse_object(text, &root, err));
    const json_t *value = json_object_get(root, "access_token");
    struct sr_bytes token =
        sr_json_utf8(value != NULL ? value : json_object_get(root, "accessToken"));
    if (token.size == 0) {
        return sr_err_set(err, SR_INVALID, "the JSON has no access_token");
    }
    if (!sr_credentials_copy(ret->bearer_token, sizeof(ret->bearer_token), token)) {
        return sr_err_set(err, SR_INVALID,
                          "the access token is too long, or has invalid characters");
    }
    ret->expires_ms = expiry_of(root);
    return SR_OK;
}

void sr_bearer_error_code(struct sr_bytes text, char *out, size_t size)
{
    static const char *const codes[] = {
        "access_denied",       "invalid_client",        "invalid_grant",  "invalid_request",
        "invalid_resource",    "invalid_scope",         "invalid_target", "temporarily_unavailable",
        "unauthorized_client", "unsupported_grant_type"};
    json_auto_t *root = NULL;
    const char *code = "";
    (void)sr_credentials_parse_object(text, &root, NULL);
    for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++) {
        if (strcmp(sr_credentials_string(root, "error"), codes[i]) == 0) {
            code = codes[i];
        }
    }
    long long number = json_integer_value(json_array_get(json_object_get(root, "error_codes"), 0));
    if (number > 0) {
        (void)snprintf(out, size, "%s AADSTS%lld", code, number);
    } else {
        (void)snprintf(out, size, "%s", code);
    }
}

enum sr_cloud sr_bearer_issuer(const char *token)
{
    if (strncmp(token, "ya29.", strlen("ya29.")) == 0) {
        return SR_CLOUD_GOOGLE;
    }
    /* Entra ID issues JWTs, which start with the base64 of a JSON object. */
    return strncmp(token, "eyJ", strlen("eyJ")) == 0 ? SR_CLOUD_AZURE : SR_CLOUD_NONE;
}
