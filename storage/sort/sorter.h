/* SPDX-License-Identifier: Apache-2.0
 *
 * Sorts more data than fits into memory. An *item* is a key and a value, both byte strings. Items
 * are returned in the order of sr_bytes_compare, by key and then by value. Equal items are kept.
 *
 *    new ──► add ... ──► finish ──► next ... ──► free
 *
 * Whenever the memory is full, its items are sorted and written to a temporary file, as one *run*.
 * Reading merges the runs, and returns their disk space as it proceeds. Items that fit into the
 * memory need no file.
 *
 * Items may be confidential. The files have no names, and each run is encrypted with a random key
 * that is never stored. So neither a crash nor sr_sorter_free leaves anything readable.
 *
 * All calls block. They fail with SR_NO_SPACE if the disk is full or below its reserve, and with
 * SR_IO if it fails or returns other data. After an error, the sorter can only be freed.
 */
#ifndef SR_STORAGE_SORT_SORTER_H
#define SR_STORAGE_SORT_SORTER_H

#include "base/buf.h"
#include "base/err.h"

struct sr_sorter_options {
    const char *dir; /* selects the file system for the runs; borrowed */
    uint64_t disk_reserve_bytes;
    /* For all inputs together, and later for the merge. It is exceeded only as far as each input
     * needs one item, and the merge two runs. The key of each run takes about 1 KiB more. */
    size_t memory_bytes;
    size_t inputs; /* how many threads may add items at the same time; 0: one */
    /* Optional. If there are too many runs for one merge, sr_sorter_finish combines some, and
     * regularly passes the bytes that it has written. It may sleep, or return false to cancel. */
    bool (*proceed)(void *arg, size_t bytes);
    void *arg;
};

struct sr_sorter;
struct sr_sorter *sr_sorter_new(const struct sr_sorter_options *options);
void sr_sorter_free(struct sr_sorter *sorter); /* wipes it; accepts NULL */
SR_DEFINE_AUTO_PTR(sr_sorter_free, struct sr_sorter *);

/* Adds a copy of an item. Calls with different values of @input, which is below options.inputs,
 * may run at the same time. All other functions need exclusive access. */
int sr_sorter_add(struct sr_sorter *sorter, size_t input, struct sr_bytes key,
                  struct sr_bytes value, struct sr_err *err);
/* Returns how many items have been added. */
uint64_t sr_sorter_count(const struct sr_sorter *sorter);
/* Ends the input. SR_CLOSED: options.proceed has returned false. */
int sr_sorter_finish(struct sr_sorter *sorter, struct sr_err *err);
/* Returns the next item, which is valid until the next call, and is not aligned. SR_NOT_FOUND,
 * without @err, for each call after the last item. */
int sr_sorter_next(struct sr_sorter *sorter, struct sr_bytes *ret_key, struct sr_bytes *ret_value,
                   struct sr_err *err);

#endif
