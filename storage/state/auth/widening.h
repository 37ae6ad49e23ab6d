/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a change of users or roles widens access. Such a change becomes a pending action,
 * which waits for a second administrator. One stolen administrator's
 * certificate is then not enough to read protected records (decision 0216).
 *
 * Access can be assembled in steps that each look harmless, such as setting a user's password just
 * before that user's new role is confirmed. So the decision also considers the pending actions, and
 * the names that have had access earlier. The functions use only their arguments.
 */
#ifndef SR_STORAGE_STATE_AUTH_WIDENING_H
#define SR_STORAGE_STATE_AUTH_WIDENING_H

#include "base/alloc.h"
#include "proto/policy.pb-c.h"
#include "storage/policy/policy.h"
#include "storage/state/auth/key_ranges.h"

struct sr_widening_scope {
    const Strongroom__AuthState *users; /* before the change */
    /* The keys to which access counts, after sr_key_ranges_join. For a caller with the role root,
     * they are the protected keys: subjects and audited prefixes. For any other administrator, they
     * are all keys, since it could otherwise give away access that it does not have itself. */
    const struct sr_key_ranges *keys;
    const Strongroom__V1__PolicyState *policy; /* for its pending actions */
    const struct sr_policy *settings;          /* for a review; may be NULL */
    bool is_level_1; /* the cluster is at that feature level, and must decide as 0.9.0 does */
};

/* Whether @change, which need not be valid, can let a client do more with the keys of @scope, now
 * or once a pending action is carried out. Always false without authentication, because
 * every client has access already. Other changes do not wait,
 * so that one administrator can lock a thief out at once. */
bool sr_access_change_widens(const struct sr_widening_scope *scope,
                             const Strongroom__AuthChange *change);
/* Whether replacing the issuer @from by @to takes a role with a restriction from some tokens, of
 * callers or of end users. sr_policy_compare finds all other ways in which that widens access. */
bool sr_issuer_change_widens(const struct sr_widening_scope *scope, const struct sr_issuer *from,
                             const struct sr_issuer *to);

/* Adds the users and roles that have access to the protected @keys to users->guarded_names, which
 * may move to @arena, because an unpacked list has no spare capacity. Granting a guarded role, or
 * giving a guarded user a password, counts as widening. Call this before a change that may remove
 * access. Otherwise a thief could revoke a user's role, set its password at once, and wait until
 * the role is granted again. Names are never removed. Once the list has SR_GUARDED_NAMES_MAX, every
 * name counts as guarded. If the list dropped names instead, a thief could fill it to free one. */
void sr_remember_guarded_names(struct sr_arena *arena, Strongroom__AuthState *users,
                               const struct sr_key_ranges *keys);

#endif
