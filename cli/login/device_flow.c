/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the device flow: discovers the endpoints, requests a code, shows it, and polls for the
 * tokens. It always uses PKCE (RFC 7636), which Keycloak can require and other providers ignore.
 */
#include "cli/login/device_flow.h"

#include <openssl/rand.h>
#include <openssl/sha.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "cli/login/oauth.h"
#include "cli/util/output.h"
#include "storage/oidc/provider.h"

#define DEFAULT_SCOPE       "openid offline_access"
#define INTERVAL_MS         5000 /* the default, and the increase after slow_down (section 3.5) */
#define DEFAULT_LIFETIME_MS 600000
#define SECONDS_MAX         86400

static int discover(json_t *login, struct sr_err *err)
{
    const char *issuer = login_text(login, "options", "--issuer");
    const char *url = login_text(login, "options", "--discovery-url");
    SR_AUTO_PTR(sr_free) char *standard_url = sr_provider_discovery_url(issuer);
    const struct sr_provider_request request = {
        .url = url != NULL ? url : standard_url,
        .ca_file = login_text(login, "options", "--issuer-cacert")};
    json_auto_t *document = NULL;
    SR_TRY(sr_provider_discover(&request, issuer, &document, err));
    const char *device = sr_oidc_text(document, "device_authorization_endpoint");
    const char *token = sr_oidc_text(document, "token_endpoint");
    if (device == NULL || token == NULL) {
        return sr_err_set(
            err, SR_INVALID,
            "the provider does not offer the device flow: enable it, or use --token-file");
    }
    json_object_set_new(login, "provider",
                        json_pack("{ss ss ss*}", "device_authorization_endpoint", device,
                                  "token_endpoint", token, "revocation_endpoint",
                                  sr_oidc_text(document, "revocation_endpoint")));
    return SR_OK;
}

/* Both results end with a NUL. */
static int make_challenge(struct sr_buf *verifier, struct sr_buf *challenge, struct sr_err *err)
{
    uint8_t bytes[SHA256_DIGEST_LENGTH];
    if (RAND_bytes(bytes, sizeof(bytes)) != 1) {
        return sr_err_set(err, SR_CRYPTO, "failed to get random bytes");
    }
    sr_base64url_encode((struct sr_bytes){bytes, sizeof(bytes)}, verifier);
    if (SHA256(verifier->data, verifier->size, bytes) == NULL) {
        return sr_err_set(err, SR_CRYPTO, "failed to compute SHA-256");
    }
    sr_base64url_encode((struct sr_bytes){bytes, sizeof(bytes)}, challenge);
    sr_buf_append_u8(verifier, 0);
    sr_buf_append_u8(challenge, 0);
    return SR_OK;
}

static int request_code(const json_t *login, const char *challenge, json_t **ret,
                        struct sr_err *err)
{
    const char *scope = login_text(login, "options", "--scope");
    const struct oauth_field fields[] = {{"scope", scope != NULL ? scope : DEFAULT_SCOPE},
                                         {"resource", login_text(login, "options", "--resource")},
                                         {"code_challenge", challenge},
                                         {"code_challenge_method", "S256"},
                                         {0}};
    return oauth_post(login, login_text(login, "provider", "device_authorization_endpoint"), fields,
                      ret, err);
}

static int show_code(const json_t *grant, struct sr_err *err)
{
    const char *code = sr_oidc_text(grant, "user_code");
    const char *url = sr_oidc_text(grant, "verification_uri_complete");
    url = url != NULL ? url : sr_oidc_text(grant, "verification_uri");
    if (code == NULL || url == NULL || sr_oidc_text(grant, "device_code") == NULL) {
        return sr_err_set(err, SR_INVALID, "the provider's response lacks a code or its URL");
    }
    if (output_is_json()) {
        output_object_to(stderr, json_pack("{ss ss}", "url", url, "code", code));
        return SR_OK;
    }
    SR_AUTO(sr_buf_close) struct sr_buf line = {0};
    sr_buf_append_text(&line, "Open ");
    (void)text_escape(strongroom_text(url), false, &line);
    sr_buf_append_text(&line, " in a browser, and enter or confirm the code ");
    (void)text_escape(strongroom_text(code), false, &line);
    fprintf(stderr, "%.*s\n", (int)line.size, (const char *)line.data);
    return SR_OK;
}

static uint64_t duration_ms(const json_t *grant, const char *name, uint64_t fallback_ms)
{
    double seconds = json_number_value(json_object_get(grant, name));
    return seconds >= 1 && seconds <= SECONDS_MAX ? (uint64_t)(seconds * 1000) : fallback_ms;
}

static int poll_for_tokens(json_t *login, const json_t *grant, const char *verifier,
                           struct sr_err *err)
{
    const struct oauth_field fields[] = {
        {"grant_type", "urn:ietf:params:oauth:grant-type:device_code"},
        {"device_code", sr_oidc_text(grant, "device_code")},
        {"code_verifier", verifier},
        {"resource", login_text(login, "options", "--resource")},
        {0}};
    const char *url = login_text(login, "provider", "token_endpoint");
    uint64_t interval_ms = duration_ms(grant, "interval", INTERVAL_MS);
    uint64_t deadline_ms =
        sr_clock_boot_ms() + duration_ms(grant, "expires_in", DEFAULT_LIFETIME_MS);
    while (sr_clock_boot_ms() < deadline_ms) {
        (void)sr_clock_sleep(interval_ms, NULL);
        json_auto_t *response = NULL;
        int status = oauth_post(login, url, fields, &response, err);
        if (status == SR_NETWORK) {
            output_warning("trying again: %s", err->text);
            interval_ms *= 2;
        } else if (oauth_has_error(response, "slow_down")) {
            interval_ms += INTERVAL_MS;
        } else if (!oauth_has_error(response, "authorization_pending")) {
            SR_TRY(status);
            json_object_set_new(login, "tokens", json_object());
            return oauth_take_tokens(login, response, err);
        }
    }
    return sr_err_set(err, SR_TIMEOUT, "the code expired before it was confirmed");
}

int device_flow_run(json_t *login, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf verifier = {0};
    SR_AUTO(sr_buf_close) struct sr_buf challenge = {0};
    json_auto_t *grant = NULL;
    SR_TRY(discover(login, err));
    SR_TRY(make_challenge(&verifier, &challenge, err));
    SR_TRY(request_code(login, (const char *)challenge.data, &grant, err));
    SR_TRY(show_code(grant, err));
    return poll_for_tokens(login, grant, (const char *)verifier.data, err);
}
