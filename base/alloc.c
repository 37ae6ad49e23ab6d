/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the malloc wrappers and the arena. An arena is a list of blocks; an allocation that
 * does not fit in the newest block starts a new one.
 */
#include "base/alloc.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"

/* Up to this size, glibc's malloc (but not its calloc) uses a lock-free per-thread cache. An
 * arena's first block also stays within it. */
#define CACHED_BYTES_MAX  ((size_t)1024)
#define ARENA_BLOCK_BYTES ((size_t)8192)
#define ARENA_ALIGN       ((size_t)16)

struct sr_arena_block {
    struct sr_arena_block *next;
    size_t size; /* of data */
    size_t used;
    _Alignas(16) uint8_t data[];
};

static void *check_allocated(void *memory, size_t size)
{
    if (memory == NULL) {
        sr_log(SR_LOG_FATAL, "alloc", "out of memory", "bytes=%zu", size);
        abort();
    }
    return memory;
}

void *sr_alloc(size_t size)
{
    return check_allocated(malloc(size == 0 ? 1 : size), size);
}

void *sr_zalloc(size_t size)
{
    if (size > CACHED_BYTES_MAX) {
        return check_allocated(calloc(1, size), size);
    }
    void *memory = sr_alloc(size);
    explicit_bzero(memory, size); /* the compiler would turn memset back into calloc */
    return memory;
}

void *sr_calloc(size_t count, size_t size)
{
    size_t total = 0;
    sr_check(!__builtin_mul_overflow(count, size, &total));
    return sr_zalloc(total);
}

void *sr_realloc(void *memory, size_t size)
{
    return check_allocated(realloc(memory, size == 0 ? 1 : size), size);
}

void *sr_memdup(const void *memory, size_t size)
{
    void *copy = sr_alloc(size);
    if (size > 0) {
        memcpy(copy, memory, size);
    }
    return copy;
}

char *sr_strdup(const char *text)
{
    return sr_memdup(text, strlen(text) + 1);
}

void *sr_try_alloc(size_t size)
{
    return malloc(size == 0 ? 1 : size);
}

void *sr_try_zalloc(size_t size)
{
    return calloc(1, size == 0 ? 1 : size);
}

void *sr_try_realloc(void *memory, size_t size)
{
    return realloc(memory, size == 0 ? 1 : size);
}

void sr_free(void *memory)
{
    free(memory);
}

void sr_arena_init(struct sr_arena *arena, size_t limit_bytes)
{
    *arena = (struct sr_arena){.limit_bytes = limit_bytes};
}

static struct sr_arena_block *arena_grow(struct sr_arena *arena, size_t size)
{
    size_t default_size =
        arena->head == NULL ? CACHED_BYTES_MAX - sizeof(struct sr_arena_block) : ARENA_BLOCK_BYTES;
    size_t data_size = size > default_size ? size : default_size;
    struct sr_arena_block *block = sr_try_alloc(sizeof(*block) + data_size);
    if (block == NULL) {
        return NULL;
    }
    *block = (struct sr_arena_block){.next = arena->head, .size = data_size};
    arena->head = block;
    return block;
}

void *sr_arena_alloc(struct sr_arena *arena, size_t size)
{
    if (size > arena->limit_bytes || arena->used_bytes > arena->limit_bytes - size) {
        return NULL;
    }
    size_t rounded = (size + ARENA_ALIGN - 1) & ~(ARENA_ALIGN - 1);
    struct sr_arena_block *block = arena->head;
    if (block == NULL || block->size - block->used < rounded) {
        block = arena_grow(arena, rounded);
        if (block == NULL) {
            return NULL;
        }
    }
    sr_check(rounded <= block->size - block->used);
    void *memory = block->data + block->used;
    block->used += rounded;
    arena->used_bytes += rounded;
    return memory;
}

void sr_arena_reset(struct sr_arena *arena)
{
    struct sr_arena_block *keep = NULL;
    struct sr_arena_block *block = arena->head;
    while (block != NULL) {
        struct sr_arena_block *next = block->next;
        if (keep == NULL && block->size <= ARENA_BLOCK_BYTES) {
            keep = block;
        } else {
            sr_free(block);
        }
        block = next;
    }
    if (keep != NULL) {
        keep->next = NULL;
        keep->used = 0;
    }
    arena->head = keep;
    arena->used_bytes = 0;
}

void sr_arena_close(struct sr_arena *arena)
{
    while (arena->head != NULL) {
        struct sr_arena_block *next = arena->head->next;
        sr_free(arena->head);
        arena->head = next;
    }
    arena->used_bytes = 0;
}
