/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a set of key ranges, such as a user's permissions, covers a requested range.
 *
 * Grants on [a, b) and [b, c) together permit a read of [a, c), although neither contains it. So
 * the ranges are first sorted by their beginnings, and those that overlap or touch are joined.
 * After that, a gap follows each range. A query is then covered only if a single range contains it,
 * and a binary search finds the only candidate.
 */
#include "storage/state/auth/key_ranges.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "proto/access_change.h"
#include "proto/key_pattern.h"

struct sr_key_range sr_key_range_of(struct sr_bytes key, struct sr_bytes range_end,
                                    uint8_t *successor)
{
    struct sr_key_range range = {.begin = key, .end = range_end};
    /* As in etcd, an empty end means a single key, and an end of one zero byte means no end. */
    if (range_end.size == 0 && successor == NULL) {
        /* The queries always test the first key of a range, so they need no real end, and no
         * memory. */
        range.end = key;
    } else if (range_end.size == 0 && successor != NULL) {
        /* The next possible key is this one followed by a zero byte. A member of a set needs this
         * real end, because ends are exclusive: ending at its own key, it would cover nothing. */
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

/* Whether @a ends before @b does. The end of an open range is a zero byte, which would compare as
 * the lowest key, so the flags are tested first. */
static bool ends_before(const struct sr_key_range *a, const struct sr_key_range *b)
{
    return !a->is_open && (b->is_open || sr_bytes_compare(a->end, b->end) < 0);
}

void sr_key_ranges_join(struct sr_key_ranges *ranges)
{
    size_t kept = 0;
    /* The code below always keeps the first range, and an empty set may have no list. */
    if (ranges->count == 0) {
        return;
    }
    qsort(ranges->list, ranges->count, sizeof(ranges->list[0]), compare_begins);
    for (size_t i = 1; i < ranges->count; i++) {
        const struct sr_key_range *next = &ranges->list[i];
        struct sr_key_range *last = &ranges->list[kept];
        /* The comparison is strict, so that a range that begins exactly at the end is joined
         * too. */
        if (!last->is_open && sr_bytes_compare(last->end, next->begin) < 0) {
            ranges->list[++kept] = *next;
        } else if (ends_before(last, next)) {
            /* Only a later end is taken, because a range that lies inside the last one would
             * shorten it. */
            last->end = next->end;
            last->is_open = next->is_open;
        }
    }
    ranges->count = kept + 1;
}

/* Returns how many of @ranges begin at or before @range. The last of them is the only one that can
 * have its first key, which is why an equal beginning counts. */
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
    /* Comparing the ends is not enough. A query for a single key ends at that key, and would pass
     * if the key were the excluded end of the candidate. A query that ends before it begins
     * likewise counts as its first key, and so still needs a permission. */
    return before > 0 && has_first(&ranges->list[before - 1], range) &&
           !ends_before(&ranges->list[before - 1], range);
}

/* A permission must cover all keys of a request, but a restriction applies as soon as it covers
 * one. This is the query for the second case. */
bool sr_key_ranges_overlap(const struct sr_key_ranges *ranges, const struct sr_key_range *range)
{
    size_t before = count_before(ranges, range);
    /* Either @range begins within the preceding range, or the following one begins within @range.
     * No other needs a test: earlier ones end before the preceding one, and @range cannot reach a
     * later one without passing the following one. */
    return (before > 0 && has_first(&ranges->list[before - 1], range)) ||
           (before < ranges->count && has_first(range, &ranges->list[before]));
}

struct sr_key_range sr_key_range_of_rule(const Strongroom__V1__Rule *rule, struct sr_buf *end)
{
    static const uint8_t first_key[] = {0};
    if (!sr_rule_has_pattern(rule) && rule->range_end.len > 0) {
        return sr_key_range_of(sr_bytes_from(rule->key), sr_bytes_from(rule->range_end), NULL);
    }
    if (!sr_rule_has_pattern(rule)) { /* a single key ends at its successor */
        sr_buf_append(end, rule->key.data, rule->key.len);
        sr_buf_append_u8(end, 0);
        return (struct sr_key_range){.begin = sr_bytes_from(rule->key), .end = sr_buf_bytes(end)};
    }
    struct sr_bytes prefix = sr_pattern_prefix(rule->pattern, true);
    sr_append_prefix_end(prefix, end);
    return sr_key_range_of(prefix.size > 0 ? prefix
                                           : (struct sr_bytes){first_key, sizeof(first_key)},
                           sr_buf_bytes(end), NULL);
}

bool sr_key_ranges_overlap_rule(const struct sr_key_ranges *ranges,
                                const Strongroom__V1__Rule *rule)
{
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    const struct sr_key_range range = sr_key_range_of_rule(rule, &end);
    return sr_key_ranges_overlap(ranges, &range);
}
