/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Cluster: member status, draining, and membership changes like etcd's, with names,
 * zones, join tokens, and force.
 *
 * A join token is derived from the member ID and a secret of this loop, so it need not be kept
 * while the call waits. Only its hash is replicated.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "base/secret.h"
#include "node/api/auth/auth.h"
#include "node/api/cluster/cluster.h"
#include "node/api/core/generation.h"
#include "node/cluster/join_token.h"
#include "node/cluster/member_health.h"
#include "node/cluster/restart_lock.h"
#include "node/config/config.h"
#include "node/peer/peers.h"
#include "node/status/members.h"
#include "proto/command.h"
#include "proto/level.h"
#include "proto/lineage.h"
#include "proto/member.h"
#include "proto/strongroom.pb-c.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/shares/shares.h"

/* ---- MemberStatus ---- */

/* This exceeds what the command shows, because it adds up the lists of all members. */
#define BUSIEST_MAX 32

struct busiest {
    Strongroom__V1__IdentityLoad all[BUSIEST_MAX];
    Strongroom__V1__IdentityLoad *pointers[BUSIEST_MAX];
};

/* Returns the number of identities. Their names belong to @store. */
static size_t list_busiest(const struct sr_store *store, struct busiest *out)
{
    struct sr_busy_share found[BUSIEST_MAX];
    size_t count = sr_shares_busiest(sr_store_shares(store), found, BUSIEST_MAX);
    for (size_t i = 0; i < count; i++) {
        Strongroom__V1__IdentityLoad *to = out->pointers[i] = &out->all[i];
        strongroom__v1__identity_load__init(to);
        to->name = sr_unconst(found[i].share->name);
        to->calls_per_minute = (uint64_t)(found[i].load.calls * 60);
        to->apply_us_per_second = (uint64_t)(found[i].load.time_ns[0] / 1000);
        to->loop_us_per_second = (uint64_t)(found[i].load.time_ns[1] / 1000);
        to->delayed_calls = (uint64_t)found[i].share->delayed_count;
    }
    return count;
}

/* Every user may see the members, but not the names and the activity of the other users. */
static unsigned member_status_flags(unsigned flags, const ProtobufCMessage *message)
{
    return ((const Strongroom__V1__MemberStatusRequest *)message)->busiest ? ON_ANY | ADMIN_ONLY
                                                                           : flags;
}

static void handle_member_status(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    const struct sr_api_env *env = api->env;
    struct sr_consensus_info info;
    sr_consensus_info(env->consensus, &info);
    bool is_joining = api_is_joining(api); /* first, so that the membership is at least as new */
    SR_SHARED const Strongroom__Membership *membership = api_membership(api);
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    /* A library drops the endpoints that a node with a leader does not list. A node that is joining
     * lists no members, or those of the past, but operators still need its findings. */
    struct sr_member_status_input input = {.store = env->store,
                                           .membership = membership,
                                           .leader = is_joining ? 0 : info.leader,
                                           .feature_level = env->feature_level == NULL
                                                                ? SR_FEATURE_LEVEL
                                                                : env->feature_level(env->arg),
                                           .progress = progress};
    if (env->progress != NULL) {
        input.progress_count = env->progress(env->arg, progress, &input.progress_age_ms);
    }
    struct sr_member_status status;
    sr_member_status_build(&input, &status);
    for (size_t i = 0; env->version != NULL && i < membership->n_members; i++) {
        env->version(env->arg, status.members[i].id, status.versions[i]);
    }
    /* No client of production may follow a rehearsal. */
    const Strongroom__Promotion *promotion = sr_lineage_last(env->lineage);
    status.response.rehearsal =
        membership->rehearsal != NULL || (promotion != NULL && promotion->rehearsal);
    const Strongroom__Lineage *lineage = status.response.rehearsal ? NULL : env->lineage;
    uint64_t predecessors[SR_PROMOTIONS_MAX];
    status.response.predecessors = predecessors;
    for (size_t i = 0; lineage != NULL && i < lineage->n_promotions; i++) {
        predecessors[status.response.n_predecessors++] = lineage->promotions[i]->from_cluster_id;
    }
    char generation[SR_CLIENT_GENERATION_BYTES];
    status.response.generation = api_generation(api, generation);
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SIZE_MAX / 2);
    if (((const Strongroom__V1__MemberStatusRequest *)message)->findings && env->findings != NULL) {
        status.response.n_findings = env->findings(env->arg, &arena, &status.response.findings);
    }
    struct busiest busiest;
    if (((const Strongroom__V1__MemberStatusRequest *)message)->busiest) {
        status.response.n_busiest = list_busiest(env->store, &busiest);
        status.response.busiest = busiest.pointers;
    }
    api_reply(api, call, sr_store_revision(api->env->store), &status.response.base);
}

