/* SPDX-License-Identifier: Apache-2.0
 *
 * What this node knows of consensus now, and what it counts.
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
    uint64_t commit_index;
    uint64_t applied_index;
    bool log_full; /* this node's disk has no room for the log: nothing is written */
    /* For how long the oldest write to this node's disk has been waiting; 0: none waits. The
     * consensus loop may wait for the disk, too. Then no leader is known. */
    uint64_t disk_stall_ms;
    bool is_unverified; /* the rollback check keeps it from standing for election */
    bool rolled_back;   /* its log lacks what it once had */
};

struct sr_consensus_metrics {
    struct sr_gauge proposals_waiting;
    struct sr_counter proposals_failed;
    struct sr_counter proposals_committed;
    struct sr_counter leader_changes;
    struct sr_counter read_rounds;
    struct sr_counter read_rounds_failed;
    struct sr_counter leases_renewed; /* by this node, as the leader */
    struct sr_counter
        followers_beyond_log; /* followers that needed a snapshot: the log was too short */
    struct sr_counter log_holds_aborted;  /* log kept for one of them grew beyond its bounds */
    struct sr_counter rejected_messages;  /* of peers, which broke a rule of the protocol */
    struct sr_counter log_conflicts;      /* of committed entries, by a leader */
    struct sr_counter rollbacks_detected; /* of this node: its log lacks what it once had */
    struct sr_counter rollback_timeouts;  /* of the rollback check */
    struct sr_counter rollback_conflicts; /* skipped voters that returned with discarded entries */
    struct sr_counter membership_changes; /* of libraft's configuration, as leader */
    struct sr_histogram commit_duration;  /* from raft_apply to apply, on the leader */
};

#endif
