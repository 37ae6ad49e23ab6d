/* SPDX-License-Identifier: Apache-2.0
 *
 * Authenticates the caller and checks its permissions. The user is that of the token's session, or
 * without a token, the one named by the certificate's identity. An identity token needs no user
 * (tokens.c).
 *
 * A denial is final only if this node is caught up, since it may not have applied a login or a
 * grant yet. Reads are authorized again for each batch, and commands when they are applied
 * (storage/state/execute.c). A node that lags or is cut off stops trusting its copy of the
 * permissions after auth.max_staleness.
 *
 * If cluster.administrators is not empty, it alone decides which certificates may administer the
 * cluster. Otherwise that requires the role root once authentication is enabled (decision 0046).
 */
#include <string.h>

#include <openssl/crypto.h>

#include "base/clock.h"
#include "base/log.h"
#include "node/api/auth/auth.h"
#include "node/api/auth/console.h"
#include "node/api/auth/restrictions.h"
#include "node/api/core/query.h"
#include "node/api/core/request_id.h"
#include "node/cluster/join_token.h"
#include "proto/access_change.h"
#include "proto/attribution.h"
#include "proto/blob.pb-c.h"
#include "proto/index.pb-c.h"
#include "proto/message.h"
#include "proto/methods.h"
#include "proto/rejection.h"
#include "proto/subject_export.pb-c.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/cluster/cluster_command.h"

#define DELEGATED (COMPACTS | READS_AUDIT | ERASES | PRIVACY | READS_SUBJECT | WRITES_SUBJECT)

const struct api_delegation api_delegations[API_DELEGATIONS] = {
    {SR_ROLE_COMPACT, COMPACTS},
    {SR_ROLE_AUDIT, READS_AUDIT},
    {SR_ROLE_PRIVACY_OFFICER, READS_AUDIT | ERASES | PRIVACY}};

/* As both the key and the range end: all keys. */
static const struct sr_bytes all_keys = {(const uint8_t *)"", 1};

_Static_assert(SR_TOKEN_HASH_BYTES == SR_SESSION_TOKEN_BYTES, "both are SHA-256");

static bool lists_administrators(const struct sr_api *api)
{
    return api_policy(api)->cluster.administrators_count > 0;
}

bool api_awaits_authentication(const struct sr_api *api)
{
    return api->policy.version == 0 && api->env->policy->auth.required;
}

/* The policy is read first. Otherwise it could be the one that enables authentication, while the
 * permissions are still from before. */
void api_access_refresh(struct sr_api *api)
{
    sr_policy_cache_refresh(&api->policy, api->env->store);
    sr_access_refresh(api_access(api), api->env->store);
}

bool api_is_joining(struct sr_api *api)
{
    if (api->env->has_joined && !api->has_own_entry) {
        api->has_own_entry = sr_store_has_applied_join(api->env->store);
        api_access_refresh(api); /* the rules must be at least as new */
    }
    return api->env->has_joined && !api->has_own_entry;
}

bool api_access_has_rules(struct sr_api *api)
{
    return api_auth_is_enabled(api) || api->hooks->is_audit_enabled(api);
}

bool api_access_is_stale(struct sr_api *api)
{
    uint64_t max_ms = api->env->policy->auth.max_staleness_ms;
    return max_ms > 0 && api_access_has_rules(api) &&
           (api->confirmed_ms == 0 || sr_clock_boot_ms() - api->confirmed_ms > max_ms);
}

/* ---- Authentication ---- */

static uint64_t time_since(uint64_t then_ms, uint64_t now_ms)
{
    return now_ms > then_ms ? now_ms - then_ms : 0;
}

bool api_session_is_valid(const struct sr_api *api, const struct sr_user_session *session,
                          uint64_t now_ms)
{
    const struct sr_login_rules *rules = &api_policy(api)->auth;
    return time_since(session->used_ms, now_ms) <= rules->token_idle_timeout_ms &&
           time_since(session->record->login_ms, now_ms) <= rules->token_max_age_ms;
}

