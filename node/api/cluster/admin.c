/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Cluster's MemberAdd, MemberRemove, MemberUpdate and MemberPromote. They do what
 * etcd's do, and add names, zones, tokens and force.
 *
 * A token is made from the member's id and a secret of this client loop. So it can be made again
 * for the answer, and need not be kept while the call waits. Only its hash goes into the record.
 */
#include <string.h>

#include "base/secret.h"
#include "node/api/cluster/v1.h"
#include "node/api/core/internal.h"
#include "node/cluster/join_token.h"
#include "proto/member.h"
#include "proto/strongroom.pb-c.h"

/* ---- Shared parts ---- */

/* Answer with @response. Its field @slot gets @member as the record describes it now. */
static void reply_member(struct sr_api *api, struct sr_call *call, uint64_t member,
                         const ProtobufCMessage *response, Strongroom__V1__Member **slot)
{
    Strongroom__Membership *membership = api_membership(api);
    const Strongroom__MemberInfo *known = api_membership_find(membership, member);
    Strongroom__V1__Member described;
    strongroom__v1__member__init(&described);
    described.id = member;
    if (known != NULL) {
        api_describe_member(known, &described);
    }
    *slot = &described;
    api_reply(api, call, 0, response);
    *slot = NULL;
    strongroom__membership__free_unpacked(membership, NULL);
}

static const Strongroom__MemberInfo *find_by_name(const Strongroom__Membership *membership,
                                                  const char *name)
{
    for (size_t i = 0; *name != 0 && i < membership->n_members; i++) {
        if (strcmp(membership->members[i]->name, name) == 0) {
            return membership->members[i];
        }
    }
    return NULL;
}

/* The member @id, or if that is 0, the one called @name. NULL: the call has been answered, or will
 * run again. */
static const Strongroom__MemberInfo *find_member(struct sr_api *api, struct sr_call *call,
                                                 const Strongroom__Membership *membership,
                                                 uint64_t id, const char *name)
{
    const Strongroom__MemberInfo *found =
        id != 0 ? api_membership_find(membership, id) : find_by_name(membership, name);
    if (found == NULL) {
        api_reject_after_catch_up(api, call, SR_API_MEMBER_NOT_FOUND);
    }
    return found;
}

/* ---- Add ---- */

static void reply_added(struct sr_api *api, struct sr_call *call, uint64_t member,
                        const struct sr_result *result)
{
    (void)result;
    char token[SR_TOKEN_TEXT_BYTES + 1];
    sr_token_make(api->token_secret, member, token);
    Strongroom__V1__MemberAddResponse response = STRONGROOM__V1__MEMBER_ADD_RESPONSE__INIT;
    response.token = token;
    reply_member(api, call, member, &response.base, &response.member);
    sr_secret_wipe(token, sizeof(token));
}

/* Name and zone are required here. etcd's API has neither, and there the node names them itself. */
static bool is_complete(const Strongroom__MemberInfo *member)
{
    return *member->name != 0 && *member->zone != 0 && sr_is_member(member, true);
}

static void propose_add(struct sr_api *api, struct sr_call *call,
                        const Strongroom__V1__MemberAddRequest *request,
                        const Strongroom__Membership *membership)
{
    Strongroom__MemberInfo member = STRONGROOM__MEMBER_INFO__INIT;
    member.id = api_generate_id();
    member.name = request->name;
    member.zone = request->zone;
    member.peer_address = request->peer_address;
    member.client_urls = request->client_urls;
    member.n_client_urls = request->n_client_urls;
    member.voter = !request->learner;
    char token[SR_TOKEN_TEXT_BYTES + 1];
    uint8_t hash[SR_TOKEN_HASH_BYTES];
    sr_token_make(api->token_secret, member.id, token);
    sr_token_hash(token, SR_TOKEN_TEXT_BYTES, hash);
    sr_secret_wipe(token, sizeof(token));
    member.token_hash = (ProtobufCBinaryData){.data = hash, .len = sizeof(hash)};
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_ADD;
    change.add = &member;
    change.forced = request->force;
    if (!is_complete(&member)) {
        sr_call_fail_api(call, SR_API_MEMBER_INVALID);
    } else if (request->learner || api_change_validate(api, call, membership, SR_ACTION_ADD,
                                                       member.id, member.zone, request->force)) {
        api_change(api, call, membership, &change,
                   &(struct api_change){.finish = reply_added, .member = member.id});
    }
}

