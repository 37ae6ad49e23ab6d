/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads and applies certificate revocation lists (RFC 5280). A list's signature is verified once,
 * when it is read, so checking a certificate is only a lookup, and all open connections can be
 * revalidated after a change. The cluster's revocations (tls_revoked.h) apply in addition.
 *
 * A connection can outlive the trust in its certificate. So each remembers port->changes as of its
 * last validation, and sr_tls_revalidate repeats that when the count differs. Otherwise it only
 * compares the time, which is cheap enough for every read.
 */
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/net/tls_internal.h"
#include "node/net/tls_revoked.h"
#include "proto/certificate/crl.h"

/* ---- Reading ---- */

/* An old and a new CA may have the same name. */
static X509 *find_signer(STACK_OF(X509) * cas, X509_CRL *crl)
{
    for (int i = 0; i < sk_X509_num(cas); i++) {
        X509 *ca = sk_X509_value(cas, i);
        if (X509_NAME_cmp(X509_get_subject_name(ca), X509_CRL_get_issuer(crl)) == 0 &&
            (X509_get_key_usage(ca) & KU_CRL_SIGN) != 0 &&
            X509_CRL_verify(crl, X509_get0_pubkey(ca)) == 1) {
            return ca;
        }
    }
    return NULL;
}

static X509 *find_issuer(const struct sr_tls_bundle *bundle, X509_CRL *crl)
{
    X509 *signer = find_signer(bundle->cas, crl);
    signer = signer != NULL ? signer : find_signer(bundle->chain, crl);
    ERR_clear_error();
    return signer;
}

/* Returns what is wrong with @file, or NULL. */
static const char *read_crls(struct sr_tls_bundle *bundle, BIO *file)
{
    X509_CRL *crl = NULL;
    while ((crl = PEM_read_bio_X509_CRL(file, NULL, NULL, NULL)) != NULL) {
        sr_check(sk_X509_CRL_push(bundle->crls, crl) > 0);
        X509 *signer = find_issuer(bundle, crl);
        if (signer == NULL) {
            return "it is not signed by a CA of this port: remove the list, or append its issuer "
                   "to the certificate file";
        }
        const char *fault = sr_crl_check_complete(crl);
        if (fault != NULL) {
            ERR_clear_error();
            return fault;
        }
        sr_check(sk_X509_push(bundle->crl_issuers, signer) > 0);
        /* The first lookup sorts the list, so do it before other threads can access the list. */
        (void)X509_CRL_get0_by_cert(crl, NULL, signer);
    }
    bool is_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    const char *reason = sr_tls_pop_error();
    return !is_end                              ? reason
           : sk_X509_CRL_num(bundle->crls) == 0 ? "it contains no PEM-encoded list"
                                                : NULL;
}

int sr_tls_load_crls(struct sr_tls_bundle *bundle, struct sr_err *err)
{
    const char *path = bundle->files.crl;
    bundle->crls = sk_X509_CRL_new_null();
    bundle->crl_issuers = sk_X509_new_null();
    sr_check(bundle->crls != NULL && bundle->crl_issuers != NULL);
    if (path == NULL) {
        return SR_OK;
    }
    BIO *file = BIO_new_file(path, "re");
    if (file == NULL) {
        return sr_err_errno(err, errno == ENOENT ? SR_NOT_FOUND : SR_INVALID, errno,
                            "revocation list %s", path);
    }
    const char *fault = read_crls(bundle, file);
    BIO_free(file);
    if (fault != NULL) {
        return sr_err_set(err, SR_INVALID, "revocation list %s: %s", path, fault);
    }
    sr_tls_load_revocation_ids(bundle);
    return SR_OK;
}

static bool is_older(const X509_CRL *a, const X509_CRL *b)
{
    ASN1_INTEGER *first = X509_CRL_get_ext_d2i(a, NID_crl_number, NULL, NULL);
    ASN1_INTEGER *second = X509_CRL_get_ext_d2i(b, NID_crl_number, NULL, NULL);
    int order = first != NULL && second != NULL
                    ? ASN1_INTEGER_cmp(first, second)
                    : ASN1_TIME_compare(X509_CRL_get0_lastUpdate(a), X509_CRL_get0_lastUpdate(b));
    ASN1_INTEGER_free(first);
    ASN1_INTEGER_free(second);
    return order < 0;
}

