/* SPDX-License-Identifier: Apache-2.0
 *
 * Adapts the size of compaction's batches to their duration.
 *
 * Compaction removes old versions (*events*) from the database, on the thread that also flushes new
 * writes. A batch that takes too long delays those flushes until client writes time out (decision
 * 0107). The speed of the disk is unknown, so batches start small, and approach the duration
 * SR_PACER_BATCH_NS. Much smaller ones would change a page for each version, and could not keep up
 * with the writes. A pause of half a batch's duration leaves about a third of the time to other
 * writes.
 */
#include "node/consensus/compaction_pacer.h"

#include "proto/limits.h"

/* The minimum gives a zeroed pacer its first size, and keeps a slow disk from shrinking the batches
 * to nothing, from which no factor could raise them. */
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

    /* The pause is bounded, because a stalled disk may have delayed the batch. A pause in
     * proportion to that stall would only let compaction fall further behind. */
    pacer->due_ns = end_ns + (took_ns < SR_PACER_BATCH_NS ? took_ns : SR_PACER_BATCH_NS) / 2;
    /* A batch that ran out of work was short for that reason, and would make the disk seem fast. */
    if (is_full) {
        /* The factor is 1 at the target duration, and at most 2. The plain ratio of the durations
         * would let one fast batch inflate the next without bound. */
        size_t events = batch_events(pacer) * 2 * SR_PACER_BATCH_NS / (SR_PACER_BATCH_NS + took_ns);
        /* The cap is the size of a batch without pacing. Without it, a series of fast batches would
         * keep raising the size, and the first slow one would then block flushes for longer than no
         * pacing at all. */
        pacer->events = events < SR_COMPACTION_BATCH_EVENTS ? events : SR_COMPACTION_BATCH_EVENTS;
    }
}
