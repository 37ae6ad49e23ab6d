/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Auth service, except for Authenticate (login.c), and strongroom.v1.Auth. Changes are
 * proposed as the client sent them. Reads are served once this node has caught up.
 */
#include "node/api/auth/auth.h"

#include <string.h>

#include <openssl/evp.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "node/api/auth/password_rules.h"
#include "node/api/auth/passwords.h"
#include "node/api/core/request_id.h"
#include "proto/auth.pb-c.h"
#include "proto/command.h"
#include "proto/level.h"
#include "proto/strongroom.pb-c.h"
#include "storage/state/cluster/cluster.h"

/* ---- Changes ---- */

static void auth_propose(struct sr_api *api, struct sr_call *call, Strongroom__AuthChange *change)
{
    Strongroom__Command command = SR_COMMAND(AUTH, auth, change);
    api_propose(api, call, &command);
}

static void handle_auth_change(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__AuthChange change = STRONGROOM__AUTH_CHANGE__INIT;
    sr_message_set_oneof(&change.base, message);
    auth_propose(api, call, &change);
}

/* Apply would reject a kind that some members do not know, but could not give the reason. */
static void handle_change_rule(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__Rule *rule = ((Strongroom__V1__RoleChangeRuleRequest *)message)->rule;
    unsigned level = sr_rule_feature_level(rule);
    if (level > 1 && level > sr_store_feature_level(api->env->store)) {
        api_reject_after_catch_up(api, call, SR_API_UPGRADE_INCOMPLETE);
        return;
    }
    handle_auth_change(api, call, message);
}

/* Apply rejects this if the policy requires authentication. After a restore with --new-policy,
 * authentication can be enabled before the state has a policy, so the initial one decides here. */
static void handle_auth_disable(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    if (api_awaits_authentication(api)) {
        sr_call_fail_api(call, SR_API_AUTH_REQUIRED);
        return;
    }
    handle_auth_change(api, call, message);
}

static void handle_user_unlock(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__UserUnlockRequest *request =
        (const Strongroom__V1__UserUnlockRequest *)message;

    if (sr_access_user(api_access(api), request->name) == NULL) {
        sr_call_fail_api(call, SR_API_USER_NOT_FOUND);
        return;
    }
    Strongroom__AuthChange change = SR_AUTH_CHANGE(UNLOCK, unlock, request->name);
    auth_propose(api, call, &change);
}

static void handle_clear_password(struct sr_api *api, struct sr_call *call,
                                  ProtobufCMessage *message)
{
    Etcdserverpb__AuthUserChangePasswordRequest without_hash =
        ETCDSERVERPB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    without_hash.name = ((const Strongroom__V1__UserClearPasswordRequest *)message)->name;
    Strongroom__AuthChange change = SR_AUTH_CHANGE(USER_PASSWORD, user_password, &without_hash);
    auth_propose(api, call, &change);
}

/* ---- Reads ---- */

static void reply(struct sr_api *api, struct sr_call *call, const ProtobufCMessage *message)
{
    api_reply(api, call, sr_store_revision(api->env->store), message);
}

/* As in etcd 3.7, this needs no login, but an invalid token is rejected. */
static void handle_auth_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;

    Strongroom__Caller caller;
    if (api_identify(api, call, &caller) == SR_API_INVALID_TOKEN) {
        sr_call_fail_api(call, SR_API_INVALID_TOKEN);
        return;
    }
    const Strongroom__AuthState *auth_state = sr_access_auth_state(api_access(api));
    Etcdserverpb__AuthStatusResponse response = ETCDSERVERPB__AUTH_STATUS_RESPONSE__INIT;
    response.enabled = auth_state->enabled;
    response.authrevision = auth_state->revision;
    reply(api, call, &response.base);
}

