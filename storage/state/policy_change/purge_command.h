/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that purge the history of a record (decisions 0178 and 0209). A purge cannot
 * be undone, so it has three stages, at each of which a legal hold stops it:
 *
 * 1. The request fixes the versions, and waits for a second person.
 * 2. The decision waits until the witnesses, which are the backup targets and the standbys, have
 *    it. Otherwise a restore or a promotion could bring the versions back.
 * 3. The leader finishes the purge, which removes them.
 *
 * Apply thread. A status is SR_OK, SR_COMMAND_REJECTED, or a failure of the store
 * (step_internal.h).
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_PURGE_COMMAND_H
#define SR_STORAGE_STATE_POLICY_CHANGE_PURGE_COMMAND_H

#include "base/err.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Requests the purge of all versions that precede the newest. The next state borrows from @request.
 * The versions are fixed now, so that later writes do not extend what the second person has
 * reviewed. A retry keeps the pending action, unless the record has changed, in which case the wait
 * restarts. It is rejected if the key or the reason is invalid, or if the record is held or has no
 * retained version. A retention period does not forbid it, but is shown to the second person. */
int sr_purge_request(struct sr_policy_step *step, const Strongroom__V1__PurgeRequest *request);
/* Adds the key and the reason of the purge @action to the command's audit entry. It is exported
 * because the commands that handle all kinds of pending actions must show which record an action
 * concerns. */
void sr_purge_describe(const struct sr_policy_step *step,
                       const Strongroom__V1__PendingAction *action);
/* Marks the purge @action as decided. That is rejected if the record is held or has no retained
 * version, if a superseded cluster's unread backups may have a hold, or if a takeover has lost the
 * version that was to stay. Sets step->awaits_witnesses if the cluster has witnesses, and carries
 * it out otherwise. The checks are needed here because the state can change while the request
 * waits. Repeating the call for a decided purge only reports that it still waits, so a second
 * confirmation cannot skip the witnesses. */
int sr_purge_decide(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);
/* Carries out the decided purge with @id, which the leader has found to be witnessed. If a legal
 * hold has appeared, it drops the purge and returns SR_OK, because a rejection would leave it
 * pending. While unread backups may have a hold, it is rejected, and the purge stays pending. A
 * client's command is rejected, because it would skip the wait for the witnesses. This is a
 * separate command because only the leader knows what the standbys have, so apply cannot determine
 * that. */
int sr_purge_finish(struct sr_policy_step *step, uint64_t id);

#endif
