/* SPDX-License-Identifier: Apache-2.0
 *
 * Schedules automatic compaction, like etcd's --auto-compaction-retention: history is retained
 * either for a time or for a number of revisions. A pure state machine, used on the controller's
 * thread.
 */
#ifndef SR_NODE_CLUSTER_COMPACTOR_H
#define SR_NODE_CLUSTER_COMPACTOR_H

#include <stdbool.h>
#include <stdint.h>

/* Set the first two fields, and zero the rest. */
struct sr_compactor {
    uint64_t retention_ms;        /* 0: retain by revisions, or never compact */
    uint64_t retention_revisions; /* 0: retain by time, or never compact */
    uint64_t compacted_at_ms;     /* 0: not yet */
};

/* The store's current revisions. */
struct sr_compactor_input {
    int64_t compacted;
    int64_t expired; /* the oldest revision to retain; 0 or less: none, or unknown */
};

/* Returns the revision to compact to, or 0. Call it once a second. @now_ms is monotonic and above
 * 0. */
int64_t sr_compactor_tick(struct sr_compactor *compactor, uint64_t now_ms, bool is_leader,
                          struct sr_compactor_input input);

#endif
