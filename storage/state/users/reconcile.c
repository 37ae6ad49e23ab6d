/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares the users and roles that a policy file declares with those that exist, and lists the
 * calls that an operator would make. As calls, declarations are confirmed and audited like any
 * other change, and the cluster needs no second list of users (decision 0217).
 *
 * 1. Each declared role gets exactly its permissions and rules.
 * 2. Each declared user gets exactly its roles, and loses its password unless it may have one.
 * 3. With `prune`, all other users and roles are deleted.
 *
 * The user root keeps the role root, and neither is pruned, because authentication needs them.
 *
 * Listing executes nothing, so every comparison sees the state before the first call. The list must
 * be valid in its order: a role is added before it is granted, and no user or role is added twice.
 * What matches already gets no call, so applying a file again changes nothing.
 */
#include "storage/state/users/reconcile.h"

#include <string.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "proto/access_change.h"
#include "proto/command.h"
#include "proto/key_pattern.h"
#include "proto/message.h"
#include "storage/policy/declarations.h"
#include "storage/state/auth/users.h"
#include "storage/state/auth/users_lists.h"
#include "storage/state/users/users_command.h"

/* The size at which the results are compacted. It is several times what the largest users take when
 * unpacked, so compactions are rare. */
#define RESULTS_BYTES_MAX ((size_t)64 * 1024 * 1024)

#define RULE(KIND)        STRONGROOM__V1__RULE__KIND__##KIND

/* Returns a new message of @Type in the arena of @changes. */
#define NEW(changes, Type, name) ((Type *)new_message(changes, &name##__descriptor))

static void *new_message(struct sr_access_changes *changes,
                         const ProtobufCMessageDescriptor *descriptor)
{
    void *message = sr_arena_alloc(&changes->arena, descriptor->sizeof_message);
    sr_check(message != NULL); /* the users and a policy are far smaller than the arena's limit */
    protobuf_c_message_init(descriptor, message);
    return message;
}

static void add(struct sr_access_changes *changes, Strongroom__AuthChange change)
{
    sr_buf_append(&changes->memory, &change, sizeof(change));
    /* Appending may have moved the buffer. */
    changes->list = (void *)changes->memory.data;
    changes->count++;
}

/* ---- Ranges ---- */

struct range {
    ProtobufCBinaryData key;
    ProtobufCBinaryData end;
};

static struct range range_of(struct sr_access_changes *changes, const char *prefix)
{
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    sr_append_prefix_end(sr_bytes_of(prefix), &end);
    uint8_t *copy = sr_arena_alloc(&changes->arena, end.size);
    sr_check(copy != NULL);
    memcpy(copy, end.data, end.size);
    /* A permission cannot have an empty key, so the empty prefix begins at the lowest key, which is
     * one zero byte. The terminator of the string supplies that byte. */
    return (struct range){{prefix[0] != 0 ? strlen(prefix) : 1, sr_unconst(prefix)},
                          {end.size, copy}};
}

static bool is_range(struct range range, ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    return sr_bytes_equal(sr_bytes_from(range.key), sr_bytes_from(key)) &&
           sr_bytes_equal(sr_bytes_from(range.end), sr_bytes_from(end));
}

/* An entry of a role's lists is either a pattern, or a prefix. */
static bool is_pattern(const struct sr_access_changes *changes, const char *entry)
{
    return changes->has_patterns && sr_pattern_is_meant(entry);
}

/* Whether one of the @count @prefixes has exactly the range from @key to @end. */
static bool lists_range(const struct sr_access_changes *changes, char *const *prefixes,
                        size_t count, ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    /* This reverses what range_of does to the empty prefix. */
    bool is_first_key = key.len == 1 && key.data[0] == 0;
    struct sr_bytes wanted = is_first_key ? sr_bytes_of("") : sr_bytes_from(key);
    for (size_t i = 0; i < count; i++) {
        if (sr_bytes_equal(sr_bytes_of(prefixes[i]), wanted) && !is_pattern(changes, prefixes[i])) {
            SR_AUTO(sr_buf_close) struct sr_buf prefix_end = {0};
            sr_append_prefix_end(wanted, &prefix_end);
            return sr_bytes_equal(sr_buf_bytes(&prefix_end), sr_bytes_from(end));
        }
    }
    return false;
}

