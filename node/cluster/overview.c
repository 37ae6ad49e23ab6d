/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the membership's alarms, and the zone failures that the healthy voters can tolerate.
 */
#include "node/cluster/overview.h"

#include "proto/rpc.pb-c.h"
#include "storage/state/cluster/cluster_command.h"

static const char *zone_of(const Strongroom__Membership *membership, uint64_t id)
{
    const Strongroom__MemberInfo *member = sr_cluster_member(membership, id);
    return member != NULL ? member->zone : ""; /* it is being removed */
}

static void count_zones(const Strongroom__Membership *membership,
                        const struct sr_member_progress *progress, size_t count,
                        struct sr_cluster_overview *ret)
{
    struct sr_zone_member members[SR_MEMBERS_MAX];
    for (size_t i = 0; i < count; i++) {
        members[i] = (struct sr_zone_member){.id = progress[i].id,
                                             .name = "",
                                             .zone = zone_of(membership, progress[i].id),
                                             .voter = progress[i].role == SR_ROLE_VOTER,
                                             .healthy = progress[i].up && progress[i].caught_up};
    }
    ret->zones_survivable = sr_zones_survivable(members, count);
}

void sr_cluster_overview(struct sr_store *store, const struct sr_controller *controller,
                         const struct sr_member_progress *progress, size_t progress_count,
                         uint64_t age_ms, struct sr_cluster_overview *ret)
{
    *ret = (struct sr_cluster_overview){.zones_survivable = -1,
                                        .feature_level = sr_controller_feature_level(controller)};
    sr_controller_counts(controller, &ret->controller);
    ret->quarantined = sr_store_is_quarantined(store);
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    for (size_t i = 0; i < membership->n_alarms; i++) {
        bool corrupt = membership->alarms[i]->alarm == ETCDSERVERPB__ALARM_TYPE__CORRUPT;
        ret->alarms_corrupt += corrupt;
        ret->alarms_no_space += !corrupt;
        bool is_standby = sr_cluster_is_standby(membership, membership->alarms[i]->member_id);
        ret->standby_alarms_no_space += !corrupt && is_standby;
    }
    if (membership->epoch > 0 && age_ms <= SR_PROGRESS_AGE_MS_MAX) {
        count_zones(membership, progress, progress_count, ret);
    }
}
