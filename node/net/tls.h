/* SPDX-License-Identifier: Apache-2.0
 *
 * TLS contexts, from which connections are made. They allow TLS 1.3 only (RFC 8446), and both sides
 * must show a certificate of the cluster's CA.
 */
#ifndef SR_NODE_NET_TLS_H
#define SR_NODE_NET_TLS_H

#include <stdbool.h>

#include "base/err.h"

struct sr_tls; /* any thread may use it */

struct sr_tls_files {
    const char *certificate; /* PEM chain, the node's own first */
    const char *private_key; /* PEM; a file that others may read is refused */
    const char *ca;          /* PEM: who issues the certificates that are accepted */
};

/* The accepting side. @alpn names the protocols that it speaks, the best first, with commas between
 * them; NULL: any. A client must offer one of them, or the handshake fails with
 * no_application_protocol. Who offers nothing means "http/1.1". @resumption: clients get session
 * tickets. SR_NOT_FOUND, SR_INVALID (not PEM, or key and certificate do not belong together),
 * SR_KEY (others may read the key file): the text names the file. */
int sr_tls_server_new(const struct sr_tls_files *files, const char *alpn, bool resumption,
                      struct sr_tls **ret, struct sr_err *err);
/* The connecting side. Errors as above. */
int sr_tls_client_new(const struct sr_tls_files *files, const char *alpn, struct sr_tls **ret,
                      struct sr_err *err);
/* Read the files of @tls again. Connections that begin from now on use them. Any thread. After an
 * error nothing has changed. Errors as above, and SR_REFUSED: the new certificate has ended or is
 * not of the CA, while the one in use is good. */
int sr_tls_renew(struct sr_tls *tls, struct sr_err *err);
/* Why the CA of @tls refuses its own certificate, as a static text; or NULL. Any thread. */
const char *sr_tls_chain_fault(struct sr_tls *tls);
/* Whether its own certificate has begun and not ended. Any thread. */
bool sr_tls_is_valid_now(struct sr_tls *tls);
/* Whether the other side will find @name in that certificate. Any thread. */
bool sr_tls_has_dns_name(struct sr_tls *tls, const char *name);
void sr_tls_free(struct sr_tls *tls); /* NULL is fine; streams have references of their own */

#endif
