/* SPDX-License-Identifier: Apache-2.0
 *
 * A draft of the next cluster record. It points into the current record and into the change. Only
 * the member or alarm that differs has a struct of its own in the draft. The draft lives until it
 * is packed. Only for use inside storage/state/.
 */
#ifndef SR_STORAGE_STATE_CLUSTER_MEMBERSHIP_BUILDER_H
#define SR_STORAGE_STATE_CLUSTER_MEMBERSHIP_BUILDER_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/api_error.h"
#include "proto/cluster.pb-c.h"
#include "proto/limits.h"

struct sr_membership_builder {
    Strongroom__Membership membership;
    Strongroom__MemberInfo *members[SR_MEMBERS_MAX];
    Strongroom__AlarmInfo *alarms[SR_ALARMS_MAX];
    uint64_t removed[SR_REMOVED_MAX];
    Strongroom__MemberInfo *leaving[SR_MEMBERS_MAX];
    Strongroom__MemberInfo member; /* the new version of the member that changes */
    Strongroom__AlarmInfo alarm;
    uint64_t index;
    bool changed;
};

/* @membership must outlive @builder, and be within its bounds. @index is that of the log entry with
 * the change. */
void sr_membership_builder_init(struct sr_membership_builder *builder,
                                const Strongroom__Membership *membership, uint64_t index);

/* Changes of the alarms (cluster_alarms.c). */
enum sr_api_error sr_cluster_raise_alarm(struct sr_membership_builder *builder,
                                         const Strongroom__AlarmInfo *alarm);
enum sr_api_error sr_cluster_clear_alarm(struct sr_membership_builder *builder,
                                         const Strongroom__AlarmInfo *alarm);

#endif
