/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the users, roles, and indexes that step->policy declares (decision 0217). Apply thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_DECLARED_H
#define SR_STORAGE_STATE_POLICY_DECLARED_H

#include "storage/policy/diff.h"

struct sr_policy_step;

/* Returns whether the declarations change nothing, something, or widen access, and changes no
 * state. Sets step->error if they cannot be applied. With @describes, the audit entry gets each
 * change that widens access. */
enum sr_policy_order sr_declared_check(struct sr_policy_step *step, bool describes);
/* Returns a digest of the changes that the declarations would make now, or 0 if there are none. */
uint64_t sr_declared_digest(const struct sr_policy_step *step);
/* Applies the checked declarations for @requester. Each change gets an audit entry, which clears
 * the description of the step's own. Fails only if the store fails. */
int sr_declared_apply(struct sr_policy_step *step, const char *requester);

#endif
