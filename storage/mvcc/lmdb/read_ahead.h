/* SPDX-License-Identifier: Apache-2.0
 *
 * Advises the kernel which parts of LMDB's file to read ahead. Without advice, each uncached page
 * is a separate read that blocks a thread.
 */
#ifndef SR_STORAGE_MVCC_LMDB_READ_AHEAD_H
#define SR_STORAGE_MVCC_LMDB_READ_AHEAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SR_PREFETCH_BYTES 4096
/* Prefetches SR_PREFETCH_BYTES at @page into the CPU cache. They need not be mapped. */
void sr_prefetch_page(const uint8_t *page);

/* Tracks one reader. Zero-initialize it. Pages are addresses divided by the page size. */
struct sr_read_ahead {
    bool is_disabled;    /* the reader manages the cache itself */
    uintptr_t page;      /* the furthest of the run */
    uintptr_t requested; /* earlier pages have been requested */
    size_t run;          /* consecutive nearby pages */
};

/* Records an access to @at in LMDB's map. If access is sequential, requests the following pages, in
 * a window that grows with the length of the run. */
void sr_read_ahead(struct sr_read_ahead *ahead, void *at, size_t page_bytes);
/* Whether access is currently sequential. */
bool sr_read_ahead_is_sequential(const struct sr_read_ahead *ahead);

#endif
