/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines each budget's share of the memory. docs/operations/sizing.md lists the results.
 */
#include "proto/budgets.h"

#include <stdatomic.h>

#include "proto/limits.h"

/* Below 4 GiB, because the kernel of a 4 GiB machine reserves some of it. */
#define FULL_BUDGET_MEMORY_BYTES (UINT64_C(3) << 30)

static const struct {
    size_t limit;
    uint64_t divisor; /* of the memory; for a count, times the bytes of one item */
} shares[SR_BUDGET_COUNT] = {
    /* Each loop keeps memory that no other budget counts, such as the free parts of its arena.
     * Under the same load, a node with 256 MiB took 208 MiB with one loop, and 269 MiB with eight.
     */
    [SR_BUDGET_CLIENT_LOOPS] = {SR_CLIENT_LOOPS_MAX, SR_MEMORY_BYTES_MIN},
    [SR_BUDGET_CONNECTIONS] = {SR_CONNECTIONS_MAX, UINT64_C(4) * 100 * 1024},
    [SR_BUDGET_CALLS] = {SR_CALL_BYTES_MAX, 8},
    [SR_BUDGET_BODIES] = {SR_BODY_BYTES_MAX, 16},
    [SR_BUDGET_CONNECTION_BODIES] = {(size_t)SR_CONNECTION_BODY_BYTES_MAX, 128},
    [SR_BUDGET_SERVED] = {SR_BODY_BYTES_SERVED_MAX, 32}, /* must stay below the proposals */
    [SR_BUDGET_RESPONSES] = {SR_RESPONSE_BYTES_TOTAL_MAX, 4},
    [SR_BUDGET_WATCHERS] = {SR_WATCHERS_MAX, UINT64_C(16) * 256},
    [SR_BUDGET_WATCHED_KEYS] = {SR_WATCHED_KEYS_BYTES_MAX, 32},
    [SR_BUDGET_SUBJECTS] = {SR_SUBJECTS_MAX, UINT64_C(4) * 96},
    [SR_BUDGET_HIDDEN] = {SR_HIDDEN_BYTES_MAX, 16},
    [SR_BUDGET_REQUEST_IDS] = {SR_DEDUP_TIMED_ENTRIES_MAX, UINT64_C(8) * 32},
    [SR_BUDGET_LEASES] = {SR_LEASES_MAX, UINT64_C(16) * 128},
    [SR_BUDGET_PROPOSALS] = {(size_t)SR_PROPOSAL_BYTES_WAITING_MAX, 16},
    [SR_BUDGET_APPLY] = {(size_t)SR_APPLY_BYTES_MAX, 32},
    [SR_BUDGET_PEER_WRITES] = {(size_t)SR_PEER_WRITE_BYTES_MAX, 16},
    [SR_BUDGET_MEMTABLE] = {(size_t)SR_MEMTABLE_BYTES_MAX, 32},
    [SR_BUDGET_INDEX_BUFFER] = {SR_INDEX_BUFFER_ENTRIES_MAX, UINT64_C(16) * 300},
};

static _Atomic uint64_t memory;

void sr_budgets_set_memory(uint64_t memory_bytes)
{
    atomic_store(&memory, memory_bytes);
}

uint64_t sr_budgets_memory(void)
{
    return atomic_load(&memory);
}

size_t sr_budget_cap(enum sr_budget budget, size_t configured)
{
    uint64_t bytes = sr_budgets_memory();
    if (bytes == 0 || bytes >= FULL_BUDGET_MEMORY_BYTES) {
        return configured;
    }
    bytes = bytes > SR_MEMORY_BYTES_MIN ? bytes : SR_MEMORY_BYTES_MIN;
    uint64_t share = bytes / shares[budget].divisor;
    return share < configured ? (size_t)share : configured;
}

size_t sr_budget(enum sr_budget budget)
{
    return sr_budget_cap(budget, shares[budget].limit);
}
