/* SPDX-License-Identifier: Apache-2.0
 *
 * Watches the certificates of all ports. When their files change, the ports load them again. When
 * one needs renewal, the log warns once a day. A thread of its own looks at the files
 * every few seconds.
 */
#ifndef SR_NODE_NET_CERTIFICATES_H
#define SR_NODE_NET_CERTIFICATES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "node/net/tls_bundle.h"

struct sr_certificates;

enum sr_port { SR_PORT_CLIENT, SR_PORT_PEER, SR_PORT_ADMIN, SR_PORT_COUNT };
#define SR_CERTIFICATE_EXPIRIES_MAX (3 * SR_PORT_COUNT)

/* "client" */
const char *sr_port_name(enum sr_port port);

/* Takes over @bundles. NULL among them: that port has no TLS. */
struct sr_certificates *sr_certificates_new(struct sr_tls_bundle *bundles[SR_PORT_COUNT]);
/* For sr_tls_files.port. NULL: @port has no TLS. */
struct sr_tls_port *sr_certificates_port(const struct sr_certificates *certificates,
                                         enum sr_port port);
/* Give the ports @bundles, which stay the caller's: all, or after an error none. NULL among them
 * leaves that port alone. Sets @ret_changed where the content differs. Any thread; blocks. */
int sr_certificates_replace(struct sr_certificates *certificates,
                            struct sr_tls_bundle *bundles[SR_PORT_COUNT],
                            bool ret_changed[SR_PORT_COUNT], struct sr_err *err);
/* Read the files that have changed, and take them unless they are worse than those in use. The
 * thread does this. */
void sr_certificates_poll(struct sr_certificates *certificates);

struct sr_certificates_owner {
    /* The admin port has another TLS library, and must be told. If this fails, it keeps what it
     * has. */
    int (*renew_admin)(void *arg, struct sr_tls_bundle *bundle, struct sr_err *err);
    /* @port has other content now. NULL: nobody cares. */
    void (*on_reloaded)(void *arg, enum sr_port port, const struct sr_tls_bundle *bundle);
    void *arg;
};
/* Start and stop the thread that watches; each at most once. @owner is copied. */
void sr_certificates_start(struct sr_certificates *certificates,
                           const struct sr_certificates_owner *owner);
void sr_certificates_stop(struct sr_certificates *certificates);
void sr_certificates_free(struct sr_certificates *certificates); /* NULL is fine */

/* Whether a port has rejected its new files, or uses a certificate that fails a check. Any thread.
 */
bool sr_certificates_are_failing(const struct sr_certificates *certificates);

struct sr_certificate_expiry {
    const char *port;
    const char *kind;  /* "own", "ca", "crl" */
    int64_t days;      /* whole days that are left; negative: it has expired */
    int64_t expires_s; /* since 1970 UTC */
    int64_t lifetime_s;
    bool needs_renewal; /* less than 30 days (a list: 2) and less than a quarter of its lifetime is
                           left */
};
/* When the certificates end: two entries for each port, and one for its revocation lists. Returns
 * how many. Any thread. */
size_t sr_certificates_expiries(const struct sr_certificates *certificates,
                                struct sr_certificate_expiry out[SR_CERTIFICATE_EXPIRIES_MAX]);
/* Writes "the certificate of the client port ends in 12 days". False when there is nothing to warn
 * about: it needs no renewal yet. */
#define SR_CERTIFICATE_WARNING_BYTES 96
bool sr_certificate_warning(const struct sr_certificate_expiry *expiry,
                            char out[SR_CERTIFICATE_WARNING_BYTES]);

#endif
