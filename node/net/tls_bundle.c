/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads and reference-counts TLS bundles. A file counts as changed if its device, inode, size, or
 * ctime differs, which is cheap to check and also detects replacement by an older file.
 *
 * A bundle is everything that a port has read from its files, and never changes. A reload replaces
 * the port's bundle as a whole, so no handshake can see a new certificate with an old key. Every
 * change that could affect an open connection raises port->changes, which makes each connection
 * validate its peer again (sr_tls_revalidate).
 */
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/stat.h>

#include "base/check.h"
#include "node/net/tls_internal.h"

static void stamp_files(char *const paths[TLS_FILE_COUNT], struct tls_stamp out[TLS_FILE_COUNT])
{
    /* The stamps are compared with memcmp, and a missing file has zeros. */
    memset(out, 0, TLS_FILE_COUNT * sizeof(out[0]));
    for (size_t i = 0; i < TLS_FILE_COUNT; i++) {
        struct stat file;
        if (paths[i] != NULL && stat(paths[i], &file) == 0) {
            out[i].device = file.st_dev;
            out[i].inode = file.st_ino;
            out[i].size = file.st_size;
            out[i].changed = file.st_ctim;
        }
    }
}

/* OpenSSL completes a lone certificate from the CAs in every handshake, which verifies a signature,
 * and includes the root, which the peer must then parse. This does it once, without the root. */
static void complete_chain(SSL_CTX *ctx, const STACK_OF(X509) * intermediates)
{
    SSL_CTX_set_mode(ctx, SSL_MODE_NO_AUTO_CHAIN);
    if (sk_X509_num(intermediates) <= 0) {
        (void)SSL_CTX_build_cert_chain(ctx, SSL_BUILD_CHAIN_FLAG_NO_ROOT |
                                                SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
        ERR_clear_error();
    }
}

static int read_bundle(struct sr_tls_bundle *bundle, struct sr_err *err)
{
    ERR_clear_error();
    bundle->ctx = SSL_CTX_new(TLS_method());
    if (bundle->ctx == NULL) {
        return sr_err_set(err, SR_CRYPTO, "TLS context: %s", sr_tls_pop_error());
    }
    sr_tls_set_rules(bundle->ctx);
    SR_TRY(sr_tls_load_files(bundle->ctx, &bundle->files, err));
    STACK_OF(X509) *rest = NULL;
    sr_check(SSL_CTX_get0_chain_certs(bundle->ctx, &rest) == 1);
    bundle->chain = sk_X509_new_null();
    bundle->cas = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(bundle->ctx));
    sr_check(bundle->chain != NULL && bundle->cas != NULL);
    sr_check(sk_X509_push(bundle->chain, SSL_CTX_get0_certificate(bundle->ctx)) > 0);
    sr_check(X509_add_certs(bundle->chain, rest, X509_ADD_FLAG_DEFAULT) == 1);
    complete_chain(bundle->ctx, rest);
    return sr_tls_load_crls(bundle, err);
}

static char **copy_texts(char *const *texts, size_t count)
{
    char **copy = sr_zalloc((count + 1) * sizeof(char *));
    for (size_t i = 0; i < count; i++) {
        copy[i] = sr_strdup(texts[i]);
    }
    return copy;
}

static void free_texts(char **texts)
{
    for (char **at = texts; *at != NULL; at++) {
        sr_free(*at);
    }
    sr_free(texts);
}

static void copy_names(struct sr_tls_bundle *bundle, const struct sr_tls_files *files)
{
    bundle->member = files->member == NULL ? NULL : sr_strdup(files->member);
    bundle->client_urls = copy_texts(files->client_urls, files->client_url_count);
    bundle->rules = copy_texts(files->rules, files->rule_count);
    bundle->files.member = bundle->member;
    bundle->files.client_urls = bundle->client_urls;
    bundle->files.client_url_count = files->client_url_count;
    bundle->files.rules = bundle->rules;
    bundle->files.rule_count = files->rule_count;
}

int sr_tls_bundle_load(const struct sr_tls_files *files, struct sr_tls_bundle **ret,
                       struct sr_err *err)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    sr_check(pthread_once(&once, sr_tls_forbid_terminal) == 0);
    struct sr_tls_bundle *bundle = sr_zalloc(sizeof(*bundle));
    atomic_init(&bundle->references, 1);
    bundle->files.certificate = bundle->paths[0] = sr_strdup(files->certificate);
    bundle->files.private_key = bundle->paths[1] = sr_strdup(files->private_key);
    bundle->files.ca = bundle->paths[2] = sr_strdup(files->ca);
    bundle->files.crl = bundle->paths[3] = files->crl == NULL ? NULL : sr_strdup(files->crl);
    bundle->files.key_may_be_exposed = files->key_may_be_exposed;
    bundle->files.crl_warns = files->crl_warns;
    copy_names(bundle, files);
    stamp_files(bundle->paths, bundle->stamps); /* first, so that no change is missed */
    int status = read_bundle(bundle, err);
    if (status != SR_OK) {
        sr_tls_bundle_free(bundle);
        return status;
    }
    *ret = bundle;
    return SR_OK;
}

