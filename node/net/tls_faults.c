/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs on a port's own certificate the checks that members and clients will run (decision 0075).
 * Open connections hide a bad certificate until the next restart, and by then all nodes have it.
 *
 * New files are rejected for a fault only if those in use do not have it too. Otherwise a node with
 * one fault could never load files that correct another. They are also rejected if they would cut
 * this node off from members that still have the old files.
 */
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/net/tls_internal.h"
#include "proto/member.h"

#define HANDSHAKE_ROUNDS_MAX 16

static X509 *leaf_of(const struct sr_tls_bundle *bundle)
{
    return sk_X509_value(bundle->chain, 0);
}

static bool is_peer_port(const struct sr_tls_bundle *bundle)
{
    return bundle->files.member != NULL;
}

static void check_dates(const struct sr_tls_bundle *bundle, struct sr_err *fault)
{
    for (int i = 0; i < sk_X509_num(bundle->chain); i++) {
        const X509 *certificate = sk_X509_value(bundle->chain, i);
        if (X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0 ||
            X509_cmp_current_time(X509_get0_notBefore(certificate)) > 0) {
            sr_err_set(fault, SR_REJECTED,
                       "%s is expired or not yet valid: renew it, or correct the clock",
                       i == 0 ? "the certificate" : "a CA in the certificate file");
            return;
        }
    }
}

/* The extended key usage of a CA also limits the certificates that it issues. */
static bool has_purpose(const struct sr_tls_bundle *bundle, int purpose)
{
    bool has = true;
    for (int i = 0; has && i < sk_X509_num(bundle->chain); i++) {
        has = X509_check_purpose(sk_X509_value(bundle->chain, i), purpose, i > 0) > 0;
    }
    return has;
}

static void check_usage(const struct sr_tls_bundle *bundle, struct sr_err *fault)
{
    const char *missing = NULL;
    if ((X509_get_key_usage(leaf_of(bundle)) & KU_DIGITAL_SIGNATURE) == 0) {
        missing = "digitalSignature, which TLS 1.3 requires";
    } else if (!has_purpose(bundle, X509_PURPOSE_SSL_SERVER)) {
        missing = "serverAuth";
    } else if (is_peer_port(bundle) && !has_purpose(bundle, X509_PURPOSE_SSL_CLIENT)) {
        missing = "clientAuth, which a member needs to connect to other members";
    }
    if (missing != NULL) {
        sr_err_set(fault, SR_REJECTED, "the certificate or its chain does not allow %s", missing);
    }
}

static SSL *unverified_session(struct sr_tls *tls, SSL_CTX *ctx, BIO *wire)
{
    SSL *ssl = SSL_new(ctx);
    sr_check(ssl != NULL && SSL_set_app_data(ssl, tls) == 1 && SSL_set_num_tickets(ssl, 0) == 1);
    SSL_set_verify(ssl, SSL_VERIFY_NONE, NULL);
    SSL_set_bio(ssl, wire, wire);
    return ssl;
}

/* A handshake in memory finds the key types and curves that load, but cannot sign in TLS 1.3. */
static void check_key(const struct sr_tls_bundle *bundle, struct sr_err *fault)
{
    struct sr_tls without_alpn = {0};
    BIO *wires[2];
    SSL_CTX *plain = SSL_CTX_new(TLS_client_method());
    sr_check(plain != NULL && BIO_new_bio_pair(&wires[0], 0, &wires[1], 0) == 1);
    SSL *client = unverified_session(NULL, plain, wires[0]);
    SSL *server = unverified_session(&without_alpn, bundle->ctx, wires[1]);
    ERR_clear_error();
    bool is_done = false;
    for (int i = 0; i < HANDSHAKE_ROUNDS_MAX && !is_done && ERR_peek_error() == 0; i++) {
        (void)SSL_connect(client);
        is_done = ERR_peek_error() == 0 && SSL_accept(server) == 1;
    }
    if (!is_done) {
        sr_err_set(fault, SR_REJECTED, "a TLS 1.3 handshake with the certificate fails: %s",
                   sr_tls_pop_error());
    }
    SSL_free(server);
    SSL_free(client);
    SSL_CTX_free(plain);
}

/* Matches @host by the rules of client/lib/net/transport.c, which are those of Go. */
static bool has_host(X509 *certificate, const char *host)
{
    unsigned flags = X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;
    int found = X509_check_ip_asc(certificate, host, 0); /* -2: it is not an address */
    return (found == -2 ? X509_check_host(certificate, host, 0, flags, NULL) : found) == 1;
}

static void check_names(const struct sr_tls_bundle *bundle, struct sr_err *fault)
{
    const struct sr_tls_files *files = &bundle->files;
    if (is_peer_port(bundle) && !sr_tls_is_member(bundle, leaf_of(bundle), files->member)) {
        sr_err_set(fault, SR_REJECTED,
                   "the certificate is not valid for this node's name; see peer.certificate_names");
    }
    for (size_t i = 0; i < files->client_url_count; i++) {
        char host[SR_HOST_BYTES_MAX + 1];
        const char *address = sr_peer_url_address(files->client_urls[i]);
        if (address == NULL || !sr_split_address(address, host)) {
            continue;
        }
        host[strcspn(host, "%")] = '\0'; /* the zone of an IPv6 address */
        if (!has_host(leaf_of(bundle), host)) {
            sr_err_set(fault, SR_REJECTED,
                       "the certificate is not valid for %s, a host in client_urls", host);
        }
    }
}

