/* SPDX-License-Identifier: Apache-2.0
 *
 * Edits the pending actions of a policy state, whatever their kinds (decision 0151).
 *
 *    requested ──► pending ──confirmed, or its grace period expires──► carried out by its feature
 *                     └──canceled, or replaced by another for the same object──► dropped
 *
 * With witnesses, a purge stays in the list after that decision, until they have it.
 *
 * Apply thread.
 */
#ifndef SR_STORAGE_STATE_PENDING_PENDING_LIST_H
#define SR_STORAGE_STATE_PENDING_PENDING_LIST_H

#include "proto/limits.h"
#include "proto/pending_action.h"

/* The list of one command, which adds at most one action. */
struct sr_pending_list {
    Strongroom__V1__PolicyState *state;
    Strongroom__V1__PendingAction *actions[SR_PENDING_ACTIONS_MAX];
    Strongroom__V1__PendingAction added;
};

/* Makes @state use @list for its actions, which may then be modified. So they must be a copy. */
void sr_pending_open(struct sr_pending_list *list, Strongroom__V1__PolicyState *state);

/* These return NULL if there is no such action. */
Strongroom__V1__PendingAction *sr_pending_by_id(const struct sr_pending_list *list, uint64_t id);
/* Finds the action for the same object as @wanted (sr_action_append_object). */
Strongroom__V1__PendingAction *sr_pending_like(const struct sr_pending_list *list,
                                               const Strongroom__V1__PendingAction *wanted);

/* Appends a shallow copy of @action with the next ID, and returns that. NULL: the list is full. */
Strongroom__V1__PendingAction *sr_pending_add(struct sr_pending_list *list,
                                              const Strongroom__V1__PendingAction *action);
/* @action may be NULL. It stays valid. */
void sr_pending_remove(struct sr_pending_list *list, const Strongroom__V1__PendingAction *action);

/* Advances the grace periods by @elapsed_ms. None passes its end. */
void sr_pending_elapse(struct sr_pending_list *list, uint64_t elapsed_ms);

/* For a new cluster that is created at @now_ms. It may lack the last cancellations and requests of
 * its predecessor. So the grace periods of @state restart, and the IDs jump ahead like revisions.
 * Its emergency accesses are closed, because the predecessor may have done that. */
void sr_pending_inherit(Strongroom__V1__PolicyState *state, uint64_t now_ms);

#endif
