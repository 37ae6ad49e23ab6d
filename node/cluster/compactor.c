/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the revision to compact to, and when to sample the revision. Only the leader compacts,
 * with a minimum interval between compactions.
 */
#include "node/cluster/compactor.h"

/* The maximum intervals between compactions match etcd's. */
#define BY_TIME_MS_MAX  (UINT64_C(3600) * 1000)
#define BY_REVISIONS_MS (UINT64_C(300) * 1000)
#define SAMPLE_MS_MAX   (UINT64_C(60) * 1000)

/* Returns a tenth of the retention time, capped at @max_ms. */
static uint64_t interval_of(const struct sr_compactor *compactor, uint64_t max_ms)
{
    uint64_t tenth = compactor->retention_ms / 10;
    return compactor->retention_ms > 0 && tenth < max_ms ? tenth : max_ms;
}

bool sr_compactor_sample_is_due(struct sr_compactor *compactor, uint64_t now_ms)
{
    if (compactor->sampled_at_ms == 0) {
        compactor->sampled_at_ms = now_ms;
    }
    if (now_ms - compactor->sampled_at_ms < interval_of(compactor, SAMPLE_MS_MAX)) {
        return false;
    }
    compactor->sampled_at_ms = now_ms;
    return true;
}

int64_t sr_compactor_tick(struct sr_compactor *compactor, uint64_t now_ms, bool is_leader,
                          struct sr_compactor_input input)
{
    int64_t target = 0;
    uint64_t pause_ms = BY_REVISIONS_MS;
    if (compactor->retention_ms > 0) {
        target = input.expired;
        pause_ms = interval_of(compactor, BY_TIME_MS_MAX);
    } else if (compactor->retention_revisions > 0) {
        target = input.revision - (int64_t)compactor->retention_revisions;
    }
    /* The first compaction is not delayed, or frequent restarts would prevent all of them. */
    if (!is_leader || target <= 0 || target <= input.compacted ||
        (compactor->compacted_at_ms != 0 && now_ms - compactor->compacted_at_ms < pause_ms)) {
        return 0;
    }
    compactor->compacted_at_ms = now_ms;
    return target;
}
