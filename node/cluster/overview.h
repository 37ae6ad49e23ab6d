/* SPDX-License-Identifier: Apache-2.0
 *
 * Summarizes the cluster's state for metrics and probes.
 */
#ifndef SR_NODE_CLUSTER_OVERVIEW_H
#define SR_NODE_CLUSTER_OVERVIEW_H

#include "node/cluster/controller.h"

struct sr_cluster_overview {
    unsigned feature_level;
    int zones_survivable; /* see zones.h; also -1 without a recent progress report */
    size_t alarms_no_space;
    size_t alarms_corrupt;
    size_t standby_alarms_no_space; /* those of standbys, which affect no other member */
    bool quarantined;               /* this node, because its state has diverged */
    struct sr_controller_counts controller;
};

/* Builds an overview of the cluster. @progress is the leader's report from @age_ms ago. Any
 * thread. */
void sr_cluster_overview(struct sr_store *store, const struct sr_controller *controller,
                         const struct sr_member_progress *progress, size_t progress_count,
                         uint64_t age_ms, struct sr_cluster_overview *ret);

#endif
