/* SPDX-License-Identifier: Apache-2.0
 *
 * Verifies a token in the steps of RFC 7519, section 7.2, with the precautions of RFC 8725:
 *
 * 1. Decode its three parts.
 * 2. Select the entry of the policy by the issuer and the audience.
 * 3. Check the header against that entry, and verify the signature with one of its keys.
 * 4. Name the holder, and check the other claims.
 *
 * Until step 3 has passed, the token only selects among what the policy trusts. The headers that
 * supply a key or its location (jwk, jku, x5c, x5u) are never read. An error of those steps may
 * quote the token only within parentheses, which the audit log omits (node/api/audit/denials.c).
 */
#include "storage/oidc/token.h"

#include <stdio.h>
#include <strings.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/rfc3339.h"
#include "proto/identity.h"
#include "storage/oidc/claims.h"
#include "storage/policy/policy.h"

_Static_assert(SR_ISSUER_RULES_MAX <= 64, "each rule has one bit");

#define END_OF_YEAR_9999_S 253402300799.0
#define EXCERPT(text)      sr_oidc_excerpt(text, (char[SR_OIDC_EXCERPT_CHARS]){0})

/* ---- Decoding ---- */

struct parts {
    struct sr_bytes text;
    json_t *header;
    json_t *claims;
    struct sr_buf signature;
};

static void parts_close(struct parts *parts)
{
    json_decref(parts->header);
    json_decref(parts->claims);
    sr_buf_wipe(&parts->signature);
}

/* Removes the part before the next dot from @rest, and returns its object, or NULL. */
static json_t *take_object(struct sr_bytes *rest)
{
    const uint8_t *dot = rest->size > 0 ? memchr(rest->data, '.', rest->size) : NULL;
    if (dot == NULL) {
        return NULL;
    }
    const struct sr_bytes part = {rest->data, (size_t)(dot - rest->data)};
    *rest = (struct sr_bytes){dot + 1, rest->size - part.size - 1};
    SR_AUTO(sr_buf_wipe) struct sr_buf json = {0};
    return sr_base64url_decode(part, &json) ? sr_oidc_parse_object(sr_buf_bytes(&json)) : NULL;
}

static int decode(struct parts *parts, struct sr_err *err)
{
    struct sr_bytes rest = parts->text;
    if (rest.size > SR_IDENTITY_TOKEN_BYTES_MAX) {
        return sr_err_set(
            err, SR_INVALID,
            "it has %zu bytes, and the limit is %zu: have the provider include fewer groups",
            rest.size, SR_IDENTITY_TOKEN_BYTES_MAX);
    }
    parts->header = take_object(&rest);
    parts->claims = take_object(&rest);
    if (parts->header == NULL || parts->claims == NULL ||
        !sr_base64url_decode(rest, &parts->signature)) {
        return sr_err_set(err, SR_INVALID,
                          "it is not a signed JWT; opaque and encrypted tokens are not supported");
    }
    return SR_OK;
}

/* ---- The issuer ---- */

static bool is_addressed_to(const json_t *audience, const struct sr_issuer *issuer,
                            enum sr_token_use use)
{
    if (use == SR_TOKEN_OF_CALLER) {
        return sr_claim_has(audience, issuer->audience);
    }
    for (unsigned i = 0; i < issuer->end_user_audiences_count; i++) {
        if (sr_claim_has(audience, issuer->end_user_audiences[i])) {
            return true;
        }
    }
    return false;
}

static int reject_audience(const json_t *audience, const struct sr_issuer *issuer,
                           enum sr_token_use use, struct sr_err *err)
{
    const char *first =
        json_string_value(json_is_array(audience) ? json_array_get(audience, 0) : audience);
    if (use == SR_TOKEN_OF_END_USER) {
        return sr_err_set(err, SR_INVALID, "its audience (%s) is not in end_user_audiences",
                          EXCERPT(first));
    }
    return sr_err_set(err, SR_INVALID, "its audience (%s) does not include %s", EXCERPT(first),
                      EXCERPT(issuer->audience));
}

