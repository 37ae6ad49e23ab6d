/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the changes that make the users and roles match those that a policy file declares. The
 * declarations are not stored. They become the calls that an operator would make, so that they are
 * confirmed and audited in the same way, and there is only one list of users (decision 0217).
 *
 * Apply carries the changes out, and the `strongroom` command prints them for review. Both get the
 * same list from the same state, because the functions use only their arguments.
 */
#ifndef SR_STORAGE_STATE_USERS_RECONCILE_H
#define SR_STORAGE_STATE_USERS_RECONCILE_H

#include "base/alloc.h"
#include "base/buf.h"
#include "proto/api_error.h"
#include "proto/users.pb-c.h"
#include "storage/policy/policy.h"

/* There are two arenas because `results` is compacted during the execution, while the requests must
 * stay valid. */
struct sr_access_changes {
    Strongroom__AuthChange *list; /* in order of execution: a role precedes its grants */
    size_t count;
    bool has_patterns;       /* the policy has the setting `notation` */
    struct sr_buf memory;    /* of the list */
    struct sr_arena arena;   /* of the requests */
    struct sr_arena results; /* of what executing them adds to the users */
};

/* Fills @ret with the changes that lead from @users to those that @policy declares. If it
 * declares no access, the list is empty, so such a file deletes no user. The changes borrow
 * names and keys from both, and stay valid while they are executed on @users. */
void sr_access_changes_open(struct sr_access_changes *ret, const Strongroom__AuthState *users,
                            const struct sr_policy *policy);
/* Applies the change at position @at to @users, like sr_users_execute, but with memory that does
 * not grow with the number of changes. This can move all parts of @users, so keep no pointer to one
 * from an earlier call. @rules may be NULL, because it only restricts the disabling of
 * authentication, which is never listed.
 *
 * Each insertion leaves the old copy of its list in the arena, so hundreds of direct calls could
 * fill that, and abort every member. The changes run one at a time so that the caller can examine
 * each against the state that precedes it.
 *
 * After an error, the earlier changes remain in @users, so work on a copy. To install the result,
 * the caller must check its size, and end the sessions of deleted users and cleared passwords
 * (sr_users_state_replace). */
enum sr_api_error sr_access_changes_execute(struct sr_access_changes *changes, size_t at,
                                            Strongroom__AuthState *users,
                                            const struct sr_login_rules *rules);
/* Frees the list and its requests. A state to which they were applied points into them, so pack
 * that state first. Accepts a zeroed struct. */
void sr_access_changes_close(struct sr_access_changes *changes);

#endif
