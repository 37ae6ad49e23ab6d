/* SPDX-License-Identifier: Apache-2.0
 *
 * Sets the TLS policy of all connections. Both sides present a certificate, except as described in
 * tls.h. Each SSL object is created from its port's current bundle, and points to its struct
 * sr_tls.
 *
 * OpenSSL's context belongs to a bundle, which several kinds of connection share, and which a
 * reload replaces. So the callbacks take what differs between them, such as ALPN, from that struct.
 */
#include "node/net/tls.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "node/net/tls_console.h"
#include "node/net/tls_internal.h"

/* Maximum number of intermediate certificates between the peer's leaf and the CA. */
#define VERIFY_DEPTH_MAX 3
/* Data in transit has the same protection as data at rest. */
#define CIPHER_SUITES      "TLS_AES_256_GCM_SHA384"
#define SESSION_LIFETIME_S 600

/* Whether the protocols include "http/1.1", which needs no ALPN. */
static bool has_http1(const struct sr_tls *tls)
{
    static const unsigned char name[] = "\x08http/1.1";
    return memmem(tls->alpn, tls->alpn_size, name, sizeof(name) - 1) != NULL;
}

static bool has_extension(SSL *ssl, unsigned type)
{
    const unsigned char *extension = NULL;
    size_t size = 0;
    return SSL_client_hello_get0_ext(ssl, type, &extension, &size) == 1;
}

/* Rejects a client without ALPN, for which OpenSSL would not call select_alpn. */
static int check_client_hello(SSL *ssl, int *alert, void *arg)
{
    const struct sr_tls *tls = SSL_get_app_data(ssl);
    (void)arg;
    /* Such a client cannot resume (RFC 8446, section 4.2.9), and a ticket is expensive. */
    if (!has_extension(ssl, TLSEXT_TYPE_psk_kex_modes)) {
        sr_check(SSL_set_num_tickets(ssl, 0) == 1);
    }
    if (tls->alpn_size == 0 || has_http1(tls) ||
        has_extension(ssl, TLSEXT_TYPE_application_layer_protocol_negotiation)) {
        return SSL_CLIENT_HELLO_SUCCESS;
    }
    *alert = SSL_AD_NO_APPLICATION_PROTOCOL;
    return SSL_CLIENT_HELLO_ERROR;
}

/* Selects the first of the server's protocols that the client offers. */
static int select_alpn(SSL *ssl, const unsigned char **ret, unsigned char *ret_size,
                       const unsigned char *offered, unsigned offered_size, void *arg)
{
    const struct sr_tls *tls = SSL_get_app_data(ssl);
    unsigned char *chosen = NULL;
    (void)arg;
    if (tls->alpn_size == 0) {
        return SSL_TLSEXT_ERR_NOACK;
    }
    if (SSL_select_next_proto(&chosen, ret_size, tls->alpn, tls->alpn_size, offered,
                              offered_size) != OPENSSL_NPN_NEGOTIATED) {
        return SSL_TLSEXT_ERR_ALERT_FATAL; /* no_application_protocol */
    }
    *ret = chosen;
    return SSL_TLSEXT_ERR_OK;
}

/* Converts the comma-separated @names to the wire format. */
static void set_alpn(struct sr_tls *tls, const char *names)
{
    while (names != NULL && *names != '\0') {
        size_t size = strcspn(names, ",");
        sr_check(size > 0 && tls->alpn_size + 1 + size <= sizeof(tls->alpn));
        tls->alpn[tls->alpn_size] = (unsigned char)size;
        memcpy(tls->alpn + tls->alpn_size + 1, names, size);
        tls->alpn_size += 1 + (unsigned)size;
        names += size + (names[size] == ',');
    }
}

static int verify_peer(X509_STORE_CTX *check, void *arg)
{
    (void)arg;
    SSL *ssl = X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx());
    const struct sr_tls *tls = SSL_get_app_data(ssl);
    if (sr_tls_accepts_as_own(tls, X509_STORE_CTX_get0_cert(check))) {
        return 1;
    }
    if (X509_verify_cert(check) != 1) {
        return 0;
    }
    STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(check);
    if (sk_X509_num(chain) > 2) { /* a ticket omits the intermediates, which may be revoked */
        sr_check(SSL_set_num_tickets(ssl, 0) == 1);
    }
    /* OpenSSL has checked only the chain. These checks fail the handshake too, so that the peer
     * gets an alert instead of a connection that closes without a reason. */
    int result = sr_tls_check_peer_chain(tls->port, chain);
    if (result == X509_V_OK) {
        result = sr_tls_check_member(ssl, X509_STORE_CTX_get0_cert(check));
    }
    X509_STORE_CTX_set_error(check, result);
    return result == X509_V_OK;
}