static int select_issuer(const struct sr_trusted_issuers *issuers, const json_t *claims,
                         enum sr_token_use use, size_t *ret, struct sr_err *err)
{
    const char *name = sr_oidc_text(claims, "iss");
    const json_t *audience = json_object_get(claims, "aud");
    const struct sr_issuer *named = NULL;
    bool is_selected = false;
    int meanings = 0;
    for (size_t i = 0; name != NULL && i < issuers->count; i++) {
        const struct sr_issuer *issuer = issuers->list[i].settings;
        if (strcmp(issuer->issuer, name) != 0) {
            continue;
        }
        named = named != NULL ? named : issuer;
        meanings += is_addressed_to(audience, issuer, SR_TOKEN_OF_CALLER) +
                    is_addressed_to(audience, issuer, SR_TOKEN_OF_END_USER);
        if (is_addressed_to(audience, issuer, use)) {
            is_selected = true;
            *ret = i;
        }
    }
    if (named == NULL) {
        return sr_err_set(err, SR_INVALID, "its issuer (%s) is not in auth.issuers", EXCERPT(name));
    }
    if (!is_selected) {
        return reject_audience(audience, named, use, err);
    }
    /* Otherwise an application could sign in as its user, or name itself as the end user. */
    return meanings == 1 ? SR_OK
                         : sr_err_set(err, SR_INVALID,
                                      "its audiences are those of both a caller and an end user, "
                                      "or of two entries of auth.issuers");
}

/* ---- The header and the signature ---- */

/* RFC 7515, section 4.1.9. */
static const char *without_media_prefix(const char *type)
{
    static const char prefix[] = "application/";
    return strncasecmp(type, prefix, strlen(prefix)) == 0 ? type + strlen(prefix) : type;
}

/* Providers sign other statements with the same keys, such as "logout+jwt". */
static bool has_accepted_type(const json_t *header, const struct sr_issuer *issuer)
{
    const char *type = sr_oidc_text(header, "typ");
    if (type == NULL) {
        return json_object_get(header, "typ") == NULL && issuer->token_type == NULL;
    }
    type = without_media_prefix(type);
    if (issuer->token_type != NULL) {
        return strcasecmp(type, without_media_prefix(issuer->token_type)) == 0;
    }
    return strcasecmp(type, "jwt") == 0 || strcasecmp(type, "at+jwt") == 0 ||
           strcasecmp(type, "jose") == 0;
}

static int check_header(const json_t *header, const struct sr_issuer *issuer, struct sr_err *err)
{
    const char *algorithm = sr_oidc_text(header, "alg");
    if (algorithm == NULL || sr_issuer_check_algorithm(algorithm) != NULL) {
        return sr_err_set(err, SR_INVALID, "its algorithm (%s) is not supported",
                          EXCERPT(algorithm));
    }
    if (!sr_policy_lists(issuer->algorithms, issuer->algorithms_count, algorithm)) {
        return sr_err_set(err, SR_INVALID,
                          "its algorithm (%s) is not one that the policy lists for its issuer",
                          algorithm);
    }
    if (json_object_get(header, "crit") != NULL) {
        return sr_err_set(err, SR_INVALID, "it requires an extension (crit)");
    }
    if (!has_accepted_type(header, issuer)) {
        return sr_err_set(err, SR_INVALID, "its type (%s) is not accepted",
                          EXCERPT(sr_oidc_text(header, "typ")));
    }
    return SR_OK;
}

static int check_signature(const struct parts *parts, const struct sr_key_set *keys,
                           struct sr_identity_token *token, struct sr_err *err)
{
    const char *key_id = sr_oidc_text(parts->header, "kid");
    const char *algorithm = sr_oidc_text(parts->header, "alg");
    const struct sr_signing_key *key = sr_key_set_find(keys, key_id, algorithm);
    if (key == NULL) {
        return sr_err_set(err, SR_NOT_FOUND, "its key ID (%s) selects no %s key of its issuer",
                          EXCERPT(key_id), algorithm);
    }
    /* A new policy has all open streams verify their tokens again, which must not stall a loop. */
    if (strcmp(token->signed_by, key->thumbprint) == 0) {
        return SR_OK;
    }
    if (parts->signature.size != key->signature_bytes ||
        !sr_signing_key_verifies(key, parts->text)) {
        return sr_err_set(err, SR_INVALID, "its signature is wrong");
    }
    memcpy(token->signed_by, key->thumbprint, sizeof(token->signed_by));
    return SR_OK;
}

/* ---- The claims ---- */

