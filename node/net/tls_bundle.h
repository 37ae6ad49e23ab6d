/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines TLS bundles. A bundle is an immutable copy of a port's TLS files at one moment:
 * certificate, key, CAs, and revocation lists. A port has one bundle at a time. Any thread may use
 * both.
 */
#ifndef SR_NODE_NET_TLS_BUNDLE_H
#define SR_NODE_NET_TLS_BUNDLE_H

#include <stdint.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "node/net/tls.h"
#include "proto/limits.h"
#include "proto/node.pb-c.h"

struct sr_tls_bundle;

/* Reads @files. Blocks. Errors as for sr_tls_server_new. */
int sr_tls_bundle_load(const struct sr_tls_files *files, struct sr_tls_bundle **ret,
                       struct sr_err *err);
/* Drops a reference. Accepts NULL. */
void sr_tls_bundle_free(struct sr_tls_bundle *bundle);
/* Returns the files that it was read from. Valid for the life of @bundle. */
const struct sr_tls_files *sr_tls_bundle_files(const struct sr_tls_bundle *bundle);
/* Whether one of those files has changed since. Blocks. */
bool sr_tls_bundle_is_stale(const struct sr_tls_bundle *bundle);
/* Whether both have the same certificates, lists, and settings, regardless of their paths. */
bool sr_tls_bundle_equals(const struct sr_tls_bundle *a, const struct sr_tls_bundle *b);

/* Reasons why members or clients would reject a port. */
enum sr_tls_fault {
    SR_TLS_FAULT_DATES,       /* a certificate of the chain is not valid now */
    SR_TLS_FAULT_USAGE,       /* it lacks serverAuth, or on the peer port clientAuth */
    SR_TLS_FAULT_KEY,         /* TLS 1.3 cannot use its key */
    SR_TLS_FAULT_NAME,        /* it lacks the member's name, or the host of a client URL */
    SR_TLS_FAULT_UNTRUSTED,   /* peer port only: the port's own CAs reject it */
    SR_TLS_FAULT_CRL_EXPIRED, /* an expired revocation list rejects all connections */
    SR_TLS_FAULT_REVOKED,     /* the port's own lists revoke it */
    SR_TLS_FAULT_COUNT,
};
struct sr_tls_faults {
    struct sr_err of[SR_TLS_FAULT_COUNT]; /* SR_OK: that check has passed */
};
/* Runs the checks that members and clients will run on the certificate of @bundle (decision 0075).
 * Takes milliseconds. */
void sr_tls_bundle_faults(const struct sr_tls_bundle *bundle, struct sr_tls_faults *ret);
/* Checks that a port can switch bundles. SR_REJECTED: @fresh has an older list or a fault that @old
 * does not have, or members that still use files like @old could not connect to it. @is_requested:
 * an operator requested the switch on all nodes. */
int sr_tls_bundle_check_switch(const struct sr_tls_bundle *old, const struct sr_tls_bundle *fresh,
                               bool is_requested, struct sr_err *err);
/* SR_REJECTED: @fresh has lists, but for a retained CA it has none, or an older one than @old. */
int sr_tls_bundle_check_crls(const struct sr_tls_bundle *old, const struct sr_tls_bundle *fresh,
                             struct sr_err *err);
/* Whether its lists revoke its own certificate. */
bool sr_tls_bundle_is_revoked(const struct sr_tls_bundle *bundle);

/* A period of validity, in seconds since 1970 UTC. */
struct sr_tls_validity {
    int64_t not_before;
    int64_t not_after;
};
/* The clients that have recently used a certificate that is due for renewal
 * (proto/certificate/renewal.h). */
struct sr_tls_due_clients {
    size_t count;                      /* of their names, up to a limit; 0: the rest is empty */
    struct sr_tls_validity first;      /* of the certificate, or its issuer, that expires first */
    char name[SR_ACTOR_BYTES_MAX + 1]; /* the identity of that client */
};
struct sr_tls_due_clients sr_tls_port_due_clients(struct sr_tls_port *port);
/* The most urgent of several is the one that expires first, among those that are due if any is. */
struct sr_tls_expiry {
    struct sr_tls_validity own; /* of the most urgent certificate in our chain */
    struct sr_tls_validity ca;  /* of the CA that issued it, or else of the one that expires last */
    struct sr_tls_validity crl; /* of the most urgent list; not_after INT64_MAX: none */
};
struct sr_tls_expiry sr_tls_bundle_expiry(const struct sr_tls_bundle *bundle);
/* Fills @ret, except its name and address. @arena must be unlimited, and owns the result. */
void sr_tls_bundle_describe(const struct sr_tls_bundle *bundle, struct sr_arena *arena,
                            Strongroom__V1__TlsPort *ret);

/* These take over the reference to @bundle. New connections use it immediately. */
struct sr_tls_port *sr_tls_port_new(struct sr_tls_bundle *bundle);
void sr_tls_port_set(struct sr_tls_port *port, struct sr_tls_bundle *bundle);
/* Sets whether servers accept clients that present no certificate. One that is presented must still
 * be valid. This also applies to open connections. */
void sr_tls_port_set_optional(struct sr_tls_port *port, bool is_optional);
/* Fills @ret like sr_tls_bundle_describe, and adds what the port has from the cluster. */
void sr_tls_port_describe(struct sr_tls_port *port, struct sr_arena *arena,
                          Strongroom__V1__TlsPort *ret);
/* Returns a new reference to the current bundle. */
struct sr_tls_bundle *sr_tls_port_get(struct sr_tls_port *port);
/* Returns a new reference to @bundle. */
struct sr_tls_bundle *sr_tls_bundle_reference(struct sr_tls_bundle *bundle);
void sr_tls_port_free(struct sr_tls_port *port); /* accepts NULL */

#endif
