/* SPDX-License-Identifier: Apache-2.0
 *
 * Confirms, cancels, and expires pending actions. One table leads to the feature of each kind, so a
 * new kind needs a row here, and its name and object in proto/pending_action.c.
 */
#include "storage/state/policy/pending_command.h"

#include <inttypes.h>

#include "base/check.h"
#include "proto/generation.h"
#include "storage/state/backup/backups.h"
#include "storage/state/control/stamp.h"
#include "storage/state/policy/access_command.h"
#include "storage/state/policy/admission.h"
#include "storage/state/policy/discard.h"
#include "storage/state/policy/hold_command.h"
#include "storage/state/policy/identities.h"
#include "storage/state/policy/identity_command.h"
#include "storage/state/policy/index_command.h"
#include "storage/state/policy/merge_action.h"
#include "storage/state/policy/purge_command.h"
#include "storage/state/policy/settings_command.h"
#include "storage/state/policy/step_internal.h"

struct action_handlers {
    /* Adds the object of @action to the audit entry. NULL: there is nothing to add. */
    void (*describe)(const struct sr_policy_step *step,
                     const Strongroom__V1__PendingAction *action);
    sr_action_carry_out_fn *carry_out;
    bool is_for_privacy_officers; /* they may confirm and cancel it too */
};

static const struct action_handlers kinds[] = {
    [SR_ACTION_KIND(POLICY)] = {NULL, sr_settings_carry_out, false},
    [SR_ACTION_KIND(DISCARD)] = {sr_discard_describe, sr_discard_carry_out, false},
    [SR_ACTION_KIND(MERGE)] = {sr_merge_action_describe, sr_merge_action_carry_out, false},
    [SR_ACTION_KIND(REINSTATE)] = {sr_identity_describe_reinstatement, sr_identity_reinstate,
                                   false},
    [SR_ACTION_KIND(DROP_INDEX)] = {sr_index_describe_drop, sr_index_carry_out_drop, false},
    [SR_ACTION_KIND(CREATE_INDEX)] = {sr_index_describe_create, sr_index_carry_out_create, false},
    [SR_ACTION_KIND(ACCESS)] = {sr_access_describe, sr_access_carry_out, false},
    [SR_ACTION_KIND(RELEASE_HOLD)] = {sr_hold_describe_release, sr_hold_carry_out_release, true},
    [SR_ACTION_KIND(PURGE)] = {sr_purge_describe, sr_purge_decide, true},
};

/* A state with an action of an unknown kind is never installed (sr_policy_state_check). */
static const struct action_handlers *handlers_of(const Strongroom__V1__PendingAction *action)
{
    size_t kind = (size_t)action->kind_case;
    sr_check(kind < sizeof(kinds) / sizeof(kinds[0]) && kinds[kind].carry_out != NULL);
    return &kinds[kind];
}

static void describe_action(struct sr_policy_step *step, const char *operation,
                            const Strongroom__V1__PendingAction *action)
{
    const struct action_handlers *handlers = handlers_of(action);
    sr_step_name_action(step, operation, action);
    if (handlers->describe != NULL) {
        handlers->describe(step, action);
    }
}

/* The state may have changed since the request, so this can set step->error. */
static int carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action,
                     const char *operation)
{
    describe_action(step, operation, action);
    SR_TRY(handlers_of(action)->carry_out(step, action));
    if (step->awaits_witnesses) {
        step->pending_id = action->id;
    } else {
        sr_pending_remove(&step->pending, action);
    }
    return SR_OK;
}

int sr_pending_confirm(struct sr_policy_step *step,
                       const Strongroom__V1__PendingActionRequest *request)
{
    const char *operation = "pending.confirm";
    Strongroom__V1__PendingAction *action = sr_pending_by_id(&step->pending, request->id);
    struct sr_audit_description *description = sr_step_name_entry(step, operation);
    if (action == NULL) {
        step->error = SR_API_ACTION_NOT_PENDING;
    } else if (sr_policy_may_confirm(step->store, action->requester, step->command->actor,
                                     handlers_of(action)->is_for_privacy_officers)) {
        SR_TRY(carry_out(step, action, operation));
    } else {
        step->error = SR_API_SECOND_APPROVER;
        describe_action(step, operation, action);
    }
    sr_audit_detail_text(description, "reason", request->reason);
    return SR_OK;
}

