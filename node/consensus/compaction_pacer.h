/* SPDX-License-Identifier: Apache-2.0
 *
 * Paces compaction while clients are active (decision 0107). The pacer sizes each batch so that it
 * takes about SR_PACER_BATCH_NS on this disk, which is too short for the memtables to fill up. It
 * then pauses half as long, which leaves the disk to the Raft log and to flushes. A batch is due
 * after every pause, so compaction cannot starve. Used by one thread.
 */
#ifndef SR_NODE_CONSENSUS_COMPACTION_PACER_H
#define SR_NODE_CONSENSUS_COMPACTION_PACER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SR_PACER_BATCH_NS   UINT64_C(500000000)
#define SR_PACER_EVENTS_MIN 256

/* Initialize to zero. */
struct sr_compaction_pacer {
    size_t events;   /* of the next batch; 0: the minimum */
    uint64_t due_ns; /* when it may start */
};

/* Returns how many events a batch may process at @now_ns; 0 during a pause. */
size_t sr_compaction_pacer_events(const struct sr_compaction_pacer *pacer, uint64_t now_ns);
/* Records a batch. @is_full: work remains, so its duration shows what the disk can do. */
void sr_compaction_pacer_record(struct sr_compaction_pacer *pacer, uint64_t start_ns,
                                uint64_t end_ns, bool is_full);

#endif
