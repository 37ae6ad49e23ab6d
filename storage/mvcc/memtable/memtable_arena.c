/* SPDX-License-Identifier: Apache-2.0
 *
 * Allocates from the newest block in a linked list.
 *
 * The arena holds the plaintext keys and values of a memtable, which only grows and is freed as a
 * whole. Blocks are mapped directly, so that they can be excluded from core dumps. They never move,
 * because other threads read them without a lock. sr_huge_map returns zeros, also in a reused
 * block, and no byte is handed out twice, so allocations need no clearing.
 */
#include "storage/mvcc/memtable/memtable_arena.h"

#include <stdbool.h>
#include <sys/mman.h>

#include "base/huge.h"

/* A memtable has several arenas, and would take a huge page for each even if it is almost empty. So
 * the first block is small, unless the first allocation needs more. Later blocks are a multiple of
 * a huge page: with small pages, almost every step through a large table would miss the TLB. */
#define FIRST_BLOCK_BYTES ((size_t)256 * 1024)

struct sr_plain_block {
    struct sr_plain_block *next;
    size_t size; /* of the mapping */
    /* How much the release must wipe. The newest block's count is in the arena, and is copied here
     * when the next block is started, or at the close. */
    size_t used;
};

static struct sr_plain_block *block_new(size_t size, bool first)
{
    struct sr_plain_block *block;
    /* An allocation may be larger than a block. From the size of a huge page on, sr_huge_map
     * accepts only multiples of it. */
    size_t unit =
        first && size + sizeof(*block) < SR_HUGE_BYTES ? FIRST_BLOCK_BYTES : SR_HUGE_BYTES;

    size = (size + sizeof(*block) + unit - 1) / unit * unit;
    /* This aborts if memory is exhausted, so there is no error to handle. */
    block = sr_huge_map(size);
    /* A failure is ignored, because this is only a second defense: a node also disables core dumps
     * for its whole process. */
    (void)madvise(block, size, MADV_DONTDUMP);
    block->size = size;
    return block;
}

void *sr_plain_alloc(struct sr_plain_arena *arena, size_t size)
{
    struct sr_plain_block *block = arena->blocks;
    void *chunk;

    /* Keep the next allocation aligned for pointers and 64-bit atomics. */
    size = (size + 7) & ~(size_t)7;
    if (block == NULL || size > block->size - arena->used) {
        if (block != NULL) {
            block->used = arena->used;
            /* This total counts toward the size at which the memtable is flushed. The rest of the
             * old block stays unused, and is not counted. */
            arena->before += arena->used;
        }
        block = block_new(size, block == NULL);
        block->next = arena->blocks;
        arena->blocks = block;
        /* The block's own header is at its start. */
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
        /* The release wipes the used bytes, including this header, so the link is read first. The
         * rest is still zero, so a cached block can be reused as if it were new. */
        struct sr_plain_block *next = block->next;
        sr_huge_release(block, block->size, block->used);
        block = next;
    }
    *arena = (struct sr_plain_arena){0};
}
