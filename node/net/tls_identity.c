/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks a certificate against a port's copy of the cluster's identity rules.
 *
 * Each call is checked too. But only the port can close connections, and check the signers of a
 * promotion.
 */
#include "node/net/tls_identity.h"

#include <openssl/x509.h>
#include <string.h>

#include "node/net/tls_internal.h"

static bool digest_encoding(unsigned char *der, int size, uint8_t ret[SR_KEY_FINGERPRINT_BYTES])
{
    bool is_done = size > 0 && EVP_Digest(der, (size_t)size, ret, NULL, EVP_sha256(), NULL) == 1;
    OPENSSL_free(der);
    return is_done;
}

bool sr_tls_key_fingerprint(const EVP_PKEY *key, uint8_t ret[SR_KEY_FINGERPRINT_BYTES])
{
    unsigned char *der = NULL;
    int size = key != NULL ? i2d_PUBKEY(key, &der) : 0;
    return digest_encoding(der, size, ret);
}

/* This avoids OpenSSL's key encoders, which are too slow for every handshake. */
bool sr_tls_certificate_key(const X509 *certificate, uint8_t ret[SR_KEY_FINGERPRINT_BYTES])
{
    unsigned char *der = NULL;
    int size = certificate != NULL ? i2d_X509_PUBKEY(X509_get_X509_PUBKEY(certificate), &der) : 0;
    return digest_encoding(der, size, ret);
}

bool sr_tls_port_set_identities(struct sr_tls_port *port, struct sr_identity_rules rules)
{
    pthread_mutex_lock(&port->mutex);
    struct sr_identity_rules old = port->identities;
    bool differs =
        rules.count != old.count ||
        (rules.count > 0 && memcmp(old.list, rules.list, rules.count * sizeof(*rules.list)) != 0);
    port->identities = rules;
    /* Each change makes all connections validate their peers again, so equal rules are no
     * change. */
    atomic_fetch_add(&port->changes, differs);
    pthread_mutex_unlock(&port->mutex);
    sr_identity_rules_close(&old);
    return differs;
}

enum sr_api_error sr_tls_port_check_identity(struct sr_tls_port *port, const X509 *certificate)
{
    char name[SR_ACTOR_BYTES_MAX + 1];
    uint8_t fingerprint[SR_KEY_FINGERPRINT_BYTES];
    if (certificate == NULL) {
        return SR_API_NONE;
    }
    if (!sr_tls_certificate_key(certificate, fingerprint)) {
        return SR_API_KEY_NOT_BOUND;
    }
    sr_tls_read_identity(certificate, name);
    pthread_mutex_lock(&port->mutex);
    enum sr_api_error error = sr_identity_check(&port->identities, name, fingerprint);
    pthread_mutex_unlock(&port->mutex);
    return error;
}

int sr_tls_check_peer_chain(struct sr_tls_port *port, STACK_OF(X509) * chain)
{
    enum sr_api_error error = sr_tls_port_check_identity(port, sk_X509_value(chain, 0));
    /* A revoked administrator may still connect. The check of each call then decides what it may
     * do. */
    return error == SR_API_NONE || error == SR_API_ADMINISTRATOR_REVOKED
               ? sr_tls_check_revocation(port, chain)
               : X509_V_ERR_CERT_REVOKED;
}

bool sr_tls_peer_is_revoked_administrator(const SSL *ssl)
{
    const struct sr_tls *tls = SSL_get_app_data(ssl);
    return sr_tls_port_check_identity(tls->port, SSL_get0_peer_certificate(ssl)) ==
           SR_API_ADMINISTRATOR_REVOKED;
}
