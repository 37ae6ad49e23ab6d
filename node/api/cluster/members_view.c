/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the membership, and the replication progress that the leader last reported.
 */
#include "base/check.h"
#include "node/api/cluster/cluster.h"
#include "node/cluster/initial_members.h"
#include "storage/state/cluster/cluster.h"

static Strongroom__MemberInfo *initial_member(const struct sr_initial_member *from)
{
    Strongroom__MemberInfo *member = sr_alloc(sizeof(*member));
    strongroom__member_info__init(member);
    member->id = from->id;
    member->name = sr_strdup(from->name);
    member->zone = sr_strdup(from->zone);
    member->peer_address = sr_strdup(from->peer_url + sizeof("https://") - 1);
    member->n_client_urls = from->client_url_count;
    member->client_urls = sr_calloc(from->client_url_count, sizeof(char *));
    for (size_t i = 0; i < from->client_url_count; i++) {
        member->client_urls[i] = sr_strdup(from->client_urls[i]);
    }
    member->region = sr_strdup(from->region == NULL ? "" : from->region);
    member->voter = !from->standby;
    member->standby = from->standby;
    member->feature_level = 1;
    return member;
}

static void add_initial_members(const struct sr_api_env *env, Strongroom__Membership *membership)
{
    sr_check(membership->n_members == 0);
    membership->members = sr_calloc(env->member_count, sizeof(membership->members[0]));
    membership->n_members = env->member_count;
    for (size_t i = 0; i < env->member_count; i++) {
        membership->members[i] = initial_member(&env->members[i]);
    }
}

Strongroom__Membership *api_membership(const struct sr_api *api)
{
    Strongroom__Membership *membership = NULL;
    struct sr_err err = {0};
    /* Apply has already unpacked it successfully. */
    sr_check(sr_store_membership(api->env->store, &membership, &err) == SR_OK);
    if (membership->epoch == 0) {
        add_initial_members(api->env, membership);
    }
    return membership;
}

const Strongroom__MemberInfo *api_membership_find(const Strongroom__Membership *membership,
                                                  uint64_t id)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        if (membership->members[i]->id == id) {
            return membership->members[i];
        }
    }
    return NULL;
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

const struct sr_member_progress *api_progress_find(const struct sr_member_progress *list,
                                                   size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++) {
        if (list[i].id == id) {
            return &list[i];
        }
    }
    return NULL;
}
