/* SPDX-License-Identifier: Apache-2.0
 *
 * When the parts of a bundle end. The CA that counts is the one that issued our chain.
 */
#include <openssl/x509v3.h>
#include <time.h>

#include "node/net/tls_internal.h"

int64_t sr_tls_seconds(const ASN1_TIME *time)
{
    struct tm parts;
    return time != NULL && ASN1_TIME_to_tm(time, &parts) == 1 ? (int64_t)timegm(&parts) : 0;
}

static int64_t end_of(const X509 *certificate)
{
    return sr_tls_seconds(X509_get0_notAfter(certificate));
}

static int64_t first_end(const STACK_OF(X509) * chain)
{
    int64_t end = INT64_MAX;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        int64_t one = end_of(sk_X509_value(chain, i));
        end = one < end ? one : end;
    }
    return end;
}

/* While a new CA replaces an old one, the file has both. The one that issued @chain counts. */
static int64_t issuer_end(STACK_OF(X509) * cas, STACK_OF(X509) * chain)
{
    int64_t last = 0;
    int64_t issuer = 0;
    for (int i = 0; i < sk_X509_num(cas); i++) {
        X509 *ca = sk_X509_value(cas, i);
        int64_t end = end_of(ca);
        last = end > last ? end : last;
        for (int k = 0; k < sk_X509_num(chain); k++) {
            if (X509_check_issued(ca, sk_X509_value(chain, k)) == X509_V_OK && end > issuer) {
                issuer = end;
            }
        }
    }
    return issuer != 0 ? issuer : last;
}

struct sr_tls_ends sr_tls_bundle_ends(const struct sr_tls_bundle *bundle)
{
    struct sr_tls_ends ends = {.own = first_end(bundle->chain),
                               .ca = issuer_end(bundle->cas, bundle->chain),
                               .crl = INT64_MAX};
    for (int i = 0; i < sk_X509_CRL_num(bundle->lists); i++) {
        const ASN1_TIME *end = X509_CRL_get0_nextUpdate(sk_X509_CRL_value(bundle->lists, i));
        if (end != NULL && sr_tls_seconds(end) < ends.crl) {
            ends.crl = sr_tls_seconds(end);
        }
    }
    return ends;
}
