/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the issuers of a policy. A mistake here admits the wrong accounts or locks clients out,
 * and its repair needs a second administrator. So each one that the file alone shows is rejected.
 */
#include "storage/policy/issuers.h"

#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/cleanup.h"
#include "base/siphash.h"
#include "proto/identity.h"
#include "storage/policy/policy.h"

/* ---- Single values ---- */

/* With a shared secret (HS256), every node and every backup could create tokens. */
const char *sr_issuer_check_algorithm(const char *text)
{
    static const char *const supported[] = {"RS256", "RS384", "RS512", "PS256", "PS384",
                                            "PS512", "ES256", "ES384", "ES512"};
    for (size_t i = 0; i < sizeof(supported) / sizeof(supported[0]); i++) {
        if (strcmp(text, supported[i]) == 0) {
            return NULL;
        }
    }
    return "must be RS256, PS256, or ES256, or one of those with 384 or 512; EdDSA and shared "
           "secrets are not supported";
}

/* Whether @text has only printable ASCII, without spaces or double quotes. */
static bool is_one_word(const char *text)
{
    while (*text > ' ' && *text <= '~' && *text != '"') {
        text++;
    }
    return *text == 0;
}

/* Auditors can read the policy, so a URL must not have a password. */
const char *sr_issuer_check_url(const char *text)
{
    static const char scheme[] = "https://";
    const char *host = strncmp(text, scheme, strlen(scheme)) == 0 ? text + strlen(scheme) : "";
    size_t size = strcspn(host, "/?#");
    return size > 0 && memchr(host, '@', size) == NULL && is_one_word(text)
               ? NULL
               : "must be an https:// URL without a user name";
}

const char *sr_issuer_check_ca(const char *text)
{
    return strstr(text, "-----BEGIN CERTIFICATE-----") != NULL &&
                   strstr(text, "PRIVATE KEY") == NULL
               ? NULL
               : "must be the PEM text of certificates, without a private key";
}

/* A space could make an account read as "ACCOUNT via CERTIFICATE". An entire identity in `people`
 * would match no account, and so let its owner confirm their own actions. */
const char *sr_issuer_check_account(const char *text)
{
    return text[0] != 0 && is_one_word(text) && strcmp(text, SR_ALL_ACCOUNTS) != 0 &&
                   !sr_token_identity_parse(text, NULL)
               ? NULL
               : "must be printable ASCII without spaces or double quotes, and neither be * nor "
                 "begin with oidc:ISSUER:";
}

/* ---- Issuers ---- */

static bool is_for_end_users(const struct sr_issuer *issuer, const char *audience)
{
    return sr_policy_lists(issuer->end_user_audiences, issuer->end_user_audiences_count, audience);
}

static bool has_audience(const struct sr_issuer *issuer, const char *audience)
{
    return strcmp(issuer->audience, audience) == 0 || is_for_end_users(issuer, audience);
}

/* Kubernetes clusters have the same `iss` by default, so the audience may distinguish them. */
static bool accept_same_tokens(const struct sr_issuer *a, const struct sr_issuer *b)
{
    bool share_audience = has_audience(b, a->audience);
    for (unsigned i = 0; i < a->end_user_audiences_count; i++) {
        share_audience |= has_audience(b, a->end_user_audiences[i]);
    }
    return share_audience && strcmp(a->issuer, b->issuer) == 0;
}