static void handle_describe_caller(struct sr_api *api, struct sr_call *call,
                                   ProtobufCMessage *message)
{
    (void)message;
    Strongroom__Caller caller;
    if (api_fill_caller(api, call, &caller) == SR_API_INVALID_TOKEN) {
        sr_call_fail_api(call, SR_API_INVALID_TOKEN);
        return;
    }
    struct sr_role_names roles = sr_access_roles(api_access(api), &caller);
    Strongroom__V1__DescribeCallerResponse response =
        STRONGROOM__V1__DESCRIBE_CALLER_RESPONSE__INIT;
    response.user = caller.user;
    response.certificate = sr_unconst(call->actor);
    response.roles = sr_unconst(roles.list);
    response.n_roles = roles.count;
    response.administrator = caller.administrator;
    response.expires_ms = api_token_expiry_ms(call);
    response.end_user = sr_unconst(api_end_user_identity(call));
    reply(api, call, &response.base);
}

/* Users may read their own entry. */
static void handle_user_get(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__AuthUserGetRequest *request =
        (const Etcdserverpb__AuthUserGetRequest *)message;
    Strongroom__Caller caller;

    enum sr_api_error error = api_identify(api, call, &caller);
    const Strongroom__User *user = sr_access_user(api_access(api), request->name);
    if (error != SR_API_NONE || strcmp(caller.user, request->name) != 0) {
        error = api_permits_user_management(api, call);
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

static void handle_user_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;

    const Strongroom__AuthState *auth_state = sr_access_auth_state(api_access(api));
    Etcdserverpb__AuthUserListResponse response = ETCDSERVERPB__AUTH_USER_LIST_RESPONSE__INIT;
    response.users = sr_calloc(auth_state->n_users + 1, sizeof(char *));
    response.n_users = auth_state->n_users;
    for (size_t i = 0; i < auth_state->n_users; i++) {
        response.users[i] = auth_state->users[i]->name;
    }
    reply(api, call, &response.base);
    sr_free(response.users);
}

/* Users may read their own roles. */
static enum sr_api_error authorize_role_get(struct sr_api *api, const struct sr_call *call,
                                            const char *role)
{
    Strongroom__Caller caller;
    enum sr_api_error error = api_identify(api, call, &caller);
    return error == SR_API_NONE && sr_access_has_role(api_access(api), &caller, role)
               ? SR_API_NONE
               : api_permits_user_management(api, call);
}

/* Responds with the ranges between the protected keys, and then with what was granted to @role. */
static void reply_root_role(struct sr_api *api, struct sr_call *call, const Strongroom__Role *role)
{
    const struct sr_protected_keys *keys = sr_access_protected_keys(api_access(api));
    size_t granted = keys->ranges.count > 0 ? role->n_permissions : 0; /* etcd omits them */
    Authpb__Permission implied[SR_PROTECTED_PREFIXES_MAX + 1];
    SR_AUTO_PTR(sr_free)
    Authpb__Permission **list =
        sr_calloc(keys->others.count + granted + 1, sizeof(Authpb__Permission *));
    Etcdserverpb__AuthRoleGetResponse response = ETCDSERVERPB__AUTH_ROLE_GET_RESPONSE__INIT;
    response.perm = list;
    for (size_t i = 0; i < keys->others.count; i++) {
        const struct sr_key_range *range = &keys->others.list[i];
        authpb__permission__init(&implied[i]);
        implied[i].permtype = AUTHPB__PERMISSION__TYPE__READWRITE;
        if (keys->ranges.count > 0) { /* etcd names all keys by an empty one */
            implied[i].key = sr_binary_from(range->begin);
        }
        implied[i].range_end = sr_binary_from(range->end);
        list[response.n_perm++] = &implied[i];
    }
    for (size_t i = 0; i < granted; i++) {
        list[response.n_perm++] = role->permissions[i];
    }
    reply(api, call, &response.base);
}

static void handle_role_get(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__AuthRoleGetRequest *request =
        (const Etcdserverpb__AuthRoleGetRequest *)message;

    enum sr_api_error error = authorize_role_get(api, call, request->role);
    const Strongroom__Role *role = sr_access_role(api_access(api), request->role);
    error = error == SR_API_NONE && role == NULL ? SR_API_ROLE_NOT_FOUND : error;
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    if (strcmp(request->role, SR_ROOT) == 0) {
        reply_root_role(api, call, role);
        return;
    }
    Etcdserverpb__AuthRoleGetResponse response = ETCDSERVERPB__AUTH_ROLE_GET_RESPONSE__INIT;
    response.perm = role->permissions;
    response.n_perm = role->n_permissions;
    reply(api, call, &response.base);
}

static void handle_role_rules(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const char *name = ((const Strongroom__V1__RoleRulesRequest *)message)->role;
    enum sr_api_error error = authorize_role_get(api, call, name);
    const Strongroom__Role *role = sr_access_role(api_access(api), name);
    if (error != SR_API_NONE || role == NULL) {
        sr_call_fail_api(call, error != SR_API_NONE ? error : SR_API_ROLE_NOT_FOUND);
        return;
    }
    Strongroom__V1__RoleRulesResponse response = STRONGROOM__V1__ROLE_RULES_RESPONSE__INIT;
    response.rules = role->rules;
    response.n_rules = role->n_rules;
    reply(api, call, &response.base);
}

static void handle_role_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;

    const Strongroom__AuthState *auth_state = sr_access_auth_state(api_access(api));
    Etcdserverpb__AuthRoleListResponse response = ETCDSERVERPB__AUTH_ROLE_LIST_RESPONSE__INIT;
    response.roles = sr_calloc(auth_state->n_roles + 1, sizeof(char *));
    response.n_roles = auth_state->n_roles;
    for (size_t i = 0; i < auth_state->n_roles; i++) {
        response.roles[i] = auth_state->roles[i]->name;
    }
    reply(api, call, &response.base);
    sr_free(response.roles);
}

