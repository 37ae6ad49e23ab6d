/* SPDX-License-Identifier: Apache-2.0
 *
 * Memory for large tables that are read at random. With small pages, almost every step would miss
 * the processor's cache of addresses. Any thread.
 */
#ifndef SR_BASE_HUGE_H
#define SR_BASE_HUGE_H

#include <stddef.h>

#define SR_HUGE_BYTES ((size_t)2 * 1024 * 1024)

/* Map @size bytes of zeros: less than SR_HUGE_BYTES, or a multiple. A multiple is on huge pages, if
 * the system has them. Never NULL. Release it with sr_huge_release or munmap. */
void *sr_huge_map(size_t size);
/* Wipe the first @used bytes of a mapping of @size; the rest must be zeros. Up to 16 MiB are kept
 * for sr_huge_map, and the system gets the others. */
void sr_huge_release(void *memory, size_t size, size_t used);
/* Give the system what has been kept in vain for a while. */
void sr_huge_trim(void);

#endif
