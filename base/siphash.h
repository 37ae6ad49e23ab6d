/* SPDX-License-Identifier: Apache-2.0
 *
 * SipHash-2-4 (Aumasson, Bernstein 2012): a pseudorandom function for hash tables in memory, where
 * it prevents chosen collisions, and for request digests.
 */
#ifndef SR_BASE_SIPHASH_H
#define SR_BASE_SIPHASH_H

#include <stdint.h>

#include "base/buf.h"

#define SR_SIPHASH_KEY_BYTES 16

uint64_t sr_siphash(const uint8_t key[SR_SIPHASH_KEY_BYTES], struct sr_bytes input);

#endif
