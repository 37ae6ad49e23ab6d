/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines this node's consensus status and metrics.
 *
 * Only the consensus loop may read libraft's state. It therefore publishes a copy of the status in
 * each iteration, which other threads get from sr_consensus_info. The copy can be out of date, so
 * is_leader is no basis for a linearizable read. The metrics are atomic, and any thread may read
 * them.
 */
#ifndef SR_NODE_CONSENSUS_CORE_INFO_H
#define SR_NODE_CONSENSUS_CORE_INFO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/metrics.h"
#include "node/consensus/core/progress.h"
#include "proto/limits.h"

struct sr_consensus_info {
    uint64_t term;
    uint64_t leader; /* member id, or 0 */
    bool is_leader;
    enum sr_role role; /* of this node, in the newest configuration of its log */
    /* The voters in that configuration. A sole voter has no other member to leave its leadership or
     * its backups to. */
    size_t voters;
    /* The last entry of this node's log, which may not be durable yet. A promotion compares these
     * to find the standby with the most advanced log. */
    uint64_t last_index;
    uint64_t last_term;
    /* The highest index that libraft has delivered as committed. Unlike libraft's own commit index,
     * it never decreases while the node runs. */
    uint64_t commit_index;
    /* The last entry that readers can see. The storage thread applies entries after their
     * commit. */
    uint64_t applied_index;
    /* On the leader, its applied index less the most entries that another member has stored but not
     * applied, apart from those that are down or impaired. UINT64_MAX: there is none. */
    uint64_t followers_applied_index;
    /* The log is waiting for disk space. The API and the health check use this, because further
     * commands could only wait until they time out. */
    bool log_full;
    /* Age of the oldest pending write to this node's Raft log; 0: none is pending. If the consensus
     * loop is also blocked on the disk, no leader is reported, because the published one may have
     * been replaced. A hung disk returns no error, so the health check needs this to notice one. */
    uint64_t disk_stall_ms;
    /* Time since the last message of a leader, the start, or the end of this node's own leadership,
     * whichever is latest; 0 on the leader. A promotion uses it to determine whether the old
     * cluster has stored heartbeats since this node last heard from it. */
    uint64_t leader_silence_ms;
    /* The node may not campaign, because it has not ruled out that its data directory is an older
     * copy, or because it lacks entries that a leader must have (rollback.c). This explains to the
     * operator why no leader is elected. */
    bool is_unverified;
    /* The voters on which that check has timed out, and which have not reported since; 0: an unused
     * element. If this node was rolled back, they may have the last copy of some writes. A
     * configuration that is changing has two sets of voters. */
    uint64_t skipped_voters[2 * SR_MEMBERS_MAX];
    /* A member that has recently acted as the leader, even if this node ignores it; 0: none. A
     * promotion, which turns the standbys of a region into a new cluster, uses this to notice that
     * the old cluster is still running. */
    uint64_t active_leader;
    /* The node started, or stopped leading, less than two election timeouts ago. An active_leader
     * of 0 then proves nothing. */
    bool is_starting;
    /* The node ignores its peers for a promotion, and has written and applied all that it will.
     * Only then is its position final, and comparable with that of other standbys. */
    bool is_detached;
    /* Another member has shown that this node's disk lost data, and the log has not caught up yet.
     * Unlike is_unverified, which can also hold after an ordinary start, this is proof, and
     * survives a restart. */
    bool rolled_back;
};

struct sr_consensus_metrics {
    /* The commands of this node's clients that are neither committed nor failed yet. */
    struct sr_gauge proposals_waiting;
    /* This includes timeouts, after which the command may still be committed. */
    struct sr_counter proposals_failed;
    struct sr_counter proposals_committed;
    struct sr_counter leader_changes;
    /* One round confirms the leadership for all linearizable reads that are waiting. The reads of a
     * failed round are retried. */
    struct sr_counter read_rounds;
    struct sr_counter read_rounds_failed;
    struct sr_counter followers_beyond_log; /* followers that needed a snapshot */
    struct sr_counter log_holds_aborted;    /* the log held for one of them exceeded its limits */
    struct sr_counter rejected_messages;    /* peer messages that violated the protocol */
    struct sr_counter log_conflicts;        /* a leader contradicted a committed entry */
    struct sr_counter rollbacks_detected;   /* of this node's data directory */
    /* The rollback check gave up waiting for the voters, so a loss of data may have gone
     * undetected. */
    struct sr_counter rollback_timeouts;
    /* A voter has reported after such a timeout, with entries that the cluster has discarded. They
     * may have been acknowledged writes. */
    struct sr_counter rollback_conflicts;
    struct sr_counter membership_changes; /* of libraft's configuration, as leader */
    struct sr_histogram commit_duration;  /* from raft_apply to the commit, on the leader */
};

#endif
