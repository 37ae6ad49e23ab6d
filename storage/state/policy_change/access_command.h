/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes a change of users or roles wait if it widens access, for example by granting a role that
 * can read personal records. It becomes a pending action, which needs a second administrator or the
 * end of the grace period. One stolen certificate is then not enough to read them (decision 0216).
 *
 * Apply thread. A status is SR_OK, SR_COMMAND_REJECTED, or a failure of the store
 * (step_internal.h).
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_ACCESS_COMMAND_H
#define SR_STORAGE_STATE_POLICY_CHANGE_ACCESS_COMMAND_H

#include "proto/command.h"
#include "storage/mvcc/store.h"
#include "storage/state/auth/widening.h"

struct sr_policy_step;

/* Returns the keys to which the caller of @command may not widen access alone. They are valid until
 * the next command. For the role root, these are the protected keys: those of subjects (persons)
 * and of audited prefixes, on which root has no implicit grant. For other administrators they are
 * all keys, because those may manage users, but have no implicit access to give away. The
 * declarations of a policy file are checked against the same keys, or a file would be a way around
 * the wait. */
const struct sr_key_ranges *sr_access_guarded_keys(struct sr_store *store,
                                                   const Strongroom__Command *command);
/* Whether the AuthChange of @command is valid, has an effect, and widens access. Any other change
 * is executed at once, so that errors and changes that narrow access are not delayed. Nothing
 * widens access while authentication is disabled, because every client has access already. */
bool sr_access_command_widens(struct sr_store *store, const Strongroom__Command *command);

/* Writes an audit entry such as "auth.user_grant" for @change, which @step has made for @requester.
 * @widens marks it as a widened grant. That clears the description of the step's own entry.
 *
 * With this separate entry, a search finds the change under the same operation, whether it was a
 * direct call, has waited, or was declared in a policy file. @requester is needed because the
 * command may come from the confirming administrator or the leader. */
int sr_access_audit_change(struct sr_policy_step *step, const Strongroom__AuthChange *change,
                           const char *requester, bool widens);

/* Makes the widening @change pending, or executes it if there is no grace period. The next state
 * borrows @change. A change that must wait is rejected if it exceeds SR_PENDING_ACCESS_BYTES_MAX,
 * or if the list of actions is full. Both limits bound the policy record, which every policy
 * command rewrites. SR_OK does not mean that the change has taken effect: step->pending_id is
 * nonzero if it waits. */
int sr_access_request(struct sr_policy_step *step, Strongroom__AuthChange *change);
/* Adds the detail `widens` to the audit entry, by which the compliance report finds @action. */
void sr_access_describe(const struct sr_policy_step *step,
                        const Strongroom__V1__PendingAction *action);
/* Executes and audits the change of @action. It can be rejected, for example if its user was
 * deleted while it waited. The users are then unchanged. */
int sr_access_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);
/* From feature level 2 on, cancels the pending changes whose user or role no longer exists. Call it
 * after an action has been carried out and removed. If that has deleted a restricted user, one
 * administrator could otherwise add the name again, and it would get a grant that was reviewed with
 * those restrictions. */
void sr_access_cancel_orphaned_actions(struct sr_policy_step *step);

#endif
