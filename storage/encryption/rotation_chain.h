/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs and verifies links of the key rotation chain (decision 0041). A removed member still has
 * the backup secret, so the cluster generates a new one. The old key signs the new public key, so a
 * restore that trusts only the old key can verify the new one. Thread-safe.
 */
#ifndef SR_STORAGE_ENCRYPTION_ROTATION_CHAIN_H
#define SR_STORAGE_ENCRYPTION_ROTATION_CHAIN_H

#include <stdbool.h>

#include "storage/encryption/archive_key.h"
#include "storage/encryption/curves.h"

/* Sign @next, the public key that follows the key of @seed. SR_CRYPTO. */
int sr_rotation_chain_sign(const uint8_t seed[SR_SIGNING_BYTES],
                           const uint8_t next[SR_SIGNING_BYTES],
                           uint8_t ret_signature[SR_SIGNATURE_BYTES], struct sr_err *err);

/* Whether @key has signed @next as the key that follows it. */
bool sr_rotation_chain_verify(const uint8_t key[SR_SIGNING_BYTES],
                              const uint8_t signature[SR_SIGNATURE_BYTES],
                              const uint8_t next[SR_SIGNING_BYTES]);

#endif
