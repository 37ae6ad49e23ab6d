/* SPDX-License-Identifier: Apache-2.0
 *
 * Sets the memory budgets, and tunes malloc on a small node.
 */
#include "node/daemon/memory.h"

#include <inttypes.h>
#include <malloc.h>
#include <uv.h>

#include "base/cgroup.h"
#include "base/log.h"
#include "proto/budgets.h"

#define SMALL_NODE_BYTES (UINT64_C(1) << 30)
#define MAPPED_BYTES_MIN (128 * 1024)

static uint64_t limit_to(uint64_t bytes, uint64_t limit)
{
    return limit > 0 && (bytes == 0 || limit < bytes) ? limit : bytes;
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
