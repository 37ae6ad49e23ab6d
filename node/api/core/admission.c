/* SPDX-License-Identifier: Apache-2.0
 *
 * Reasons not to serve a call: the state of this node, the certificate of the client, and its user.
 */
#include "base/log.h"
#include "node/api/auth/auth.h"
#include "node/api/core/method.h"
#include "node/api/maintenance/node.h"
#include "storage/state/cluster/cluster.h"

bool api_store_failed(struct sr_api *api)
{
    struct sr_err err = {0};
    if (sr_store_failure(api->env->store, &err) == SR_OK) {
        return false;
    }
    if (!api->failure_logged) {
        api->failure_logged = true;
        sr_log(SR_LOG_ERROR, "service", "refusing calls", "reason=\"%s\"", err.text);
    }
    return true;
}

static bool has_leader(const struct sr_api *api)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    return info.leader != 0;
}

static bool is_admin_only(const struct api_method *method, const ProtobufCMessage *message)
{
    return (method->flags & ADMIN_ONLY) != 0 &&
           (method->handle != api_alarm || ((const Etcdserverpb__AlarmRequest *)message)->action !=
                                               ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET);
}

/* Whether @method is for administrators only, at this moment. */
static bool requires_admin(struct sr_api *api, const struct api_method *method,
                           const ProtobufCMessage *message)
{
    if (method->handle == api_compact) { /* otherwise authorize_compaction decides */
        return !sr_access_auth_state(api->access)->enabled;
    }
    return is_admin_only(method, message) ||
           ((method->flags & ROOT) != 0 && !sr_access_auth_state(api->access)->enabled);
}

/* Why the user of a GUARDED call may not make it, if its certificate may. */
static enum sr_api_error authorize_admin(struct sr_api *api, const struct sr_call *call)
{
    static const struct sr_bytes zero = {(const uint8_t *)"", 1};
    const struct api_method *method = api_method_of(call->path);
    if (api->env->administrator_count == 0) {
        return api_permits_root(api, call);
    }
    if (method->handle == api_hash || method->handle == api_hash_kv) {
        return api_permits(api, call, SR_RIGHT_READ, zero, zero); /* all keys */
    }
    return SR_API_NONE;
}

/* Compact is for administrators, and for users with the role SR_ROLE_COMPACT. */
static enum sr_api_error authorize_compaction(struct sr_api *api, const struct sr_call *call)
{
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    if (error == SR_API_NONE && sr_access_has_role(api->access, caller.user, SR_ROLE_COMPACT)) {
        return SR_API_NONE;
    }
    if (api_is_administrator(api, call)) {
        return authorize_admin(api, call);
    }
    /* A client with an expired token must be told to log in again. */
    return error == SR_API_INVALID_TOKEN ? error : SR_API_NOT_ADMINISTRATOR;
}

/* Administrators have been checked before. */
enum sr_api_error api_authorize(struct sr_api *api, const struct sr_call *call,
                                const struct api_method *method, const ProtobufCMessage *message)
{
    if ((method->flags & OPEN) != 0) {
        return SR_API_NONE;
    }
    if (method->handle == api_compact) {
        return authorize_compaction(api, call);
    }
    if (is_admin_only(method, message)) {
        return authorize_admin(api, call);
    }
    return (method->flags & ROOT) != 0 ? api_permits_root(api, call)
                                       : api_permits_request(api, call, message);
}

enum sr_api_error api_reauthorize(struct sr_api *api, const struct sr_call *call)
{
    api_access_refresh(api);
    return api_is_administrator(api, call) ? authorize_admin(api, call) : SR_API_NOT_ADMINISTRATOR;
}

enum sr_api_error api_check_admission(struct sr_api *api, const struct sr_call *call,
                                      const struct api_method *method,
                                      const ProtobufCMessage *message)
{
    if (method->handle == api_seal) { /* in whatever state the node is; it checks the caller */
        return SR_API_NONE;
    }
    if (api->env->sealing != NULL && atomic_load(api->env->sealing)) {
        return SR_API_STOPPED;
    }
    if (requires_admin(api, method, message) && !api_is_administrator(api, call)) {
        return SR_API_NOT_ADMINISTRATOR;
    }
    if (call->has_leader && !has_leader(api)) {
        return SR_API_NO_LEADER;
    }
    if ((method->flags & STREAM) != 0 && api->is_draining) {
        return SR_API_STOPPED;
    }
    bool is_health = method->handle == api_health || method->handle == api_health_watch;
    if (!is_health && api_store_failed(api)) {
        return SR_API_STORE_FAILED;
    }
    if (api_is_quarantined(api) && (method->flags & ON_QUARANTINED) == 0) {
        return SR_API_QUARANTINED;
    }
    if (!api->is_learner || (method->flags & ON_LEARNER) != 0 ||
        (method->handle == api_range &&
         ((const Etcdserverpb__RangeRequest *)message)->serializable)) {
        return SR_API_NONE;
    }
    return SR_API_NOT_FOR_LEARNER;
}

bool api_is_quarantined(const struct sr_api *api)
{
    return (sr_store_alarms(api->env->store) & SR_ALARM_CORRUPT_HERE) != 0;
}
