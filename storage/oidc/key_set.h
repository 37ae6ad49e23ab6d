/* SPDX-License-Identifier: Apache-2.0
 *
 * Holds the public keys with which an issuer signs its tokens (RFC 7517), and verifies signatures
 * (RFC 7515). A set belongs to one thread.
 */
#ifndef SR_STORAGE_OIDC_KEY_SET_H
#define SR_STORAGE_OIDC_KEY_SET_H

#include "base/buf.h"
#include "base/err.h"
#include "proto/limits.h"
#include "storage/oidc/encoding.h"
#include "storage/policy/policy.h"

/* A SHA-256 thumbprint (RFC 7638) in base64url, with its NUL. */
#define SR_THUMBPRINT_CHARS 44

struct sr_signing_key {
    char thumbprint[SR_THUMBPRINT_CHARS];
    json_t *members; /* the public ones, `kid`, and `alg` */
    void *imported;  /* by cjose */
    size_t signature_bytes;
};

/* A zeroed set is empty. */
struct sr_key_set {
    struct sr_signing_key keys[SR_KEY_SET_KEYS_MAX]; /* sorted by thumbprint */
    size_t count;
    const char
        *omission; /* static: why keys were left out that an operator must know of; or NULL */
};

/* Parses the JWK Set @text into @ret, which the caller closes. Keys for encryption, of unsupported
 * types, or of less than 2048 bits of RSA are skipped, so the set can be empty. Secret keys, and
 * those beyond the limits of a set, are an omission. That is no error, because the previous set
 * would then stay in use, with any key that was withdrawn. SR_INVALID: @text is no JWK Set. */
int sr_key_set_parse(struct sr_bytes text, struct sr_key_set *ret, struct sr_err *err);
/* Frees the keys, and leaves @set empty. */
void sr_key_set_close(struct sr_key_set *set);
/* Appends @set as a JWK Set, without a NUL. The text does not depend on the provider's order. */
void sr_key_set_write(const struct sr_key_set *set, struct sr_buf *out);

/* Checks the setting `keys` of each issuer in @policy, which was filled from @source. SR_INVALID
 * names one that is malformed, or has no usable key. */
int sr_static_keys_check(const struct sr_config_source *source, const struct sr_policy *policy,
                         struct sr_err *err);

/* Returns the key with @key_id that can be used with @algorithm, or NULL. Without @key_id, exactly
 * one key must fit, so that a token never costs more than one verification. @algorithm must have
 * passed sr_issuer_check_algorithm. */
const struct sr_signing_key *sr_key_set_find(const struct sr_key_set *set, const char *key_id,
                                             const char *algorithm);

/* Whether @key has signed @token, a compact JWS, with the algorithm in its header. The caller must
 * have checked that algorithm. It takes about 0.1 ms, and up to 2 ms for the largest keys. */
bool sr_signing_key_verifies(const struct sr_signing_key *key, struct sr_bytes token);

#endif
