/* SPDX-License-Identifier: Apache-2.0
 *
 * When history is compacted without being asked, as with etcd's --auto-compaction-retention: either
 * what is older than some time goes, or all but some revisions. A pure state machine, for the
 * controller's thread.
 */
#ifndef SR_NODE_CLUSTER_COMPACTOR_H
#define SR_NODE_CLUSTER_COMPACTOR_H

#include <stdbool.h>
#include <stdint.h>

/* Set the first two fields; everything else starts as zeros. */
struct sr_compactor {
    uint64_t retention_ms;        /* history to keep; 0: by revisions, or not at all */
    uint64_t retention_revisions; /* 0: by time, or not at all */
    uint64_t sampled_at_ms;       /* 0: not called yet */
    uint64_t compacted_at_ms;     /* 0: not yet */
};

/* What the store reports. */
struct sr_compactor_input {
    int64_t revision;
    int64_t compacted;
    int64_t expired; /* the revision of retention_ms ago; 0: not known */
};

/* Call both functions once a second. @now_ms is monotonic and above 0. */

/* Whether the revision-to-time index is due for a sample. */
bool sr_compactor_sample_is_due(struct sr_compactor *compactor, uint64_t now_ms);
/* The revision to compact to; 0: none. */
int64_t sr_compactor_tick(struct sr_compactor *compactor, uint64_t now_ms, bool is_leader,
                          struct sr_compactor_input input);

#endif
