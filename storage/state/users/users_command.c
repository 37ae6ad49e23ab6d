/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies one change to an unpacked copy of the users, roles, and permissions. etcd's clients
 * depend on its errors, so the checks are etcd's, in etcd's order. Those of name lengths, rules,
 * and auth.required are additions. Each function checks before it edits, so an error leaves the
 * state unchanged. The caller limits the size of the state to far less than the arena's, so an
 * allocation cannot fail.
 *
 * - Users, roles, and permissions stay sorted, because their searches rely on that.
 * - While authentication is enabled, the user root exists and has the role root, as in etcd.
 * - The epoch counts every change, so that caches notice it. The revision is etcd's auth revision,
 *   which clients see. sr_users_execute increments both afterward, so the revision of the current
 *   change is record->revision + 1.
 */
#include "storage/state/users/users_command.h"

#include <string.h>

#include "base/buf.h"
#include "base/check.h"
#include "proto/key_pattern.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/state/auth/users.h"
#include "storage/state/auth/users_lists.h"

static bool is_too_long(const char *name)
{
    return strnlen(name, SR_USER_NAME_BYTES_MAX + 1) > SR_USER_NAME_BYTES_MAX;
}

static Strongroom__User *find_user(const Strongroom__AuthState *record, const char *name)
{
    bool found = false;
    size_t at = sr_users_find(record, name, &found);
    return found ? record->users[at] : NULL;
}

static Strongroom__Role *find_role(const Strongroom__AuthState *record, const char *name)
{
    bool found = false;
    size_t at = sr_users_find_role(record, name, &found);
    return found ? record->roles[at] : NULL;
}

/* ---- Users ---- */

/* Without a user root that has its role, no client might be able to manage the users afterward. */
static enum sr_api_error enable(Strongroom__AuthState *record, bool *ret_changed)
{
    const Strongroom__User *root = find_user(record, SR_ROOT);
    bool has_role = false;
    if (record->enabled) {
        return SR_API_NONE;
    }
    if (root == NULL) {
        return SR_API_ROOT_USER_NOT_FOUND;
    }
    (void)sr_users_find_name(root->roles, root->n_roles, SR_ROOT, &has_role);
    if (!has_role) {
        return SR_API_ROOT_ROLE_NOT_FOUND;
    }
    record->enabled = true;
    /* etcd's revision does not count the enabling, so this offsets the increment in
     * sr_users_execute. The epoch still advances. */
    record->revision--;
    *ret_changed = true;
    return SR_API_NONE;
}

static enum sr_api_error add_user(struct sr_arena *arena, Strongroom__AuthState *record,
                                  const Etcdserverpb__AuthUserAddRequest *request,
                                  bool *ret_changed)
{
    bool found = false;
    size_t at = sr_users_find(record, request->name, &found);
    if (request->name[0] == 0) {
        return SR_API_USER_EMPTY;
    }
    bool no_password = request->options != NULL && request->options->no_password;
    /* Each session stores the name of its user, so names are short. A user without a password has
     * no sessions, and may have a certificate's longer SPIFFE ID as its name. */
    if (found || strlen(request->name) > sr_user_name_bytes_max(request->name, no_password)) {
        return found ? SR_API_USER_EXISTS : SR_API_USER_NAME_TOO_LONG;
    }
    Strongroom__User *user = sr_arena_alloc(arena, sizeof(*user));
    sr_check(user != NULL);
    strongroom__user__init(user);
    user->name = request->name;
    user->no_password = no_password;
    /* The receiving node has hashed the password, so the log does not contain it, and all members
     * store the same salt. With no_password, the hash stays empty whatever the request has. */
    user->hash = user->no_password ? user->hash : request->hashedpassword;
    /* These distinguish the user from a deleted one of the same name, whose logins must not
     * count. */
    user->password_revision = user->created_revision = record->revision + 1;
    record->users = sr_users_insert(arena, record->users, record->n_users++, at, user);
    *ret_changed = true;
    return SR_API_NONE;
}

static enum sr_api_error delete_user(Strongroom__AuthState *record, const char *name,
                                     bool *ret_changed)
{
    bool found = false;
    size_t at = sr_users_find(record, name, &found);
    if (record->enabled && strcmp(name, SR_ROOT) == 0) {
        return SR_API_INVALID_AUTH_MANAGEMENT;
    }
    if (!found) {
        return SR_API_USER_NOT_FOUND;
    }
    sr_users_remove(record->users, record->n_users--, at);
    *ret_changed = true;
    return SR_API_NONE;
}

