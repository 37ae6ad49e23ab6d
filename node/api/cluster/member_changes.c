/* SPDX-License-Identifier: Apache-2.0
 *
 * The way of a change of the members:
 *
 *   judge it by the rules ──► propose it at the record's epoch ──► applied ──► settled ──► answer
 *        ▲                                                            │
 *        └──────────────── the epoch was another one ◄────────────────┘
 *
 * It is settled when libraft's configuration has followed the record. If that takes long, the
 * client gets its answer all the same: the leader will bring the configuration to the record
 * without it.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/api/core/internal.h"
#include "node/cluster/restart_lock.h"

#define TRIES_MAX 5
/* How long an applied change may take to settle before it is answered. */
#define ROLE_WAIT_NS UINT64_C(2000000000)

Strongroom__Membership *api_change_open(struct sr_api *api, struct sr_call *call)
{
    Strongroom__Membership *membership = api_membership(api);
    if (membership->epoch == 0) {
        strongroom__membership__free_unpacked(membership, NULL);
        sr_call_fail_api(call, SR_API_MEMBERSHIP_UNKNOWN);
        return NULL;
    }
    return membership;
}

void api_reject_after_catch_up(struct sr_api *api, struct sr_call *call, enum sr_api_error error)
{
    struct api_pending *pending =
        api->is_caught_up ? NULL : api_pending_add(api, call, API_PENDING_CATCH_UP);
    if (pending == NULL) {
        sr_call_fail_api(call, api->is_caught_up ? error : SR_API_TOO_MANY_REQUESTS);
        return;
    }
    pending->change.tries = api->tries;
    api_read_index(api, pending);
}

#define ETCD_SERVICE "/etcdserverpb."

/* etcd's error for a change that would cost the quorum. Its clients compare the text. */
static enum sr_api_error etcd_quorum_error(const Strongroom__Membership *membership,
                                           const struct sr_member_progress *progress, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const Strongroom__MemberInfo *member = api_membership_find(membership, progress[i].id);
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
    /* The others may need the vote of a removed member, but a member that starts now does not know
     * it. With several such members there might never be a quorum again. */
    if ((action == SR_ACTION_REMOVE || action == SR_ACTION_DRAIN) && !forced &&
        sr_removal_is_pending(membership, progress, count)) {
        sr_call_fail_api(call, SR_API_MEMBER_LEAVING);
        return false;
    }
    struct sr_zone_member members[SR_MEMBERS_MAX];
    sr_restart_lock_health(membership, progress, count, target, members);
    char reason[SR_RULE_TEXT_MAX];
    enum sr_rule rule = sr_rules_validate(members, membership->n_members, action, target,
                                          target_zone, api->env->zone_failure_tolerance, reason);
    if (rule == SR_RULE_NONE) {
        return true;
    }
    if (!forced && !api->is_caught_up && action != SR_ACTION_DRAIN) {
        api_reject_after_catch_up(api, call, SR_API_NONE); /* the record may be out of date */
        return false;
    }
    sr_log(SR_LOG_WARN, "audit", forced ? "rule overridden" : "change refused",
           "actor=\"%s\" action=%s member=%016" PRIx64 " rule=%s reason=\"%s\"", call->actor,
           sr_rule_action_name(action), target, sr_rule_name(rule), reason);
    if (rule == SR_RULE_QUORUM && strncmp(call->path, ETCD_SERVICE, strlen(ETCD_SERVICE)) == 0) {
        sr_call_fail_api(call, etcd_quorum_error(membership, progress, count));
    } else if (!forced) {
        char text[SR_RULE_TEXT_MAX + 32];
        (void)snprintf(text, sizeof(text), "strongroom: %s", reason);
        sr_call_fail(call, SR_GRPC_FAILED_PRECONDITION, text);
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
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_RESTARTING:
        return "acquire restart lock";
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_RAISE:
        return "raise alarm";
    default:
        return "clear alarm";
    }
}

void api_change(struct sr_api *api, struct sr_call *call, const Strongroom__Membership *membership,
                Strongroom__ClusterChange *change, const struct api_change *params)
{
    sr_check(params->finish != NULL && params->saved_result == NULL);
    change->expected_epoch = membership->epoch;
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_CLUSTER;
    command.cluster = change;
    struct api_pending *pending = api_propose(api, call, &command, API_PENDING_CHANGE);
    if (pending == NULL) {
        return;
    }
    pending->change = *params;
    pending->change.tries = api->tries;
    sr_log(SR_LOG_INFO, "audit", "change of the cluster",
           "actor=\"%s\" action=\"%s\" member=%016" PRIx64 " forced=%d epoch=%" PRIu64, call->actor,
           name_of(change), params->member, change->forced, membership->epoch);
}

/* ---- Answers ---- */

static void finish_change(struct sr_api *api, struct api_pending *pending,
                          const struct sr_result *result)
{
    struct api_change change = pending->change;
    struct sr_call *call = pending->call;
    pending->change.saved_result = NULL;
    api_pending_drop(api, pending);
    change.finish(api, call, change.member, result);
    sr_result_free(change.saved_result);
}

/* A copy of @result, which the caller frees. The body moves to the copy. */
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
        return true; /* nobody knows, so waiting is of no use */
    }
    const struct sr_member_progress *one = api_progress_find(progress, count, change->member);
    return (one == NULL ? SR_ROLE_NONE : one->role) == change->role;
}

void api_change_on_result(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    sr_check(pending->kind == API_PENDING_CHANGE);
    struct api_change *change = &pending->change;
    if (result->error == SR_API_MEMBERSHIP_CHANGED && change->tries < TRIES_MAX) {
        struct sr_call *call = pending->call;
        unsigned tries = change->tries + 1;
        api_pending_drop(api, pending);
        api_call_retry(api, call, tries);
    } else if (result->error != SR_API_NONE) {
        api_pending_fail(api, pending, result->error);
    } else if (!change->waits_for_role || has_taken_effect(api, change)) {
        finish_change(api, pending, result);
    } else {
        change->saved_result = copy_result(result);
        change->reply_by_ns = sr_clock_monotonic_ns() + ROLE_WAIT_NS;
        if (change->reply_by_ns > pending->expires_ns) {
            change->reply_by_ns = pending->expires_ns;
        }
        sr_list_append(&api->awaiting_role, &pending->poll);
    }
}

void api_changes_check(struct sr_api *api, uint64_t now_ns)
{
    struct sr_list *at = api->awaiting_role.next;
    while (at != &api->awaiting_role) {
        struct api_pending *pending = sr_container(at, struct api_pending, poll);
        at = at->next;
        if (now_ns >= pending->change.reply_by_ns || has_taken_effect(api, &pending->change)) {
            finish_change(api, pending, pending->change.saved_result);
        }
    }
}

void api_change_clear(struct api_pending *pending)
{
    sr_result_free(pending->change.saved_result);
    pending->change = (struct api_change){0};
}
