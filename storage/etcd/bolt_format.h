/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the file format of bbolt, etcd's database (go.etcd.io/bbolt, internal/common). Integers
 * are little-endian, as on all machines that etcd supports.
 *
 *   page         id u64, flags u16, count u16, overflow u32 (continuation pages); then its
 *                elements, followed by their keys and values
 *   pages 0, 1   meta: magic, version, page size, flags u32; root page and sequence of the root
 *                bucket, freelist page, number of pages, transaction u64; 64-bit FNV-1a of all that
 *   branch       element: position, size of the key u32; page u64
 *   leaf         element: flags, position, size of the key, size of the value u32
 *
 * A position is relative to its element. The root bucket contains the other buckets, each with a
 * root page and a sequence (u64 each) as its value. If the root page is 0, the bucket's only page
 * follows inline.
 */
#ifndef SR_STORAGE_ETCD_BOLT_FORMAT_H
#define SR_STORAGE_ETCD_BOLT_FORMAT_H

#include <stddef.h>
#include <stdint.h>

#define BOLT_MAGIC          UINT32_C(0xED0CDAED)
#define BOLT_VERSION        2
#define BOLT_PAGE_BYTES     ((size_t)4096) /* when writing; any size is read */
#define BOLT_PAGE_BYTES_MAX ((size_t)65536)
#define BOLT_HEADER_BYTES   ((size_t)16)
#define BOLT_ELEMENT_BYTES  ((size_t)16) /* of both kinds */
#define BOLT_META_BYTES     ((size_t)64) /* with the checksum at its end */
#define BOLT_BUCKET_BYTES   ((size_t)16)
#define BOLT_LEAF_IS_BUCKET 1

enum bolt_page_flags {
    BOLT_PAGE_BRANCH = 1,
    BOLT_PAGE_LEAF = 2,
    BOLT_PAGE_META = 4,
    BOLT_PAGE_FREELIST = 16
};

/* The checksum of a meta page: 64-bit FNV-1a. It detects corruption, not tampering. */
static inline uint64_t bolt_checksum(const uint8_t *data, size_t size)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (size_t i = 0; i < size; i++) {
        hash = (hash ^ data[i]) * UINT64_C(0x100000001b3);
    }
    return hash;
}

#endif
