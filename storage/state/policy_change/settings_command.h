/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that replace the settings of the policy. A policy that weakens protection
 * becomes a pending action, which waits for a second administrator or for the current grace period.
 * Otherwise one stolen certificate could, for example, add a recovery key and read the backups
 * (decision 0151).
 *
 * Apply thread. A status is SR_OK, SR_COMMAND_REJECTED, or a failure of the store
 * (step_internal.h).
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_SETTINGS_COMMAND_H
#define SR_STORAGE_STATE_POLICY_CHANGE_SETTINGS_COMMAND_H

#include "base/err.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Gives a new cluster the policy of @request, unless it has inherited one. The request comes from a
 * node's file, which can be years old. Inherited actions restart their grace periods, because a
 * cancellation may have been lost. Repeating the command is harmless.
 *
 * The initial policy does not wait, because the author of that file controls the nodes anyway. Its
 * declared users, roles, and indexes apply only to a new store, because they could bring revoked
 * grants back into a restored one. */
int sr_settings_init(struct sr_policy_step *step,
                     const Strongroom__V1__PolicyApplyRequest *request);
/* Puts the policy of @request into effect, or makes all of it pending if any part weakens
 * protection. The current grace period applies, because a thief could set the requested one to 0.
 *
 * Either outcome cancels another pending policy, which would otherwise overwrite this one later. A
 * new action gets its own ID, so a confirmation applies only to what was reviewed, but repeating
 * the pending policy keeps its ID and its elapsed time. A request that is invalid, conflicts with
 * the state, or finds the list of actions full is rejected, and cancels nothing. */
int sr_settings_apply(struct sr_policy_step *step,
                      const Strongroom__V1__PolicyApplyRequest *request);
/* Puts the policy of @action into effect, and adds its differences to the audit entry. It is
 * rejected if it now conflicts with the state, or if its declared users, roles, and indexes would
 * cause other changes than at the request. They could otherwise bring back a user that was deleted
 * meanwhile, or prune a new one. */
int sr_settings_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);

#endif
