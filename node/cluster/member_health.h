/* SPDX-License-Identifier: Apache-2.0
 *
 * Combines the membership with the leader's progress report into the input of the safety rules.
 * Pure functions for any thread.
 */
#ifndef SR_NODE_CLUSTER_MEMBER_HEALTH_H
#define SR_NODE_CLUSTER_MEMBER_HEALTH_H

#include "node/cluster/zones.h"
#include "node/consensus/core/progress.h"
#include "proto/cluster.pb-c.h"

/* Returns the entry of member @id in @progress, or NULL. */
const struct sr_member_progress *sr_member_progress_find(const struct sr_member_progress *progress,
                                                         size_t count, uint64_t id);
/* Fills @out with one entry per member of @membership, in order. A quarantined member is not
 * healthy. Strings are owned by @membership. */
void sr_member_health(const Strongroom__Membership *membership,
                      const struct sr_member_progress *progress, size_t count,
                      struct sr_zone_member *out);
/* Returns how many entries @one of @progress lags behind the leader, or -1 if it has not responded
 * to this leader. */
int64_t sr_member_lag(const struct sr_member_progress *progress, size_t count,
                      const struct sr_member_progress *one);

#endif
