/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates and verifies signatures, with the default algorithm of each type of key. What TLS 1.3
 * signs is longer than a digest, so neither kind of signature can pass for the other.
 */
#include "node/net/tls_signature.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "base/check.h"
#include "node/net/tls_identity.h"
#include "node/net/tls_internal.h"

#define CHAIN_LENGTH_MAX 8

static void *allocate(struct sr_arena *arena, size_t size)
{
    void *memory = sr_arena_alloc(arena, size);
    sr_check(memory != NULL);
    return memory;
}

static ProtobufCBinaryData encode_chain(STACK_OF(X509) * chain, struct sr_arena *arena)
{
    ProtobufCBinaryData encoded = {0};
    for (int i = 0; i < sk_X509_num(chain); i++) {
        encoded.len += (size_t)i2d_X509(sk_X509_value(chain, i), NULL);
    }
    uint8_t *at = encoded.data = allocate(arena, encoded.len);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        sr_check(i2d_X509(sk_X509_value(chain, i), &at) > 0);
    }
    return encoded;
}

Strongroom__Signature *sr_tls_sign(const struct sr_tls_bundle *bundle, struct sr_bytes digest,
                                   struct sr_arena *arena)
{
    Strongroom__Signature *signature = allocate(arena, sizeof(*signature));
    EVP_PKEY *key = SSL_CTX_get0_privatekey(bundle->ctx);
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    size_t size = (size_t)EVP_PKEY_get_size(key);
    sr_check(ctx != NULL);
    strongroom__signature__init(signature);
    signature->name = allocate(arena, SR_ACTOR_BYTES_MAX + 1);
    sr_tls_read_identity(sk_X509_value(bundle->chain, 0), signature->name);
    signature->certificates = encode_chain(bundle->chain, arena);
    signature->value.data = allocate(arena, size);
    if (EVP_DigestSignInit(ctx, NULL, NULL, NULL, key) == 1 &&
        EVP_DigestSign(ctx, signature->value.data, &size, digest.data, digest.size) == 1) {
        signature->value.len = size;
    }
    EVP_MD_CTX_free(ctx);
    ERR_clear_error();
    return signature;
}

static bool decode_chain(ProtobufCBinaryData encoded, STACK_OF(X509) * chain)
{
    const uint8_t *at = encoded.data;
    size_t left = encoded.len;
    while (left > 0 && sk_X509_num(chain) < CHAIN_LENGTH_MAX) {
        X509 *certificate = d2i_X509(NULL, &at, (long)left);
        if (certificate == NULL) {
            return false;
        }
        sr_check(sk_X509_push(chain, certificate) > 0);
        left = encoded.len - (size_t)(at - encoded.data);
    }
    return sk_X509_num(chain) > 0;
}

static int check_chain(struct sr_tls_port *port, STACK_OF(X509) * chain,
                       enum sr_tls_tolerance tolerance, struct sr_err *err)
{
    bool ignores_dates = tolerance >= SR_TLS_ALLOW_EXPIRED;
    STACK_OF(X509) *path = NULL;
    struct sr_tls_bundle *bundle = sr_tls_port_get(port);
    int result = sr_tls_verify(bundle, chain, X509_PURPOSE_SSL_CLIENT,
                               ignores_dates ? X509_V_FLAG_NO_CHECK_TIME : 0, &path);
    if (result == X509_V_OK && tolerance != SR_TLS_ALLOW_REVOKED) {
        result = sr_tls_port_check_identity(port, sk_X509_value(path, 0)) == SR_API_NONE
                     ? sr_tls_check_revocation(port, path)
                     : X509_V_ERR_CERT_REVOKED;
    }
    sr_tls_bundle_free(bundle);
    sk_X509_pop_free(path, X509_free);
    /* An expired list is a matter of dates too. A revocation would have been reported instead. */
    return result == X509_V_OK || (ignores_dates && result == X509_V_ERR_CRL_HAS_EXPIRED)
               ? SR_OK
               : sr_err_set(err, SR_REJECTED, "%s", X509_verify_cert_error_string(result));
}

static int check_signer(struct sr_tls_port *port, X509 *certificate,
                        const Strongroom__Signature *signature, struct sr_bytes digest,
                        const char *member, struct sr_err *err)
{
    char identity[SR_ACTOR_BYTES_MAX + 1];
    sr_tls_read_identity(certificate, identity);
    struct sr_tls_bundle *bundle = sr_tls_port_get(port);
    bool has_name = member != NULL ? sr_tls_is_member(bundle, certificate, member)
                                   : strcmp(identity, signature->name) == 0;
    sr_tls_bundle_free(bundle);
    if (!has_name) {
        return sr_err_set(err, SR_REJECTED, "the certificate has another name");
    }
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    sr_check(ctx != NULL);
    bool matches =
        signature->value.len > 0 &&
        EVP_DigestVerifyInit(ctx, NULL, NULL, NULL, X509_get0_pubkey(certificate)) == 1 &&
        EVP_DigestVerify(ctx, signature->value.data, signature->value.len, digest.data,
                         digest.size) == 1;
    EVP_MD_CTX_free(ctx);
    return matches ? SR_OK : sr_err_set(err, SR_REJECTED, "the signature does not match");
}

/* Also discards the errors of a failed verification. */
static void chain_close(STACK_OF(X509) * *chain)
{
    sk_X509_pop_free(*chain, X509_free);
    ERR_clear_error();
}

int sr_tls_check_signature(struct sr_tls_port *port, const Strongroom__Signature *signature,
                           struct sr_bytes digest, const char *member,
                           enum sr_tls_tolerance tolerance, struct sr_err *err)
{
    SR_AUTO(chain_close) STACK_OF(X509) *chain = sk_X509_new_null();
    sr_check(chain != NULL);
    if (!decode_chain(signature->certificates, chain)) {
        return sr_err_set(err, SR_REJECTED, "the certificate is malformed");
    }
    SR_TRY(check_chain(port, chain, tolerance, err));
    return check_signer(port, sk_X509_value(chain, 0), signature, digest, member, err);
}

/* The issuer is taken from the verified path. The signer could add a false one to its own chain. */
uint64_t sr_tls_signer_revocation_id(struct sr_tls_port *port,
                                     const Strongroom__Signature *signature)
{
    SR_AUTO(chain_close) STACK_OF(X509) *chain = sk_X509_new_null();
    SR_AUTO(chain_close) STACK_OF(X509) *path = NULL;
    sr_check(chain != NULL);
    if (!decode_chain(signature->certificates, chain)) {
        return 0;
    }
    struct sr_tls_bundle *bundle = sr_tls_port_get(port);
    int result = sr_tls_verify(bundle, chain, X509_PURPOSE_SSL_CLIENT, 0, &path);
    sr_tls_bundle_free(bundle);
    return result == X509_V_OK ? sr_tls_revocation_id_of(port, path, sk_X509_value(chain, 0)) : 0;
}

bool sr_tls_signer_key(const Strongroom__Signature *signature,
                       uint8_t ret[SR_KEY_FINGERPRINT_BYTES])
{
    SR_AUTO(chain_close) STACK_OF(X509) *chain = sk_X509_new_null();
    sr_check(chain != NULL);
    return decode_chain(signature->certificates, chain) &&
           sr_tls_certificate_key(sk_X509_value(chain, 0), ret);
}
