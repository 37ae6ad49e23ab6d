/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Auth service, but for what has a password (auth_password.c, login.c). A change goes
 * through the log as the client sent it. Answers come from this node, once it is up to date.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "node/api/auth/auth.h"
#include "node/api/core/internal.h"

/* ---- Changes ---- */

static const struct {
    const ProtobufCMessageDescriptor *request;
    Strongroom__AuthChange__ChangeCase change;
} changes[] = {
    {&etcdserverpb__auth_enable_request__descriptor, STRONGROOM__AUTH_CHANGE__CHANGE_ENABLE},
    {&etcdserverpb__auth_disable_request__descriptor, STRONGROOM__AUTH_CHANGE__CHANGE_DISABLE},
    {&etcdserverpb__auth_user_delete_request__descriptor,
     STRONGROOM__AUTH_CHANGE__CHANGE_USER_DELETE},
    {&etcdserverpb__auth_user_grant_role_request__descriptor,
     STRONGROOM__AUTH_CHANGE__CHANGE_USER_GRANT},
    {&etcdserverpb__auth_user_revoke_role_request__descriptor,
     STRONGROOM__AUTH_CHANGE__CHANGE_USER_REVOKE},
    {&etcdserverpb__auth_role_add_request__descriptor, STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_ADD},
    {&etcdserverpb__auth_role_delete_request__descriptor,
     STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_DELETE},
    {&etcdserverpb__auth_role_grant_permission_request__descriptor,
     STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_GRANT},
    {&etcdserverpb__auth_role_revoke_permission_request__descriptor,
     STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_REVOKE},
};
#define CHANGE_COUNT (sizeof(changes) / sizeof(changes[0]))

void api_auth_change(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__AuthChange change = STRONGROOM__AUTH_CHANGE__INIT;
    for (size_t i = 0; i < CHANGE_COUNT; i++) {
        if (changes[i].request == message->descriptor) {
            change.change_case = changes[i].change;
        }
    }
    sr_check(change.change_case != STRONGROOM__AUTH_CHANGE__CHANGE__NOT_SET);
    change.enable = (Etcdserverpb__AuthEnableRequest *)message; /* all share one pointer */
    api_auth_propose(api, call, &change);
}

void api_auth_propose(struct sr_api *api, struct sr_call *call, Strongroom__AuthChange *change)
{
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_AUTH;
    command.auth = change;
    (void)api_propose(api, call, &command, API_PENDING_WRITE);
}

void api_user_unlock(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__UserUnlockRequest *request =
        (const Strongroom__V1__UserUnlockRequest *)message;
    if (!api_is_caught_up(api, call)) {
        return;
    }
    if (sr_access_user(api->access, request->name) == NULL) {
        sr_call_fail_api(call, SR_API_USER_NOT_FOUND);
        return;
    }
    Strongroom__AuthChange change = STRONGROOM__AUTH_CHANGE__INIT;
    change.change_case = STRONGROOM__AUTH_CHANGE__CHANGE_UNLOCK;
    change.unlock = request->name;
    api_auth_propose(api, call, &change);
}

/* ---- Answers ---- */

bool api_is_caught_up(struct sr_api *api, struct sr_call *call)
{
    if (!api->is_caught_up) {
        api_reject_after_catch_up(api, call, SR_API_NONE);
        return false;
    }
    return true;
}

static void reply(struct sr_api *api, struct sr_call *call, const ProtobufCMessage *message)
{
    api_reply(api, call, sr_store_revision(api->env->store), message);
}

/* As in etcd 3.7, anybody may ask whether a login is needed. A bad token is refused all the same.
 */
void api_auth_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    if (!api_is_caught_up(api, call)) {
        return;
    }
    Strongroom__Caller caller;
    if (api_identify(api, call, &caller) == SR_API_INVALID_TOKEN) {
        sr_call_fail_api(call, SR_API_INVALID_TOKEN);
        return;
    }
    const Strongroom__AuthState *auth_state = sr_access_auth_state(api->access);
    Etcdserverpb__AuthStatusResponse response = ETCDSERVERPB__AUTH_STATUS_RESPONSE__INIT;
    response.enabled = auth_state->enabled;
    response.authrevision = auth_state->revision;
    reply(api, call, &response.base);
}

