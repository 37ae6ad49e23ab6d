/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and closes emergency accesses, each of which lets one administrator read one subject
 * (decision 0218). storage/state/auth/permissions.c grants the reads.
 *
 * A subject is one person's records, which administrators normally cannot read. An emergency cannot
 * wait for a second administrator. Instead, the access is audited, fires an alert, and is limited
 * in its duration and in its number per day.
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_EMERGENCY_H
#define SR_STORAGE_STATE_POLICY_CHANGE_EMERGENCY_H

#include "proto/policy.pb-c.h"
#include "storage/policy/policy.h"

struct sr_policy_step;

/* ---- Any thread ---- */

/* Whether sr_emergency_expire has anything to do under @policy at @now_ms, since 1970. The leader
 * then proposes that command, so permissions never depend on the clock of the node that checks
 * them. @policy is needed because shortening the maximum duration, disabling the feature, or
 * removing the administrator also ends an open access. */
bool sr_emergencies_are_due(const Strongroom__V1__PolicyState *state,
                            const struct sr_policy *policy, uint64_t now_ms);

/* ---- Apply thread, as in step_internal.h ---- */

/* Opens an access for the command's certificate, and creates a user of that name if there is none,
 * because only users can read. A duration of 0 selects the policy's maximum. Each request opens
 * another access and counts toward the daily limit, even for the same subject. The next state
 * borrows from @request.
 *
 * The policy must enable emergency access and auditing, without which the reads would leave no
 * trace. Authentication must be enabled, or there is no permission to add. @request must have a
 * reason, be within the limits, and name exactly one subject, because a shorter prefix would open
 * many persons at once. A login with a password is rejected, because another administrator may have
 * chosen that password. */
int sr_emergency_open(struct sr_policy_step *step,
                      const Strongroom__V1__EmergencyAccessRequest *request);
/* Closes every administrator's access to the subject, or rejects the command if none is open. They
 * still count toward the daily limit, or a thief could read one subject after another.
 *
 * The caller need not have opened them, so an administrator who responds to the alert can stop a
 * thief. */
int sr_emergency_close(struct sr_policy_step *step,
                       const Strongroom__V1__EmergencyAccessRequest *request);
/* Closes the oldest expired access, and forgets the closed ones that were opened at least a day
 * ago, which frees their part of the daily limit. It closes only one, because the audit entry goes
 * into the access export of its subject, and must not name another person. The leader repeats the
 * command while more are due. If nothing is due, it does nothing, so it needs no status. */
void sr_emergency_expire(struct sr_policy_step *step);

#endif