struct sr_tls_bundle *sr_tls_bundle_reference(struct sr_tls_bundle *bundle)
{
    sr_check(atomic_fetch_add(&bundle->references, 1) > 0);
    return bundle;
}

void sr_tls_bundle_free(struct sr_tls_bundle *bundle)
{
    if (bundle == NULL || atomic_fetch_sub(&bundle->references, 1) > 1) {
        return;
    }
    sr_free(bundle->listed);
    sk_X509_free(bundle->crl_issuers);
    sk_X509_CRL_pop_free(bundle->crls, X509_CRL_free);
    sk_X509_pop_free(bundle->cas, X509_free);
    sk_X509_free(bundle->chain);
    SSL_CTX_free(bundle->ctx); /* its connections hold their own references */
    for (size_t i = 0; i < TLS_FILE_COUNT; i++) {
        sr_free(bundle->paths[i]);
    }
    free_texts(bundle->client_urls);
    free_texts(bundle->rules);
    sr_free(bundle->member);
    sr_free(bundle);
}

const struct sr_tls_files *sr_tls_bundle_files(const struct sr_tls_bundle *bundle)
{
    return &bundle->files;
}

bool sr_tls_bundle_is_stale(const struct sr_tls_bundle *bundle)
{
    struct tls_stamp now[TLS_FILE_COUNT];
    stamp_files(bundle->paths, now);
    return memcmp(now, bundle->stamps, sizeof(now)) != 0;
}

static bool are_same_certificates(STACK_OF(X509) * a, STACK_OF(X509) * b)
{
    bool same = sk_X509_num(a) == sk_X509_num(b);
    for (int i = 0; same && i < sk_X509_num(a); i++) {
        same = X509_cmp(sk_X509_value(a, i), sk_X509_value(b, i)) == 0;
    }
    return same;
}

bool sr_tls_bundle_equals(const struct sr_tls_bundle *a, const struct sr_tls_bundle *b)
{
    bool same = a->files.crl_warns == b->files.crl_warns &&
                sk_X509_CRL_num(a->crls) == sk_X509_CRL_num(b->crls);
    for (int i = 0; same && i < sk_X509_CRL_num(a->crls); i++) {
        same = X509_CRL_match(sk_X509_CRL_value(a->crls, i), sk_X509_CRL_value(b->crls, i)) == 0;
    }
    return same && are_same_certificates(a->chain, b->chain) &&
           are_same_certificates(a->cas, b->cas);
}

/* ---- Ports ---- */

struct sr_tls_port *sr_tls_port_new(struct sr_tls_bundle *bundle)
{
    struct sr_tls_port *port = sr_zalloc(sizeof(*port));
    sr_check(pthread_mutex_init(&port->mutex, NULL) == 0);
    port->bundle = bundle;
    return port;
}

void sr_tls_port_set(struct sr_tls_port *port, struct sr_tls_bundle *bundle)
{
    pthread_mutex_lock(&port->mutex);
    struct sr_tls_bundle *old = port->bundle;
    port->bundle = bundle;
    atomic_fetch_add(&port->changes, 1);
    pthread_mutex_unlock(&port->mutex);
    sr_tls_bundle_free(old);
}

void sr_tls_port_set_optional(struct sr_tls_port *port, bool is_optional)
{
    if (atomic_exchange(&port->is_certificate_optional, is_optional) != is_optional) {
        atomic_fetch_add(&port->changes, 1);
    }
}

struct sr_tls_bundle *sr_tls_port_get(struct sr_tls_port *port)
{
    pthread_mutex_lock(&port->mutex);
    /* The reference is taken under the mutex, or a reload could free the bundle first. */
    struct sr_tls_bundle *bundle = sr_tls_bundle_reference(port->bundle);
    pthread_mutex_unlock(&port->mutex);
    return bundle;
}

void sr_tls_port_free(struct sr_tls_port *port)
{
    if (port != NULL) {
        sr_tls_bundle_free(port->bundle);
        sr_free(port->revoked);
        sr_identity_rules_close(&port->identities);
        pthread_mutex_destroy(&port->mutex);
        sr_free(port);
    }
}
