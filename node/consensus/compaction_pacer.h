/* SPDX-License-Identifier: Apache-2.0
 *
 * Paces compaction while clients are active (decision 0107). The pacer sizes each batch so that it
 * takes about SR_PACER_BATCH_NS on this disk, which bounds how long a flush waits behind it. It
 * then pauses half as long, which leaves the disk to the Raft log and to flushes. A batch is due
 * after every pause, so compaction cannot starve. It can still fall behind the writes, so the
 * caller stops pacing at three quarters of the size limit of the database. Used by one thread.
 *
 * Compaction removes old versions of records from the database; an *event* is one version that it
 * processes. It shares the flush thread with the *memtables*, which hold new writes in memory. At
 * full speed, its random writes delay the flushes until client writes time out. A fixed batch size
 * would not do, because disks differ widely in speed. Times are from the monotonic clock.
 */
#ifndef SR_NODE_CONSENSUS_COMPACTION_PACER_H
#define SR_NODE_CONSENSUS_COMPACTION_PACER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Much shorter batches would change a page for each version, and could not keep up with the
 * writes. */
#define SR_PACER_BATCH_NS UINT64_C(500000000)
/* The size of the first batch, and the least size, so that compaction progresses on any disk. It is
 * small, because the speed of the disk is unknown until a batch has been measured. */
#define SR_PACER_EVENTS_MIN 256

/* Initialize to zero. */
struct sr_compaction_pacer {
    size_t events;   /* of the next batch; 0: the minimum */
    uint64_t due_ns; /* when it may start */
};

/* Returns how many events a batch may process at @now_ns; 0 during a pause. */
size_t sr_compaction_pacer_events(const struct sr_compaction_pacer *pacer, uint64_t now_ns);
/* Records a batch, and starts the pause. @is_full means that work remains, so the batch used its
 * entire allowance. Only then is the size adapted: a short last batch would make the disk seem
 * fast. */
void sr_compaction_pacer_record(struct sr_compaction_pacer *pacer, uint64_t start_ns,
                                uint64_t end_ns, bool is_full);

#endif