/* Returns NULL if @token is unknown or has expired. */
static const char *user_of_token(struct sr_api *api, const char *token)
{
    uint8_t hash[SR_SESSION_TOKEN_BYTES];
    uint64_t now_ms = sr_clock_wall_ms();
    api_hash_token(api, token, hash);
    struct sr_user_session *session = sr_access_session(api_access(api), hash);
    if (session == NULL || !api_session_is_valid(api, session, now_ms)) {
        return NULL;
    }
    session->used_ms = now_ms > session->used_ms ? now_ms : session->used_ms;
    return session->record->user;
}

/* Otherwise an administrator or the CA could act under the name of a provider's account. */
static bool is_reserved(const struct sr_api *api, const char *name)
{
    return api->policy.identities.has_token_identities && sr_token_identity_parse(name, NULL);
}

/* Returns why the certificate of @call does not count as the identity that it names. */
static enum sr_api_error check_certificate(const struct sr_api *api, const struct sr_call *call)
{
    if (is_reserved(api, call->actor)) {
        return SR_API_NAME_RESERVED;
    }
    return sr_policy_cache_revokes(&api->policy, call->revocation_id)
               ? SR_API_CERTIFICATE_REVOKED
               : sr_identity_check(&api->policy.identities, call->actor, call->key_fingerprint);
}

static bool is_revoked_administrator(const struct sr_api *api, const struct sr_call *call)
{
    return check_certificate(api, call) == SR_API_ADMINISTRATOR_REVOKED;
}

static enum sr_api_error identify_user(struct sr_api *api, const struct sr_call *call,
                                       Strongroom__Caller *ret)
{
    bool has_token = call->token[0] != 0;
    const char *name = has_token ? user_of_token(api, call->token) : call->actor;
    const Strongroom__User *user = name == NULL ? NULL : sr_access_user(api_access(api), name);
    if (user == NULL) {
        return has_token ? SR_API_INVALID_TOKEN : SR_API_USER_EMPTY;
    }
    if (has_token && is_reserved(api, name)) {
        return SR_API_NAME_RESERVED;
    }
    if (has_token && sr_identity_check(&api->policy.identities, name, NULL) != SR_API_NONE) {
        return SR_API_IDENTITY_REVOKED;
    }
    ret->user = user->name;
    ret->password_revision = has_token ? user->password_revision : 0;
    return SR_API_NONE;
}

enum sr_api_error api_identify(struct sr_api *api, const struct sr_call *call,
                               Strongroom__Caller *ret)
{
    strongroom__caller__init(ret);
    enum sr_api_error error = check_certificate(api, call);
    if (error != SR_API_NONE) {
        return error; /* its connection is about to be closed */
    }
    if (!api_auth_is_enabled(api)) {
        return api_awaits_authentication(api) ? SR_API_AUTH_PENDING : SR_API_NONE;
    }
    if ((error = api_identify_end_user(api, call, ret)) != SR_API_NONE) {
        return error;
    }
    error = api_has_identity_token(api, call) ? api_identify_token(api, call, ret)
                                              : identify_user(api, call, ret);
    if (error != SR_API_NONE) {
        return error;
    }
    ret->is_attributed = call->attribution.size > 0 &&
                         sr_attribution_get(call->attribution, SR_ON_BEHALF_OF).size > 0 &&
                         sr_attribution_get(call->attribution, SR_PURPOSE).size > 0;
    return SR_API_NONE;
}

enum sr_api_error api_admit_anonymous(struct sr_api *api, const struct sr_call *call)
{
    if (!call->is_anonymous) {
        return SR_API_NONE;
    }
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    if (error == SR_API_NONE && !api_auth_is_enabled(api)) {
        error = SR_API_USER_EMPTY;
    }
    *call->has_logged_in |= error == SR_API_NONE;
    return error;
}

/* ---- Permissions ---- */

static enum sr_api_error permit_if_current(struct sr_api *api)
{
    return api_access_is_stale(api) ? SR_API_PERMISSIONS_STALE : SR_API_NONE;
}

