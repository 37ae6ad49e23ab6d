/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Auth service, but for what has a password (auth_password.c, login.c). A change goes
 * through the log as the client sent it. Answers come from this node, once it is up to date.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "node/api/auth.h"
#include "node/api/internal.h"
#include "proto/level.h"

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

void service_auth_change(struct sr_service *service, struct sr_call *call,
                         ProtobufCMessage *message)
{
    Strongroom__AuthChange change = STRONGROOM__AUTH_CHANGE__INIT;
    for (size_t i = 0; i < CHANGE_COUNT; i++) {
        if (changes[i].request == message->descriptor) {
            change.change_case = changes[i].change;
        }
    }
    sr_check(change.change_case != STRONGROOM__AUTH_CHANGE__CHANGE__NOT_SET);
    change.enable = (Etcdserverpb__AuthEnableRequest *)message; /* all share one pointer */
    service_auth_propose(service, call, &change);
}

void service_auth_propose(struct sr_service *service, struct sr_call *call,
                          Strongroom__AuthChange *change)
{
    if (!service_acts_at(service, SR_FEATURE_LEVEL_LEASES)) {
        sr_call_fail_api(call, SR_API_LEASES_LEVEL);
        return;
    }
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_AUTH;
    command.auth = change;
    (void)service_propose(service, call, &command, SERVICE_WRITE);
}

void service_user_unlock(struct sr_service *service, struct sr_call *call,
                         ProtobufCMessage *message)
{
    const Strongroom__V1__UserUnlockRequest *request =
        (const Strongroom__V1__UserUnlockRequest *)message;
    if (!service_is_caught_up(service, call)) {
        return;
    }
    if (sr_access_user(service->access, request->name) == NULL) {
        sr_call_fail_api(call, SR_API_USER_NOT_FOUND);
        return;
    }
    Strongroom__AuthChange change = STRONGROOM__AUTH_CHANGE__INIT;
    change.change_case = STRONGROOM__AUTH_CHANGE__CHANGE_UNLOCK;
    change.unlock = request->name;
    service_auth_propose(service, call, &change);
}

/* ---- Answers ---- */

bool service_is_caught_up(struct sr_service *service, struct sr_call *call)
{
    if (!service->is_current) {
        api_reject_after_catch_up(service, call, SR_API_NONE);
        return false;
    }
    return true;
}

static void reply(struct sr_service *service, struct sr_call *call, const ProtobufCMessage *message)
{
    service_reply(service, call, sr_store_revision(service->context->store), message);
}

/* As in etcd 3.7, anybody may ask whether a login is needed. A bad token is refused all the same.
 */
void service_auth_status(struct sr_service *service, struct sr_call *call,
                         ProtobufCMessage *message)
{
    (void)message;
    if (!service_is_caught_up(service, call)) {
        return;
    }
    Strongroom__Caller caller;
    if (service_identify(service, call, &caller) == SR_API_INVALID_TOKEN) {
        sr_call_fail_api(call, SR_API_INVALID_TOKEN);
        return;
    }
    const Strongroom__AuthState *record = sr_access_auth_state(service->access);
    Etcdserverpb__AuthStatusResponse response = ETCDSERVERPB__AUTH_STATUS_RESPONSE__INIT;
    response.enabled = record->enabled;
    response.authrevision = record->revision;
    reply(service, call, &response.base);
}

/* Users may ask what they are themselves. */
void service_user_get(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__AuthUserGetRequest *request =
        (const Etcdserverpb__AuthUserGetRequest *)message;
    Strongroom__Caller caller;
    if (!service_is_caught_up(service, call)) {
        return;
    }
    enum sr_api_error error = service_identify(service, call, &caller);
    const Strongroom__User *user = sr_access_user(service->access, request->name);
    if (error == SR_API_NONE && strcmp(caller.user, request->name) != 0) {
        error = service_permits_root(service, call);
    }
    error = error == SR_API_NONE && user == NULL ? SR_API_USER_NOT_FOUND : error;
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    Etcdserverpb__AuthUserGetResponse response = ETCDSERVERPB__AUTH_USER_GET_RESPONSE__INIT;
    response.roles = user->roles;
    response.n_roles = user->n_roles;
    reply(service, call, &response.base);
}

void service_user_list(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    if (!service_is_caught_up(service, call)) {
        return;
    }
    const Strongroom__AuthState *record = sr_access_auth_state(service->access);
    Etcdserverpb__AuthUserListResponse response = ETCDSERVERPB__AUTH_USER_LIST_RESPONSE__INIT;
    response.users = sr_calloc(record->n_users + 1, sizeof(char *));
    response.n_users = record->n_users;
    for (size_t i = 0; i < record->n_users; i++) {
        response.users[i] = record->users[i]->name;
    }
    reply(service, call, &response.base);
    sr_free(response.users);
}

/* Users may ask what their own roles permit. */
static enum sr_api_error may_see_role(struct sr_service *service, const struct sr_call *call,
                                      const char *role)
{
    Strongroom__Caller caller;
    enum sr_api_error error = service_identify(service, call, &caller);
    const Strongroom__User *user =
        error == SR_API_NONE ? sr_access_user(service->access, caller.user) : NULL;
    for (size_t i = 0; user != NULL && i < user->n_roles; i++) {
        if (strcmp(user->roles[i], role) == 0) {
            return SR_API_NONE;
        }
    }
    return service_permits_root(service, call);
}

void service_role_get(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__AuthRoleGetRequest *request =
        (const Etcdserverpb__AuthRoleGetRequest *)message;
    if (!service_is_caught_up(service, call)) {
        return;
    }
    enum sr_api_error error = may_see_role(service, call, request->role);
    const Strongroom__Role *role = sr_access_role(service->access, request->role);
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
    reply(service, call, &response.base);
}

void service_role_list(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    if (!service_is_caught_up(service, call)) {
        return;
    }
    const Strongroom__AuthState *record = sr_access_auth_state(service->access);
    Etcdserverpb__AuthRoleListResponse response = ETCDSERVERPB__AUTH_ROLE_LIST_RESPONSE__INIT;
    response.roles = sr_calloc(record->n_roles + 1, sizeof(char *));
    response.n_roles = record->n_roles;
    for (size_t i = 0; i < record->n_roles; i++) {
        response.roles[i] = record->roles[i]->name;
    }
    reply(service, call, &response.base);
    sr_free(response.roles);
}
