/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates a membership change against the safety rules, and proposes it at the current epoch. If
 * the epoch has changed by the time it is applied, the call is retried.
 *
 * The response waits until the change takes effect in libraft's configuration, but only briefly:
 * the leader completes the change without the client.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/api/auth/auth.h"
#include "node/api/cluster/cluster.h"
#include "node/cluster/member_health.h"
#include "node/cluster/probe.h"
#include "node/cluster/restart_lock.h"
#include "node/config/config.h"
#include "proto/command.h"
#include "proto/member.h"

#define TRIES_MAX 5
/* Set in a call's count of tries once its probe has succeeded. The count alone does not show that:
 * a lagging node can find no need for a probe, and then retry with a newer membership. */
#define TRIES_PROBED 0x100u
/* How long the response waits for an applied change to take effect. */
#define ROLE_WAIT_NS UINT64_C(2000000000)

const Strongroom__Membership *api_change_open(struct sr_api *api, struct sr_call *call)
{
    SR_SHARED const Strongroom__Membership *membership = api_membership(api);
    if (membership->epoch == 0) {
        sr_call_fail_api(call, SR_API_MEMBERSHIP_UNKNOWN);
        return NULL;
    }
    return SR_TAKE(membership);
}

/* Returns etcd's error for a change that would lose the quorum. Its clients compare the text. */
static enum sr_api_error etcd_quorum_error(const Strongroom__Membership *membership,
                                           const struct sr_member_progress *progress, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const Strongroom__MemberInfo *member = sr_cluster_member(membership, progress[i].id);
        if (!progress[i].up && member != NULL && member->n_client_urls > 0) {
            return SR_API_UNHEALTHY; /* a member that has started is down */
        }
    }
    return SR_API_NOT_ENOUGH_STARTED;
}

bool api_change_validate(struct sr_api *api, struct sr_call *call,
                         const Strongroom__Membership *membership, enum sr_rule_action action,
                         uint64_t target, const char *target_zone, bool forced)
{
    if (api->env->progress == NULL) {
        return true;
    }
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    if (!api_progress(api, progress, &count)) {
        if (!forced) {
            sr_call_fail_api(call, SR_API_UNHEALTHY);
        }
        return forced;
    }
    /* The others may need the vote of a removed member, which a member that starts now does not
     * know. With several such members, the quorum could be lost permanently. */
    if ((action == SR_ACTION_REMOVE || action == SR_ACTION_DRAIN) && !forced &&
        sr_removal_is_pending(membership, progress, count)) {
        sr_call_fail_api(call, SR_API_MEMBER_LEAVING);
        return false;
    }
    struct sr_zone_member members[SR_MEMBERS_MAX];
    sr_restart_lock_health(membership, progress, count, target, members);
    char reason[SR_RULE_TEXT_MAX];
    enum sr_rule rule =
        sr_rules_validate(members, membership->n_members, action, target, target_zone,
                          (int)api->env->policy->cluster.zone_failure_tolerance, reason);
    /* A full voter counts as healthy, because it still votes. If puts are rejected already, a drain
     * costs nothing more, and may be needed to enlarge a disk. */
    if (rule == SR_RULE_NONE && action == SR_ACTION_DRAIN &&
        api_quorum_needs_full_voter(api->env, target) &&
        !api_quorum_needs_full_voter(api->env, 0)) {
        rule = SR_RULE_QUORUM;
        (void)snprintf(reason, sizeof(reason),
                       "the cluster would reject puts without this member, because another voter "
                       "is out of space: make space there first");
    }
    if (rule == SR_RULE_NONE) {
        return true;
    }
    if (!forced && !api->is_caught_up && action != SR_ACTION_DRAIN) {
        api_reject_after_catch_up(api, call, SR_API_NONE); /* the membership may be stale */
        return false;
    }
    sr_log(SR_LOG_WARN, "audit", forced ? "safety rule overridden" : "membership change rejected",
           "actor=\"%s\" action=%s member=%016" PRIx64 " rule=%s reason=\"%s\"", api_actor(call),
           sr_rule_action_name(action), target, sr_rule_name(rule), reason);
    if (rule == SR_RULE_QUORUM && !sr_method_is_own(sr_method_find(call->path)->id)) {
        sr_call_fail_api(call, etcd_quorum_error(membership, progress, count));
    } else if (!forced) {
        char text[SR_RULE_TEXT_MAX + 32];
        (void)snprintf(text, sizeof(text), "strongroom: %s", reason);
        sr_call_fail(call, SR_API_MEMBERSHIP_UNSAFE, text);
    }
    return forced;
}

