/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines two reports: the replication progress that the leader broadcasts every second, and the
 * state hash that each member sends for a consistency check.
 */
#ifndef SR_NODE_CONSENSUS_CORE_PROGRESS_H
#define SR_NODE_CONSENSUS_CORE_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

/* A progress report older than this is stale. The leader sends one every second. */
#define SR_PROGRESS_AGE_MS_MAX 10000

/* A member's role in libraft's configuration. Its desired role in the membership may differ. */
enum sr_role { SR_ROLE_NONE, SR_ROLE_LEARNER, SR_ROLE_VOTER };

struct sr_member_progress {
    uint64_t id;
    enum sr_role role;
    bool up;                 /* it responds to the leader */
    bool caught_up;          /* it has nearly all of the log, and is not impaired (decision 0074) */
    bool rolled_back;        /* its log has lost entries: it has no vote until it has caught up */
    uint64_t match_index;    /* its log is known to match up to here */
    uint64_t lag_ms;         /* the age of the oldest committed entry that it lacks; 0: none */
    uint64_t snapshot_bytes; /* received so far of a snapshot */
    uint64_t snapshot_total; /* 0: no snapshot transfer in progress */
};

/* A member's state hash at a consistency check (storage/state/cluster/cluster.h). */
struct sr_hash_report {
    uint64_t member;
    uint64_t index;
    int64_t revision;
    uint8_t hash[32];
};

#endif