static enum sr_api_error change_password(const Strongroom__AuthState *record,
                                         const Etcdserverpb__AuthUserChangePasswordRequest *request,
                                         bool *ret_changed)
{
    Strongroom__User *user = find_user(record, request->name);
    if (user == NULL) {
        return SR_API_USER_NOT_FOUND;
    }
    /* As in etcd, a user that was created without a password never gets one, and the call still
     * succeeds. */
    user->hash = user->no_password ? user->hash : request->hashedpassword;
    /* Commands in flight carry the revision of the old password, and are rejected from now on. */
    user->password_revision = record->revision + 1;
    *ret_changed = true;
    return SR_API_NONE;
}

static enum sr_api_error grant_role(struct sr_arena *arena, const Strongroom__AuthState *record,
                                    const Etcdserverpb__AuthUserGrantRoleRequest *request,
                                    bool *ret_changed)
{
    Strongroom__User *user = find_user(record, request->user);
    bool found = false;
    if (user == NULL) {
        return SR_API_USER_NOT_FOUND;
    }
    /* As in etcd, the role root can be granted without having been created. */
    if (strcmp(request->role, SR_ROOT) != 0 && find_role(record, request->role) == NULL) {
        return SR_API_ROLE_NOT_FOUND;
    }
    size_t at = sr_users_find_name(user->roles, user->n_roles, request->role, &found);
    if (!found) {
        user->roles = sr_users_insert(arena, user->roles, user->n_roles++, at, request->role);
        *ret_changed = true;
    }
    return SR_API_NONE;
}

static enum sr_api_error revoke_role(const Strongroom__AuthState *record,
                                     const Etcdserverpb__AuthUserRevokeRoleRequest *request,
                                     bool *ret_changed)
{
    Strongroom__User *user = find_user(record, request->name);
    bool found = false;
    if (record->enabled && strcmp(request->name, SR_ROOT) == 0 &&
        strcmp(request->role, SR_ROOT) == 0) {
        return SR_API_INVALID_AUTH_MANAGEMENT;
    }
    if (user == NULL) {
        return SR_API_USER_NOT_FOUND;
    }
    size_t at = sr_users_find_name(user->roles, user->n_roles, request->role, &found);
    if (!found) {
        return SR_API_ROLE_NOT_GRANTED;
    }
    sr_users_remove(user->roles, user->n_roles--, at);
    *ret_changed = true;
    return SR_API_NONE;
}

/* ---- Roles ---- */

static enum sr_api_error add_role(struct sr_arena *arena, Strongroom__AuthState *record, char *name,
                                  bool *ret_changed)
{
    bool found = false;
    size_t at = sr_users_find_role(record, name, &found);
    if (name[0] == 0) {
        return SR_API_ROLE_EMPTY;
    }
    if (found || is_too_long(name)) {
        return found ? SR_API_ROLE_EXISTS : SR_API_USER_NAME_TOO_LONG;
    }
    Strongroom__Role *role = sr_arena_alloc(arena, sizeof(*role));
    sr_check(role != NULL);
    strongroom__role__init(role);
    role->name = name;
    /* A restore or a promotion that merges grants uses this to distinguish the role from a deleted
     * one of the same name. */
    role->created_revision = record->revision + 1;
    record->roles = sr_users_insert(arena, record->roles, record->n_roles++, at, role);
    *ret_changed = true;
    return SR_API_NONE;
}

/* Also revokes the role from its users. They refer to it by name, and would otherwise get a later
 * role of that name. */
static enum sr_api_error delete_role(Strongroom__AuthState *record, const char *name,
                                     bool *ret_changed)
{
    bool found = false;
    size_t at = sr_users_find_role(record, name, &found);
    if (record->enabled && strcmp(name, SR_ROOT) == 0) {
        return SR_API_INVALID_AUTH_MANAGEMENT;
    }
    if (!found) {
        return SR_API_ROLE_NOT_FOUND;
    }
    sr_users_remove(record->roles, record->n_roles--, at);
    for (size_t i = 0; i < record->n_users; i++) {
        Strongroom__User *user = record->users[i];
        size_t role_at = sr_users_find_name(user->roles, user->n_roles, name, &found);
        if (found) {
            sr_users_remove(user->roles, user->n_roles--, role_at);
        }
    }
    *ret_changed = true;
    return SR_API_NONE;
}

