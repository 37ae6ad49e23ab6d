/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes OpenSSL contexts from the files that tls_files.c reads. Nobody can turn off that both sides
 * show a certificate.
 *
 * A renewal makes a new context and puts it in the place of the old one. Connections keep the
 * context that they began with.
 */
#include "node/net/tls.h"

#include <openssl/err.h>
#include <openssl/x509.h>
#include <pthread.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "node/net/tls_internal.h"

/* How many intermediate certificates may stand between the other side's own one and the CA. */
#define VERIFY_DEPTH_MAX 3
/* Every machine that we run on has hardware for AES. 128 bits come first: they are faster. */
#define CIPHER_SUITES "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384"
/* Resuming a session does not check the certificate again, so sessions must be short. */
#define SESSION_LIFETIME_S 600

static void set_rules(SSL_CTX *ctx)
{
    sr_check(SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) == 1);
    sr_check(SSL_CTX_set_max_proto_version(ctx, TLS1_3_VERSION) == 1);
    sr_check(SSL_CTX_set_ciphersuites(ctx, CIPHER_SUITES) == 1);
    SSL_CTX_set_options(ctx, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_NO_RENEGOTIATION);
    /* An idle connection needs no record buffers. */
    SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_verify_depth(ctx, VERIFY_DEPTH_MAX);
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
}

/* OpenSSL calls select_alpn only when the client offers something, so look earlier. */
static int require_alpn(SSL *ssl, int *alert, void *arg)
{
    const unsigned char *extension = NULL;
    size_t size = 0;
    (void)arg;
    if (SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_application_layer_protocol_negotiation,
                                  &extension, &size) == 1) {
        return SSL_CLIENT_HELLO_SUCCESS;
    }
    *alert = SSL_AD_NO_APPLICATION_PROTOCOL;
    return SSL_CLIENT_HELLO_ERROR;
}

/* The first of ours that the client offers. */
static int select_alpn(SSL *ssl, const unsigned char **ret, unsigned char *ret_size,
                       const unsigned char *offered, unsigned offered_size, void *arg)
{
    const struct sr_tls *tls = arg;
    unsigned char *chosen = NULL;
    (void)ssl;
    if (SSL_select_next_proto(&chosen, ret_size, tls->alpn, tls->alpn_size, offered,
                              offered_size) != OPENSSL_NPN_NEGOTIATED) {
        return SSL_TLSEXT_ERR_ALERT_FATAL; /* no_application_protocol */
    }
    *ret = chosen;
    return SSL_TLSEXT_ERR_OK;
}

/* Put @names, which have commas between them, into the form of the wire. */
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

/* Whether "http/1.1" is among them, which needs no ALPN. */
static bool has_http1(const struct sr_tls *tls)
{
    static const unsigned char name[] = "\x08http/1.1";
    return memmem(tls->alpn, tls->alpn_size, name, sizeof(name) - 1) != NULL;
}

/* A client gets one stateless ticket, which carries its certificate. Without the context id OpenSSL
 * would not resume sessions of verified clients. */
static void set_up_server(struct sr_tls *tls, SSL_CTX *ctx)
{
    static const unsigned char session_context[] = "strongroom";
    if (tls->alpn_size > 0) {
        SSL_CTX_set_alpn_select_cb(ctx, select_alpn, tls);
    }
    if (tls->alpn_size > 0 && !has_http1(tls)) {
        SSL_CTX_set_client_hello_cb(ctx, require_alpn, NULL);
    }
    sr_check(SSL_CTX_set_session_id_context(ctx, session_context, sizeof(session_context) - 1) ==
             1);
    sr_check(SSL_CTX_set_num_tickets(ctx, tls->resumption ? 1 : 0) == 1);
    if (!tls->resumption) {
        SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET);
    }
    SSL_CTX_set_timeout(ctx, SESSION_LIFETIME_S);
}

/* Make a context from the files as they are now. */
static int make_ctx(struct sr_tls *tls, SSL_CTX **ret, struct sr_err *err)
{
    const struct sr_tls_files files = {
        .certificate = tls->certificate, .private_key = tls->private_key, .ca = tls->ca};
    ERR_clear_error();
    SSL_CTX *ctx = SSL_CTX_new(tls->is_server ? TLS_server_method() : TLS_client_method());
    if (ctx == NULL) {
        return sr_err_set(err, SR_CRYPTO, "TLS context: %s", sr_tls_take_reason());
    }
    set_rules(ctx);
    int status = sr_tls_load_files(ctx, &files, err);
    if (status != SR_OK) {
        SSL_CTX_free(ctx);
        return status;
    }
    if (tls->is_server) {
        set_up_server(tls, ctx);
    } else if (tls->alpn_size > 0) {
        sr_check(SSL_CTX_set_alpn_protos(ctx, tls->alpn, tls->alpn_size) == 0);
    }
    *ret = ctx;
    return SR_OK;
}

