/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the section auth.issuers of the policy (decision 0344). An issuer is an identity provider
 * whose signed tokens the cluster accepts. A token states facts about its holder, called claims,
 * and the issuer's rules turn those into roles. deploy/policy.yaml documents each setting.
 *
 * These functions use nothing but their arguments, so apply and any thread may call them.
 */
#ifndef SR_STORAGE_POLICY_ISSUERS_H
#define SR_STORAGE_POLICY_ISSUERS_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/policy/fields.h"

struct sr_policy;

/* The longest issuer, audience, name of a claim, or value of one in the policy. */
#define SR_ISSUER_TEXT_BYTES_MAX 255

/* Holds if a token's claim is the value, or is a list that contains it. */
struct sr_claim_test {
    char *claim; /* a name, or a JSON Pointer (RFC 6901) if it begins with a slash */
    char *value;
};

struct sr_issuer_rule {
    struct sr_claim_test test;
    char **roles;
    unsigned roles_count;
    bool administrator;
    bool end_users_only; /* it gives nothing to the token of a caller */
};

/* States which accounts at the issuer belong to the holder of an administrator's certificate. */
struct sr_issuer_person {
    char *certificate;
    char **accounts; /* empty: that person has none */
    unsigned accounts_count;
};

/* How a browser signs in at the issuer (RFC 6749, section 4.1, with RFC 7636). */
struct sr_issuer_console {
    char *client_id;
    char *authorization_url;
    char *token_url;
    char *scope;    /* NULL: "openid" */
    char *resource; /* RFC 8707; NULL: none */
};

struct sr_issuer {
    char *name;                /* the middle part of its identities, oidc:NAME:ACCOUNT */
    char *issuer;              /* the exact claim `iss` */
    char *audience;            /* of the tokens of callers */
    char **end_user_audiences; /* of the tokens that applications pass along */
    unsigned end_user_audiences_count;
    char **algorithms;
    unsigned algorithms_count;
    /* At most one of these three is set. Without any, the discovery document is below `issuer`. */
    char *discovery_url;
    char *keys_url;
    char *keys;          /* a JWK Set */
    char *ca;            /* PEM certificates for those URLs; NULL: the node's */
    char *account_claim; /* NULL: "sub" */
    char *token_type;    /* the required header `typ`; NULL: any that an access token can have */
    uint64_t max_token_lifetime_ms;
    uint64_t refresh_interval_ms;
    uint64_t outage_extension_ms; /* how long tokens outlast their expiry during an outage */
    struct sr_claim_test *required_claims;
    unsigned required_claims_count;
    struct sr_issuer_rule *rules;
    unsigned rules_count;
    struct sr_issuer_person *people;
    unsigned people_count;
    struct sr_issuer_console *console; /* NULL: the console port rejects its tokens */
};

/* These return the rule that @text violates, or NULL (sr_config_key.check). */
const char *sr_issuer_check_algorithm(const char *text);
const char *sr_issuer_check_url(const char *text);
const char *sr_issuer_check_ca(const char *text);
const char *sr_issuer_check_account(const char *text);

/* Checks the rules that involve several settings of @policy, which was filled from @source.
 * SR_INVALID names the key and the rule. Static keys are not parsed, because the result would
 * depend on the versions of libraries, which can differ between members. */
int sr_issuers_validate(const struct sr_config_source *source, const struct sr_policy *policy,
                        struct sr_err *err);

/* Returns the issuer called @name, which belongs to @policy, or NULL. */
const struct sr_issuer *sr_issuer_find(const struct sr_policy *policy, const char *name);

/* Returns a hash of the settings that determine where the keys of @issuer come from. It is stored
 * with those keys, so changing this function changes a format. */
uint64_t sr_issuer_key_source(const struct sr_issuer *issuer);

/* Whether `people` shows that @account does not belong to the holder of @certificate. False if it
 * does not list that certificate, because an omission must not let one person count as two. */
bool sr_issuer_is_other_person(const struct sr_issuer *issuer, const char *certificate,
                               const char *account);

#endif