enum sr_api_error api_permits(struct sr_api *api, const struct sr_call *call, enum sr_right right,
                              struct sr_bytes key, struct sr_bytes range_end)
{
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    if (error != SR_API_NONE) {
        return error;
    }
    if (!api_auth_is_enabled(api) ||
        sr_access_permits(api_access(api), &caller, right, key, range_end)) {
        return permit_if_current(api);
    }
    do {
        error = api_assume_more(&caller);
    } while (error != SR_API_PERMISSION_DENIED &&
             !sr_access_permits(api_access(api), &caller, right, key, range_end));
    return error;
}

static bool accesses_keys(const ProtobufCMessage *message)
{
    return message->descriptor == &etcdserverpb__range_request__descriptor ||
           message->descriptor == &strongroom__v1__find_request__descriptor ||
           message->descriptor == &etcdserverpb__put_request__descriptor ||
           message->descriptor == &etcdserverpb__delete_range_request__descriptor ||
           message->descriptor == &etcdserverpb__txn_request__descriptor ||
           message->descriptor == &strongroom__v1__blob_upload_request__descriptor ||
           message->descriptor == &etcdserverpb__lease_leases_request__descriptor ||
           message->descriptor == &strongroom__v1__subject_export_request__descriptor ||
           sr_request_keys(message).is_read;
}

/* The list of leases reveals something about all keys. But it has no name or value, so the role
 * root may have it even if some are protected. */
static bool permits_all(struct sr_access *access, const Strongroom__Caller *caller)
{
    return sr_access_permits(access, caller, SR_RIGHT_READ, all_keys, all_keys) ||
           (sr_access_is_root(access, caller) &&
            !sr_access_needs_attribution(access, caller, all_keys, all_keys) &&
            !sr_access_denies_end_user(access, caller, SR_RIGHT_READ, all_keys, all_keys));
}

static bool permits_prefix(struct sr_access *access, const Strongroom__Caller *caller,
                           ProtobufCBinaryData prefix)
{
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    sr_append_prefix_end(sr_bytes_from(prefix), &end);
    Etcdserverpb__RangeRequest range = {.key = prefix,
                                        .range_end = sr_binary_from(sr_buf_bytes(&end))};
    return sr_access_permits_range(access, caller, &range);
}

/* Whether @message reads the audit log in addition to keys. */
static bool lists_accesses(const ProtobufCMessage *message)
{
    return message->descriptor == &strongroom__v1__subject_export_request__descriptor &&
           !((const Strongroom__V1__SubjectExportRequest *)message)->no_audit;
}

static bool permits_keys(struct sr_access *access, const Strongroom__Caller *caller,
                         const ProtobufCMessage *message)
{
    if (message->descriptor == &etcdserverpb__range_request__descriptor) {
        return sr_access_permits_range(access, caller, (const Etcdserverpb__RangeRequest *)message);
    }
    if (message->descriptor == &etcdserverpb__put_request__descriptor) {
        return sr_access_permits_put(access, caller, (const Etcdserverpb__PutRequest *)message);
    }
    if (message->descriptor == &strongroom__v1__blob_upload_request__descriptor) {
        const Strongroom__V1__BlobUploadRequest *upload = (const void *)message;
        return sr_access_permits_put(access, caller,
                                     &(Etcdserverpb__PutRequest){.key = upload->key});
    }
    if (message->descriptor == &etcdserverpb__delete_range_request__descriptor) {
        return sr_access_permits_delete(access, caller,
                                        (const Etcdserverpb__DeleteRangeRequest *)message);
    }
    if (message->descriptor == &etcdserverpb__lease_leases_request__descriptor) {
        return permits_all(access, caller);
    }
    if (message->descriptor == &etcdserverpb__txn_request__descriptor) {
        return sr_access_permits_txn(access, caller, (const Etcdserverpb__TxnRequest *)message);
    }
    if (message->descriptor == &strongroom__v1__subject_export_request__descriptor) {
        return permits_prefix(access, caller,
                              ((const Strongroom__V1__SubjectExportRequest *)message)->subject);
    }
    /* Other reads follow from their declarations. With a list here, a new method that was missing
     * from it would be open to every user. */
    struct sr_request_keys named = sr_request_keys(message);
    Etcdserverpb__RangeRequest range = {.key = named.key, .range_end = named.range_end};
    return !named.is_read || sr_access_permits_range(access, caller, &range);
}

