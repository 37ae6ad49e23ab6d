/* SPDX-License-Identifier: Apache-2.0
 *
 * Merges sorted sequences of items, which are runs or arrays. Not thread-safe. The errors are those
 * of reading a run.
 */
#ifndef SR_STORAGE_SORT_MERGE_H
#define SR_STORAGE_SORT_MERGE_H

#include "storage/sort/item.h"
#include "storage/sort/run.h"

/* Either a finished run, or `count` borrowed items. */
struct sr_sort_source {
    struct sr_run *run;
    const struct sr_sort_item *items;
    size_t count;
};

struct sr_sort_merge;
struct sr_sort_merge *sr_sort_merge_new(size_t sources_max);
void sr_sort_merge_free(struct sr_sort_merge *merge); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_sort_merge_free, struct sr_sort_merge *);

/* Adds a source that is not empty, before the first item is read. @merge then owns its run, even
 * after an error. */
int sr_sort_merge_add(struct sr_sort_merge *merge, struct sr_sort_source source,
                      struct sr_err *err);
/* Returns the next item, which is valid until the next call, or NULL at the end. */
int sr_sort_merge_next(struct sr_sort_merge *merge, const uint8_t **ret_packed, struct sr_err *err);

#endif