/* ---- Roles ---- */

/* A role has one permission for each range, so one that is listed for reading and for writing gets
 * both. Returns false if @declared does not list the range. */
static bool declared_type(const struct sr_access_changes *changes,
                          const struct sr_declared_role *declared, ProtobufCBinaryData key,
                          ProtobufCBinaryData end, Authpb__Permission__Type *ret)
{
    bool both = lists_range(changes, declared->readwrite, declared->readwrite_count, key, end);
    bool reads = both || lists_range(changes, declared->read, declared->read_count, key, end);
    bool writes = both || lists_range(changes, declared->write, declared->write_count, key, end);
    *ret = reads && writes ? AUTHPB__PERMISSION__TYPE__READWRITE
           : reads         ? AUTHPB__PERMISSION__TYPE__READ
                           : AUTHPB__PERMISSION__TYPE__WRITE;
    return reads || writes;
}

/* @prefixes is one of the lists of @declared, so each has a declared type. A prefix in two lists
 * can get two grants. That is harmless, because both have the combined type, and a repeated grant
 * succeeds. */
static void grant_permissions(struct sr_access_changes *changes, const Strongroom__Role *role,
                              const struct sr_declared_role *declared, char *const *prefixes,
                              size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (is_pattern(changes, prefixes[i])) {
            continue; /* it becomes a rule */
        }
        struct range range = range_of(changes, prefixes[i]);
        Authpb__Permission *wanted = NEW(changes, Authpb__Permission, authpb__permission);
        wanted->key = range.key;
        wanted->range_end = range.end;
        sr_check(declared_type(changes, declared, range.key, range.end, &wanted->permtype));
        bool exists = false;
        for (size_t k = 0; !exists && k < role->n_permissions; k++) {
            const Authpb__Permission *old = role->permissions[k];
            exists = is_range(range, old->key, old->range_end) && old->permtype == wanted->permtype;
        }
        if (!exists) {
            Etcdserverpb__AuthRoleGrantPermissionRequest *request =
                NEW(changes, Etcdserverpb__AuthRoleGrantPermissionRequest,
                    etcdserverpb__auth_role_grant_permission_request);
            request->name = declared->name;
            request->perm = wanted;
            add(changes, SR_AUTH_CHANGE(ROLE_GRANT, role_grant, request));
        }
    }
}

/* Revokes the ranges that are not declared at all. If only the type differs, the grant has replaced
 * the permission, and a revocation would remove the new one. */
static void revoke_permissions(struct sr_access_changes *changes, const Strongroom__Role *role,
                               const struct sr_declared_role *declared)
{
    for (size_t i = 0; i < role->n_permissions; i++) {
        const Authpb__Permission *old = role->permissions[i];
        Authpb__Permission__Type type;
        if (!declared_type(changes, declared, old->key, old->range_end, &type)) {
            Etcdserverpb__AuthRoleRevokePermissionRequest *request =
                NEW(changes, Etcdserverpb__AuthRoleRevokePermissionRequest,
                    etcdserverpb__auth_role_revoke_permission_request);
            request->role = declared->name;
            request->key = old->key;
            request->range_end = old->range_end;
            add(changes, SR_AUTH_CHANGE(ROLE_REVOKE, role_revoke, request));
        }
    }
}

static void change_rule(struct sr_access_changes *changes, char *role, Strongroom__V1__Rule *rule,
                        bool revokes)
{
    Strongroom__V1__RoleChangeRuleRequest *request = NEW(
        changes, Strongroom__V1__RoleChangeRuleRequest, strongroom__v1__role_change_rule_request);
    request->role = role;
    request->rule = rule;
    request->revoke = revokes;
    add(changes, SR_AUTH_CHANGE(ROLE_RULE, role_rule, request));
}