/* Passwords are validated and hashed before a command is built, so they reach neither the log nor
 * the disk. Users that are migrated from etcd may set bcrypt hashes instead (decision 0046). */

#define BCRYPT_BYTES 60

/* The common fields of UserAdd and UserChangePassword. */
struct password_request {
    const char *user;
    char **password;
    char **hash;
    bool no_password;
    Strongroom__AuthChange change;
};

static struct password_request read_request(ProtobufCMessage *message)
{
    struct password_request read = {.change = STRONGROOM__AUTH_CHANGE__INIT};
    if (message->descriptor == &etcdserverpb__auth_user_add_request__descriptor) {
        Etcdserverpb__AuthUserAddRequest *request = (Etcdserverpb__AuthUserAddRequest *)message;
        read.user = request->name;
        read.password = &request->password;
        read.hash = &request->hashedpassword;
        read.no_password = request->options != NULL && request->options->no_password;
        read.change.change_case = STRONGROOM__AUTH_CHANGE__CHANGE_USER_ADD;
        read.change.user_add = request;
    } else {
        Etcdserverpb__AuthUserChangePasswordRequest *request =
            (Etcdserverpb__AuthUserChangePasswordRequest *)message;
        read.user = request->name;
        read.password = &request->password;
        read.hash = &request->hashedpassword;
        read.change.change_case = STRONGROOM__AUTH_CHANGE__CHANGE_USER_PASSWORD;
        read.change.user_password = request;
    }
    return read;
}

/* Proposes the change with @hash in place of the password. */
static void propose_hash(struct sr_api *api, struct sr_call *call, struct password_request *request,
                         char *hash)
{
    char empty[] = "";
    sr_secret_wipe(*request->password, strlen(*request->password));
    *request->password = empty;
    *request->hash = hash;
    auth_propose(api, call, &request->change);
}

static void on_hashed(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    struct sr_call *call = api_pending_drop(api, pending);

    ProtobufCMessage *message = api_unpack_request(api, call);
    if (message == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS); /* out of memory */
    } else {
        struct password_request request = read_request(message);
        propose_hash(api, call, &request, (char *)result->body.data);
    }
    sr_arena_reset(&api->arena);
}

/* etcd's API takes a base64-encoded bcrypt hash. */
static void import_bcrypt(struct sr_api *api, struct sr_call *call,
                          struct password_request *request)
{
    unsigned char hash[BCRYPT_BYTES + 3] = {0};
    const char *encoded = *request->hash;
    size_t size = strlen(encoded);
    if (size != BCRYPT_BYTES / 3 * 4 ||
        EVP_DecodeBlock(hash, (const unsigned char *)encoded, (int)size) != BCRYPT_BYTES ||
        !sr_password_is_bcrypt((const char *)hash)) {
        sr_call_fail_api(call, SR_API_HASH_INVALID);
        return;
    }
    propose_hash(api, call, request, (char *)hash);
}

