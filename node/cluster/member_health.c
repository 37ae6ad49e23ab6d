/* SPDX-License-Identifier: Apache-2.0
 *
 * Combines the membership with the leader's progress report, for the safety rules.
 */
#include "node/cluster/member_health.h"

#include "proto/member.h"
#include "proto/rpc.pb-c.h"

const struct sr_member_progress *sr_member_progress_find(const struct sr_member_progress *progress,
                                                         size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++) {
        if (progress[i].id == id) {
            return &progress[i];
        }
    }
    return NULL;
}

void sr_member_health(const Strongroom__Membership *membership,
                      const struct sr_member_progress *progress, size_t count,
                      struct sr_zone_member *out)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        const struct sr_member_progress *one = sr_member_progress_find(progress, count, member->id);
        out[i] = (struct sr_zone_member){
            .id = member->id,
            .name = member->name,
            .zone = member->zone,
            .voter = one != NULL && one->role == SR_ROLE_VOTER,
            .healthy =
                one != NULL && one->up && one->caught_up &&
                !sr_cluster_has_alarm(membership, member->id, ETCDSERVERPB__ALARM_TYPE__CORRUPT)};
    }
}

int64_t sr_member_lag(const struct sr_member_progress *progress, size_t count,
                      const struct sr_member_progress *one)
{
    uint64_t last = 0; /* the longest log is the leader's */
    for (size_t i = 0; i < count; i++) {
        last = progress[i].match_index > last ? progress[i].match_index : last;
    }
    return !one->up && one->match_index == 0 ? -1 : (int64_t)(last - one->match_index);
}
