/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines this node's consensus status and metrics.
 */
#ifndef SR_NODE_CONSENSUS_CORE_INFO_H
#define SR_NODE_CONSENSUS_CORE_INFO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/metrics.h"
#include "node/consensus/core/progress.h"

struct sr_consensus_info {
    uint64_t term;
    uint64_t leader; /* member id, or 0 */
    bool is_leader;
    enum sr_role role; /* of this node, in the newest configuration of its log */
    size_t voters;     /* in that configuration */
    uint64_t last_index;
    uint64_t last_term;
    uint64_t commit_index;
    uint64_t applied_index;
    bool log_full; /* the log is out of disk space: nothing is written */
    /* Age of the oldest pending write to this node's disk; 0: none is pending. If the consensus
     * loop is also blocked on the disk, no leader is reported. */
    uint64_t disk_stall_ms;
    /* Time since the last message of a leader, or else since the start; 0 on the leader. */
    uint64_t leader_silence_ms;
    bool is_unverified; /* the rollback check prevents it from campaigning */
    /* A member that has recently acted as the leader, even if this node ignores it; 0: none. */
    uint64_t active_leader;
    bool is_starting; /* it has not listened for long enough to rule one out */
    bool is_detached; /* for a promotion; and it has written and applied all that it will */
    bool rolled_back; /* its log has lost entries */
};

struct sr_consensus_metrics {
    struct sr_gauge proposals_waiting;
    struct sr_counter proposals_failed;
    struct sr_counter proposals_committed;
    struct sr_counter leader_changes;
    struct sr_counter read_rounds;
    struct sr_counter read_rounds_failed;
    struct sr_counter followers_beyond_log; /* followers that needed a snapshot */
    struct sr_counter log_holds_aborted;    /* the log held for one of them exceeded its limits */
    struct sr_counter rejected_messages;    /* peer messages that violated the protocol */
    struct sr_counter log_conflicts;        /* a leader contradicted a committed entry */
    struct sr_counter rollbacks_detected;   /* of this node's data directory */
    struct sr_counter rollback_timeouts;    /* of the rollback check */
    struct sr_counter rollback_conflicts;   /* late voters whose entries were discarded */
    struct sr_counter membership_changes;   /* of libraft's configuration, as leader */
    struct sr_histogram commit_duration;    /* from raft_apply to apply, on the leader */
};

#endif