static const char *name_of(const Strongroom__ClusterChange *change)
{
    switch (change->change_case) {
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_ADD:
        return "add";
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_REMOVE:
        return "remove";
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_UPDATE:
        return "update";
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_PROMOTE:
        return "promote";
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_SWITCHOVER:
        return "switchover";
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_RESTARTING:
        return "acquire restart lock";
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_RAISE:
        return "raise alarm";
    default:
        return "clear alarm";
    }
}

/* ---- Results ---- */

static struct api_change *change_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct api_change);
}

static void destroy_change(struct api_pending *pending)
{
    sr_result_free(change_of(pending)->saved_result);
}

static void finish_change(struct sr_api *api, struct api_pending *pending,
                          const struct sr_result *result)
{
    struct api_change change = *change_of(pending);
    change_of(pending)->saved_result = NULL;
    change.finish(api, api_pending_drop(api, pending), change.member, result);
    sr_result_free(change.saved_result);
}

/* Returns a copy of @result, and moves the body to it. */
static struct sr_result *copy_result(struct sr_result *result)
{
    struct sr_result *copy = sr_zalloc(sizeof(*copy));
    *copy = *result;
    copy->msg.next = NULL;
    result->body = (struct sr_buf){0};
    return copy;
}

static bool has_taken_effect(const struct sr_api *api, const struct api_change *change)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    if (!api_progress(api, progress, &count)) {
        return true; /* no progress is known, so waiting is pointless */
    }
    const struct sr_member_progress *one = sr_member_progress_find(progress, count, change->member);
    return (one == NULL ? SR_ROLE_NONE : one->role) == change->role;
}

static void on_applied(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    struct api_change *change = change_of(pending);
    unsigned tries = pending->tries & ~TRIES_PROBED; /* a probe holds only for its membership */
    if (result->error == SR_API_MEMBERSHIP_CHANGED && tries < TRIES_MAX) {
        api_dispatch(api, api_pending_drop(api, pending), tries + 1);
    } else if (result->error != SR_API_NONE) {
        api_pending_fail(api, pending, result->error);
    } else if (!change->waits_for_role || has_taken_effect(api, change)) {
        finish_change(api, pending, result);
    } else {
        static const struct api_pending_ops saved = {.source = API_FROM_APPLY,
                                                     .destroy = destroy_change};
        pending->ops = &saved; /* the state now holds an allocation */
        change->saved_result = copy_result(result);
        change->reply_by_ns = sr_clock_monotonic_ns() + ROLE_WAIT_NS;
        if (change->reply_by_ns > pending->expires_ns) {
            change->reply_by_ns = pending->expires_ns;
        }
        sr_list_append(&api_cluster(api)->awaiting_role, &pending->link);
    }
}

void api_changes_check(struct sr_api *api, uint64_t now_ns)
{
    struct sr_list *at = api_cluster(api)->awaiting_role.next;
    while (at != &api_cluster(api)->awaiting_role) {
        struct api_pending *pending = sr_container(at, struct api_pending, link);
        at = at->next;
        if (now_ns >= change_of(pending)->reply_by_ns ||
            has_taken_effect(api, change_of(pending))) {
            finish_change(api, pending, change_of(pending)->saved_result);
        }
    }
}

/* Whether the voters that are up would be no quorum without the voter @id. */
static bool is_vote_needed(const struct sr_member_progress *progress, size_t count, uint64_t id)
{
    size_t voters = 0;
    size_t others_up = 0;
    for (size_t i = 0; i < count; i++) {
        if (progress[i].role == SR_ROLE_VOTER) {
            voters++;
            others_up += progress[i].up && progress[i].id != id;
        }
    }
    const struct sr_member_progress *one = sr_member_progress_find(progress, count, id);
    return one != NULL && one->role == SR_ROLE_VOTER && others_up <= voters / 2;
}

