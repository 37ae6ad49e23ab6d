/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides when to transfer leadership to a voter in a more preferred zone, which must have been
 * healthy for some time. The caller passes the time, so that tests can control it. Call from one
 * thread.
 *
 * To prevent flapping, each transfer to a member doubles the healthy time required for the next
 * one, up to an hour. A day of health resets it.
 */
#ifndef SR_NODE_CLUSTER_ZONE_PREFERENCE_H
#define SR_NODE_CLUSTER_ZONE_PREFERENCE_H

#include "node/cluster/zones.h"
#include "proto/limits.h"

struct sr_preference {
    const char *const *zones; /* most preferred first; borrowed */
    size_t zone_count;
    uint64_t leader_since_ms; /* 0: not the leader */
    struct {
        uint64_t id;
        uint64_t healthy_since_ms; /* 0: unhealthy */
        unsigned transfers;        /* to it, for the backoff */
    } seen[SR_MEMBERS_MAX];
    size_t seen_count;
};

/* Returns the voter to transfer leadership to, or 0 if there is none or this node is not the
 * leader. Call about once a second on every node, with all members. @count is 0 without a recent
 * progress report. @now_ms is monotonic and above 0. */
uint64_t sr_preference_tick(struct sr_preference *preference, uint64_t now_ms, uint64_t self,
                            bool is_leader, const struct sr_zone_member *members, size_t count);

#endif