/* X509_V_OK, or why the CAs of @verifier reject the certificate of @bundle. */
static int verify(const struct sr_tls_bundle *verifier, const struct sr_tls_bundle *bundle)
{
    int result = sr_tls_verify(verifier, bundle->chain, X509_PURPOSE_SSL_SERVER, 0, NULL);
    return result == X509_V_OK && is_peer_port(bundle)
               ? sr_tls_verify(verifier, bundle->chain, X509_PURPOSE_SSL_CLIENT, 0, NULL)
               : result;
}

void sr_tls_bundle_faults(const struct sr_tls_bundle *bundle, struct sr_tls_faults *ret)
{
    memset(ret, 0, sizeof(*ret));
    check_dates(bundle, &ret->of[SR_TLS_FAULT_DATES]);
    check_usage(bundle, &ret->of[SR_TLS_FAULT_USAGE]);
    check_key(bundle, &ret->of[SR_TLS_FAULT_KEY]);
    check_names(bundle, &ret->of[SR_TLS_FAULT_NAME]);
    /* On the other ports, `ca` issues the clients' certificates, and maybe not ours. */
    int result = is_peer_port(bundle) ? verify(bundle, bundle) : X509_V_OK;
    if (result != X509_V_OK) {
        sr_err_set(&ret->of[SR_TLS_FAULT_UNTRUSTED], SR_REJECTED,
                   "the certificate fails verification against the CA: %s",
                   X509_verify_cert_error_string(result));
    }
    if (!bundle->files.crl_warns &&
        sr_tls_bundle_expiry(bundle).crl.not_after <= (int64_t)(sr_clock_wall_ms() / 1000)) {
        sr_err_set(&ret->of[SR_TLS_FAULT_CRL_EXPIRED], SR_REJECTED,
                   "a revocation list has expired: issue a new one, or set crl_expired to warn");
    }
    if (sr_tls_bundle_is_revoked(bundle)) {
        sr_err_set(&ret->of[SR_TLS_FAULT_REVOKED], SR_REJECTED, "the certificate is revoked");
    }
    ERR_clear_error();
}

static int check_new_faults(const struct sr_tls_bundle *old, const struct sr_tls_bundle *fresh,
                            struct sr_err *err)
{
    struct sr_tls_faults before;
    struct sr_tls_faults after;
    sr_tls_bundle_faults(old, &before);
    sr_tls_bundle_faults(fresh, &after);
    if (X509_cmp(leaf_of(old), leaf_of(fresh)) == 0) { /* a list may revoke the leaf in use */
        after.of[SR_TLS_FAULT_REVOKED].status = SR_OK;
    }
    for (size_t i = 0; i < SR_TLS_FAULT_COUNT; i++) {
        if (after.of[i].status != SR_OK && before.of[i].status == SR_OK) {
            return sr_err_set(err, SR_REJECTED, "%s", after.of[i].text);
        }
    }
    return SR_OK;
}

/* The files in use represent those of other members and clients: they present certificates like the
 * old one, and trust the old CAs. A reload reaches all members together, and may change the
 * clients' CA on purpose. */
static int check_overlap(const struct sr_tls_bundle *old, const struct sr_tls_bundle *fresh,
                         bool is_requested, struct sr_err *err)
{
    if ((is_requested && !is_peer_port(fresh)) || verify(old, old) != X509_V_OK) {
        return SR_OK;
    }
    int result = verify(fresh, fresh);
    if (result != X509_V_OK) {
        return sr_err_set(err, SR_REJECTED, "the certificate fails verification against the CA: %s",
                          X509_verify_cert_error_string(result));
    }
    if (verify(fresh, old) != X509_V_OK) {
        return sr_err_set(err, SR_REJECTED,
                          "the certificate and the CA change together, which would isolate this "
                          "node: first trust both CAs everywhere (docs/operations/change-ca.md)");
    }
    if (!is_requested && verify(old, fresh) != X509_V_OK) {
        return sr_err_set(err, SR_REJECTED,
                          "its CA is new, and other members may not trust it yet: run `strongroom "
                          "cluster reload` once all members and clients have that CA");
    }
    return SR_OK;
}

/* The same for the rules of peer.certificate_names. */
static int check_name_overlap(const struct sr_tls_bundle *old, const struct sr_tls_bundle *fresh,
                              struct sr_err *err)
{
    const char *member = fresh->files.member;
    if (member != NULL && sr_tls_is_member(old, leaf_of(old), member) &&
        !sr_tls_is_member(fresh, leaf_of(old), member)) {
        return sr_err_set(err, SR_REJECTED,
                          "the certificate and peer.certificate_names change together, which would "
                          "isolate this node: first accept both names on all nodes "
                          "(docs/operations/company-ca.md)");
    }
    return SR_OK;
}

int sr_tls_bundle_check_switch(const struct sr_tls_bundle *old, const struct sr_tls_bundle *fresh,
                               bool is_requested, struct sr_err *err)
{
    SR_TRY(sr_tls_bundle_check_crls(old, fresh, err));
    if (check_new_faults(old, fresh, err) != SR_OK ||
        check_name_overlap(old, fresh, err) != SR_OK ||
        check_overlap(old, fresh, is_requested, err) != SR_OK) {
        sr_err_prefix(err, "certificate %s", fresh->files.certificate);
        return SR_REJECTED;
    }
    return SR_OK;
}
