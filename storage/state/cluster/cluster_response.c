/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds etcd's responses to membership commands. Here isLearner is the requested role: a new voter
 * first has to catch up as a learner, and MemberList shows the current role.
 *
 * Apply builds the response, so that it shows the membership directly after its command. The API
 * adds the header later. The messages are on the stack, and borrow their strings from the
 * membership until they are packed.
 */
#include <stdio.h>

#include "proto/limits.h"
#include "proto/member.h"
#include "proto/message.h"
#include "proto/rpc.pb-c.h"
#include "storage/state/cluster/cluster_command.h"

/* One member's message, with the memory that it points to. */
struct member_message {
    Etcdserverpb__Member member;
    char peer_url[SR_URL_BYTES_MAX + 1];
    char *peer_urls[1];
};

/* protobuf-c needs a repeated field as an array of pointers, so the messages have one beside them.
 * A valid membership has no more than SR_MEMBERS_MAX members. */
struct list {
    struct member_message member_message[SR_MEMBERS_MAX];
    Etcdserverpb__Member *pointers[SR_MEMBERS_MAX];
    size_t count;
};

static void describe_member(struct member_message *member_message,
                            const Strongroom__MemberInfo *info)
{
    etcdserverpb__member__init(&member_message->member);
    /* The membership stores host:port, but etcd's clients expect a list of URLs. The buffer has
     * space for the scheme and the longest valid address, so nothing is truncated. */
    (void)snprintf(member_message->peer_url, sizeof(member_message->peer_url), "https://%s",
                   info->peer_address);
    member_message->peer_urls[0] = member_message->peer_url;
    member_message->member.id = info->id;
    member_message->member.peerurls = member_message->peer_urls;
    member_message->member.n_peerurls = 1;
    /* etcd has no standbys, which are nonvoting members in another region, so they appear as
     * learners. */
    member_message->member.islearner = !info->voter;
    /* Level 0 means that no node has joined as this member yet. etcd's clients recognize an
     * unstarted member by its empty name, so the name is omitted even if the slot already has
     * one. */
    if (info->feature_level > 0) {
        member_message->member.name = info->name;
        member_message->member.clienturls = info->client_urls;
        member_message->member.n_clienturls = info->n_client_urls;
    }
}

static void list_members(struct list *list, const Strongroom__Membership *membership)
{
    list->count = membership->n_members;
    for (size_t i = 0; i < membership->n_members; i++) {
        describe_member(&list->member_message[i], membership->members[i]);
        list->pointers[i] = &list->member_message[i].member;
    }
}

static void pack_add_response(const Strongroom__Membership *membership, uint64_t id,
                              struct sr_buf *body)
{
    struct list list;
    Etcdserverpb__MemberAddResponse response = ETCDSERVERPB__MEMBER_ADD_RESPONSE__INIT;
    list_members(&list, membership);
    response.members = list.pointers;
    response.n_members = list.count;
    /* The client learns the new member's ID from this field. The list is sorted by ID, so that
     * member need not be the last. */
    for (size_t i = 0; i < list.count; i++) {
        if (list.pointers[i]->id == id) {
            response.member = list.pointers[i];
        }
    }
    sr_message_append(body, &response.base);
}

/* The next three functions differ only in their message types. Each packs the type that its method
 * declares, so that none relies on their field numbers being equal. */
static void pack_remove_response(const Strongroom__Membership *membership, struct sr_buf *body)
{
    struct list list;
    Etcdserverpb__MemberRemoveResponse response = ETCDSERVERPB__MEMBER_REMOVE_RESPONSE__INIT;
    list_members(&list, membership);
    response.members = list.pointers;
    response.n_members = list.count;
    sr_message_append(body, &response.base);
}

static void pack_update_response(const Strongroom__Membership *membership, struct sr_buf *body)
{
    struct list list;
    Etcdserverpb__MemberUpdateResponse response = ETCDSERVERPB__MEMBER_UPDATE_RESPONSE__INIT;
    list_members(&list, membership);
    response.members = list.pointers;
    response.n_members = list.count;
    sr_message_append(body, &response.base);
}

static void pack_promote_response(const Strongroom__Membership *membership, struct sr_buf *body)
{
    struct list list;
    Etcdserverpb__MemberPromoteResponse response = ETCDSERVERPB__MEMBER_PROMOTE_RESPONSE__INIT;
    list_members(&list, membership);
    response.members = list.pointers;
    response.n_members = list.count;
    sr_message_append(body, &response.base);
}

static void pack_alarm_response(const Strongroom__AlarmInfo *alarm, struct sr_buf *body)
{
    Etcdserverpb__AlarmResponse response = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    Etcdserverpb__AlarmMember member = ETCDSERVERPB__ALARM_MEMBER__INIT;
    Etcdserverpb__AlarmMember *members[] = {&member};
    member.memberid = alarm->member_id;
    /* The membership stores etcd's numbers for alarms, and the command has rejected unknown
     * ones. */
    member.alarm = (Etcdserverpb__AlarmType)alarm->alarm;
    response.alarms = members;
    response.n_alarms = 1;
    sr_message_append(body, &response.base);
}

void sr_cluster_pack_response(const Strongroom__Membership *before,
                              const Strongroom__Membership *membership,
                              const Strongroom__ClusterChange *command, struct sr_buf *body)
{
    switch (command->change_case) {
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_ADD:
        pack_add_response(membership, command->add->id, body);
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_REMOVE:
        pack_remove_response(membership, body);
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_UPDATE:
        pack_update_response(membership, body);
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_PROMOTE:
        pack_promote_response(membership, body);
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_RAISE:
        /* The alarm is active now, so it is listed even if an earlier command has raised it. */
        pack_alarm_response(command->raise, body);
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_CLEAR:
        /* As in etcd, the response lists only an alarm that was really cleared. Otherwise the
         * command has changed nothing, and the epoch is the same. */
        if (before->epoch != membership->epoch) {
            pack_alarm_response(command->clear, body);
        }
        break;
    /* The other commands are not calls of etcd's API, and have no response body. */
    default:
        break;
    }
}
