/* SPDX-License-Identifier: Apache-2.0
 *
 * Edits the pending actions of a policy state, whatever their kinds. A request that weakens
 * protection waits in this list for a second person, so that one stolen certificate is not enough
 * (decisions 0151 and 0400).
 *
 *    requested ──► pending ──confirmed, or approved for a grace period──► carried out by its
 * feature └──canceled, replaced by another for the same object, or expired──► dropped
 *
 * A purge, which removes a record's history, stays in the list after that decision until the backup
 * targets and the standbys have it. Otherwise a restore or a promotion could undo it. Pending
 * erasures are not in this list, but in the erasure state.
 *
 * Apply thread.
 */
#ifndef SR_STORAGE_STATE_PENDING_PENDING_LIST_H
#define SR_STORAGE_STATE_PENDING_PENDING_LIST_H

#include "proto/limits.h"
#include "proto/pending_action.h"

/* The list of one command, which adds at most one action. The state points into it, so it must stay
 * in place until that state is installed. `actions` replaces the state's unpacked array, which
 * cannot grow, and `added` is the memory of the new action. The list is bounded because every
 * policy command rewrites it. */
struct sr_pending_list {
    Strongroom__V1__PolicyState *state;
    Strongroom__V1__PendingAction *actions[SR_PENDING_TOTAL_MAX];
    Strongroom__V1__PendingAction added;
};

/* Makes @state use the zeroed @list for its actions. The functions below modify the actions in
 * place, so @state must be a deep copy, and not the version that other threads read. */
void sr_pending_open(struct sr_pending_list *list, Strongroom__V1__PolicyState *state);

/* These return NULL if there is no such action. A confirmation names an ID and not an object, so
 * that it cannot apply to a replacement that was not reviewed. */
Strongroom__V1__PendingAction *sr_pending_by_id(const struct sr_pending_list *list, uint64_t id);
/* Finds the action for the same object as @wanted (sr_action_append_object). The object is what an
 * action changes, such as one index. A retried request finds its action in this way, instead of
 * adding a second one that would survive the cancellation of the first. */
Strongroom__V1__PendingAction *sr_pending_like(const struct sr_pending_list *list,
                                               const Strongroom__V1__PendingAction *wanted);

/* Whether @state can get @action at the feature level @level. Pure. The list is bounded because it
 * is part of the policy record, which every policy command rewrites. */
bool sr_pending_has_space(const Strongroom__V1__PolicyState *state,
                          const Strongroom__V1__PendingAction *action, unsigned level);
/* Whether @a and @b count toward the same limit at @level. Pure. */
bool sr_pending_share_limit(const Strongroom__V1__PendingAction *a,
                            const Strongroom__V1__PendingAction *b, unsigned level);
/* Appends a shallow copy of @action with the next ID, and returns that. What it points to must stay
 * valid until the state is installed. The list must have space for it. */
Strongroom__V1__PendingAction *sr_pending_add(struct sr_pending_list *list,
                                              const Strongroom__V1__PendingAction *action);
/* Replaces @action by a shallow copy, and returns that. Only the copy may get texts that are
 * borrowed, because the original frees its own. It uses the memory of sr_pending_add. */
Strongroom__V1__PendingAction *sr_pending_edit(struct sr_pending_list *list,
                                               const Strongroom__V1__PendingAction *action);
/* Removes @action, which may be NULL. Its memory stays valid, so the caller can still audit it. */
void sr_pending_remove(struct sr_pending_list *list, const Strongroom__V1__PendingAction *action);

/* Advances the grace periods by @elapsed_ms, at most to their ends. For a new action, the first
 * call only starts the period, because some of that time preceded the request. A period counts the
 * time that the leader reports, and has no end date, so that an outage, in which no administrator
 * can cancel, does not use it up. */
void sr_pending_elapse(struct sr_pending_list *list, uint64_t elapsed_ms);

/* For a new cluster that is created at @now_ms. It may lack the last cancellations and requests of
 * its predecessor. So the grace periods of @state restart, and the IDs continue above @now_ms, so
 * that the ID of a lost request does not confirm a new one. Its emergency accesses are closed,
 * because the predecessor may have done that. */
void sr_pending_inherit(Strongroom__V1__PolicyState *state, uint64_t now_ms);

#endif
