/* SPDX-License-Identifier: Apache-2.0
 *
 * Checksums, by ISA-L. They find damage, not tampering. Any thread.
 */
#ifndef SR_BASE_CRC32_H
#define SR_BASE_CRC32_H

#include <stddef.h>
#include <stdint.h>

/* CRC-32 (IEEE 802.3, as in gzip), for small files in the clear. */
uint32_t sr_crc32(const void *data, size_t size);
/* CRC-32C (RFC 3720), as etcd has it. @crc is that of the bytes before, and 0 at first. @size is
 * below 2 GiB. */
uint32_t sr_crc32c(uint32_t crc, const void *data, size_t size);

#endif
