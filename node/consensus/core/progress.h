/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines two reports: the replication progress that the leader broadcasts every second, and the
 * state hash that each member sends for a consistency check.
 *
 * Only the leader knows how far each member's log reaches. It shares that, so that any node can
 * show the cluster's status, and decide whether a member can stop without costing the quorum. The
 * structs hold no pointers, and are copied between threads.
 */
#ifndef SR_NODE_CONSENSUS_CORE_PROGRESS_H
#define SR_NODE_CONSENSUS_CORE_PROGRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A progress report older than this is stale. A node that loses its leader keeps the last report,
 * so a reader must check the age, or it would count dead members as up. The limit spans ten
 * reports, so a few lost ones or a short election do not exceed it. */
#define SR_PROGRESS_AGE_MS_MAX 10000

/* A member's role in libraft's configuration. Its desired role in the membership may differ. For
 * example, a new voter remains a learner until it has caught up. NONE: it is not in the
 * configuration. */
enum sr_role { SR_ROLE_NONE, SR_ROLE_LEARNER, SR_ROLE_VOTER };

struct sr_member_progress {
    uint64_t id;
    enum sr_role role;
    /* It is the leader, or has a link to the leader and has responded within an election timeout. A
     * link alone is not enough, because the process may hang. */
    bool up;
    /* It has nearly all of the log, and is not impaired, for example by a shutdown or a full disk.
     * A member that is merely up may be unable to acknowledge a write (decision 0074). */
    bool caught_up;
    /* Its disk has lost entries that it had acknowledged, so match_index can be too high. It does
     * not count as caught up until it has them again. */
    bool rolled_back;
    /* Only on the leader: it holds its log for this member, from the request for a snapshot until
     * the member has caught up. The next leader would not, and the member might need a second
     * snapshot. So a change of leader that can wait does. This is false after the member has
     * exceeded the limits of a hold, because it would otherwise delay such changes forever. */
    bool needs_this_leader;
    /* Its log is known to match up to here. A node that removes old entries early uses this to wait
     * for members that would otherwise need a snapshot. It is 0 until the member has accepted a
     * message of the current leader. */
    uint64_t match_index;
    /* The age of the oldest committed entry that it lacks; 0: none. Unlike an index, this shows the
     * operator how many seconds of writes a failover to this member would lose. */
    uint64_t lag_ms;
    /* The bytes of a snapshot that it has received so far. match_index stands still during the
     * transfer, so this is how an operator sees it advance. */
    uint64_t snapshot_bytes;
    uint64_t snapshot_total; /* 0: no snapshot transfer in progress */
};

/* Whether @one fetches a snapshot, or has lacked a committed entry for seconds, as with a stalled
 * disk. Unlike !caught_up, this does not hold during a mere burst of writes. */
static inline bool sr_member_is_far_behind(const struct sr_member_progress *one)
{
    const uint64_t lag_ms_max = 5000; /* a client's usual timeout */
    return !one->caught_up && (one->snapshot_total > 0 || one->lag_ms > lag_ms_max);
}

/* Returns the ID of one of the @count @members that has needs_this_leader, or 0. */
static inline uint64_t sr_progress_needs_leader(const struct sr_member_progress *members,
                                                size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (members[i].needs_this_leader) {
            return members[i].id;
        }
    }
    return 0;
}

/* A member's state hash at a consistency check (storage/state/cluster/cluster.h). The check is a
 * log entry, so all members compute the hash at the same @index. Hashes are comparable only at
 * equal indexes, where a difference shows that a replica has diverged. */
struct sr_hash_report {
    uint64_t member;
    uint64_t index;
    /* The store's revision at that index. It is compared too, because replicas that number the same
     * changes differently have also diverged. */
    int64_t revision;
    uint8_t hash[32];
};

#endif
