/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates and proposes a switchover (decision 0118). The response does not wait for the Raft
 * configuration, which the leader changes afterward.
 *
 * A consistency check comes first, so that no standby with another state becomes a voter. The call
 * is dispatched again when that has passed.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "node/api/auth/auth.h"
#include "node/api/cluster/cluster.h"
#include "node/cluster/consistency_compare.h"
#include "node/cluster/member_health.h"
#include "node/cluster/restart_lock.h"
#include "proto/command.h"
#include "proto/member.h"
#include "proto/strongroom.pb-c.h"
#include "storage/state/cluster/cluster.h"

static bool votes_after(const Strongroom__MemberInfo *member, const char *region)
{
    return (member->voter || member->standby) && strcmp(member->region, region) == 0;
}

static bool has_alarm(const Strongroom__Membership *membership, uint64_t member)
{
    for (size_t i = 0; i < membership->n_alarms; i++) {
        if (membership->alarms[i]->member_id == member) {
            return true;
        }
    }
    return false;
}

static enum sr_rule check_rules(const struct sr_api *api, const Strongroom__Membership *membership,
                                const char *region, char reason[SR_RULE_TEXT_MAX])
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    struct sr_zone_member before[SR_MEMBERS_MAX];
    struct sr_zone_member after[SR_MEMBERS_MAX];
    size_t count = 0;
    bool has_progress = api_progress(api, progress, &count);
    sr_restart_lock_health(membership, progress, has_progress ? count : 0, 0, before);
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        before[i].voter = member->voter;
        after[i] = before[i];
        after[i].voter = votes_after(member, region);
        after[i].healthy = before[i].healthy && !has_alarm(membership, member->id);
    }
    return sr_rules_validate_switchover(before, after, membership->n_members,
                                        (int)api->env->policy->cluster.zone_failure_tolerance,
                                        reason);
}

static void reject(struct sr_call *call, const char *reason)
{
    char text[SR_RULE_TEXT_MAX + 32];
    (void)snprintf(text, sizeof(text), "strongroom: %s", reason);
    sr_call_fail(call, SR_API_SWITCHOVER_REJECTED, text);
}

/* False: @call has failed. A request that promotes no standby is left to apply, which either
 * rejects it or changes nothing. */
static bool validate(struct sr_api *api, struct sr_call *call,
                     const Strongroom__Membership *membership,
                     const Strongroom__V1__SwitchoverRequest *request)
{
    char reason[SR_RULE_TEXT_MAX];
    bool promotes = false;
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        if (member->voter && member->region[0] == 0) {
            (void)snprintf(reason, sizeof(reason),
                           "member %s has no region: set it in its configuration, and reload that",
                           member->name);
            reject(call, reason);
            return false;
        }
        promotes = promotes || (member->standby && votes_after(member, request->region));
    }
    enum sr_rule rule =
        promotes ? check_rules(api, membership, request->region, reason) : SR_RULE_NONE;
    if (rule == SR_RULE_NONE) {
        return true;
    }
    sr_log(SR_LOG_WARN, "audit",
           request->force ? "safety rule overridden" : "membership change rejected",
           "actor=\"%s\" action=switchover region=%s rule=%s reason=\"%s\"", api_actor(call),
           request->region, sr_rule_name(rule), reason);
    if (!request->force) {
        reject(call, reason);
    }
    return request->force;
}

/* ---- State hashes ---- */

/* The standbys that a switchover makes voters. */
struct candidates {
    uint64_t ids[SR_MEMBERS_MAX];
    size_t count;
    bool is_forced;
};

static void on_checked(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    (void)result;
    sr_list_append(&api_cluster(api)->switchovers, &pending->link);
}

/* Proposes a consistency check. False: none is needed, and @call is untouched. */
static bool start_check(struct sr_api *api, struct sr_call *call,
                        const Strongroom__Membership *membership,
                        const Strongroom__V1__SwitchoverRequest *request)
{
    static const struct api_pending_ops ops = {.source = API_FROM_APPLY, .resume = on_checked};
    struct candidates candidates = {.is_forced = request->force};
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        if (member->standby && votes_after(member, request->region)) {
            candidates.ids[candidates.count++] = member->id;
        }
    }
    if (candidates.count == 0 || api->tries > 0) {
        return false;
    }
    Strongroom__ConsistencyCheck check = STRONGROOM__CONSISTENCY_CHECK__INIT;
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(CHECK, check, &check);
    Strongroom__Command command = SR_COMMAND(CLUSTER, cluster, &change);
    struct api_pending *pending = api_propose_with(api, call, &command, &ops);
    if (pending != NULL) {
        *API_PENDING_STATE(pending, struct candidates) = candidates;
        call->on_fail = api->hooks->rejected; /* apply does not audit a check */
    }
    return true;
}

