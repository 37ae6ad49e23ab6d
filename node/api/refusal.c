/* SPDX-License-Identifier: Apache-2.0
 *
 * Reasons not to serve a call: the state of this node, the certificate of the client, and its user.
 */
#include "base/log.h"
#include "node/api/auth.h"
#include "node/api/method.h"
#include "node/api/v1_node.h"
#include "storage/state/cluster.h"

bool service_store_failed(struct sr_service *service)
{
    struct sr_err err = {0};
    if (sr_store_failure(service->context->store, &err) == SR_OK) {
        return false;
    }
    if (!service->failure_logged) {
        service->failure_logged = true;
        sr_log(SR_LOG_ERROR, "service", "refusing calls", "reason=\"%s\"", err.text);
    }
    return true;
}

static bool has_leader(const struct sr_service *service)
{
    struct sr_consensus_info info;
    sr_consensus_info(service->context->consensus, &info);
    return info.leader != 0;
}

static bool is_guarded(const struct service_method *method, const ProtobufCMessage *message)
{
    return (method->also & GUARDED) != 0 &&
           (method->run != service_alarm || ((const Etcdserverpb__AlarmRequest *)message)->action !=
                                                ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET);
}

/* Whether @method is for administrators only, at this moment. */
static bool is_for_administrators(struct sr_service *service, const struct service_method *method,
                                  const ProtobufCMessage *message)
{
    if (method->run == service_compact) { /* otherwise authorize_compaction decides */
        return !sr_access_auth_state(service->access)->enabled;
    }
    return is_guarded(method, message) ||
           ((method->also & ROOT) != 0 && !sr_access_auth_state(service->access)->enabled);
}

/* Why the user of a GUARDED call may not make it, if its certificate may. */
static enum sr_api_error authorize_admin(struct sr_service *service, const struct sr_call *call)
{
    static const struct sr_bytes zero = {(const uint8_t *)"", 1};
    const struct service_method *method = service_method_of(call->path);
    if (service->context->administrator_count == 0) {
        return service_permits_root(service, call);
    }
    if (method->run == service_hash || method->run == service_hash_kv) {
        return service_permits(service, call, SR_RIGHT_READ, zero, zero); /* all keys */
    }
    return SR_API_NONE;
}

/* Compact is for administrators, and for users with the role SR_ROLE_COMPACT. */
static enum sr_api_error authorize_compaction(struct sr_service *service, const struct sr_call *call)
{
    Strongroom__Caller caller;
    enum sr_api_error error = service_identify(service, call, &caller);
    if (error == SR_API_NONE && sr_access_has_role(service->access, caller.user, SR_ROLE_COMPACT)) {
        return SR_API_NONE;
    }
    if (service_is_administrator(service, call)) {
        return authorize_admin(service, call);
    }
    /* A client with an expired token must be told to log in again. */
    return error == SR_API_INVALID_TOKEN ? error : SR_API_NOT_ADMINISTRATOR;
}

/* Administrators have been checked before. */
enum sr_api_error api_authorize(struct sr_service *service, const struct sr_call *call,
                                         const struct service_method *method,
                                         const ProtobufCMessage *message)
{
    if ((method->also & OPEN) != 0) {
        return SR_API_NONE;
    }
    if (method->run == service_compact) {
        return authorize_compaction(service, call);
    }
    if (is_guarded(method, message)) {
        return authorize_admin(service, call);
    }
    return (method->also & ROOT) != 0 ? service_permits_root(service, call)
                                      : service_permits_request(service, call, message);
}

enum sr_api_error api_reauthorize(struct sr_service *service, const struct sr_call *call)
{
    service_access_catch_up(service);
    return service_is_administrator(service, call) ? authorize_admin(service, call)
                                                   : SR_API_NOT_ADMINISTRATOR;
}

enum sr_api_error api_check_admission(struct sr_service *service, const struct sr_call *call,
                                  const struct service_method *method,
                                  const ProtobufCMessage *message)
{
    if (method->run == service_seal) { /* in whatever state the node is; it checks the caller */
        return SR_API_NONE;
    }
    if (service->context->sealing != NULL && atomic_load(service->context->sealing)) {
        return SR_API_STOPPED;
    }
    if (is_for_administrators(service, method, message) &&
        !service_is_administrator(service, call)) {
        return SR_API_NOT_ADMINISTRATOR;
    }
    if (call->has_leader && !has_leader(service)) {
        return SR_API_NO_LEADER;
    }
    if ((method->also & STREAM) != 0 && service->is_draining) {
        return SR_API_STOPPED;
    }
    bool is_health = method->run == service_health || method->run == service_health_watch;
    if (!is_health && service_store_failed(service)) {
        return SR_API_STORE_FAILED;
    }
    if (service_is_quarantined(service) && (method->also & ON_QUARANTINED) == 0) {
        return SR_API_QUARANTINED;
    }
    if (!service->is_learner || (method->also & ON_LEARNER) != 0 ||
        (method->run == service_range &&
         ((const Etcdserverpb__RangeRequest *)message)->serializable)) {
        return SR_API_NONE;
    }
    return SR_API_NOT_FOR_LEARNER;
}

bool service_is_quarantined(const struct sr_service *service)
{
    return (sr_store_alarms(service->context->store) & SR_ALARM_CORRUPT_HERE) != 0;
}
