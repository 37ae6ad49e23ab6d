/* SPDX-License-Identifier: Apache-2.0
 *
 * HKDF-SHA-256 (RFC 5869) from OpenSSL. It derives the keys that are used from the keys that are
 * stored.
 */
#ifndef SR_STORAGE_ENCRYPTION_HKDF_H
#define SR_STORAGE_ENCRYPTION_HKDF_H

#include "base/buf.h"
#include "base/err.h"
#include "storage/encryption/keyring.h"

/* Derive 32 bytes from @key and @salt, which may be empty. @info names the purpose of the new key.
 * Any thread. SR_CRYPTO. */
int sr_hkdf(struct sr_bytes key, struct sr_bytes salt, struct sr_bytes info,
            uint8_t ret_key[SR_KEY_BYTES], struct sr_err *err);

#endif
