/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the link-time replacements in fakes.c and parse_cache.c. Not thread-safe.
 */
#ifndef SR_TESTS_SIMULATION_YEARS_FAKES_H
#define SR_TESTS_SIMULATION_YEARS_FAKES_H

#include <openssl/evp.h>
#include <stdbool.h>
#include <zstd.h>

#include "base/buf.h"
#include "base/err.h"
#include "proto/backup.pb-c.h"
#include "storage/backup/manifest.h"

/* Selects the real curves. Set it before anything is signed. */
extern bool fakes_use_real_curves;

/* Frees the cached objects. */
void fakes_close(void);
void parse_cache_close(void);

/* The linker's names: a call of f goes to __wrap_f, and one of __real_f to f. */
#define WRAP(type, name, arguments)                                                                \
    type __real_##name arguments;                                                                  \
    type __wrap_##name arguments

WRAP(int, sr_ed25519_public, (const uint8_t *seed, uint8_t *ret_public, struct sr_err *err));
WRAP(int, sr_ed25519_sign,
     (const uint8_t *seed, struct sr_bytes message, uint8_t *ret_signature, struct sr_err *err));
WRAP(int, sr_ed25519_verify,
     (const uint8_t *public_key, struct sr_bytes message, const uint8_t *signature,
      struct sr_err *err));
WRAP(int, sr_x25519_public, (const uint8_t *private_key, uint8_t *ret_public, struct sr_err *err));
WRAP(int, sr_x25519,
     (const uint8_t *private_key, const uint8_t *public_key, uint8_t *ret_shared,
      struct sr_err *err));
WRAP(int, sr_hkdf,
     (struct sr_bytes key, struct sr_bytes salt, struct sr_bytes info, uint8_t *ret_key,
      struct sr_err *err));
WRAP(int, sr_manifest_open,
     (struct sr_bytes file, const struct sr_manifest_expect *expect, struct sr_manifest **ret,
      struct sr_err *err));
WRAP(void, sr_manifest_free, (struct sr_manifest * manifest));
WRAP(void *, sr_huge_map, (size_t size));
WRAP(const EVP_MD *, EVP_sha256, (void));
WRAP(void *, sr_secret_alloc, (size_t size));
WRAP(void, sr_secret_free, (void *memory, size_t size));
WRAP(void, sr_secret_wipe, (void *memory, size_t size));
WRAP(ZSTD_CCtx *, ZSTD_createCCtx, (void));
WRAP(size_t, ZSTD_freeCCtx, (ZSTD_CCtx * context));
WRAP(ZSTD_DCtx *, ZSTD_createDCtx, (void));
WRAP(size_t, ZSTD_freeDCtx, (ZSTD_DCtx * context));

#endif