/* Verifies the certificate in a ticket again, because it or its CA may have expired. Each
 * resumption yields a new ticket, so a session could otherwise last forever. If the ticket is
 * ignored, a full handshake follows, in which the client can present a renewed certificate. */
static SSL_TICKET_RETURN check_ticket(SSL *ssl, SSL_SESSION *session, const unsigned char *key_name,
                                      size_t key_name_size, SSL_TICKET_STATUS status, void *arg)
{
    (void)arg;
    (void)key_name;
    (void)key_name_size;
    if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW) {
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    }
    int result = X509_V_OK;
    if (SSL_SESSION_get0_peer(session) != NULL) {
        const struct sr_tls *tls = SSL_get_app_data(ssl);
        struct sr_tls_bundle *bundle = sr_tls_port_get(tls->port);
        STACK_OF(X509) *chain = sk_X509_new_null();
        sr_check(chain != NULL && sk_X509_push(chain, SSL_SESSION_get0_peer(session)) > 0);
        result = sr_tls_verify(bundle, chain, X509_PURPOSE_SSL_CLIENT, 0, NULL);
        /* Otherwise a client that has renewed its certificate would cause a warning. */
        if (sr_tls_is_due(sr_tls_resumed_validity(bundle, sk_X509_value(chain, 0)))) {
            result = X509_V_ERR_CERT_HAS_EXPIRED;
        }
        sk_X509_free(chain);
        sr_tls_bundle_free(bundle);
    }
    return result == X509_V_OK ? SSL_TICKET_RETURN_USE_RENEW : SSL_TICKET_RETURN_IGNORE_RENEW;
}

void sr_tls_set_rules(SSL_CTX *ctx)
{
    sr_check(SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) == 1);
    sr_check(SSL_CTX_set_max_proto_version(ctx, TLS1_3_VERSION) == 1);
    sr_check(SSL_CTX_set_ciphersuites(ctx, CIPHER_SUITES) == 1);
    SSL_CTX_set_options(ctx, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_NO_RENEGOTIATION);
    /* An idle connection needs no record buffers. */
    SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_verify_depth(ctx, VERIFY_DEPTH_MAX);
    /* Every certificate in `ca` is a trust anchor, even if it is not self-signed. */
    sr_check(X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ctx), X509_V_FLAG_PARTIAL_CHAIN) == 1);
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_cert_verify_callback(ctx, verify_peer, NULL);
    SSL_CTX_set_alpn_select_cb(ctx, select_alpn, NULL);
    SSL_CTX_set_client_hello_cb(ctx, check_client_hello, NULL);
    /* Without this id OpenSSL would not resume sessions of verified clients. */
    static const unsigned char id[] = "strongroom";
    sr_check(SSL_CTX_set_session_id_context(ctx, id, sizeof(id) - 1) == 1);
    sr_check(SSL_CTX_set_session_ticket_cb(ctx, NULL, check_ticket, NULL) == 1);
    SSL_CTX_set_timeout(ctx, SESSION_LIFETIME_S);
}

int sr_tls_verify(const struct sr_tls_bundle *bundle, STACK_OF(X509) * chain, int purpose,
                  unsigned long flags, STACK_OF(X509) * *ret_path)
{
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    sr_check(check != NULL && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(bundle->ctx),
                                                  sk_X509_value(chain, 0), chain) == 1);
    X509_VERIFY_PARAM *rules = X509_STORE_CTX_get0_param(check);
    sr_check(X509_VERIFY_PARAM_set1(rules, SSL_CTX_get0_param(bundle->ctx)) == 1);
    sr_check(X509_VERIFY_PARAM_set_flags(rules, flags) == 1);
    X509_VERIFY_PARAM_set_auth_level(rules, SSL_CTX_get_security_level(bundle->ctx));
    sr_check(purpose == 0 || X509_STORE_CTX_set_purpose(check, purpose) == 1);
    int result = X509_V_OK;
    if (X509_verify_cert(check) != 1) {
        result = X509_STORE_CTX_get_error(check);
        /* An internal failure of OpenSSL may set no error, and must not pass for a success. */
        result = result == X509_V_OK ? X509_V_ERR_UNSPECIFIED : result;
    } else if (ret_path != NULL) {
        *ret_path = X509_STORE_CTX_get1_chain(check);
        sr_check(*ret_path != NULL);
    }
    X509_STORE_CTX_free(check);
    ERR_clear_error();
    return result;
}