/* After a forced removal, a member keeps voting for as long as the quorum needs it. But the others
 * drop their links to it if another member gets its address. */
static bool takes_address_of_needed_voter(const struct sr_api *api,
                                          const Strongroom__Membership *membership,
                                          const Strongroom__ClusterChange *change)
{
    const char *address = NULL;
    if (change->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_ADD) {
        address = change->add->peer_address;
    } else if (change->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_UPDATE) {
        address = change->update->peer_address;
    }
    if (address == NULL || api->env->progress == NULL) {
        return false;
    }
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    bool has_report = api_progress(api, progress, &count);
    for (size_t i = 0; i < membership->n_leaving; i++) {
        const Strongroom__MemberInfo *leaving = membership->leaving[i];
        if (strcmp(leaving->peer_address, address) == 0 &&
            (!has_report || is_vote_needed(progress, count, leaving->id))) {
            return true;
        }
    }
    return false;
}

void api_change(struct sr_api *api, struct sr_call *call, const Strongroom__Membership *membership,
                Strongroom__ClusterChange *change, const struct api_change *params)
{
    sr_check(params->finish != NULL && params->saved_result == NULL);
    if (takes_address_of_needed_voter(api, membership, change)) {
        sr_call_fail_api(call, SR_API_MEMBER_LEAVING);
        return;
    }
    change->expected_epoch = membership->epoch;
    Strongroom__Command command = SR_COMMAND(CLUSTER, cluster, change);
    static const struct api_pending_ops ops = {
        .source = API_FROM_APPLY, .handles_errors = true, .resume = on_applied};
    struct api_pending *pending = api_propose_with(api, call, &command, &ops);
    if (pending == NULL) {
        return;
    }
    *change_of(pending) = *params;
    sr_log(SR_LOG_INFO, "audit", "membership change proposed",
           "actor=\"%s\" action=\"%s\" member=%016" PRIx64 " forced=%d epoch=%" PRIu64,
           api_actor(call), name_of(change), params->member, change->forced, membership->epoch);
}

/* A wrong peer address would cut a member off, and two would permanently cost a cluster of three
 * its quorum (decision 0009). So the safety rules must allow the member to stop, and it must
 * respond to a probe at the new address. The call is then retried, and proposes the change.
 * Force overrides the safety rules, but never the probe (decision 0318). */

/* True if the change will fail anyway, changes nothing, or affects an unstarted or sole member. */
static bool needs_no_probe(const Strongroom__Membership *membership,
                           const Strongroom__MemberInfo *known, const char *address)
{
    return known == NULL || known->feature_level == 0 || membership->n_members == 1 ||
           !sr_is_address(address) || strcmp(known->peer_address, address) == 0;
}

static void on_probed(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    unsigned tries = pending->tries | TRIES_PROBED;
    if (result->error == SR_API_NONE) {
        api_dispatch(api, api_pending_drop(api, pending), tries);
    } else if (result->error == SR_API_MEMBERSHIP_UNSAFE) {
        sr_call_fail(api_pending_drop(api, pending), result->error,
                     "strongroom: the member still responds at its current address: move it first, "
                     "or list the new address in peer.address_overrides of this node");
    } else {
        api_pending_fail(api, pending, result->error);
    }
}

/* A response does not prove that @address is the member's own. It can be a relay or a DNS name that
 * a thief controls, and later turns off. So where one administrator is not trusted alone (decision
 * 0219), a working address is replaced only by one from this node's file. */
static bool may_replace_working_address(struct sr_api *api, const char *name, const char *address)
{
    const struct sr_api_env *env = api->env;
    if (env->policy->erasure.grace_period_ms == 0 ||
        sr_access_protected_keys(api_access(api))->ranges.count == 0) {
        return true;
    }
    for (unsigned i = 0; i < env->config->peer.address_overrides_count; i++) {
        const struct sr_config_address_override *listed = &env->config->peer.address_overrides[i];
        if (strcmp(listed->name, name) == 0 && strcmp(listed->peer_address, address) == 0) {
            return true;
        }
    }
    return false;
}

