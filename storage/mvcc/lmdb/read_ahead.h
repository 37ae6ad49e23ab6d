/* SPDX-License-Identifier: Apache-2.0
 *
 * What the kernel reads of LMDB's file before somebody needs it. Without any advice, each page that
 * is not in the cache is a read of its own, and a thread waits for it.
 */
#ifndef SR_STORAGE_MVCC_LMDB_READ_AHEAD_H
#define SR_STORAGE_MVCC_LMDB_READ_AHEAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SR_PREFETCH_BYTES 4096
/* Begin to load so many bytes at @page into the processor's cache. They need not be mapped. */
void sr_prefetch_page(const uint8_t *page);

/* Follows one reader. It begins as zeros. Pages are addresses divided by their size. */
struct sr_read_ahead {
    bool is_disabled;    /* the reader looks after the cache itself */
    uintptr_t page;      /* the furthest of the run */
    uintptr_t requested; /* pages before this one were asked for */
    size_t run;          /* pages in a row that were close behind each other */
};

/* The reader has come to @at, in LMDB's map. If it goes through the file in order, ask for what
 * comes next: the more, the longer it has done so. */
void sr_read_ahead(struct sr_read_ahead *ahead, void *at, size_t page_bytes);
/* Whether it does go in order. */
bool sr_read_ahead_is_sequential(const struct sr_read_ahead *ahead);

/* A file of @file_bytes is mapped, with @map_bytes, around @inside: something in one of its pages.
 * While the file is small beside @memory_bytes, a missing page brings its neighbours along.
 * That fills a cold cache in seconds. In a larger file they would push out what is in use. */
void sr_read_around(void *inside, size_t page_bytes, size_t map_bytes, uint64_t file_bytes,
                    uint64_t memory_bytes);

#endif
