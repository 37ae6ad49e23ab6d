/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Maintenance service. Defragment responds once the compacted copy is complete and this node
 * holds the restart lock, since the restart that installs the copy would close the call.
 */
#include "node/api/maintenance/maintenance.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "node/api/auth/auth.h"
#include "node/api/cluster/cluster.h"
#include "node/cluster/defragment_queue.h"
#include "proto/gateway.h"
#include "proto/member.h"
#include "storage/state/cluster/cluster.h"

struct defragment_call {
    struct api_stream stream;
    uint64_t number; /* of its request */
};

static void poll_result(struct sr_api *api, struct api_stream *stream, uint64_t now_ns)
{
    (void)now_ns;
    struct sr_call *call = stream->call;
    struct sr_err result;
    if (!sr_defragment_result(api->env->defragment,
                              sr_container(stream, struct defragment_call, stream)->number,
                              &result)) {
        return;
    }
    api_stream_cancel(api, stream);
    if (result.status == SR_OK) {
        sr_call_reply(call, api_reply_buffer(api)); /* no header, as in etcd */
        return;
    }
    sr_err_prefix(&result, "strongroom: defragmentation failed");
    sr_call_fail(call, SR_API_DEFRAGMENTATION_FAILED, result.text);
}

static void free_call(struct sr_api *api, struct api_stream *stream)
{
    sr_defragment_leave(api->env->defragment);
    sr_free(sr_container(stream, struct defragment_call, stream));
}

static void handle_defragment(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_stream_kind kind = {
        .tick = poll_result, .free = free_call, .ignores_node_state = true};
    (void)message;
    struct defragment_call *waiter = sr_zalloc(sizeof(*waiter));
    sr_log(SR_LOG_INFO, "api", "defragmentation requested", "by=\"%s\"", api_actor(call));
    waiter->number = sr_defragment_request(api->env->defragment);
    api_stream_open(api, &waiter->stream, call, &kind);
}

static void handle_downgrade(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)api;
    (void)message;
    sr_call_fail_api(call, SR_API_NO_DOWNGRADE);
}

/* Alarms are part of the membership. Most are raised by the consistency check or by an operator,
 * and stay until they are cleared. Each member raises and clears its own NOSPACE (decision 0015),
 * and lists it even before it is replicated. */

/* The replicated alarms, and this member's own NOSPACE. */
#define API_ALARMS_MAX (SR_ALARMS_MAX + 1)

static void fill_alarm(Etcdserverpb__AlarmMember *out, uint64_t member,
                       Etcdserverpb__AlarmType type)
{
    etcdserverpb__alarm_member__init(out);
    out->memberid = member;
    out->alarm = type;
}

static bool matches_type(Etcdserverpb__AlarmType requested, uint32_t type)
{
    return requested == ETCDSERVERPB__ALARM_TYPE__NONE || (uint32_t)requested == type;
}

