/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the reference model of permissions. A key set has two bits per key: one for the key
 * itself, and one for all keys between it and the next.
 */
#include "tests/simulation/checks/permissions.h"

static bool change_user(struct permissions *permissions, const struct call *call)
{
    struct permissions_user *user = &permissions->users[call->user];
    bool had_role = user->has_role[call->role];
    if ((user->password == 0) != (call->kind == CALL_ADD_USER)) {
        return false;
    }
    switch (call->kind) {
    case CALL_DELETE_USER:
        *user = (struct permissions_user){0};
        return true;
    case CALL_GRANT_ROLE:
        user->has_role[call->role] =
            call->role == PERMISSIONS_ROOT || permissions->roles[call->role].exists;
        return user->has_role[call->role];
    case CALL_REVOKE_ROLE:
        user->has_role[call->role] = false;
        return had_role;
    default:
        user->password = call->number;
        return true;
    }
}

static bool change_role(struct permissions *permissions, const struct call *call)
{
    struct permissions_role *role = &permissions->roles[call->role];
    unsigned *granted = &role->granted[call->span.from][call->span.to];
    if (role->exists == (call->kind == CALL_ADD_ROLE) ||
        (call->kind == CALL_REVOKE && *granted == 0)) {
        return false;
    }
    if (call->kind == CALL_GRANT || call->kind == CALL_REVOKE) {
        *granted = call->kind == CALL_GRANT ? call->granted : 0;
        return true;
    }
    *role = (struct permissions_role){.exists = call->kind == CALL_ADD_ROLE};
    for (size_t i = 0; i < PERMISSIONS_USERS; i++) {
        permissions->users[i].has_role[call->role] = false;
    }
    return true;
}

bool permissions_change(struct permissions *permissions, const struct call *call)
{
    if (call->kind == CALL_ENABLE) {
        permissions->enabled = permissions->users[PERMISSIONS_ROOT].has_role[PERMISSIONS_ROOT];
        return permissions->enabled;
    }
    return call->kind < CALL_ADD_ROLE ? change_user(permissions, call)
                                      : change_role(permissions, call);
}

static unsigned set_of(unsigned from, unsigned to)
{
    return from == to ? 1u << 2 * from : (1u << 2 * to) - (1u << 2 * from);
}

static unsigned set_of_role(const struct permissions_role *role, unsigned right)
{
    unsigned set = 0;
    for (unsigned from = 0; from < PERMISSIONS_KEYS; from++) {
        for (unsigned to = from; to <= PERMISSIONS_KEYS; to++) {
            set |= (role->granted[from][to] & right) != 0 ? set_of(from, to) : 0;
        }
    }
    return set;
}

static bool may(const struct permissions *permissions, const struct permissions_user *user,
                unsigned right, unsigned set)
{
    for (size_t i = 0; i < PERMISSIONS_ROLES; i++) {
        if (user->has_role[i]) {
            set &= ~set_of_role(&permissions->roles[i], right);
        }
    }
    return set == 0 || user->has_role[PERMISSIONS_ROOT];
}

bool permissions_permit(const struct permissions *permissions, const struct call *call)
{
    const struct permissions_user *user = &permissions->users[call->user];
    if (!permissions->enabled) {
        return call->kind != CALL_LOGIN;
    }
    if (user->password == 0 || (call->password != 0 && call->password != user->password)) {
        return false;
    }
    unsigned set =
        set_of(call->span.from, call->kind == CALL_PUT ? call->span.from : call->span.to);
    unsigned read = call->kind == CALL_READ || call->with_previous ? set : 0;
    unsigned written = call->kind == CALL_READ ? 0 : set;
    if (call->kind == CALL_NESTED) {
        read |= set_of(call->compared, call->compared);
        written |= call->beside < PERMISSIONS_KEYS ? set_of(call->beside, call->beside) : 0;
    }
    return call->kind == CALL_LOGIN || (may(permissions, user, PERMISSIONS_READ, read) &&
                                        may(permissions, user, PERMISSIONS_WRITE, written));
}
