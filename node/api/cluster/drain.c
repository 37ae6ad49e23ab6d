/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Cluster/Drain: this node stops as it does at SIGTERM. The answer only says that
 * this has begun, and it is sent before the client port drains. A voter first acquires the restart
 * lock. A forced drain does not, because it must work without a quorum.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/log.h"
#include "node/api/auth/auth.h"
#include "node/api/cluster/v1.h"
#include "node/api/core/internal.h"
#include "node/cluster/restart_lock.h"

static void start_drain(struct sr_api *api, struct sr_call *call, bool forced)
{
    sr_log(SR_LOG_INFO, "audit", "asked to drain", "actor=\"%s\" forced=%d", call->actor, forced);
    Strongroom__V1__DrainResponse response = STRONGROOM__V1__DRAIN_RESPONSE__INIT;
    api_reply(api, call, 0, &response.base);
    api->env->request_stop(api->env->arg);
}

static void on_lock_acquired(struct sr_api *api, struct sr_call *call, uint64_t member,
                             const struct sr_result *result)
{
    (void)result;
    Strongroom__Membership *membership = api_membership(api);
    if (membership->restarting == member) {
        start_drain(api, call, false);
    } else { /* the result was a replayed one, or the lock was released or taken over since */
        sr_call_fail_api(call, SR_API_MEMBERSHIP_CHANGED);
    }
    strongroom__membership__free_unpacked(membership, NULL);
}

/* False: another member holds the lock, and @call is rejected or will run again. Once the leader
 * reports that the holder is stopping or down, the rules account for it, and the lock can be taken
 * over. */
static bool is_lock_available(struct sr_api *api, struct sr_call *call,
                              const Strongroom__Membership *membership)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    const Strongroom__MemberInfo *holder = sr_restart_lock_holder(membership, api->env->member_id);
    const struct sr_member_progress *one = holder != NULL && api_progress(api, progress, &count)
                                               ? api_progress_find(progress, count, holder->id)
                                               : NULL;
    if (one == NULL || !one->caught_up) {
        return true;
    }
    if (api_is_caught_up(api, call)) { /* the release may not be applied here yet */
        char text[256];
        (void)snprintf(text, sizeof(text),
                       "strongroom: %s holds the restart lock for a planned stop: try again later",
                       holder->name);
        sr_call_fail(call, SR_GRPC_FAILED_PRECONDITION, text);
    }
    return false;
}

static void drain_member(struct sr_api *api, struct sr_call *call,
                         const Strongroom__Membership *membership, bool forced)
{
    uint64_t self = api->env->member_id;
    const Strongroom__MemberInfo *member = api_membership_find(membership, self);
    bool needs_lock = member != NULL && member->voter && !forced && membership->epoch > 0;
    if (needs_lock && !is_lock_available(api, call, membership)) {
        return;
    }
    /* No rule holds back a member that was removed. */
    if (member != NULL &&
        !api_change_validate(api, call, membership, SR_ACTION_DRAIN, self, "", forced)) {
        return;
    }
    if (!needs_lock) {
        start_drain(api, call, forced);
        return;
    }
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_RESTARTING;
    change.restarting = self;
    api_change(api, call, membership, &change,
               &(struct api_change){.finish = on_lock_acquired, .member = self});
}

void api_drain(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__DrainRequest *request = (const Strongroom__V1__DrainRequest *)message;
    const struct sr_api_env *env = api->env;
    if (request->member_id != 0 && request->member_id != env->member_id) {
        char text[128];
        snprintf(text, sizeof(text), "strongroom: this is member %" PRIx64 ", not %" PRIx64,
                 env->member_id, request->member_id);
        sr_call_fail(call, SR_GRPC_FAILED_PRECONDITION, text);
        return;
    }
    Strongroom__Membership *membership = api_membership(api);
    drain_member(api, call, membership, request->force);
    strongroom__membership__free_unpacked(membership, NULL);
}
