/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that place and release legal holds (decision 0178). A release is a pending
 * action. The functions follow the rules of step_internal.h.
 */
#ifndef SR_STORAGE_STATE_POLICY_HOLD_COMMAND_H
#define SR_STORAGE_STATE_POLICY_HOLD_COMMAND_H

#include "proto/api_error.h"
#include "proto/message.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Returns why the subject or key @name or the @reason is invalid for a hold, a release, or a purge,
 * or SR_API_NONE. Pure. */
enum sr_api_error sr_hold_check_request(struct sr_bytes name, const char *reason);

/* Places the hold of @request. Cancels the release of that hold, the erasure of exactly its
 * subject, and if the hold is new, all discards. */
int sr_hold_place(struct sr_policy_step *step, Strongroom__V1__HoldRequest *request);

/* Requests the release of a hold. The next state borrows from @request. */
int sr_hold_request_release(struct sr_policy_step *step, Strongroom__V1__HoldRequest *request);
/* For the pending @action that releases a hold. */
void sr_hold_describe_release(const struct sr_policy_step *step,
                              const Strongroom__V1__PendingAction *action);
int sr_hold_carry_out_release(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);

#endif
