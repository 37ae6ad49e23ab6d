/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes a change of users or roles wait if it widens access (decision 0216). Apply thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_ACCESS_COMMAND_H
#define SR_STORAGE_STATE_POLICY_ACCESS_COMMAND_H

#include "proto/command.h"
#include "storage/mvcc/store.h"
#include "storage/state/auth/widening.h"

struct sr_policy_step;

/* Returns the keys to which the caller of @command may not widen access alone. They are valid until
 * the next command. */
const struct sr_key_ranges *sr_access_guarded_keys(struct sr_store *store,
                                                   const Strongroom__Command *command);
/* Whether the AuthChange of @command is valid, has an effect, and widens access. */
bool sr_access_command_widens(struct sr_store *store, const Strongroom__Command *command);
/* Whether a stored pending action may have @change. */
bool sr_access_action_is_valid(const Strongroom__AuthChange *change);

/* Writes an audit entry such as "auth.user_grant" for @change, which @step has made for @requester.
 * @widens marks it as a widened grant. That clears the description of the step's own entry. */
int sr_access_audit_change(struct sr_policy_step *step, const Strongroom__AuthChange *change,
                           const char *requester, bool widens);

/* As in step_internal.h. The request is for a change that widens access. */
int sr_access_request(struct sr_policy_step *step, Strongroom__AuthChange *change);
void sr_access_describe(const struct sr_policy_step *step,
                        const Strongroom__V1__PendingAction *action);
int sr_access_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);

#endif
