/* SPDX-License-Identifier: Apache-2.0
 *
 * Carries a policy into the other system records that depend on it, within the same command. Apply
 * thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_POLICY_EFFECTS_H
#define SR_STORAGE_STATE_POLICY_POLICY_EFFECTS_H

#include "proto/command.h"
#include "storage/policy/policy.h"
#include "storage/state/kv/revision.h"

/* Returns why the state cannot go from the policy @from to @to, or SR_API_NONE. */
enum sr_api_error sr_policy_check_effects(struct sr_store *store, const struct sr_policy *from,
                                          const struct sr_policy *to);
/* Sets the audit policy and the subject patterns to those of @to, and enables authentication if @to
 * requires it. Each that changes gets an audit entry in the name of @command, which is a
 * PolicyChange. Clears the description of that command's own entry. Fails only if the store fails.
 */
int sr_policy_apply_effects(struct sr_change *change, const Strongroom__Command *command,
                            const struct sr_policy *from, const struct sr_policy *to,
                            struct sr_err *err);

#endif