void api_v1_member_add(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__Membership *membership = api_change_open(api, call);
    if (membership != NULL) {
        propose_add(api, call, (const Strongroom__V1__MemberAddRequest *)message, membership);
        strongroom__membership__free_unpacked(membership, NULL);
    }
}

/* ---- Remove ---- */

static void reply_removed(struct sr_api *api, struct sr_call *call, uint64_t member,
                          const struct sr_result *result)
{
    (void)result;
    Strongroom__V1__MemberRemoveResponse response = STRONGROOM__V1__MEMBER_REMOVE_RESPONSE__INIT;
    reply_member(api, call, member, &response.base, &response.member);
}

void api_v1_member_remove(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__MemberRemoveRequest *request =
        (const Strongroom__V1__MemberRemoveRequest *)message;
    Strongroom__Membership *membership = api_change_open(api, call);
    const Strongroom__MemberInfo *member =
        membership == NULL ? NULL : find_member(api, call, membership, request->id, request->name);
    if (member != NULL && api_change_validate(api, call, membership, SR_ACTION_REMOVE, member->id,
                                              "", request->force)) {
        Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
        change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_REMOVE;
        change.remove = member->id;
        change.forced = request->force;
        api_change(api, call, membership, &change,
                   &(struct api_change){.finish = reply_removed,
                                        .member = member->id,
                                        .waits_for_role = true,
                                        .role = SR_ROLE_NONE});
    }
    strongroom__membership__free_unpacked(membership, NULL);
}

/* ---- Update ---- */

static void reply_updated(struct sr_api *api, struct sr_call *call, uint64_t member,
                          const struct sr_result *result)
{
    (void)result;
    Strongroom__V1__MemberUpdateResponse response = STRONGROOM__V1__MEMBER_UPDATE_RESPONSE__INIT;
    reply_member(api, call, member, &response.base, &response.member);
}

void api_v1_member_update(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__MemberUpdateRequest *request =
        (const Strongroom__V1__MemberUpdateRequest *)message;
    Strongroom__Membership *membership = api_change_open(api, call);
    const Strongroom__MemberInfo *member =
        membership == NULL ? NULL : find_member(api, call, membership, request->id, request->name);
    if (member != NULL && api_address_check(api, call, membership, member->id,
                                            request->peer_address, request->force)) {
        Strongroom__MemberAddress to = STRONGROOM__MEMBER_ADDRESS__INIT;
        to.id = member->id;
        to.peer_address = request->peer_address;
        Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
        change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_UPDATE;
        change.update = &to;
        change.forced = request->force;
        api_change(api, call, membership, &change,
                   &(struct api_change){.finish = reply_updated, .member = member->id});
    }
    strongroom__membership__free_unpacked(membership, NULL);
}

/* ---- Promote ---- */

static void reply_promoted(struct sr_api *api, struct sr_call *call, uint64_t member,
                           const struct sr_result *result)
{
    (void)result;
    Strongroom__V1__MemberPromoteResponse response = STRONGROOM__V1__MEMBER_PROMOTE_RESPONSE__INIT;
    reply_member(api, call, member, &response.base, &response.member);
}

void api_v1_member_promote(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__MemberPromoteRequest *request =
        (const Strongroom__V1__MemberPromoteRequest *)message;
    Strongroom__Membership *membership = api_change_open(api, call);
    const Strongroom__MemberInfo *member =
        membership == NULL ? NULL : find_member(api, call, membership, request->id, request->name);
    enum sr_api_error error =
        member == NULL ? SR_API_NONE : api_check_promotion(api, membership, member->id);
    if (error != SR_API_NONE) {
        api_reject_after_catch_up(api, call, error);
    } else if (member != NULL && api_change_validate(api, call, membership, SR_ACTION_PROMOTE,
                                                     member->id, "", request->force)) {
        Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
        change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_PROMOTE;
        change.promote = member->id;
        change.forced = request->force;
        api_change(api, call, membership, &change,
                   &(struct api_change){.finish = reply_promoted,
                                        .member = member->id,
                                        .waits_for_role = true,
                                        .role = SR_ROLE_VOTER});
    }
    strongroom__membership__free_unpacked(membership, NULL);
}