int sr_tls_bundle_check_crls(const struct sr_tls_bundle *old, const struct sr_tls_bundle *fresh,
                             struct sr_err *err)
{
    for (int i = 0; fresh->files.crl != NULL && i < sk_X509_CRL_num(old->crls); i++) {
        X509_CRL *crl = sk_X509_CRL_value(old->crls, i);
        const X509 *issuer = find_issuer(fresh, crl);
        /* A list may go together with its CA. Otherwise an older or a missing one would make
         * revoked certificates valid again. */
        bool is_kept = issuer == NULL;
        for (int k = 0; !is_kept && k < sk_X509_CRL_num(fresh->crls); k++) {
            is_kept = sk_X509_value(fresh->crl_issuers, k) == issuer &&
                      !is_older(sk_X509_CRL_value(fresh->crls, k), crl);
        }
        if (!is_kept) {
            return sr_err_set(
                err, SR_REJECTED,
                "revocation list %s: a CA's list is missing, or older than the one in use",
                fresh->files.crl);
        }
    }
    return SR_OK;
}

/* ---- Validation ---- */

static bool has_expired(const X509_CRL *crl)
{
    const ASN1_TIME *end = X509_CRL_get0_nextUpdate(crl);
    return end != NULL && sr_tls_seconds(end) <= (int64_t)(sr_clock_wall_ms() / 1000);
}

static int check_path(const struct sr_tls_bundle *bundle, STACK_OF(X509) * chain)
{
    int result = X509_V_OK;
    for (int i = 0; i < sk_X509_CRL_num(bundle->crls); i++) {
        X509_CRL *crl = sk_X509_CRL_value(bundle->crls, i);
        for (int k = 0; k < sk_X509_num(chain); k++) {
            X509 *certificate = sk_X509_value(chain, k);
            if (X509_check_issued(sk_X509_value(bundle->crl_issuers, i), certificate) !=
                X509_V_OK) {
                continue;
            }
            if (X509_CRL_get0_by_cert(crl, NULL, certificate) == 1) {
                return X509_V_ERR_CERT_REVOKED;
            }
            if (!bundle->files.crl_warns && has_expired(crl)) {
                /* The search continues, because a revocation is the more severe result. It closes
                 * open connections, and an expired list does not. */
                result = X509_V_ERR_CRL_HAS_EXPIRED;
            }
        }
    }
    return result;
}

/* Appends the issuers of the last certificate in @path that are among @known. */
static void extend_path(STACK_OF(X509) * path, STACK_OF(X509) * known)
{
    for (int i = 0; i < sk_X509_num(known); i++) {
        X509 *ca = sk_X509_value(known, i);
        if (X509_check_issued(ca, sk_X509_value(path, sk_X509_num(path) - 1)) == X509_V_OK &&
            sk_X509_find(path, ca) < 0) {
            sr_check(sk_X509_push(path, ca) > 0);
            i = -1; /* the file may have any order */
        }
    }
}

/* A verified chain ends at the first anchor, and that of a resumed session at the leaf. A list may
 * revoke a CA above that. */
static STACK_OF(X509) * complete_path(const struct sr_tls_bundle *bundle, STACK_OF(X509) * chain)
{
    STACK_OF(X509) *path = sk_X509_new_null();
    sr_check(path != NULL && X509_add_certs(path, chain, X509_ADD_FLAG_DEFAULT) == 1);
    extend_path(path, bundle->cas);
    extend_path(path, bundle->chain);
    return path;
}

int sr_tls_check_revocation(struct sr_tls_port *port, STACK_OF(X509) * chain)
{
    struct sr_tls_bundle *bundle = sr_tls_port_get(port);
    STACK_OF(X509) *path = complete_path(bundle, chain);
    int result = sr_tls_port_has_revoked(port, bundle, path) ? X509_V_ERR_CERT_REVOKED
                                                             : check_path(bundle, path);
    sk_X509_free(path);
    sr_tls_bundle_free(bundle);
    return result;
}

bool sr_tls_bundle_is_revoked(const struct sr_tls_bundle *bundle)
{
    STACK_OF(X509) *path = complete_path(bundle, bundle->chain);
    int result = check_path(bundle, path);
    sk_X509_free(path);
    return result == X509_V_ERR_CERT_REVOKED;
}

/* Whether @top is one of the CAs, or was signed with the key of one. */
static bool is_anchored(const struct sr_tls_bundle *bundle, X509 *top)
{
    bool found = false;
    for (int i = 0; !found && i < sk_X509_num(bundle->cas); i++) {
        found = X509_cmp(sk_X509_value(bundle->cas, i), top) == 0;
    }
    for (int i = 0; !found && i < sk_X509_num(bundle->cas); i++) {
        X509 *ca = sk_X509_value(bundle->cas, i);
        found =
            X509_check_issued(ca, top) == X509_V_OK && X509_verify(top, X509_get0_pubkey(ca)) == 1;
    }
    return found;
}

/* The anchor may have moved down the chain, from a root to an intermediate. */
static bool has_anchor(const struct sr_tls_bundle *bundle, STACK_OF(X509) * chain)
{
    bool found = false;
    for (int i = sk_X509_num(chain) - 1; !found && i >= 0; i--) {
        found = is_anchored(bundle, sk_X509_value(chain, i));
    }
    return found;
}

