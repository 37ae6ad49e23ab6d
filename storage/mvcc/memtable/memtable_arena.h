/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the arena allocator of a memtable. The memory holds plaintext, so it is excluded from
 * core dumps and wiped when the arena is released.
 *
 * A memtable only grows, and is freed as a whole, so there is no way to free one allocation.
 * Allocations never move, so other threads can read them while one thread allocates. The functions
 * themselves take no lock, because a memtable has only one writer.
 */
#ifndef SR_STORAGE_MVCC_MEMTABLE_MEMTABLE_ARENA_H
#define SR_STORAGE_MVCC_MEMTABLE_MEMTABLE_ARENA_H

#include <stddef.h>

struct sr_plain_block;

/* An arena of zeros is empty and ready to use. */
struct sr_plain_arena {
    /* The mappings, newest first. Only the first is being filled. */
    struct sr_plain_block *blocks;
    size_t used;   /* bytes of the first block, including its header */
    size_t before; /* used bytes of the others, so that the total needs no walk */
};

/* Returns @size zeroed bytes, aligned to 8 and valid until sr_plain_close. The alignment suffices
 * for pointers and 64-bit atomics, and callers rely on the zeros for empty lists and buckets. @size
 * may exceed a block. Aborts if memory is exhausted, as sr_alloc does. The arena has no limit of
 * its own, because the store bounds the size of a memtable. */
void *sr_plain_alloc(struct sr_plain_arena *arena, size_t size);
/* Returns the bytes in use, without the unused ends of blocks. This counts toward the size at
 * which a memtable is flushed. */
static inline size_t sr_plain_bytes(const struct sr_plain_arena *arena)
{
    return arena->before + arena->used;
}
/* Wipes and frees all allocations. @arena is then empty, and can be used again. No other thread may
 * still read it, so a memtable calls this when its last reference is released. */
void sr_plain_close(struct sr_plain_arena *arena);

#endif
