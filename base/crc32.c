/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes checksums with ISA-L.
 */
#include "base/crc32.h"

#include <isa-l/crc.h>
#include <limits.h>

#include "base/buf.h"
#include "base/check.h"

uint32_t sr_crc32(const void *data, size_t size)
{
    return crc32_gzip_refl(0, data, size);
}

uint32_t sr_crc32c(uint32_t crc, const void *data, size_t size)
{
    sr_check(size <= INT_MAX);
    return ~crc32_iscsi(sr_unconst(data), (int)size, ~crc);
}
