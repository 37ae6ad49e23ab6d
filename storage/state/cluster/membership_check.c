/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the invariants of a membership from a snapshot or from disk. Commands preserve these
 * invariants and rely on them.
 */
#include <string.h>

#include "proto/generation.h"
#include "proto/limits.h"
#include "proto/lineage.h"
#include "proto/member.h"
#include "proto/rpc.pb-c.h"
#include "storage/encryption/archive_key.h"
#include "storage/state/cluster/cluster_command.h"
#include "storage/state/erasure/erasure_state.h"

/* Whether member @i is valid, in order, and differs from those before it. */
static bool has_valid_member(const Strongroom__Membership *membership, size_t i)
{
    const Strongroom__MemberInfo *member = membership->members[i];
    bool may_be_vacant = member->feature_level == 0; /* it has not published itself */
    if (!sr_is_member(member, may_be_vacant) ||
        (i > 0 && membership->members[i - 1]->id >= member->id)) {
        return false;
    }
    for (size_t k = 0; k < i; k++) {
        const Strongroom__MemberInfo *other = membership->members[k];
        if (strcmp(other->peer_address, member->peer_address) == 0 ||
            (member->name[0] != 0 && strcmp(other->name, member->name) == 0)) {
            return false;
        }
    }
    return true;
}

/* The same for alarm @i, which must belong to a member, or with ID 0 to the cluster. */
static bool has_valid_alarm(const Strongroom__Membership *membership, size_t i)
{
    const Strongroom__AlarmInfo *alarm = membership->alarms[i];
    return sr_cluster_is_alarm(alarm->alarm) &&
           (alarm->member_id == 0 || sr_cluster_member(membership, alarm->member_id) != NULL) &&
           (i == 0 || sr_cluster_alarm_is_before(membership->alarms[i - 1], alarm));
}

/* The same for the leaving member @i. */
static bool has_valid_leaving(const Strongroom__Membership *membership, size_t i)
{
    const Strongroom__MemberInfo *member = membership->leaving[i];
    for (size_t k = 0; k < i; k++) {
        if (membership->leaving[k]->id == member->id) {
            return false;
        }
    }
    return sr_is_member(member, false) && sr_cluster_member(membership, member->id) == NULL;
}

static bool has_valid_reserved(const Strongroom__Membership *membership)
{
    for (size_t i = 0; i < membership->n_reserved; i++) {
        if (!sr_is_member(membership->reserved[i], false)) {
            return false;
        }
    }
    return membership->n_reserved <= SR_MEMBERS_MAX;
}

bool sr_membership_is_valid(const Strongroom__Membership *membership)
{
    size_t voters = 0;
    if (membership->epoch == 0 || membership->n_members > SR_MEMBERS_MAX ||
        membership->n_removed > SR_REMOVED_MAX || membership->n_alarms > SR_ALARMS_MAX ||
        membership->n_leaving > SR_MEMBERS_MAX || !sr_lineage_is_valid(membership->lineage) ||
        membership->n_abandoned_clusters > SR_ABANDONED_CLUSTERS_MAX ||
        !sr_signed_generation_is_valid(membership->restored) ||
        (membership->parent_key.len != 0 && membership->parent_key.len != SR_SIGNING_BYTES)) {
        return false;
    }
    for (size_t i = 0; i < membership->n_members; i++) {
        if (!has_valid_member(membership, i)) {
            return false;
        }
        voters += membership->members[i]->voter;
    }
    for (size_t i = 0; i < membership->n_removed; i++) {
        if (sr_cluster_member(membership, membership->removed[i]) != NULL) {
            return false;
        }
    }
    for (size_t i = 0; i < membership->n_alarms; i++) {
        if (!has_valid_alarm(membership, i)) {
            return false;
        }
    }
    for (size_t i = 0; i < membership->n_leaving; i++) {
        if (!has_valid_leaving(membership, i)) {
            return false;
        }
    }
    return voters > 0 && has_valid_reserved(membership);
}
