/* SPDX-License-Identifier: Apache-2.0
 *
 * Allocates huge pages for large, randomly accessed tables, where small pages would cause a TLB
 * miss on almost every access. Thread-safe.
 */
#ifndef SR_BASE_HUGE_H
#define SR_BASE_HUGE_H

#include <stddef.h>

struct sr_buf;

#define SR_HUGE_BYTES ((size_t)2 * 1024 * 1024)

/* Maps @size zeroed bytes. @size must be less than SR_HUGE_BYTES or a multiple of it; a multiple
 * uses huge pages if available. Never returns NULL. Release with sr_huge_release or munmap. */
void *sr_huge_map(size_t size);
/* Wipes the first @used bytes of a mapping of @size bytes and releases it; the rest must be zero.
 * Up to 16 MiB are cached for sr_huge_map. */
void sr_huge_release(void *memory, size_t size, size_t used);
/* Unmaps cached pages that have not been reused recently. */
void sr_huge_trim(void);

/* Call this before appending @more bytes to @buf, if it may become very large. When the content
 * outgrows SR_HUGE_BYTES, @buf gets ample address space in huge pages, which saves the copies and
 * page faults of further growth. It remains an ordinary buffer. */
void sr_huge_grow(struct sr_buf *buf, size_t more);

#endif
