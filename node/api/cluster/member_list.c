/* SPDX-License-Identifier: Apache-2.0
 *
 * The Cluster service's MemberList. The record says who the members are. Who is a learner comes
 * from libraft's configuration if the leader has told it lately, and from the record otherwise. As
 * in etcd, all answers of this service have revision 0 in their header.
 */
#include <stdio.h>

#include "base/check.h"
#include "node/api/core/internal.h"
#include "proto/member.h"

/* The message about a member, and what it points to. */
struct entry {
    Etcdserverpb__Member member;
    char peer_url[SR_URL_BYTES_MAX + 1];
    char *peer_urls[1];
};

/* Clients see no name and no URLs of a place that no node has taken yet. */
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
    Strongroom__Membership *membership = api_membership(api);
    sr_check(membership->n_members <= SR_MEMBERS_MAX);
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        const struct sr_member_progress *one =
            has_progress ? api_progress_find(progress, count, member->id) : NULL;
        bool is_voter = has_progress ? one != NULL && one->role == SR_ROLE_VOTER : member->voter;
        describe_member(member, !is_voter, &entry[i]);
        pointers[i] = &entry[i].member;
    }
    Etcdserverpb__MemberListResponse response = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    response.n_members = membership->n_members;
    response.members = pointers;
    api_reply(api, call, 0, &response.base);
    strongroom__membership__free_unpacked(membership, NULL);
}

void api_member_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__MemberListRequest *request = (Etcdserverpb__MemberListRequest *)message;
    if (!request->linearizable) {
        reply_members(api, call);
        return;
    }
    struct api_pending *pending = api_pending_add(api, call, API_PENDING_MEMBERS);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return;
    }
    api_read_index(api, pending);
}

void api_members_on_result(struct sr_api *api, struct api_pending *pending)
{
    struct sr_call *call = pending->call;
    api_pending_drop(api, pending);
    reply_members(api, call);
}
