/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects items in a limited amount of memory, and sorts them there. Not thread-safe.
 */
#ifndef SR_STORAGE_SORT_BUFFER_H
#define SR_STORAGE_SORT_BUFFER_H

#include "storage/sort/item.h"

/* Set bytes_max, and zero the rest. */
struct sr_sort_buffer {
    size_t bytes_max; /* for the items, and for sorting them */
    uint8_t *memory;
    size_t capacity;
    size_t packed_bytes; /* of the items, which are at the start of the memory */
    size_t count;
};

/* Adds a copy of an item, or returns false if @buffer is full. An empty one takes any item. */
bool sr_sort_buffer_add(struct sr_sort_buffer *buffer, struct sr_bytes key, struct sr_bytes value);
/* Returns all items in order. There must be some. The array is valid until @buffer changes. */
const struct sr_sort_item *sr_sort_buffer_sort(struct sr_sort_buffer *buffer);
/* Removes the items, and keeps the memory. */
void sr_sort_buffer_clear(struct sr_sort_buffer *buffer);
/* Wipes and frees the memory. It may be repeated. */
void sr_sort_buffer_close(struct sr_sort_buffer *buffer);

#endif
