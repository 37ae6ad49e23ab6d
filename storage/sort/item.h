/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the form and the order of a sorter's items. In memory and in runs, an item is packed as
 * the size of its key u32, the size of its value u32, the key, and the value.
 */
#ifndef SR_STORAGE_SORT_ITEM_H
#define SR_STORAGE_SORT_ITEM_H

#include "base/buf.h"

#define SR_SORT_HEADER_BYTES 8

/* Refers to a packed item. It has a copy of the first 16 bytes of the key, padded with zeros. Those
 * decide most comparisons, which then need not wait for the item's memory. */
struct sr_sort_item {
    uint64_t prefix[2];
    const uint8_t *packed;
};

/* The size of a packed item. It reads only the header. */
static inline size_t sr_sort_packed_bytes(const uint8_t *packed)
{
    return (size_t)SR_SORT_HEADER_BYTES + sr_get_u32(packed) + sr_get_u32(packed + 4);
}

static inline struct sr_bytes sr_sort_key(const uint8_t *packed)
{
    return (struct sr_bytes){packed + SR_SORT_HEADER_BYTES, sr_get_u32(packed)};
}

static inline struct sr_bytes sr_sort_value(const uint8_t *packed)
{
    return (struct sr_bytes){packed + SR_SORT_HEADER_BYTES + sr_get_u32(packed),
                             sr_get_u32(packed + 4)};
}

static inline struct sr_sort_item sr_sort_item_of(const uint8_t *packed)
{
    struct sr_bytes key = sr_sort_key(packed);
    uint8_t padded[16] = {0};
    const uint8_t *start =
        key.size < sizeof(padded) ? memcpy(padded, key.data, key.size) : key.data;
    return (struct sr_sort_item){{sr_get_u64(start), sr_get_u64(start + 8)}, packed};
}

static inline bool sr_sort_is_before(const struct sr_sort_item *a, const struct sr_sort_item *b)
{
    if (a->prefix[0] != b->prefix[0]) {
        return a->prefix[0] < b->prefix[0];
    }
    if (a->prefix[1] != b->prefix[1]) {
        return a->prefix[1] < b->prefix[1];
    }
    int order = sr_bytes_compare(sr_sort_key(a->packed), sr_sort_key(b->packed));
    return order != 0 ? order < 0
                      : sr_bytes_compare(sr_sort_value(a->packed), sr_sort_value(b->packed)) < 0;
}

#endif
