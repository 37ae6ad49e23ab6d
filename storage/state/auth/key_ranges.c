/* SPDX-License-Identifier: Apache-2.0
 *
 * Sorts ranges by their beginnings, and joins those that overlap or touch. After that, a range is
 * covered only if a single one contains it.
 */
#include "storage/state/auth/key_ranges.h"

#include <stdlib.h>
#include <string.h>

struct sr_key_range sr_key_range_of(struct sr_bytes key, struct sr_bytes range_end,
                                    uint8_t *successor)
{
    struct sr_key_range range = {.begin = key, .end = range_end};
    if (range_end.size == 0 && successor == NULL) {
        range.end = key;
    } else if (range_end.size == 0) {
        memcpy(successor, key.data, key.size);
        successor[key.size] = 0;
        range.end = (struct sr_bytes){successor, key.size + 1};
    } else if (range_end.size == 1 && range_end.data[0] == 0) {
        range.is_open = true;
    }
    return range;
}

static int compare_begins(const void *a, const void *b)
{
    return sr_bytes_compare(((const struct sr_key_range *)a)->begin,
                            ((const struct sr_key_range *)b)->begin);
}

/* Whether @a ends before @b does. */
static bool ends_before(const struct sr_key_range *a, const struct sr_key_range *b)
{
    return !a->is_open && (b->is_open || sr_bytes_compare(a->end, b->end) < 0);
}

void sr_key_ranges_join(struct sr_key_ranges *ranges)
{
    size_t kept = 0;
    if (ranges->count == 0) {
        return;
    }
    qsort(ranges->list, ranges->count, sizeof(ranges->list[0]), compare_begins);
    for (size_t i = 1; i < ranges->count; i++) {
        const struct sr_key_range *next = &ranges->list[i];
        struct sr_key_range *last = &ranges->list[kept];
        if (!last->is_open && sr_bytes_compare(last->end, next->begin) < 0) {
            ranges->list[++kept] = *next;
        } else if (ends_before(last, next)) {
            last->end = next->end;
            last->is_open = next->is_open;
        }
    }
    ranges->count = kept + 1;
}

/* Returns how many of @ranges begin at or before @range. */
static size_t count_before(const struct sr_key_ranges *ranges, const struct sr_key_range *range)
{
    size_t from = 0;
    size_t until = ranges->count;
    while (from < until) {
        size_t middle = from + (until - from) / 2;
        if (sr_bytes_compare(ranges->list[middle].begin, range->begin) <= 0) {
            from = middle + 1;
        } else {
            until = middle;
        }
    }
    return from;
}

/* Whether @outer, which does not begin after @range, has its first key. */
static bool has_first(const struct sr_key_range *outer, const struct sr_key_range *range)
{
    return outer->is_open || sr_bytes_compare(range->begin, outer->end) < 0;
}

bool sr_key_ranges_contain(const struct sr_key_ranges *ranges, const struct sr_key_range *range)
{
    size_t before = count_before(ranges, range);
    return before > 0 && has_first(&ranges->list[before - 1], range) &&
           !ends_before(&ranges->list[before - 1], range);
}

bool sr_key_ranges_overlap(const struct sr_key_ranges *ranges, const struct sr_key_range *range)
{
    size_t before = count_before(ranges, range);
    return (before > 0 && has_first(&ranges->list[before - 1], range)) ||
           (before < ranges->count && has_first(range, &ranges->list[before]));
}
