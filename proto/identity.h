/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a certificate counts as the identity that it names (decisions 0221, 0222).
 *
 * A CA can issue any name. So the policy can bind a name to public keys, and administrators can
 * revoke a name. Both become one sorted list of rules, of which the client port, each client loop,
 * and apply have their own copies. The functions use nothing but their arguments.
 */
#ifndef SR_PROTO_IDENTITY_H
#define SR_PROTO_IDENTITY_H

#include "base/buf.h"
#include "proto/api_error.h"
#include "proto/limits.h"

/* A key fingerprint is the SHA-256 of a DER SubjectPublicKeyInfo. */
#define SR_KEY_FINGERPRINT_BYTES 32
/* A binding is a name, this separator, and a key fingerprint in hexadecimal. */
#define SR_BINDING_SEPARATOR "=sha256:"

struct sr_identity_rule {
    char name[SR_ACTOR_BYTES_MAX + 1];
    uint8_t fingerprint[SR_KEY_FINGERPRINT_BYTES]; /* only of a binding */
    /* SR_API_NONE for a binding. Otherwise the name is revoked, and its calls get this error. */
    enum sr_api_error revocation;
};

struct sr_identity_rules {
    struct sr_identity_rule *list; /* owned; sorted by name */
    size_t count;
    bool has_token_identities; /* PolicyState.has_had_issuers */
};

/* The holder of an identity token is named oidc:ISSUER:ACCOUNT, where ISSUER is a name in
 * auth.issuers. A revocation of the account "*" covers all accounts of its issuer. */
#define SR_TOKEN_IDENTITY_PREFIX "oidc:"
#define SR_ALL_ACCOUNTS          "*"

struct sr_token_identity {
    char issuer[SR_ACTOR_BYTES_MAX + 1];
    char account[SR_ACTOR_BYTES_MAX + 1];
};

/* Whether @text, which is a name or an author (proto/author.h), begins with such a name. If so,
 * @ret gets its parts, unless it is NULL. Until a cluster has had an issuer, a certificate or a
 * user can also have a name of this form. */
bool sr_token_identity_parse(const char *text, struct sr_token_identity *ret);
/* Whether @name is oidc:ISSUER:*, and @text begins with an identity of that issuer. */
bool sr_token_identity_covers(const char *name, const char *text);

/* Whether @name has 1 to SR_ACTOR_BYTES_MAX bytes, and no control characters. */
bool sr_identity_name_is_valid(const char *name);
/* Parses the binding @text into @ret. False: it is malformed. */
bool sr_binding_parse(const char *text, struct sr_identity_rule *ret);

void sr_identity_rules_sort(struct sr_identity_rules *rules);
/* Frees the list, and zeroes @rules. */
void sr_identity_rules_close(struct sr_identity_rules *rules);

/* Returns why @name with the key @fingerprint is rejected, or SR_API_NONE. The reasons are
 * SR_API_KEY_NOT_BOUND, which has precedence, SR_API_IDENTITY_REVOKED, and
 * SR_API_ADMINISTRATOR_REVOKED. If @fingerprint is NULL, only revocations are checked. */
enum sr_api_error sr_identity_check(const struct sr_identity_rules *rules, const char *name,
                                    const uint8_t *fingerprint);

#endif
