/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the changes that make the users and roles match a policy file's declarations (decision
 * 0217). Apply carries them out, and the command prints them. The functions are pure.
 */
#ifndef SR_STORAGE_STATE_AUTH_RECONCILE_H
#define SR_STORAGE_STATE_AUTH_RECONCILE_H

#include "base/alloc.h"
#include "base/buf.h"
#include "proto/users.pb-c.h"
#include "storage/policy/policy.h"

struct sr_access_changes {
    Strongroom__AuthChange *list; /* in the order in which they are valid */
    size_t count;
    struct sr_buf memory; /* of the list */
    struct sr_arena arena;
};

/* Fills @ret with the changes that lead from @users to @declared, which may be NULL for none. They
 * borrow names and keys from both, and stay valid if sr_users_execute then applies them to @users.
 */
void sr_access_changes_open(struct sr_access_changes *ret, const Strongroom__AuthState *users,
                            const struct sr_declared_access *declared);
void sr_access_changes_close(struct sr_access_changes *changes);

#endif
