/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements strongroom_get_members and strongroom_get_status. Neither requires a leader, because
 * they are most useful when the cluster has none. The strings of a result point into the unpacked
 * response, which lives as long as the call.
 */
#include "client/lib/api/entry.h"
#include "proto/strongroom.pb-c.h"

static void call_any_node(struct call *call, enum sr_method_id method, call_step *then)
{
    call_send_empty(call, method, CALL_REPEATABLE, then);
}

static struct strongroom_member *add_members(struct call *call, size_t count)
{
    struct strongroom_member *members = call_alloc(call, &call->arena, count * sizeof(*members));
    call->result.members = members;
    call->result.member_count = members == NULL ? 0 : count;
    return members;
}

static void on_etcd_members(struct call *call)
{
    const Etcdserverpb__MemberListResponse *list = call->response;
    struct strongroom_member *members =
        call_is_ok(call) ? add_members(call, list->n_members) : NULL;
    for (size_t i = 0; members != NULL && i < list->n_members; i++) {
        const Etcdserverpb__Member *one = list->members[i];
        members[i] = (struct strongroom_member){.id = one->id,
                                                .name = one->name,
                                                .zone = "",
                                                .urls = (const char *const *)one->clienturls,
                                                .url_count = one->n_clienturls,
                                                .is_learner = one->islearner};
    }
}

static void on_members(struct call *call)
{
    /* The server is etcd, whose list has no zones. */
    if (call->result.grpc_code == SR_GRPC_UNIMPLEMENTED) {
        call_any_node(call, SR_METHOD_ETCD_CLUSTER_MEMBER_LIST, on_etcd_members);
        return;
    }
    const Strongroom__V1__MemberStatusResponse *list = call->response;
    struct strongroom_member *members =
        call_is_ok(call) ? add_members(call, list->n_members) : NULL;
    for (size_t i = 0; members != NULL && i < list->n_members; i++) {
        const Strongroom__V1__Member *one = list->members[i];
        members[i] =
            (struct strongroom_member){.id = one->id,
                                       .name = one->name,
                                       .zone = one->zone,
                                       .urls = (const char *const *)one->client_urls,
                                       .url_count = one->n_client_urls,
                                       .is_learner = one->role != STRONGROOM__V1__ROLE__VOTER};
    }
}

enum strongroom_code strongroom_get_members(struct strongroom *client,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    if (call != NULL) {
        call_any_node(call, SR_METHOD_CLUSTER_MEMBER_STATUS, on_members);
    }
    return call_run(client, call, ret);
}

static void on_node_status(struct call *call)
{
    const Etcdserverpb__StatusResponse *response = call->response;
    if (call_is_ok(call) && response->header == NULL) {
        call_fail(call, STRONGROOM_PROTOCOL, "the response has no header");
        return;
    }
    struct strongroom_status *status =
        call_is_ok(call) ? call_alloc(call, &call->arena, sizeof(*status)) : NULL;
    if (status == NULL) {
        return;
    }
    *status = (struct strongroom_status){
        .cluster_id = response->header->cluster_id,
        .member_id = response->header->member_id,
        .leader_id = response->leader,
        .term = response->raftterm,
        .database_bytes = response->dbsize,
        .version = response->version,
        .alarms = (const char *const *)response->errors,
        .alarm_count = response->n_errors,
        .exactly_once = !call->attempt.is_to_etcd,
    };
    call->result.status = status;
    call->result.revision = response->header->revision;
}

enum strongroom_code strongroom_get_status(struct strongroom *client,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    if (call != NULL) {
        call_any_node(call, SR_METHOD_MAINTENANCE_STATUS, on_node_status);
    }
    return call_run(client, call, ret);
}
