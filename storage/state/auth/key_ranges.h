/* SPDX-License-Identifier: Apache-2.0
 *
 * Sets of keys as ranges that neither overlap nor touch. Permissions are given for many small
 * ranges, and together they may cover a large one.
 */
#ifndef SR_STORAGE_STATE_AUTH_KEY_RANGES_H
#define SR_STORAGE_STATE_AUTH_KEY_RANGES_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"

/* Keys from @begin up to, and without, @end. */
struct sr_key_range {
    struct sr_bytes begin;
    struct sr_bytes end;
    bool is_open; /* there is no end */
};

/* A zeroed set is empty. */
struct sr_key_ranges {
    struct sr_key_range *list; /* sorted */
    size_t count;
};

/* Returns the range of the non-empty @key and @range_end, as in etcd (struct sr_interval). The end
 * of a single key is written to @successor, which needs @key.size + 1 bytes. @successor may be NULL
 * for a range that is used only as a query. */
struct sr_key_range sr_key_range_of(struct sr_bytes key, struct sr_bytes range_end,
                                    uint8_t *successor);
/* Sort the ranges of a list and join those that overlap or touch. */
void sr_key_ranges_join(struct sr_key_ranges *ranges);
/* Whether @ranges, joined before, have all keys of @range. A range that ends before it begins
 * counts as its first key. */
bool sr_key_ranges_contain(const struct sr_key_ranges *ranges, const struct sr_key_range *range);
/* Whether they have any key of @range. */
bool sr_key_ranges_overlap(const struct sr_key_ranges *ranges, const struct sr_key_range *range);

#endif
