/* SPDX-License-Identifier: Apache-2.0
 *
 * Verifies an identity token: a signed JSON Web Token (RFC 7519) of an issuer in the policy.
 *
 * sr_identity_token_verify checks what cannot change while the policy and the keys stay the same,
 * so its result can be cached. sr_identity_token_check_time must follow at each use.
 *
 * An error is a clause such as "its signature is wrong". It can quote a claim, but never the token.
 * The functions use nothing but their arguments.
 */
#ifndef SR_STORAGE_OIDC_TOKEN_H
#define SR_STORAGE_OIDC_TOKEN_H

#include "storage/oidc/encoding.h"
#include "storage/oidc/key_set.h"
#include "storage/policy/issuers.h"

/* How far the provider's clock may be ahead. The expiry has no such tolerance. */
#define SR_TOKEN_CLOCK_SKEW_MS UINT64_C(60000)

/* No token is valid for both (RFC 8725, section 3.12). */
enum sr_token_use { SR_TOKEN_OF_CALLER, SR_TOKEN_OF_END_USER };

struct sr_trusted_issuer {
    const struct sr_issuer *settings; /* borrowed */
    struct sr_key_set keys;
    uint64_t outage_since_ms; /* as in IssuerKeys (proto/policy.proto) */
};

struct sr_trusted_issuers {
    struct sr_trusted_issuer list[SR_ISSUERS_MAX]; /* in the order of auth.issuers */
    size_t count;
};

struct sr_identity_token {
    size_t issuer; /* its position in the list */
    /* oidc:ISSUER:ACCOUNT. It is set once the signature is verified, even if a later check fails.
     */
    char identity[SR_TOKEN_IDENTITY_BYTES_MAX + 1];
    uint64_t rules;         /* bit N is set if the issuer's rule N matches, and is for this use */
    uint64_t not_before_ms; /* since 1970, like the next */
    uint64_t expires_ms;
    char signed_by[SR_THUMBPRINT_CHARS];
};

/* Verifies @text for @use. @token must be zeroed, or be the result of an earlier call for the same
 * text, whose signature is then not verified again with the same key. On success, *@ret_claims
 * (optional) gets a reference to its claims, for json_decref. Errors:
 *
 *   SR_NOT_FOUND  the keys of token->issuer lack the token's, so fetching them may help
 *   SR_INVALID    anything else */
int sr_identity_token_verify(const struct sr_trusted_issuers *issuers, struct sr_bytes text,
                             enum sr_token_use use, struct sr_identity_token *token,
                             json_t **ret_claims, struct sr_err *err);

/* Checks the verified @token at the wall time @now_ms. Errors:
 *
 *   SR_REJECTED  it has expired, and no outage extends it
 *   SR_INVALID   it is not valid yet */
int sr_identity_token_check_time(const struct sr_trusted_issuers *issuers,
                                 const struct sr_identity_token *token, uint64_t now_ms,
                                 struct sr_err *err);

#endif