enum sr_api_error api_permits_request(struct sr_api *api, const struct sr_call *call,
                                      const ProtobufCMessage *message)
{
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    if (error != SR_API_NONE && !accesses_keys(message) && api_is_listed_admin(api, call)) {
        return SR_API_NONE; /* administrators need no user for cluster status */
    }
    if (error != SR_API_NONE) {
        return error;
    }
    if (lists_accesses(message) && !api_may_read_audit(api, call)) {
        return SR_API_PERMISSION_DENIED;
    }
    if (!api_auth_is_enabled(api) || permits_keys(api_access(api), &caller, message)) {
        return accesses_keys(message) ? permit_if_current(api) : SR_API_NONE;
    }
    do {
        error = api_assume_more(&caller);
    } while (error != SR_API_PERMISSION_DENIED && !permits_keys(api_access(api), &caller, message));
    return error;
}

int api_authorize_batch(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                        struct api_batch *batch)
{
    (void)view;
    const ProtobufCMessage *request = api_unpack_request_into(batch->arena, pending->call);
    batch->input = request;
    /* The permissions may have been revoked while the call waited. */
    api_access_refresh(api);
    return sr_reject(&batch->err, request == NULL
                                      ? SR_API_TOO_MANY_REQUESTS
                                      : api_permits_request(api, pending->call, request));
}

struct sr_access *api_lend_access(struct sr_api *api, Strongroom__Caller *caller,
                                  struct api_batch *batch)
{
    if (batch->access == NULL) {
        return api_access(api);
    }
    if (*batch->access == NULL) {
        *batch->access = sr_access_new();
    }
    sr_access_refresh(*batch->access, api->env->store);
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    sr_message_append(&packed, &caller->base);
    const Strongroom__Caller *copy = (const void *)sr_message_unpack(
        &strongroom__caller__descriptor, batch->arena, packed.data, packed.size, NULL);
    if (copy == NULL) {
        return NULL;
    }
    *caller = *copy;
    return *batch->access;
}

enum sr_api_error api_reidentify(struct sr_api *api, const struct sr_call *call)
{
    Strongroom__Caller caller;
    api_access_refresh(api);
    return api_is_listed_admin(api, call) ? SR_API_NONE : api_identify(api, call, &caller);
}

enum sr_api_error api_permits_root(struct sr_api *api, const struct sr_call *call)
{
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    if (error != SR_API_NONE || !api_auth_is_enabled(api)) {
        return error;
    }
    return sr_access_is_root(api_access(api), &caller) ? SR_API_NONE : SR_API_PERMISSION_DENIED;
}

/* A client that logs in gets the rights of that user, as in etcd. */
enum sr_api_error api_permits_user_management(struct sr_api *api, const struct sr_call *call)
{
    bool has_session = call->token[0] != 0 && !api_has_identity_token(api, call);
    return api_auth_is_enabled(api) && !has_session && api_is_named_admin(api, call)
               ? SR_API_NONE
               : api_permits_root(api, call);
}

enum sr_api_error api_permits_export(struct sr_api *api, const struct sr_call *call)
{
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    if (error != SR_API_NONE || !api_auth_is_enabled(api)) {
        return error;
    }
    if (!sr_access_has_role(api_access(api), &caller, SR_ROLE_EXPORT)) {
        return SR_API_EXPORT_DENIED;
    }
    if (sr_access_needs_attribution(api_access(api), &caller, all_keys, all_keys)) {
        return api_assume_more(&caller);
    }
    if (sr_access_denies_end_user(api_access(api), &caller, SR_RIGHT_READ, all_keys, all_keys)) {
        return SR_API_END_USER_DENIED;
    }
    /* The role permits the format. Only a grant permits the protected keys in it. */
    return sr_access_withholds(api_access(api), &caller, "") ? SR_API_PERMISSION_DENIED
                                                             : permit_if_current(api);
}