/* Returns the position of the permission for exactly this interval, or where to insert it. */
static size_t find_permission(const Strongroom__Role *role, struct sr_bytes key,
                              struct sr_bytes range_end, bool *ret_found)
{
    *ret_found = false;
    for (size_t i = 0; i < role->n_permissions; i++) {
        const Authpb__Permission *permission = role->permissions[i];
        int order = sr_bytes_compare(sr_bytes_from(permission->key), key);
        order =
            order != 0 ? order : sr_bytes_compare(sr_bytes_from(permission->range_end), range_end);
        if (order >= 0) {
            *ret_found = order == 0;
            return i;
        }
    }
    return role->n_permissions;
}

/* Whether the range has any key. An empty end means a single key, and one zero byte means no
 * end. */
static bool is_interval(struct sr_bytes key, struct sr_bytes range_end)
{
    bool is_open = range_end.size == 1 && range_end.data[0] == 0;
    return key.size > 0 && (range_end.size == 0 || is_open || sr_bytes_compare(key, range_end) < 0);
}

static enum sr_api_error
grant_permission(struct sr_arena *arena, const Strongroom__AuthState *record,
                 const Etcdserverpb__AuthRoleGrantPermissionRequest *request, bool *ret_changed)
{
    Authpb__Permission *permission = request->perm;
    Strongroom__Role *role = find_role(record, request->name);
    bool found = false;
    if (permission == NULL) {
        return SR_API_PERMISSION_NOT_GIVEN;
    }
    /* Protobuf accepts any number for an enum. The cast makes one comparison reject negative ones
     * too. */
    if (!is_interval(sr_bytes_from(permission->key), sr_bytes_from(permission->range_end)) ||
        (unsigned)permission->permtype > AUTHPB__PERMISSION__TYPE__READWRITE) {
        return SR_API_INVALID_AUTH_MANAGEMENT;
    }
    if (role == NULL) {
        return SR_API_ROLE_NOT_FOUND;
    }
    size_t at = find_permission(role, sr_bytes_from(permission->key),
                                sr_bytes_from(permission->range_end), &found);
    if (found) {
        /* A role has one permission for each range, so a grant can also narrow its type. */
        role->permissions[at] = permission;
    } else {
        role->permissions =
            sr_users_insert(arena, role->permissions, role->n_permissions++, at, permission);
    }
    *ret_changed = true;
    return SR_API_NONE;
}

static enum sr_api_error
revoke_permission(const Strongroom__AuthState *record,
                  const Etcdserverpb__AuthRoleRevokePermissionRequest *request, bool *ret_changed)
{
    Strongroom__Role *role = find_role(record, request->role);
    bool found = false;
    if (role == NULL) {
        return SR_API_ROLE_NOT_FOUND;
    }
    size_t at = find_permission(role, sr_bytes_from(request->key),
                                sr_bytes_from(request->range_end), &found);
    if (!found) {
        return SR_API_PERMISSION_NOT_GRANTED;
    }
    sr_users_remove(role->permissions, role->n_permissions--, at);
    *ret_changed = true;
    return SR_API_NONE;
}

/* Reading and writing a range are etcd's permissions, so rules of those kinds need a pattern. */
static bool is_valid_rule(const Strongroom__V1__Rule *rule)
{
    bool is_grant = sr_rule_kind_grants(rule->kind);
    if (!sr_rule_has_pattern(rule)) {
        return is_interval(sr_bytes_from(rule->key), sr_bytes_from(rule->range_end)) &&
               (rule->kind == STRONGROOM__V1__RULE__KIND__ERASE ||
                sr_rule_kind_restricts(rule->kind));
    }
    return (is_grant || sr_rule_kind_restricts(rule->kind)) && rule->key.len == 0 &&
           rule->range_end.len == 0 && sr_pattern_is_meant(rule->pattern) &&
           sr_pattern_check(rule->pattern, is_grant) == NULL;
}

/* Grants or revokes a rule, which etcd's permissions cannot express: the right to erase subjects,
 * a permission on a pattern, or the duty to state an end user and a purpose. */
