/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that purge the history of a record (decisions 0178 and 0209).
 * The functions follow the rules of step_internal.h.
 */
#ifndef SR_STORAGE_STATE_POLICY_PURGE_COMMAND_H
#define SR_STORAGE_STATE_POLICY_PURGE_COMMAND_H

#include "base/err.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Requests the purge of all versions that precede the newest. The next state borrows from @request.
 */
int sr_purge_request(struct sr_policy_step *step, const Strongroom__V1__PurgeRequest *request);
/* Adds the key and the reason of the purge @action to the command's audit entry. */
void sr_purge_describe(const struct sr_policy_step *step,
                       const Strongroom__V1__PendingAction *action);
/* Checks the purge @action, and marks it as decided. Sets step->awaits_witnesses if the cluster has
 * witnesses, and carries it out otherwise. */
int sr_purge_decide(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);
/* Carries out the decided purge with @id, which the leader has found to be witnessed. */
int sr_purge_finish(struct sr_policy_step *step, uint64_t id);

#endif