static size_t list_alarms(const struct sr_api *api, Etcdserverpb__AlarmType type,
                          Etcdserverpb__AlarmMember out[API_ALARMS_MAX])
{
    const struct sr_api_env *env = api->env;
    bool own = matches_type(type, ETCDSERVERPB__ALARM_TYPE__NOSPACE) && !api_has_space(env);
    size_t count = 0;
    SR_SHARED const Strongroom__Membership *membership = api_membership(api);
    sr_check(membership->n_alarms <= SR_ALARMS_MAX);
    for (size_t i = 0; i < membership->n_alarms; i++) {
        const Strongroom__AlarmInfo *alarm = membership->alarms[i];
        if (matches_type(type, alarm->alarm)) {
            fill_alarm(&out[count++], alarm->member_id, (Etcdserverpb__AlarmType)alarm->alarm);
            own = own && (alarm->member_id != env->member_id ||
                          alarm->alarm != ETCDSERVERPB__ALARM_TYPE__NOSPACE);
        }
    }
    if (own) {
        fill_alarm(&out[count++], env->member_id, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
    }
    return count;
}

static void reply_alarms(struct sr_api *api, struct sr_call *call, Etcdserverpb__AlarmType type)
{
    Etcdserverpb__AlarmMember alarms[API_ALARMS_MAX];
    Etcdserverpb__AlarmMember *pointers[API_ALARMS_MAX];
    Etcdserverpb__AlarmResponse response = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    response.n_alarms = list_alarms(api, type, alarms);
    response.alarms = pointers;
    for (size_t i = 0; i < response.n_alarms; i++) {
        pointers[i] = &alarms[i];
    }
    api_reply(api, call, sr_store_revision(api->env->store), &response.base);
}

static void reply_change(struct sr_api *api, struct sr_call *call, uint64_t member,
                         const struct sr_result *result)
{
    (void)member;
    api_reply_body(api, call, result->revision, result->term, sr_buf_bytes(&result->body));
}

static void change_alarm(struct sr_api *api, struct sr_call *call,
                         const Etcdserverpb__AlarmRequest *request, bool raise)
{
    SR_SHARED const Strongroom__Membership *membership = api_change_open(api, call);
    if (membership == NULL) {
        return;
    }
    Strongroom__AlarmInfo alarm = STRONGROOM__ALARM_INFO__INIT;
    alarm.member_id = request->memberid;
    alarm.alarm = (uint32_t)request->alarm;
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    if (raise) {
        change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_RAISE;
        change.raise = &alarm;
    } else {
        change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_CLEAR;
        change.clear = &alarm;
    }
    api_change(api, call, membership, &change,
               &(struct api_change){.finish = reply_change, .member = request->memberid});
}

static void handle_alarm(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__AlarmRequest *request = (Etcdserverpb__AlarmRequest *)message;
    bool raise = request->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    if (request->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET) {
        reply_alarms(api, call, request->alarm);
    } else if (!raise && request->action != ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE) {
        sr_call_fail_api(call, SR_API_ALARM_ACTION_INVALID);
    } else if (request->alarm == ETCDSERVERPB__ALARM_TYPE__NONE) {
        Etcdserverpb__AlarmResponse empty = ETCDSERVERPB__ALARM_RESPONSE__INIT;
        api_reply(api, call, sr_store_revision(api->env->store),
                  &empty.base); /* etcd does the same */
    } else {
        change_alarm(api, call, request, raise);
    }
}

/* Listing alarms does not require an administrator. */
static unsigned alarm_flags(unsigned flags, const ProtobufCMessage *message)
{
    return ((const Etcdserverpb__AlarmRequest *)message)->action ==
                   ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET
               ? (flags & ~(unsigned)ADMIN_ONLY) | DIAGNOSTIC
               : flags;
}

/* ---- Status: served from local state ---- */

/* The errors in a Status, with etcd's texts: no leader, and each alarm. */
struct status_errors {
    char texts[SR_ALARMS_MAX + 2][64];
    char *pointers[SR_ALARMS_MAX + 2];
    size_t count;
};

static char *add_error(struct status_errors *errors)
{
    sr_check(errors->count < sizeof(errors->texts) / sizeof(errors->texts[0]));
    errors->pointers[errors->count] = errors->texts[errors->count];
    return errors->texts[errors->count++];
}

static void list_errors(const struct sr_api *api, struct status_errors *errors, bool has_leader)
{
    Etcdserverpb__AlarmMember alarms[API_ALARMS_MAX];
    size_t count = list_alarms(api, ETCDSERVERPB__ALARM_TYPE__NONE, alarms);
    if (!has_leader) {
        snprintf(add_error(errors), sizeof(errors->texts[0]), "etcdserver: no leader");
    }
    for (size_t i = 0; i < count; i++) {
        snprintf(add_error(errors), sizeof(errors->texts[0]), "memberID:%" PRIu64 " alarm:%s ",
                 alarms[i].memberid, sr_alarm_name(alarms[i].alarm));
    }
}

static void handle_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    const struct sr_api_env *env = api->env;
    const struct sr_store_metrics *metrics = sr_store_metrics(env->store);
    struct sr_consensus_info info;
    sr_consensus_info(env->consensus, &info);

    char version[] = SR_ETCD_VERSION;
    struct status_errors errors = {0};
    Etcdserverpb__StatusResponse response = ETCDSERVERPB__STATUS_RESPONSE__INIT;
    list_errors(api, &errors, info.leader != 0);
    response.errors = errors.pointers;
    response.n_errors = errors.count;
    response.islearner = api->is_learner;
    response.version = version;
    response.dbsize = sr_gauge_read(&metrics->database_bytes);
    response.dbsizeinuse = sr_gauge_read(&metrics->in_use_bytes);
    response.storageversion = version;
    response.dbsizequota = sr_gauge_read(&metrics->hard_limit_bytes);
    response.leader = info.leader;
    response.raftindex = info.commit_index;
    response.raftterm = info.term;
    response.raftappliedindex = info.applied_index;
    api_reply(api, call, sr_store_revision(env->store), &response.base);
}

static const struct api_method methods[] = {
    {SR_METHOD_MAINTENANCE_STATUS, handle_status, .flags = ON_ANY | DIAGNOSTIC},
    {SR_METHOD_MAINTENANCE_ALARM, handle_alarm, .flags = ON_QUARANTINED | ADMIN_ONLY,
     .flags_for = alarm_flags},
    {SR_METHOD_MAINTENANCE_HASH, api_hash, .flags = ON_QUARANTINED | ADMIN_ONLY | READS_ALL_KEYS},
    {SR_METHOD_MAINTENANCE_HASH_KV, api_hash_kv,
     .flags = ON_QUARANTINED | ADMIN_ONLY | READS_ALL_KEYS},
    {SR_METHOD_MAINTENANCE_DEFRAGMENT, handle_defragment, .flags = ON_QUARANTINED | ADMIN_ONLY},
    {SR_METHOD_MAINTENANCE_DOWNGRADE, handle_downgrade, .flags = ADMIN_ONLY},
    {SR_METHOD_MAINTENANCE_SNAPSHOT, api_etcd_snapshot, .flags = ON_LEARNER | ADMIN_ONLY | STREAM},
    {0},
};

const struct api_service api_maintenance_service = {.methods = methods};
