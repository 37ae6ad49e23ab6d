/* SPDX-License-Identifier: Apache-2.0
 *
 * Begins a draft. Its lists are copies, so that members and alarms can come, go and change places.
 */
#include "storage/state/cluster/membership_builder.h"

#include <string.h>

#include "base/check.h"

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
