/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Cluster service, and MoveLeader. A new member starts as a learner, and unless it was added
 * as one, is promoted once it has caught up. So it never weakens the quorum (decision 0009).
 */
#include <stdio.h>

#include "base/check.h"
#include "node/api/auth/auth.h"
#include "node/api/cluster/cluster.h"
#include "node/cluster/member_health.h"
#include "proto/command.h"
#include "proto/member.h"
#include "storage/encryption/aead.h"

/* As in etcd, the responses of this service have revision 0 in their header. */
static void reply_change(struct sr_api *api, struct sr_call *call, uint64_t member,
                         const struct sr_result *result)
{
    (void)member;
    api_reply_body(api, call, 0, result->term, sr_buf_bytes(&result->body));
}

/* Returns NULL unless @urls is exactly one valid URL: each member has one peer address. */
static const char *only_address(size_t count, char **urls)
{
    return count == 1 ? sr_peer_url_address(urls[0]) : NULL;
}

static void handle_member_add(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__MemberAddRequest *request = (const Etcdserverpb__MemberAddRequest *)message;
    const char *address = only_address(request->n_peerurls, request->peerurls);
    if (address == NULL) {
        sr_call_fail_api(call, SR_API_MEMBER_URLS_INVALID);
        return;
    }
    SR_SHARED const Strongroom__Membership *membership = api_change_open(api, call);
    if (membership == NULL) {
        return;
    }
    Strongroom__MemberInfo member = STRONGROOM__MEMBER_INFO__INIT;
    member.id = sr_random_id();
    member.peer_address = sr_unconst(address);
    member.voter = !request->islearner;
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(ADD, add, &member);
    api_change(api, call, membership, &change,
               &(struct api_change){.finish = reply_change, .member = member.id});
}

static void handle_member_remove(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    const Etcdserverpb__MemberRemoveRequest *request = (Etcdserverpb__MemberRemoveRequest *)message;
    SR_SHARED const Strongroom__Membership *membership = api_change_open(api, call);
    if (membership != NULL) {
        api_remove_member(api, call, membership, request->id, false, reply_change);
    }
}

static void handle_member_update(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    const Etcdserverpb__MemberUpdateRequest *request = (Etcdserverpb__MemberUpdateRequest *)message;
    const char *address = only_address(request->n_peerurls, request->peerurls);
    if (address == NULL) {
        sr_call_fail_api(call, SR_API_MEMBER_URLS_INVALID);
        return;
    }
    SR_SHARED const Strongroom__Membership *membership = api_change_open(api, call);
    if (membership != NULL) {
        api_update_member(api, call, membership, request->id, address, false, reply_change);
    }
}

static void handle_member_promote(struct sr_api *api, struct sr_call *call,
                                  ProtobufCMessage *message)
{
    const Etcdserverpb__MemberPromoteRequest *request =
        (Etcdserverpb__MemberPromoteRequest *)message;
    SR_SHARED const Strongroom__Membership *membership = api_change_open(api, call);
    if (membership != NULL) {
        api_promote_member(api, call, membership, request->id, false, reply_change);
    }
}

/* ---- MemberList: roles come from the leader's recent report, or else from the membership ---- */

/* A member's message, and the storage that it points to. */
struct entry {
    Etcdserverpb__Member member;
    char peer_url[SR_URL_BYTES_MAX + 1];
    char *peer_urls[1];
};

/* A member that has not started is listed without a name and client URLs. */
static void describe_member(const Strongroom__MemberInfo *from, bool is_learner, struct entry *to)
{
    etcdserverpb__member__init(&to->member);
    (void)snprintf(to->peer_url, sizeof(to->peer_url), "https://%s", from->peer_address);
    to->peer_urls[0] = to->peer_url;
    to->member.id = from->id;
    to->member.peerurls = to->peer_urls;
    to->member.n_peerurls = 1;
    to->member.islearner = is_learner;
    if (from->feature_level > 0) {
        to->member.name = from->name;
        to->member.clienturls = from->client_urls;
        to->member.n_clienturls = from->n_client_urls;
    }
}

static void reply_members(struct sr_api *api, struct sr_call *call)
{
    struct entry entry[SR_MEMBERS_MAX];
    Etcdserverpb__Member *pointers[SR_MEMBERS_MAX];
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    bool has_progress = api_progress(api, progress, &count);
    SR_SHARED const Strongroom__Membership *membership = api_membership(api);
    sr_check(membership->n_members <= SR_MEMBERS_MAX);
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        const struct sr_member_progress *one =
            has_progress ? sr_member_progress_find(progress, count, member->id) : NULL;
        bool is_voter = has_progress ? one != NULL && one->role == SR_ROLE_VOTER : member->voter;
        describe_member(member, !is_voter, &entry[i]);
        pointers[i] = &entry[i].member;
    }
    Etcdserverpb__MemberListResponse response = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    response.n_members = membership->n_members;
    response.members = pointers;
    api_reply(api, call, 0, &response.base);
}

