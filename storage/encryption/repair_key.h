/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets a node that has lost its data prove that it still has a member's master key (decision 0366).
 *
 * An Ed25519 key pair (RFC 8032) is derived from the master key with HKDF (RFC 5869). Its public
 * half is the *repair key*, which the cluster stores. A *proof* is a signature of the channel
 * binding of a TLS connection (RFC 9266), so it is worthless on any other connection.
 *
 * Any thread may call these functions. They fail only with SR_CRYPTO.
 */
#ifndef SR_STORAGE_ENCRYPTION_REPAIR_KEY_H
#define SR_STORAGE_ENCRYPTION_REPAIR_KEY_H

#include <stdbool.h>

#include "storage/encryption/curves.h"
#include "storage/encryption/master_key.h"

/* Computes the repair key of @master_key. */
int sr_repair_key_derive(const uint8_t master_key[SR_KEY_BYTES], uint8_t ret[SR_CURVE_KEY_BYTES],
                         struct sr_err *err);
/* Computes the proof of @master_key for the connection with @binding. */
int sr_repair_key_prove(const uint8_t master_key[SR_KEY_BYTES], struct sr_bytes binding,
                        uint8_t ret[SR_SIGNATURE_BYTES], struct sr_err *err);
/* Whether @proof is valid for @repair_key and @binding. Each may have any size. */
bool sr_repair_key_verify(struct sr_bytes repair_key, struct sr_bytes binding,
                          struct sr_bytes proof);

#endif
