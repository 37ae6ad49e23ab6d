/* SPDX-License-Identifier: Apache-2.0
 *
 * Allocates from the newest block in a linked list. The first block is small, and the others are
 * large enough for huge pages.
 */
#include "storage/mvcc/memtable/memtable_arena.h"

#include <stdbool.h>
#include <sys/mman.h>

#include "base/huge.h"

/* A small table needs only a small block. Later blocks are a multiple of a huge page: with small
 * pages, almost every step through a large table would miss the TLB. */
#define FIRST_BLOCK_BYTES ((size_t)256 * 1024)

struct sr_plain_block {
    struct sr_plain_block *next;
    size_t size; /* of the mapping */
    size_t used; /* set when the next block is started, or at close */
};

static struct sr_plain_block *block_new(size_t size, bool first)
{
    struct sr_plain_block *block;
    size_t unit =
        first && size + sizeof(*block) < SR_HUGE_BYTES ? FIRST_BLOCK_BYTES : SR_HUGE_BYTES;

    size = (size + sizeof(*block) + unit - 1) / unit * unit;
    block = sr_huge_map(size);
    /* This fails only on kernels that do not know the advice. The process makes no core dumps in
     * any case. */
    (void)madvise(block, size, MADV_DONTDUMP);
    block->size = size;
    return block;
}

void *sr_plain_alloc(struct sr_plain_arena *arena, size_t size)
{
    struct sr_plain_block *block = arena->blocks;
    void *chunk;

    size = (size + 7) & ~(size_t)7;
    if (block == NULL || size > block->size - arena->used) {
        if (block != NULL) {
            block->used = arena->used;
            arena->before += arena->used;
        }
        block = block_new(size, block == NULL);
        block->next = arena->blocks;
        arena->blocks = block;
        arena->used = sizeof(*block);
    }
    chunk = (char *)block + arena->used;
    arena->used += size;
    return chunk;
}

void sr_plain_close(struct sr_plain_arena *arena)
{
    struct sr_plain_block *block = arena->blocks;

    if (block != NULL) {
        block->used = arena->used;
    }
    while (block != NULL) {
        struct sr_plain_block *next = block->next;
        sr_huge_release(block, block->size, block->used);
        block = next;
    }
    *arena = (struct sr_plain_arena){0};
}
