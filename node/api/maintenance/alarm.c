/* SPDX-License-Identifier: Apache-2.0
 *
 * The Maintenance service's Alarm. The cluster record holds the alarms of all members. Most are
 * raised by the replica check or by hand, and stay until somebody clears them. But each member
 * raises and clears NOSPACE for itself, as space comes and goes on its disk (decision 0015). This
 * node shows its own NOSPACE even before the record has it.
 */
#include "base/check.h"
#include "node/api/core/internal.h"
#include "storage/state/cluster/cluster.h"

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

size_t api_alarms(const struct sr_api *api, Etcdserverpb__AlarmType type,
                  Etcdserverpb__AlarmMember out[API_ALARMS_MAX])
{
    const struct sr_api_env *env = api->env;
    bool own = matches_type(type, ETCDSERVERPB__ALARM_TYPE__NOSPACE) && !api_has_space(env);
    size_t count = 0;
    if (sr_store_alarms(env->store) != 0) {
        Strongroom__Membership *membership = api_membership(api);
        sr_check(membership->n_alarms <= SR_ALARMS_MAX);
        for (size_t i = 0; i < membership->n_alarms; i++) {
            const Strongroom__AlarmInfo *alarm = membership->alarms[i];
            if (matches_type(type, alarm->alarm)) {
                fill_alarm(&out[count++], alarm->member_id, (Etcdserverpb__AlarmType)alarm->alarm);
                own = own && (alarm->member_id != env->member_id ||
                              alarm->alarm != ETCDSERVERPB__ALARM_TYPE__NOSPACE);
            }
        }
        strongroom__membership__free_unpacked(membership, NULL);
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
    response.n_alarms = api_alarms(api, type, alarms);
    response.alarms = pointers;
    for (size_t i = 0; i < response.n_alarms; i++) {
        pointers[i] = &alarms[i];
    }
    api_reply(api, call, sr_store_revision(api->env->store), &response.base);
}

static void reply_empty(struct sr_api *api, struct sr_call *call)
{
    Etcdserverpb__AlarmResponse response = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    api_reply(api, call, sr_store_revision(api->env->store), &response.base);
}

static void reply_change(struct sr_api *api, struct sr_call *call, uint64_t member,
                         const struct sr_result *result)
{
    (void)member;
    api_reply_body(api, call, result->revision, result->term,
                   (struct sr_bytes){result->body.data, result->body.size});
}

static void change_alarm(struct sr_api *api, struct sr_call *call,
                         const Etcdserverpb__AlarmRequest *request, bool raise)
{
    Strongroom__Membership *membership = api_change_open(api, call);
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
    strongroom__membership__free_unpacked(membership, NULL);
}

void api_alarm(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__AlarmRequest *request = (Etcdserverpb__AlarmRequest *)message;
    bool raise = request->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    if (request->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET) {
        reply_alarms(api, call, request->alarm);
    } else if (!raise && request->action != ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE) {
        sr_call_fail(call, SR_GRPC_INVALID_ARGUMENT, "strongroom: unknown alarm action");
    } else if (request->alarm == ETCDSERVERPB__ALARM_TYPE__NONE) {
        reply_empty(api, call); /* etcd does the same */
    } else {
        change_alarm(api, call, request, raise);
    }
}
