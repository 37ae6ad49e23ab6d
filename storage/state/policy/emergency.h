/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and closes emergency accesses, each of which lets one administrator read one subject
 * (decision 0218). storage/state/auth/access.c grants the reads.
 */
#ifndef SR_STORAGE_STATE_POLICY_EMERGENCY_H
#define SR_STORAGE_STATE_POLICY_EMERGENCY_H

#include "proto/policy.pb-c.h"
#include "storage/policy/policy.h"

struct sr_policy_step;

/* ---- Any thread ---- */

/* Whether a stored state may have the emergency accesses of @state. */
bool sr_emergencies_are_valid(const Strongroom__V1__PolicyState *state);
/* Whether sr_emergency_expire has anything to do under @policy at @now_ms, since 1970. */
bool sr_emergencies_are_due(const Strongroom__V1__PolicyState *state,
                            const struct sr_policy *policy, uint64_t now_ms);

/* ---- Apply thread, as in step_internal.h ---- */

int sr_emergency_open(struct sr_policy_step *step,
                      const Strongroom__V1__EmergencyAccessRequest *request);
void sr_emergency_close(struct sr_policy_step *step,
                        const Strongroom__V1__EmergencyAccessRequest *request);
void sr_emergency_expire(struct sr_policy_step *step);

#endif