enum sr_api_error api_fill_caller(struct sr_api *api, const struct sr_call *call,
                                  Strongroom__Caller *ret)
{
    enum sr_api_error error = api_identify(api, call, ret);
    ret->administrator |= api_is_listed_admin(api, call) || is_revoked_administrator(api, call);
    return error;
}

/* ---- Pipeline hooks ---- */

bool api_is_listed_admin(const struct sr_api *api, const struct sr_call *call)
{
    return sr_policy_lists_administrator(api_policy(api), call->actor) &&
           check_certificate(api, call) == SR_API_NONE && !api_has_identity_token(api, call);
}

bool api_is_named_admin(struct sr_api *api, const struct sr_call *call)
{
    Strongroom__Caller caller;
    return api_has_identity_token(api, call)
               ? api_identify(api, call, &caller) == SR_API_NONE && caller.administrator
               : api_is_listed_admin(api, call);
}

static bool is_administrator(struct sr_api *api, const struct sr_call *call)
{
    if (!lists_administrators(api) || api_is_named_admin(api, call)) {
        return true;
    }
    unsigned suppressed = 0;
    if (sr_log_rate_allows(&api_auth(api)->denials, &suppressed)) {
        sr_log(SR_LOG_WARN, "audit", "call denied: the client is not an administrator",
               "actor=\"%s\" method=%s suppressed=%u", api_actor(call), call->path, suppressed);
    }
    return false;
}

/* Authorizes an ADMIN_ONLY call whose certificate has been accepted. */
static enum sr_api_error authorize_admin(struct sr_api *api, const struct sr_call *call)
{
    enum sr_api_error error = lists_administrators(api) ? SR_API_NONE : api_permits_root(api, call);
    const struct api_method *method = api->methods[sr_method_find(call->path)->id];
    if (error == SR_API_NONE && (method->flags & READS_ALL_KEYS) != 0) {
        return api_permits(api, call, SR_RIGHT_READ, all_keys, all_keys);
    }
    return error;
}

/* Whether a role of @caller permits a call with @flags that otherwise needs an administrator. */
static bool is_delegated(struct sr_api *api, const Strongroom__Caller *caller,
                         const ProtobufCMessage *message, unsigned flags)
{
    for (size_t i = 0; i < API_DELEGATIONS; i++) {
        if ((flags & api_delegations[i].flags) != 0 &&
            sr_access_has_role(api_access(api), caller, api_delegations[i].role)) {
            return true;
        }
    }
    if ((flags & (ERASES | READS_SUBJECT | WRITES_SUBJECT)) == 0) {
        return false;
    }
    struct sr_access *access = api_access(api);
    ProtobufCBinaryData subject = api_subject_of(message);
    return ((flags & ERASES) == 0 ||
            sr_access_permits_subject(access, caller, SR_RIGHT_ERASE, subject)) &&
           ((flags & READS_SUBJECT) == 0 ||
            sr_access_permits_subject(access, caller, SR_RIGHT_READ, subject)) &&
           ((flags & WRITES_SUBJECT) == 0 ||
            sr_access_permits_subject(access, caller, SR_RIGHT_WRITE, subject));
}

bool api_may_read_audit(struct sr_api *api, const struct sr_call *call)
{
    return api_may_administer(api, call, NULL, READS_AUDIT);
}

bool api_may_administer(struct sr_api *api, const struct sr_call *call,
                        const ProtobufCMessage *message, unsigned flags)
{
    Strongroom__Caller caller;
    if (api_identify(api, call, &caller) == SR_API_NONE &&
        is_delegated(api, &caller, message, flags)) {
        return true;
    }
    return lists_administrators(api) ? api_is_named_admin(api, call)
                                     : api_permits_root(api, call) == SR_API_NONE;
}

