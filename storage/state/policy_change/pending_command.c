/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides pending actions. These are requests that weaken protection, and so wait, in case they
 * come from a stolen certificate (decision 0151). An action is carried out when a second person
 * confirms it, or a grace period after a listed approver has approved it. Otherwise it expires at
 * the end of its grace period (decision 0400). Below feature level 2, it is carried out then
 * instead. One person is enough to cancel it.
 *
 * The leader reports the elapsed time in commands. So all members agree on when an action is due,
 * and an outage does not use up the period. Each command carries out at most one action, because
 * its step has memory for only one.
 *
 * One table leads to the feature of each kind. A new kind needs a row here, its name and object in
 * proto/pending_action.c, and cases in sr_policy_state_check and api_effects_of_action.
 */
#include "storage/state/policy_change/pending_command.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "proto/generation.h"
#include "proto/level.h"
#include "proto/rejection.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/backup/backups.h"
#include "storage/state/control/stamp.h"
#include "storage/state/erasure/erasure_command.h"
#include "storage/state/erasure/register.h"
#include "storage/state/policy/admission.h"
#include "storage/state/policy/confirmation.h"
#include "storage/state/policy/identities.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy_change/access_command.h"
#include "storage/state/policy_change/discard.h"
#include "storage/state/policy_change/hold_command.h"
#include "storage/state/policy_change/identity_command.h"
#include "storage/state/policy_change/index_command.h"
#include "storage/state/policy_change/merge_action.h"
#include "storage/state/policy_change/purge_command.h"
#include "storage/state/policy_change/retention_command.h"
#include "storage/state/policy_change/settings_command.h"
#include "storage/state/policy_change/step_internal.h"
#include "storage/state/subject/erasure_state.h"

struct action_handlers {
    /* Adds the object of @action to the audit entry. NULL: there is nothing to add. */
    void (*describe)(const struct sr_policy_step *step,
                     const Strongroom__V1__PendingAction *action);
    sr_action_carry_out_fn *carry_out;
    bool is_for_privacy_officers; /* they may confirm and cancel it too */
};

/* A policy has no `describe`, because sr_settings_carry_out describes the version that it installs.
 * A privacy officer is a user who handles holds and erasures, but is no administrator, and so must
 * not decide changes of settings or access. */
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
    [SR_ACTION_KIND(SHORTEN_RETENTION)] = {sr_retention_describe_shortening, sr_retention_shorten,
                                           true},
};

/* A state with an action of an unknown kind is never installed (sr_policy_state_check). */
static const struct action_handlers *handlers_of(const Strongroom__V1__PendingAction *action)
{
    size_t kind = (size_t)action->kind_case;
    sr_check(kind < sizeof(kinds) / sizeof(kinds[0]) && kinds[kind].carry_out != NULL);
    return &kinds[kind];
}

bool sr_pending_is_for_privacy_officers(const Strongroom__V1__PendingAction *action)
{
    return handlers_of(action)->is_for_privacy_officers;
}

bool sr_pending_has_revoked_requester(const struct sr_policy_cache *cache,
                                      const Strongroom__V1__PolicyState *state,
                                      const Strongroom__V1__PendingAction *action)
{
    return !sr_action_is_decided(action) &&
           (sr_policy_cache_revokes(cache, action->requester_revocation_id) ||
            sr_identities_lost_issuer(state, action->requester));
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

/* The state may have changed since the request, so this can reject @action. It then stays in the
 * list, so that a confirmation can be repeated once the obstacle is gone. sr_pending_advance drops
 * a rejected action itself. */
static int carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action,
                     const char *operation)
{
    describe_action(step, operation, action);
    /* A revocation list cancels the actions of its certificates at once. But a merge or a takeover
     * can also bring a revocation, and a thief's action must not take effect then either.
     *
     * A decided purge is exempt, because it was already confirmed or due, and no longer rests on
     * its requester alone. */
    if (sr_pending_has_revoked_requester(step->store->apply_context->policy, &step->next, action)) {
        return sr_reject(step->err, SR_API_REQUESTER_REVOKED);
    }
    SR_TRY(handlers_of(action)->carry_out(step, action));
    /* A purge stays in the list until the backup targets and the standbys have the decision.
     * Otherwise a takeover could bring the removed versions back. */
    if (step->awaits_witnesses) {
        step->pending_id = action->id;
    } else {
        sr_pending_remove(&step->pending, action);
    }
    if (action->kind_case == SR_ACTION_KIND(ACCESS) ||
        action->kind_case == SR_ACTION_KIND(POLICY)) {
        sr_access_cancel_orphaned_actions(step);
    }
    return SR_OK;
}

