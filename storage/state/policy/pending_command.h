/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that decide pending actions of any kind (decision 0151).
 * The functions follow the rules of step_internal.h.
 */
#ifndef SR_STORAGE_STATE_POLICY_PENDING_COMMAND_H
#define SR_STORAGE_STATE_POLICY_PENDING_COMMAND_H

#include "base/err.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Carries out the action of @request, if the command comes from a second administrator. */
int sr_pending_confirm(struct sr_policy_step *step,
                       const Strongroom__V1__PendingActionRequest *request);
/* Drops the action of @request. */
void sr_pending_cancel(struct sr_policy_step *step,
                       const Strongroom__V1__PendingActionRequest *request);
/* Advances the grace periods of actions and erasures by @elapsed_ms, and carries out the oldest
 * action that is due. */
int sr_pending_advance(struct sr_policy_step *step, uint64_t elapsed_ms);

#endif