static enum sr_api_error authorize_delegated(struct sr_api *api, const struct sr_call *call,
                                             const ProtobufCMessage *message, unsigned flags)
{
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    if (error == SR_API_NONE && is_delegated(api, &caller, message, flags)) {
        return SR_API_NONE;
    }
    if (is_administrator(api, call)) {
        return authorize_admin(api, call);
    }
    if (error == SR_API_NONE && (flags & (READS_SUBJECT | WRITES_SUBJECT)) != 0) {
        return SR_API_PERMISSION_DENIED; /* the remedy is a permission */
    }
    /* A client with an expired token must learn that it has to log in again. */
    return error == SR_API_INVALID_TOKEN ? error : SR_API_NOT_ADMINISTRATOR;
}

enum sr_api_error api_reauthorize(struct sr_api *api, const struct sr_call *call)
{
    api_access_refresh(api);
    return is_administrator(api, call) ? authorize_admin(api, call) : SR_API_NOT_ADMINISTRATOR;
}

int api_authorize_admin_batch(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                              struct api_batch *batch)
{
    (void)view;
    const struct sr_call *call = pending->call;
    const ProtobufCMessage *request = api_unpack_request_into(batch->arena, call);
    batch->input = request;
    if (request == NULL) {
        return sr_reject(&batch->err, SR_API_TOO_MANY_REQUESTS);
    }
    /* The permissions may have been revoked while the call waited. */
    api_access_refresh(api);
    if (api_is_query(call)) {
        return SR_OK;
    }
    unsigned flags = api->methods[sr_method_find(call->path)->id]->flags;
    SR_TRY(sr_reject(&batch->err, api_reidentify(api, call)));
    return api_may_administer(api, call, request, flags)
               ? SR_OK
               : sr_reject(&batch->err, SR_API_NOT_ADMINISTRATOR);
}

/* Whether a call that has passed its check may proceed only if the permissions are current. */
static bool needs_current_users(const struct sr_api *api, const struct sr_call *call,
                                const ProtobufCMessage *message, unsigned flags)
{
    return (flags & DIAGNOSTIC) == 0 &&
           (!api_is_listed_admin(api, call) ||
            message->descriptor == &etcdserverpb__snapshot_request__descriptor);
}

/* Any user or administrator may cancel its own request IDs. Those belong to the user, so even an
 * administrator must replace an expired token. */
static bool authorize_cancellation(struct sr_api *api, struct sr_call *call)
{
    if (api_is_joining(api)) {
        sr_call_fail_api(call, SR_API_POLICY_UNKNOWN);
        return false;
    }
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    if (error == SR_API_NONE || (error == SR_API_USER_EMPTY && api_is_listed_admin(api, call))) {
        error = permit_if_current(api);
    }
    if (error != SR_API_NONE) {
        api_reject_after_catch_up(api, call, error);
        return false;
    }
    /* A lagging node may not know the user yet, under whose name the write has its result. */
    return caller.user[0] != 0 || api_is_caught_up(api, call);
}

/* Identifies the user of a listed administrator's certificate, whatever token @call has. The call
 * keeps the rights of that certificate with any login, and even with an invalid one. */
static enum sr_api_error identify_administrator(struct sr_api *api, const struct sr_call *call,
                                                Strongroom__Caller *ret)
{
    struct sr_call without_login = *call;
    without_login.token = "";
    return api_identify(api, &without_login, ret);
}

/* A call is bound by the restrictions of its user, and by those of the administrator whose rights
 * it uses. Otherwise that administrator could shed them by logging in as a new user. One without a
 * user has none. The later checks reject any other caller that cannot be identified. */
static enum sr_api_error check_restrictions(struct sr_api *api, const struct sr_call *call,
                                            const ProtobufCMessage *message, unsigned flags)
{
    if (((flags & (PRIVACY | ERASES)) == 0 && api_subject_of(message).len == 0) ||
        !api_auth_is_enabled(api)) {
        return SR_API_NONE;
    }
    const struct api_restricted_call restricted = {.method = sr_method_find(call->path)->id,
                                                   .message = message,
                                                   .flags = flags,
                                                   .is_administrator =
                                                       api_may_administer(api, call, message, 0)};
    Strongroom__Caller caller;
    if (api_is_listed_admin(api, call)) {
        enum sr_api_error error = identify_administrator(api, call, &caller);
        if (error == SR_API_NONE) {
            error = api_check_restrictions(api_access(api), api->env->store, caller, &restricted);
        }
        if (error != SR_API_NONE && error != SR_API_USER_EMPTY) {
            return error;
        }
    }
    return api_identify(api, call, &caller) == SR_API_NONE
               ? api_check_restrictions(api_access(api), api->env->store, caller, &restricted)
               : SR_API_NONE;
}

