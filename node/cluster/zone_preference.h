/* SPDX-License-Identifier: Apache-2.0
 *
 * To whom a leader should transfer leadership: to a voter in a more preferred zone, once that voter
 * has been healthy for a while. The caller passes the time, so that tests control it. Call it from
 * one thread.
 *
 * Leadership does not flap. After each transfer to a member, that member must be healthy twice as
 * long before the next one, up to an hour. A day of health resets this.
 */
#ifndef SR_NODE_CLUSTER_ZONE_PREFERENCE_H
#define SR_NODE_CLUSTER_ZONE_PREFERENCE_H

#include "node/cluster/zones.h"
#include "proto/limits.h"

struct sr_preference {
    const char *const *zones; /* the best first; borrowed */
    size_t zone_count;
    uint64_t leader_since_ms; /* 0: we do not lead */
    struct {
        uint64_t id;
        uint64_t healthy_since_ms; /* 0: it is not */
        unsigned transfers;        /* transfers that count against it */
    } seen[SR_MEMBERS_MAX];
    size_t seen_count;
};

/* The id of the voter that should get leadership now; 0: nobody, or this node does not lead. Call
 * it about once a second on every node, with all members. @count is 0 while nothing recent is known
 * of them. @now_ms is monotonic and above 0. */
uint64_t sr_preference_tick(struct sr_preference *preference, uint64_t now_ms, uint64_t self,
                            bool is_leader, const struct sr_zone_member *members, size_t count);

#endif
