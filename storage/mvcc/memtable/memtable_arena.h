/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the arena allocator of a memtable. The memory holds plaintext, so it is excluded from
 * core dumps and wiped when the arena is released.
 */
#ifndef SR_STORAGE_MVCC_MEMTABLE_MEMTABLE_ARENA_H
#define SR_STORAGE_MVCC_MEMTABLE_MEMTABLE_ARENA_H

#include <stddef.h>

struct sr_plain_block;

/* An arena of zeros is empty and ready to use. */
struct sr_plain_arena {
    struct sr_plain_block *blocks; /* the one being filled first */
    size_t used;                   /* of that one */
    size_t before;                 /* of the others */
};

/* @size bytes, zeroed, aligned to 8. Never NULL. */
void *sr_plain_alloc(struct sr_plain_arena *arena, size_t size);
static inline size_t sr_plain_bytes(const struct sr_plain_arena *arena)
{
    return arena->before + arena->used;
}
void sr_plain_close(struct sr_plain_arena *arena);

#endif
