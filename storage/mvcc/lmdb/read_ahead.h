/* SPDX-License-Identifier: Apache-2.0
 *
 * Advises the kernel which parts of LMDB's file to read ahead. Without advice, each uncached page
 * is a separate read that blocks a thread.
 *
 * The kernel's own read-ahead is turned off for this file, because it would make each random get
 * read many pages that it does not need. So each reader detects by itself when its accesses are
 * sequential. All of this is advice: it cannot fail, and no result depends on it. A tracker
 * belongs to one thread.
 */
#ifndef SR_STORAGE_MVCC_LMDB_READ_AHEAD_H
#define SR_STORAGE_MVCC_LMDB_READ_AHEAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The usual size of a page. If pages are larger, a prefetch merely covers part of one. */
#define SR_PREFETCH_BYTES 4096
/* Prefetches SR_PREFETCH_BYTES at @page into the CPU cache. They need not be mapped, because a
 * prefetch never faults. A search within the page then does not wait for memory at each step.
 * Unlike sr_read_ahead, this reads nothing from the disk. */
void sr_prefetch_page(const uint8_t *page);

/* Tracks one reader. The index and the log have separate trackers, because alternating between
 * their pages would end each run. Zero-initialize each. Pages are addresses divided by the page
 * size. The scrub sets is_disabled, because pages that were read ahead would look cached, and it
 * would not evict them. So does the flush when it reads the audit log, because the changed pages of
 * a write transaction are outside the map. */
struct sr_read_ahead {
    bool is_disabled;
    bool only_prefetches; /* into the CPU cache, because log_ahead.h requests the pages */
    uintptr_t page;       /* the furthest of the run; a distant access starts a new run */
    /* Earlier pages have been requested. Successive windows overlap, and would otherwise repeat the
     * system calls for them. */
    uintptr_t requested;
    uintptr_t first; /* the page at which the run has started */
    size_t run;      /* forward steps to nearby pages; the first few request nothing */
};

/* Records an access to @at in LMDB's map. If access is sequential, requests the following pages, in
 * a window that grows with the length of the run, so that a short range reads little in vain. Pages
 * that one transaction wrote are nearly contiguous, so those are likely to have the next rows. */
void sr_read_ahead(struct sr_read_ahead *ahead, void *at, size_t page_bytes);
/* Whether access is currently sequential. A reader can then try the next row before it searches. A
 * step is cheaper than a search, but for a random get it could read an unrelated page from the
 * disk. */
bool sr_read_ahead_is_sequential(const struct sr_read_ahead *ahead);

#endif
