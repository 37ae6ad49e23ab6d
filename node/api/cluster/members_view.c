/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the membership, and the replication progress that the leader last reported.
 */
#include "base/check.h"
#include "node/api/cluster/cluster.h"
#include "node/cluster/initial_members.h"
#include "storage/state/cluster/cluster.h"

/* The result borrows from @from. */
static Strongroom__MemberInfo initial_member(const struct sr_initial_member *from)
{
    Strongroom__MemberInfo member = STRONGROOM__MEMBER_INFO__INIT;
    member.id = from->id;
    member.name = sr_unconst(from->name);
    member.zone = sr_unconst(from->zone);
    member.peer_address = sr_unconst(from->peer_url + sizeof("https://") - 1);
    member.n_client_urls = from->client_url_count;
    member.client_urls = sr_unconst(from->client_urls);
    member.region = sr_unconst(from->region == NULL ? "" : from->region);
    member.voter = !from->standby;
    member.standby = from->standby;
    member.feature_level = 1;
    return member;
}

static const Strongroom__Membership *initial_membership(const struct sr_api_env *env)
{
    Strongroom__Membership membership = STRONGROOM__MEMBERSHIP__INIT;
    Strongroom__MemberInfo members[SR_MEMBERS_MAX];
    Strongroom__MemberInfo *pointers[SR_MEMBERS_MAX];
    sr_check(env->member_count <= SR_MEMBERS_MAX);
    for (size_t i = 0; i < env->member_count; i++) {
        members[i] = initial_member(&env->members[i]);
        pointers[i] = &members[i];
    }
    membership.members = pointers;
    membership.n_members = env->member_count;
    return sr_shared_copy(&membership.base);
}

const Strongroom__Membership *api_membership(const struct sr_api *api)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(api->env->store);
    return membership->epoch > 0 ? SR_TAKE(membership) : initial_membership(api->env);
}

bool api_progress(const struct sr_api *api, struct sr_member_progress *out, size_t *ret_count)
{
    const struct sr_api_env *env = api->env;
    if (env->progress == NULL) {
        return false;
    }
    uint64_t age_ms = 0;
    *ret_count = env->progress(env->arg, out, &age_ms);
    return *ret_count > 0 && age_ms <= SR_PROGRESS_AGE_MS_MAX;
}
