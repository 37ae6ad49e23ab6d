/* SPDX-License-Identifier: Apache-2.0
 *
 * Maps subject IDs to their newest rows with a linear-probing hash table. Once it is half full, a
 * larger table is built incrementally, because rehashing millions of rows at once would block all
 * writes for a second.
 */
#include <string.h>
#include <sys/mman.h>

#include "storage/erasure/subject_impl.h"

/* The bits of a slot that hold the row. The rest are a tag that avoids most row lookups. */
#define ROW_MASK (2 * SR_SUBJECTS_MAX - 1)
/* Rows rehashed per insertion. The larger index takes over when the old one is 4/7 full. */
#define REHASH_STEP_ROWS 8

_Static_assert((ROW_MASK & (ROW_MASK + 1)) == 0, "a mask");

size_t sr_subject_index_bytes(struct sr_subject_index index)
{
    return sizeof(*index.slots) << index.bits;
}

struct sr_subject_index sr_subject_index_new(unsigned bits)
{
    struct sr_subject_index index = {.bits = bits};
    index.slots = sr_huge_map(sr_subject_index_bytes(index));
    return index;
}

void sr_subject_index_free(struct sr_subject_index index)
{
    if (index.slots != NULL) {
        munmap(index.slots, sr_subject_index_bytes(index));
    }
}

static uint32_t tag_of(const uint8_t *id)
{
    return sr_get_u32(id + 8) & ~ROW_MASK;
}

static size_t home_of(const struct sr_subjects *table, struct sr_subject_index index,
                      const uint8_t *id)
{
    return sr_get_u64(id) * table->multiplier >> (64 - index.bits);
}

/* The first slot from @at on that is free, or has the tag of @id. */
static size_t probe(struct sr_subject_index index, size_t at, const uint8_t *id)
{
    size_t mask = ((size_t)1 << index.bits) - 1;
    while (index.slots[at & mask] != 0 && (index.slots[at & mask] & ~ROW_MASK) != tag_of(id)) {
        at++;
    }
    return at & mask;
}

static const struct sr_subject_row *row_in(const struct sr_subjects *table, uint32_t slot)
{
    return sr_subjects_row(table, (slot & ROW_MASK) - 1);
}

/* The slot of @id, or the free one where it belongs. */
static uint32_t *slot_of(const struct sr_subjects *table, struct sr_subject_index index,
                         const uint8_t *id)
{
    size_t at = probe(index, home_of(table, index, id), id);
    while (index.slots[at] != 0 &&
           memcmp(row_in(table, index.slots[at])->subject.id, id, SR_SUBJECT_ID_BYTES) != 0) {
        at = probe(index, at + 1, id);
    }
    return &index.slots[at];
}

uint32_t sr_subject_index_find(const struct sr_subjects *table, const uint8_t *id)
{
    return *slot_of(table, table->index, id) & ROW_MASK;
}

void sr_subject_index_set(const struct sr_subjects *table, struct sr_subject_index index,
                          uint32_t number)
{
    const uint8_t *id = sr_subjects_row(table, number)->subject.id;
    *slot_of(table, index, id) = tag_of(id) | (number + 1);
}

void sr_subject_index_prefetch(const struct sr_subjects *table, const uint8_t *id,
                               const uint8_t *earlier_id)
{
    struct sr_subject_index index = table->index;
    __builtin_prefetch(&index.slots[home_of(table, index, id)]);
    uint32_t slot = index.slots[probe(index, home_of(table, index, earlier_id), earlier_id)];
    if (slot != 0) {
        __builtin_prefetch(row_in(table, slot));
        __builtin_prefetch(&row_in(table, slot)->has_predecessor);
    }
}

/* The larger index gets the rows in their order, so a subject's newest one wins. */
void sr_subject_index_reserve(struct sr_subjects *table)
{
    if (table->point.rows >> (table->index.bits - 1) == 0) {
        return;
    }
    if (table->larger.slots == NULL) {
        table->larger = sr_subject_index_new(table->index.bits + 1);
        table->larger_rows = 0;
    }
    for (int i = 0; i < REHASH_STEP_ROWS && table->larger_rows < table->point.rows; i++) {
        sr_subject_index_set(table, table->larger, table->larger_rows++);
    }
    if (table->larger_rows == table->point.rows) {
        struct sr_subject_index old = table->index;
        pthread_rwlock_wrlock(&table->lock);
        table->index = table->larger;
        pthread_rwlock_unlock(&table->lock);
        table->larger = (struct sr_subject_index){0};
        sr_subject_index_free(old);
    }
}
