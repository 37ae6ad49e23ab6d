/* SPDX-License-Identifier: Apache-2.0
 *
 * Watches the certificates of all ports. A dedicated thread polls their files every few seconds,
 * reloads those that have changed, and logs a daily warning when one needs renewal.
 */
#ifndef SR_NODE_NET_CERTIFICATES_H
#define SR_NODE_NET_CERTIFICATES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "node/net/tls_bundle.h"

struct sr_certificates;

/* The console port has a bundle only with console.certificate, and uses only its chain and key. */
enum sr_port { SR_PORT_CLIENT, SR_PORT_PEER, SR_PORT_ADMIN, SR_PORT_CONSOLE, SR_PORT_COUNT };
#define SR_CERTIFICATE_EXPIRIES_MAX (4 * SR_PORT_COUNT)

/* Returns "client", "peer", "admin", or "console". */
const char *sr_port_name(enum sr_port port);
/* Returns the setting that has the files of @port, such as "client.tls". */
const char *sr_port_tls_setting(enum sr_port port);

/* Creates the set of certificates for all ports. Takes ownership of @bundles. A NULL entry means
 * that the port has no TLS. */
struct sr_certificates *sr_certificates_new(struct sr_tls_bundle *bundles[SR_PORT_COUNT]);
/* For sr_tls_files.port. NULL: @port has no TLS. */
struct sr_tls_port *sr_certificates_port(const struct sr_certificates *certificates,
                                         enum sr_port port);
/* Installs all of @bundles or, on error, none. The caller keeps its references. A NULL entry leaves
 * that port unchanged. Sets @ret_changed where the content differs. Any thread; blocks. */
int sr_certificates_replace(struct sr_certificates *certificates,
                            struct sr_tls_bundle *bundles[SR_PORT_COUNT],
                            bool ret_changed[SR_PORT_COUNT], struct sr_err *err);
/* Reloads changed files, unless they are worse than those in use. Called by the thread. */
void sr_certificates_poll(struct sr_certificates *certificates);

struct sr_certificates_owner {
    /* Called after @port has loaded different content. May be NULL. */
    void (*on_reloaded)(void *arg, enum sr_port port, const struct sr_tls_bundle *bundle);
    void *arg;
};
/* These start and stop the polling thread, each at most once. @owner is copied. */
void sr_certificates_start(struct sr_certificates *certificates,
                           const struct sr_certificates_owner *owner);
void sr_certificates_stop(struct sr_certificates *certificates);
void sr_certificates_free(struct sr_certificates *certificates); /* accepts NULL */

/* Whether a port has rejected its new files, or uses a certificate that fails a check. Any thread.
 */
bool sr_certificates_are_failing(const struct sr_certificates *certificates);

struct sr_certificate_expiry {
    const char *port;
    const char *kind;  /* "own", "ca", "crl", "client" */
    int64_t days;      /* full days left; negative: expired */
    int64_t expires_s; /* since 1970 UTC */
    int64_t lifetime_s;
    bool needs_renewal;                /* by the rules of proto/certificate/renewal.h */
    struct sr_tls_due_clients clients; /* only for the kind "client" */
};
/* Gets the expiry times: two entries per port, one for its revocation lists, and one if the
 * certificates of its clients are due. Returns their number. Any thread. */
size_t sr_certificates_expiries(const struct sr_certificates *certificates,
                                struct sr_certificate_expiry out[SR_CERTIFICATE_EXPIRIES_MAX]);
/* Formats a warning such as "the certificate of the client port expires in 12 days". Returns false
 * if no renewal is needed yet. */
#define SR_CERTIFICATE_WARNING_BYTES 256
bool sr_certificate_warning(const struct sr_certificate_expiry *expiry,
                            char out[SR_CERTIFICATE_WARNING_BYTES]);

#endif
