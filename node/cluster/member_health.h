/* SPDX-License-Identifier: Apache-2.0
 *
 * The members as the rules see them. The cluster record says who they are, and the leader has said
 * how far they are. A pure function for any thread.
 */
#ifndef SR_NODE_CLUSTER_MEMBER_HEALTH_H
#define SR_NODE_CLUSTER_MEMBER_HEALTH_H

#include "node/cluster/zones.h"
#include "node/consensus/core/progress.h"
#include "proto/cluster.pb-c.h"

/* Fill @out with one entry for each member of @membership, in its order. A quarantined member is
 * not healthy. Texts belong to @membership. */
void sr_member_health(const Strongroom__Membership *membership,
                      const struct sr_member_progress *progress, size_t count,
                      struct sr_zone_member *out);
/* How many entries of the leader's log @one of @progress lacks. -1: that is not known, since it has
 * not answered this leader. */
int64_t sr_member_lag(const struct sr_member_progress *progress, size_t count,
                      const struct sr_member_progress *one);

#endif
