/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds and searches the sorted offsets that precede a stored list of index entries.
 */
#include "storage/mvcc/index/name_set.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/cleanup.h"

static struct sr_bytes name_at(struct sr_bytes list, size_t offset)
{
    sr_check(offset < list.size && list.data[offset] < list.size - offset);
    return (struct sr_bytes){list.data + offset + 1, list.data[offset]};
}

static int compare_names(const void *a, const void *b)
{
    return sr_bytes_compare(*(const struct sr_bytes *)a, *(const struct sr_bytes *)b);
}

struct sr_bytes sr_name_set_pack(struct sr_bytes list, struct sr_buf *out)
{
    SR_AUTO(sr_buf_close) struct sr_buf array = {0};
    for (size_t at = 0; at < list.size; at += 1 + (size_t)list.data[at]) {
        struct sr_bytes name = name_at(list, at);
        sr_buf_append(&array, &name, sizeof(name));
    }
    struct sr_bytes *names = (void *)array.data;
    size_t count = array.size / sizeof(*names);
    if (count == 0) {
        return list;
    }
    sr_check(count <= UINT16_MAX);
    qsort(names, count, sizeof(*names), compare_names);
    sr_buf_append_u16(out, (uint16_t)count);
    for (size_t i = 0; i < count; i++) {
        sr_buf_append_u32(out, (uint32_t)(names[i].data - 1 - list.data));
    }
    sr_buf_append(out, list.data, list.size);
    return sr_buf_bytes(out);
}

static size_t count_of(struct sr_bytes set)
{
    struct sr_reader reader = sr_reader_of(set.data, set.size);
    return set.size > 0 ? sr_read_u16(&reader) : 0;
}

struct sr_bytes sr_name_set_list(struct sr_bytes set)
{
    if (set.size == 0) {
        return set;
    }
    size_t start = SR_NAME_SET_COUNT_BYTES + count_of(set) * SR_NAME_SET_OFFSET_BYTES;
    sr_check(start < set.size);
    return (struct sr_bytes){set.data + start, set.size - start};
}

bool sr_name_set_has(struct sr_bytes set, struct sr_bytes name)
{
    struct sr_bytes list = sr_name_set_list(set);
    for (size_t low = 0, high = count_of(set); low < high;) {
        size_t middle = (low + high) / 2;
        size_t offset =
            sr_get_u32(set.data + SR_NAME_SET_COUNT_BYTES + middle * SR_NAME_SET_OFFSET_BYTES);
        int order = sr_bytes_compare(name, name_at(list, offset));
        if (order == 0) {
            return true;
        }
        low = order > 0 ? middle + 1 : low;
        high = order > 0 ? high : middle;
    }
    return false;
}
