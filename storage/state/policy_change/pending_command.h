/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that decide pending actions of any kind. A request that weakens protection
 * waits for a second person or for a grace period, so that there is time to cancel one that comes
 * from a stolen certificate (decision 0151).
 *
 * Apply thread. A status is SR_OK, SR_COMMAND_REJECTED, or a failure of the store
 * (step_internal.h).
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_PENDING_COMMAND_H
#define SR_STORAGE_STATE_POLICY_CHANGE_PENDING_COMMAND_H

#include "base/err.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Carries out the action of @request, if the command comes from a second administrator. For a purge
 * or the release of a hold, a privacy officer counts too. If the action is no longer possible, the
 * command is rejected, and the action stays pending. The requester cannot confirm, or one stolen
 * certificate would be enough. @request names an ID, which is never reused, so it cannot confirm a
 * replacement that was not reviewed.
 *
 * A confirmed purge stays pending until the backup targets and the standbys have the decision,
 * because a takeover could otherwise undo it. */
int sr_pending_confirm(struct sr_policy_step *step,
                       const Strongroom__V1__PendingActionRequest *request);
/* Drops the action of @request. That keeps the current protection, so it needs no second person. A
 * privacy officer may cancel only a purge or the release of a hold. That role handles holds and
 * erasures, and must not be able to block the administrators' other changes. */
int sr_pending_cancel(struct sr_policy_step *step,
                      const Strongroom__V1__PendingActionRequest *request);
/* Advances the grace periods of actions and erasures by @elapsed_ms, and carries out the oldest
 * action that is due. The leader measures that time, so an outage does not count. Nor does time in
 * which all administrators are revoked, because none could cancel. A due action that is rejected is
 * dropped, so that it does not block the others. One that the unread backups of a superseded
 * cluster may contradict is skipped, and stays pending, because those backups can have its
 * cancellation or a legal hold.
 *
 * A step has memory for carrying out one action, so further due ones wait for the next command. */
int sr_pending_advance(struct sr_policy_step *step, uint64_t elapsed_ms);

/* ---- Any thread ---- */

struct sr_policy_cache;

/* Whether privacy officers may confirm and cancel @action, which is from an installed state. */
bool sr_pending_is_for_privacy_officers(const Strongroom__V1__PendingAction *action);
/* Whether @action cannot take effect, because its requester's certificate or issuer is no longer
 * trusted. */
bool sr_pending_has_revoked_requester(const struct sr_policy_cache *cache,
                                      const Strongroom__V1__PolicyState *state,
                                      const Strongroom__V1__PendingAction *action);

#endif
