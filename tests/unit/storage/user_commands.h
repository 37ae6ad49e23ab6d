/* SPDX-License-Identifier: Apache-2.0
 *
 * Test helpers that build user, role, and session commands in the style of commands.h.
 */
#ifndef SR_TESTS_STORAGE_USER_COMMANDS_H
#define SR_TESTS_STORAGE_USER_COMMANDS_H

#include "tests/unit/storage/commands.h"

#include "storage/state/auth/users.h"

static inline char *name_of(const char *text)
{
    return (char *)data_of(text).data;
}

static inline Strongroom__Command *auth(Strongroom__AuthChange__ChangeCase kind)
{
    Strongroom__Command *command = command_new();
    command->operation_case = STRONGROOM__COMMAND__OPERATION_AUTH;
    command->auth = commands_alloc(sizeof(*command->auth));
    strongroom__auth_change__init(command->auth);
    command->auth->change_case = kind;
    return command;
}

/* Sets the caller of @command. A NULL @user means that the node itself proposes it. */
static inline Strongroom__Command *as(const char *user, Strongroom__Command *command)
{
    if (user != NULL) {
        command->user = commands_alloc(sizeof(*command->user));
        strongroom__caller__init(command->user);
        command->user->user = name_of(user);
    }
    return command;
}

#define AUTH_REQUEST(command, field, type)                                                         \
    do {                                                                                           \
        (command)->auth->field = commands_alloc(sizeof(*(command)->auth->field));                  \
        type##__init((command)->auth->field);                                                      \
    } while (0)

static inline Strongroom__Command *enable_auth(void)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_ENABLE);
    AUTH_REQUEST(command, enable, etcdserverpb__auth_enable_request);
    return command;
}

static inline Strongroom__Command *disable_auth(void)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_DISABLE);
    AUTH_REQUEST(command, disable, etcdserverpb__auth_disable_request);
    return command;
}

static inline Strongroom__Command *add_user(const char *name, const char *hash)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_USER_ADD);
    AUTH_REQUEST(command, user_add, etcdserverpb__auth_user_add_request);
    command->auth->user_add->name = name_of(name);
    command->auth->user_add->hashedpassword = name_of(hash);
    return command;
}

static inline Strongroom__Command *delete_user(const char *name)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_USER_DELETE);
    AUTH_REQUEST(command, user_delete, etcdserverpb__auth_user_delete_request);
    command->auth->user_delete->name = name_of(name);
    return command;
}

static inline Strongroom__Command *set_password(const char *name, const char *hash)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_USER_PASSWORD);
    AUTH_REQUEST(command, user_password, etcdserverpb__auth_user_change_password_request);
    command->auth->user_password->name = name_of(name);
    command->auth->user_password->hashedpassword = name_of(hash);
    return command;
}

static inline Strongroom__Command *grant_role(const char *user, const char *role)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_USER_GRANT);
    AUTH_REQUEST(command, user_grant, etcdserverpb__auth_user_grant_role_request);
    command->auth->user_grant->user = name_of(user);
    command->auth->user_grant->role = name_of(role);
    return command;
}

static inline Strongroom__Command *revoke_role(const char *user, const char *role)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_USER_REVOKE);
    AUTH_REQUEST(command, user_revoke, etcdserverpb__auth_user_revoke_role_request);
    command->auth->user_revoke->name = name_of(user);
    command->auth->user_revoke->role = name_of(role);
    return command;
}

static inline Strongroom__Command *add_role(const char *name)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_ADD);
    AUTH_REQUEST(command, role_add, etcdserverpb__auth_role_add_request);
    command->auth->role_add->name = name_of(name);
    return command;
}

static inline Strongroom__Command *delete_role(const char *name)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_DELETE);
    AUTH_REQUEST(command, role_delete, etcdserverpb__auth_role_delete_request);
    command->auth->role_delete->role = name_of(name);
    return command;
}

/* @end "": only @key; NULL: all from @key on. */
static inline Strongroom__Command *grant_permission(const char *role, int type, const char *key,
                                                    const char *end)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_GRANT);
    AUTH_REQUEST(command, role_grant, etcdserverpb__auth_role_grant_permission_request);
    AUTH_REQUEST(command, role_grant->perm, authpb__permission);
    command->auth->role_grant->name = name_of(role);
    command->auth->role_grant->perm->permtype = (Authpb__Permission__Type)type;
    command->auth->role_grant->perm->key = data_of(key);
    command->auth->role_grant->perm->range_end = end == NULL ? no_end() : data_of(end);
    return command;
}

static inline Strongroom__Command *revoke_permission(const char *role, const char *key,
                                                     const char *end)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_REVOKE);
    AUTH_REQUEST(command, role_revoke, etcdserverpb__auth_role_revoke_permission_request);
    command->auth->role_revoke->role = name_of(role);
    command->auth->role_revoke->key = data_of(key);
    command->auth->role_revoke->range_end = data_of(end);
    return command;
}

static inline Strongroom__Command *at(uint64_t wall_ms, Strongroom__Command *command)
{
    command->wall_ms = wall_ms;
    return command;
}

/* Logs in with a token hash that is @token padded with zeros. */
static inline Strongroom__Command *log_in(const char *user, uint64_t since, uint64_t token)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_LOGIN);
    AUTH_REQUEST(command, login, strongroom__login);
    command->auth->login->user = name_of(user);
    command->auth->login->password_revision = since;
    command->auth->login->token_sha256.data = commands_alloc(SR_SESSION_TOKEN_BYTES);
    command->auth->login->token_sha256.len = SR_SESSION_TOKEN_BYTES;
    memcpy(command->auth->login->token_sha256.data, &token, sizeof(token));
    return command;
}

static inline Strongroom__Command *fail_login(const char *user)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_FAILED_LOGIN);
    command->auth->failed_login = name_of(user);
    return command;
}

static inline Strongroom__Command *unlock_user(const char *user)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_UNLOCK);
    command->auth->unlock = name_of(user);
    return command;
}

/* Session @id was used at @wall_ms. */
static inline Strongroom__Command *use_session(uint64_t id, uint64_t wall_ms)
{
    Strongroom__Command *command = auth(STRONGROOM__AUTH_CHANGE__CHANGE_USES);
    AUTH_REQUEST(command, uses, strongroom__session_uses);
    Strongroom__SessionUse *use = commands_alloc(sizeof(*use));
    strongroom__session_use__init(use);
    use->id = id;
    use->used_ms = wall_ms;
    command->auth->uses->use = commands_alloc(sizeof(Strongroom__SessionUse *));
    command->auth->uses->use[0] = use;
    command->auth->uses->n_use = 1;
    return command;
}

#endif
