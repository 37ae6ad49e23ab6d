/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintenance.MoveLeader transfers leadership to a voter. Every tick looks who leads, and answers
 * the calls whose member does.
 */
#include "node/api/core/internal.h"

/* Whether member @id votes. Without recent news from the leader, the record decides. */
static bool is_voter(const struct sr_api *api, uint64_t id)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    if (api_progress(api, progress, &count)) {
        const struct sr_member_progress *one = api_progress_find(progress, count, id);
        return one != NULL && one->role == SR_ROLE_VOTER;
    }
    Strongroom__Membership *membership = api_membership(api);
    const Strongroom__MemberInfo *member = api_membership_find(membership, id);
    bool voter = member != NULL && member->voter;
    strongroom__membership__free_unpacked(membership, NULL);
    return voter;
}

/* As in etcd, the answer has no header, though its message has a field for one. */
static void reply_empty(struct sr_api *api, struct sr_call *call)
{
    sr_call_reply(call, api_reply_buffer(api));
}

void api_move_leader(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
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
    struct api_pending *pending = api_pending_add(api, call, API_PENDING_MOVE_LEADER);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return;
    }
    pending->transferee = target;
    sr_list_append(&api->transfers, &pending->poll);
    sr_consensus_move_leader(env->consensus, target);
}

void api_leader_transfers_check(struct sr_api *api)
{
    if (sr_list_is_empty(&api->transfers)) {
        return;
    }
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    struct sr_list *at = api->transfers.next;
    while (at != &api->transfers) {
        struct api_pending *pending = sr_container(at, struct api_pending, poll);
        at = at->next;
        if (pending->transferee == info.leader) {
            struct sr_call *call = pending->call;
            api_pending_drop(api, pending);
            reply_empty(api, call);
        }
    }
}
