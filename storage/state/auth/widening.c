/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a change of users or roles widens access to certain keys. Such a change becomes a
 * pending action, which waits for a second administrator. A thief with one
 * administrator's certificate could otherwise grant themselves every record (decision 0216). Other
 * changes take effect at once, so that one administrator can lock a thief out.
 *
 * Access is a chain: a credential, its user, a role, a permission. A change widens access if it
 * adds a link to a chain that leads to the keys in scope:
 *
 * - a permission or the rule `erase` on those keys, even for a role that has no users yet;
 * - a *guarded* role for a user. That is one with such a permission, or a built-in one;
 * - a password for a *guarded* user, which is one with a guarded role.
 *
 * Disabling authentication widens access too. So does any loss of a restriction, such as
 * require-attribution, by a role, a user, or an issuer's rule, whatever else these hold (decision
 * 0412). Between the review of an action and its confirmation, one administrator can thus only
 * narrow what its grantees may do.
 *
 * A user or role that a pending action names is guarded already. Otherwise a thief could add a link
 * after the review of that action, and its confirmation would complete the chain.
 *
 * A name that has been guarded stays so. Otherwise a thief could cut one link, which takes effect
 * at once, add their own to the rest, and wait until the other administrators repair the outage.
 *
 * The keys in scope are the protected ones (subjects and audited prefixes) if the caller has the
 * role root. For any other administrator they are all keys, since it could otherwise give away
 * access that it does not have itself.
 */
#include "storage/state/auth/widening.h"

#include <string.h>

#include "base/check.h"
#include "base/siphash.h"
#include "proto/access_change.h"
#include "proto/limits.h"
#include "proto/pending_action.h"
#include "storage/state/auth/users.h"
#include "storage/state/auth/users_lists.h"
#include "storage/state/auth/widening_level_1.h"

static const Strongroom__User *find_user(const struct sr_widening_scope *scope, const char *name)
{
    bool found = false;
    size_t at = sr_users_find(scope->users, name, &found);
    return found ? scope->users->users[at] : NULL;
}

static const Strongroom__Role *find_role(const struct sr_widening_scope *scope, const char *name)
{
    bool found = false;
    size_t at = sr_users_find_role(scope->users, name, &found);
    return found ? scope->users->roles[at] : NULL;
}

/* A query always counts its first key, so a single key needs no memory for its end, and NULL
 * suffices. */
static bool overlaps(const struct sr_key_ranges *ranges, ProtobufCBinaryData key,
                     ProtobufCBinaryData range_end)
{
    struct sr_key_range range = sr_key_range_of(sr_bytes_from(key), sr_bytes_from(range_end), NULL);
    return sr_key_ranges_overlap(ranges, &range);
}

/* ---- Guarded users and roles ---- */

/* Whether the pending @policy declares @name in @list, such as "access.users[". A policy file can
 * create users and roles and give them access, so it guards their names as a pending grant does. */
static bool declares(const Strongroom__V1__PolicyApplyRequest *policy, const char *list,
                     const char *name)
{
    for (size_t i = 0; i < policy->n_settings; i++) {
        const Strongroom__V1__PolicySetting *setting = policy->settings[i];
        /* @list contains a dot, so strrchr finds one in any path that begins with it. */
        if (strncmp(setting->path, list, strlen(list)) == 0 &&
            strcmp(strrchr(setting->path, '.'), ".name") == 0 &&
            strcmp(setting->value, name) == 0) {
            return true;
        }
    }
    return false;
}

/* @name_of returns the user or the role of a change, and @list has the declarations of that kind.
 */
static bool is_pending(const struct sr_widening_scope *scope, const char *name,
                       const char *(*name_of)(const Strongroom__AuthChange *), const char *list)
{
    for (size_t i = 0; i < scope->policy->n_pending; i++) {
        const Strongroom__V1__PendingAction *action = scope->policy->pending[i];
        const char *named =
            action->kind_case == SR_ACTION_KIND(ACCESS) ? name_of(action->access) : NULL;
        if ((named != NULL && strcmp(named, name) == 0) ||
            (action->kind_case == SR_ACTION_KIND(POLICY) && declares(action->policy, list, name))) {
            return true;
        }
    }
    return false;
}