/* Returns the rule that @issuer, an entry of @policy, violates, or NULL. */
static const char *check_issuer(const struct sr_policy *policy, const struct sr_issuer *issuer)
{
    int sources =
        (issuer->discovery_url != NULL) + (issuer->keys_url != NULL) + (issuer->keys != NULL);
    if (sr_issuer_find(policy, issuer->name) != issuer) {
        return "another issuer has this name";
    }
    if (sources > 1) {
        return "can have only one of discovery_url, keys_url, and keys";
    }
    if (sources == 0 && sr_issuer_check_url(issuer->issuer) != NULL) {
        return "needs discovery_url, keys_url, or keys, because `issuer` is not an https:// URL";
    }
    if (is_for_end_users(issuer, issuer->audience)) {
        return "end_user_audiences must not include `audience`, or an application could sign in "
               "with the tokens of its users";
    }
    for (const struct sr_issuer *other = policy->auth.issuers; other != issuer; other++) {
        if (accept_same_tokens(issuer, other)) {
            return "an earlier entry has the same `issuer`, and shares an audience with this one";
        }
    }
    for (unsigned i = 0; i < issuer->rules_count; i++) {
        if (issuer->rules[i].roles_count == 0 && !issuer->rules[i].administrator) {
            return "each rule needs roles, or administrator: true";
        }
        if (issuer->rules[i].end_users_only &&
            (issuer->rules[i].administrator || issuer->end_user_audiences_count == 0)) {
            return "a rule with end_users_only needs end_user_audiences, and cannot make an "
                   "administrator";
        }
    }
    for (unsigned i = 0; i < issuer->people_count; i++) {
        if (!sr_policy_lists_administrator(policy, issuer->people[i].certificate)) {
            return "each certificate in `people` must be in cluster.administrators";
        }
    }
    return NULL;
}

int sr_issuers_validate(const struct sr_config_source *source, const struct sr_policy *policy,
                        struct sr_err *err)
{
    if (policy->auth.issuers_count == 0) {
        return SR_OK;
    }
    if (!policy->auth.required || policy->cluster.administrators_count == 0) {
        return sr_config_reject(source, err, "auth.issuers",
                                "requires auth.required: true, and cluster.administrators, who can "
                                "act when a provider fails");
    }
    for (unsigned i = 0; i < policy->cluster.administrators_count; i++) {
        if (sr_token_identity_parse(policy->cluster.administrators[i], NULL)) {
            return sr_config_reject(
                source, err, "cluster.administrators",
                "lists only certificates: give the issuer a rule with administrator: true");
        }
    }
    for (unsigned i = 0; i < policy->auth.issuers_count; i++) {
        const char *rule = check_issuer(policy, &policy->auth.issuers[i]);
        if (rule != NULL) {
            char path[SR_CONFIG_PATH_MAX];
            (void)snprintf(path, sizeof(path), "auth.issuers[%u]", i);
            return sr_config_reject(source, err, path, "%s", rule);
        }
    }
    return SR_OK;
}

/* ---- Queries ---- */

const struct sr_issuer *sr_issuer_find(const struct sr_policy *policy, const char *name)
{
    for (unsigned i = 0; i < policy->auth.issuers_count; i++) {
        if (strcmp(policy->auth.issuers[i].name, name) == 0) {
            return &policy->auth.issuers[i];
        }
    }
    return NULL;
}

uint64_t sr_issuer_key_source(const struct sr_issuer *issuer)
{
    static const uint8_t key[SR_SIPHASH_KEY_BYTES];
    const char *const parts[] = {issuer->issuer, issuer->discovery_url, issuer->keys_url,
                                 issuer->keys, issuer->ca};
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        sr_buf_append_text(&text, parts[i] != NULL ? parts[i] : "");
        sr_buf_append_u8(&text, 0);
    }
    return sr_siphash(key, sr_buf_bytes(&text));
}

bool sr_issuer_is_other_person(const struct sr_issuer *issuer, const char *certificate,
                               const char *account)
{
    bool is_listed = false;
    for (unsigned i = 0; i < issuer->people_count; i++) {
        const struct sr_issuer_person *person = &issuer->people[i];
        if (strcmp(person->certificate, certificate) != 0) {
            continue;
        }
        if (sr_policy_lists(person->accounts, person->accounts_count, account)) {
            return false;
        }
        is_listed = true;
    }
    return is_listed;
}
