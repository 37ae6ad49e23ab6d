/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a change of users or roles widens access, and so must wait for a second
 * administrator (decision 0216). The functions use only their arguments.
 */
#ifndef SR_STORAGE_STATE_AUTH_WIDENING_H
#define SR_STORAGE_STATE_AUTH_WIDENING_H

#include "base/alloc.h"
#include "proto/policy.pb-c.h"
#include "storage/state/auth/key_ranges.h"

struct sr_widening_scope {
    const Strongroom__AuthState *users;        /* before the change */
    const struct sr_key_ranges *keys;          /* to which access counts; joined */
    const Strongroom__V1__PolicyState *policy; /* for its pending actions */
};

/* Whether @change, which need not be valid, can let someone do more with the keys of @scope, now or
 * once a pending action is carried out. Always false without such keys or without authentication.
 */
bool sr_access_change_widens(const struct sr_widening_scope *scope,
                             const Strongroom__AuthChange *change);
/* Adds the users and roles that have access to the protected @keys to users->guarded_names, which
 * is then in @arena. Call it before a change that may remove that access. */
void sr_remember_guarded_names(struct sr_arena *arena, Strongroom__AuthState *users,
                               const struct sr_key_ranges *keys);

#endif
