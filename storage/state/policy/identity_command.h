/* SPDX-License-Identifier: Apache-2.0
 *
 * Revokes and reinstates identities by name, by the rules of step_internal.h. Apply thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_IDENTITY_COMMAND_H
#define SR_STORAGE_STATE_POLICY_IDENTITY_COMMAND_H

#include "base/err.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Revokes a name at once. If another administrator has done so already, this confirms that. */
void sr_identity_revoke(struct sr_policy_step *step,
                        const Strongroom__V1__IdentityRequest *request);
/* Requests the end of a revocation. The next state borrows @request. */
int sr_identity_request_reinstatement(struct sr_policy_step *step,
                                      Strongroom__V1__IdentityRequest *request);

/* The handlers of that pending action. */
void sr_identity_describe_reinstatement(const struct sr_policy_step *step,
                                        const Strongroom__V1__PendingAction *action);
int sr_identity_reinstate(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);

#endif
