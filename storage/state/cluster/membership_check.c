/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates a membership, the replicated list of members and alarms. Commands copy its lists into
 * arrays of a fixed size, and insert into them by their order, so a malformed one from a snapshot
 * or a disk must not be loaded.
 *
 * Apply also checks the result of each command, and rejects the command if that is invalid.
 * Otherwise it could store a membership with which no node can start. A rule that is added here
 * must therefore hold for every membership that is already stored.
 */
#include <string.h>

#include "proto/generation.h"
#include "proto/limits.h"
#include "proto/lineage.h"
#include "proto/member.h"
#include "proto/rpc.pb-c.h"
#include "storage/encryption/archive_key.h"
#include "storage/state/cluster/cluster_command.h"
#include "storage/state/subject/erasure_state.h"

/* Whether member @i is valid, in order, and differs from those before it. Peers are reached by
 * their addresses and identified by the names in their certificates, so both must be unique. The
 * strict order of the IDs also excludes duplicates among them. */
static bool has_valid_member(const Strongroom__Membership *membership, size_t i)
{
    const Strongroom__MemberInfo *member = membership->members[i];
    /* Level 0 means that the member has never started. It may then have no name yet. */
    bool may_be_vacant = member->feature_level == 0;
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

/* The same for alarm @i, which must belong to a member, or with ID 0 to the cluster. The strict
 * order excludes duplicates, which is what bounds the number of alarms when one is raised. */
static bool has_valid_alarm(const Strongroom__Membership *membership, size_t i)
{
    const Strongroom__AlarmInfo *alarm = membership->alarms[i];
    return sr_cluster_is_alarm(alarm->alarm) &&
           (alarm->member_id == 0 || sr_cluster_member(membership, alarm->member_id) != NULL) &&
           (i == 0 || sr_cluster_alarm_is_before(membership->alarms[i - 1], alarm));
}

/* Whether the leaving member @i is valid, unique, and no longer a member. Such a member has been
 * removed, but others still need its address, because it votes until it has left the Raft
 * configuration. The list is in the order of removal, and not of IDs. Only a member that has
 * started is put on it, so each has a name. */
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

/* Checks the slots with which configured nodes may join a restored cluster. A node claims one with
 * only its certificate, so each must have a name. Conflicts with members need no check here,
 * because claiming a slot adds it as a member, which rejects a duplicate ID, name, or address. */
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
    /* Epoch 0 stands for "no membership yet", and is never stored. parent_key is empty unless the
     * cluster was promoted from one with a backup signing key. It is later read as a key of the
     * full size. `lineage` and `restored` are the signed records of the promotions and the restore
     * that led to this cluster. Only their form is checked here, on which the verification of their
     * signatures relies. abandoned_clusters lists the clusters that a restore has superseded, and
     * has the limit with which the restore collects them. */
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
    /* An ID cannot be reused while it is listed as removed. Its node may still be running, and
     * would be accepted again. */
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
    /* Without a voter, the cluster could not commit even the command that adds one. */
    return voters > 0 && has_valid_reserved(membership);
}
