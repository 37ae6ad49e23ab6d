/* SPDX-License-Identifier: Apache-2.0
 *
 * Combines the membership with the replication progress that the leader last reported. Either may
 * be unavailable.
 */
#include "node/admin/members_view.h"

#include <string.h>

#include "node/cluster/member_health.h"
#include "proto/rpc.pb-c.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/cluster/cluster_command.h"

void sr_admin_members_get(const struct sr_admin_options *node, struct sr_admin_members *ret)
{
    *ret = (struct sr_admin_members){0};
    sr_consensus_info(node->consensus, &ret->info);
    ret->membership = sr_store_membership(node->store);
    ret->is_standby = sr_cluster_is_standby(ret->membership, node->member_id);
    ret->progress_count =
        sr_consensus_progress(node->consensus, ret->progress, &ret->progress_age_ms);
    ret->has_zones = ret->membership->epoch > 0 && ret->progress_count > 0 &&
                     ret->membership->n_members <= SR_MEMBERS_MAX &&
                     ret->progress_age_ms <= SR_PROGRESS_AGE_MS_MAX;
    if (ret->has_zones) {
        struct sr_zone_member zones[SR_MEMBERS_MAX];
        sr_member_health(ret->membership, ret->progress, ret->progress_count, zones);
        ret->zones_survivable = sr_zones_survivable(zones, ret->membership->n_members);
    }
}

void sr_admin_members_free(struct sr_admin_members *view)
{
    sr_shared_unref(view->membership);
}

const struct sr_member_progress *sr_admin_progress(const struct sr_admin_members *view,
                                                   uint64_t member)
{
    return sr_member_progress_find(view->progress, view->progress_count, member);
}

bool sr_admin_is_current_voter(const struct sr_admin_options *node)
{
    struct sr_admin_members view;
    sr_admin_members_get(node, &view);
    const struct sr_member_progress *own = sr_admin_progress(&view, node->member_id);
    bool is_current = own != NULL && view.progress_age_ms <= SR_PROGRESS_AGE_MS_MAX &&
                      own->role == SR_ROLE_VOTER && own->caught_up && !own->rolled_back &&
                      view.membership->restarting != node->member_id;
    sr_admin_members_free(&view);
    return is_current;
}

bool sr_admin_is_joining(const struct sr_admin_options *node)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
    const Strongroom__MemberInfo *self = sr_cluster_member(membership, node->member_id);
    return info.leader != 0 && info.role != SR_ROLE_VOTER &&
           (self == NULL || !self->standby || self->feature_level == 0);
}

/* A member is also not caught up during a burst of writes, or if its disk is nearly full. It still
 * serves reads then, and must stay ready. */
static bool is_behind(const struct sr_admin_options *node)
{
    struct sr_admin_members view;
    sr_admin_members_get(node, &view);
    const struct sr_member_progress *own = sr_admin_progress(&view, node->member_id);
    bool is_far = own != NULL && view.progress_age_ms <= SR_PROGRESS_AGE_MS_MAX &&
                  sr_member_is_far_behind(own);
    sr_admin_members_free(&view);
    return is_far;
}

struct sr_health sr_admin_health(const struct sr_admin_options *node, struct sr_err *err)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    struct sr_cluster_overview overview;
    node->overview(node->arg, &overview);
    int status = sr_store_failure(node->store, err);
    return (struct sr_health){
        .store_status = status,
        .store_text = status == SR_OK ? "" : err->text,
        .has_leader = info.leader != 0,
        .is_learner = info.role == SR_ROLE_LEARNER,
        .is_behind = is_behind(node),
        .has_space = sr_store_has_space(node->store),
        .log_full = info.log_full,
        .disk_stall_ms = info.disk_stall_ms,
        .quarantined = overview.quarantined,
        .alarm_corrupt = (sr_store_alarms(node->store) & SR_ALARM_CORRUPT) != 0,
        .alarm_no_space = overview.alarms_no_space > overview.standby_alarms_no_space,
        .stopping = atomic_load(node->stopping)};
}

void sr_admin_certificate_warnings(const struct sr_admin_options *node, struct sr_buf *page)
{
    struct sr_certificate_expiry expiries[SR_CERTIFICATE_EXPIRIES_MAX];
    const struct sr_certificates *certificates = node->certificates;
    size_t count = certificates == NULL ? 0 : sr_certificates_expiries(certificates, expiries);
    char text[SR_CERTIFICATE_WARNING_BYTES];
    for (size_t i = 0; i < count; i++) {
        if (sr_certificate_warning(&expiries[i], text)) {
            sr_buf_append(page, "[!]", 3);
            sr_buf_append(page, text, strlen(text));
            sr_buf_append(page, "\n", 1);
        }
    }
}
