/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Cluster/MemberStatus tells what this node knows of the members. Who they are comes
 * from the cluster record, how far they are from what the leader last told.
 */
#include "base/check.h"
#include "node/api/cluster/v1.h"
#include "node/api/core/internal.h"
#include "node/cluster/member_health.h"
#include "node/net/certificates.h"
#include "node/peer/peers.h"
#include "proto/level.h"

/* A response, and what it points to. */
struct view {
    Strongroom__V1__MemberStatusResponse response;
    Strongroom__V1__Member members[SR_MEMBERS_MAX];
    Strongroom__V1__Member *member_pointers[SR_MEMBERS_MAX];
    char versions[SR_MEMBERS_MAX][SR_VERSION_BYTES];
    Strongroom__V1__Alarm alarms[SR_ALARMS_MAX];
    Strongroom__V1__Alarm *alarm_pointers[SR_ALARMS_MAX];
    char warnings[SR_CERTIFICATE_EXPIRIES_MAX][SR_CERTIFICATE_WARNING_BYTES];
    char *warning_pointers[SR_CERTIFICATE_EXPIRIES_MAX];
};

void api_describe_member(const Strongroom__MemberInfo *from, Strongroom__V1__Member *to)
{
    to->id = from->id;
    to->name = from->name;
    to->zone = from->zone;
    to->peer_address = from->peer_address;
    to->client_urls = from->client_urls;
    to->n_client_urls = from->n_client_urls;
    to->desired_role = from->voter ? STRONGROOM__V1__ROLE__VOTER : STRONGROOM__V1__ROLE__LEARNER;
    to->started = from->feature_level != 0;
    to->feature_level = from->feature_level;
}

static void add_members(struct view *view, const Strongroom__Membership *membership)
{
    sr_check(membership->n_members <= SR_MEMBERS_MAX);
    view->response.members = view->member_pointers;
    view->response.n_members = membership->n_members;
    for (size_t i = 0; i < membership->n_members; i++) {
        strongroom__v1__member__init(&view->members[i]);
        api_describe_member(membership->members[i], &view->members[i]);
        view->member_pointers[i] = &view->members[i];
    }
}

static void add_versions(struct view *view, const struct sr_api_env *env)
{
    for (size_t i = 0; env->version != NULL && i < view->response.n_members; i++) {
        env->version(env->arg, view->members[i].id, view->versions[i]);
        view->members[i].version = view->versions[i];
    }
}

static void add_alarms(struct view *view, const Strongroom__Membership *membership)
{
    sr_check(membership->n_alarms <= SR_ALARMS_MAX);
    view->response.alarms = view->alarm_pointers;
    view->response.n_alarms = membership->n_alarms;
    for (size_t i = 0; i < membership->n_alarms; i++) {
        strongroom__v1__alarm__init(&view->alarms[i]);
        view->alarms[i].member_id = membership->alarms[i]->member_id;
        view->alarms[i].alarm = (Etcdserverpb__AlarmType)membership->alarms[i]->alarm;
        view->alarms[i].index = membership->alarms[i]->index;
        view->alarm_pointers[i] = &view->alarms[i];
    }
}

static void add_warnings(struct view *view, const struct sr_certificates *certificates)
{
    struct sr_certificate_expiry expiries[SR_CERTIFICATE_EXPIRIES_MAX];
    size_t count = certificates == NULL ? 0 : sr_certificates_expiries(certificates, expiries);
    size_t used = 0;
    for (size_t i = 0; i < count; i++) {
        if (sr_certificate_warning(&expiries[i], view->warnings[used])) {
            view->warning_pointers[used] = view->warnings[used];
            used++;
        }
    }
    view->response.warnings = view->warning_pointers;
    view->response.n_warnings = used;
}

static Strongroom__V1__Role role_of(enum sr_role role)
{
    switch (role) {
    case SR_ROLE_VOTER:
        return STRONGROOM__V1__ROLE__VOTER;
    case SR_ROLE_LEARNER:
        return STRONGROOM__V1__ROLE__LEARNER;
    default:
        return STRONGROOM__V1__ROLE__NONE;
    }
}

static void add_progress(struct view *view, const struct sr_api *api,
                         const Strongroom__Membership *membership)
{
    const struct sr_api_env *env = api->env;
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = env->progress == NULL
                       ? 0
                       : env->progress(env->arg, progress, &view->response.progress_age_ms);
    count = view->response.progress_age_ms <= SR_PROGRESS_AGE_MS_MAX ? count : 0;
    view->response.has_progress = count > 0;
    for (size_t i = 0; i < view->response.n_members; i++) {
        Strongroom__V1__Member *member = &view->members[i];
        const struct sr_member_progress *one = api_progress_find(progress, count, member->id);
        if (one != NULL) {
            member->role = role_of(one->role);
            member->up = one->up;
            member->caught_up = one->caught_up && member->id != membership->restarting;
            member->rolled_back = one->rolled_back;
            member->match_index = one->match_index;
            int64_t lag = sr_member_lag(progress, count, one);
            member->lag_entries = lag < 0 ? 0 : (uint64_t)lag;
            member->snapshot_bytes = one->snapshot_bytes;
            member->snapshot_total_bytes = one->snapshot_total;
        } else if (count == 0) { /* the record is all that is known */
            member->role = member->desired_role;
        }
    }
    struct sr_zone_member zones[SR_MEMBERS_MAX];
    if (api_zone_members(api, membership, zones)) {
        view->response.zone_failure_tolerance = sr_zones_survivable(zones, membership->n_members);
    }
}

static Strongroom__V1__Scrub scrub_of(const struct sr_store *store)
{
    const struct sr_store_metrics *metrics = sr_store_metrics(store);
    Strongroom__V1__Scrub scrub = STRONGROOM__V1__SCRUB__INIT;
    scrub.percent = (uint32_t)sr_gauge_read(&metrics->scrub_percent);
    scrub.completed_ms = (uint64_t)sr_gauge_read(&metrics->scrub_completed_s) * 1000;
    return scrub;
}

void api_member_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    const struct sr_api_env *env = api->env;
    struct sr_consensus_info info;
    sr_consensus_info(env->consensus, &info);
    Strongroom__Membership *membership = api_membership(api);
    struct view view = {.response = STRONGROOM__V1__MEMBER_STATUS_RESPONSE__INIT};
    Strongroom__V1__Scrub scrub = scrub_of(env->store);
    view.response.scrub = &scrub;
    view.response.version = (char[]){STRONGROOM_VERSION};
    view.response.leader = info.leader;
    view.response.epoch = membership->epoch;
    view.response.feature_level =
        env->feature_level == NULL ? SR_FEATURE_LEVEL : env->feature_level(env->arg);
    add_members(&view, membership);
    add_versions(&view, env);
    add_alarms(&view, membership);
    add_progress(&view, api, membership);
    add_warnings(&view, env->certificates);
    api_reply(api, call, sr_store_revision(api->env->store), &view.response.base);
    strongroom__membership__free_unpacked(membership, NULL);
}
