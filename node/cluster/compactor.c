/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the revision to compact to. To keep history for a time, it samples the store's revision
 * and takes the oldest sample. Only the leader compacts, with a pause in between.
 */
#include "node/cluster/compactor.h"

#include <string.h>

/* As often as etcd: by time, each hour, or when the time to keep has passed if that is less. */
#define BY_TIME_MS_MAX  (UINT64_C(3600) * 1000)
#define BY_REVISIONS_MS (UINT64_C(300) * 1000)

/* Note the revision, each tenth of the time to keep. */
static void take_sample(struct sr_compactor *compactor, uint64_t now_ms, int64_t revision)
{
    if (compactor->sample_count > 0 &&
        now_ms - compactor->sampled_at_ms < compactor->keep_ms / (SR_COMPACTOR_SAMPLES - 1)) {
        return;
    }
    if (compactor->sample_count == SR_COMPACTOR_SAMPLES) {
        compactor->sample_count--;
        memmove(compactor->samples, compactor->samples + 1,
                compactor->sample_count * sizeof(compactor->samples[0]));
    }
    compactor->samples[compactor->sample_count++] = revision;
    compactor->sampled_at_ms = now_ms;
}

static uint64_t interval_of(const struct sr_compactor *compactor)
{
    if (compactor->keep_ms == 0) {
        return BY_REVISIONS_MS;
    }
    return compactor->keep_ms < BY_TIME_MS_MAX ? compactor->keep_ms : BY_TIME_MS_MAX;
}

int64_t sr_compactor_tick(struct sr_compactor *compactor, uint64_t now_ms, bool leads,
                          int64_t revision, int64_t compacted)
{
    int64_t target = 0;
    if (compactor->keep_ms > 0) {
        take_sample(compactor, now_ms, revision);
        target = compactor->sample_count == SR_COMPACTOR_SAMPLES ? compactor->samples[0] : 0;
    } else if (compactor->keep_revisions > 0) {
        target = revision - (int64_t)compactor->keep_revisions;
    }
    if (compactor->compacted_at_ms == 0) {
        compactor->compacted_at_ms = now_ms;
    }
    if (!leads || target <= 0 || target <= compacted ||
        now_ms - compactor->compacted_at_ms < interval_of(compactor)) {
        return 0;
    }
    compactor->compacted_at_ms = now_ms;
    return target;
}
