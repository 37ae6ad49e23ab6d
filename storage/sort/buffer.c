/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps packed items in one allocation. Space stays free behind them for the two arrays of a merge
 * sort. qsort would allocate the second array outside the limit, and free it without wiping the
 * parts of keys in it.
 */
#include "storage/sort/buffer.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"

/* The memory grows on demand, so that a few items are cheap. The steps are large, because the old
 * and the new memory briefly exist together. */
#define GROWTH_FACTOR 8

static size_t arrays_offset(size_t packed_bytes)
{
    const size_t alignment = _Alignof(struct sr_sort_item);
    return (packed_bytes + alignment - 1) / alignment * alignment;
}

static void grow(struct sr_sort_buffer *buffer, size_t needed)
{
    size_t capacity = needed > buffer->bytes_max ? needed : buffer->bytes_max;
    while (capacity / GROWTH_FACTOR >= needed) {
        capacity /= GROWTH_FACTOR;
    }
    uint8_t *memory = sr_alloc(capacity);
    if (buffer->memory != NULL) {
        memcpy(memory, buffer->memory, buffer->packed_bytes);
        sr_secret_wipe(buffer->memory, buffer->capacity);
        sr_free(buffer->memory);
    }
    buffer->memory = memory;
    buffer->capacity = capacity;
}

bool sr_sort_buffer_add(struct sr_sort_buffer *buffer, struct sr_bytes key, struct sr_bytes value)
{
    sr_check(key.size <= UINT32_MAX && value.size <= UINT32_MAX);
    size_t packed_bytes = buffer->packed_bytes + SR_SORT_HEADER_BYTES + key.size + value.size;
    size_t needed =
        arrays_offset(packed_bytes) + 2 * (buffer->count + 1) * sizeof(struct sr_sort_item);
    if (needed > buffer->bytes_max && buffer->count > 0) {
        return false;
    }
    if (needed > buffer->capacity) {
        grow(buffer, needed);
    }
    uint8_t *packed = buffer->memory + buffer->packed_bytes;
    sr_put_u32(packed, (uint32_t)key.size);
    sr_put_u32(packed + 4, (uint32_t)value.size);
    if (key.size > 0) {
        memcpy(packed + SR_SORT_HEADER_BYTES, key.data, key.size);
    }
    if (value.size > 0) {
        memcpy(packed + SR_SORT_HEADER_BYTES + key.size, value.data, value.size);
    }
    buffer->packed_bytes = packed_bytes;
    buffer->count++;
    return true;
}

/* Sorts @items. @copy has the same @count items, and is overwritten. The two swap their roles at
 * each level, so that no merge has to copy its result back. */
static void merge_sort(struct sr_sort_item *items, struct sr_sort_item *copy, size_t count)
{
    if (count < 2) {
        return;
    }
    size_t half = count / 2;
    merge_sort(copy, items, half);
    merge_sort(copy + half, items + half, count - half);
    size_t left = 0;
    size_t right = half;
    while (left < half && right < count) {
        bool takes_right = sr_sort_is_before(&copy[right], &copy[left]);
        *items++ = copy[takes_right ? right : left];
        right += takes_right;
        left += !takes_right;
    }
    while (left < half) {
        *items++ = copy[left++];
    }
    while (right < count) {
        *items++ = copy[right++];
    }
}

const struct sr_sort_item *sr_sort_buffer_sort(struct sr_sort_buffer *buffer)
{
    sr_check(buffer->count > 0);
    struct sr_sort_item *items = (void *)(buffer->memory + arrays_offset(buffer->packed_bytes));
    struct sr_sort_item *copy = items + buffer->count;
    const uint8_t *packed = buffer->memory;
    for (size_t i = 0; i < buffer->count; i++) {
        items[i] = copy[i] = sr_sort_item_of(packed);
        packed += sr_sort_packed_bytes(packed);
    }
    merge_sort(items, copy, buffer->count);
    return items;
}

void sr_sort_buffer_clear(struct sr_sort_buffer *buffer)
{
    buffer->packed_bytes = 0;
    buffer->count = 0;
}

void sr_sort_buffer_close(struct sr_sort_buffer *buffer)
{
    sr_secret_wipe(buffer->memory, buffer->capacity);
    sr_free(buffer->memory);
    *buffer = (struct sr_sort_buffer){.bytes_max = buffer->bytes_max};
}
