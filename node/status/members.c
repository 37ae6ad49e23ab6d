/* SPDX-License-Identifier: Apache-2.0
 *
 * Combines the membership with the leader's progress report into a MemberStatusResponse.
 */
#include "node/status/members.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/cluster/member_health.h"
#include "node/cluster/restart_lock.h"

void sr_member_describe(const Strongroom__MemberInfo *from, Strongroom__V1__Member *to)
{
    to->id = from->id;
    to->name = from->name;
    to->zone = from->zone;
    to->region = from->region;
    to->peer_address = from->peer_address;
    to->client_urls = from->client_urls;
    to->n_client_urls = from->n_client_urls;
    to->desired_role = from->voter     ? STRONGROOM__V1__ROLE__VOTER
                       : from->standby ? STRONGROOM__V1__ROLE__STANDBY
                                       : STRONGROOM__V1__ROLE__LEARNER;
    to->started = from->feature_level != 0;
    to->has_repair_key = from->repair_key.len > 0;
    to->feature_level = from->feature_level;
}

static int compare_names(const void *a, const void *b)
{
    return strverscmp((*(Strongroom__V1__Member *const *)a)->name,
                      (*(Strongroom__V1__Member *const *)b)->name);
}

static void add_members(struct sr_member_status *status, const Strongroom__Membership *membership)
{
    sr_check(membership->n_members <= SR_MEMBERS_MAX);
    status->response.members = status->member_pointers;
    status->response.n_members = membership->n_members;
    for (size_t i = 0; i < membership->n_members; i++) {
        strongroom__v1__member__init(&status->members[i]);
        sr_member_describe(membership->members[i], &status->members[i]);
        status->members[i].version = status->versions[i];
        status->member_pointers[i] = &status->members[i];
    }
    qsort(status->member_pointers, membership->n_members, sizeof(status->member_pointers[0]),
          compare_names);
}

static void add_alarms(struct sr_member_status *status, const Strongroom__Membership *membership)
{
    sr_check(membership->n_alarms <= SR_ALARMS_MAX);
    status->response.alarms = status->alarm_pointers;
    status->response.n_alarms = membership->n_alarms;
    for (size_t i = 0; i < membership->n_alarms; i++) {
        strongroom__v1__alarm__init(&status->alarms[i]);
        status->alarms[i].member_id = membership->alarms[i]->member_id;
        status->alarms[i].alarm = (Etcdserverpb__AlarmType)membership->alarms[i]->alarm;
        status->alarms[i].index = membership->alarms[i]->index;
        status->alarm_pointers[i] = &status->alarms[i];
    }
}

Strongroom__V1__Role sr_member_role(enum sr_role role, bool is_standby)
{
    switch (role) {
    case SR_ROLE_VOTER:
        return STRONGROOM__V1__ROLE__VOTER;
    case SR_ROLE_LEARNER:
        return is_standby ? STRONGROOM__V1__ROLE__STANDBY : STRONGROOM__V1__ROLE__LEARNER;
    default:
        return STRONGROOM__V1__ROLE__NONE;
    }
}

static void add_progress(struct sr_member_status *status,
                         const struct sr_member_status_input *input)
{
    const Strongroom__Membership *membership = input->membership;
    const struct sr_member_progress *progress = input->progress;
    size_t count = input->progress_age_ms <= SR_PROGRESS_AGE_MS_MAX ? input->progress_count : 0;
    status->response.progress_age_ms = input->progress_age_ms;
    status->response.has_progress = count > 0;
    for (size_t i = 0; i < status->response.n_members; i++) {
        Strongroom__V1__Member *member = &status->members[i];
        const struct sr_member_progress *one = sr_member_progress_find(progress, count, member->id);
        if (one != NULL) {
            member->role = sr_member_role(one->role, membership->members[i]->standby);
            member->up = one->up;
            member->caught_up = one->caught_up && member->id != membership->restarting;
            member->rolled_back = one->rolled_back;
            member->match_index = one->match_index;
            member->lag_ms = one->lag_ms;
            int64_t lag = sr_member_lag(progress, count, one);
            member->lag_entries = lag < 0 ? 0 : (uint64_t)lag;
            member->snapshot_bytes = one->snapshot_bytes;
            member->snapshot_total_bytes = one->snapshot_total;
        } else if (count == 0) { /* no progress is known */
            member->role = member->desired_role;
        }
    }
    if (count > 0) {
        struct sr_zone_member zones[SR_MEMBERS_MAX];
        sr_restart_lock_health(membership, progress, count, 0, zones);
        status->response.zones_survivable = sr_zones_survivable(zones, membership->n_members);
    }
}

void sr_member_status_build(const struct sr_member_status_input *input,
                            struct sr_member_status *ret)
{
    const struct sr_store_metrics *metrics = sr_store_metrics(input->store);
    *ret = (struct sr_member_status){.response = STRONGROOM__V1__MEMBER_STATUS_RESPONSE__INIT,
                                     .scrub = STRONGROOM__V1__SCRUB__INIT};
    ret->scrub.percent = (uint32_t)sr_gauge_read(&metrics->scrub_percent);
    ret->scrub.completed_ms = (uint64_t)sr_gauge_read(&metrics->scrub_completed_s) * 1000;
    ret->response.scrub = &ret->scrub;
    ret->response.version = sr_unconst(STRONGROOM_VERSION);
    ret->response.leader = input->leader;
    ret->response.epoch = input->membership->epoch;
    ret->response.feature_level = input->feature_level;
    add_members(ret, input->membership);
    add_alarms(ret, input->membership);
    add_progress(ret, input);
}
