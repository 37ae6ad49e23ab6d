/* SPDX-License-Identifier: Apache-2.0
 *
 * Represents a set of keys as ranges that neither overlap nor touch. Permissions are given for many
 * small ranges, which together may cover a large request. Joining them once makes each later check
 * a binary search.
 *
 * The caller fills a list, joins it, and then queries it. It owns the list and the bytes of all
 * keys. The functions keep no state, so any thread may call them.
 */
#ifndef SR_STORAGE_STATE_AUTH_KEY_RANGES_H
#define SR_STORAGE_STATE_AUTH_KEY_RANGES_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "proto/strongroom.pb-c.h"

/* Keys from @begin up to, and without, @end. */
struct sr_key_range {
    struct sr_bytes begin;
    struct sr_bytes end;
    /* No key is greater than all others, so no value of @end could express this. */
    bool is_open; /* there is no end */
};

/* A zeroed set is empty. */
struct sr_key_ranges {
    struct sr_key_range *list; /* sorted */
    size_t count;
};

/* Returns the range of the non-empty @key and @range_end, and borrows both. As in etcd, an empty
 * @range_end selects only @key, and one zero byte selects all keys from @key on. Ends are
 * exclusive, so a single key ends at that key followed by a zero byte. That is written to
 * @successor, which needs @key.size + 1 bytes, and must live as long as the range. A query always
 * counts its first key, so it may pass NULL, and needs no memory. In a set, such a range would be
 * empty. For an empty key, pass one zero byte, which is the lowest key of a record, and where a
 * grant on all keys begins. */
struct sr_key_range sr_key_range_of(struct sr_bytes key, struct sr_bytes range_end,
                                    uint8_t *successor);
/* Sorts the list in place, and joins the ranges that overlap or touch. The queries below give wrong
 * results without that, because they search for a single range: [a, b) and [b, c) would not cover
 * [a, c). The count can only shrink, so the list needs no spare space. */
void sr_key_ranges_join(struct sr_key_ranges *ranges);
/* Whether @ranges, joined before, have all keys of @range. A range that ends before it begins
 * counts as its first key. As an empty range, it would pass without any permission. */
bool sr_key_ranges_contain(const struct sr_key_ranges *ranges, const struct sr_key_range *range);
/* Whether they have any key of @range. A permission must contain a request, whereas a restriction
 * applies as soon as it overlaps it. */
bool sr_key_ranges_overlap(const struct sr_key_ranges *ranges, const struct sr_key_range *range);
/* Whether they may have a key of @rule, which need not be valid. A pattern counts as all keys that
 * begin like it, up to its first wildcard. */
bool sr_key_ranges_overlap_rule(const struct sr_key_ranges *ranges,
                                const Strongroom__V1__Rule *rule);
/* Returns that range of @rule. It borrows from @rule, and from the empty @end. */
struct sr_key_range sr_key_range_of_rule(const Strongroom__V1__Rule *rule, struct sr_buf *end);

#endif
