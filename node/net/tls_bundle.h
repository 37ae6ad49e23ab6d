/* SPDX-License-Identifier: Apache-2.0
 *
 * A bundle is what the TLS files of a port held at one moment: certificate, key, CAs and revocation
 * lists. It never changes. A port has one bundle at a time. Any thread may use both.
 */
#ifndef SR_NODE_NET_TLS_BUNDLE_H
#define SR_NODE_NET_TLS_BUNDLE_H

#include <stdint.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "node/net/tls.h"
#include "proto/node.pb-c.h"

struct sr_tls_bundle;

/* Read @files, which blocks. Errors as of sr_tls_server_new. */
int sr_tls_bundle_load(const struct sr_tls_files *files, struct sr_tls_bundle **ret,
                       struct sr_err *err);
/* Drop a reference. NULL is fine. */
void sr_tls_bundle_free(struct sr_tls_bundle *bundle);
/* Where it was read from. Lives as long as @bundle. */
const struct sr_tls_files *sr_tls_bundle_files(const struct sr_tls_bundle *bundle);
/* Whether one of these files has changed since. Blocks. */
bool sr_tls_bundle_is_stale(const struct sr_tls_bundle *bundle);
/* Whether both have the same certificates, lists and rules, wherever they were read from. */
bool sr_tls_bundle_equals(const struct sr_tls_bundle *a, const struct sr_tls_bundle *b);

/* Why the CAs of @bundle refuse its own certificate, as a static text; or NULL. */
const char *sr_tls_bundle_chain_fault(const struct sr_tls_bundle *bundle);
/* Why @bundle keeps connections from being made now, whatever its CAs are, as a static text; or
 * NULL. @name, unless NULL, is a DNS name that its certificate must have. */
const char *sr_tls_bundle_fault(const struct sr_tls_bundle *bundle, const char *name);
/* SR_REFUSED: @fresh has lists, but for a CA that stays it has none, or an older one than @old. */
int sr_tls_bundle_check_lists(const struct sr_tls_bundle *old, const struct sr_tls_bundle *fresh,
                              struct sr_err *err);
/* Whether its lists name its own certificate. */
bool sr_tls_bundle_is_revoked(const struct sr_tls_bundle *bundle);
/* Whether the revocation lists let in who shows the @count DER certificates of @chain. */
bool sr_tls_bundle_admits(const struct sr_tls_bundle *bundle, const struct sr_bytes *chain,
                          size_t count);

/* Seconds since 1970 UTC. */
struct sr_tls_ends {
    int64_t own; /* the first end in the chain that we show */
    int64_t ca;  /* the end of the CA that issued it, or the last end when none in the file did */
    int64_t crl; /* when the first revocation list expires; INT64_MAX: never */
};
struct sr_tls_ends sr_tls_bundle_ends(const struct sr_tls_bundle *bundle);
/* Fill @ret, but for name and address. @arena has no limit, and owns what @ret points to. */
void sr_tls_bundle_describe(const struct sr_tls_bundle *bundle, struct sr_arena *arena,
                            Strongroom__V1__TlsPort *ret);

enum sr_tls_part { SR_TLS_CHAIN, SR_TLS_KEY, SR_TLS_CAS };
/* @part as PEM, for another TLS library. Give it to sr_secret_free, with its length + 1. */
char *sr_tls_bundle_pem(const struct sr_tls_bundle *bundle, enum sr_tls_part part);

/* These two take over the reference to @bundle. New connections use it at once. */
struct sr_tls_port *sr_tls_port_new(struct sr_tls_bundle *bundle);
void sr_tls_port_set(struct sr_tls_port *port, struct sr_tls_bundle *bundle);
/* A new reference to the bundle in use. */
struct sr_tls_bundle *sr_tls_port_get(struct sr_tls_port *port);
/* Another reference to @bundle. */
struct sr_tls_bundle *sr_tls_bundle_reference(struct sr_tls_bundle *bundle);
void sr_tls_port_free(struct sr_tls_port *port); /* NULL is fine */

#endif