void sr_pending_cancel(struct sr_policy_step *step,
                       const Strongroom__V1__PendingActionRequest *request)
{
    const char *operation = "pending.cancel";
    const Strongroom__V1__PendingAction *action = sr_pending_by_id(&step->pending, request->id);
    struct sr_audit_description *description = sr_step_name_entry(step, operation);
    if (action == NULL) {
        step->error = SR_API_ACTION_NOT_PENDING;
    } else if (!handlers_of(action)->is_for_privacy_officers &&
               sr_policy_admits_only_as_officer(step->store, step->command)) {
        step->error = SR_API_NOT_ADMINISTRATOR;
        describe_action(step, operation, action);
    } else {
        sr_pending_remove(&step->pending, action);
        describe_action(step, operation, action);
    }
    sr_audit_detail_text(description, "reason", request->reason);
}

static int advance_erasures(struct sr_policy_step *step, uint64_t elapsed_ms)
{
    SR_SHARED const Strongroom__ErasureState *state =
        sr_system_record_current(step->store, SR_SYSTEM_ERASURE);
    bool has_hidden = state->hidden_count > 0 && !sr_erasure_is_inherited(step->store, state);
    Strongroom__ErasureElapse elapse = STRONGROOM__ERASURE_ELAPSE__INIT;
    elapse.elapsed_ms = elapsed_ms;
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(ELAPSE, elapse, &elapse);
    return has_hidden ? sr_erasure_apply(step->change, &change, step->command->wall_ms,
                                         &(struct sr_reply){0}, &step->error, step->err)
                      : SR_OK;
}

/* Whether an unread remainder can have a reason not to carry out @action: a legal hold, the renewal
 * of one, or the cancellation of an action that this cluster has inherited. */
static bool depends_on_remainders(const struct sr_policy_step *step,
                                  const Strongroom__V1__PendingAction *action)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(step->store, SR_SYSTEM_MEMBERSHIP);
    Strongroom__Generation generation =
        sr_generation_of(membership, membership->lineage, step->store->options.cluster_id);
    return action->kind_case == SR_ACTION_KIND(PURGE) ||
           action->kind_case == SR_ACTION_KIND(RELEASE_HOLD) ||
           (action->kind_case != SR_ACTION_KIND(MERGE) && action->time_ms < generation.start_ms);
}

/* Returns the oldest action that is due, or NULL. One that waits for a remainder must not delay
 * later actions, one of which may merge or discard that remainder. */
static Strongroom__V1__PendingAction *find_due(const struct sr_policy_step *step)
{
    for (size_t i = 0; i < step->next.n_pending; i++) {
        Strongroom__V1__PendingAction *action = step->next.pending[i];
        if (action->elapsed_ms == action->grace_period_ms && !sr_action_is_decided(action) &&
            !(depends_on_remainders(step, action) && sr_apply_may_lack_holds(step->store))) {
            return action;
        }
    }
    return NULL;
}

int sr_pending_advance(struct sr_policy_step *step, uint64_t elapsed_ms)
{
    /* Only time in which an administrator could cancel counts. */
    if (sr_identities_lack_administrator(step->current, &step->next)) {
        step->store->apply_context->audit.skip_entry = true;
        return SR_OK;
    }
    sr_pending_elapse(&step->pending, elapsed_ms);
    Strongroom__V1__PendingAction *due = find_due(step);
    SR_TRY(advance_erasures(step, elapsed_ms));
    struct sr_audit_context *audit = &step->store->apply_context->audit;
    audit->skip_entry = due == NULL;
    if (due != NULL) {
        sr_control_set_author(step->store, due->requester); /* and not the leader */
        SR_TRY(carry_out(step, due, "pending.expire"));
    }
    if (due != NULL && step->error != SR_API_NONE) { /* it would fail again, so it is dropped */
        sr_audit_detail(&audit->description, "failed", "%s", sr_audit_outcome(step->error));
        step->error = SR_API_NONE;
    }
    return SR_OK;
}