enum name_kind { USER_NAME = 'u', ROLE_NAME = 'r' };

/* A collision only makes a change wait, so the hash needs no secret. The kind is its key, so that a
 * user and a role of the same name differ. */
static uint64_t hash_of(enum name_kind kind, const char *name)
{
    const uint8_t key[SR_SIPHASH_KEY_BYTES] = {(uint8_t)kind};
    return sr_siphash(key, sr_bytes_of(name));
}

/* Returns the position of the first of the guarded names that is not below @hash. */
static size_t position_of(const Strongroom__AuthState *users, uint64_t hash)
{
    size_t from = 0;
    size_t until = users->n_guarded_names;
    while (from < until) {
        size_t middle = from + (until - from) / 2;
        if (users->guarded_names[middle] < hash) {
            from = middle + 1;
        } else {
            until = middle;
        }
    }
    return from;
}

static bool was_guarded(const Strongroom__AuthState *users, enum name_kind kind, const char *name)
{
    uint64_t hash = hash_of(kind, name);
    size_t at = position_of(users, hash);
    /* A full list guards every name. If it dropped names, a thief could fill it to free one. */
    return users->n_guarded_names >= SR_GUARDED_NAMES_MAX ||
           (at < users->n_guarded_names && users->guarded_names[at] == hash);
}

/* Whether @role, which may be NULL, permits anything on @keys. */
static bool reaches(const Strongroom__Role *role, const struct sr_key_ranges *keys)
{
    for (size_t i = 0; role != NULL && i < role->n_permissions; i++) {
        if (overlaps(keys, role->permissions[i]->key, role->permissions[i]->range_end)) {
            return true;
        }
    }
    for (size_t i = 0; role != NULL && i < role->n_rules; i++) {
        const Strongroom__V1__Rule *rule = role->rules[i];
        if (sr_rule_kind_grants(rule->kind) && sr_key_ranges_overlap_rule(keys, rule)) {
            return true;
        }
    }
    return false;
}

/* A built-in role, such as root or export, confers its rights by its name, so its permissions do
 * not show what it reaches. */
static bool is_guarded_role(const struct sr_widening_scope *scope, const char *name)
{
    bool is_built_in =
        scope->is_level_1 ? sr_role_is_built_in_at_level_1(name) : sr_role_is_built_in(name);
    return is_built_in || reaches(find_role(scope, name), scope->keys) ||
           was_guarded(scope->users, ROLE_NAME, name) ||
           is_pending(scope, name, sr_access_change_role, "access.roles[");
}

static bool is_guarded_user(const struct sr_widening_scope *scope, const char *name)
{
    const Strongroom__User *user = find_user(scope, name);
    for (size_t i = 0; user != NULL && i < user->n_roles; i++) {
        if (is_guarded_role(scope, user->roles[i])) {
            return true;
        }
    }
    return was_guarded(scope->users, USER_NAME, name) ||
           is_pending(scope, name, sr_access_change_user, "access.users[");
}

/* The list must have space for SR_GUARDED_NAMES_MAX. It cannot overflow, because was_guarded is
 * true for every name once it is full. Names are never removed, so it stores hashes, whose size is
 * small and fixed. */
static void remember(Strongroom__AuthState *users, enum name_kind kind, const char *name)
{
    if (was_guarded(users, kind, name)) {
        return;
    }
    uint64_t hash = hash_of(kind, name);
    size_t at = position_of(users, hash);
    uint64_t *list = users->guarded_names;
    memmove(list + at + 1, list + at, (users->n_guarded_names++ - at) * sizeof(*list));
    list[at] = hash;
}

