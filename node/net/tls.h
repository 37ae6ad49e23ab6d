/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the TLS contexts from which connections are created. Only TLS 1.3 (RFC 8446) is allowed,
 * and both sides must present a certificate from the port's CA, unless client certificates
 * are optional on the port.
 */
#ifndef SR_NODE_NET_TLS_H
#define SR_NODE_NET_TLS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"

struct sr_tls; /* any thread may use it */

struct sr_tls_files {
    const char *certificate; /* PEM chain, the node's own first */
    const char *private_key; /* PEM; rejected if other users can read the file */
    const char *ca;          /* PEM: the trust anchors, roots or intermediates */
    const char *crl;         /* PEM: revocation lists of those CAs; NULL: none */
    bool crl_warns;          /* an expired list does not reject all certificates of its CA */
    bool key_may_be_exposed; /* skip that check of the key file, as clients do */
    /* Peer port: peer.certificate_names (proto/certificate/name.h). None: the bare name. */
    char *const *rules;
    size_t rule_count;
    /* Names that peers expect in the certificate. Only sr_tls_bundle_faults uses these. */
    const char *member;       /* peer port: the member's name; otherwise NULL */
    char *const *client_urls; /* client port: where clients reach this node */
    size_t client_url_count;
    /* If set, no file is read: contexts follow what this port has loaded (tls_bundle.h). It must
     * outlive them. */
    struct sr_tls_port *port;
};

/* The status of a connection's certificates since its handshake, from best to worst. */
enum sr_tls_status {
    SR_TLS_GOOD,
    SR_TLS_OWN_REPLACED, /* the local certificate has changed */
    SR_TLS_ENDING,       /* the peer's CA or name was removed, or it expires within seconds */
    SR_TLS_EXPIRED,      /* the peer's certificate, or one of its issuers */
    SR_TLS_REVOKED,      /* likewise */
};

/* Creates a server context. @alpn is a comma-separated list of protocols in order of preference;
 * NULL accepts any. A client must offer one of them, or the handshake fails with
 * no_application_protocol; offering none implies "http/1.1". @resumption: issue session tickets.
 * Errors name the file: SR_NOT_FOUND, SR_INVALID (not PEM, or the key does not match the
 * certificate), SR_KEY (other users can read the key file). */
int sr_tls_server_new(const struct sr_tls_files *files, const char *alpn, bool resumption,
                      struct sr_tls **ret, struct sr_err *err);
/* Like sr_tls_server_new, for the admin port. It also accepts the port's own certificate, which
 * `strongroom node debug` presents, and with @accepts_anonymous, clients that present none. */
int sr_tls_admin_new(const struct sr_tls_files *files, bool accepts_anonymous, struct sr_tls **ret,
                     struct sr_err *err);
/* Creates a client context. Errors as above. */
int sr_tls_client_new(const struct sr_tls_files *files, const char *alpn, struct sr_tls **ret,
                      struct sr_err *err);
void sr_tls_free(struct sr_tls *tls); /* accepts NULL; streams hold their own references */

#endif