/* Users may ask what they are themselves. */
void api_user_get(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__AuthUserGetRequest *request =
        (const Etcdserverpb__AuthUserGetRequest *)message;
    Strongroom__Caller caller;
    if (!api_is_caught_up(api, call)) {
        return;
    }
    enum sr_api_error error = api_identify(api, call, &caller);
    const Strongroom__User *user = sr_access_user(api->access, request->name);
    if (error == SR_API_NONE && strcmp(caller.user, request->name) != 0) {
        error = api_permits_root(api, call);
    }
    error = error == SR_API_NONE && user == NULL ? SR_API_USER_NOT_FOUND : error;
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    Etcdserverpb__AuthUserGetResponse response = ETCDSERVERPB__AUTH_USER_GET_RESPONSE__INIT;
    response.roles = user->roles;
    response.n_roles = user->n_roles;
    reply(api, call, &response.base);
}

void api_user_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    if (!api_is_caught_up(api, call)) {
        return;
    }
    const Strongroom__AuthState *auth_state = sr_access_auth_state(api->access);
    Etcdserverpb__AuthUserListResponse response = ETCDSERVERPB__AUTH_USER_LIST_RESPONSE__INIT;
    response.users = sr_calloc(auth_state->n_users + 1, sizeof(char *));
    response.n_users = auth_state->n_users;
    for (size_t i = 0; i < auth_state->n_users; i++) {
        response.users[i] = auth_state->users[i]->name;
    }
    reply(api, call, &response.base);
    sr_free(response.users);
}

/* Users may ask what their own roles permit. */
static enum sr_api_error authorize_role_get(struct sr_api *api, const struct sr_call *call,
                                            const char *role)
{
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    const Strongroom__User *user =
        error == SR_API_NONE ? sr_access_user(api->access, caller.user) : NULL;
    for (size_t i = 0; user != NULL && i < user->n_roles; i++) {
        if (strcmp(user->roles[i], role) == 0) {
            return SR_API_NONE;
        }
    }
    return api_permits_root(api, call);
}

void api_role_get(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__AuthRoleGetRequest *request =
        (const Etcdserverpb__AuthRoleGetRequest *)message;
    if (!api_is_caught_up(api, call)) {
        return;
    }
    enum sr_api_error error = authorize_role_get(api, call, request->role);
    const Strongroom__Role *role = sr_access_role(api->access, request->role);
    error = error == SR_API_NONE && role == NULL ? SR_API_ROLE_NOT_FOUND : error;
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    Etcdserverpb__AuthRoleGetResponse response = ETCDSERVERPB__AUTH_ROLE_GET_RESPONSE__INIT;
    response.perm = role->permissions;
    response.n_perm = role->n_permissions;
    static uint8_t no_end[] = {0};
    Authpb__Permission everything = AUTHPB__PERMISSION__INIT;
    Authpb__Permission *roots[] = {&everything};
    if (strcmp(request->role, SR_ROOT) == 0) { /* whatever was granted to it */
        everything.permtype = AUTHPB__PERMISSION__TYPE__READWRITE;
        everything.range_end = (ProtobufCBinaryData){sizeof(no_end), no_end};
        response.perm = roots;
        response.n_perm = 1;
    }
    reply(api, call, &response.base);
}

void api_role_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    if (!api_is_caught_up(api, call)) {
        return;
    }
    const Strongroom__AuthState *auth_state = sr_access_auth_state(api->access);
    Etcdserverpb__AuthRoleListResponse response = ETCDSERVERPB__AUTH_ROLE_LIST_RESPONSE__INIT;
    response.roles = sr_calloc(auth_state->n_roles + 1, sizeof(char *));
    response.n_roles = auth_state->n_roles;
    for (size_t i = 0; i < auth_state->n_roles; i++) {
        response.roles[i] = auth_state->roles[i]->name;
    }
    reply(api, call, &response.base);
    sr_free(response.roles);
}
