/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that place and release legal holds (decision 0178). A hold blocks the
 * erasure of a subject (a person's key prefix), and retains its history. The subject and a case
 * together identify it, so that closing one case does not free what another needs.
 *
 * A hold takes effect at once. A release allows destruction, so it is a pending action, which waits
 * for a second person.
 *
 * Apply thread. A status is SR_OK, SR_COMMAND_REJECTED, or a failure of the store
 * (step_internal.h).
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_HOLD_COMMAND_H
#define SR_STORAGE_STATE_POLICY_CHANGE_HOLD_COMMAND_H

#include "proto/api_error.h"
#include "proto/message.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Returns why the subject or key @name or the @reason is invalid for a hold, a release, or a purge,
 * or SR_API_NONE. Pure. Both are stored and audited, so their sizes are limited. Internal keys are
 * rejected because they are not records. */
enum sr_api_error sr_hold_check_request(struct sr_bytes name, const char *reason);

/* Places the hold of @request. Cancels the release of that hold, the erasure of exactly its
 * subject, and if the hold is new, all discards. An erasure that was only paused would destroy the
 * records upon the release, and a discard of old backups could destroy the subject's only keys. A
 * new hold on a name without records is probably mistyped, and is rejected unless @request has
 * allow_empty. It is also rejected beyond SR_HOLDS_BYTES_MAX, because all holds are kept in memory.
 *
 * Placing a hold again keeps its first date, requester, and reason, so that one person cannot
 * rewrite them. A hold on a prefix only blocks the erasures below it, because there can be more
 * than one command may cancel. SR_API_ERASURE_BEGUN: one of them has already deleted records. */
int sr_hold_place(struct sr_policy_step *step, Strongroom__V1__HoldRequest *request);

/* Requests the release of a hold, which stays in force while the action waits. The request is
 * rejected at once if the hold is missing or another case needs its history. A retry keeps the
 * pending action and its elapsed time, even with another reason. The next state borrows from
 * @request. */
int sr_hold_request_release(struct sr_policy_step *step, Strongroom__V1__HoldRequest *request);
/* Adds the subject, the case, and the reason of the release @action to the audit entry. A
 * confirmation or a cancellation has only an ID, and a search for the subject would otherwise miss
 * it. */
void sr_hold_describe_release(const struct sr_policy_step *step,
                              const Strongroom__V1__PendingAction *action);
/* Removes the hold of @action. That is rejected if the hold is gone, if another case needs history
 * that only this hold retains, or if unread backups of a superseded cluster may have renewed it.
 * Another case can need that history because a hold on a prefix has one starting revision for all
 * its subjects, while an earlier hold within it reaches further back. */
int sr_hold_carry_out_release(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);

#endif
