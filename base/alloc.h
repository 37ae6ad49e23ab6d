/* SPDX-License-Identifier: Apache-2.0
 *
 * Allocates memory. There are two families of functions:
 *
 * - sr_alloc and its variants are for sizes that the code chooses or that proto/limits.h bounds
 *   tightly. They never return NULL: on failure the process logs a fatal error and aborts instead
 *   of running with partial state (P7). libraft also uses them, because its out-of-memory paths
 *   free memory twice.
 * - The sr_try_* functions are for sizes that come from external input. They return NULL on
 *   failure, and the caller responds with an error.
 *
 * Release all memory with sr_free. All functions are thread-safe.
 */
#ifndef SR_BASE_ALLOC_H
#define SR_BASE_ALLOC_H

#include <stddef.h>

#include "base/cleanup.h"

void *sr_alloc(size_t size) __attribute__((malloc, returns_nonnull));
void *sr_zalloc(size_t size) __attribute__((malloc, returns_nonnull)); /* zero filled */
void *sr_calloc(size_t count, size_t size) __attribute__((malloc, returns_nonnull));
void *sr_realloc(void *memory, size_t size) __attribute__((returns_nonnull));
void *sr_memdup(const void *memory, size_t size) __attribute__((malloc, returns_nonnull));
char *sr_strdup(const char *text) __attribute__((malloc, returns_nonnull));

void *sr_try_alloc(size_t size) __attribute__((malloc));
void *sr_try_zalloc(size_t size) __attribute__((malloc)); /* zero filled */
void *sr_try_realloc(void *memory, size_t size);

void sr_free(void *memory);
/* For SR_AUTO_PTR(sr_free), on a pointer of any type. */
static inline void sr_free_auto(const void *variable)
{
    void *memory;
    __builtin_memcpy(&memory, variable, sizeof(memory));
    sr_free(memory);
}

/* A bump allocator for small objects that live as long as one request and are freed together. */
struct sr_arena {
    struct sr_arena_block *head;
    size_t used_bytes;  /* allocated since the last reset */
    size_t limit_bytes; /* beyond this sr_arena_alloc returns NULL */
};

void sr_arena_init(struct sr_arena *arena, size_t limit_bytes);
/* Returns 16-byte aligned memory, or NULL if the limit is reached or memory is exhausted. */
void *sr_arena_alloc(struct sr_arena *arena, size_t size);
/* Releases all allocations, but keeps one block for reuse. */
void sr_arena_reset(struct sr_arena *arena);
void sr_arena_close(struct sr_arena *arena);

#endif