static void handle_member_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    if (((Etcdserverpb__MemberListRequest *)message)->linearizable &&
        !api_is_caught_up(api, call)) {
        return;
    }
    /* Clients replace their endpoints with this list. That of the cluster's past may have only
     * machines that are long gone. */
    if (api_is_joining(api)) {
        sr_call_fail_api(call, SR_API_NO_LEADER);
    } else {
        reply_members(api, call);
    }
}

/* ---- MoveLeader: each tick checks whether the transferee has become the leader ---- */

/* Without a recent report from the leader, the membership decides. */
static bool is_voter(const struct sr_api *api, uint64_t id)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    if (api_progress(api, progress, &count)) {
        const struct sr_member_progress *one = sr_member_progress_find(progress, count, id);
        return one != NULL && one->role == SR_ROLE_VOTER;
    }
    SR_SHARED const Strongroom__Membership *membership = api_membership(api);
    const Strongroom__MemberInfo *member = sr_cluster_member(membership, id);
    return member != NULL && member->voter;
}

/* As in etcd, the response has no header. */
static void reply_empty(struct sr_api *api, struct sr_call *call)
{
    sr_call_reply(call, api_reply_buffer(api));
}

static void handle_move_leader(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const struct sr_api_env *env = api->env;
    uint64_t target = ((const Etcdserverpb__MoveLeaderRequest *)message)->targetid;
    struct sr_consensus_info info;
    sr_consensus_info(env->consensus, &info);
    if (!info.is_leader) {
        sr_call_fail_api(call, SR_API_NOT_LEADER);
        return;
    }
    if (!is_voter(api, target)) {
        sr_call_fail_api(call, SR_API_BAD_TRANSFEREE);
        return;
    }
    if (target == env->member_id) {
        reply_empty(api, call);
        return;
    }
    static const struct api_pending_ops ops = {.source = API_FROM_NONE,
                                               .timeout_error = SR_API_TRANSFER_TIMED_OUT};
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending == NULL) {
        return;
    }
    call->stages.current = SR_STAGE_REPLICATION;
    pending->tag = target;
    sr_list_append(&api_cluster(api)->transfers, &pending->link);
    sr_consensus_move_leader(env->consensus, target);
}

static void leader_transfers_check(struct sr_api *api)
{
    if (sr_list_is_empty(&api_cluster(api)->transfers)) {
        return;
    }
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    struct sr_list *at = api_cluster(api)->transfers.next;
    while (at != &api_cluster(api)->transfers) {
        struct api_pending *pending = sr_container(at, struct api_pending, link);
        at = at->next;
        if (pending->tag == info.leader) {
            struct sr_call *call = api_pending_drop(api, pending);
            reply_empty(api, call);
        }
    }
}

static void *open_cluster(struct sr_api *api)
{
    (void)api;
    struct api_cluster *cluster = sr_zalloc(sizeof(*cluster));
    sr_list_init(&cluster->transfers);
    sr_list_init(&cluster->awaiting_role);
    sr_list_init(&cluster->switchovers);
    return cluster;
}

static void tick_cluster(struct sr_api *api, uint64_t now_ns)
{
    leader_transfers_check(api);
    api_changes_check(api, now_ns);
    api_switchovers_check(api);
}

static const struct api_method methods[] = {
    /* Patroni lists members before it logs in. After a switchover, a client may know only standbys.
     */
    {SR_METHOD_ETCD_CLUSTER_MEMBER_LIST, handle_member_list, .flags = OPEN | ON_STANDBY},
    {SR_METHOD_ETCD_CLUSTER_MEMBER_ADD, handle_member_add, .flags = ADMIN_ONLY},
    {SR_METHOD_ETCD_CLUSTER_MEMBER_REMOVE, handle_member_remove, .flags = ADMIN_ONLY},
    {SR_METHOD_ETCD_CLUSTER_MEMBER_UPDATE, handle_member_update, .flags = ADMIN_ONLY},
    {SR_METHOD_ETCD_CLUSTER_MEMBER_PROMOTE, handle_member_promote, .flags = ADMIN_ONLY},
    {SR_METHOD_MAINTENANCE_MOVE_LEADER, handle_move_leader, .flags = ADMIN_ONLY},
    {0},
};

const struct api_service api_cluster_service = {
    .methods = methods, .open = open_cluster, .close = sr_free, .tick = tick_cluster};