/* ---- Membership changes ---- */

/* Responds with @response, after setting its field @slot to the current state of @member. */
static void reply_member(struct sr_api *api, struct sr_call *call, uint64_t member,
                         const ProtobufCMessage *response, Strongroom__V1__Member **slot)
{
    SR_SHARED const Strongroom__Membership *membership = api_membership(api);
    const Strongroom__MemberInfo *known = sr_cluster_member(membership, member);
    Strongroom__V1__Member described;
    strongroom__v1__member__init(&described);
    described.id = member;
    if (known != NULL) {
        sr_member_describe(known, &described);
    }
    *slot = &described;
    api_reply(api, call, 0, response);
    *slot = NULL;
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

/* Finds a member by @id, or by @name if that is 0. NULL: @call has failed or will be retried. */
static const Strongroom__MemberInfo *find_member(struct sr_api *api, struct sr_call *call,
                                                 const Strongroom__Membership *membership,
                                                 uint64_t id, const char *name)
{
    const Strongroom__MemberInfo *found =
        id != 0 ? sr_cluster_member(membership, id) : find_by_name(membership, name);
    if (found == NULL) {
        api_reject_after_catch_up(api, call, SR_API_MEMBER_NOT_FOUND);
    }
    return found;
}

static bool is_member(const struct sr_api *api, uint64_t id)
{
    SR_SHARED const Strongroom__Membership *membership = api_membership(api);
    return sr_cluster_member(membership, id) != NULL;
}

static void reply_added(struct sr_api *api, struct sr_call *call, uint64_t member,
                        const struct sr_result *result)
{
    (void)result;
    if (!is_member(api, member)) { /* a replayed result: each attempt generates its own ID */
        sr_call_fail_api(call, SR_API_JOIN_TOKEN_NOT_STORED);
        return;
    }
    char token[SR_TOKEN_TEXT_BYTES + 1];
    SR_AUTO_WIPE(token);
    sr_token_make(api_state(api, &api_cluster_admin_service), member, token);
    Strongroom__V1__MemberAddResponse response = STRONGROOM__V1__MEMBER_ADD_RESPONSE__INIT;
    response.token = token;
    reply_member(api, call, member, &response.base, &response.member);
}

/* Name and zone are required here. With etcd's API, the joining node supplies them. */
static bool is_complete(const Strongroom__MemberInfo *member)
{
    return *member->name != 0 && *member->zone != 0 && sr_is_member(member, true);
}

static void propose_add(struct sr_api *api, struct sr_call *call,
                        const Strongroom__V1__MemberAddRequest *request,
                        const Strongroom__Membership *membership)
{
    Strongroom__MemberInfo member = STRONGROOM__MEMBER_INFO__INIT;
    member.id = sr_random_id();
    member.name = request->name;
    member.zone = request->zone;
    member.peer_address = request->peer_address;
    member.client_urls = request->client_urls;
    member.n_client_urls = request->n_client_urls;
    member.region = request->region;
    member.standby = request->standby;
    member.voter = !request->learner && !request->standby;
    char token[SR_TOKEN_TEXT_BYTES + 1];
    uint8_t hash[SR_TOKEN_HASH_BYTES];
    sr_token_make(api_state(api, &api_cluster_admin_service), member.id, token);
    sr_token_hash(token, SR_TOKEN_TEXT_BYTES, hash);
    sr_secret_wipe(token, sizeof(token));
    member.token_hash = (ProtobufCBinaryData){.data = hash, .len = sizeof(hash)};
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(ADD, add, &member);
    change.forced = request->force;
    if (!is_complete(&member) || (request->learner && request->standby)) {
        sr_call_fail_api(call, SR_API_MEMBER_INVALID);
    } else if (member.standby &&
               !sr_policy_allows_region(&api->env->config->policy, member.region)) {
        sr_call_fail_api(call, SR_API_REGION_NOT_ALLOWED);
    } else if (!member.voter || api_change_validate(api, call, membership, SR_ACTION_ADD, member.id,
                                                    member.zone, request->force)) {
        api_change(api, call, membership, &change,
                   &(struct api_change){.finish = reply_added, .member = member.id});
    }
}

static void handle_member_add(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    SR_SHARED const Strongroom__Membership *membership = api_change_open(api, call);
    if (membership != NULL) {
        propose_add(api, call, (const Strongroom__V1__MemberAddRequest *)message, membership);
    }
}

static void reply_removed(struct sr_api *api, struct sr_call *call, uint64_t member,
                          const struct sr_result *result)
{
    (void)result;
    Strongroom__V1__MemberRemoveResponse response = STRONGROOM__V1__MEMBER_REMOVE_RESPONSE__INIT;
    reply_member(api, call, member, &response.base, &response.member);
}

static void handle_member_remove(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    const Strongroom__V1__MemberRemoveRequest *request =
        (const Strongroom__V1__MemberRemoveRequest *)message;
    SR_SHARED const Strongroom__Membership *membership = api_change_open(api, call);
    const Strongroom__MemberInfo *member =
        membership == NULL ? NULL : find_member(api, call, membership, request->id, request->name);
    if (member != NULL) {
        api_remove_member(api, call, membership, member->id, request->force, reply_removed);
    }
}

static void reply_updated(struct sr_api *api, struct sr_call *call, uint64_t member,
                          const struct sr_result *result)
{
    (void)result;
    Strongroom__V1__MemberUpdateResponse response = STRONGROOM__V1__MEMBER_UPDATE_RESPONSE__INIT;
    reply_member(api, call, member, &response.base, &response.member);
}

static void handle_member_update(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    const Strongroom__V1__MemberUpdateRequest *request =
        (const Strongroom__V1__MemberUpdateRequest *)message;
    SR_SHARED const Strongroom__Membership *membership = api_change_open(api, call);
    const Strongroom__MemberInfo *member =
        membership == NULL ? NULL : find_member(api, call, membership, request->id, request->name);
    if (member != NULL) {
        api_update_member(api, call, membership, member->id, request->peer_address, request->force,
                          reply_updated);
    }
}

static void reply_promoted(struct sr_api *api, struct sr_call *call, uint64_t member,
                           const struct sr_result *result)
{
    (void)result;
    Strongroom__V1__MemberPromoteResponse response = STRONGROOM__V1__MEMBER_PROMOTE_RESPONSE__INIT;
    reply_member(api, call, member, &response.base, &response.member);
}

static void handle_member_promote(struct sr_api *api, struct sr_call *call,
                                  ProtobufCMessage *message)
{
    const Strongroom__V1__MemberPromoteRequest *request =
        (const Strongroom__V1__MemberPromoteRequest *)message;
    SR_SHARED const Strongroom__Membership *membership = api_change_open(api, call);
    const Strongroom__MemberInfo *member =
        membership == NULL ? NULL : find_member(api, call, membership, request->id, request->name);
    if (member != NULL) {
        api_promote_member(api, call, membership, member->id, request->force, reply_promoted);
    }
}

/* Drain shuts this node down as SIGTERM does, and responds before the client port drains. A voter
 * first acquires the restart lock, unless forced, since that must work without a quorum. */

static void start_drain(struct sr_api *api, struct sr_call *call, bool forced)
{
    sr_log(SR_LOG_INFO, "audit", "drain requested", "actor=\"%s\" forced=%d", api_actor(call),
           forced);
    Strongroom__V1__DrainResponse response = STRONGROOM__V1__DRAIN_RESPONSE__INIT;
    api_reply(api, call, 0, &response.base);
    api->env->request_stop(api->env->arg);
}

static void on_lock_acquired(struct sr_api *api, struct sr_call *call, uint64_t member,
                             const struct sr_result *result)
{
    (void)result;
    SR_SHARED const Strongroom__Membership *membership = api_membership(api);
    if (membership->restarting == member) {
        start_drain(api, call, false);
    } else { /* a replayed result, or the lock has since been released or taken over */
        sr_call_fail_api(call, SR_API_MEMBERSHIP_CHANGED);
    }
}

/* False: another member holds the lock, and @call has failed or will be retried. Once the leader
 * reports the holder as stopping or down, the safety rules cover it, and the lock is available. */
static bool is_lock_available(struct sr_api *api, struct sr_call *call,
                              const Strongroom__Membership *membership)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    const Strongroom__MemberInfo *holder = sr_restart_lock_holder(membership, api->env->member_id);
    const struct sr_member_progress *one =
        holder != NULL && api_progress(api, progress, &count)
            ? sr_member_progress_find(progress, count, holder->id)
            : NULL;
    if (one == NULL || !one->caught_up) {
        return true;
    }
    if (api_is_caught_up(api, call)) { /* the release may not be applied here yet */
        char text[256];
        (void)snprintf(text, sizeof(text),
                       "strongroom: %s holds the restart lock for a planned stop: try again later",
                       holder->name);
        sr_call_fail(call, SR_API_RESTART_LOCK_HELD, text);
    }
    return false;
}