static enum sr_api_error change_rule(struct sr_arena *arena, const Strongroom__AuthState *record,
                                     const Strongroom__V1__RoleChangeRuleRequest *request,
                                     bool *ret_changed)
{
    Strongroom__V1__Rule *rule = request->rule;
    Strongroom__Role *role = find_role(record, request->role);
    if (rule == NULL || !is_valid_rule(rule)) {
        return SR_API_INVALID_AUTH_MANAGEMENT;
    }
    if (role == NULL) {
        return SR_API_ROLE_NOT_FOUND;
    }
    size_t at = sr_role_find_rule(role, rule);
    /* Only revoking a present rule or granting an absent one has an effect. As with permissions, a
     * repeated grant succeeds, and a repeated revocation is an error. */
    *ret_changed = (at < role->n_rules) == (request->revoke != 0);
    if (*ret_changed && request->revoke) {
        sr_users_remove(role->rules, role->n_rules--, at);
    } else if (*ret_changed) {
        role->rules = sr_users_insert(arena, role->rules, role->n_rules++, at, rule);
    }
    return *ret_changed || !request->revoke ? SR_API_NONE : SR_API_PERMISSION_NOT_GRANTED;
}

/* ---- Authentication ---- */

/* This serves the policy's auth.required, which must work in a cluster without users. A policy
 * contains no secrets, so a new root has no password, and needs a certificate with that name. It
 * does not pass through sr_users_execute, and so advances the counters itself. */
void sr_users_enable_with_root(struct sr_arena *arena, Strongroom__AuthState *record)
{
    static char root[] = SR_ROOT;
    Etcdserverpb__AuthUserAddRequest add = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Etcdserverpb__AuthUserGrantRoleRequest grant = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    bool changed = false;
    add.name = grant.user = grant.role = root;
    (void)add_user(arena, record, &add, &changed); /* it may exist */
    /* This cannot fail, because the user now exists, and the role root need not. */
    sr_check(grant_role(arena, record, &grant, &changed) == SR_API_NONE);
    record->revision += changed; /* etcd does not count the enabling itself */
    record->epoch++;
    record->enabled = true;
}

static enum sr_api_error disable(Strongroom__AuthState *record, const struct sr_login_rules *rules,
                                 bool *ret_changed)
{
    /* Otherwise this call would bypass the policy's auth.required. */
    if (rules != NULL && rules->required) {
        return SR_API_AUTH_REQUIRED;
    }
    *ret_changed = record->enabled;
    record->enabled = false;
    return SR_API_NONE;
}

/* ---- Dispatch ---- */

static enum sr_api_error dispatch(struct sr_arena *arena, Strongroom__AuthState *record,
                                  const struct sr_login_rules *rules,
                                  const Strongroom__AuthChange *command, bool *ret_changed)
{
    switch (command->change_case) {
    case STRONGROOM__AUTH_CHANGE__CHANGE_ENABLE:
        return enable(record, ret_changed);
    case STRONGROOM__AUTH_CHANGE__CHANGE_DISABLE:
        return disable(record, rules, ret_changed);
    case STRONGROOM__AUTH_CHANGE__CHANGE_USER_ADD:
        return add_user(arena, record, command->user_add, ret_changed);
    case STRONGROOM__AUTH_CHANGE__CHANGE_USER_DELETE:
        return delete_user(record, command->user_delete->name, ret_changed);
    case STRONGROOM__AUTH_CHANGE__CHANGE_USER_PASSWORD:
        return change_password(record, command->user_password, ret_changed);
    case STRONGROOM__AUTH_CHANGE__CHANGE_USER_GRANT:
        return grant_role(arena, record, command->user_grant, ret_changed);
    case STRONGROOM__AUTH_CHANGE__CHANGE_USER_REVOKE:
        return revoke_role(record, command->user_revoke, ret_changed);
    case STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_ADD:
        return add_role(arena, record, command->role_add->name, ret_changed);
    case STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_DELETE:
        return delete_role(record, command->role_delete->role, ret_changed);
    case STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_GRANT:
        return grant_permission(arena, record, command->role_grant, ret_changed);
    case STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_REVOKE:
        return revoke_permission(record, command->role_revoke, ret_changed);
    case STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_RULE:
        return change_rule(arena, record, command->role_rule, ret_changed);
    default:
        return SR_API_NONE; /* affects only the sessions */
    }
}

enum sr_api_error sr_users_execute(struct sr_arena *arena, Strongroom__AuthState *record,
                                   const struct sr_login_rules *rules,
                                   const Strongroom__AuthChange *command, bool *ret_changed)
{
    *ret_changed = false;
    enum sr_api_error error = dispatch(arena, record, rules, command, ret_changed);
    if (*ret_changed) {
        record->epoch++;
        record->revision++;
    }
    return error;
}
