/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the content of pending actions, which are requests that wait in the policy state for a
 * second administrator.
 *
 * Installing an invalid state fails the store on every member. So a command checks a client's
 * content with the same functions as the check of the stored state. They check only form and size.
 * Whether an action is still possible is decided when it is carried out, because the state can
 * change while it waits. All functions are pure.
 */
#ifndef SR_STORAGE_STATE_PENDING_VALIDATE_H
#define SR_STORAGE_STATE_PENDING_VALIDATE_H

#include "proto/policy.pb-c.h"
#include <stdbool.h>

/* Whether @change is small enough to be stored, and names a user or a role, or disables
 * authentication. No other change can widen access. Sizes are limited because every policy command
 * rewrites all pending actions. */
bool sr_access_action_is_valid(const Strongroom__AuthChange *change);
/* Whether @merge, which finishes taking over a superseded cluster's changes of access, names that
 * cluster and is within its limits. A cluster is superseded when a restore or a promotion replaces
 * it. Without the cluster's ID, the backups that it marks as read would have no owner. */
bool sr_merge_action_is_valid(const Strongroom__V1__PendingMerge *merge);
/* Whether @scope, which selects the versions that a purge removes, is not NULL and is within its
 * limits. Apply builds a scope itself, so this check is for those that it reads from a disk or a
 * backup. The code that carries out a purge does not test for NULL. */
bool sr_purge_scope_is_valid(const Strongroom__V1__PurgeScope *scope);

/* Whether @change has a subject and a reason of bounded sizes, and no date in plaintext. */
bool sr_retention_change_is_valid(const Strongroom__V1__RetentionChange *change);

#endif
