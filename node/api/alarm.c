/* SPDX-License-Identifier: Apache-2.0
 *
 * The Maintenance service's Alarm. The cluster record holds the alarms of all members. Most are
 * raised by the replica check or by hand, and stay until somebody clears them. But each member
 * raises and clears NOSPACE for itself, as space comes and goes on its disk (decision 0015). This
 * node shows its own NOSPACE even before the record has it.
 */
#include "base/check.h"
#include "node/api/internal.h"
#include "storage/state/cluster.h"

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

size_t service_alarms(const struct sr_service *service, Etcdserverpb__AlarmType type,
                      Etcdserverpb__AlarmMember out[SERVICE_ALARMS_MAX])
{
    const struct sr_service_context *context = service->context;
    bool own = matches_type(type, ETCDSERVERPB__ALARM_TYPE__NOSPACE) && !service_has_space(context);
    size_t count = 0;
    if (sr_store_alarms(context->store) != 0) {
        Strongroom__Membership *record = service_record(service);
        sr_check(record->n_alarms <= SR_ALARMS_MAX);
        for (size_t i = 0; i < record->n_alarms; i++) {
            const Strongroom__AlarmInfo *alarm = record->alarms[i];
            if (matches_type(type, alarm->alarm)) {
                fill_alarm(&out[count++], alarm->member_id, (Etcdserverpb__AlarmType)alarm->alarm);
                own = own && (alarm->member_id != context->member_id ||
                              alarm->alarm != ETCDSERVERPB__ALARM_TYPE__NOSPACE);
            }
        }
        strongroom__membership__free_unpacked(record, NULL);
    }
    if (own) {
        fill_alarm(&out[count++], context->member_id, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
    }
    return count;
}

static void reply_alarms(struct sr_service *service, struct sr_call *call,
                         Etcdserverpb__AlarmType type)
{
    Etcdserverpb__AlarmMember alarms[SERVICE_ALARMS_MAX];
    Etcdserverpb__AlarmMember *pointers[SERVICE_ALARMS_MAX];
    Etcdserverpb__AlarmResponse response = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    response.n_alarms = service_alarms(service, type, alarms);
    response.alarms = pointers;
    for (size_t i = 0; i < response.n_alarms; i++) {
        pointers[i] = &alarms[i];
    }
    service_reply(service, call, sr_store_revision(service->context->store), &response.base);
}

static void reply_nothing(struct sr_service *service, struct sr_call *call)
{
    Etcdserverpb__AlarmResponse response = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    service_reply(service, call, sr_store_revision(service->context->store), &response.base);
}

static void reply_change(struct sr_service *service, struct sr_call *call, uint64_t member,
                         const struct sr_result *result)
{
    (void)member;
    service_reply_body(service, call, result->revision, result->term,
                       (struct sr_bytes){result->body.data, result->body.size});
}

static void change_alarm(struct sr_service *service, struct sr_call *call,
                         const Etcdserverpb__AlarmRequest *request, bool raise)
{
    Strongroom__Membership *record = service_change_open(service, call);
    if (record == NULL) {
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
    service_change(service, call, record, &change,
                   &(struct service_change){.finish = reply_change, .member = request->memberid});
    strongroom__membership__free_unpacked(record, NULL);
}

void service_alarm(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__AlarmRequest *request = (Etcdserverpb__AlarmRequest *)message;
    bool raise = request->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    if (request->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET) {
        reply_alarms(service, call, request->alarm);
    } else if (!raise && request->action != ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE) {
        sr_call_fail(call, SR_GRPC_INVALID_ARGUMENT, "strongroom: unknown alarm action");
    } else if (request->alarm == ETCDSERVERPB__ALARM_TYPE__NONE) {
        reply_nothing(service, call); /* etcd does the same */
    } else {
        change_alarm(service, call, request, raise);
    }
}
