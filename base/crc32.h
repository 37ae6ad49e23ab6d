/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes checksums with ISA-L. They detect corruption, not tampering. Thread-safe.
 */
#ifndef SR_BASE_CRC32_H
#define SR_BASE_CRC32_H

#include <stddef.h>
#include <stdint.h>

/* CRC-32 (IEEE 802.3, as in gzip), for small unencrypted files. */
uint32_t sr_crc32(const void *data, size_t size);
/* CRC-32C (RFC 3720), as used by etcd. @crc is the checksum of the preceding bytes, initially 0.
 * @size must be below 2 GiB. */
uint32_t sr_crc32c(uint32_t crc, const void *data, size_t size);

#endif
