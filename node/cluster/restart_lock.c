/* SPDX-License-Identifier: Apache-2.0
 *
 * Combines the membership with the leader's progress report for decisions about planned stops.
 */
#include "node/cluster/restart_lock.h"

#include "storage/state/cluster/cluster_command.h"

const Strongroom__MemberInfo *sr_restart_lock_holder(const Strongroom__Membership *membership,
                                                     uint64_t self)
{
    return membership->restarting == self ? NULL
                                          : sr_cluster_member(membership, membership->restarting);
}

void sr_restart_lock_health(const Strongroom__Membership *membership,
                            const struct sr_member_progress *progress, size_t count,
                            uint64_t target, struct sr_zone_member *out)
{
    sr_member_health(membership, progress, count, out);
    for (size_t i = 0; i < membership->n_members; i++) {
        if (out[i].id == membership->restarting && out[i].id != target) {
            out[i].healthy = false;
        }
    }
}

bool sr_removal_is_pending(const Strongroom__Membership *membership,
                           const struct sr_member_progress *progress, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (progress[i].role == SR_ROLE_VOTER &&
            sr_cluster_member(membership, progress[i].id) == NULL) {
            return true;
        }
    }
    return false;
}
