/* SPDX-License-Identifier: Apache-2.0
 *
 * The Maintenance service's Status. It tells what this node knows itself, and asks no other one.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "node/api/core/internal.h"
#include "proto/gateway.h"
#include "proto/member.h"

/* The errors in a Status: no leader, and each alarm. The texts are etcd's. */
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
    size_t count = api_alarms(api, ETCDSERVERPB__ALARM_TYPE__NONE, alarms);
    if (!has_leader) {
        snprintf(add_error(errors), sizeof(errors->texts[0]), "etcdserver: no leader");
    }
    for (size_t i = 0; i < count; i++) {
        snprintf(add_error(errors), sizeof(errors->texts[0]), "memberID:%" PRIu64 " alarm:%s ",
                 alarms[i].memberid, sr_alarm_name(alarms[i].alarm));
    }
}

void api_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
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
    response.dbsizequota = sr_gauge_read(&metrics->limit_bytes);
    response.leader = info.leader;
    response.raftindex = info.commit_index;
    response.raftterm = info.term;
    response.raftappliedindex = info.applied_index;
    api_reply(api, call, sr_store_revision(env->store), &response.base);
}