/* Returns the rule of @kind that the declared @entry stands for. */
static Strongroom__V1__Rule *declared_rule(struct sr_access_changes *changes,
                                           Strongroom__V1__Rule__Kind kind, char *entry)
{
    Strongroom__V1__Rule *rule = NEW(changes, Strongroom__V1__Rule, strongroom__v1__rule);
    rule->kind = kind;
    if (is_pattern(changes, entry)) {
        rule->pattern = entry;
    } else {
        struct range range = range_of(changes, entry);
        rule->key = range.key;
        rule->range_end = range.end;
    }
    return rule;
}

/* Gives @role exactly the rules of @kind on the @count @entries. A rule is what etcd's permissions
 * cannot express. So for reading and writing, only the entries that are patterns count here. */
static void reconcile_rules(struct sr_access_changes *changes, const Strongroom__Role *role,
                            Strongroom__V1__Rule__Kind kind, char *const *entries, size_t count)
{
    bool has_ranges = kind == RULE(ERASE) || sr_rule_kind_restricts(kind);
    for (size_t i = 0; i < count; i++) {
        if (!has_ranges && !is_pattern(changes, entries[i])) {
            continue;
        }
        Strongroom__V1__Rule *rule = declared_rule(changes, kind, entries[i]);
        if (sr_role_find_rule(role, rule) == role->n_rules) {
            change_rule(changes, role->name, rule, false);
        }
    }
    for (size_t i = 0; i < role->n_rules; i++) {
        Strongroom__V1__Rule *old = role->rules[i];
        bool is_declared =
            sr_rule_has_pattern(old)
                ? changes->has_patterns && sr_policy_lists(entries, count, old->pattern)
                : lists_range(changes, entries, count, old->key, old->range_end);
        if (old->kind == kind && !is_declared) {
            change_rule(changes, role->name, old, true);
        }
    }
}

static void add_role(struct sr_access_changes *changes, char *name)
{
    Etcdserverpb__AuthRoleAddRequest *request =
        NEW(changes, Etcdserverpb__AuthRoleAddRequest, etcdserverpb__auth_role_add_request);
    request->name = name;
    add(changes, SR_AUTH_CHANGE(ROLE_ADD, role_add, request));
}

static void reconcile_role(struct sr_access_changes *changes, const Strongroom__AuthState *users,
                           const struct sr_declared_role *declared)
{
    Strongroom__Role empty = STRONGROOM__ROLE__INIT;
    bool found = false;
    size_t at = sr_users_find_role(users, declared->name, &found);
    const Strongroom__Role *role = found ? users->roles[at] : &empty;
    /* A new role is compared with an empty one, from which reconcile_rules takes the name for its
     * calls. */
    empty.name = declared->name;
    if (!found) {
        add_role(changes, declared->name);
    }
    grant_permissions(changes, role, declared, declared->read, declared->read_count);
    grant_permissions(changes, role, declared, declared->write, declared->write_count);
    grant_permissions(changes, role, declared, declared->readwrite, declared->readwrite_count);
    /* These precede the revocations, so that a pattern is seen to replace the same literal text. */
    reconcile_rules(changes, role, RULE(READ), declared->read, declared->read_count);
    reconcile_rules(changes, role, RULE(WRITE), declared->write, declared->write_count);
    reconcile_rules(changes, role, RULE(READWRITE), declared->readwrite, declared->readwrite_count);
    revoke_permissions(changes, role, declared);
    reconcile_rules(changes, role, RULE(ERASE), declared->erase, declared->erase_count);
    reconcile_rules(changes, role, RULE(REQUIRE_ATTRIBUTION), declared->require_attribution,
                    declared->require_attribution_count);
    reconcile_rules(changes, role, RULE(REQUIRE_VERIFIED_END_USER),
                    declared->require_verified_end_user, declared->require_verified_end_user_count);
    reconcile_rules(changes, role, RULE(REQUIRE_PERMITTED_END_USER),
                    declared->require_permitted_end_user,
                    declared->require_permitted_end_user_count);
}

/* Whether one of the first @count declared users has @role. */
static bool is_granted(const struct sr_declared_access *declared, size_t count, const char *role)
{
    for (size_t i = 0; i < count; i++) {
        if (sr_policy_lists(declared->users[i].roles, declared->users[i].roles_count, role)) {
            return true;
        }
    }
    return false;
}

