/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates and proposes a switchover (decision 0120). The response does not wait for the Raft
 * configuration, which the leader changes afterward.
 */
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "node/api/cluster/cluster.h"
#include "node/cluster/restart_lock.h"
#include "proto/member.h"
#include "proto/strongroom.pb-c.h"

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
                                        api->env->zone_failure_tolerance, reason);
}

static void reject(struct sr_call *call, const char *reason)
{
    char text[SR_RULE_TEXT_MAX + 32];
    (void)snprintf(text, sizeof(text), "strongroom: %s", reason);
    sr_call_fail(call, SR_GRPC_FAILED_PRECONDITION, text);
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
           "actor=\"%s\" action=switchover region=%s rule=%s reason=\"%s\"", call->actor,
           request->region, sr_rule_name(rule), reason);
    if (!request->force) {
        reject(call, reason);
    }
    return request->force;
}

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
    Strongroom__Membership *membership = api_change_open(api, call);
    if (membership != NULL && validate(api, call, membership, request)) {
        Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
        change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_SWITCHOVER;
        change.switchover = request->region;
        change.forced = request->force;
        api_change(api, call, membership, &change, &(struct api_change){.finish = reply});
    }
    strongroom__membership__free_unpacked(membership, NULL);
}
