/* SPDX-License-Identifier: Apache-2.0
 *
 * Identifies the peer of a TLS connection, and describes failures. OpenSSL verifies the chain and
 * a host's name during the handshake; this file converts its result to a readable error.
 *
 * It also decides which member a certificate identifies, by the rules of the peer port's bundle
 * (proto/certificate/name.h). Only subject alternative names count, and wildcards match nothing.
 *
 * Some requests to the peer port come from nodes that are no members yet: joins, probes, and hellos
 * during a bootstrap. A company's CA also certifies unrelated hosts, which must not get that far.
 * So a port with rules completes a handshake, in either direction, only with a certificate that
 * could be a member's.
 */
#include <ctype.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "base/check.h"
#include "node/net/tls_internal.h"
#include "proto/certificate/name.h"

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
    if (verify == X509_V_ERR_APPLICATION_VERIFICATION) {
        return sr_err_set(err, SR_REJECTED,
                          "TLS: the peer's certificate matches no rule of peer.certificate_names");
    }
    return sr_err_set(err, SR_REJECTED, "TLS: failed to verify the peer's certificate: %s",
                      X509_verify_cert_error_string(verify));
}

int sr_tls_describe_error(SSL *ssl, const char *server_name, struct sr_err *err)
{
    /* This comes first, because sr_tls_pop_error clears the queue. */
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

bool sr_tls_peer_key(const SSL *ssl, uint8_t ret_key[32])
{
    return sr_tls_certificate_key(SSL_get0_peer_certificate(ssl), ret_key);
}

/* ---- Members ---- */

static int expected_index; /* of the member's name in a client's SSL */

static void allocate_index(void)
{
    expected_index = SSL_get_ex_new_index(0, NULL, NULL, NULL, NULL);
    sr_check(expected_index >= 0);
}

static int index_of_expected(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    sr_check(pthread_once(&once, allocate_index) == 0);
    return expected_index;
}

/* Gets a URI, or a DNS name in lower case. A CA restricts each type of name separately, so a DNS
 * name that looks like a URI is rejected, and so is the reverse. */
static bool read_name(const GENERAL_NAME *name, char ret[SR_CERTIFICATE_NAME_BYTES])
{
    int type = 0;
    const ASN1_STRING *value = GENERAL_NAME_get0_value(name, &type);
    if (type != GEN_DNS && type != GEN_URI) {
        return false;
    }
    const unsigned char *data = ASN1_STRING_get0_data(value);
    size_t size = (size_t)ASN1_STRING_length(value);
    if (size == 0 || size >= SR_CERTIFICATE_NAME_BYTES || memchr(data, 0, size) != NULL) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        ret[i] = (char)(type == GEN_DNS ? tolower(data[i]) : data[i]);
    }
    ret[size] = '\0';
    return sr_certificate_name_is_uri(ret) == (type == GEN_URI);
}

/* By default, every role of Vault issues these two names, whatever its allowed domains. With the
 * rule "{name}", which is also the default, one administrator could add a member of that name, and
 * receive all records. */
static bool is_issued_to_anyone(const char *name)
{
    return strcmp(name, "localhost") == 0 || strcmp(name, "localdomain") == 0;
}

static bool matches_a_rule(const struct sr_tls_files *files, const char *member, const char *name)
{
    if (is_issued_to_anyone(name)) {
        return false;
    }
    for (size_t i = 0; i < files->rule_count; i++) {
        if (sr_certificate_rule_matches(files->rules[i], member, name)) {
            return true;
        }
    }
    return files->rule_count == 0 &&
           sr_certificate_rule_matches(SR_CERTIFICATE_RULE_BARE, member, name);
}

bool sr_tls_is_member(const struct sr_tls_bundle *bundle, const X509 *certificate,
                      const char *member)
{
    GENERAL_NAMES *names = certificate == NULL
                               ? NULL
                               : X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    bool is_member = false;
    for (int i = 0; !is_member && i < sk_GENERAL_NAME_num(names); i++) {
        char name[SR_CERTIFICATE_NAME_BYTES];
        is_member = read_name(sk_GENERAL_NAME_value(names, i), name) &&
                    matches_a_rule(&bundle->files, member, name);
    }
    GENERAL_NAMES_free(names);
    ERR_clear_error();
    return is_member;
}

bool sr_tls_peer_is_member(const SSL *ssl, const char *name)
{
    const struct sr_tls *tls = SSL_get_app_data(ssl);
    struct sr_tls_bundle *bundle = sr_tls_port_get(tls->port);
    bool is_member = sr_tls_is_member(bundle, SSL_get0_peer_certificate(ssl), name);
    sr_tls_bundle_free(bundle);
    return is_member;
}

void sr_tls_expect_member(SSL *ssl, char *name)
{
    sr_check(name[0] != '\0');
    sr_check(SSL_set_ex_data(ssl, index_of_expected(), name) == 1);
    sr_check(SSL_set_tlsext_host_name(ssl, name) == 1);
}

int sr_tls_check_member(const SSL *ssl, const X509 *certificate)
{
    const struct sr_tls *tls = SSL_get_app_data(ssl);
    const char *expected = SSL_get_ex_data(ssl, index_of_expected());
    struct sr_tls_bundle *bundle = sr_tls_port_get(tls->port);
    bool is_accepted = (expected == NULL && bundle->files.rule_count == 0) ||
                       sr_tls_is_member(bundle, certificate, expected);
    sr_tls_bundle_free(bundle);
    return is_accepted        ? X509_V_OK
           : expected != NULL ? X509_V_ERR_HOSTNAME_MISMATCH
                              : X509_V_ERR_APPLICATION_VERIFICATION;
}
