/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes revocation IDs, and looks them up in a port's sorted copy of the cluster's.
 *
 * A revocation list reaches each node as a file, and a node with an old file would accept a revoked
 * certificate. So the cluster replicates the revocations as IDs of 64 bits. A serial number is
 * unique only within its CA, so an ID is a hash of the issuer's key and that number, after 16 bits
 * that identify the issuer.
 */
#include "node/net/tls_revoked.h"

#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/net/tls_internal.h"

static uint64_t revocation_id(const X509 *issuer, const ASN1_INTEGER *serial)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    sr_check(ctx != NULL && X509_pubkey_digest(issuer, EVP_sha256(), digest, NULL) == 1);
    uint64_t id = (uint64_t)digest[0] << 8 | digest[1];
    sr_check(EVP_DigestInit_ex(ctx, EVP_sha256(), NULL) == 1 &&
             EVP_DigestUpdate(ctx, digest, sizeof(digest)) == 1 &&
             EVP_DigestUpdate(ctx, ASN1_STRING_get0_data(serial),
                              (size_t)ASN1_STRING_length(serial)) == 1 &&
             EVP_DigestFinal_ex(ctx, digest, NULL) == 1);
    EVP_MD_CTX_free(ctx);
    for (size_t i = 0; i < SR_REVOKED_ISSUER_SHIFT / 8; i++) {
        id = id << 8 | digest[i];
    }
    return id;
}

static int compare_ids(const void *a, const void *b)
{
    uint64_t first = *(const uint64_t *)a;
    uint64_t second = *(const uint64_t *)b;
    return first < second ? -1 : first > second;
}

/* The caller holds the port's mutex. */
static bool has_id(const struct sr_tls_port *port, uint64_t id)
{
    return port->revoked_count > 0 &&
           bsearch(&id, port->revoked, port->revoked_count, sizeof(id), compare_ids) != NULL;
}

/* ---- A node's own lists ---- */

/* A hold can be lifted (RFC 5280, 5.3.1), but the cluster's revocations are permanent. */
static bool is_permanent(const X509_REVOKED *entry)
{
    ASN1_ENUMERATED *extension = X509_REVOKED_get_ext_d2i(entry, NID_crl_reason, NULL, NULL);
    long reason = extension != NULL ? ASN1_ENUMERATED_get(extension) : CRL_REASON_UNSPECIFIED;
    ASN1_ENUMERATED_free(extension);
    return reason != CRL_REASON_CERTIFICATE_HOLD && reason != CRL_REASON_REMOVE_FROM_CRL;
}

void sr_tls_load_revocation_ids(struct sr_tls_bundle *bundle)
{
    size_t capacity = 1;
    for (int i = 0; i < sk_X509_CRL_num(bundle->crls); i++) {
        int count = sk_X509_REVOKED_num(X509_CRL_get_REVOKED(sk_X509_CRL_value(bundle->crls, i)));
        capacity += count > 0 ? (size_t)count : 0;
    }
    bundle->listed = sr_calloc(capacity, sizeof(*bundle->listed));
    for (int i = 0; i < sk_X509_CRL_num(bundle->crls); i++) {
        STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(sk_X509_CRL_value(bundle->crls, i));
        for (int k = 0; k < sk_X509_REVOKED_num(entries); k++) {
            const X509_REVOKED *entry = sk_X509_REVOKED_value(entries, k);
            if (is_permanent(entry)) {
                bundle->listed[bundle->listed_count++] = revocation_id(
                    sk_X509_value(bundle->crl_issuers, i), X509_REVOKED_get0_serialNumber(entry));
            }
        }
    }
}

size_t sr_tls_port_listed(struct sr_tls_port *port)
{
    pthread_mutex_lock(&port->mutex);
    size_t count = port->bundle->listed_count;
    pthread_mutex_unlock(&port->mutex);
    return count;
}