/* Whether @action has an approver who is still trusted. */
static bool is_approved(const Strongroom__V1__PolicyState *state,
                        const Strongroom__V1__PendingAction *action)
{
    return action->approver[0] != 0 && !sr_identities_is_revoked_author(state, action->approver) &&
           !sr_identities_lost_issuer(state, action->approver);
}

/* Records the approval of @action, and starts the time in which it can be undone. The operator of
 * an identity provider can pose as both people, so this must not take effect at once. */
static void approve(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    describe_action(step, "pending.approve", action);
    step->pending_id = action->id;
    if (!is_approved(&step->next, action)) { /* a repetition must not extend that time */
        action = sr_pending_edit(&step->pending, action);
        action->approver = sr_step_requester(step);
        action->elapsed_ms = 0;
        action->is_counting = false;
        step->is_changed = true;
    }
}

static int confirm(struct sr_policy_step *step, uint64_t id)
{
    const char *operation = "pending.confirm";
    Strongroom__V1__PendingAction *action = sr_pending_by_id(&step->pending, id);
    /* A rejected confirmation is audited too, so the entry is named before the checks. */
    (void)sr_step_name_entry(step, operation);
    if (action == NULL) {
        return sr_reject(step->err, SR_API_ACTION_NOT_PENDING);
    }
    /* A command without a caller is a voter's own, whose configuration lists the action. A person
     * who can write that file controls the cluster anyway, and so can stand in for a second
     * administrator who is absent, or whose key is stolen (decision 0317). */
    if (step->command->user == NULL) {
        sr_control_set_author(step->store, action->requester);
        return carry_out(step, action, operation);
    }
    /* The approver is the name in the certificate, and not the user of a login, whose password the
     * requester could have set. */
    struct sr_confirmation confirmation =
        sr_confirmation_of(step->store, action->requester, step->command->actor,
                           handlers_of(action)->is_for_privacy_officers);
    enum sr_api_error error = sr_confirmation_decide(&confirmation);
    if (error != SR_API_NONE && !sr_action_is_decided(action) &&
        sr_approval_is_allowed(&confirmation)) {
        approve(step, action);
        return SR_OK;
    }
    if (error != SR_API_NONE) {
        describe_action(step, operation, action);
        return sr_reject(step->err, error);
    }
    return carry_out(step, action, operation);
}

int sr_pending_confirm(struct sr_policy_step *step,
                       const Strongroom__V1__PendingActionRequest *request)
{
    int status = confirm(step, request->id);
    /* The reason is audited even after a rejection. It is added last, because an action that writes
     * audit entries of its own clears the description. */
    sr_audit_detail_text(sr_step_entry(step), "reason", request->reason);
    return status;
}

int sr_pending_cancel(struct sr_policy_step *step,
                      const Strongroom__V1__PendingActionRequest *request)
{
    const char *operation = "pending.cancel";
    const Strongroom__V1__PendingAction *action = sr_pending_by_id(&step->pending, request->id);
    struct sr_audit_description *description = sr_step_name_entry(step, operation);
    if (action != NULL) {
        describe_action(step, operation, action);
    }
    sr_audit_detail_text(description, "reason", request->reason);
    if (action == NULL) {
        return sr_reject(step->err, SR_API_ACTION_NOT_PENDING);
    }
    /* Privacy officers handle only holds, purges, and dates here. The command has just an ID, so
     * its authorization could not check the kind of the action. */
    if (!handlers_of(action)->is_for_privacy_officers &&
        sr_policy_admits_only_as_officer(step->store, step->command)) {
        return sr_reject(step->err, SR_API_NOT_ADMINISTRATOR);
    }
    /* A cancellation keeps the current protection, so it needs no second person. Even a decided
     * purge can be canceled, because it has removed nothing yet. */
    sr_pending_remove(&step->pending, action);
    return SR_OK;
}

/* Hidden subjects and undecided requests have their clock in the erasure state, but use the same
 * reports of time. They do not advance while that state still belongs to the previous cluster. */
