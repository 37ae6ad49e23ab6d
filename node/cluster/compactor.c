/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the revision to compact to. Only the leader compacts,
 * with a minimum interval between compactions.
 */
#include "node/cluster/compactor.h"

/* The maximum intervals between compactions match etcd's. */
#define BY_TIME_MS_MAX  (UINT64_C(3600) * 1000)
#define BY_REVISIONS_MS (UINT64_C(300) * 1000)

int64_t sr_compactor_tick(struct sr_compactor *compactor, uint64_t now_ms, bool is_leader,
                          struct sr_compactor_input input)
{
    int64_t target = input.expired;
    uint64_t pause_ms = BY_REVISIONS_MS;
    if (compactor->retention_ms > 0) {
        uint64_t tenth_ms = compactor->retention_ms / 10;
        pause_ms = tenth_ms < BY_TIME_MS_MAX ? tenth_ms : BY_TIME_MS_MAX;
    } else if (compactor->retention_revisions == 0) {
        return 0;
    }
    /* The first compaction is not delayed, or frequent restarts would prevent all of them. */
    if (!is_leader || target <= 0 || target <= input.compacted ||
        (compactor->compacted_at_ms != 0 && now_ms - compactor->compacted_at_ms < pause_ms)) {
        return 0;
    }
    compactor->compacted_at_ms = now_ms;
    return target;
}