static int tls_new(const struct sr_tls_files *files, const char *alpn, bool is_server,
                   bool resumption, struct sr_tls **ret, struct sr_err *err)
{
    struct sr_tls_bundle *bundle = NULL;
    if (files->port == NULL) {
        SR_TRY(sr_tls_bundle_load(files, &bundle, err));
    }
    struct sr_tls *tls = sr_zalloc(sizeof(*tls));
    atomic_init(&tls->references, 1);
    tls->owns_port = files->port == NULL;
    tls->port = tls->owns_port ? sr_tls_port_new(bundle) : files->port;
    tls->is_server = is_server;
    tls->resumption = resumption;
    set_alpn(tls, alpn);
    *ret = tls;
    return SR_OK;
}

int sr_tls_server_new(const struct sr_tls_files *files, const char *alpn, bool resumption,
                      struct sr_tls **ret, struct sr_err *err)
{
    return tls_new(files, alpn, true, resumption, ret, err);
}

int sr_tls_admin_new(const struct sr_tls_files *files, bool accepts_anonymous, struct sr_tls **ret,
                     struct sr_err *err)
{
    SR_TRY(tls_new(files, "http/1.1,http/1.0", true, false, ret, err));
    (*ret)->accepts_own = true;
    (*ret)->accepts_anonymous = accepts_anonymous;
    return SR_OK;
}

/* It issues no tickets. They would have the keys of the client port, although their holders may
 * have presented no certificate. */
struct sr_tls *sr_tls_console_new(const struct sr_tls *client_port,
                                  struct sr_tls_port *certificate_port)
{
    struct sr_tls *tls = sr_zalloc(sizeof(*tls));
    atomic_init(&tls->references, 1);
    tls->port = client_port->port;
    tls->certificate_port = certificate_port;
    tls->is_server = true;
    tls->accepts_anonymous = true;
    memcpy(tls->alpn, client_port->alpn, client_port->alpn_size);
    tls->alpn_size = client_port->alpn_size;
    return tls;
}

int sr_tls_client_new(const struct sr_tls_files *files, const char *alpn, struct sr_tls **ret,
                      struct sr_err *err)
{
    return tls_new(files, alpn, false, false, ret, err);
}

static void use_certificate_of(SSL *ssl, struct sr_tls_port *port)
{
    struct sr_tls_bundle *bundle = sr_tls_port_get(port);
    STACK_OF(X509) *intermediates = NULL;
    sr_check(SSL_CTX_get0_chain_certs(bundle->ctx, &intermediates) == 1);
    SSL_certs_clear(ssl); /* OpenSSL keeps one certificate for each type of key */
    if (SSL_use_cert_and_key(ssl, SSL_CTX_get0_certificate(bundle->ctx),
                             SSL_CTX_get0_privatekey(bundle->ctx), intermediates, 1) != 1) {
        ERR_clear_error(); /* the handshake then fails for lack of a certificate */
    }
    sr_tls_bundle_free(bundle);
}

SSL *sr_tls_session(struct sr_tls *tls)
{
    struct sr_tls_bundle *bundle = sr_tls_port_get(tls->port);
    SSL *ssl = SSL_new(bundle->ctx);
    sr_tls_bundle_free(bundle);
    sr_check(ssl != NULL && SSL_set_app_data(ssl, tls) == 1);
    if (tls->certificate_port != NULL) {
        use_certificate_of(ssl, tls->certificate_port);
    }
    /* A client gets one stateless ticket, which carries its certificate. */
    sr_check(SSL_set_num_tickets(ssl, tls->resumption ? 1 : 0) == 1);
    /* A certificate is still requested, and one that is presented must be valid. */
    if (sr_tls_accepts_anonymous(tls)) {
        SSL_set_verify(ssl, SSL_VERIFY_PEER, NULL);
    }
    if (!tls->resumption) {
        SSL_set_options(ssl, SSL_OP_NO_TICKET);
    }
    if (!tls->is_server && tls->alpn_size > 0) {
        sr_check(SSL_set_alpn_protos(ssl, tls->alpn, tls->alpn_size) == 0);
    }
    return ssl;
}

struct sr_tls *sr_tls_reference(struct sr_tls *tls)
{
    sr_check(atomic_fetch_add_explicit(&tls->references, 1, memory_order_relaxed) > 0);
    return tls;
}

void sr_tls_free(struct sr_tls *tls)
{
    if (tls == NULL || atomic_fetch_sub_explicit(&tls->references, 1, memory_order_acq_rel) > 1) {
        return;
    }
    if (tls->owns_port) {
        sr_tls_port_free(tls->port);
    }
    sr_free(tls);
}