void sr_remember_guarded_names(struct sr_arena *arena, Strongroom__AuthState *users,
                               const struct sr_key_ranges *keys)
{
    if (keys->count == 0 || users->n_guarded_names >= SR_GUARDED_NAMES_MAX) {
        return;
    }
    /* The unpacked list has no spare capacity for the insertions. */
    uint64_t *list = sr_arena_alloc(arena, SR_GUARDED_NAMES_MAX * sizeof(*list));
    sr_check(list != NULL);
    for (size_t i = 0; i < users->n_guarded_names; i++) {
        list[i] = users->guarded_names[i];
    }
    users->guarded_names = list;
    /* Roles come first, because the loop over the users looks them up in the list. */
    for (size_t i = 0; i < users->n_roles; i++) {
        if (reaches(users->roles[i], keys)) {
            remember(users, ROLE_NAME, users->roles[i]->name);
        }
    }
    for (size_t i = 0; i < users->n_users; i++) {
        const Strongroom__User *user = users->users[i];
        for (size_t k = 0; k < user->n_roles; k++) {
            /* The role import-history reaches no key without another role, which counts here. */
            if (sr_role_is_built_in_at_level_1(user->roles[k]) ||
                was_guarded(users, ROLE_NAME, user->roles[k])) {
                remember(users, USER_NAME, user->name);
            }
        }
    }
}

/* ---- Restrictions ---- */

/* Whether the role @name has a restriction on a key in scope. */
static bool restricts(const struct sr_widening_scope *scope, const char *name)
{
    const Strongroom__Role *role = find_role(scope, name);
    for (size_t i = 0; role != NULL && i < role->n_rules; i++) {
        if (sr_rule_kind_restricts(role->rules[i]->kind) &&
            sr_key_ranges_overlap_rule(scope->keys, role->rules[i])) {
            return true;
        }
    }
    return false;
}

/* Whether taking @role from @user_name lifts a restriction. One of the two is NULL for the deletion
 * of the other. What else the user holds does not matter: it can have rights without any role, as
 * an administrator has, or get them from an action that was reviewed with that restriction. */
static bool lifts_restriction(const struct sr_widening_scope *scope, const char *user_name,
                              const char *role)
{
    if (scope->is_level_1) {
        return role != NULL && sr_level_1_lifts_attribution(scope->users, scope->keys,
                                                            find_role(scope, role), user_name);
    }
    if (role != NULL) {
        return restricts(scope, role);
    }
    const Strongroom__User *user = find_user(scope, user_name);
    for (size_t i = 0; user != NULL && i < user->n_roles; i++) {
        if (restricts(scope, user->roles[i])) {
            return true;
        }
    }
    return false;
}

/* Whether @issuer gives @role to all tokens that match @old. */
static bool gives_role(const struct sr_issuer *issuer, const struct sr_issuer_rule *old,
                       const char *role)
{
    for (unsigned i = 0; i < issuer->rules_count; i++) {
        const struct sr_issuer_rule *rule = &issuer->rules[i];
        if (strcmp(rule->test.claim, old->test.claim) == 0 &&
            strcmp(rule->test.value, old->test.value) == 0 &&
            (!rule->end_users_only || old->end_users_only) &&
            sr_policy_lists(rule->roles, rule->roles_count, role)) {
            return true;
        }
    }
    return false;
}

bool sr_issuer_change_widens(const struct sr_widening_scope *scope, const struct sr_issuer *from,
                             const struct sr_issuer *to)
{
    for (unsigned i = 0; i < from->rules_count; i++) {
        const struct sr_issuer_rule *rule = &from->rules[i];
        for (unsigned k = 0; k < rule->roles_count; k++) {
            if (!gives_role(to, rule, rule->roles[k]) && restricts(scope, rule->roles[k])) {
                return true;
            }
        }
    }
    return false;
}

/* ---- Changes ---- */