static void drain_member(struct sr_api *api, struct sr_call *call,
                         const Strongroom__Membership *membership, bool forced)
{
    uint64_t self = api->env->member_id;
    const Strongroom__MemberInfo *member = sr_cluster_member(membership, self);
    bool needs_lock = member != NULL && member->voter && !forced && membership->epoch > 0;
    if (needs_lock && !is_lock_available(api, call, membership)) {
        return;
    }
    /* The safety rules do not apply to a removed member. */
    if (member != NULL &&
        !api_change_validate(api, call, membership, SR_ACTION_DRAIN, self, "", forced)) {
        return;
    }
    if (!needs_lock) {
        start_drain(api, call, forced);
        return;
    }
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(RESTARTING, restarting, self);
    api_change(api, call, membership, &change,
               &(struct api_change){.finish = on_lock_acquired, .member = self});
}

static void handle_drain(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__DrainRequest *request = (const Strongroom__V1__DrainRequest *)message;
    const struct sr_api_env *env = api->env;
    if (request->member_id != 0 && request->member_id != env->member_id) {
        char text[128];
        snprintf(text, sizeof(text), "strongroom: this is member %016" PRIx64 ", not %016" PRIx64,
                 env->member_id, request->member_id);
        sr_call_fail(call, SR_API_OTHER_MEMBER, text);
        return;
    }
    SR_SHARED const Strongroom__Membership *membership = api_membership(api);
    drain_member(api, call, membership, request->force);
}

