/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects sequential reads and issues read-ahead. Pages written by one transaction are nearly
 * contiguous, with a few pages of other tables in between, so a run tolerates small gaps and small
 * backward steps.
 *
 * The kernel's own read-ahead is off for LMDB's map, because it slows random gets. Without this
 * file, a scan of uncached data would therefore wait for the disk at every page. Advice never
 * affects a result, so its errors are ignored, and the constants below only affect speed. Neither
 * advice nor a prefetch can fault, so both may reach beyond the end of the file.
 */
#include "storage/mvcc/lmdb/read_ahead.h"

#include <sys/mman.h>

#define GAP_PAGES         32  /* a larger step in either direction starts a new run */
#define RUN_MIN           4   /* forward steps before a run counts; a small get has fewer */
#define CHUNK_PAGES       32  /* the kernel may truncate longer advice */
#define AHEAD_MAX         512 /* pages; bounds what is read in vain when a run ends */
#define SPARSE_STEP_PAGES 4   /* a run is sparse if its steps are larger on average */
#define SPARSE_RUN_MIN    128 /* forward steps before a sparse run counts */
#define LINE_BYTES        64  /* of the CPU cache */

/* Requests all cache lines of a page at once, so that a search or scan within it does not wait for
 * memory at each row. */
void sr_prefetch_page(const uint8_t *page)
{
    /* 64 is SR_PREFETCH_BYTES / LINE_BYTES, so the compiler unrolls the entire loop. */
#pragma GCC unroll 64
    for (size_t at = 0; at < SR_PREFETCH_BYTES; at += LINE_BYTES) {
        __builtin_prefetch(page + at);
    }
}

/* During a run, a reader of records tries the next row first, which is cheaper than a search. */
bool sr_read_ahead_is_sequential(const struct sr_read_ahead *ahead)
{
    return ahead->run >= RUN_MIN;
}

/* Starts reading the @size bytes at @begin, unless they are cached: checking that takes a fraction
 * of the time that the advice does. */
static void request(uint8_t *begin, size_t size)
{
    unsigned char cached[CHUNK_PAGES] = {0};
    /* mincore writes a byte for each page of the kernel, which has at least 4096 bytes. A larger
     * range might overflow the array, and is requested without the check. */
    bool is_cached = size <= sizeof(cached) * 4096 && mincore(begin, size, cached) == 0;

    for (size_t i = 0; is_cached && i < sizeof(cached); i++) {
        is_cached = (cached[i] & 1) != 0;
    }
    if (!is_cached) {
        (void)madvise(begin, size, MADV_WILLNEED);
    }
}

/* In a large store, the records of one subject form such a run (log_ahead.h explains the gaps).
 * Reading the pages in between would multiply the bytes from the disk, and displace useful pages
 * from the cache. A long run is probably a scan of the table, which will need those pages too. */
static bool is_short_and_sparse(const struct sr_read_ahead *ahead)
{
    return ahead->run < SPARSE_RUN_MIN &&
           ahead->page - ahead->first > SPARSE_STEP_PAGES * ahead->run;
}

void sr_read_ahead(struct sr_read_ahead *ahead, void *at, size_t page_bytes)
{
    uintptr_t page = (uintptr_t)at / page_bytes;
    uint8_t *begin = (uint8_t *)at - (uintptr_t)at % page_bytes;

    /* The scrub evicts the pages that it has read from the disk. Pages that were read ahead would
     * look cached to it, and stay. The flush also disables this for the audit log, because the
     * changed pages of a write transaction are outside the map. */
    if (ahead->is_disabled) {
        return;
    }
    if (page + GAP_PAGES < ahead->page || page > ahead->page + GAP_PAGES) {
        /* This also clears `requested`, which would suppress all advice after a jump backward. */
        *ahead = (struct sr_read_ahead){.page = page, .first = page};
    }
    /* Further rows of one page, and small backward steps, neither extend nor end the run. */
    if (page <= ahead->page) {
        return;
    }
    ahead->page = page;
    if (++ahead->run < RUN_MIN) {
        return;
    }
    /* The two prefetches serve data that is already in memory, and the advice below serves data on
     * the disk. One line of the next page is enough to start its address translation, which takes
     * longest. */
    __builtin_prefetch(begin + page_bytes);
    sr_prefetch_page(begin);
    if (ahead->only_prefetches || is_short_and_sparse(ahead)) {
        return;
    }
    /* The window grows with the run, so a short range wastes little. `requested` keeps each chunk
     * from being requested again at every page. It starts no earlier than the current page, because
     * it is 0 in a new run, and a gap can pass it. */
    uintptr_t until = page + (4 * ahead->run < AHEAD_MAX ? 4 * ahead->run : AHEAD_MAX);
    for (ahead->requested = ahead->requested > page ? ahead->requested : page;
         ahead->requested < until; ahead->requested += CHUNK_PAGES) {
        request(begin + (ahead->requested - page) * page_bytes, CHUNK_PAGES * page_bytes);
    }
}
