/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds etcd's responses to membership commands. Here isLearner is the requested role: a new voter
 * first has to catch up as a learner, and MemberList shows the current role.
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

struct list {
    struct member_message member_message[SR_MEMBERS_MAX];
    Etcdserverpb__Member *pointers[SR_MEMBERS_MAX];
    size_t count;
};

static void describe_member(struct member_message *member_message,
                            const Strongroom__MemberInfo *info)
{
    etcdserverpb__member__init(&member_message->member);
    (void)snprintf(member_message->peer_url, sizeof(member_message->peer_url), "https://%s",
                   info->peer_address);
    member_message->peer_urls[0] = member_message->peer_url;
    member_message->member.id = info->id;
    member_message->member.peerurls = member_message->peer_urls;
    member_message->member.n_peerurls = 1;
    member_message->member.islearner = !info->voter;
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
    for (size_t i = 0; i < list.count; i++) {
        if (list.pointers[i]->id == id) {
            response.member = list.pointers[i];
        }
    }
    sr_message_append(body, &response.base);
}

/* The responses of Remove, Update and Promote have the same fields. */
static void pack_members_response(const Strongroom__Membership *membership, struct sr_buf *body)
{
    struct list list;
    Etcdserverpb__MemberListResponse response = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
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
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_UPDATE:
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_PROMOTE:
        pack_members_response(membership, body);
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_RAISE:
        pack_alarm_response(command->raise, body);
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_CLEAR:
        if (before->epoch != membership->epoch) { /* the alarm was active */
            pack_alarm_response(command->clear, body);
        }
        break;
    default:
        break;
    }
}
