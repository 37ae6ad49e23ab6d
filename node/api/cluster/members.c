/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's MemberAdd, MemberRemove, MemberUpdate and MemberPromote. A new member learns first. It
 * becomes a voter once it has caught up, unless it was added as a learner. So a new member never
 * weakens the majority (decision 0010).
 */
#include "node/api/core/internal.h"
#include "proto/member.h"
#include "storage/encryption/aead.h"

/* As in etcd, these answers have revision 0 in their header. */
static void reply_change(struct sr_api *api, struct sr_call *call, uint64_t member,
                         const struct sr_result *result)
{
    (void)member;
    api_reply_body(api, call, 0, result->term,
                   (struct sr_bytes){result->body.data, result->body.size});
}

/* The address in the only one of @urls. NULL: it is not valid, or there are more: our members have
 * one address each. */
static const char *only_address(size_t count, char **urls)
{
    return count == 1 ? sr_peer_url_address(urls[0]) : NULL;
}

uint64_t api_generate_id(void)
{
    uint64_t id = 0;
    while (id == 0) {
        sr_random_bytes(&id, sizeof(id));
    }
    return id;
}

void api_member_add(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__MemberAddRequest *request = (const Etcdserverpb__MemberAddRequest *)message;
    const char *address = only_address(request->n_peerurls, request->peerurls);
    if (address == NULL) {
        sr_call_fail_api(call, SR_API_MEMBER_URLS_INVALID);
        return;
    }
    Strongroom__Membership *membership = api_change_open(api, call);
    if (membership == NULL) {
        return;
    }
    Strongroom__MemberInfo member = STRONGROOM__MEMBER_INFO__INIT;
    member.id = api_generate_id();
    member.peer_address = api_unconst(address);
    member.voter = !request->islearner;
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_ADD;
    change.add = &member;
    api_change(api, call, membership, &change,
               &(struct api_change){.finish = reply_change, .member = member.id});
    strongroom__membership__free_unpacked(membership, NULL);
}

void api_member_remove(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    uint64_t id = ((const Etcdserverpb__MemberRemoveRequest *)message)->id;
    Strongroom__Membership *membership = api_change_open(api, call);
    if (membership == NULL) {
        return;
    }
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_REMOVE;
    change.remove = id;
    if (api_membership_find(membership, id) == NULL) {
        api_reject_after_catch_up(api, call, SR_API_MEMBER_NOT_FOUND);
    } else if (api_change_validate(api, call, membership, SR_ACTION_REMOVE, id, "", false)) {
        api_change(api, call, membership, &change,
                   &(struct api_change){.finish = reply_change,
                                        .member = id,
                                        .waits_for_role = true,
                                        .role = SR_ROLE_NONE});
    }
    strongroom__membership__free_unpacked(membership, NULL);
}

void api_member_update(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__MemberUpdateRequest *request =
        (const Etcdserverpb__MemberUpdateRequest *)message;
    const char *address = only_address(request->n_peerurls, request->peerurls);
    if (address == NULL) {
        sr_call_fail_api(call, SR_API_MEMBER_URLS_INVALID);
        return;
    }
    Strongroom__Membership *membership = api_change_open(api, call);
    if (membership == NULL) {
        return;
    }
    Strongroom__MemberAddress to = STRONGROOM__MEMBER_ADDRESS__INIT;
    to.id = request->id;
    to.peer_address = api_unconst(address);
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_UPDATE;
    change.update = &to;
    if (api_address_check(api, call, membership, request->id, address, false)) {
        api_change(api, call, membership, &change,
                   &(struct api_change){.finish = reply_change, .member = request->id});
    }
    strongroom__membership__free_unpacked(membership, NULL);
}

enum sr_api_error api_check_promotion(const struct sr_api *api,
                                      const Strongroom__Membership *membership, uint64_t id)
{
    const Strongroom__MemberInfo *member = api_membership_find(membership, id);
    if (member == NULL) {
        return SR_API_MEMBER_NOT_FOUND;
    }
    if (member->voter) {
        return SR_API_NOT_A_LEARNER;
    }
    if (api->env->progress == NULL) {
        return SR_API_NONE;
    }
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    if (!api_progress(api, progress, &count)) {
        return SR_API_UNHEALTHY;
    }
    const struct sr_member_progress *one = api_progress_find(progress, count, id);
    return one != NULL && one->up && one->caught_up ? SR_API_NONE : SR_API_LEARNER_NOT_READY;
}

void api_member_promote(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    uint64_t id = ((const Etcdserverpb__MemberPromoteRequest *)message)->id;
    Strongroom__Membership *membership = api_change_open(api, call);
    if (membership == NULL) {
        return;
    }
    enum sr_api_error error = api_check_promotion(api, membership, id);
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_PROMOTE;
    change.promote = id;
    if (error != SR_API_NONE) {
        api_reject_after_catch_up(api, call, error);
    } else if (api_change_validate(api, call, membership, SR_ACTION_PROMOTE, id, "", false)) {
        api_change(api, call, membership, &change,
                   &(struct api_change){.finish = reply_change,
                                        .member = id,
                                        .waits_for_role = true,
                                        .role = SR_ROLE_VOTER});
    }
    strongroom__membership__free_unpacked(membership, NULL);
}