static int advance_erasures(struct sr_policy_step *step, uint64_t elapsed_ms)
{
    SR_SHARED const Strongroom__ErasureState *state =
        sr_system_record_current(step->store, SR_SYSTEM_ERASURE);
    bool is_needed = (state->hidden_count > 0 || sr_register_open_count(step->store) > 0) &&
                     !sr_erasure_is_inherited(step->store, state);
    Strongroom__ErasureElapse elapse = STRONGROOM__ERASURE_ELAPSE__INIT;
    elapse.elapsed_ms = elapsed_ms;
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(ELAPSE, elapse, &elapse);
    return is_needed ? sr_erasure_apply(step->change, &change, step->command->wall_ms,
                                        &(struct sr_reply){0}, step->err)
                     : SR_OK;
}

/* Whether an unread remainder can have a reason not to carry out @action: a legal hold, the renewal
 * of one, a later retain-until date, or the cancellation of an action that this cluster has
 * inherited. A remainder is what a superseded cluster has left in its backups. A merge is exempt,
 * because it is what marks a remainder as read. An action counts as inherited if it was requested
 * before this cluster began. */
static bool depends_on_remainders(const struct sr_policy_step *step,
                                  const Strongroom__V1__PendingAction *action)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(step->store, SR_SYSTEM_MEMBERSHIP);
    Strongroom__Generation generation =
        sr_generation_of(membership, membership->lineage, step->store->options.cluster_id);
    return action->kind_case == SR_ACTION_KIND(PURGE) ||
           action->kind_case == SR_ACTION_KIND(RELEASE_HOLD) ||
           action->kind_case == SR_ACTION_KIND(SHORTEN_RETENTION) ||
           (action->kind_case != SR_ACTION_KIND(MERGE) && action->time_ms < generation.start_ms);
}

/* Whether @action is dropped at the end of its grace period, instead of being carried out. */
static bool lacks_consent(const struct sr_policy_step *step,
                          const Strongroom__V1__PendingAction *action)
{
    return sr_apply_feature_level(step->store) >= SR_LEVEL_APPROVALS &&
           !is_approved(&step->next, action);
}

/* Returns the oldest action that is due, or NULL. One that waits for a remainder must not delay
 * later actions, one of which may merge or discard that remainder. A decided purge is skipped too,
 * because the leader finishes it with another command. */
static Strongroom__V1__PendingAction *find_due(const struct sr_policy_step *step)
{
    for (size_t i = 0; i < step->next.n_pending; i++) {
        Strongroom__V1__PendingAction *action = step->next.pending[i];
        if (action->elapsed_ms == action->grace_period_ms && !sr_action_is_decided(action) &&
            (lacks_consent(step, action) || !depends_on_remainders(step, action) ||
             !sr_apply_may_lack_holds(step->store))) {
            return action;
        }
    }
    return NULL;
}

int sr_pending_advance(struct sr_policy_step *step, uint64_t elapsed_ms)
{
    /* While all administrators are revoked, none could cancel, so that time does not count.
     * Otherwise a thief's request could become due unopposed. */
    if (sr_identities_lack_administrator(step->current, &step->next)) {
        step->store->apply_context->audit->skip_entry = true;
        return SR_OK;
    }
    sr_pending_elapse(&step->pending, elapsed_ms);
    Strongroom__V1__PendingAction *due = find_due(step);
    SR_TRY(advance_erasures(step, elapsed_ms));
    struct sr_audit_context *audit = step->store->apply_context->audit;
    /* The leader repeats this command about every ten seconds while anything is pending, so the
     * passing of time alone is not audited. */
    audit->skip_entry = due == NULL;
    if (due == NULL) {
        return SR_OK;
    }
    if (lacks_consent(step, due)) {
        /* Earlier entries have the name pending.expire for an action that has taken effect. */
        describe_action(step, "pending.timeout", due);
        sr_pending_remove(&step->pending, due);
        return SR_OK;
    }
    (void)snprintf(audit->approver, sizeof(audit->approver), "%s", due->approver);
    /* The leader has proposed this command, but the control rows that record the change must name
     * its requester. */
    sr_control_set_author(step->store, due->requester);
    int status = carry_out(step, due, "pending.expire");
    if (status == SR_COMMAND_REJECTED) {
        /* The action is dropped, and the command succeeds. Otherwise each later command would be
         * rejected for the same action, and the grace periods of the others would stand still. */
        sr_pending_remove(&step->pending, due);
        sr_audit_detail(&audit->description, "failed", "%s",
                        sr_audit_outcome(sr_rejection(status, step->err)));
    }
    return sr_ignore_rejection(status);
}
