/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects sequential reads and issues read-ahead. Pages written by one transaction are nearly
 * contiguous, with a few pages of other tables in between, so a run tolerates small gaps and small
 * backward steps.
 */
#include "storage/mvcc/lmdb/read_ahead.h"

#include <sys/mman.h>

#define GAP_PAGES   32
#define RUN_MIN     4
#define CHUNK_PAGES 32 /* the kernel may truncate longer advice */
#define AHEAD_MAX   512
#define LINE_BYTES  64

void sr_prefetch_page(const uint8_t *page)
{
#pragma GCC unroll 64
    for (size_t at = 0; at < SR_PREFETCH_BYTES; at += LINE_BYTES) {
        __builtin_prefetch(page + at);
    }
}

bool sr_read_ahead_is_sequential(const struct sr_read_ahead *ahead)
{
    return ahead->run >= RUN_MIN;
}

/* Starts reading the @size bytes at @begin, unless they are cached: checking that takes a fraction
 * of the time that the advice does. */
static void request(uint8_t *begin, size_t size)
{
    unsigned char cached[CHUNK_PAGES] = {0};
    bool is_cached = size <= sizeof(cached) * 4096 && mincore(begin, size, cached) == 0;

    for (size_t i = 0; is_cached && i < sizeof(cached); i++) {
        is_cached = (cached[i] & 1) != 0;
    }
    if (!is_cached) {
        (void)madvise(begin, size, MADV_WILLNEED);
    }
}

void sr_read_ahead(struct sr_read_ahead *ahead, void *at, size_t page_bytes)
{
    uintptr_t page = (uintptr_t)at / page_bytes;
    uint8_t *begin = (uint8_t *)at - (uintptr_t)at % page_bytes;

    if (ahead->is_disabled) {
        return;
    }
    if (page + GAP_PAGES < ahead->page || page > ahead->page + GAP_PAGES) {
        *ahead = (struct sr_read_ahead){.page = page};
    }
    if (page <= ahead->page) {
        return;
    }
    ahead->page = page;
    if (++ahead->run < RUN_MIN) {
        return;
    }
    __builtin_prefetch(begin + page_bytes); /* address translation takes longest */
    sr_prefetch_page(begin);
    uintptr_t until = page + (4 * ahead->run < AHEAD_MAX ? 4 * ahead->run : AHEAD_MAX);
    for (ahead->requested = ahead->requested > page ? ahead->requested : page;
         ahead->requested < until; ahead->requested += CHUNK_PAGES) {
        request(begin + (ahead->requested - page) * page_bytes, CHUNK_PAGES * page_bytes);
    }
}