/* A built-in role needs no declaration, but all except root must exist before they are granted. The
 * validation of the policy has ensured that each granted role without a declaration is built in, so
 * a misspelled name creates no role. */
static void add_built_in_roles(struct sr_access_changes *changes,
                               const Strongroom__AuthState *users,
                               const struct sr_declared_access *declared)
{
    for (size_t i = 0; i < declared->users_count; i++) {
        char *const *roles = declared->users[i].roles;
        for (size_t k = 0; k < declared->users[i].roles_count; k++) {
            bool exists = false;
            (void)sr_users_find_role(users, roles[k], &exists);
            /* Only the first mention adds the role. A second call would fail, and reject the
             * policy. */
            if (!exists && sr_declared_role(declared, roles[k]) == NULL &&
                strcmp(roles[k], SR_ROOT) != 0 && !is_granted(declared, i, roles[k]) &&
                !sr_policy_lists(roles, k, roles[k])) {
                add_role(changes, roles[k]);
            }
        }
    }
}

/* ---- Users ---- */

/* A policy file has no secrets. It only states whether the user may have a password, which is set
 * separately. */
static void add_user(struct sr_access_changes *changes, const struct sr_declared_user *declared)
{
    Etcdserverpb__AuthUserAddRequest *request =
        NEW(changes, Etcdserverpb__AuthUserAddRequest, etcdserverpb__auth_user_add_request);
    request->name = declared->name;
    request->options = NEW(changes, Authpb__UserAddOptions, authpb__user_add_options);
    request->options->no_password = !declared->password;
    add(changes, SR_AUTH_CHANGE(USER_ADD, user_add, request));
}

static void delete_user(struct sr_access_changes *changes, char *name)
{
    Etcdserverpb__AuthUserDeleteRequest *request =
        NEW(changes, Etcdserverpb__AuthUserDeleteRequest, etcdserverpb__auth_user_delete_request);
    request->name = name;
    add(changes, SR_AUTH_CHANGE(USER_DELETE, user_delete, request));
}

static void reconcile_grants(struct sr_access_changes *changes, const Strongroom__User *user,
                             const struct sr_declared_user *declared)
{
    for (size_t i = 0; i < declared->roles_count; i++) {
        if (!sr_policy_lists(user->roles, user->n_roles, declared->roles[i])) {
            Etcdserverpb__AuthUserGrantRoleRequest *request =
                NEW(changes, Etcdserverpb__AuthUserGrantRoleRequest,
                    etcdserverpb__auth_user_grant_role_request);
            request->user = declared->name;
            request->role = declared->roles[i];
            add(changes, SR_AUTH_CHANGE(USER_GRANT, user_grant, request));
        }
    }
    for (size_t i = 0; i < user->n_roles; i++) {
        bool is_root = strcmp(user->name, SR_ROOT) == 0 && strcmp(user->roles[i], SR_ROOT) == 0;
        if (!is_root && !sr_policy_lists(declared->roles, declared->roles_count, user->roles[i])) {
            Etcdserverpb__AuthUserRevokeRoleRequest *request =
                NEW(changes, Etcdserverpb__AuthUserRevokeRoleRequest,
                    etcdserverpb__auth_user_revoke_role_request);
            request->name = declared->name;
            request->role = user->roles[i];
            add(changes, SR_AUTH_CHANGE(USER_REVOKE, user_revoke, request));
        }
    }
}

static void reconcile_user(struct sr_access_changes *changes, const Strongroom__AuthState *users,
                           const struct sr_declared_user *declared)
{
    static const Strongroom__User empty = STRONGROOM__USER__INIT;
    bool found = false;
    size_t at = sr_users_find(users, declared->name, &found);
    const Strongroom__User *user = found ? users->users[at] : &empty;
    /* As in etcd, a user that was created without a password can never have one. So it is created
     * again, and then needs all of its roles again. */
    if (user->no_password && declared->password) {
        delete_user(changes, declared->name);
        user = &empty;
    }
    if (user == &empty) {
        add_user(changes, declared);
    } else if (user->hash[0] != 0 && !declared->password) {
        Etcdserverpb__AuthUserChangePasswordRequest *request =
            NEW(changes, Etcdserverpb__AuthUserChangePasswordRequest,
                etcdserverpb__auth_user_change_password_request);
        request->name = declared->name; /* an empty hash clears the password */
        add(changes, SR_AUTH_CHANGE(USER_PASSWORD, user_password, request));
    }
    reconcile_grants(changes, user, declared);
}

