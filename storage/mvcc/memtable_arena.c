/* SPDX-License-Identifier: Apache-2.0
 *
 * Blocks of memory, linked in a list; new pieces come from the newest block. The first block is
 * small, and the others are large enough for huge pages.
 *
 * Under load, one table is released while the next one grows. Its blocks are wiped anyway, so they
 * are kept for a moment: the kernel would clear them again, and a hypervisor a third time.
 */
#include "storage/mvcc/memtable_arena.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/secret.h"

/* A small table needs only a small block. Later blocks are a multiple of a huge page: with small
 * pages, almost every step through a large table would miss the processor's address cache. */
#define FIRST_BLOCK_BYTES ((size_t)256 * 1024)
#define HUGE_BYTES        ((size_t)2 * 1024 * 1024)

#define SPARES_MAX        16
#define SPARE_NS          UINT64_C(1500000000) /* tables that fill more slowly cost little */

struct spare {
    void *memory; /* HUGE_BYTES of zeros */
    uint64_t since_ns;
};

/* Of all stores in the process, oldest first. */
static struct spare spares[SPARES_MAX];
static size_t spare_count;
static pthread_mutex_t spares_mutex = PTHREAD_MUTEX_INITIALIZER;

struct sr_plain_block {
    struct sr_plain_block *next;
    size_t size; /* of the mapping */
    size_t used; /* set when the next block is begun, or at the end */
};

static char *map(size_t size)
{
    void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    /* As in sr_alloc: a node that gets no memory, though it is within its bounds, must stop. */
    sr_check(memory != MAP_FAILED);
    return memory;
}

static void *take_spare(void)
{
    pthread_mutex_lock(&spares_mutex);
    void *memory = spare_count > 0 ? spares[--spare_count].memory : NULL;
    pthread_mutex_unlock(&spares_mutex);
    return memory;
}

void sr_huge_release(void *memory, size_t size, size_t used)
{
    sr_secret_wipe(memory, used);
    pthread_mutex_lock(&spares_mutex);
    bool is_kept =
        size == HUGE_BYTES && (uintptr_t)memory % HUGE_BYTES == 0 && spare_count < SPARES_MAX;
    if (is_kept) {
        spares[spare_count++] = (struct spare){memory, sr_clock_monotonic_ns()};
    }
    pthread_mutex_unlock(&spares_mutex);
    if (!is_kept) {
        munmap(memory, size);
    }
}

void sr_huge_trim(void)
{
    struct spare old[SPARES_MAX];
    size_t count = 0;

    pthread_mutex_lock(&spares_mutex);
    while (count < spare_count && sr_clock_monotonic_ns() - spares[count].since_ns > SPARE_NS) {
        old[count] = spares[count];
        count++;
    }
    spare_count -= count;
    memmove(spares, spares + count, spare_count * sizeof(*spares));
    pthread_mutex_unlock(&spares_mutex);
    for (size_t i = 0; i < count; i++) {
        munmap(old[i].memory, HUGE_BYTES);
    }
}

void *sr_huge_map(size_t size)
{
    size_t mapped = size + HUGE_BYTES;
    char *memory = size == HUGE_BYTES ? take_spare() : NULL;
    size_t before;

    sr_check(size % HUGE_BYTES == 0);
    if (memory != NULL) {
        return memory;
    }
    memory = map(mapped);
    before = -(uintptr_t)memory % HUGE_BYTES;
    if (before > 0) {
        (void)munmap(memory, before);
    }
    if (before < HUGE_BYTES) {
        (void)munmap(memory + before + size, HUGE_BYTES - before);
    }
    (void)madvise(memory + before, size, MADV_HUGEPAGE); /* small pages do as well */
    return memory + before;
}

static struct sr_plain_block *block_new(size_t size, bool first)
{
    struct sr_plain_block *block;
    size_t unit = first ? FIRST_BLOCK_BYTES : HUGE_BYTES;

    size = (size + sizeof(*block) + unit - 1) / unit * unit;
    block = (struct sr_plain_block *)(first ? (void *)map(size) : sr_huge_map(size));
    /* This fails only on kernels that do not know the advice. The process makes no core dumps in
     * any case. */
    (void)madvise(block, size, MADV_DONTDUMP);
    block->size = size;
    return block;
}

void *sr_plain_alloc(struct sr_plain_arena *arena, size_t size)
{
    struct sr_plain_block *block = arena->blocks;
    void *piece;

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
    piece = (char *)block + arena->used;
    arena->used += size;
    return piece;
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
