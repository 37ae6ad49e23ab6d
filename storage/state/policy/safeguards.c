/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps one stolen administrator's certificate from discarding replicas or history (decision 0219).
 * Lowering cluster.zone_failure_tolerance or storage.history_retention is a pending action, which
 * waits for a second administrator. Removing members and compacting have
 * the same effects, so they must not be a way around that wait.
 *
 * Both are rejected, and do not become pending themselves. A removal that was safe when it was
 * requested could cost the quorum a week later. An operator first changes the policy, or grants the
 * role compact, each of which waits.
 */
#include "storage/state/policy/safeguards.h"

#include <string.h>

#include "proto/member.h"
#include "storage/state/auth/users.h"
#include "storage/state/core/context.h"
#include "storage/state/policy/policy_state.h"

/* The voters, or the standbys of one region, that are left after a removal. */
struct replicas {
    size_t count;
    size_t zones;
    bool keeps_zone; /* one of them is in the zone of the removed member */
};

/* A member without a feature level is a slot that no node has joined as. It has no data, and any
 * administrator can add one, so it must not make up for a removed replica. Nor does a learner,
 * which is neither a voter nor a standby, and counts toward no quorum. */
static bool is_replica(const Strongroom__MemberInfo *member)
{
    return member->feature_level > 0 && (member->voter || member->standby);
}

/* Whether @member can stand in for @removed. Standbys do not vote, and those of each region must be
 * able to form a cluster of their own, so each group is counted separately. */
static bool stays_beside(const Strongroom__MemberInfo *member,
                         const Strongroom__MemberInfo *removed)
{
    return member != removed && is_replica(member) &&
           (removed->voter ? member->voter
                           : member->standby && strcmp(member->region, removed->region) == 0);
}

static struct replicas replicas_without(const Strongroom__Membership *membership,
                                        const Strongroom__MemberInfo *removed)
{
    struct replicas left = {0};
    const char *zones[SR_MEMBERS_MAX];
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        if (!stays_beside(member, removed)) {
            continue;
        }
        bool is_new_zone = true;
        for (size_t k = 0; k < left.zones; k++) {
            is_new_zone &= strcmp(zones[k], member->zone) != 0;
        }
        if (is_new_zone) {
            zones[left.zones++] = member->zone;
        }
        left.count++;
        left.keeps_zone |= strcmp(member->zone, removed->zone) == 0;
    }
    return left;
}

static bool keeps_enough_replicas(struct sr_store *store, const Strongroom__ClusterChange *change,
                                  size_t tolerance)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    const Strongroom__MemberInfo *removed = sr_cluster_member(membership, change->remove);
    /* The membership code handles an unknown member. A tolerance of 0 promises no redundancy. */
    if (removed == NULL || !is_replica(removed) || tolerance == 0) {
        return true;
    }
    struct replicas left = replicas_without(membership, removed);
    /* A dead node is removed before its replacement is added. But an administrator can also make a
     * node look dead, by sealing it, so a majority of the minimum below must stay. Standbys have no
     * such bound, because all of them are dead after the loss of their region. The receiving node
     * copies this flag from the leader's report into the command, because apply must decide alike
     * on all members. */
    if (change->is_member_down) {
        return removed->standby || left.count >= tolerance + 1;
    }
    /* A majority of this many survives the tolerated failures. The zones matter only if the removal
     * loses one, so a cluster that has too few can still replace a member within its zone. */
    size_t minimum = 2 * tolerance + 1;
    return left.count >= minimum && (left.keeps_zone || left.zones >= minimum);
}

static bool is_removal(const Strongroom__Command *command)
{
    return command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER &&
           command->cluster->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_REMOVE;
}

enum sr_api_error sr_safeguards_check(struct sr_store *store, const Strongroom__Command *command)
{
    bool compacts = command->operation_case == STRONGROOM__COMMAND__OPERATION_COMPACTION;
    /* A command without a caller is a node's own, such as the leader's automatic compaction. */
    if ((!compacts && !is_removal(command)) || command->user == NULL) {
        return SR_API_NONE;
    }
    const struct sr_policy *policy = sr_policy_current(store);
    const struct sr_access *access = store->apply_context->access;
    /* Without a grace period, the caller could change the policy at once anyway. A cluster without
     * protected keys (subjects or audited prefixes) behaves like etcd. */
    if (policy == NULL || policy->erasure.grace_period_ms == 0 ||
        sr_access_protected_keys(access)->ranges.count == 0) {
        return SR_API_NONE;
    }
    /* The role root is not enough. Granting the role compact is a pending action itself. */
    if (compacts) {
        return sr_access_has_role(access, command->user, SR_ROLE_COMPACT)
                   ? SR_API_NONE
                   : SR_API_HISTORY_PROTECTED;
    }
    return keeps_enough_replicas(store, command->cluster, policy->cluster.zone_failure_tolerance)
               ? SR_API_NONE
               : SR_API_TOO_FEW_REPLICAS;
}
