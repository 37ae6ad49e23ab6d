/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the in-memory index from entries to frames. It keeps one small record per frame for as
 * long as the frame's segment exists.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/raftlog/internal.h"

static void grow(void **items, size_t *capacity, size_t count, size_t item_bytes)
{
    if (count < *capacity) {
        return;
    }
    *capacity = *capacity == 0 ? 8 : *capacity * 2;
    *items = sr_realloc(*items, *capacity * item_bytes);
}

void sr_raftlog_index_close(struct sr_raftlog_index *index)
{
    sr_raftlog_index_drop_segments(index, index->count);
    sr_free(index->segments);
    memset(index, 0, sizeof(*index));
}

struct sr_raftlog_segment *sr_raftlog_index_add_segment(struct sr_raftlog_index *index,
                                                        uint64_t number, uint64_t size,
                                                        const uint8_t *preamble)
{
    void *items = index->segments;
    grow(&items, &index->capacity, index->count, sizeof(*index->segments));
    index->segments = items;
    struct sr_raftlog_segment *segment = &index->segments[index->count++];
    memset(segment, 0, sizeof(*segment));
    segment->number = number;
    segment->size = size;
    memcpy(segment->preamble, preamble, SR_RAFTLOG_PREAMBLE_BYTES);
    return segment;
}

void sr_raftlog_index_drop_segments(struct sr_raftlog_index *index, size_t count)
{
    sr_check(count <= index->count);
    for (size_t i = 0; i < count; i++) {
        sr_free(index->segments[i].refs);
    }
    index->count -= count;
    if (index->count > 0) {
        memmove(index->segments, index->segments + count, index->count * sizeof(*index->segments));
    }
}

static uint64_t ref_last(const struct sr_raftlog_ref *ref)
{
    return ref->first_index + ref->count - 1;
}

/* Removes the entries from @entry onward. */
static void truncate_from(struct sr_raftlog_index *index, uint64_t entry)
{
    for (size_t s = index->count; s-- > 0;) {
        struct sr_raftlog_segment *segment = &index->segments[s];
        while (segment->ref_count > 0) {
            struct sr_raftlog_ref *ref = &segment->refs[segment->ref_count - 1];
            if (ref_last(ref) < entry) {
                return;
            }
            if (ref->first_index < entry) {
                ref->count = (uint32_t)(entry - ref->first_index);
                return;
            }
            segment->ref_count--;
        }
    }
}

void sr_raftlog_index_add_frame(struct sr_raftlog_index *index,
                                const struct sr_raftlog_frame *frame, uint64_t offset)
{
    sr_check(index->count > 0);
    if (frame->truncate_from != 0) {
        truncate_from(index, frame->truncate_from);
        index->last_index = frame->truncate_from - 1;
    }
    if (frame->count == 0) {
        return;
    }
    sr_check(frame->first_index == index->last_index + 1);
    struct sr_raftlog_segment *segment = &index->segments[index->count - 1];
    void *items = segment->refs;
    grow(&items, &segment->ref_capacity, segment->ref_count, sizeof(*segment->refs));
    segment->refs = items;
    segment->refs[segment->ref_count++] = (struct sr_raftlog_ref){
        .first_index = frame->first_index, .offset = offset, .count = frame->count};
    index->last_index += frame->count;
}

uint64_t sr_raftlog_index_first(const struct sr_raftlog_index *index)
{
    for (size_t s = 0; s < index->count; s++) {
        if (index->segments[s].ref_count > 0) {
            return index->segments[s].refs[0].first_index;
        }
    }
    return index->last_index + 1;
}

void sr_raftlog_index_fill(struct sr_raftlog_index *index, size_t position,
                           struct sr_raftlog_index *read)
{
    sr_check(position + 1 < index->count && read->count == 1);
    struct sr_raftlog_segment *segment = &index->segments[position];
    struct sr_raftlog_index earlier = {.segments = index->segments, .count = position};
    struct sr_raftlog_index later = {.segments = segment + 1,
                                     .count = index->count - position - 1,
                                     .last_index = index->last_index};

    sr_check(segment->unread && segment->number == read->segments[0].number);
    truncate_from(&earlier, sr_raftlog_index_first(read));
    truncate_from(read, sr_raftlog_index_first(&later));
    sr_free(segment->refs);
    *segment = read->segments[0];
    read->count = 0;
}

/* Returns the last frame of @segment that starts at or before @entry, which must exist. */
static const struct sr_raftlog_ref *search(const struct sr_raftlog_segment *segment, uint64_t entry)
{
    size_t low = 0;
    size_t high = segment->ref_count;
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (segment->refs[middle].first_index <= entry) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return &segment->refs[low];
}

const struct sr_raftlog_ref *sr_raftlog_index_find(const struct sr_raftlog_index *index,
                                                   uint64_t entry,
                                                   const struct sr_raftlog_segment **ret_segment)
{
    for (size_t s = index->count; s-- > 0;) {
        const struct sr_raftlog_segment *segment = &index->segments[s];
        if (segment->ref_count == 0 || segment->refs[0].first_index > entry) {
            continue;
        }
        const struct sr_raftlog_ref *ref = search(segment, entry);
        if (ref_last(ref) < entry) {
            return NULL;
        }
        *ret_segment = segment;
        return ref;
    }
    return NULL;
}

size_t sr_raftlog_index_releasable(const struct sr_raftlog_index *index, uint64_t entry)
{
    size_t count = 0;
    while (count + 1 < index->count) {
        const struct sr_raftlog_segment *segment = &index->segments[count];
        if (segment->ref_count > 0 && ref_last(&segment->refs[segment->ref_count - 1]) > entry) {
            break;
        }
        count++;
    }
    return count;
}
