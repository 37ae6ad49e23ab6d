/* SPDX-License-Identifier: Apache-2.0
 *
 * Adapts the size of compaction's batches to their duration.
 */
#include "node/consensus/compaction_pacer.h"

#include "proto/limits.h"

static size_t batch_events(const struct sr_compaction_pacer *pacer)
{
    return pacer->events > SR_PACER_EVENTS_MIN ? pacer->events : SR_PACER_EVENTS_MIN;
}

size_t sr_compaction_pacer_events(const struct sr_compaction_pacer *pacer, uint64_t now_ns)
{
    return now_ns < pacer->due_ns ? 0 : batch_events(pacer);
}

void sr_compaction_pacer_record(struct sr_compaction_pacer *pacer, uint64_t start_ns,
                                uint64_t end_ns, bool is_full)
{
    uint64_t took_ns = end_ns - start_ns;

    /* The pause is bounded, because a stalled disk may have delayed the batch. */
    pacer->due_ns = end_ns + (took_ns < SR_PACER_BATCH_NS ? took_ns : SR_PACER_BATCH_NS) / 2;
    if (is_full) {
        /* The factor is 1 at the target duration, and at most 2. */
        size_t events = batch_events(pacer) * 2 * SR_PACER_BATCH_NS / (SR_PACER_BATCH_NS + took_ns);
        pacer->events = events < SR_COMPACTION_BATCH_EVENTS ? events : SR_COMPACTION_BATCH_EVENTS;
    }
}
