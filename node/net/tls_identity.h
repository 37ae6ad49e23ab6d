/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets the client port reject certificates by their names and keys (proto/identity.h). Any thread.
 */
#ifndef SR_NODE_NET_TLS_IDENTITY_H
#define SR_NODE_NET_TLS_IDENTITY_H

#include <openssl/types.h>

#include "node/net/tls_bundle.h"
#include "proto/identity.h"

/* Writes the key fingerprint of @key to @ret. False: @key is NULL, or cannot be encoded. */
bool sr_tls_key_fingerprint(const EVP_PKEY *key, uint8_t ret[SR_KEY_FINGERPRINT_BYTES]);

/* Gives @rules to @port, which then owns them. Open connections are validated again if they differ
 * from the previous ones. Returns whether they do. */
bool sr_tls_port_set_identities(struct sr_tls_port *port, struct sr_identity_rules rules);
/* Returns sr_identity_check for @certificate, or SR_API_NONE if that is NULL. */
enum sr_api_error sr_tls_port_check_identity(struct sr_tls_port *port, const X509 *certificate);

#endif
