/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes when the certificates and revocation lists of a bundle expire. The relevant CA is the
 * one that issued the bundle's chain.
 *
 * Where several certificates or lists share one warning, it is about the most urgent. That need not
 * be the one that expires first: a certificate for a day, which is renewed on time, would hide its
 * intermediate CA until the last hour of that.
 */
#include <openssl/x509v3.h>
#include <time.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/net/tls_internal.h"
#include "proto/certificate/renewal.h"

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

/* Returns one of two validities. */
typedef struct sr_tls_validity choose_fn(struct sr_tls_validity a, struct sr_tls_validity b);

static struct sr_tls_validity earlier(struct sr_tls_validity a, struct sr_tls_validity b)
{
    return b.not_after < a.not_after ? b : a;
}

static struct sr_tls_validity more_urgent(struct sr_tls_validity a, struct sr_tls_validity b)
{
    bool is_due = sr_tls_is_due(a);
    return is_due == sr_tls_is_due(b) ? earlier(a, b) : is_due ? a : b;
}

static bool is_crl_due(struct sr_tls_validity list)
{
    int64_t left_s = list.not_after - (int64_t)(sr_clock_wall_ms() / 1000);
    return left_s <= 0 || left_s < sr_crl_notice_s(list.not_after - list.not_before);
}

static struct sr_tls_validity more_urgent_crl(struct sr_tls_validity a, struct sr_tls_validity b)
{
    bool is_due = is_crl_due(a);
    return is_due == is_crl_due(b) ? earlier(a, b) : is_due ? a : b;
}

static struct sr_tls_validity chain_validity(const STACK_OF(X509) * chain, choose_fn *choose)
{
    struct sr_tls_validity chosen = {.not_after = INT64_MAX};
    for (int i = 0; i < sk_X509_num(chain); i++) {
        chosen = choose(chosen, validity_of(sk_X509_value(chain, i)));
    }
    return chosen;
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
    struct sr_tls_expiry expiry = {.own = chain_validity(bundle->chain, more_urgent),
                                   .ca = issuer_validity(bundle->cas, bundle->chain),
                                   .crl.not_after = INT64_MAX};
    for (int i = 0; i < sk_X509_CRL_num(bundle->crls); i++) {
        const X509_CRL *list = sk_X509_CRL_value(bundle->crls, i);
        const ASN1_TIME *next_update = X509_CRL_get0_nextUpdate(list);
        if (next_update != NULL) {
            struct sr_tls_validity one = {sr_tls_seconds(X509_CRL_get0_lastUpdate(list)),
                                          sr_tls_seconds(next_update)};
            expiry.crl = more_urgent_crl(expiry.crl, one);
        }
    }
    return expiry;
}

/* Only a certificate that a CA has issued directly gets a ticket. */
static struct sr_tls_validity resumed_validity(const struct sr_tls_bundle *bundle, X509 *peer,
                                               choose_fn *choose)
{
    STACK_OF(X509) *chain = sk_X509_new_null();
    sr_check(chain != NULL && sk_X509_push(chain, peer) > 0);
    struct sr_tls_validity issuer = issuer_validity(bundle->cas, chain);
    struct sr_tls_validity own = validity_of(peer);
    sk_X509_free(chain);
    return choose(own, issuer);
}

struct sr_tls_validity sr_tls_resumed_validity(const struct sr_tls_bundle *bundle, X509 *peer)
{
    return resumed_validity(bundle, peer, more_urgent);
}

static struct sr_tls_validity peer_validity(const SSL *ssl, choose_fn *choose)
{
    const struct sr_tls *tls = SSL_get_app_data(ssl);
    X509 *peer = SSL_get0_peer_certificate(ssl);
    if (peer == NULL || sr_tls_accepts_as_own(tls, peer)) {
        return (struct sr_tls_validity){.not_after = INT64_MAX};
    }
    /* A resumed session has no chain, so its issuer is looked up among the CAs instead. */
    if (SSL_get0_verified_chain(ssl) != NULL) {
        return chain_validity(SSL_get0_verified_chain(ssl), choose);
    }
    struct sr_tls_bundle *bundle = sr_tls_port_get(tls->port);
    struct sr_tls_validity validity = resumed_validity(bundle, peer, choose);
    sr_tls_bundle_free(bundle);
    return validity;
}

struct sr_tls_validity sr_tls_peer_validity(const SSL *ssl)
{
    return peer_validity(ssl, more_urgent);
}

int64_t sr_tls_peer_expiry(const SSL *ssl)
{
    return peer_validity(ssl, earlier).not_after;
}
