/* SPDX-License-Identifier: Apache-2.0
 *
 * GnuTLS checks a bundle once. So there is an error that says why, where libmicrohttpd would only
 * fail to start.
 */
#include "node/admin/admin_tls.h"

#include <gnutls/x509.h>
#include <string.h>

#include "base/secret.h"

#define CHAIN_MAX 8

static gnutls_datum_t datum(const char *text)
{
    return (gnutls_datum_t){.data = (unsigned char *)(uintptr_t)text,
                            .size = (unsigned)strlen(text)};
}

/* Returns what GnuTLS returns: an error is negative. */
static int load_credentials(const struct sr_admin_tls *tls,
                            gnutls_certificate_credentials_t credentials)
{
    const gnutls_datum_t certificate = datum(tls->certificate);
    const gnutls_datum_t private_key = datum(tls->private_key);
    int result = gnutls_certificate_set_x509_key_mem(credentials, &certificate, &private_key,
                                                     GNUTLS_X509_FMT_PEM);
    if (result < 0) {
        return result;
    }
    const gnutls_datum_t ca = datum(tls->ca);
    int count = gnutls_certificate_set_x509_trust_mem(credentials, &ca, GNUTLS_X509_FMT_PEM);
    return count == 0 ? GNUTLS_E_NO_CERTIFICATE_FOUND : count;
}

int sr_admin_tls_open(struct sr_tls_bundle *bundle, struct sr_admin_tls *ret, struct sr_err *err)
{
    *ret = (struct sr_admin_tls){.bundle = sr_tls_bundle_reference(bundle),
                                 .certificate = sr_tls_bundle_pem(bundle, SR_TLS_CHAIN),
                                 .ca = sr_tls_bundle_pem(bundle, SR_TLS_CAS),
                                 .private_key = sr_tls_bundle_pem(bundle, SR_TLS_KEY)};
    gnutls_certificate_credentials_t credentials;
    int result = gnutls_certificate_allocate_credentials(&credentials);
    if (result == GNUTLS_E_SUCCESS) {
        result = load_credentials(ret, credentials);
        gnutls_certificate_free_credentials(credentials);
    }
    if (result < 0) {
        sr_admin_tls_close(ret);
        return sr_err_set(err, SR_INVALID, "certificate, key and CA: %s", gnutls_strerror(result));
    }
    return SR_OK;
}

int sr_admin_tls_read(const struct sr_tls_files *files, struct sr_admin_tls *ret,
                      struct sr_err *err)
{
    struct sr_tls_bundle *bundle = files->port == NULL ? NULL : sr_tls_port_get(files->port);
    int status = bundle != NULL ? SR_OK : sr_tls_bundle_load(files, &bundle, err);
    status = status == SR_OK ? sr_admin_tls_open(bundle, ret, err) : status;
    sr_tls_bundle_free(bundle);
    return status;
}

void sr_admin_tls_close(struct sr_admin_tls *tls)
{
    if (tls->bundle != NULL) {
        sr_secret_free(tls->certificate, strlen(tls->certificate) + 1);
        sr_secret_free(tls->ca, strlen(tls->ca) + 1);
        sr_secret_free(tls->private_key, strlen(tls->private_key) + 1);
        sr_tls_bundle_free(tls->bundle);
    }
    *tls = (struct sr_admin_tls){0};
}

void sr_admin_tls_request_certificate(gnutls_session_t session, bool is_optional)
{
    gnutls_certificate_server_set_request(session,
                                          is_optional ? GNUTLS_CERT_REQUEST : GNUTLS_CERT_REQUIRE);
}

/* OpenSSL verifies the chain, so that all ports have the same rules. */
static bool is_verified(const struct sr_admin_tls *tls, gnutls_session_t session)
{
    struct sr_bytes chain[CHAIN_MAX];
    unsigned count = 0;
    const gnutls_datum_t *presented = gnutls_certificate_get_peers(session, &count);
    if (presented == NULL || count > CHAIN_MAX) {
        return false;
    }
    for (unsigned i = 0; i < count; i++) {
        chain[i] = (struct sr_bytes){presented[i].data, presented[i].size};
    }
    return sr_tls_bundle_accepts(tls->bundle, chain, count);
}

/* The handshake has proven that the client has the key of its first certificate. */
static bool is_own(gnutls_session_t session)
{
    unsigned count = 0;
    const gnutls_datum_t *theirs = gnutls_certificate_get_peers(session, &count);
    const gnutls_datum_t *ours = gnutls_certificate_get_ours(session);
    return theirs != NULL && count > 0 && ours != NULL && theirs->size == ours->size &&
           memcmp(theirs->data, ours->data, ours->size) == 0;
}

bool sr_admin_tls_is_trusted(const struct sr_admin_tls *tls, gnutls_session_t session)
{
    return is_own(session) ? !sr_tls_bundle_is_revoked(tls->bundle) : is_verified(tls, session);
}