bool api_authorize_call(struct sr_api *api, struct sr_call *call, const ProtobufCMessage *message,
                        unsigned flags)
{
    if (api_request_must_cancel(call)) {
        return authorize_cancellation(api, call);
    }
    /* This follows the pacing, so that the caller's share pays for the verification. */
    if (call->end_user_token != NULL && (flags & LOGIN) == 0 &&
        !api_authenticate_end_user(api, call, flags)) {
        return false;
    }
    if ((flags & OPEN) != 0 ||
        ((flags & FOR_REVOKED) != 0 && is_revoked_administrator(api, call))) {
        return true;
    }
    if ((flags & DIAGNOSTIC) == 0 && api_is_joining(api)) {
        sr_call_fail_api(call, SR_API_POLICY_UNKNOWN);
        return false;
    }
    /* Administration must work without a quorum, so this denial does not wait for one. */
    bool needs_admin =
        (flags & (ROOT | DELEGATED)) != 0 ? !api_auth_is_enabled(api) : (flags & ADMIN_ONLY) != 0;
    if (needs_admin && !is_administrator(api, call)) {
        sr_call_fail_api(call, SR_API_NOT_ADMINISTRATOR);
        return false;
    }
    enum sr_api_error error = check_restrictions(api, call, message, flags);
    error = error != SR_API_NONE        ? error
            : (flags & DELEGATED) != 0  ? authorize_delegated(api, call, message, flags)
            : (flags & ADMIN_ONLY) != 0 ? authorize_admin(api, call)
            : (flags & ROOT) != 0       ? api_permits_user_management(api, call)
                                        : api_permits_request(api, call, message);
    if (error == SR_API_NONE && needs_current_users(api, call, message, flags)) {
        error = permit_if_current(api);
    }
    if (error == SR_API_PERMISSIONS_STALE && (flags & ON_LEARNER) != 0 && !api_has_leader(api)) {
        sr_call_fail_api(call, error); /* a stale read does not wait for an election */
    } else if (error != SR_API_NONE) {
        api_reject_after_catch_up(api, call, error);
    }
    return error == SR_API_NONE;
}

bool api_authenticate_call(struct sr_api *api, struct sr_call *call, unsigned flags)
{
    api_access_refresh(api);
    /* This also covers the methods that check the certificate's name themselves. */
    enum sr_api_error error = check_certificate(api, call);
    if (error == SR_API_KEY_NOT_BOUND || error == SR_API_NAME_RESERVED) {
        call->on_fail = NULL; /* an audit entry would name a person who has not made this call */
    }
    if (error != SR_API_NONE &&
        (error != SR_API_ADMINISTRATOR_REVOKED || (flags & FOR_REVOKED) == 0)) {
        sr_call_fail_api(call, error);
        return false;
    }
    if (call->is_console) {
        return api_authenticate_console(api, call, flags);
    }
    if ((flags & LOGIN) == 0 && api_has_identity_token(api, call) && api_auth_is_enabled(api)) {
        return api_authenticate_token(api, call, flags);
    }
    error = api_admit_anonymous(api, call);
    if (error == SR_API_NONE || (flags & LOGIN) != 0) {
        return true;
    }
    if (call->token[0] == 0) {
        call->on_fail = NULL; /* not audited, like a failed handshake */
        sr_call_fail_api(call, error);
    } else if ((flags & CHECKS_TOKEN) != 0) {
        return true;
    } else if ((flags & STREAM) != 0) {
        sr_call_fail_api(call, error); /* its message is not kept for a retry */
    } else {
        api_reject_after_catch_up(api, call, error);
    }
    return false;
}
