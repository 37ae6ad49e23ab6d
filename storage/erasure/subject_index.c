/* SPDX-License-Identifier: Apache-2.0
 *
 * Maps subject IDs to rows, in a hash table with linear probing. Once it is half full, a larger one
 * is built incrementally, because rehashing millions of rows at once would block all writes for a
 * second.
 *
 * `index` always has every row, and is the only one that lookups use. While it grows, `larger` has
 * exactly the rows below `larger_rows`, so an addition or a removal below that number changes both.
 * A slot has only a row's number and some bits of its ID. The index therefore has no key, and needs
 * no secret memory.
 */
#include <string.h>
#include <sys/mman.h>

#include "base/check.h"
#include "storage/encryption/aead.h"
#include "storage/erasure/subject_impl.h"

/* The bits of a slot that hold the row. The rest are a tag that avoids most row lookups. */
#define ROW_MASK (2 * SR_SUBJECTS_MAX - 1)
/* Rows rehashed per insertion. The larger index takes over when the old one is 4/7 full. */
#define REHASH_STEP_ROWS 8

_Static_assert((ROW_MASK & (ROW_MASK + 1)) == 0, "a mask");

static size_t index_bytes(struct sr_subject_index index)
{
    return sizeof(*index.slots) << index.bits;
}

static struct sr_subject_index index_new(unsigned bits)
{
    struct sr_subject_index index = {.bits = bits};
    index.slots = sr_huge_map(index_bytes(index));
    return index;
}

static void index_free(struct sr_subject_index index)
{
    if (index.slots != NULL) {
        munmap(index.slots, index_bytes(index));
    }
}

static uint32_t tag_of(const uint8_t *id)
{
    return sr_get_u32(id + 8) & ~ROW_MASK;
}

static size_t home_of(const struct sr_subjects *table, struct sr_subject_index index,
                      const uint8_t *id)
{
    /* IDs are hashes, but a client can try names until their leading bits collide. It does not know
     * the multiplier, and so cannot aim at one slot. */
    return sr_get_u64(id) * table->multiplier >> (64 - index.bits);
}

/* The first slot from @at on that is free, or has the tag of @id. */
static size_t probe(struct sr_subject_index index, size_t at, const uint8_t *id)
{
    size_t mask = ((size_t)1 << index.bits) - 1;
    /* This ends because the index is never full. */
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

static void set(const struct sr_subjects *table, struct sr_subject_index index, uint32_t number)
{
    const uint8_t *id = sr_subjects_row(table, number)->subject.id;
    *slot_of(table, index, id) = tag_of(id) | (number + 1);
}

/* Knuth, The Art of Computer Programming, section 6.4, algorithm R. */
static void unset(const struct sr_subjects *table, struct sr_subject_index index, uint32_t number)
{
    size_t mask = ((size_t)1 << index.bits) - 1;
    const uint8_t *id = sr_subjects_row(table, number)->subject.id;
    size_t hole = (size_t)(slot_of(table, index, id) - index.slots);
    sr_check(index.slots[hole] != 0);
    /* A free slot ends a search, so it would cut off the later entries of this run. Each of those
     * moves into the hole, unless that is before its home. */
    for (size_t at = (hole + 1) & mask; index.slots[at] != 0; at = (at + 1) & mask) {
        size_t home = home_of(table, index, row_in(table, index.slots[at])->subject.id);
        if (((at - home) & mask) >= ((at - hole) & mask)) {
            index.slots[hole] = index.slots[at];
            hole = at;
        }
    }
    index.slots[hole] = 0;
}

void sr_subject_index_open(struct sr_subjects *table)
{
    sr_random_bytes(&table->multiplier, sizeof(table->multiplier));
    /* An even multiplier would discard bits of the ID. */
    table->multiplier |= 1;
    table->index = index_new(4);
}

void sr_subject_index_close(struct sr_subjects *table)
{
    index_free(table->index);
    index_free(table->larger);
}

uint32_t sr_subject_index_find(const struct sr_subjects *table, const uint8_t *id)
{
    uint32_t slot = *slot_of(table, table->index, id);
    return slot == 0 ? SR_NO_ROW : (slot & ROW_MASK) - 1;
}

void sr_subject_index_reserve(struct sr_subjects *table)
{
    if (table->point.rows >> (table->index.bits - 1) == 0) {
        return;
    }
    if (table->larger.slots == NULL) {
        table->larger = index_new(table->index.bits + 1);
    }
    for (int i = 0; i < REHASH_STEP_ROWS && table->larger_rows < table->point.rows; i++) {
        set(table, table->larger, table->larger_rows++);
    }
    /* Removals can leave fewer rows than have been copied. */
    if (table->larger_rows >= table->point.rows) {
        index_free(table->index);
        table->index = SR_TAKE(table->larger);
        table->larger_rows = 0;
    }
}

void sr_subject_index_add(struct sr_subjects *table, uint32_t number)
{
    set(table, table->index, number);
    if (number < table->larger_rows) {
        set(table, table->larger, number);
    }
}

void sr_subject_index_remove(struct sr_subjects *table, uint32_t number)
{
    unset(table, table->index, number);
    if (number < table->larger_rows) {
        unset(table, table->larger, number);
    }
}
