/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the pending actions in the order of their requests.
 */
#include "storage/state/pending/pending_list.h"

#include "base/check.h"
#include "base/cleanup.h"

void sr_pending_open(struct sr_pending_list *list, Strongroom__V1__PolicyState *state)
{
    sr_check(state->n_pending <= SR_PENDING_ACTIONS_MAX); /* checked when it was installed */
    for (size_t i = 0; i < state->n_pending; i++) {
        list->actions[i] = state->pending[i];
    }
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

Strongroom__V1__PendingAction *sr_pending_like(const struct sr_pending_list *list,
                                               const Strongroom__V1__PendingAction *wanted)
{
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

Strongroom__V1__PendingAction *sr_pending_add(struct sr_pending_list *list,
                                              const Strongroom__V1__PendingAction *action)
{
    if (list->state->n_pending == SR_PENDING_ACTIONS_MAX) {
        return NULL;
    }
    sr_check(list->added.id == 0);
    list->added = *action;
    list->added.id = ++list->state->last_id;
    list->actions[list->state->n_pending++] = &list->added;
    return &list->added;
}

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
        uint64_t left_ms = action->grace_period_ms - action->elapsed_ms;
        /* A part of @elapsed_ms precedes an action that is new, so its period starts now. */
        if (action->is_counting) {
            action->elapsed_ms += elapsed_ms < left_ms ? elapsed_ms : left_ms;
        }
        action->is_counting = true;
    }
}

void sr_pending_inherit(Strongroom__V1__PolicyState *state, uint64_t now_ms)
{
    state->last_id = state->last_id > now_ms ? state->last_id : now_ms;
    for (size_t i = 0; i < state->n_pending; i++) {
        state->pending[i]->elapsed_ms = 0;
        state->pending[i]->is_counting = false;
    }
    for (size_t i = 0; i < state->n_emergencies; i++) {
        state->emergencies[i]->is_open = false;
    }
}
