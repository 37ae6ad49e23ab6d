/* SPDX-License-Identifier: Apache-2.0
 *
 * The memory budgets of this process (decision 0092). With 3 GiB or more, each is its limit from
 * proto/limits.h. With less, each is at most a fixed share of the memory. Budgets differ between
 * nodes, so the result of a replicated command must never depend on one. Any thread.
 */
#ifndef SR_PROTO_BUDGETS_H
#define SR_PROTO_BUDGETS_H

#include <stddef.h>
#include <stdint.h>

/* Less memory than this gets the same budgets as this amount. */
#define SR_MEMORY_BYTES_MIN (UINT64_C(256) << 20)

/* In bytes, unless noted otherwise. */
enum sr_budget {
    SR_BUDGET_CLIENT_LOOPS, /* a count, which limits only the default of client.threads */
    SR_BUDGET_CONNECTIONS,  /* a count */
    SR_BUDGET_CALLS,
    SR_BUDGET_BODIES,
    SR_BUDGET_CONNECTION_BODIES,
    SR_BUDGET_SERVED,
    SR_BUDGET_RESPONSES,
    SR_BUDGET_WATCHERS, /* a count */
    SR_BUDGET_WATCHED_KEYS,
    SR_BUDGET_HIDDEN,
    SR_BUDGET_SUBJECTS, /* a count, like the next two */
    SR_BUDGET_REQUEST_IDS,
    SR_BUDGET_LEASES,
    SR_BUDGET_PROPOSALS,
    SR_BUDGET_APPLY,
    SR_BUDGET_PEER_WRITES,
    SR_BUDGET_MEMTABLE,
    SR_BUDGET_INDEX_BUFFER, /* a count of entries */
    SR_BUDGET_COUNT
};

/* Derive the budgets from @memory_bytes. 0, as before the first call: memory is not limited. */
void sr_budgets_set_memory(uint64_t memory_bytes);
/* Returns the value last passed to sr_budgets_set_memory. */
uint64_t sr_budgets_memory(void);

size_t sr_budget(enum sr_budget budget);
/* The same for a budget that has a setting, with @configured in place of the limit. */
size_t sr_budget_cap(enum sr_budget budget, size_t configured);

#endif
