/* SPDX-License-Identifier: Apache-2.0
 *
 * The pending action that finishes `strongroom access merge` (decision 0211).
 *
 * The members cannot decrypt a remainder, so they cannot check that its legal holds have been
 * carried over. One administrator could otherwise claim that, and have a held person erased. Nor
 * can they check a revocation without its CRL, and a false one would lock out the administrators
 * who could cancel it. So both wait, like anything else that weakens protection.
 *
 * Apply thread, unless a function is pure.
 */
#ifndef SR_STORAGE_STATE_POLICY_MERGE_ACTION_H
#define SR_STORAGE_STATE_POLICY_MERGE_ACTION_H

#include "proto/policy.pb-c.h"
#include "storage/mvcc/store.h"

/* Whether @merge is within its limits. Pure. */
bool sr_merge_action_is_valid(const Strongroom__V1__PendingMerge *merge);
/* Records that the cluster has the control rows of the backups of the valid @merge. Fails only if
 * the store fails. */
int sr_merge_action_inherit(struct sr_store *store, const Strongroom__V1__PendingMerge *merge,
                            struct sr_err *err);

/* These follow the rules of step_internal.h. */

struct sr_policy_step;

/* Requests @merge, unless the cluster has all of it already. The next state borrows from it. */
int sr_merge_action_request(struct sr_policy_step *step, Strongroom__V1__PendingMerge *merge);
/* Adds the merge @action to the command's audit entry. */
void sr_merge_action_describe(const struct sr_policy_step *step,
                              const Strongroom__V1__PendingAction *action);
/* Adds the revocations of @action, and makes its backups count as inherited. */
int sr_merge_action_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);

#endif
