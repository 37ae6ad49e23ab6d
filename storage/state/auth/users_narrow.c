/* SPDX-License-Identifier: Apache-2.0
 *
 * Intersects two states of users and roles. Later grants are not taken over, because a restore to
 * an earlier point may be meant to undo what an attacker has granted.
 */
#include "storage/state/auth/users_narrow.h"

#include <string.h>

#include "proto/limits.h"
#include "proto/message.h"
#include "storage/state/auth/users.h"
#include "storage/state/auth/users_command.h"

static bool is_same(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return sr_bytes_equal(sr_bytes_from(a), sr_bytes_from(b));
}

/* Reduces @permission to what @newest grants on the same range. False: nothing is left. */
static bool narrow_permission(Authpb__Permission *permission, const Strongroom__Role *newest,
                              struct sr_users_narrowed *count)
{
    for (size_t i = 0; i < newest->n_permissions; i++) {
        const Authpb__Permission *other = newest->permissions[i];
        if (!is_same(other->key, permission->key) ||
            !is_same(other->range_end, permission->range_end)) {
            continue;
        }
        if (other->permtype == permission->permtype ||
            other->permtype == AUTHPB__PERMISSION__TYPE__READWRITE) {
            return true;
        }
        if (permission->permtype == AUTHPB__PERMISSION__TYPE__READWRITE) {
            permission->permtype = other->permtype;
            count->grants++;
            return true;
        }
    }
    count->grants++;
    return false;
}

static bool has_rule(const Strongroom__Role *role, const Strongroom__V1__Rule *rule)
{
    for (size_t i = 0; i < role->n_rules; i++) {
        const Strongroom__V1__Rule *other = role->rules[i];
        if (other->kind == rule->kind && is_same(other->key, rule->key) &&
            is_same(other->range_end, rule->range_end)) {
            return true;
        }
    }
    return false;
}

static void narrow_role(Strongroom__Role *role, const Strongroom__Role *newest,
                        struct sr_users_narrowed *count)
{
    for (size_t i = role->n_permissions; i-- > 0;) {
        if (!narrow_permission(role->permissions[i], newest, count)) {
            sr_users_remove(role->permissions, role->n_permissions--, i);
        }
    }
    for (size_t i = role->n_rules; i-- > 0;) { /* the other kind of rule grants nothing */
        if (role->rules[i]->kind == STRONGROOM__V1__RULE__KIND__ERASE &&
            !has_rule(newest, role->rules[i])) {
            sr_users_remove(role->rules, role->n_rules--, i);
            count->grants++;
        }
    }
}

static bool is_root(const char *name)
{
    return strcmp(name, SR_ROOT) == 0;
}

static void narrow_user(Strongroom__User *user, const Strongroom__User *newest,
                        struct sr_users_narrowed *count)
{
    static char no_hash[] = "";
    for (size_t i = user->n_roles; i-- > 0;) {
        bool found = false;
        (void)sr_users_find_name(newest->roles, newest->n_roles, user->roles[i], &found);
        if (!found && !(is_root(user->name) && is_root(user->roles[i]))) {
            sr_users_remove(user->roles, user->n_roles--, i);
            count->grants++;
        }
    }
    if ((user->password_revision != newest->password_revision || newest->hash[0] == 0) &&
        user->hash[0] != 0) {
        user->hash = no_hash;
        count->passwords++;
    }
}

/* Authentication needs root and its role, which @newest can lack if it is disabled there. */
static void narrow_state(Strongroom__AuthState *state, const Strongroom__AuthState *newest,
                         struct sr_users_narrowed *count)
{
    bool found = false;
    for (size_t i = state->n_users; i-- > 0;) {
        size_t at = sr_users_find(newest, state->users[i]->name, &found);
        if (found) {
            narrow_user(state->users[i], newest->users[at], count);
        } else if (is_root(state->users[i]->name)) {
            narrow_user(state->users[i], &(Strongroom__User)STRONGROOM__USER__INIT, count);
        } else {
            sr_users_remove(state->users, state->n_users--, i);
            count->users++;
        }
    }
    for (size_t i = state->n_roles; i-- > 0;) {
        size_t at = sr_users_find_role(newest, state->roles[i]->name, &found);
        if (found) {
            narrow_role(state->roles[i], newest->roles[at], count);
        } else if (!is_root(state->roles[i]->name)) { /* no user has it now */
            sr_users_remove(state->roles, state->n_roles--, i);
        }
    }
}

static Strongroom__AuthState *unpack(struct sr_arena *arena, struct sr_bytes packed)
{
    packed = packed.size > 0 ? packed : sr_bytes_of("");
    return (Strongroom__AuthState *)sr_message_unpack_known(&strongroom__auth_state__descriptor,
                                                            arena, packed.data, packed.size, NULL);
}

int sr_users_narrow(struct sr_bytes old, struct sr_bytes newest, struct sr_buf *out,
                    struct sr_users_narrowed *ret, struct sr_err *err)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    Strongroom__AuthState *state = unpack(&arena, old);
    const Strongroom__AuthState *later = unpack(&arena, newest);
    *ret = (struct sr_users_narrowed){0};
    if (state == NULL || later == NULL) {
        return sr_err_set(err, SR_CORRUPT, "auth state: malformed");
    }
    if (newest.size == 0) {
        sr_buf_append(out, old.data, old.size);
    } else if (!state->enabled && later->enabled) {
        sr_buf_append(out, newest.data, newest.size);
    } else {
        narrow_state(state, later, ret);
        sr_message_append(out, &state->base);
    }
    return SR_OK;
}
