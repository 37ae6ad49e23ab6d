/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets a port reject the certificates that the cluster has recorded as revoked, whatever its own
 * files contain (decision 0159). Any thread.
 *
 * The revocation ID of a certificate is 2 bytes of the SHA-256 of its issuer's public key, and 6
 * bytes of the SHA-256 of that and its serial number, big-endian. So a CA cannot revoke the
 * certificates of another.
 */
#ifndef SR_NODE_NET_TLS_REVOKED_H
#define SR_NODE_NET_TLS_REVOKED_H

#include "node/net/tls_bundle.h"

/* Makes a copy of the @count @ids, in any order, the cluster's revocations. Open connections are
 * validated again if they differ from the previous ones. Returns whether they do. */
bool sr_tls_port_set_revoked(struct sr_tls_port *port, const uint64_t *ids, size_t count);

/* Returns how many entries of the port's revocation lists are not among the cluster's revocations.
 * Writes the IDs of the first @capacity to @out. */
size_t sr_tls_port_unreplicated(struct sr_tls_port *port, uint64_t *out, size_t capacity);
/* Returns how many entries of its lists are permanent, and so can be replicated. */
size_t sr_tls_port_listed(struct sr_tls_port *port);

/* Whether the port's lists or the cluster revoke the certificate of @bundle. */
bool sr_tls_port_revokes(struct sr_tls_port *port, const struct sr_tls_bundle *bundle);

#endif
