/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the in-memory index from entries to frames. It keeps one small record per frame for as
 * long as the frame's segment exists.
 *
 * A *segment* is a file of the log, a *frame* is one write in it, and a *ref* is the record of a
 * frame. Frames are decrypted as a whole, so a position for each entry would gain nothing. The
 * index is not stored: open rebuilds it by replaying the frames.
 *
 * A truncation leaves the old frames on disk, so only the index shows which copy of an entry is
 * *live*. The refs cover the live entries in ascending order, without overlap. A segment can have
 * none. For the log's own index, the caller holds index_mutex, and returned pointers are valid only
 * until the next change.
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
    /* verify.c computes a segment's position from its number. */
    sr_check(index->count == 0 || number == index->segments[index->count - 1].number + 1);
    void *items = index->segments;
    grow(&items, &index->capacity, index->count, sizeof(*index->segments));
    index->segments = items;
    struct sr_raftlog_segment *segment = &index->segments[index->count++];
    memset(segment, 0, sizeof(*segment));
    segment->number = number;
    segment->size = size;
    /* A reader derives the segment's key from this, without reading the header again. */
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
    /* An index that never had a segment has a NULL array, which memmove must not get. */
    if (index->count > 0) {
        memmove(index->segments, index->segments + count, index->count * sizeof(*index->segments));
    }
}

static uint64_t ref_last(const struct sr_raftlog_ref *ref)
{
    return ref->first_index + ref->count - 1;
}

/* Removes the entries from @entry onward. They can span several segments, so this works backward
 * until an entry survives. Segments that become empty stay, because open requires consecutive
 * files, and must replay the truncations in them. */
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
                /* The frame stays, but only its first entries are live. */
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
    /* The truncation comes first, because the frame's entries replace those that it discards.
     * Entries are numbered from 1, so 0 means none. */
    if (frame->truncate_from != 0) {
        truncate_from(index, frame->truncate_from);
        index->last_index = frame->truncate_from - 1;
    }
    /* A frame that only truncates gets no ref, because lookups assume that each has an entry. */
    if (frame->count == 0) {
        return;
    }
    /* A corrupt file cannot trigger this, because the scan rejects a frame that leaves a gap before
     * it adds it. */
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
    /* An empty log starts at its next entry. That need not be 1, because the log may continue after
     * a snapshot, which is why last_index is kept apart from the refs. */
    return index->last_index + 1;
}

/* Open may skip an old segment, and summarize its entries from the headers. This replaces the
 * summary, with the same result as if the frames had been replayed in order. */
void sr_raftlog_index_fill(struct sr_raftlog_index *index, size_t position,
                           struct sr_raftlog_index *read)
{
    /* Open never skips the newest segment, because a summary comes from the successor's header. */
    sr_check(position + 1 < index->count && read->count == 1);
    struct sr_raftlog_segment *segment = &index->segments[position];
    /* These two are views of the same array, and own nothing. */
    struct sr_raftlog_index earlier = {.segments = index->segments, .count = position};
    struct sr_raftlog_index later = {.segments = segment + 1,
                                     .count = index->count - position - 1,
                                     .last_index = index->last_index};

    sr_check(segment->unread && segment->number == read->segments[0].number);
    /* The segment may have replaced entries of earlier ones, and later ones may have replaced its
     * own. */
    truncate_from(&earlier, sr_raftlog_index_first(read));
    truncate_from(read, sr_raftlog_index_first(&later));
    sr_free(segment->refs);
    *segment = read->segments[0];
    /* The refs have moved, so closing @read must not free them. */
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

/* The refs ascend, so only the newest segment that starts at or before @entry can hold it. The
 * segments are searched linearly, which also skips those without refs. */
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
            /* No later frame starts at or before the entry, so it is not in the log. */
            return NULL;
        }
        *ret_segment = segment;
        return ref;
    }
    return NULL;
}

/* Counts the oldest segments that can be deleted once the entries up to @entry are no longer
 * needed. A segment without refs has nothing to lose, and does not stop the count. */
size_t sr_raftlog_index_releasable(const struct sr_raftlog_index *index, uint64_t entry)
{
    size_t count = 0;
    /* The newest segment is being written, and records where the log continues. Only a prefix can
     * go, because open requires consecutive segments. */
    while (count + 1 < index->count) {
        const struct sr_raftlog_segment *segment = &index->segments[count];
        if (segment->ref_count > 0 && ref_last(&segment->refs[segment->ref_count - 1]) > entry) {
            break;
        }
        count++;
    }
    return count;
}
