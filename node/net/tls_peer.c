/* SPDX-License-Identifier: Apache-2.0
 *
 * Identifies the peer of a TLS connection, and describes failures. OpenSSL verifies the chain and
 * the name during the handshake; this file converts its result to a readable error.
 */
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "base/check.h"
#include "node/net/tls_internal.h"

#define NAME_CHECK_FLAGS (X509_CHECK_FLAG_NO_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT)

void sr_tls_expect(SSL *ssl, const char *name)
{
    sr_check(name[0] != '\0' && name[0] != '.'); /* OpenSSL would accept any name, or many */
    SSL_set_hostflags(ssl, NAME_CHECK_FLAGS);
    sr_check(X509_VERIFY_PARAM_set1_host(SSL_get0_param(ssl), name, 0) == 1);
    sr_check(SSL_set_tlsext_host_name(ssl, name) == 1);
}

static int describe_verify(long verify, const char *server_name, struct sr_err *err)
{
    if (verify == X509_V_ERR_HOSTNAME_MISMATCH || verify == X509_V_ERR_IP_ADDRESS_MISMATCH) {
        return sr_err_set(err, SR_REJECTED,
                          "TLS: the peer's certificate is not valid for the name %s", server_name);
    }
    return sr_err_set(err, SR_REJECTED, "TLS: failed to verify the peer's certificate: %s",
                      X509_verify_cert_error_string(verify));
}

int sr_tls_describe_error(SSL *ssl, const char *server_name, struct sr_err *err)
{
    unsigned long code = ERR_peek_error();
    bool is_ssl = ERR_GET_LIB(code) == ERR_LIB_SSL;
    bool is_alert = is_ssl && ERR_GET_REASON(code) > SSL_AD_REASON_OFFSET;
    bool is_certificate = is_ssl && ERR_GET_REASON(code) == SSL_R_CERTIFICATE_VERIFY_FAILED;
    const char *reason = sr_tls_pop_error();
    if (is_alert) {
        return sr_err_set(err, SR_REJECTED, "TLS: rejected by the peer: %s", reason);
    }
    long verify = SSL_get_verify_result(ssl);
    if (is_certificate && verify != X509_V_OK) {
        return describe_verify(verify, server_name, err);
    }
    bool is_open = SSL_is_init_finished(ssl) == 1;
    return sr_err_set(err, is_open ? SR_NETWORK : SR_REJECTED, "TLS: %s", reason);
}

int sr_tls_check_peer(const SSL *ssl, const struct sr_tls *tls, const char *server_name,
                      struct sr_err *err)
{
    if (SSL_get0_peer_certificate(ssl) == NULL && sr_tls_verify_peer(ssl) != X509_V_OK) {
        return sr_err_set(err, SR_REJECTED, "TLS: the peer presented no certificate");
    }
    long verify = SSL_get_verify_result(ssl);
    if (verify == X509_V_OK) { /* the session may be resumed, or older than a reload */
        verify = sr_tls_verify_peer(ssl);
    }
    if (verify != X509_V_OK) {
        return describe_verify(verify, server_name, err);
    }
    const char *wanted = (const char *)tls->alpn + 1; /* a client has one protocol */
    if (!tls->is_server && tls->alpn_size > 0 && !sr_tls_has_alpn(ssl, wanted)) {
        return sr_err_set(err, SR_REJECTED, "TLS: the peer does not support the protocol %.255s",
                          wanted);
    }
    return SR_OK;
}

bool sr_tls_has_alpn(const SSL *ssl, const char *protocol)
{
    const unsigned char *chosen = NULL;
    unsigned size = 0;
    SSL_get0_alpn_selected(ssl, &chosen, &size);
    return size == strlen(protocol) && memcmp(chosen, protocol, size) == 0;
}

bool sr_tls_has_dns_name(X509 *certificate, const char *name)
{
    /* With a leading dot OpenSSL would accept any name below that domain. */
    if (certificate == NULL || name[0] == '\0' || name[0] == '.') {
        return false;
    }
    bool has = X509_check_host(certificate, name, 0, NAME_CHECK_FLAGS, NULL) == 1;
    ERR_clear_error();
    return has;
}

bool sr_tls_peer_has_dns_name(const SSL *ssl, const char *name)
{
    return sr_tls_has_dns_name(SSL_get0_peer_certificate(ssl), name);
}

bool sr_tls_peer_key(const SSL *ssl, uint8_t ret_key[32])
{
    return sr_tls_certificate_key(SSL_get0_peer_certificate(ssl), ret_key);
}
