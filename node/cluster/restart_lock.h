/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the restart lock, which serializes planned stops (decision 0074). It is the field
 * `restarting` of the membership. A member evaluates the rules, and then acquires the lock at the
 * epoch that it evaluated, so only one of two concurrent requests succeeds. Pure functions for any
 * thread.
 */
#ifndef SR_NODE_CLUSTER_RESTART_LOCK_H
#define SR_NODE_CLUSTER_RESTART_LOCK_H

#include "node/cluster/member_health.h"

/* The member other than @self that holds the lock, or NULL. It belongs to @membership. */
const Strongroom__MemberInfo *sr_restart_lock_holder(const Strongroom__Membership *membership,
                                                     uint64_t self);

/* Like sr_member_health, for a decision about stopping or removing the member @target (0: none).
 * The lock holder is not healthy, unless it is @target. */
void sr_restart_lock_health(const Strongroom__Membership *membership,
                            const struct sr_member_progress *progress, size_t count,
                            uint64_t target, struct sr_zone_member *out);

/* Whether a removed member still votes, as it does until Raft's configuration follows @membership.
 * The rules do not see that member, so they would compute the wrong quorum. */
bool sr_removal_is_pending(const Strongroom__Membership *membership,
                           const struct sr_member_progress *progress, size_t count);

#endif
