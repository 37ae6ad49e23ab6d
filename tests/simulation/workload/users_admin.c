/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates the administrator, who enables authentication and then grants slightly more than it
 * revokes. It picks valid changes from the model without waiting for responses, so a change may be
 * invalid by the time it is logged.
 */
#include "tests/simulation/world.h"

struct span users_pick_span(struct world *world)
{
    unsigned from = (unsigned)world_random(world, PERMISSIONS_KEYS);
    return (struct span){from, from + (unsigned)world_random(world, PERMISSIONS_KEYS + 1 - from)};
}

static struct call turn_on(const struct permissions *permissions)
{
    const struct permissions_user *root = &permissions->users[PERMISSIONS_ROOT];
    const struct permissions_role *role = &permissions->roles[PERMISSIONS_ROOT];
    struct call call = {.kind = CALL_ENABLE, .user = PERMISSIONS_ROOT, .role = PERMISSIONS_ROOT};
    if (!root->has_role[PERMISSIONS_ROOT]) {
        call.kind = root->password == 0 ? CALL_ADD_USER : CALL_GRANT_ROLE;
    } else if (role->granted[0][0] == 0) { /* the other workloads use protected keys as root */
        call.kind = role->exists ? CALL_GRANT : CALL_ADD_ROLE;
        call.granted = PERMISSIONS_READ | PERMISSIONS_WRITE;
    }
    return call;
}

static struct call pick_any(struct world *world)
{
    static const enum call_kind kinds[] = {
        CALL_GRANT,       CALL_GRANT,      CALL_GRANT,      CALL_GRANT,      CALL_GRANT,
        CALL_REVOKE,      CALL_REVOKE,     CALL_REVOKE,     CALL_REVOKE,     CALL_REVOKE,
        CALL_GRANT_ROLE,  CALL_GRANT_ROLE, CALL_GRANT_ROLE, CALL_GRANT_ROLE, CALL_REVOKE_ROLE,
        CALL_REVOKE_ROLE, CALL_PASSWORD};
    struct call call = {.kind = kinds[world_random(world, sizeof(kinds) / sizeof(kinds[0]))]};
    if (world_chance(world, 20)) {
        call.kind = world_chance(world, 2) ? CALL_DELETE_USER : CALL_DELETE_ROLE;
    }
    bool is_of_both = call.kind == CALL_GRANT_ROLE || call.kind == CALL_REVOKE_ROLE;
    call.user = world_random(world, PERMISSIONS_USERS);
    call.role = is_of_both && world_chance(world, 12) ? PERMISSIONS_ROOT
                                                      : world_random(world, PERMISSIONS_ROLES);
    call.span = users_pick_span(world);
    call.granted = world_chance(world, 2) ? PERMISSIONS_READ | PERMISSIONS_WRITE
                                          : PERMISSIONS_READ + (unsigned)world_random(world, 2);
    return call;
}

struct call users_pick_change(struct world *world)
{
    struct permissions trial = world->users.permissions;
    if (!trial.enabled) {
        return turn_on(&trial);
    }
    for (;;) {
        struct call call = pick_any(world);
        if (trial.users[call.user].password == 0) {
            call.kind = CALL_ADD_USER;
        } else if (call.role != PERMISSIONS_ROOT && !trial.roles[call.role].exists) {
            call.kind = CALL_ADD_ROLE;
        }
        if (permissions_change(&trial, &call)) {
            return call;
        }
    }
}