/* The state is the secret from which join tokens are derived. */
static void *open_admin(struct sr_api *api)
{
    (void)api;
    void *secret = sr_secret_alloc(SR_TOKEN_SECRET_BYTES);
    sr_random_bytes(secret, SR_TOKEN_SECRET_BYTES);
    return secret;
}

static void close_admin(void *secret)
{
    sr_secret_free(secret, SR_TOKEN_SECRET_BYTES);
}

static const struct api_method methods[] = {
    {SR_METHOD_CLUSTER_MEMBER_STATUS, handle_member_status, .flags = ON_ANY | DIAGNOSTIC,
     .flags_for = member_status_flags},
    {SR_METHOD_CLUSTER_MEMBER_ADD, handle_member_add, .flags = ADMIN_ONLY},
    {SR_METHOD_CLUSTER_MEMBER_REMOVE, handle_member_remove, .flags = ADMIN_ONLY},
    {SR_METHOD_CLUSTER_MEMBER_UPDATE, handle_member_update, .flags = ADMIN_ONLY},
    {SR_METHOD_CLUSTER_MEMBER_PROMOTE, handle_member_promote, .flags = ADMIN_ONLY},
    {SR_METHOD_CLUSTER_SWITCHOVER, api_switchover, .flags = ON_STANDBY | ADMIN_ONLY | LINEARIZABLE},
    {SR_METHOD_CLUSTER_DRAIN, handle_drain, .flags = ON_ANY | ADMIN_ONLY},
    {0},
};

const struct api_service api_cluster_admin_service = {
    .methods = methods, .open = open_admin, .close = close_admin};
