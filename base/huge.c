/* SPDX-License-Identifier: Apache-2.0
 *
 * Maps huge pages and briefly caches released ones. Under load, one table is released while the
 * next grows. Its pages are already wiped, so reusing them saves the kernel and the hypervisor from
 * clearing them again.
 */
#include "base/huge.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/secret.h"

#define SPARES_MAX 8
#define SPARE_NS   UINT64_C(1500000000) /* slower turnover gains little from reuse */
/* Above glibc's largest threshold for a separate mapping, which free() unmaps at once. */
#define GROWN_BYTES ((size_t)64 * 1024 * 1024)

struct spare {
    void *memory; /* SR_HUGE_BYTES of zeros */
    uint64_t since_ns;
};

/* Oldest first. */
static struct spare spares[SPARES_MAX];
static size_t spare_count;
static pthread_mutex_t spares_mutex = PTHREAD_MUTEX_INITIALIZER;

static char *map(size_t size)
{
    void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    /* As in sr_alloc, an allocation failure within the node's limits is fatal. */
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
        size == SR_HUGE_BYTES && (uintptr_t)memory % SR_HUGE_BYTES == 0 && spare_count < SPARES_MAX;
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
        munmap(old[i].memory, SR_HUGE_BYTES);
    }
}

void *sr_huge_map(size_t size)
{
    size_t mapped = size + SR_HUGE_BYTES;
    char *memory = size == SR_HUGE_BYTES ? take_spare() : NULL;
    size_t before;

    if (memory != NULL || size < SR_HUGE_BYTES) {
        return memory != NULL ? memory : map(size);
    }
    sr_check(size % SR_HUGE_BYTES == 0);
    memory = map(mapped);
    before = -(uintptr_t)memory % SR_HUGE_BYTES;
    if (before > 0) {
        (void)munmap(memory, before);
    }
    if (before < SR_HUGE_BYTES) {
        (void)munmap(memory + before + size, SR_HUGE_BYTES - before);
    }
    (void)madvise(memory + before, size, MADV_HUGEPAGE); /* small pages also work */
    return memory + before;
}

void sr_huge_grow(struct sr_buf *buf, size_t more)
{
    if (buf->size + more > SR_HUGE_BYTES && buf->capacity < GROWN_BYTES &&
        sr_buf_try_reserve(buf, GROWN_BYTES - buf->size)) {
        /* The advice covers entire pages, so that the mapping stays in one piece for mremap. */
        size_t offset = (uintptr_t)buf->data % (size_t)sysconf(_SC_PAGESIZE);
        (void)madvise(buf->data - offset, offset + buf->capacity, MADV_HUGEPAGE);
    }
}
