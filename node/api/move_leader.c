/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintenance.MoveLeader transfers leadership to a voter. Every tick looks who leads, and answers
 * the calls whose member does.
 */
#include "node/api/internal.h"

/* Whether member @id votes. Without recent news from the leader, the record decides. */
static bool is_voter(const struct sr_service *service, uint64_t id)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    if (service_progress(service, progress, &count)) {
        const struct sr_member_progress *one = service_progress_find(progress, count, id);
        return one != NULL && one->role == SR_ROLE_VOTER;
    }
    Strongroom__Membership *record = service_record(service);
    const Strongroom__MemberInfo *member = service_record_find(record, id);
    bool voter = member != NULL && member->voter;
    strongroom__membership__free_unpacked(record, NULL);
    return voter;
}

/* As in etcd, the answer has no header, though its message has a field for one. */
static void reply_empty(struct sr_service *service, struct sr_call *call)
{
    sr_call_reply(call, service_reply_buffer(service));
}

void service_move_leader(struct sr_service *service, struct sr_call *call,
                         ProtobufCMessage *message)
{
    const struct sr_service_context *context = service->context;
    uint64_t target = ((const Etcdserverpb__MoveLeaderRequest *)message)->targetid;
    struct sr_consensus_info info;
    sr_consensus_info(context->consensus, &info);
    if (!info.is_leader) {
        sr_call_fail_api(call, SR_API_NOT_LEADER);
        return;
    }
    if (!is_voter(service, target)) {
        sr_call_fail_api(call, SR_API_BAD_TRANSFEREE);
        return;
    }
    if (target == context->member_id) {
        reply_empty(service, call);
        return;
    }
    struct service_pending *pending = service_pending_add(service, call, SERVICE_MOVE);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return;
    }
    pending->move_to = target;
    sr_list_append(&service->moves, &pending->turn);
    sr_consensus_move_leader(context->consensus, target);
}

void service_moves_check(struct sr_service *service)
{
    if (sr_list_is_empty(&service->moves)) {
        return;
    }
    struct sr_consensus_info info;
    sr_consensus_info(service->context->consensus, &info);
    struct sr_list *at = service->moves.next;
    while (at != &service->moves) {
        struct service_pending *pending = sr_container(at, struct service_pending, turn);
        at = at->next;
        if (pending->move_to == info.leader) {
            struct sr_call *call = pending->call;
            service_pending_drop(service, pending);
            reply_empty(service, call);
        }
    }
}
