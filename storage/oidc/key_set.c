/* SPDX-License-Identifier: Apache-2.0
 *
 * Selects the usable keys of a provider, and passes only those to cjose. Providers also publish
 * keys for other purposes, and one of those must not make the others unusable.
 *
 * Never call cjose_set_alloc_funcs: it would replace the allocator of Jansson, which wipes memory.
 */
#include "storage/oidc/key_set.h"

#include <cjose/cjose.h>
#include <openssl/err.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/json/object.h"
#include "storage/encryption/curves.h"

/* RFC 7518, section 3.3, has the minimum. The maximums bound the time of a verification. */
#define RSA_BYTES_MIN          256
#define RSA_BYTES_MAX          1024
#define RSA_EXPONENT_BYTES_MAX 4

static const struct curve {
    const char *name;
    const char *algorithm;
    size_t coordinate_bytes;
} curves[] = {{"P-256", "ES256", 32}, {"P-384", "ES384", 48}, {"P-521", "ES512", 66}};

static bool has_text(const json_t *object, const char *name, const char *text)
{
    const char *found = sr_oidc_text(object, name);
    return found != NULL && strcmp(found, text) == 0;
}

static const struct curve *curve_of(const json_t *jwk)
{
    for (size_t i = 0; i < sizeof(curves) / sizeof(curves[0]); i++) {
        if (has_text(jwk, "kty", "EC") && has_text(jwk, "crv", curves[i].name)) {
            return &curves[i];
        }
    }
    return NULL;
}

/* ---- Importing ---- */

/* SPIRE marks its keys with "jwt-svid". */
static bool is_for_signatures(const json_t *jwk)
{
    const json_t *operations = json_object_get(jwk, "key_ops");
    bool verifies = operations == NULL;
    for (size_t i = 0; i < json_array_size(operations); i++) {
        const char *operation = json_string_value(json_array_get(operations, i));
        verifies |= operation != NULL && strcmp(operation, "verify") == 0;
    }
    return verifies && (json_object_get(jwk, "use") == NULL || has_text(jwk, "use", "sig") ||
                        has_text(jwk, "use", "jwt-svid"));
}

/* Copies the integer @name of @jwk to @members, with leading zeros only up to @min_bytes, because
 * providers add and omit those. Returns its size in bytes, or 0 if it is missing or below 2. */
static size_t copy_integer(json_t *members, const json_t *jwk, const char *name, size_t min_bytes)
{
    const char *text = sr_oidc_text(jwk, name);
    SR_AUTO(sr_buf_close) struct sr_buf bytes = {0};
    memset(sr_buf_extend(&bytes, min_bytes), 0, min_bytes);
    if (text == NULL || !sr_base64_decode(sr_bytes_of(text), &bytes)) {
        return 0;
    }
    struct sr_bytes number = sr_buf_bytes(&bytes);
    while (number.size > min_bytes && number.data[0] == 0) {
        number = (struct sr_bytes){number.data + 1, number.size - 1};
    }
    SR_AUTO(sr_buf_close) struct sr_buf encoded = {0};
    sr_base64url_encode(number, &encoded);
    (void)sr_json_set_bytes(members, name, sr_buf_bytes(&encoded));
    return number.size == 1 && number.data[0] < 2 ? 0 : number.size;
}

/* Copies the public key of @jwk to @members, in the order that its thumbprint needs. Returns the
 * size of its signatures, or 0 if it is not supported. */
static size_t copy_public_key(json_t *members, const json_t *jwk)
{
    const struct curve *curve = curve_of(jwk);
    if (curve != NULL) {
        size_t size = curve->coordinate_bytes;
        sr_json_set_text(members, "crv", curve->name);
        sr_json_set_text(members, "kty", "EC");
        return copy_integer(members, jwk, "x", size) == size &&
                       copy_integer(members, jwk, "y", size) == size
                   ? 2 * size
                   : 0;
    }
    size_t exponent_bytes = copy_integer(members, jwk, "e", 1);
    sr_json_set_text(members, "kty", "RSA");
    size_t modulus_bytes = copy_integer(members, jwk, "n", 1);
    bool is_supported = has_text(jwk, "kty", "RSA") && exponent_bytes > 0 &&
                        exponent_bytes <= RSA_EXPONENT_BYTES_MAX &&
                        modulus_bytes >= RSA_BYTES_MIN && modulus_bytes <= RSA_BYTES_MAX;
    return is_supported ? modulus_bytes : 0;
}

static void set_thumbprint(struct sr_signing_key *key, struct sr_bytes public_key)
{
    uint8_t digest[SR_SHA256_BYTES];
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_check(sr_sha256(public_key, digest, NULL) == SR_OK);
    sr_base64url_encode((struct sr_bytes){digest, sizeof(digest)}, &text);
    sr_buf_append_u8(&text, 0);
    sr_check(text.size == sizeof(key->thumbprint));
    memcpy(key->thumbprint, text.data, text.size);
}