static int read_identity(const json_t *claims, const struct sr_issuer *issuer,
                         struct sr_identity_token *token, struct sr_err *err)
{
    const char *name = issuer->account_claim != NULL ? issuer->account_claim : "sub";
    const json_t *claim = sr_claim_find(claims, name);
    const char *account = json_string_value(claim);
    if (account == NULL) {
        return sr_err_set(err, SR_INVALID, "it lacks the claim %s, which names the account",
                          EXCERPT(name));
    }
    if (sr_issuer_check_account(account) != NULL) {
        return sr_err_set(err, SR_INVALID, "its claim %s %s", EXCERPT(name),
                          sr_issuer_check_account(account));
    }
    /* At many providers, a user can enter the address of another person. */
    if (claim == json_object_get(claims, "email") &&
        !sr_claim_has(json_object_get(claims, "email_verified"), "true")) {
        return sr_err_set(err, SR_INVALID, "its claim email_verified is not true");
    }
    if (snprintf(token->identity, sizeof(token->identity), SR_TOKEN_IDENTITY_PREFIX "%s:%s",
                 issuer->name, account) > SR_TOKEN_IDENTITY_BYTES_MAX) {
        token->identity[0] = 0; /* the truncated name could be another account's */
        return sr_err_set(err, SR_INVALID, "its claim %s makes a name of more than %d bytes",
                          EXCERPT(name), SR_TOKEN_IDENTITY_BYTES_MAX);
    }
    return SR_OK;
}

/* @ret_ms gets 0 if the claim is absent. */
static int read_time(const json_t *claims, const char *name, uint64_t *ret_ms, struct sr_err *err)
{
    const json_t *claim = json_object_get(claims, name);
    double seconds = json_number_value(claim);
    if (claim != NULL && (!json_is_number(claim) || seconds < 0 || seconds > END_OF_YEAR_9999_S)) {
        return sr_err_set(err, SR_INVALID, "its claim %s is not a time in seconds since 1970",
                          name);
    }
    *ret_ms = (uint64_t)(seconds * 1000);
    return SR_OK;
}

/* The cluster cannot see a logout or a deleted account, so only the lifetime bounds such access. */
static int read_lifetime(const json_t *claims, const struct sr_issuer *issuer,
                         struct sr_identity_token *token, struct sr_err *err)
{
    uint64_t issued_ms = 0;
    uint64_t not_before_ms = 0;
    SR_TRY(read_time(claims, "exp", &token->expires_ms, err));
    SR_TRY(read_time(claims, "iat", &issued_ms, err));
    SR_TRY(read_time(claims, "nbf", &not_before_ms, err));
    if (token->expires_ms == 0) {
        return sr_err_set(err, SR_INVALID, "it has no expiry (exp)");
    }
    uint64_t start_ms = issued_ms != 0 ? issued_ms : not_before_ms;
    if (start_ms == 0) {
        return sr_err_set(err, SR_INVALID,
                          "it has neither iat nor nbf, so its lifetime is unknown");
    }
    if (token->expires_ms > start_ms + issuer->max_token_lifetime_ms) {
        char lifetime[SR_DURATION_CHARS];
        char limit[SR_DURATION_CHARS];
        return sr_err_set(err, SR_INVALID, "its lifetime (%s) exceeds max_token_lifetime (%s)",
                          sr_duration_text(token->expires_ms - start_ms, lifetime),
                          sr_duration_text(issuer->max_token_lifetime_ms, limit));
    }
    token->not_before_ms = not_before_ms > issued_ms ? not_before_ms : issued_ms;
    return SR_OK;
}

static int check_conditions(const json_t *claims, const struct sr_issuer *issuer,
                            struct sr_err *err)
{
    if (json_object_get(claims, "events") != NULL) {
        return sr_err_set(err, SR_INVALID, "it reports an event, such as a logout (RFC 8417)");
    }
    /* Its issuer relies on a proof of that key (RFC 7800), and we would accept a stolen copy. */
    if (json_object_get(claims, "cnf") != NULL) {
        return sr_err_set(err, SR_INVALID,
                          "it is bound to a key (cnf), and only bearer tokens are supported");
    }
    for (unsigned i = 0; i < issuer->required_claims_count; i++) {
        const struct sr_claim_test *test = &issuer->required_claims[i];
        if (!sr_claims_pass(claims, test)) {
            return sr_err_set(err, SR_INVALID, "its claim %s lacks the required value",
                              EXCERPT(test->claim));
        }
    }
    return SR_OK;
}

