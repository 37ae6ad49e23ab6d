/* SPDX-License-Identifier: Apache-2.0
 *
 * TLS contexts, from which connections are made. They allow TLS 1.3 only (RFC 8446), and both sides
 * must show a certificate of the port's CA, unless the port has client_certificate_optional.
 */
#ifndef SR_NODE_NET_TLS_H
#define SR_NODE_NET_TLS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"

struct sr_tls; /* any thread may use it */

struct sr_tls_files {
    const char *certificate; /* PEM chain, the node's own first */
    const char *private_key; /* PEM; a file that others may read is refused */
    const char *ca;          /* PEM: the trust anchors, roots or intermediates */
    const char *crl;         /* PEM: revocation lists of those CAs; NULL: none */
    bool crl_warns;          /* an expired list does not refuse all certificates of its CA */
    /* Accept clients that present no certificate. One that is presented must still be valid. */
    bool client_certificate_optional;
    /* What the other side expects of the certificate. Only sr_tls_bundle_faults uses these. */
    const char *member;       /* peer port: the member's name; otherwise NULL */
    char *const *client_urls; /* client port: where clients reach this node */
    size_t client_url_count;
    /* If set, no file is read: contexts follow what this port has loaded (tls_bundle.h). It must
     * outlive them. */
    struct sr_tls_port *port;
};

/* What has become of the certificates of a connection since its handshake; the worst last. */
enum sr_tls_status {
    SR_TLS_GOOD,
    SR_TLS_OWN_REPLACED, /* we would show another one now */
    SR_TLS_CA_DROPPED,   /* these two are about the other side */
    SR_TLS_REVOKED,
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
void sr_tls_free(struct sr_tls *tls); /* NULL is fine; streams have references of their own */

#endif