/* Fills the zeroed @key, which the caller closes. False: @jwk is not usable. */
static bool import_key(const json_t *jwk, struct sr_signing_key *key)
{
    key->members = json_object();
    key->signature_bytes = copy_public_key(key->members, jwk);
    if (key->signature_bytes == 0 || !is_for_signatures(jwk)) {
        return false;
    }
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_json_dump(json_incref(key->members), &text);
    set_thumbprint(key, sr_buf_bytes(&text));
    key->imported = cjose_jwk_import((const char *)text.data, text.size, NULL);
    ERR_clear_error(); /* see sr_signing_key_verifies */
    static const char *const selectors[] = {"kid", "alg"};
    for (size_t i = 0; i < sizeof(selectors) / sizeof(selectors[0]); i++) {
        if (sr_oidc_text(jwk, selectors[i]) != NULL) {
            sr_json_set_text(key->members, selectors[i], sr_oidc_text(jwk, selectors[i]));
        }
    }
    return key->imported != NULL;
}

static void close_key(struct sr_signing_key *key)
{
    json_decref(key->members);
    (void)cjose_jwk_release(key->imported);
}

static int compare_keys(const void *a, const void *b)
{
    return strcmp(((const struct sr_signing_key *)a)->thumbprint,
                  ((const struct sr_signing_key *)b)->thumbprint);
}

int sr_key_set_parse(struct sr_bytes text, struct sr_key_set *ret, struct sr_err *err)
{
    json_auto_t *root = sr_oidc_parse_object(text);
    const json_t *list = json_object_get(root, "keys");
    ret->count = 0;
    ret->omission = NULL;
    size_t bytes = strlen("{\"keys\":[]}");
    if (!json_is_array(list)) {
        return sr_err_set(err, SR_INVALID, "not a JSON object with the array `keys`");
    }
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *jwk = json_array_get(list, i);
        if (json_object_get(jwk, "d") != NULL || json_object_get(jwk, "k") != NULL) {
            ret->omission = "contains a secret key";
            continue;
        }
        SR_AUTO(close_key) struct sr_signing_key key = {0};
        if (!import_key(jwk, &key)) {
            continue;
        }
        bytes += json_dumpb(key.members, NULL, 0, JSON_COMPACT) + strlen(",");
        if (ret->count == SR_KEY_SET_KEYS_MAX || bytes > SR_KEY_SET_BYTES_MAX) {
            ret->omission = "has more signing keys than the cluster can store";
            break;
        }
        ret->keys[ret->count++] = SR_TAKE(key);
    }
    qsort(ret->keys, ret->count, sizeof(ret->keys[0]), compare_keys);
    return SR_OK;
}

void sr_key_set_close(struct sr_key_set *set)
{
    while (set->count > 0) {
        close_key(&set->keys[--set->count]);
    }
}

void sr_key_set_write(const struct sr_key_set *set, struct sr_buf *out)
{
    json_t *root = json_object();
    json_t *list = sr_json_set_array(root, "keys");
    for (size_t i = 0; i < set->count; i++) {
        json_array_append(list, set->keys[i].members);
    }
    sr_json_dump(root, out);
}

int sr_static_keys_check(const struct sr_config_source *source, const struct sr_policy *policy,
                         struct sr_err *err)
{
    for (unsigned i = 0; i < policy->auth.issuers_count; i++) {
        const char *text = policy->auth.issuers[i].keys;
        SR_AUTO(sr_key_set_close) struct sr_key_set set = {0};
        struct sr_err invalid = {.text = "has no RSA or EC key for signatures"};
        if (text != NULL && (sr_key_set_parse(sr_bytes_of(text), &set, &invalid) != SR_OK ||
                             set.count == 0 || set.omission != NULL)) {
            char path[SR_CONFIG_PATH_MAX];
            (void)snprintf(path, sizeof(path), "auth.issuers[%u].keys", i);
            return sr_config_reject(source, err, path, "%s",
                                    set.omission != NULL ? set.omission : invalid.text);
        }
    }
    return SR_OK;
}

/* ---- Verifying ---- */

/* A key must be used only with its own kind of algorithm (RFC 8725, section 3.1). */
static bool fits(const struct sr_signing_key *key, const char *algorithm)
{
    const struct curve *curve = curve_of(key->members);
    bool is_for_rsa = algorithm[0] == 'R' || algorithm[0] == 'P';
    return (curve != NULL ? strcmp(curve->algorithm, algorithm) == 0 : is_for_rsa) &&
           (sr_oidc_text(key->members, "alg") == NULL || has_text(key->members, "alg", algorithm));
}

const struct sr_signing_key *sr_key_set_find(const struct sr_key_set *set, const char *key_id,
                                             const char *algorithm)
{
    const struct sr_signing_key *found = NULL;
    size_t count = 0;
    for (size_t i = 0; i < set->count; i++) {
        const struct sr_signing_key *key = &set->keys[i];
        if (fits(key, algorithm) && (key_id == NULL || has_text(key->members, "kid", key_id))) {
            found = key;
            count++;
        }
    }
    return key_id != NULL || count == 1 ? found : NULL;
}

bool sr_signing_key_verifies(const struct sr_signing_key *key, struct sr_bytes token)
{
    cjose_jws_t *jws = cjose_jws_import((const char *)token.data, token.size, NULL);
    bool is_valid = jws != NULL && cjose_jws_verify(jws, key->imported, NULL);
    cjose_jws_release(jws);
    /* An error that stayed in this thread's queue could be taken for that of a TLS connection. */
    ERR_clear_error();
    return is_valid;
}
