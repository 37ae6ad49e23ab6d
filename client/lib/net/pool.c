/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps a free list for each multiple of 64 bytes. A header before each block has its size, because
 * nghttp2 does not pass that when it frees one.
 *
 * Blocks are wiped before they return to malloc, because tokens and passwords pass through nghttp2.
 * A pool belongs to one connection, and has no lock of its own.
 */
#include "client/lib/net/pool.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"

#define STEP_BYTES 64
#ifdef __SANITIZE_ADDRESS__
#define UNUSED_BYTES_MAX ((size_t)0) /* lets ASan detect use after free */
#else
#define UNUSED_BYTES_MAX ((size_t)2 << 20)
#endif

struct pool_block {
    _Alignas(16) struct pool_block *next;
    size_t size; /* of the memory that follows */
};

static void *pool_malloc(size_t size, void *arg)
{
    struct pool *pool = arg;
    size_t class = (size + STEP_BYTES - 1) / STEP_BYTES;
    struct pool_block *block = class < POOL_CLASSES ? pool->unused[class] : NULL;
    if (block != NULL) {
        sr_check(block->size == class * STEP_BYTES && pool->unused_bytes >= block->size);
        pool->unused[class] = block->next;
        pool->unused_bytes -= block->size;
        return block + 1;
    }
    block = sr_try_alloc(sizeof(*block) + class * STEP_BYTES);
    if (block == NULL) {
        return NULL;
    }
    block->size = class * STEP_BYTES;
    return block + 1;
}

static void free_block(struct pool_block *block)
{
    explicit_bzero(block + 1, block->size);
    sr_free(block);
}

static void pool_free(void *memory, void *arg)
{
    struct pool *pool = arg;
    if (memory == NULL) {
        return;
    }
    struct pool_block *block = (struct pool_block *)memory - 1;
    sr_check(block->size % STEP_BYTES == 0);
    size_t class = block->size / STEP_BYTES;
    if (class >= POOL_CLASSES || pool->unused_bytes + block->size > UNUSED_BYTES_MAX) {
        free_block(block);
        return;
    }
    block->next = pool->unused[class];
    pool->unused[class] = block;
    pool->unused_bytes += block->size;
}

static void *pool_calloc(size_t count, size_t size, void *arg)
{
    void *memory = __builtin_mul_overflow(count, size, &size) ? NULL : pool_malloc(size, arg);
    return memory == NULL ? NULL : memset(memory, 0, size);
}

static void *pool_realloc(void *memory, size_t size, void *arg)
{
    void *other = pool_malloc(size, arg);
    if (other != NULL && memory != NULL) {
        size_t before = ((struct pool_block *)memory - 1)->size;
        memcpy(other, memory, before < size ? before : size);
        pool_free(memory, arg);
    }
    return other;
}

nghttp2_mem pool_allocator(struct pool *pool)
{
    return (nghttp2_mem){pool, pool_malloc, pool_free, pool_calloc, pool_realloc};
}

void pool_close(struct pool *pool)
{
    for (size_t class = 0; class < POOL_CLASSES; class ++) {
        while (pool->unused[class] != NULL) {
            struct pool_block *block = pool->unused[class];
            pool->unused[class] = block->next;
            free_block(block);
        }
    }
    pool->unused_bytes = 0;
}
