/* SPDX-License-Identifier: Apache-2.0
 *
 * Revokes and reinstates identities, which are the names of certificates and users. A revocation
 * stops a stolen credential at once, and without the CA.
 *
 * The caller may be the thief, so acting first must not win: a revoked administrator can still
 * revoke the one who revoked it (decision 0222). Both requests therefore accept commands of revoked
 * administrators, and check the caller themselves.
 *
 * Apply thread. A status is SR_OK, SR_COMMAND_REJECTED, or a failure of the store
 * (step_internal.h).
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_IDENTITY_COMMAND_H
#define SR_STORAGE_STATE_POLICY_CHANGE_IDENTITY_COMMAND_H

#include "base/err.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Revokes a name at once, and cancels its pending actions, because a thief's would otherwise take
 * effect after their grace period. A decided purge stays, because it no longer rests on its
 * requester alone. Erasures stay too, but the leader cancels those of a revoked identity when
 * they are due.
 *
 * An administrator who is not revoked must leave a listed one who can undo the revocation, or the
 * command is rejected. The number of revocations is limited, but a listed administrator can always
 * be added, so a thief gains nothing by filling the list. If a second administrator revokes an
 * administrator, that confirms the revocation, and ends the right to respond, because two outweigh
 * one. */
int sr_identity_revoke(struct sr_policy_step *step, const Strongroom__V1__IdentityRequest *request);
/* Requests the end of a revocation. That widens access, so it waits for a second administrator. A
 * name that is not revoked is rejected, because the action could undo a later revocation. The next
 * state borrows @request.
 *
 * An administrator whose revocation is unconfirmed can reinstate itself at once if the CA has
 * revoked the certificate that made it. Otherwise two administrators who have revoked each other
 * would leave none who can act. A thief with only an administrator's key cannot make the CA do
 * that. */
int sr_identity_request_reinstatement(struct sr_policy_step *step,
                                      Strongroom__V1__IdentityRequest *request);

/* Adds the name that @action reinstates to the audit entry. A confirmation or a cancellation has
 * only the action's ID. */
void sr_identity_describe_reinstatement(const struct sr_policy_step *step,
                                        const Strongroom__V1__PendingAction *action);
/* Removes the revocation, and records that access was widened. It never rejects @action. The record
 * fires an alert, so that other administrators notice. */
int sr_identity_reinstate(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);

#endif
