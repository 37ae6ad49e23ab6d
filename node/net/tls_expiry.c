/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes when the certificates and revocation lists of a bundle expire. The relevant CA is the
 * one that issued the bundle's chain.
 */
#include <openssl/x509v3.h>
#include <time.h>

#include "base/check.h"
#include "node/net/tls_internal.h"

int64_t sr_tls_seconds(const ASN1_TIME *time)
{
    struct tm parts;
    return time != NULL && ASN1_TIME_to_tm(time, &parts) == 1 ? (int64_t)timegm(&parts) : 0;
}

static struct sr_tls_validity validity_of(const X509 *certificate)
{
    return (struct sr_tls_validity){sr_tls_seconds(X509_get0_notBefore(certificate)),
                                    sr_tls_seconds(X509_get0_notAfter(certificate))};
}

static struct sr_tls_validity earliest_validity(const STACK_OF(X509) * chain)
{
    struct sr_tls_validity first = {.not_after = INT64_MAX};
    for (int i = 0; i < sk_X509_num(chain); i++) {
        struct sr_tls_validity one = validity_of(sk_X509_value(chain, i));
        first = one.not_after < first.not_after ? one : first;
    }
    return first;
}

/* During a CA rotation the file has both CAs; use the one that issued @chain. */
static struct sr_tls_validity issuer_validity(STACK_OF(X509) * cas, STACK_OF(X509) * chain)
{
    struct sr_tls_validity last = {0};
    struct sr_tls_validity issuer = {0};
    for (int i = 0; i < sk_X509_num(cas); i++) {
        X509 *ca = sk_X509_value(cas, i);
        struct sr_tls_validity one = validity_of(ca);
        last = one.not_after > last.not_after ? one : last;
        for (int k = 0; k < sk_X509_num(chain); k++) {
            if (X509_check_issued(ca, sk_X509_value(chain, k)) == X509_V_OK &&
                one.not_after > issuer.not_after) {
                issuer = one;
            }
        }
    }
    return issuer.not_after != 0 ? issuer : last;
}

struct sr_tls_expiry sr_tls_bundle_expiry(const struct sr_tls_bundle *bundle)
{
    struct sr_tls_expiry expiry = {.own = earliest_validity(bundle->chain),
                                   .ca = issuer_validity(bundle->cas, bundle->chain),
                                   .crl.not_after = INT64_MAX};
    for (int i = 0; i < sk_X509_CRL_num(bundle->crls); i++) {
        const X509_CRL *list = sk_X509_CRL_value(bundle->crls, i);
        const ASN1_TIME *next_update = X509_CRL_get0_nextUpdate(list);
        if (next_update != NULL && sr_tls_seconds(next_update) < expiry.crl.not_after) {
            expiry.crl = (struct sr_tls_validity){sr_tls_seconds(X509_CRL_get0_lastUpdate(list)),
                                                  sr_tls_seconds(next_update)};
        }
    }
    return expiry;
}

int64_t sr_tls_peer_expiry(const SSL *ssl)
{
    const struct sr_tls *tls = SSL_get_app_data(ssl);
    X509 *peer = SSL_get0_peer_certificate(ssl);
    if (peer == NULL || sr_tls_accepts_as_own(tls, peer)) {
        return INT64_MAX;
    }
    if (SSL_get0_verified_chain(ssl) != NULL) {
        return earliest_validity(SSL_get0_verified_chain(ssl)).not_after;
    }
    /* A resumed session has only the certificate, which a CA has issued directly. */
    STACK_OF(X509) *chain = sk_X509_new_null();
    sr_check(chain != NULL && sk_X509_push(chain, peer) > 0);
    struct sr_tls_bundle *bundle = sr_tls_port_get(tls->port);
    int64_t issuer_s = issuer_validity(bundle->cas, chain).not_after;
    int64_t own_s = validity_of(peer).not_after;
    sr_tls_bundle_free(bundle);
    sk_X509_free(chain);
    return issuer_s < own_s ? issuer_s : own_s;
}
