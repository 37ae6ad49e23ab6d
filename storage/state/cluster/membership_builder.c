/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds and copies the parts of a membership for the commands (membership_builder.h). Other threads
 * share the current membership, so nothing in it is edited in place.
 */
#include "storage/state/cluster/membership_builder.h"

#include <limits.h>
#include <string.h>

#include "base/check.h"
#include "storage/state/cluster/cluster.h"

/* protobuf-c has NULL for an empty array, which memmove must not get. */
static void copy_list(void *to, const void *from, size_t size)
{
    memmove(to, size > 0 ? from : to, size);
}

void sr_membership_builder_init(struct sr_membership_builder *builder,
                                const Strongroom__Membership *membership, uint64_t index)
{
    sr_check(membership->n_members <= SR_MEMBERS_MAX && membership->n_removed <= SR_REMOVED_MAX &&
             membership->n_alarms <= SR_ALARMS_MAX && membership->n_leaving <= SR_MEMBERS_MAX);
    builder->membership = *membership;
    builder->membership.members = builder->members;
    builder->membership.alarms = builder->alarms;
    builder->membership.removed = builder->removed;
    builder->membership.leaving = builder->leaving;
    copy_list(builder->members, membership->members,
              membership->n_members * sizeof(builder->members[0]));
    copy_list(builder->alarms, membership->alarms,
              membership->n_alarms * sizeof(builder->alarms[0]));
    copy_list(builder->removed, membership->removed,
              membership->n_removed * sizeof(builder->removed[0]));
    copy_list(builder->leaving, membership->leaving,
              membership->n_leaving * sizeof(builder->leaving[0]));
    strongroom__member_info__init(&builder->member);
    strongroom__alarm_info__init(&builder->alarm);
    builder->index = index;
    builder->changed = false;
}

size_t sr_membership_position(const Strongroom__Membership *membership, uint64_t id)
{
    size_t at = 0;
    while (at < membership->n_members && membership->members[at]->id != id) {
        at++;
    }
    return at;
}

bool sr_cluster_is_standby(const Strongroom__Membership *membership, uint64_t id)
{
    const Strongroom__MemberInfo *member = sr_cluster_member(membership, id);
    return member != NULL && member->standby;
}

bool sr_membership_has_removed(const Strongroom__Membership *membership, uint64_t id)
{
    for (size_t i = 0; i < membership->n_removed; i++) {
        if (membership->removed[i] == id) {
            return true;
        }
    }
    return false;
}

/* Returns the lowest level, because every member must be able to apply each command. A member that
 * has never started has level 0, and is skipped, or adding one would lower the cluster's level to
 * 0. */
unsigned sr_cluster_feature_level(const Strongroom__Membership *membership)
{
    unsigned level = UINT_MAX;
    for (size_t i = 0; i < membership->n_members; i++) {
        unsigned one = membership->members[i]->feature_level;
        level = one > 0 && one < level ? one : level;
    }
    return level == UINT_MAX ? 0 : level;
}

bool sr_membership_edit_member(struct sr_membership_builder *builder, uint64_t id)
{
    size_t at = sr_membership_position(&builder->membership, id);
    if (at == builder->membership.n_members) {
        return false;
    }
    builder->member = *builder->members[at];
    builder->members[at] = &builder->member;
    return true;
}

void sr_membership_insert_member(struct sr_membership_builder *builder,
                                 const Strongroom__MemberInfo *member)
{
    sr_check(builder->membership.n_members < SR_MEMBERS_MAX);
    size_t at = builder->membership.n_members++;
    builder->member = *member;
    while (at > 0 && builder->members[at - 1]->id > member->id) {
        builder->members[at] = builder->members[at - 1];
        at--;
    }
    builder->members[at] = &builder->member;
    builder->changed = true;
}
