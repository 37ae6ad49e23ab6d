/* SPDX-License-Identifier: Apache-2.0
 *
 * Begins a draft. Its lists are copies, so that members and alarms can come, go and change places.
 */
#include "storage/state/cluster_draft.h"

#include <string.h>

#include "base/check.h"

/* protobuf-c has NULL for an empty array, which memmove must not get. */
static void copy_list(void *to, const void *from, size_t size)
{
    memmove(to, size > 0 ? from : to, size);
}

void sr_membership_builder_init(struct sr_membership_builder *builder, const Strongroom__ClusterRecord *record,
                           uint64_t index)
{
    sr_check(record->n_members <= SR_MEMBERS_MAX && record->n_removed <= SR_REMOVED_MAX &&
             record->n_alarms <= SR_ALARMS_MAX && record->n_leaving <= SR_MEMBERS_MAX);
    builder->record = *record;
    builder->record.members = builder->members;
    builder->record.alarms = builder->alarms;
    builder->record.removed = builder->removed;
    builder->record.leaving = builder->leaving;
    copy_list(builder->members, record->members, record->n_members * sizeof(builder->members[0]));
    copy_list(builder->alarms, record->alarms, record->n_alarms * sizeof(builder->alarms[0]));
    copy_list(builder->removed, record->removed, record->n_removed * sizeof(builder->removed[0]));
    copy_list(builder->leaving, record->leaving, record->n_leaving * sizeof(builder->leaving[0]));
    strongroom__member_record__init(&builder->member);
    strongroom__alarm_record__init(&builder->alarm);
    builder->index = index;
    builder->changed = false;
}
