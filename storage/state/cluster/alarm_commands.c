/* SPDX-License-Identifier: Apache-2.0
 *
 * Raises and clears etcd's alarms, which are a part of the membership. They stay sorted and unique,
 * and each is of a member, or of the entire cluster.
 */
#include "storage/state/cluster/membership_builder.h"

#include "base/check.h"
#include "proto/rpc.pb-c.h"
#include "storage/state/cluster/cluster.h"

static size_t find_alarm(const Strongroom__Membership *membership,
                         const Strongroom__AlarmInfo *alarm)
{
    size_t at = 0;
    while (at < membership->n_alarms && (membership->alarms[at]->member_id != alarm->member_id ||
                                         membership->alarms[at]->alarm != alarm->alarm)) {
        at++;
    }
    return at;
}

bool sr_cluster_is_alarm(uint32_t alarm)
{
    return alarm == ETCDSERVERPB__ALARM_TYPE__NOSPACE || alarm == ETCDSERVERPB__ALARM_TYPE__CORRUPT;
}

bool sr_cluster_alarm_is_before(const Strongroom__AlarmInfo *a, const Strongroom__AlarmInfo *b)
{
    return a->member_id < b->member_id || (a->member_id == b->member_id && a->alarm < b->alarm);
}

/* A member raises its NOSPACE alarm again when it loses or regains the space for audited reads. */
static void update_alarm(struct sr_membership_builder *builder, size_t at,
                         const Strongroom__AlarmInfo *alarm)
{
    if (builder->alarms[at]->has_space_for_reads != alarm->has_space_for_reads) {
        builder->alarm = *builder->alarms[at];
        builder->alarm.has_space_for_reads = alarm->has_space_for_reads;
        builder->alarms[at] = &builder->alarm;
        builder->changed = true;
    }
}

enum sr_api_error sr_alarm_apply_raise(struct sr_membership_builder *builder,
                                       const Strongroom__AlarmInfo *alarm)
{
    if (!sr_cluster_is_alarm(alarm->alarm)) {
        return SR_API_ALARM_INVALID;
    }
    /* ID 0 raises the alarm for the entire cluster. */
    if (alarm->member_id != 0 &&
        sr_cluster_member(&builder->membership, alarm->member_id) == NULL) {
        return SR_API_MEMBER_NOT_FOUND;
    }
    size_t existing = find_alarm(&builder->membership, alarm);
    if (existing < builder->membership.n_alarms) {
        update_alarm(builder, existing, alarm);
        return SR_API_NONE;
    }
    sr_check(builder->membership.n_alarms < SR_ALARMS_MAX); /* there are no duplicates */
    builder->alarm = *alarm;
    /* An alarm can name the log entry that it is about, so that the status shows at which entry a
     * consistency check found a divergence. Otherwise it gets the one that raises it. */
    if (builder->alarm.index == 0) {
        builder->alarm.index = builder->index;
    }
    /* A membership with unsorted alarms is invalid, because membership_check.c relies on their
     * order to exclude duplicates. */
    size_t at = builder->membership.n_alarms++;
    for (; at > 0 && sr_cluster_alarm_is_before(alarm, builder->alarms[at - 1]); at--) {
        builder->alarms[at] = builder->alarms[at - 1];
    }
    builder->alarms[at] = &builder->alarm;
    builder->changed = true;
    return SR_API_NONE;
}

enum sr_api_error sr_alarm_apply_clear(struct sr_membership_builder *builder,
                                       const Strongroom__AlarmInfo *alarm)
{
    if (!sr_cluster_is_alarm(alarm->alarm)) {
        return SR_API_ALARM_INVALID;
    }
    size_t at = find_alarm(&builder->membership, alarm);
    if (at == builder->membership.n_alarms) {
        return SR_API_NONE;
    }
    builder->membership.n_alarms--;
    for (; at < builder->membership.n_alarms; at++) {
        builder->alarms[at] = builder->alarms[at + 1];
    }
    builder->changed = true;
    return SR_API_NONE;
}
