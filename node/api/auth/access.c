/* SPDX-License-Identifier: Apache-2.0
 *
 * Who asks, and may that be?
 *
 *   token ──► its session's user ┐
 *   none  ──► the user with the certificate's common name ┴──► permissions ──► the method
 *
 * All methods pass here before they run, by the flags in the table of dispatch.c. A refusal counts
 * only if this node is up to date: it may not have heard yet of a login, or of a new permission.
 * Reads are checked again when they begin, and commands when they are applied
 * (storage/state/execute.c). So nothing succeeds after the change that took its permission.
 *
 * cluster.administrators and the role root go together like this. If the list has names, it alone
 * says who may change the cluster, by certificate. If it is empty, that takes the role root as soon
 * as authentication is on (docs/decisions/0046).
 */
#include <openssl/crypto.h>
#include <string.h>

#include "base/clock.h"
#include "node/api/auth/auth.h"
#include "node/api/core/internal.h"
#include "node/cluster/join_token.h"
#include "storage/state/auth/users_command.h"

_Static_assert(SR_TOKEN_HASH_BYTES == SR_SESSION_TOKEN_BYTES, "both are SHA-256");

const Strongroom__LoginPolicy *api_login_rules(const struct sr_api *api)
{
    const Strongroom__AuthState *auth_state = sr_access_auth_state(api->access);
    return auth_state->policy != NULL ? auth_state->policy : &api->env->login_rules;
}

void api_access_refresh(struct sr_api *api)
{
    (void)sr_access_refresh(api->access, api->env->store);
}

/* ---- Who ---- */

static uint64_t time_since(uint64_t then_ms, uint64_t now_ms)
{
    return now_ms > then_ms ? now_ms - then_ms : 0;
}

bool api_session_is_valid(const struct sr_api *api, const struct sr_user_session *session,
                          uint64_t now_ms)
{
    const Strongroom__LoginPolicy *rules = api_login_rules(api);
    return time_since(session->used_ms, now_ms) <= rules->token_idle_timeout_ms &&
           time_since(session->record->login_ms, now_ms) <= rules->token_max_age_ms;
}

/* The user of @token. NULL: it is none, or no longer one. */
static const char *user_of_token(struct sr_api *api, const char *token)
{
    uint8_t hash[SR_SESSION_TOKEN_BYTES];
    uint64_t now_ms = sr_clock_wall_ms();
    api_hash_token(api, token, hash);
    struct sr_user_session *session = sr_access_session(api->access, hash);
    if (session == NULL || !api_session_is_valid(api, session, now_ms)) {
        return NULL;
    }
    session->used_ms = now_ms > session->used_ms ? now_ms : session->used_ms;
    return session->record->user;
}

enum sr_api_error api_identify(struct sr_api *api, const struct sr_call *call,
                               Strongroom__Caller *ret)
{
    const struct sr_access *access = api->access;
    strongroom__caller__init(ret);
    if (!sr_access_auth_state(access)->enabled) {
        return api->env->login_rules.required ? SR_API_AUTH_PENDING : SR_API_NONE;
    }
    bool has_token = call->token[0] != 0;
    const char *name = has_token ? user_of_token(api, call->token) : call->actor;
    const Strongroom__User *user = name == NULL ? NULL : sr_access_user(access, name);
    if (user == NULL) {
        return has_token ? SR_API_INVALID_TOKEN : SR_API_USER_EMPTY;
    }
    ret->user = user->name;
    ret->password_revision = has_token ? user->password_revision : 0;
    return SR_API_NONE;
}

enum sr_api_error api_admit_anonymous(struct sr_api *api, const struct sr_call *call)
{
    if (!call->is_anonymous) {
        return SR_API_NONE;
    }
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    if (error == SR_API_NONE && !sr_access_auth_state(api->access)->enabled) {
        error = SR_API_USER_EMPTY;
    }
    *call->has_logged_in |= error == SR_API_NONE;
    return error;
}

/* ---- What ---- */

enum sr_api_error api_permits(struct sr_api *api, const struct sr_call *call, enum sr_right right,
                              struct sr_bytes key, struct sr_bytes range_end)
{
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    if (error != SR_API_NONE || !sr_access_auth_state(api->access)->enabled) {
        return error;
    }
    return sr_access_permits(api->access, caller.user, right, key, range_end)
               ? SR_API_NONE
               : SR_API_PERMISSION_DENIED;
}

static bool accesses_keys(const ProtobufCMessage *message)
{
    return message->descriptor == &etcdserverpb__range_request__descriptor ||
           message->descriptor == &etcdserverpb__put_request__descriptor ||
           message->descriptor == &etcdserverpb__delete_range_request__descriptor ||
           message->descriptor == &etcdserverpb__txn_request__descriptor ||
           message->descriptor == &etcdserverpb__lease_leases_request__descriptor;
}

/* Which leases there are tells something of all keys. */
static bool permits_all(struct sr_access *access, const char *user)
{
    static const uint8_t zero[] = {0};
    return sr_access_permits(access, user, SR_RIGHT_READ, (struct sr_bytes){zero, 1},
                             (struct sr_bytes){zero, 1});
}

static bool permits_keys(struct sr_access *access, const char *user,
                         const ProtobufCMessage *message)
{
    if (message->descriptor == &etcdserverpb__range_request__descriptor) {
        return sr_access_permits_range(access, user, (const Etcdserverpb__RangeRequest *)message);
    }
    if (message->descriptor == &etcdserverpb__put_request__descriptor) {
        return sr_access_permits_put(access, user, (const Etcdserverpb__PutRequest *)message);
    }
    if (message->descriptor == &etcdserverpb__delete_range_request__descriptor) {
        return sr_access_permits_delete(access, user,
                                        (const Etcdserverpb__DeleteRangeRequest *)message);
    }
    if (message->descriptor == &etcdserverpb__lease_leases_request__descriptor) {
        return permits_all(access, user);
    }
    return message->descriptor != &etcdserverpb__txn_request__descriptor ||
           sr_access_permits_txn(access, user, (const Etcdserverpb__TxnRequest *)message);
}

enum sr_api_error api_permits_request(struct sr_api *api, const struct sr_call *call,
                                      const ProtobufCMessage *message)
{
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    if (error != SR_API_NONE && !accesses_keys(message) && api_is_listed_admin(api, call)) {
        return SR_API_NONE; /* an administrator, who asks about the cluster */
    }
    if (error != SR_API_NONE || !sr_access_auth_state(api->access)->enabled) {
        return error;
    }
    return permits_keys(api->access, caller.user, message) ? SR_API_NONE : SR_API_PERMISSION_DENIED;
}

enum sr_api_error api_permits_root(struct sr_api *api, const struct sr_call *call)
{
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    if (error != SR_API_NONE || !sr_access_auth_state(api->access)->enabled) {
        return error;
    }
    return sr_access_is_root(api->access, caller.user) ? SR_API_NONE : SR_API_PERMISSION_DENIED;
}

enum sr_api_error api_permits_export(struct sr_api *api, const struct sr_call *call)
{
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    if (error != SR_API_NONE || !sr_access_auth_state(api->access)->enabled) {
        return error;
    }
    return sr_access_has_role(api->access, caller.user, "export") ? SR_API_NONE
                                                                  : SR_API_EXPORT_DENIED;
}

void api_fill_caller(struct sr_api *api, const struct sr_call *call, Strongroom__Caller *ret)
{
    (void)api_identify(api, call, ret); /* nobody: apply says so, if it matters by then */
    ret->administrator = api_is_listed_admin(api, call);
}
