/* SPDX-License-Identifier: Apache-2.0
 *
 * Size classes for plaintext, so that the size of a ciphertext reveals little about a value. The
 * classes are those of Padmé (Nikitin et al., "Reducing Metadata Leakage from Encrypted Files and
 * Communication with PURBs", PETS 2019, section 4), with a minimum. Above the minimum, padding adds
 * less than 12.5 %, and less than 6.3 % from 256 bytes on.
 */
#ifndef SR_STORAGE_ENCRYPTION_PADDING_H
#define SR_STORAGE_ENCRYPTION_PADDING_H

#include <stddef.h>

#define SR_PADDED_BYTES_MIN 128

/* The smallest class that holds @size bytes. */
static inline size_t sr_padded_size(size_t size)
{
    if (size <= SR_PADDED_BYTES_MIN) {
        return SR_PADDED_BYTES_MIN;
    }
    int exponent = 63 - __builtin_clzll(size);
    int exponent_bits = 32 - __builtin_clz((unsigned)exponent);
    size_t mask = ((size_t)1 << (exponent - exponent_bits)) - 1;
    return (size + mask) & ~mask;
}

#endif
