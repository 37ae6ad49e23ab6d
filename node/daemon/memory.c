/* SPDX-License-Identifier: Apache-2.0
 *
 * Sets the memory budgets, and keeps malloc from holding much more than they allow.
 *
 * The budgets are shared by all threads, but glibc gives each thread its own arena, which keeps the
 * memory that the thread has freed. If one thread after another uses a whole budget, the process
 * grows to a multiple of it. So a thread watches the resident memory, and returns the free pages of
 * all arenas when that has grown. A single arena would need no such thread, but then all threads
 * would contend for its lock, also on a node that has memory to spare.
 */
#include "node/daemon/memory.h"

#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

#include "base/cgroup.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"
#include "proto/budgets.h"

#define SMALL_NODE_BYTES  (UINT64_C(1) << 30)
#define MAPPED_BYTES_MIN  (128 * 1024)
#define WATCH_INTERVAL_MS 100

static uint64_t limit_to(uint64_t bytes, uint64_t limit)
{
    return limit > 0 && (bytes == 0 || limit < bytes) ? limit : bytes;
}

/* Returns the resident bytes without those of mapped files, such as the database; 0: unknown. */
static uint64_t anonymous_bytes(void)
{
    char text[128];
    FILE *file = fopen("/proc/self/statm", "re");
    if (file == NULL) {
        return 0;
    }
    char *at = fgets(text, sizeof(text), file);
    (void)fclose(file);
    uint64_t pages[3] = {0}; /* all, resident, and resident ones of files (proc(5)) */
    for (size_t i = 0; at != NULL && i < 3; i++) {
        pages[i] = strtoull(at, &at, 10);
    }
    return pages[1] > pages[2] ? (pages[1] - pages[2]) * (uint64_t)sysconf(_SC_PAGESIZE) : 0;
}

/* A trim locks each arena for up to tens of milliseconds. So it needs some growth since the last
 * one, which is smaller near the limit. */
static void *watch_memory(void *arg)
{
    uint64_t lowest = anonymous_bytes(); /* since the last trim */
    (void)arg;
    while (sr_clock_sleep(WATCH_INTERVAL_MS, NULL)) {
        uint64_t bytes = anonymous_bytes();
        lowest = bytes < lowest ? bytes : lowest;
        uint64_t limit = sr_budgets_memory();
        if (bytes - lowest > limit / (bytes > limit / 2 ? 32 : 8)) {
            sr_memory_release();
            lowest = anonymous_bytes();
        }
    }
    return NULL;
}

void sr_memory_configure(uint64_t setting_bytes)
{
    uint64_t bytes = limit_to(uv_get_total_memory(), sr_cgroup_memory_limit(""));
    bytes = limit_to(bytes, setting_bytes);
    sr_budgets_set_memory(bytes);
    if (bytes > 0 && bytes < SMALL_NODE_BYTES) {
        /* By default glibc raises this threshold up to 32 MiB, and each thread's arena then keeps
         * freed buffers that no budget counts. */
        (void)mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES_MIN);
    }
    if (bytes > 0) {
        sr_thread_start_detached("sr-memory", watch_memory);
    }
    if (bytes > 0 && bytes < SR_MEMORY_BYTES_MIN) {
        sr_log(SR_LOG_WARN, "node", "too little memory",
               "memory_bytes=%" PRIu64 " hint=\"give the node at least 256 MiB\"", bytes);
    } else {
        sr_log(SR_LOG_INFO, "node", "memory budgets set", "memory_bytes=%" PRIu64, bytes);
    }
}

void sr_memory_release(void)
{
    (void)malloc_trim(0);
}
