/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs a digest with the key of a TLS certificate, so that a third party can verify who made a
 * statement (decision 0138). Any thread. Each function costs less than a handshake.
 */
#ifndef SR_NODE_NET_TLS_SIGNATURE_H
#define SR_NODE_NET_TLS_SIGNATURE_H

#include "node/net/tls_bundle.h"
#include "proto/cluster.pb-c.h"
#include "proto/identity.h"

/* Signs @digest with the certificate of @bundle. The signature's name is the identity that this
 * certificate has as a client. @arena must be unlimited, and owns the result. If the key cannot
 * sign, the value is empty. */
Strongroom__Signature *sr_tls_sign(const struct sr_tls_bundle *bundle, struct sr_bytes digest,
                                   struct sr_arena *arena);

/* What does not invalidate a signature. Each value includes those before it. */
enum sr_tls_tolerance { SR_TLS_STRICT, SR_TLS_ALLOW_EXPIRED, SR_TLS_ALLOW_REVOKED };

/* Checks that @signature is of @digest, and that the CAs and revocations of @port accept its
 * certificate. That must identify the member @member or, if @member is NULL, the signature's name
 * as its identity. SR_REJECTED. */
int sr_tls_check_signature(struct sr_tls_port *port, const Strongroom__Signature *signature,
                           struct sr_bytes digest, const char *member,
                           enum sr_tls_tolerance tolerance, struct sr_err *err);
/* Returns the revocation ID (tls_revoked.h) of the certificate in @signature. 0: the CAs of @port
 * do not accept it. Verifies nothing else. */
uint64_t sr_tls_signer_revocation_id(struct sr_tls_port *port,
                                     const Strongroom__Signature *signature);
/* Writes the key fingerprint of the certificate in @signature to @ret. False: it is malformed.
 * Verifies nothing. */
bool sr_tls_signer_key(const Strongroom__Signature *signature,
                       uint8_t ret[SR_KEY_FINGERPRINT_BYTES]);

#endif