size_t sr_tls_port_unreplicated(struct sr_tls_port *port, uint64_t *out, size_t capacity)
{
    size_t count = 0;
    pthread_mutex_lock(&port->mutex);
    const struct sr_tls_bundle *bundle = port->bundle;
    /* The rest of an oversized list is not looked up, because handshakes wait for this mutex. */
    for (size_t i = 0; i < bundle->listed_count && i < SR_REVOKED_MAX; i++) {
        if (!has_id(port, bundle->listed[i]) && count++ < capacity) {
            out[count - 1] = bundle->listed[i];
        }
    }
    count += bundle->listed_count > SR_REVOKED_MAX ? bundle->listed_count - SR_REVOKED_MAX : 0;
    pthread_mutex_unlock(&port->mutex);
    return count;
}

/* ---- The cluster's revocations ---- */

bool sr_tls_port_set_revoked(struct sr_tls_port *port, const uint64_t *ids, size_t count)
{
    uint64_t *sorted = sr_calloc(count + 1, sizeof(*ids));
    if (count > 0) {
        qsort(memcpy(sorted, ids, count * sizeof(*ids)), count, sizeof(*ids), compare_ids);
    }
    pthread_mutex_lock(&port->mutex);
    uint64_t *old = port->revoked;
    bool differs = count != port->revoked_count ||
                   (count > 0 && memcmp(old, sorted, count * sizeof(*ids)) != 0);
    port->revoked = sorted;
    port->revoked_count = count;
    atomic_fetch_add(&port->changes, differs);
    pthread_mutex_unlock(&port->mutex);
    sr_free(old);
    return differs;
}

/* An old and a new CA may have the same name, so every possible issuer is tried. */
static bool is_revoked_by(struct sr_tls_port *port, STACK_OF(X509) * issuers, X509 *certificate)
{
    bool is_revoked = false;
    for (int i = 0; !is_revoked && i < sk_X509_num(issuers); i++) {
        X509 *issuer = sk_X509_value(issuers, i);
        if (X509_check_issued(issuer, certificate) == X509_V_OK) {
            uint64_t id = revocation_id(issuer, X509_get0_serialNumber(certificate));
            pthread_mutex_lock(&port->mutex);
            is_revoked = has_id(port, id);
            pthread_mutex_unlock(&port->mutex);
        }
    }
    return is_revoked;
}

static X509 *find_issuer(STACK_OF(X509) * candidates, X509 *certificate)
{
    for (int i = 0; i < sk_X509_num(candidates); i++) {
        if (X509_check_issued(sk_X509_value(candidates, i), certificate) == X509_V_OK) {
            return sk_X509_value(candidates, i);
        }
    }
    return NULL;
}

uint64_t sr_tls_revocation_id_of(struct sr_tls_port *port, STACK_OF(X509) * chain,
                                 X509 *certificate)
{
    struct sr_tls_bundle *bundle = sr_tls_port_get(port);
    X509 *issuer = find_issuer(chain, certificate);
    issuer = issuer != NULL ? issuer : find_issuer(bundle->cas, certificate);
    uint64_t id = issuer != NULL ? revocation_id(issuer, X509_get0_serialNumber(certificate)) : 0;
    sr_tls_bundle_free(bundle);
    return id;
}

/* A resumed session has no verified chain, but then its issuer is a trust anchor. */
uint64_t sr_tls_peer_revocation_id(const SSL *ssl)
{
    const struct sr_tls *tls = SSL_get_app_data(ssl);
    return sr_tls_revocation_id_of(tls->port, SSL_get0_verified_chain(ssl),
                                   SSL_get0_peer_certificate(ssl));
}

bool sr_tls_port_has_revoked(struct sr_tls_port *port, const struct sr_tls_bundle *bundle,
                             STACK_OF(X509) * path)
{
    bool is_revoked = false;
    for (int i = 0; !is_revoked && i < sk_X509_num(path); i++) {
        X509 *certificate = sk_X509_value(path, i);
        is_revoked =
            is_revoked_by(port, path, certificate) || is_revoked_by(port, bundle->cas, certificate);
    }
    return is_revoked;
}

bool sr_tls_port_revokes(struct sr_tls_port *port, const struct sr_tls_bundle *bundle)
{
    return sr_tls_check_revocation(port, bundle->chain) == X509_V_ERR_CERT_REVOKED;
}
