/* SPDX-License-Identifier: Apache-2.0
 *
 * The pending action that finishes `strongroom takeover merge` (decision 0211). That command reads
 * a remainder, which is what a superseded cluster has left in its backups, and carries over its
 * control rows: facts such as users and legal holds. Erasures are blocked until this action marks
 * the backups as read. It needs a second administrator, or the end of the grace period.
 *
 * The members cannot decrypt a remainder, so they cannot check that its legal holds have been
 * carried over. One administrator could otherwise claim that, and have a held person erased. Nor
 * can they check a revocation without its CRL, and a false one would lock out the administrators
 * who could cancel it. So both wait, like anything else that weakens protection.
 *
 * Apply thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_MERGE_ACTION_H
#define SR_STORAGE_STATE_POLICY_CHANGE_MERGE_ACTION_H

#include "proto/policy.pb-c.h"
#include "storage/mvcc/store.h"

/* Records that the cluster has the control rows of the backups of the valid @merge. Fails only if
 * the store fails. This is the part of sr_merge_action_carry_out that changes the backup catalog,
 * and so needs no step. It is exported for the unit tests. A command must not call it directly,
 * which would skip the wait. */
int sr_merge_action_inherit(struct sr_store *store, const Strongroom__V1__PendingMerge *merge,
                            struct sr_err *err);

/* These edit the next policy state in @step. A status is SR_OK, SR_COMMAND_REJECTED, or a failure
 * of the store (step_internal.h). */

struct sr_policy_step;

/* Requests @merge, unless the cluster has all of it already. The next state borrows from it.
 * Repeating a finished merge thus succeeds without a second administrator. It is rejected if it is
 * malformed or too large to be stored in the policy record, or if the list of actions is full. A
 * different request for the same cluster and target replaces the pending one under a new ID, so
 * that a confirmation applies only to what was reviewed. */
int sr_merge_action_request(struct sr_policy_step *step, Strongroom__V1__PendingMerge *merge);
/* Adds the merge @action to the command's audit entry. A confirmation or a cancellation has only an
 * ID, and its entry would not otherwise name the cluster. */
void sr_merge_action_describe(const struct sr_policy_step *step,
                              const Strongroom__V1__PendingAction *action);
/* Adds the revocations of @action, because a certificate that only the superseded cluster has
 * revoked would otherwise stay valid here, and marks its backups as read. Their subject keys stay
 * until they are discarded, because a merge carries over no records. It never rejects @action. */
int sr_merge_action_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);

#endif