/* Returns zeros if the progress is unknown. */
static struct sr_member_progress progress_of(const struct sr_api *api, uint64_t member)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    const struct sr_member_progress *one = api_progress(api, progress, &count)
                                               ? sr_member_progress_find(progress, count, member)
                                               : NULL;
    return one != NULL ? *one : (struct sr_member_progress){0};
}

/* Compares the @candidates with a majority of the voters, at the latest check. A forced switchover
 * does not wait for those that are down or lag. */
static enum sr_consistency_result compare_hashes(const struct sr_api *api,
                                                 const struct candidates *candidates,
                                                 uint64_t *ret_diverged)
{
    struct sr_hash_report reports[SR_MEMBERS_MAX];
    struct sr_store_check check;
    uint64_t diverged[SR_MEMBERS_MAX];
    size_t diverged_count = 0;
    size_t count = api->env->hash_reports(api->env->arg, reports);
    SR_SHARED const Strongroom__Membership *desired = api_membership(api);
    SR_SHARED Strongroom__Membership *membership = sr_shared_copy(&desired->base);
    for (size_t i = 0; i < membership->n_members; i++) {
        /* The desired voters of an unfinished switchover may be down. */
        Strongroom__MemberInfo *member = membership->members[i];
        member->voter = progress_of(api, member->id).role == SR_ROLE_VOTER;
    }
    sr_store_last_check(api->env->store, &check);
    enum sr_consistency_result result = sr_consistency_compare(
        reports, count, check.index, membership, true, diverged, &diverged_count);
    bool is_complete = result == SR_CONSISTENCY_EQUAL || result == SR_CONSISTENCY_DIVERGED;
    for (size_t i = 0; i < candidates->count; i++) {
        uint64_t id = candidates->ids[i];
        for (size_t k = 0; k < diverged_count; k++) {
            if (diverged[k] == id) {
                *ret_diverged = id;
                return SR_CONSISTENCY_DIVERGED;
            }
        }
        is_complete =
            is_complete && (sr_consistency_report_of(reports, count, check.index, id) != NULL ||
                            (candidates->is_forced && !progress_of(api, id).caught_up));
    }
    return is_complete ? SR_CONSISTENCY_EQUAL : SR_CONSISTENCY_PENDING;
}

void api_switchovers_check(struct sr_api *api)
{
    struct sr_list *at = api_cluster(api)->switchovers.next;
    while (at != &api_cluster(api)->switchovers) {
        struct api_pending *pending = sr_container(at, struct api_pending, link);
        at = at->next;
        uint64_t diverged = 0;
        enum sr_consistency_result result =
            compare_hashes(api, API_PENDING_STATE(pending, struct candidates), &diverged);
        if (result == SR_CONSISTENCY_DIVERGED) {
            char reason[SR_RULE_TEXT_MAX];
            (void)snprintf(reason, sizeof(reason),
                           "the state of standby %016" PRIx64
                           " differs from the voters'; rebuild it",
                           diverged);
            reject(api_pending_drop(api, pending), reason);
        } else if (result == SR_CONSISTENCY_EQUAL) {
            api_dispatch(api, api_pending_drop(api, pending), 1);
        }
    }
}

/* ---- The call ---- */

static void reply(struct sr_api *api, struct sr_call *call, uint64_t member,
                  const struct sr_result *result)
{
    (void)member;
    (void)result;
    Strongroom__V1__SwitchoverResponse response = STRONGROOM__V1__SWITCHOVER_RESPONSE__INIT;
    api_reply(api, call, 0, &response.base);
}

void api_switchover(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__SwitchoverRequest *request =
        (const Strongroom__V1__SwitchoverRequest *)message;
    if (!sr_is_name(request->region)) {
        sr_call_fail_api(call, SR_API_REGION_NO_STANDBY);
        return;
    }
    SR_SHARED const Strongroom__Membership *membership = api_change_open(api, call);
    if (membership != NULL && validate(api, call, membership, request) &&
        !start_check(api, call, membership, request)) {
        Strongroom__ClusterChange change =
            SR_CLUSTER_CHANGE(SWITCHOVER, switchover, request->region);
        change.forced = request->force;
        api_change(api, call, membership, &change, &(struct api_change){.finish = reply});
    }
}
