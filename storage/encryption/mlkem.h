/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides ML-KEM-768 (FIPS 203) from OpenSSL, as plain functions over bytes. Any thread may call
 * them. Each fails with SR_CRYPTO if the OpenSSL library in use lacks the algorithm.
 */
#ifndef SR_STORAGE_ENCRYPTION_MLKEM_H
#define SR_STORAGE_ENCRYPTION_MLKEM_H

#include <stdint.h>

#include "base/err.h"

#define SR_MLKEM_SEED_BYTES       64 /* d and z of FIPS 203, algorithm 16 */
#define SR_MLKEM_PUBLIC_BYTES     1184
#define SR_MLKEM_CIPHERTEXT_BYTES 1088
#define SR_MLKEM_SHARED_BYTES     32

/* Returns SR_OK if the algorithm is available. */
int sr_mlkem_check(struct sr_err *err);

int sr_mlkem_public(const uint8_t seed[SR_MLKEM_SEED_BYTES],
                    uint8_t ret_public[SR_MLKEM_PUBLIC_BYTES], struct sr_err *err);
/* The caller wipes @ret_shared. SR_KEY: @public_key is invalid (FIPS 203, section 7.2). */
int sr_mlkem_encapsulate(const uint8_t public_key[SR_MLKEM_PUBLIC_BYTES],
                         uint8_t ret_ciphertext[SR_MLKEM_CIPHERTEXT_BYTES],
                         uint8_t ret_shared[SR_MLKEM_SHARED_BYTES], struct sr_err *err);
/* The caller wipes @ret_shared. A corrupt @ciphertext yields another secret, and no error. */
int sr_mlkem_decapsulate(const uint8_t seed[SR_MLKEM_SEED_BYTES],
                         const uint8_t ciphertext[SR_MLKEM_CIPHERTEXT_BYTES],
                         uint8_t ret_shared[SR_MLKEM_SHARED_BYTES], struct sr_err *err);

#endif
