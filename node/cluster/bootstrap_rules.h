/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides when an initial member with an empty data directory becomes part of a cluster (decision
 * 0069). The caller probes the other initial members in rounds, and persists the state. No I/O.
 */
#ifndef SR_NODE_CLUSTER_BOOTSTRAP_RULES_H
#define SR_NODE_CLUSTER_BOOTSTRAP_RULES_H

#include <stdbool.h>

#include "node/datadir/bootstrap_file.h"
#include "proto/peer.pb-c.h"

/* The caller sets the first four fields and zeroes the rest. */
struct sr_bootstrap_rules {
    uint64_t config_id; /* the hash of cluster.name and the names of the initial members */
    uint64_t policy_id; /* the hash of the initial policy, which any of them may propose */
    size_t member_count;
    size_t self;                     /* this node's position in the order of member IDs */
    struct sr_bootstrap_state state; /* complete once state.initial is not empty */
    uint64_t round[SR_MEMBERS_MAX];  /* incarnations of the members that are empty; otherwise 0 */
    uint64_t previous[SR_MEMBERS_MAX];
};

/* Records evidence that the cluster @cluster_id exists; 0 is no evidence. This node then never
 * creates a cluster. It becomes part of that one only if it took part in its bootstrap. */
void sr_bootstrap_saw_cluster(struct sr_bootstrap_rules *rules, uint64_t cluster_id);
/* Records the @response of the initial member at position @member. Returns NULL if that member can
 * bootstrap with this node; otherwise why not, as a static string. */
const char *sr_bootstrap_saw_member(struct sr_bootstrap_rules *rules, size_t member,
                                    const Strongroom__Hello *response);
/* Ends the round. Creates the cluster if it and the round before found the same empty data
 * directories on all members. */
void sr_bootstrap_end_round(struct sr_bootstrap_rules *rules);

#endif