static void handle_user_password(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    static const struct api_pending_ops ops = {.source = API_FROM_LOCAL, .resume = on_hashed};
    struct password_request request = read_request(message);
    char text[SR_PASSWORD_TEXT_MAX];
    char empty[] = "";
    call->is_secret = true;
    if (request.no_password) {
        propose_hash(api, call, &request, empty);
    } else if ((*request.password)[0] == 0 && (*request.hash)[0] != 0) {
        import_bcrypt(api, call, &request);
    } else if (!sr_password_validate(&api_policy(api)->auth, request.user, *request.password,
                                     text)) {
        sr_call_fail(call, SR_API_PASSWORD_REJECTED, text);
    } else {
        api_password_submit(api, call, request.user, *request.password, NULL, 0, &ops);
        sr_secret_wipe(*request.password, strlen(*request.password));
    }
}

static void *open_auth(struct sr_api *api)
{
    (void)api;
    struct api_auth *auth = sr_zalloc(sizeof(*auth));
    auth->access = sr_access_new();
    auth->logins = api_logins_new();
    return auth;
}

static void close_auth(void *state)
{
    struct api_auth *auth = state;
    api_logins_free(auth->logins);
    api_tokens_free(auth->tokens);
    sr_access_free(auth->access);
    sr_free(auth);
}

static const struct api_method methods[] = {
    /* A client that knows only standbys needs a token to list the voters. */
    {SR_METHOD_AUTH_AUTHENTICATE, api_authenticate, .flags = ON_STANDBY | OPEN | LOGIN},
    {SR_METHOD_AUTH_ENABLE, handle_auth_change, .flags = ROOT},
    {SR_METHOD_AUTH_DISABLE, handle_auth_disable, .flags = ROOT},
    {SR_METHOD_AUTH_STATUS, handle_auth_status, .flags = OPEN | LINEARIZABLE},
    {SR_METHOD_AUTH_USER_ADD, handle_user_password, .flags = ROOT},
    {SR_METHOD_AUTH_USER_GET, handle_user_get, .flags = LINEARIZABLE},
    {SR_METHOD_AUTH_USER_LIST, handle_user_list, .flags = ROOT | LINEARIZABLE},
    {SR_METHOD_AUTH_USER_DELETE, handle_auth_change, .flags = ROOT},
    {SR_METHOD_AUTH_USER_CHANGE_PASSWORD, handle_user_password, .flags = ROOT},
    {SR_METHOD_AUTH_USER_GRANT_ROLE, handle_auth_change, .flags = ROOT},
    {SR_METHOD_AUTH_USER_REVOKE_ROLE, handle_auth_change, .flags = ROOT},
    {SR_METHOD_AUTH_ROLE_ADD, handle_auth_change, .flags = ROOT},
    {SR_METHOD_AUTH_ROLE_GET, handle_role_get, .flags = LINEARIZABLE},
    {SR_METHOD_AUTH_ROLE_LIST, handle_role_list, .flags = ROOT | LINEARIZABLE},
    {SR_METHOD_AUTH_ROLE_DELETE, handle_auth_change, .flags = ROOT},
    {SR_METHOD_AUTH_ROLE_GRANT_PERMISSION, handle_auth_change, .flags = ROOT},
    {SR_METHOD_AUTH_ROLE_REVOKE_PERMISSION, handle_auth_change, .flags = ROOT},
    {SR_METHOD_AUTH_ROLE_CHANGE_RULE, handle_change_rule, .flags = ROOT},
    {SR_METHOD_AUTH_DESCRIBE_CALLER, handle_describe_caller, .flags = LINEARIZABLE},
    {SR_METHOD_AUTH_ROLE_RULES, handle_role_rules, .flags = LINEARIZABLE},
    {SR_METHOD_AUTH_USER_CLEAR_PASSWORD, handle_clear_password, .flags = ROOT},
    {SR_METHOD_AUTH_USER_UNLOCK, handle_user_unlock, .flags = ADMIN_ONLY | LINEARIZABLE},
    {0},
};

const struct api_service api_auth_service = {
    .methods = methods, .open = open_auth, .close = close_auth, .tick = api_sessions_tick};
