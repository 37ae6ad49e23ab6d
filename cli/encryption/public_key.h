/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the keys that their holders make themselves, so that a CA sees only their
 * public parts (decision 0221).
 */
#ifndef SR_CLI_ENCRYPTION_PUBLIC_KEY_H
#define SR_CLI_ENCRYPTION_PUBLIC_KEY_H

#include <openssl/evp.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "proto/identity.h"

#define BINDING_CHARS                                                                              \
    (SR_ACTOR_BYTES_MAX + sizeof(SR_BINDING_SEPARATOR) + (size_t)2 * SR_KEY_FINGERPRINT_BYTES)

SR_DEFINE_AUTO_PTR(EVP_PKEY_free, EVP_PKEY *);

/* Reads the key of the PEM public key or certificate at @path. The caller frees @ret. SR_INVALID.
 */
int public_key_read(const char *path, EVP_PKEY **ret, struct sr_err *err);
/* Writes the entry of cluster.public_keys that binds @name to that key. SR_INVALID. */
int public_key_binding(const char *name, const char *path, char ret[BINDING_CHARS],
                       struct sr_err *err);

#endif
