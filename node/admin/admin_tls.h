/* SPDX-License-Identifier: Apache-2.0
 *
 * TLS of the admin port. libmicrohttpd uses GnuTLS instead of OpenSSL, so it gets
 * the bundle as PEM. The rules are those of node/net/tls.h: TLS 1.3, and a client certificate of
 * the CA.
 */
#ifndef SR_NODE_ADMIN_ADMIN_TLS_H
#define SR_NODE_ADMIN_ADMIN_TLS_H

#include <gnutls/gnutls.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"
#include "node/net/tls_bundle.h"

#define SR_ADMIN_TLS_PRIORITIES                                                                    \
    "NORMAL:-VERS-ALL:+VERS-TLS1.3:-CIPHER-ALL:+AES-128-GCM:+AES-256-GCM"

struct sr_admin_tls {
    struct sr_tls_bundle *bundle;
    char *certificate; /* these three are from sr_tls_bundle_pem */
    char *ca;
    char *private_key;
};

/* Takes a reference to @bundle. SR_INVALID: GnuTLS cannot use it. */
int sr_admin_tls_open(struct sr_tls_bundle *bundle, struct sr_admin_tls *ret, struct sr_err *err);
/* The same with the bundle that @files name; also the errors of sr_tls_bundle_load. */
int sr_admin_tls_read(const struct sr_tls_files *files, struct sr_admin_tls *ret,
                      struct sr_err *err);
void sr_admin_tls_close(struct sr_admin_tls *tls);

/* Before the handshake: ask for a client certificate. It fails without one, unless @is_optional. */
void sr_admin_tls_request_certificate(gnutls_session_t session, bool is_optional);
/* After the handshake: whether the CA signed the client's certificate, it is valid now and not
 * revoked, and it is meant for clients. The port's own certificate counts, too: `strongroom debug`
 * has no other. */
bool sr_admin_tls_is_trusted(const struct sr_admin_tls *tls, gnutls_session_t session);

#endif