static void prune(struct sr_access_changes *changes, const Strongroom__AuthState *users,
                  const struct sr_declared_access *declared)
{
    for (size_t i = 0; i < users->n_users; i++) {
        char *name = users->users[i]->name;
        if (sr_declared_user(declared, name) == NULL && strcmp(name, SR_ROOT) != 0) {
            delete_user(changes, name);
        }
    }
    for (size_t i = 0; i < users->n_roles; i++) {
        char *name = users->roles[i]->name;
        /* A built-in role can be granted without a declaration. Deleting it would revoke it. */
        if (sr_declared_role(declared, name) == NULL && strcmp(name, SR_ROOT) != 0 &&
            !is_granted(declared, declared->users_count, name)) {
            Etcdserverpb__AuthRoleDeleteRequest *request =
                NEW(changes, Etcdserverpb__AuthRoleDeleteRequest,
                    etcdserverpb__auth_role_delete_request);
            request->role = name;
            add(changes, SR_AUTH_CHANGE(ROLE_DELETE, role_delete, request));
        }
    }
}

void sr_access_changes_open(struct sr_access_changes *ret, const Strongroom__AuthState *users,
                            const struct sr_policy *policy)
{
    const struct sr_declared_access *declared = policy->access;
    *ret = (struct sr_access_changes){.has_patterns = policy->notation != NULL};
    sr_arena_init(&ret->arena, SR_APPLY_UNPACK_BYTES_MAX);
    /* The results have their own arena, because compact_results resets it while the requests are
     * still needed. */
    sr_arena_init(&ret->results, SR_APPLY_UNPACK_BYTES_MAX);
    /* A policy file that declares no access leaves the users as they are. */
    if (declared == NULL) {
        return;
    }
    for (size_t i = 0; i < declared->roles_count; i++) {
        reconcile_role(ret, users, &declared->roles[i]);
    }
    add_built_in_roles(ret, users, declared);
    for (size_t i = 0; i < declared->users_count; i++) {
        reconcile_user(ret, users, &declared->users[i]);
    }
    if (declared->prune) {
        prune(ret, users, declared);
    }
}

/* Frees all of @results except the current @users. An arena cannot free single allocations, so the
 * users are packed and unpacked again. The packed copy is wiped because it contains password
 * hashes. The changes stay valid, because they borrow from the original users, which are in the
 * caller's arena. */
static void compact_results(struct sr_arena *results, Strongroom__AuthState *users)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    sr_message_append(&packed, &users->base);
    sr_arena_reset(results);
    const Strongroom__AuthState *copy =
        (void *)sr_message_unpack(users->base.descriptor, results, packed.data, packed.size, NULL);
    sr_check(copy != NULL); /* the users and a policy are far smaller than the arena's limit */
    *users = *copy;
}

enum sr_api_error sr_access_changes_execute(struct sr_access_changes *changes, size_t at,
                                            Strongroom__AuthState *users,
                                            const struct sr_login_rules *rules)
{
    /* Each insertion leaves the old copy of its list in the arena. Hundreds of insertions into a
     * long list would fill that, and abort every member. */
    if (changes->results.used_bytes > RESULTS_BYTES_MAX) {
        compact_results(&changes->results, users);
    }
    bool is_changed = false;
    return sr_users_execute(&changes->results, users, rules, &changes->list[at], &is_changed);
}

void sr_access_changes_close(struct sr_access_changes *changes)
{
    sr_buf_close(&changes->memory);
    sr_arena_close(&changes->arena);
    sr_arena_close(&changes->results);
}