bool sr_tls_accepts_anonymous(const struct sr_tls *tls)
{
    return tls->accepts_anonymous ||
           (tls->is_server && atomic_load(&tls->port->is_certificate_optional));
}

bool sr_tls_accepts_as_own(const struct sr_tls *tls, const X509 *certificate)
{
    if (!tls->accepts_own) {
        return false;
    }
    struct sr_tls_bundle *bundle = sr_tls_port_get(tls->port);
    bool accepts = X509_cmp(certificate, sk_X509_value(bundle->chain, 0)) == 0 &&
                   !sr_tls_port_revokes(tls->port, bundle);
    sr_tls_bundle_free(bundle);
    return accepts;
}

int sr_tls_verify_peer(const SSL *ssl)
{
    const struct sr_tls *tls = SSL_get_app_data(ssl);
    if (SSL_get0_peer_certificate(ssl) == NULL) {
        return sr_tls_accepts_anonymous(tls) ? X509_V_OK : X509_V_ERR_CERT_UNTRUSTED;
    }
    if (sr_tls_accepts_as_own(tls, SSL_get0_peer_certificate(ssl))) {
        return X509_V_OK;
    }
    STACK_OF(X509) *chain = SSL_get0_verified_chain(ssl);
    STACK_OF(X509) *resumed = NULL;
    if (chain == NULL) {
        chain = resumed = sk_X509_new_null();
        sr_check(chain != NULL && sk_X509_push(chain, SSL_get0_peer_certificate(ssl)) > 0);
    }
    struct sr_tls_bundle *bundle = sr_tls_port_get(tls->port);
    int result = sr_tls_check_peer_chain(tls->port, chain);
    /* If the bundle is still that of the handshake, its CAs and its names have accepted this
     * peer. */
    if (result != X509_V_ERR_CERT_REVOKED && SSL_get_SSL_CTX(ssl) != bundle->ctx &&
        (!has_anchor(bundle, chain) ||
         sr_tls_check_member(ssl, sk_X509_value(chain, 0)) != X509_V_OK)) {
        result = X509_V_ERR_CERT_UNTRUSTED;
    }
    sr_tls_bundle_free(bundle);
    sk_X509_free(resumed);
    ERR_clear_error();
    return result;
}

static bool is_own_replaced(const SSL *ssl, const struct sr_tls *tls)
{
    struct sr_tls_bundle *bundle = sr_tls_port_get(tls->port);
    bool differs = X509_cmp(SSL_CTX_get0_certificate(SSL_get_SSL_CTX(ssl)),
                            sk_X509_value(bundle->chain, 0)) != 0;
    sr_tls_bundle_free(bundle);
    return differs;
}

/* How long before its certificate expires a connection starts to drain. */
#define EXPIRY_NOTICE_S 3

static enum sr_tls_status check_expiry(const SSL *ssl, struct tls_validation *validation)
{
    if (validation->expires_s == 0) {
        validation->expires_s = sr_tls_peer_expiry(ssl);
    }
    int64_t left_s = validation->expires_s - (int64_t)(sr_clock_wall_ms() / 1000);
    return left_s < 0 ? SR_TLS_EXPIRED : left_s < EXPIRY_NOTICE_S ? SR_TLS_ENDING : SR_TLS_GOOD;
}

/* An expired list does not close open connections. */
enum sr_tls_status sr_tls_revalidate(const SSL *ssl, struct tls_validation *validation)
{
    const struct sr_tls *tls = SSL_get_app_data(ssl);
    /* This is read before the validation, so that a change during it causes another. */
    unsigned changes = atomic_load(&tls->port->changes);
    if (changes != validation->changes) {
        int result = sr_tls_verify_peer(ssl);
        /* A revoked administrator may connect again, but its running calls must end. */
        bool was_revoked = validation->is_revoked_administrator;
        validation->is_revoked_administrator = sr_tls_peer_is_revoked_administrator(ssl);
        if (validation->is_revoked_administrator && !was_revoked) {
            result = X509_V_ERR_CERT_REVOKED;
        }
        validation->changes = changes;
        validation->status = result == X509_V_ERR_CERT_REVOKED     ? SR_TLS_REVOKED
                             : result == X509_V_ERR_CERT_UNTRUSTED ? SR_TLS_ENDING
                             : is_own_replaced(ssl, tls)           ? SR_TLS_OWN_REPLACED
                                                                   : SR_TLS_GOOD;
    }
    enum sr_tls_status by_time = check_expiry(ssl, validation);
    validation->status = by_time > validation->status ? by_time : validation->status;
    return validation->status;
}