static int tls_new(const struct sr_tls_files *files, const char *alpn, bool is_server,
                   bool resumption, struct sr_tls **ret, struct sr_err *err)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    sr_check(pthread_once(&once, sr_tls_forbid_terminal) == 0);
    struct sr_tls *tls = sr_zalloc(sizeof(*tls));
    atomic_init(&tls->references, 1);
    sr_check(pthread_mutex_init(&tls->mutex, NULL) == 0);
    tls->is_server = is_server;
    tls->resumption = resumption;
    tls->certificate = sr_strdup(files->certificate);
    tls->private_key = sr_strdup(files->private_key);
    tls->ca = sr_strdup(files->ca);
    set_alpn(tls, alpn);
    int status = make_ctx(tls, &tls->ctx, err);
    if (status != SR_OK) {
        sr_tls_free(tls);
        return status;
    }
    *ret = tls;
    return SR_OK;
}

int sr_tls_server_new(const struct sr_tls_files *files, const char *alpn, bool resumption,
                      struct sr_tls **ret, struct sr_err *err)
{
    return tls_new(files, alpn, true, resumption, ret, err);
}

int sr_tls_client_new(const struct sr_tls_files *files, const char *alpn, struct sr_tls **ret,
                      struct sr_err *err)
{
    return tls_new(files, alpn, false, false, ret, err);
}

/* Check our own certificate as the other side will. X509_V_OK, or why it would refuse us. */
static int verify_own(SSL_CTX *ctx)
{
    STACK_OF(X509) *chain = NULL;
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    sr_check(check != NULL && SSL_CTX_get0_chain_certs(ctx, &chain) == 1);
    sr_check(X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(ctx), SSL_CTX_get0_certificate(ctx),
                                 chain) == 1);
    (void)X509_verify_cert(check);
    int verdict = X509_STORE_CTX_get_error(check);
    X509_STORE_CTX_free(check);
    ERR_clear_error();
    return verdict;
}

const char *sr_tls_chain_fault(struct sr_tls *tls)
{
    pthread_mutex_lock(&tls->mutex);
    int verdict = verify_own(tls->ctx);
    pthread_mutex_unlock(&tls->mutex);
    return verdict == X509_V_OK ? NULL : X509_verify_cert_error_string(verdict);
}

bool sr_tls_is_valid_now(struct sr_tls *tls)
{
    pthread_mutex_lock(&tls->mutex);
    const X509 *own = SSL_CTX_get0_certificate(tls->ctx);
    bool is_valid = ASN1_TIME_cmp_time_t(X509_get0_notBefore(own), time(NULL)) <= 0 &&
                    ASN1_TIME_cmp_time_t(X509_get0_notAfter(own), time(NULL)) >= 0;
    pthread_mutex_unlock(&tls->mutex);
    return is_valid;
}

int sr_tls_renew(struct sr_tls *tls, struct sr_err *err)
{
    SSL_CTX *ctx = NULL;
    int status = make_ctx(tls, &ctx, err);
    if (status != SR_OK) {
        return status;
    }
    int verdict = verify_own(ctx);
    pthread_mutex_lock(&tls->mutex);
    if (verdict != X509_V_OK && verify_own(tls->ctx) == X509_V_OK) {
        status = sr_err_set(err, SR_REFUSED, "certificate %s: %s", tls->certificate,
                            X509_verify_cert_error_string(verdict));
    } else {
        SSL_CTX *old = tls->ctx; /* its connections have references of their own */
        tls->ctx = ctx;
        ctx = old;
    }
    pthread_mutex_unlock(&tls->mutex);
    SSL_CTX_free(ctx);
    return status;
}

SSL *sr_tls_session(struct sr_tls *tls)
{
    pthread_mutex_lock(&tls->mutex);
    SSL *ssl = SSL_new(tls->ctx);
    pthread_mutex_unlock(&tls->mutex);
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
    SSL_CTX_free(tls->ctx);
    pthread_mutex_destroy(&tls->mutex);
    sr_free(tls->certificate);
    sr_free(tls->private_key);
    sr_free(tls->ca);
    sr_free(tls);
}
