/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether this node's state allows it to serve a call.
 */
#include "base/log.h"
#include "node/api/core/internal.h"
#include "proto/lineage.h"
#include "storage/state/cluster/cluster.h"

bool api_store_failed(struct sr_api *api)
{
    struct sr_err err = {0};
    if (sr_store_failure(api->env->store, &err) == SR_OK) {
        return false;
    }
    if (!api->failure_logged) {
        api->failure_logged = true;
        sr_log(SR_LOG_ERROR, "api", "store failed; rejecting calls", "reason=\"%s\"", err.text);
    }
    return true;
}

bool api_is_quarantined(const struct sr_api *api)
{
    return (sr_store_alarms(api->env->store) & SR_ALARM_CORRUPT_HERE) != 0;
}

bool api_has_space(const struct sr_api_env *env)
{
    struct sr_consensus_info info;
    sr_consensus_info(env->consensus, &info);
    return sr_store_has_space(env->store) && !info.log_full;
}

bool api_accepts_puts(const struct sr_api *api)
{
    return api_has_space(api->env) && (sr_store_alarms(api->env->store) & SR_ALARM_NO_PUTS) == 0;
}

bool api_has_leader(const struct sr_api *api)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    return info.leader != 0;
}

/* Until then the state is the predecessor's, and a watch would continue across the lost writes. */
static bool is_promotion_pending(const struct sr_api_env *env)
{
    const Strongroom__Promotion *promotion = sr_lineage_last(env->lineage);
    return promotion != NULL && sr_store_applied_index(env->store) <= promotion->last_index;
}

enum sr_api_error api_admit(struct sr_api *api, const struct sr_call *call, unsigned flags)
{
    if ((flags & ALWAYS) != 0) {
        return SR_API_NONE;
    }
    if (api->env->sealing != NULL && atomic_load(api->env->sealing)) {
        return SR_API_STOPPED;
    }
    if (call->has_leader && !api_has_leader(api)) {
        return SR_API_NO_LEADER;
    }
    if ((flags & STREAM) != 0 && api->is_draining) {
        return SR_API_STOPPED;
    }
    if ((flags & ON_FAILED_STORE) == 0 && api_store_failed(api)) {
        return SR_API_STORE_FAILED;
    }
    if ((flags & ON_QUARANTINED) == 0 && api_is_quarantined(api)) {
        return SR_API_QUARANTINED;
    }
    if ((flags & BEFORE_PROMOTION) == 0 && is_promotion_pending(api->env)) {
        return SR_API_PROMOTION_PENDING;
    }
    if (!api->is_learner || (flags & ON_LEARNER) != 0 || api->forwards) {
        return SR_API_NONE;
    }
    return (flags & ON_STANDBY) != 0 && api->is_standby ? SR_API_NONE : SR_API_NOT_FOR_LEARNER;
}
