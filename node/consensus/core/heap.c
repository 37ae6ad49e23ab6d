/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes libraft use base/alloc, which never fails, because libraft has double frees on its
 * out-of-memory paths. It also lets libraft take ownership of a struct sr_buf's memory, which the
 * core would otherwise have to copy first.
 *
 * base/alloc aborts the process when memory runs out, so those paths are never taken. Memory
 * crosses the boundary in both directions: libraft frees the entries that the core allocates, and
 * the core frees the configurations that libraft encodes. sr_core_heap_init must therefore run
 * before libraft's first allocation. The adapters ignore @data, because the allocator has no
 * context.
 */
#include <pthread.h>

#include "base/alloc.h"
#include "node/consensus/core/internal.h"

static void *heap_malloc(void *data, size_t size)
{
    (void)data;
    return sr_alloc(size);
}

static void heap_free(void *data, void *memory)
{
    (void)data;
    sr_free(memory);
}

static void *heap_calloc(void *data, size_t count, size_t size)
{
    (void)data;
    return sr_calloc(count, size);
}

static void *heap_realloc(void *data, void *memory, size_t size)
{
    (void)data;
    return sr_realloc(memory, size);
}

static void *heap_aligned_alloc(void *data, size_t alignment, size_t size)
{
    (void)data;
    /* sr_alloc guarantees no more. Only raft_uv, libraft's own disk backend, needs more, and we do
     * not use it. */
    sr_check(alignment <= _Alignof(max_align_t));
    return sr_alloc(size);
}

static void heap_aligned_free(void *data, size_t alignment, void *memory)
{
    (void)data;
    (void)alignment;
    sr_free(memory);
}

static void heap_set(void)
{
    /* libraft keeps the pointer, so the table must be static. */
    static struct raft_heap heap = {
        .malloc = heap_malloc,
        .free = heap_free,
        .calloc = heap_calloc,
        .realloc = heap_realloc,
        .aligned_alloc = heap_aligned_alloc,
        .aligned_free = heap_aligned_free,
    };
    raft_heap_set(&heap);
}

void sr_core_heap_init(void)
{
    /* The heap is global to the process. A second core, or another thread that encodes a
     * configuration, must not write it while it is in use. */
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    sr_check(pthread_once(&once, heap_set) == 0);
}
