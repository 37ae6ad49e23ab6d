/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's MemberAdd, MemberRemove, MemberUpdate and MemberPromote. A new member learns first. It
 * becomes a voter once it has caught up, unless it was added as a learner. So a new member never
 * weakens the majority (decision 0010).
 */
#include "node/api/internal.h"
#include "proto/member.h"
#include "storage/keys/seal.h"

/* As in etcd, these answers have revision 0 in their header. */
static void reply_change(struct sr_service *service, struct sr_call *call, uint64_t member,
                         const struct sr_result *result)
{
    (void)member;
    service_reply_body(service, call, 0, result->term,
                       (struct sr_bytes){result->body.data, result->body.size});
}

/* The address in the only one of @urls. NULL: it is not valid, or there are more: our members have
 * one address each. */
static const char *only_address(size_t count, char **urls)
{
    return count == 1 ? sr_peer_url_address(urls[0]) : NULL;
}

uint64_t service_draw_id(void)
{
    uint64_t id = 0;
    while (id == 0) {
        sr_random_bytes(&id, sizeof(id));
    }
    return id;
}

void service_member_add(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__MemberAddRequest *request = (const Etcdserverpb__MemberAddRequest *)message;
    const char *address = only_address(request->n_peerurls, request->peerurls);
    if (address == NULL) {
        sr_call_fail_api(call, SR_API_MEMBER_URLS_INVALID);
        return;
    }
    Strongroom__Membership *record = service_change_open(service, call);
    if (record == NULL) {
        return;
    }
    Strongroom__MemberInfo member = STRONGROOM__MEMBER_INFO__INIT;
    member.id = service_draw_id();
    member.peer_address = service_unconst(address);
    member.voter = !request->islearner;
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_ADD;
    change.add = &member;
    service_change(service, call, record, &change,
                   &(struct service_change){.finish = reply_change, .member = member.id});
    strongroom__membership__free_unpacked(record, NULL);
}

void service_member_remove(struct sr_service *service, struct sr_call *call,
                           ProtobufCMessage *message)
{
    uint64_t id = ((const Etcdserverpb__MemberRemoveRequest *)message)->id;
    Strongroom__Membership *record = service_change_open(service, call);
    if (record == NULL) {
        return;
    }
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_REMOVE;
    change.remove = id;
    if (service_record_find(record, id) == NULL) {
        api_reject_after_catch_up(service, call, SR_API_MEMBER_NOT_FOUND);
    } else if (service_change_judge(service, call, record, SR_ACTION_REMOVE, id, "", false)) {
        service_change(
            service, call, record, &change,
            &(struct service_change){
                .finish = reply_change, .member = id, .settles = true, .role = SR_ROLE_NONE});
    }
    strongroom__membership__free_unpacked(record, NULL);
}

void service_member_update(struct sr_service *service, struct sr_call *call,
                           ProtobufCMessage *message)
{
    const Etcdserverpb__MemberUpdateRequest *request =
        (const Etcdserverpb__MemberUpdateRequest *)message;
    const char *address = only_address(request->n_peerurls, request->peerurls);
    if (address == NULL) {
        sr_call_fail_api(call, SR_API_MEMBER_URLS_INVALID);
        return;
    }
    Strongroom__Membership *record = service_change_open(service, call);
    if (record == NULL) {
        return;
    }
    Strongroom__MemberAddress to = STRONGROOM__MEMBER_ADDRESS__INIT;
    to.id = request->id;
    to.peer_address = service_unconst(address);
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_UPDATE;
    change.update = &to;
    if (service_address_check(service, call, record, request->id, address, false)) {
        service_change(service, call, record, &change,
                       &(struct service_change){.finish = reply_change, .member = request->id});
    }
    strongroom__membership__free_unpacked(record, NULL);
}

enum sr_api_error service_check_promotion(const struct sr_service *service,
                                          const Strongroom__Membership *record, uint64_t id)
{
    const Strongroom__MemberInfo *member = service_record_find(record, id);
    if (member == NULL) {
        return SR_API_MEMBER_NOT_FOUND;
    }
    if (member->voter) {
        return SR_API_NOT_A_LEARNER;
    }
    if (service->context->progress == NULL) {
        return SR_API_NONE;
    }
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    if (!service_progress(service, progress, &count)) {
        return SR_API_UNHEALTHY;
    }
    const struct sr_member_progress *one = service_progress_find(progress, count, id);
    return one != NULL && one->up && one->caught_up ? SR_API_NONE : SR_API_LEARNER_NOT_READY;
}

void service_member_promote(struct sr_service *service, struct sr_call *call,
                            ProtobufCMessage *message)
{
    uint64_t id = ((const Etcdserverpb__MemberPromoteRequest *)message)->id;
    Strongroom__Membership *record = service_change_open(service, call);
    if (record == NULL) {
        return;
    }
    enum sr_api_error error = service_check_promotion(service, record, id);
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_PROMOTE;
    change.promote = id;
    if (error != SR_API_NONE) {
        api_reject_after_catch_up(service, call, error);
    } else if (service_change_judge(service, call, record, SR_ACTION_PROMOTE, id, "", false)) {
        service_change(
            service, call, record, &change,
            &(struct service_change){
                .finish = reply_change, .member = id, .settles = true, .role = SR_ROLE_VOTER});
    }
    strongroom__membership__free_unpacked(record, NULL);
}