static int match_rules(const json_t *claims, const struct sr_issuer *issuer,
                       struct sr_identity_token *token, struct sr_err *err)
{
    const json_t *omitted = json_object_get(claims, "_claim_names");
    for (unsigned i = 0; i < issuer->rules_count; i++) {
        const struct sr_claim_test *test = &issuer->rules[i].test;
        if (issuer->rules[i].end_users_only) {
            continue;
        }
        /* The other rules must not count alone, because a missing role can be a restriction. */
        if (sr_claim_find(omitted, test->claim) != NULL) {
            return sr_err_set(
                err, SR_INVALID,
                "the provider has replaced the claim %s by a link (_claim_names), as Entra ID does "
                "above 200 groups: use application roles, or fewer groups",
                EXCERPT(test->claim));
        }
        token->rules |= (uint64_t)sr_claims_pass(claims, test) << i;
    }
    /* Any user may grant leases and see the members, and a provider can have very many accounts. */
    return token->rules != 0
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "the claims of %s match no rule of its issuer",
                            token->identity);
}

/* An end user needs no role, so nothing here rejects the token. But if it omits a claim, it gets no
 * role at all, because a missing one can be a restriction. */
static void match_end_user_rules(const json_t *claims, const struct sr_issuer *issuer,
                                 struct sr_identity_token *token)
{
    const json_t *omitted = json_object_get(claims, "_claim_names");
    for (unsigned i = 0; i < issuer->rules_count; i++) {
        const struct sr_claim_test *test = &issuer->rules[i].test;
        if (sr_claim_find(omitted, test->claim) != NULL) {
            token->rules = 0;
            return;
        }
        token->rules |= (uint64_t)sr_claims_pass(claims, test) << i;
    }
}

int sr_identity_token_verify(const struct sr_trusted_issuers *issuers, struct sr_bytes text,
                             enum sr_token_use use, struct sr_identity_token *token,
                             json_t **ret_claims, struct sr_err *err)
{
    SR_AUTO(parts_close) struct parts parts = {.text = text};
    token->identity[0] = 0;
    token->rules = 0;
    SR_TRY(decode(&parts, err));
    SR_TRY(select_issuer(issuers, parts.claims, use, &token->issuer, err));
    const struct sr_issuer *issuer = issuers->list[token->issuer].settings;
    SR_TRY(check_header(parts.header, issuer, err));
    SR_TRY(check_signature(&parts, &issuers->list[token->issuer].keys, token, err));
    SR_TRY(read_identity(parts.claims, issuer, token, err));
    SR_TRY(read_lifetime(parts.claims, issuer, token, err));
    SR_TRY(check_conditions(parts.claims, issuer, err));
    if (use == SR_TOKEN_OF_CALLER) {
        SR_TRY(match_rules(parts.claims, issuer, token, err));
    } else {
        match_end_user_rules(parts.claims, issuer, token);
    }
    if (ret_claims != NULL) {
        *ret_claims = json_incref(parts.claims);
    }
    return SR_OK;
}

int sr_identity_token_check_time(const struct sr_trusted_issuers *issuers,
                                 const struct sr_identity_token *token, uint64_t now_ms,
                                 struct sr_err *err)
{
    const struct sr_trusted_issuer *issuer = &issuers->list[token->issuer];
    char time[SR_RFC3339_CHARS];
    if (token->not_before_ms > now_ms + SR_TOKEN_CLOCK_SKEW_MS) {
        return sr_err_set(err, SR_INVALID, "it is not valid before %s: check the clocks",
                          sr_rfc3339_text(token->not_before_ms, time));
    }
    /* An outage must not revive a token that had expired before it (decision 0346). A later token
     * shows that its holder can still reach the provider. */
    bool is_extended = issuer->outage_since_ms != 0 &&
                       token->expires_ms > issuer->outage_since_ms &&
                       token->not_before_ms <= issuer->outage_since_ms + SR_TOKEN_CLOCK_SKEW_MS;
    if (now_ms >= token->expires_ms + (is_extended ? issuer->settings->outage_extension_ms : 0)) {
        return sr_err_set(err, SR_REJECTED, "it expired at %s",
                          sr_rfc3339_text(token->expires_ms, time));
    }
    return SR_OK;
}
