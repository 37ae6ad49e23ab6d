/* SPDX-License-Identifier: Apache-2.0
 *
 * Assembles the API: the table of services, and the hooks that connect the core's pipeline to
 * authentication, auditing, and erasure. Nothing is registered at run time.
 */
#include "node/api/api.h"
#include "node/api/audit/audit.h"
#include "node/api/auth/auth.h"
#include "node/api/auth/tokens.h"
#include "node/api/backup/backup.h"
#include "node/api/blob/blob.h"
#include "node/api/cluster/cluster.h"
#include "node/api/core/query.h"
#include "node/api/encryption/encryption.h"
#include "node/api/erasure/erasure.h"
#include "node/api/failover/failover.h"
#include "node/api/history/history.h"
#include "node/api/index/index.h"
#include "node/api/kv/kv.h"
#include "node/api/lease/lease.h"
#include "node/api/lock/lock.h"
#include "node/api/maintenance/maintenance.h"
#include "node/api/policy/policy.h"
#include "node/api/review/review.h"
#include "node/api/subject/subject.h"
#include "node/api/watch/watch.h"

/* Service states are searched in this order, so the busiest come first. */
static const struct api_service *const services[] = {
    &api_kv_service,          &api_lease_service,
    &api_auth_service,        &api_audit_service,
    &api_erasure_service,     &api_watch_service,
    &api_lock_service,        &api_blob_service,
    &api_cluster_service,     &api_cluster_admin_service,
    &api_maintenance_service, &api_node_service,
    &api_health_service,      &api_backup_service,
    &api_encryption_service,  &api_history_service,
    &api_index_service,       &api_failover_service,
    &api_identity_service,    &api_policy_service,
    &api_subject_service,     &api_review_service,
    &api_query_service,       NULL};

static bool is_login(const Strongroom__Command *command)
{
    return command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH &&
           command->auth->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_LOGIN;
}

static bool prepare(struct sr_api *api, struct api_pending *pending, Strongroom__Command *command,
                    Strongroom__Caller *caller)
{
    const struct sr_call *call = pending->call;
    if (!api_audit_has_space(api, call)) {
        api_pending_fail(api, pending, SR_API_NO_SPACE);
        return false;
    }
    if (api_audit_is_on(api) || api->env->policy->audit.enabled) {
        api_audit_fill_client(call, command);
    }
    /* The token can have expired since the call was authorized. Apply would report a missing user,
     * after which a client does not log in again. A login may still carry the old token, and a
     * listed administrator needs none, except to cancel a request ID of its user. */
    if (api_fill_caller(api, call, caller) == SR_API_INVALID_TOKEN && !is_login(command) &&
        (!caller->administrator || command->is_canceled)) {
        api_pending_fail(api, pending, SR_API_INVALID_TOKEN);
        return false;
    }
    command->user = caller;
    command->has_expired_token = api_has_expired_token(call);
    command->response_is_audited = call->audited_response != NULL;
    pending->is_anonymous = !api_auth_is_enabled(api);
    return true;
}

/* A lagging node serves administrators however old its policy is, so apply checks their keys again.
 * For other calls, auth.max_staleness bounds that age, and their commands stay small. */
static bool is_administrative(const Strongroom__Command *command)
{
    return command->operation_case == STRONGROOM__COMMAND__OPERATION_POLICY ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_ERASURE ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_BACKUP ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_COMPACTION;
}

static bool encode(struct sr_api *api, struct api_pending *pending, Strongroom__Command *command)
{
    command->revocation_id = pending->call->revocation_id; /* not part of the request's size */
    if (pending->call->key_fingerprint != NULL && is_administrative(command)) {
        command->key_fingerprint = (ProtobufCBinaryData){
            SR_KEY_FINGERPRINT_BYTES, sr_unconst(pending->call->key_fingerprint)};
    }
    if (!api_resolve_blobs(api, pending, command)) {
        return false;
    }
    api_compress_values(api, command);
    return api_encrypt_values(api, pending, command);
}

/* Whether an erasure or AuthEnable preceded the command in the log. */
static bool is_stale(const struct api_pending *pending, enum sr_api_error error)
{
    return error == SR_API_SUBJECT_KEY_CHANGED ||
           (error == SR_API_USER_EMPTY && pending->is_anonymous);
}

static const struct api_hooks hooks = {.share_of = api_share_of,
                                       .authenticate = api_authenticate_call,
                                       .authorize = api_authorize_call,
                                       .audit = api_audit_admits,
                                       .is_audit_enabled = api_audit_is_on,
                                       .rejected = api_audit_on_fail,
                                       .prepare = prepare,
                                       .encode = encode,
                                       .is_stale = is_stale};

struct sr_api *sr_api_new(const struct sr_api_env *env, uint64_t origin, struct sr_mailbox *mailbox)
{
    return api_open(env, origin, mailbox, services, &hooks);
}

void sr_api_stop(struct sr_api *api)
{
    if (api != NULL) {
        api_queries_stop(api);
        api_join_threads(api);
    }
}

void sr_api_free(struct sr_api *api)
{
    if (api != NULL) {
        api_close(api);
    }
}

const struct sr_policy *sr_api_policy(struct sr_api *api)
{
    api_access_refresh(api);
    return api_policy(api);
}

static bool is_known_client(void *arg, const char *identity)
{
    struct sr_api *api = arg;
    return sr_policy_lists_administrator(sr_api_policy(api), identity) ||
           !api_auth_is_enabled(api) || sr_access_user(api_access(api), identity) != NULL;
}

struct sr_rpc_handler sr_api_handler(struct sr_api *api)
{
    struct sr_rpc_handler handler = api_rpc_handler(api);
    handler.is_account_denied = api_is_account_denied;
    handler.is_known_client = is_known_client;
    return handler;
}
