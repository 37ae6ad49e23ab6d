/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that replace the settings of the policy. A policy that weakens protection
 * becomes a pending action. The functions follow the rules of step_internal.h.
 */
#ifndef SR_STORAGE_STATE_POLICY_SETTINGS_COMMAND_H
#define SR_STORAGE_STATE_POLICY_SETTINGS_COMMAND_H

#include "base/err.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Gives a new cluster the policy of @request, unless it has inherited one. */
int sr_settings_init(struct sr_policy_step *step,
                     const Strongroom__V1__PolicyApplyRequest *request);
/* Puts the policy of @request into effect, or makes it pending. Cancels another pending policy. */
int sr_settings_apply(struct sr_policy_step *step,
                      const Strongroom__V1__PolicyApplyRequest *request);
/* Puts the policy of @action into effect, and adds its differences to the audit entry. */
int sr_settings_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);

#endif