/* A permission replaces the one for the same range, so it can also narrow that. */
static bool permission_widens(const struct sr_widening_scope *scope,
                              const Etcdserverpb__AuthRoleGrantPermissionRequest *request)
{
    const Authpb__Permission *wanted = request->perm;
    const Strongroom__Role *role = find_role(scope, request->name);
    /* Executing this request rejects it, so it need not wait. */
    if (wanted == NULL || role == NULL) {
        return false;
    }
    for (size_t i = 0; i < role->n_permissions; i++) {
        const Authpb__Permission *old = role->permissions[i];
        if (sr_bytes_equal(sr_bytes_from(old->key), sr_bytes_from(wanted->key)) &&
            sr_bytes_equal(sr_bytes_from(old->range_end), sr_bytes_from(wanted->range_end)) &&
            (old->permtype == wanted->permtype ||
             old->permtype == AUTHPB__PERMISSION__TYPE__READWRITE)) {
            return false;
        }
    }
    return overlaps(scope->keys, wanted->key, wanted->range_end);
}

/* Access widens when a grant is added, or a restriction is removed. */
static bool rule_widens(const struct sr_widening_scope *scope,
                        const Strongroom__V1__RoleChangeRuleRequest *request)
{
    const Strongroom__V1__Rule *rule = request->rule;
    return rule != NULL &&
           (request->revoke ? sr_rule_kind_restricts : sr_rule_kind_grants)(rule->kind) &&
           sr_key_ranges_overlap_rule(scope->keys, rule);
}

/* Whether @change grants a pattern whose text the role has as a literal prefix, as it does after
 * release 0.9.0. A tool that applies the same file after an upgrade would otherwise widen that
 * grant unnoticed, so this waits even if no key is protected. */
static bool turns_prefix_into_pattern(const struct sr_widening_scope *scope,
                                      const Strongroom__AuthChange *change)
{
    if (change->change_case != SR_AUTH_CHANGE_KIND(ROLE_RULE)) {
        return false;
    }
    const Strongroom__V1__Rule *rule = change->role_rule->rule;
    const Strongroom__Role *role = find_role(scope, change->role_rule->role);
    if (rule == NULL || role == NULL || change->role_rule->revoke || !sr_rule_has_pattern(rule) ||
        !sr_rule_kind_grants(rule->kind)) {
        return false;
    }
    const struct sr_bytes text = sr_bytes_of(rule->pattern);
    bool has_text = false;
    for (size_t i = 0; i < role->n_permissions; i++) {
        has_text |= sr_bytes_equal(sr_bytes_from(role->permissions[i]->key), text);
    }
    for (size_t i = 0; i < role->n_rules; i++) {
        has_text |= sr_bytes_equal(sr_bytes_from(role->rules[i]->key), text);
    }
    return has_text;
}

bool sr_access_change_widens(const struct sr_widening_scope *scope,
                             const Strongroom__AuthChange *change)
{
    /* Without authentication, every client has access already. */
    if (!scope->users->enabled) {
        return false;
    }
    if (turns_prefix_into_pattern(scope, change)) {
        return true;
    }
    if (scope->keys->count == 0) {
        return false;
    }
    const char *user = sr_access_change_user(change);
    const char *role = sr_access_change_role(change);
    switch (change->change_case) {
    case SR_AUTH_CHANGE_KIND(DISABLE):
        return true;
    case SR_AUTH_CHANGE_KIND(USER_ADD):
        /* A new user can be guarded by its name. An empty hash adds no credential, here and
         * below. */
        return change->user_add->hashedpassword[0] != 0 && is_guarded_user(scope, user);
    case SR_AUTH_CHANGE_KIND(USER_PASSWORD):
        return change->user_password->hashedpassword[0] != 0 && is_guarded_user(scope, user);
    case SR_AUTH_CHANGE_KIND(USER_GRANT):
        return is_guarded_role(scope, role);
    case SR_AUTH_CHANGE_KIND(USER_DELETE):
    case SR_AUTH_CHANGE_KIND(USER_REVOKE):
    case SR_AUTH_CHANGE_KIND(ROLE_DELETE):
        return lifts_restriction(scope, user, role);
    case SR_AUTH_CHANGE_KIND(ROLE_GRANT):
        return permission_widens(scope, change->role_grant);
    case SR_AUTH_CHANGE_KIND(ROLE_RULE):
        return rule_widens(scope, change->role_rule);
    default:
        /* The rest adds no link. For example, a new role is empty. */
        return false;
    }
}
