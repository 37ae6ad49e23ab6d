/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the list of pending actions: requests that weaken protection, and so wait for a second
 * administrator or for the end of a grace period, during which they can be canceled.
 *
 * - The list is in the order of the requests, so the oldest due action is carried out first.
 * - An ID is never reused, so a confirmation applies only to what was reviewed.
 * - A grace period counts the time that the leader reports, and does not end at a date. An outage,
 *   in which no administrator can cancel, thus does not use it up (decision 0133).
 */
#include "storage/state/pending/pending_list.h"

#include <string.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "proto/level.h"

void sr_pending_open(struct sr_pending_list *list, Strongroom__V1__PolicyState *state)
{
    sr_check(state->n_pending <= SR_PENDING_TOTAL_MAX); /* checked when it was installed */
    for (size_t i = 0; i < state->n_pending; i++) {
        list->actions[i] = state->pending[i];
    }
    /* The unpacked array has no space for another action. The actions themselves are not copied.
     * They can be modified in place, because @state is the command's own deep copy. */
    state->pending = list->actions;
    list->state = state;
}

Strongroom__V1__PendingAction *sr_pending_by_id(const struct sr_pending_list *list, uint64_t id)
{
    for (size_t i = 0; i < list->state->n_pending; i++) {
        if (list->actions[i]->id == id) {
            return list->actions[i];
        }
    }
    return NULL;
}

/* A retried request has no ID, and finds its action in this way. It would otherwise add a second
 * one, which would survive the cancellation of the first. */
Strongroom__V1__PendingAction *sr_pending_like(const struct sr_pending_list *list,
                                               const Strongroom__V1__PendingAction *wanted)
{
    /* The object of an action is what it changes, such as one index or one legal hold. It includes
     * the kind, so actions of different kinds never match. */
    SR_AUTO(sr_buf_close) struct sr_buf object = {0};
    SR_AUTO(sr_buf_close) struct sr_buf other = {0};
    sr_action_append_object(wanted, &object);
    for (size_t i = 0; i < list->state->n_pending; i++) {
        sr_buf_clear(&other);
        sr_action_append_object(list->actions[i], &other);
        if (sr_bytes_equal(sr_buf_bytes(&object), sr_buf_bytes(&other))) {
            return list->actions[i];
        }
    }
    return NULL;
}

/* Returns the limit of the kind of @action, or 0 if that shares the limit of administrators. */
static size_t own_limit(const Strongroom__V1__PendingAction *action, unsigned level)
{
    if (level < SR_LEVEL_APPROVALS) {
        return 0;
    }
    switch (action->kind_case) {
    case SR_ACTION_KIND(RELEASE_HOLD):
        return SR_PENDING_RELEASES_MAX;
    case SR_ACTION_KIND(PURGE):
        return SR_PENDING_PURGES_MAX;
    case SR_ACTION_KIND(SHORTEN_RETENTION):
        return SR_PENDING_SHORTENINGS_MAX;
    default:
        return 0;
    }
}

bool sr_pending_share_limit(const Strongroom__V1__PendingAction *a,
                            const Strongroom__V1__PendingAction *b, unsigned level)
{
    return a->kind_case == b->kind_case || (own_limit(a, level) == 0 && own_limit(b, level) == 0);
}

/* Returns the packed size of @action, with space for the longest approver. */
static size_t reserved_bytes(const Strongroom__V1__PendingAction *action)
{
    return protobuf_c_message_get_packed_size(&action->base) - strlen(action->approver) +
           SR_ACTOR_BYTES_MAX;
}

bool sr_pending_has_space(const Strongroom__V1__PolicyState *state,
                          const Strongroom__V1__PendingAction *action, unsigned level)
{
    size_t count = 1;
    size_t bytes = reserved_bytes(action);
    for (size_t i = 0; i < state->n_pending; i++) {
        if (sr_pending_share_limit(state->pending[i], action, level)) {
            count++;
            bytes += reserved_bytes(state->pending[i]);
        }
    }
    if (state->n_pending == SR_PENDING_TOTAL_MAX) {
        return false;
    }
    return own_limit(action, level) == 0
               ? count <= SR_PENDING_ACTIONS_MAX
               : count <= own_limit(action, level) && bytes <= SR_PENDING_KIND_BYTES_MAX;
}

Strongroom__V1__PendingAction *sr_pending_add(struct sr_pending_list *list,
                                              const Strongroom__V1__PendingAction *action)
{
    sr_check(list->state->pending == list->actions);         /* as sr_pending_open has left it */
    sr_check(list->state->n_pending < SR_PENDING_TOTAL_MAX); /* sr_pending_has_space */
    /* The list has memory for one new action. A second one would overwrite it. */
    sr_check(list->added.id == 0);
    /* The copy is shallow, so what @action points to must stay valid until the state is installed,
     * which packs it. */
    list->added = *action;
    list->added.id = ++list->state->last_id;
    list->actions[list->state->n_pending++] = &list->added;
    return &list->added;
}

Strongroom__V1__PendingAction *sr_pending_edit(struct sr_pending_list *list,
                                               const Strongroom__V1__PendingAction *action)
{
    sr_check(list->added.id == 0);
    list->added = *action;
    for (size_t i = 0; i < list->state->n_pending; i++) {
        list->actions[i] = list->actions[i] == action ? &list->added : list->actions[i];
    }
    return &list->added;
}

/* The action is not freed, because callers still describe it in the audit entry. NULL matches
 * nothing, so the result of a search can be passed directly. */
void sr_pending_remove(struct sr_pending_list *list, const Strongroom__V1__PendingAction *action)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->state->n_pending; i++) {
        if (list->actions[i] != action) {
            list->actions[kept++] = list->actions[i];
        }
    }
    list->state->n_pending = kept;
}

void sr_pending_elapse(struct sr_pending_list *list, uint64_t elapsed_ms)
{
    for (size_t i = 0; i < list->state->n_pending; i++) {
        Strongroom__V1__PendingAction *action = list->actions[i];
        /* An action is due when the two times are equal, and a state with more elapsed time is
         * invalid. */
        uint64_t left_ms = action->grace_period_ms - action->elapsed_ms;
        /* A part of @elapsed_ms precedes an action that is new, so its period starts now. */
        if (action->is_counting) {
            action->elapsed_ms += elapsed_ms < left_ms ? elapsed_ms : left_ms;
        }
        action->is_counting = true;
    }
}

/* Adapts @state to a cluster that a restore or a promotion creates, which may lack the last changes
 * of its predecessor. */
void sr_pending_inherit(Strongroom__V1__PolicyState *state, uint64_t now_ms)
{
    /* The cluster from which this state comes may have assigned later IDs. The time in milliseconds
     * is far above those, so the confirmation of a lost request cannot match a new one. */
    state->last_id = state->last_id > now_ms ? state->last_id : now_ms;
    for (size_t i = 0; i < state->n_pending; i++) {
        /* A cancellation may have been lost, so administrators get a whole period to repeat it. */
        state->pending[i]->elapsed_ms = 0;
        state->pending[i]->is_counting = false;
    }
    for (size_t i = 0; i < state->n_emergencies; i++) {
        /* Likewise, the previous cluster may have closed this emergency access to a subject. */
        state->emergencies[i]->is_open = false;
    }
}