/* False: @call has failed, or will be retried after a probe. */
static bool check_address(struct sr_api *api, struct sr_call *call,
                          const Strongroom__Membership *membership, uint64_t member,
                          const char *address, bool forced)
{
    const struct sr_api_env *env = api->env;
    const Strongroom__MemberInfo *known = sr_cluster_member(membership, member);
    if (needs_no_probe(membership, known, address)) {
        return true;
    }
    if (!api_change_validate(api, call, membership, SR_ACTION_MOVE, member, "", forced)) {
        return false;
    }
    if ((api->tries & TRIES_PROBED) != 0 || env->probes == NULL) {
        return true;
    }
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .timeout_error = SR_API_MEMBER_UNREACHABLE,
                                               .handles_errors = true,
                                               .resume = on_probed};
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending == NULL) {
        return false;
    }
    call->stages.current = SR_STAGE_REPLICATION;
    const char *old_address =
        may_replace_working_address(api, known->name, address) ? NULL : known->peer_address;
    if (!sr_probes_start(env->probes, api->origin, pending->sequence, member, known->name, address,
                         old_address)) {
        api_pending_fail(api, pending, SR_API_TOO_MANY_REQUESTS);
    }
    return false;
}

static enum sr_api_error check_promotion(const struct sr_api *api,
                                         const Strongroom__Membership *membership, uint64_t id)
{
    const Strongroom__MemberInfo *member = sr_cluster_member(membership, id);
    if (member == NULL) {
        return SR_API_MEMBER_NOT_FOUND;
    }
    if (member->voter) {
        return SR_API_NOT_A_LEARNER;
    }
    if (member->standby) {
        return SR_API_MEMBER_IS_STANDBY;
    }
    if (api->env->progress == NULL) {
        return SR_API_NONE;
    }
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    if (!api_progress(api, progress, &count)) {
        return SR_API_UNHEALTHY;
    }
    const struct sr_member_progress *one = sr_member_progress_find(progress, count, id);
    return one != NULL && one->up && one->caught_up ? SR_API_NONE : SR_API_LEARNER_NOT_READY;
}

/* Apply must be deterministic, so it cannot query the leader, and the command carries this. */
static bool is_reported_down(const struct sr_api *api, uint64_t id)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    if (api->env->progress == NULL || !api_progress(api, progress, &count)) {
        return false;
    }
    const struct sr_member_progress *one = sr_member_progress_find(progress, count, id);
    return one != NULL && !one->up;
}

void api_remove_member(struct sr_api *api, struct sr_call *call,
                       const Strongroom__Membership *membership, uint64_t id, bool forced,
                       api_change_finish *finish)
{
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(REMOVE, remove, id);
    change.is_member_down = is_reported_down(api, id);
    change.forced = forced;
    if (sr_cluster_member(membership, id) == NULL) {
        api_reject_after_catch_up(api, call, SR_API_MEMBER_NOT_FOUND);
    } else if (api_change_validate(api, call, membership, SR_ACTION_REMOVE, id, "", forced)) {
        api_change(
            api, call, membership, &change,
            &(struct api_change){
                .finish = finish, .member = id, .waits_for_role = true, .role = SR_ROLE_NONE});
    }
}

void api_update_member(struct sr_api *api, struct sr_call *call,
                       const Strongroom__Membership *membership, uint64_t id, const char *address,
                       bool forced, api_change_finish *finish)
{
    Strongroom__MemberAddress to = STRONGROOM__MEMBER_ADDRESS__INIT;
    to.id = id;
    to.peer_address = sr_unconst(address);
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(UPDATE, update, &to);
    change.forced = forced;
    if (check_address(api, call, membership, id, address, forced)) {
        api_change(api, call, membership, &change,
                   &(struct api_change){.finish = finish, .member = id});
    }
}

void api_promote_member(struct sr_api *api, struct sr_call *call,
                        const Strongroom__Membership *membership, uint64_t id, bool forced,
                        api_change_finish *finish)
{
    enum sr_api_error error = check_promotion(api, membership, id);
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(PROMOTE, promote, id);
    change.forced = forced;
    if (error != SR_API_NONE) {
        api_reject_after_catch_up(api, call, error);
    } else if (api_change_validate(api, call, membership, SR_ACTION_PROMOTE, id, "", forced)) {
        api_change(
            api, call, membership, &change,
            &(struct api_change){
                .finish = finish, .member = id, .waits_for_role = true, .role = SR_ROLE_VOTER});
    }
}
