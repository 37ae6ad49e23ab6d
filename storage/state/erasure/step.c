/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that erase one subject (decision 0079).
 *
 *    visible ──erase──► undecided ──approve──► hidden ──confirm, destroy──► deleted, and its key
 *       ▲                │  ▲  └──────────confirm─┼───────────────────────► marked for destruction
 *       ├─cancel, expire─┘  └──────suspend────────┤
 *       └──────────────────cancel─────────────────┘
 *
 * An undecided request is only a row of the register (register.h). The cluster itself approves a
 * limited number of erasures that no retention opposes, and without a grace period, it destroys the
 * key at once (decision 0401). Below feature level 2, there is no register, and each request hides
 * its subject.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of steps 1,
 * 2, and 3.
 */
#include "storage/state/erasure/step.h"

#include <stdio.h>
#include <string.h>

#include "proto/command.h"
#include "proto/erasure.pb-c.h"
#include "proto/level.h"
#include "proto/rejection.h"
#include "proto/subject.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/control/stamp.h"
#include "storage/state/core/context.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/erasure/step_internal.h"
#include "storage/state/policy/confirmation.h"
#include "storage/state/policy/policy_state.h"

static enum sr_api_error prepare(struct step *step)
{
    const Strongroom__ErasureErase *command = step->command;
    struct sr_bytes subject = sr_bytes_from(command->subject);
    /* The name must be exactly one subject, because its records share one key, and cannot be erased
     * in part. UINT32_MAX selects the patterns of all epochs. A match is never longer than a key,
     * so it fits in step->end. */
    if (subject.size == 0 ||
        sr_subject_patterns_match(step->change.patterns, subject, UINT32_MAX) != subject.size) {
        return SR_API_NOT_A_SUBJECT;
    }
    if (command->reason[0] == 0 || strlen(command->reason) > SR_ERASURE_TEXT_BYTES_MAX) {
        return SR_API_REASON_INVALID;
    }
    if (strlen(command->reference) > SR_ERASURE_REFERENCE_BYTES_MAX) {
        return SR_API_REASON_INVALID;
    }
    if (strlen(command->requester) > SR_ACTOR_BYTES_MAX) {
        return SR_API_ERASURE_INVALID;
    }
    /* A subject ends with a slash, so raising that byte gives the end of its key range. */
    memcpy(step->end, subject.data, subject.size);
    step->end[subject.size - 1] = '/' + 1;
    step->keys = (struct sr_interval){subject, {step->end, subject.size}};
    step->subject = sr_subject_named(sr_view_cipher(step->change.view), subject);
    step->hidden = sr_hidden_subject_ref(sr_view_find_hidden(step->change.view, subject));
    /* Even a subject without a key needs a row, which marks it as hidden or erased. */
    if (!sr_subjects_has_space(step->table, step->subject.id)) {
        return SR_API_TOO_MANY_SUBJECTS;
    }
    return sr_erasure_may_advance(step->builder, command->random) ? SR_API_NONE
                                                                  : SR_API_ERASURE_INVALID;
}

/* ---- Checks ---- */

/* Rejects the erasure of a subject that has been written since the caller listed it. */
static int check_unchanged(struct step *step, struct sr_err *err)
{
    if (step->own_date.revision > step->command->unchanged_since) { /* it may no longer be due */
        return sr_reject(err, SR_API_SUBJECT_CHANGED);
    }
    SR_TRY(sr_erase_scan_writes(step, err));
    if (step->last_write.time_ms == SR_LAST_WRITE_UNKNOWN) {
        return sr_reject(err, SR_API_SUBJECT_TOO_LARGE);
    }
    if (step->last_write.revision > step->command->unchanged_since) {
        return sr_reject(err, SR_API_SUBJECT_CHANGED);
    }
    return SR_OK;
}

/* Rejects a decision if the caller has reviewed an earlier request. Below feature level 2, no node
 * proposes a cancellation with that revision. */
static int check_reviewed(const struct step *step, struct sr_err *err)
{
    int64_t reviewed = step->command->unchanged_since;
    int64_t current = step->hidden != NULL ? step->hidden->revision : step->request.record.revision;
    return reviewed > 0 && current > reviewed ? sr_reject(err, SR_API_SUBJECT_CHANGED) : SR_OK;
}

/* Checks that the caller is a second person. The requester never counts, or one stolen certificate
 * would be enough. With @only_approves, a grace period follows, so a listed approver counts too. */
static int check_second_person(const struct step *step, bool only_approves, struct sr_err *err)
{
    struct sr_store *store = step->change.store;
    const char *requester =
        step->hidden != NULL ? step->hidden->requester : step->request.record.request->author;
    /* The argument `true` also admits a privacy officer, besides the administrators. */
    struct sr_confirmation confirmation =
        sr_confirmation_of(store, requester, step->command->requester, true);
    if (only_approves && sr_approval_is_allowed(&confirmation)) {
        return SR_OK;
    }
    return sr_reject(err, sr_confirmation_decide(&confirmation));
}

/* Stopping an erasure that has deleted some records would leave a part of a person. */
static bool has_begun(const struct step *step)
{
    return step->hidden != NULL && step->hidden->deleted > 0;
}

/* A legal hold is checked at each step, because it can be placed during the grace period. */
static bool is_held(const struct step *step)
{
    SR_AUTO(sr_retention_close)
    struct sr_retention retention = sr_view_retention(step->change.view);
    return !has_begun(step) && sr_hold_set_protects(retention.holds, step->keys.begin);
}

/* Whether the subject has a request that has neither hidden nor erased it. */
static bool is_undecided(const struct step *step)
{
    return step->request.exists && sr_request_is_undecided(sr_register_state(
                                       step->change.view, &step->builder->state, &step->request));
}

/* Whether the subject's retain-until date or its period has not expired. The request must have been
 * reviewed in this step. */
static bool is_retained(const struct step *step)
{
    const Strongroom__ErasureRecord *record = &step->request.record;
    return record->own_date == STRONGROOM__RETAIN_UNTIL__DATE_AHEAD ||
           record->retained_until_ms > sr_erase_checked_now_ms(step);
}

/* Whether an approver who was @shown that review would have to look at the @current one. */
static bool has_grown(const Strongroom__ErasureRecord *shown,
                      const Strongroom__ErasureRecord *current)
{
    /* An unknown end is an upper bound, which moves with the time of the review. */
    bool is_retained_longer =
        !current->retention_unknown && current->retained_until_ms > shown->retained_until_ms;
    bool has_new_date =
        current->own_date == STRONGROOM__RETAIN_UNTIL__DATE_AHEAD &&
        (shown->own_date != current->own_date || shown->date_revision != current->date_revision);
    return is_retained_longer || has_new_date ||
           current->retention_unknown > shown->retention_unknown ||
           (!current->has_more_records && current->records > shown->records);
}

/* Updates the review of the request, and returns whether it has grown. A change of the policy
 * creates no revision, so the request then gets a higher one in any case. Otherwise an approver
 * with the earlier review would pass. */
static bool update_review(struct step *step, uint64_t last_write_ms)
{
    const Strongroom__ErasureRecord shown = step->request.record;
    Strongroom__ErasureRecord *current = &step->request.record;
    sr_erase_note_review(step, step->records, last_write_ms);
    bool is_larger = step->request.exists && has_grown(&shown, current);
    current->revision += is_larger && current->revision == shown.revision;
    return is_larger;
}

/* ---- Requests ---- */

/* Returns the decision that the command stands for. */
static Strongroom__ErasureStep decision_of(const struct step *step)
{
    return sr_erasure_step_of(step->wall_ms, step->command->requester, step->command->reason);
}

static void set_approval(struct step *step, Strongroom__ErasureStep approval)
{
    step->request.approval = approval;
    step->request.record.approval = &step->request.approval;
    step->stores_request = true;
}

/* Like sr_erase_destroy, and records @decision, unless an earlier step of a large subject has done
 * so. */
static int destroy_as(struct step *step, Strongroom__ErasureStep decision, struct sr_err *err)
{
    if (!has_begun(step) && (step->hidden == NULL || step->hidden->grace_period_ms > 0)) {
        step->request.destruction = decision;
        step->request.record.destruction = &step->request.destruction;
    }
    step->stores_request = true;
    return sr_erase_destroy(step, err);
}

/* Responds to a request for a subject that is erased already. Another erasure would contradict its
 * certificate, and an error would fail the retries of an application. Sets @ret_is_erased. */
static int repeat_if_erased(struct step *step, bool *ret_is_erased, struct sr_err *err)
{
    const Strongroom__ErasureState *state = &step->builder->state;
    struct sr_subject_info info = sr_subjects_info(step->table, step->subject.id);
    SR_SHARED Strongroom__ErasureCertificate *certificate = NULL;
    SR_TRY(sr_register_certificate(step->change.view, step->subject.id, &certificate, err));
    *ret_is_erased = !info.has_key && step->records == 0 &&
                     (info.erased != 0 || (certificate != NULL && !step->request.exists));
    if (!*ret_is_erased) {
        return SR_OK;
    }
    Strongroom__ErasureEntry entry = STRONGROOM__ERASURE_ENTRY__INIT;
    entry.subject = step->command->subject;
    entry.number = sr_erasure_is_pending(state, info.erased) ? state->erasures : state->completed;
    entry.key_epoch = info.erased;
    sr_erase_reply_erased(step, &entry);
    /* Under the name of a request, the entry would pass for a second erasure. */
    struct sr_audit_description *description =
        &step->change.store->apply_context->audit->description;
    sr_buf_append_text(&description->operation, "erasure.repeat");
    sr_audit_detail_text(description, "reason", step->command->reason);
    sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_ABOUT, step->keys.begin);
    return SR_OK;
}

/* Counts one of the day's erasures without an approver. Returns false if none is left. */
static bool take_allowance(struct step *step)
{
    Strongroom__ErasureState *state = &step->builder->state;
    const struct sr_policy *policy = sr_policy_current(step->change.store);
    uint64_t day = step->wall_ms / SR_DAY_MS;
    /* The clocks of two nodes can differ. If each change of the day counted, a caller could
     * alternate between them around midnight. A much earlier day shows that a clock had jumped
     * ahead. */
    if (day > state->unapproved_day || day + 1 < state->unapproved_day) {
        state->unapproved_day = day;
        state->unapproved_count = 0;
    }
    uint64_t limit = policy != NULL ? sr_policy_unapproved_erasures_per_day(policy)
                                    : SR_UNAPPROVED_ERASURES_DEFAULT;
    if (state->unapproved_count >= limit) {
        return false;
    }
    state->unapproved_count++;
    return true;
}

/* Stores the request for a later decision. The command is rejected all the same, because a client
 * of an earlier version would take any success to mean that the subject is hidden. */
static int defer(struct step *step, bool is_changed, uint64_t last_write_ms, struct sr_err *err)
{
    struct sr_store *store = step->change.store;
    const Strongroom__ErasureState *state = &step->builder->state;
    uint64_t decided = state->hidden_count + (state->erasures - state->completed);
    if (!step->request.exists &&
        sr_register_open_count(store) >= decided + SR_UNDECIDED_ERASURES_MAX) {
        return sr_reject(err, SR_API_TOO_MANY_PENDING);
    }
    sr_erase_audit_erasure(step, step->records, last_write_ms);
    store->apply_context->audit->erasure.awaits_approval = true;
    if (is_held(step) && step->request.record.expires_ms != 0) {
        sr_register_suspend(store, &step->request,
                            sr_erasure_step_of(step->wall_ms, "", SR_REASON_HELD));
    } else if (is_changed) { /* each change of a row makes a backup due */
        sr_register_store(store, &step->request);
    }
    return sr_reject(err, is_held(step) ? SR_API_SUBJECT_HELD : SR_API_ERASURE_PENDING);
}

static int begin_request(struct step *step, struct sr_err *err)
{
    SR_SHARED Strongroom__ErasureRecord *previous = NULL;
    SR_TRY(sr_register_last_dropped(step->change.view, step->subject.id, &previous, err));
    /* The expiry and the deadline follow from this time, and must not inherit a jump of the clock.
     */
    Strongroom__ErasureStep request = decision_of(step);
    request.time_ms = sr_erase_checked_now_ms(step);
    sr_register_begin(step->change.store, &step->request, step->keys.begin, request);
    step->request.record.reference = step->command->reference;
    /* An undecided request and its cancellation create no revision. In an idle store, the review of
     * the previous request would therefore pass for that of this one. */
    step->request.record.revision = previous != NULL ? previous->revision + 1 : 0;
    return SR_OK;
}

/* Handles a request for a visible subject, from feature level 2 on. */
static int register_request(struct step *step, struct sr_err *err)
{
    struct sr_erasure_request *request = &step->request;
    uint64_t last_write_ms = 0;
    SR_TRY(sr_erase_find_last_write(step, &last_write_ms, err));
    /* A repetition keeps the first requester. But no one can approve the request of a mere
     * password, so another caller can take that over, and then needs a second person too. */
    bool is_changed =
        !request->exists || (!sr_confirmation_is_possible(request->record.request->author) &&
                             sr_confirmation_is_possible(step->command->requester));
    if (!request->exists) {
        SR_TRY(begin_request(step, err));
    } else if (is_changed) {
        request->request = *request->record.request;
        request->request.author = step->command->requester;
        request->record.request = &request->request;
    }
    (void)update_review(step, last_write_ms);
    if (!is_held(step) && sr_erase_grace_period(step) == 0) {
        Strongroom__ErasureStep decision =
            sr_erasure_step_of(step->wall_ms, "", "the policy had no grace period");
        set_approval(step, decision);
        return destroy_as(step, decision, err);
    }
    /* Only a person decides a suspended request. Otherwise an application's next retry would. */
    bool needs_person = is_held(step) || is_retained(step) || request->record.suspension != NULL;
    if (needs_person || !take_allowance(step)) {
        return defer(step, is_changed, last_write_ms, err);
    }
    set_approval(step, sr_erasure_step_of(step->wall_ms, "", "no retention opposed it"));
    return sr_erase_hide(step, err);
}

static int request_erasure(struct step *step, struct sr_err *err)
{
    bool is_erased = false;
    bool is_new = step->hidden == NULL;
    SR_TRY(is_new ? sr_erase_charge(step, err) : SR_OK);
    /* The takeover has already checked the holds, some of which do not prevent an earlier erasure.
     */
    if (step->builder->repeats_erasure) {
        return sr_erase_destroy(step, err);
    }
    SR_TRY(is_new && step->uses_register ? repeat_if_erased(step, &is_erased, err) : SR_OK);
    if (is_erased) {
        return SR_OK;
    }
    if (is_held(step) && !(is_new && step->uses_register)) {
        return sr_reject(err, SR_API_SUBJECT_HELD);
    }
    /* A repeated request changes nothing, and so needs no check. It never destroys a hidden
     * subject, even if the policy no longer has a grace period. That would bypass the second
     * person. */
    if (!is_new) {
        return sr_erase_hide(step, err);
    }
    SR_TRY(step->command->unchanged_since > 0 ? check_unchanged(step, err) : SR_OK);
    if (step->uses_register) {
        return register_request(step, err);
    }
    return sr_erase_grace_period(step) > 0 ? sr_erase_hide(step, err) : sr_erase_destroy(step, err);
}

/* ---- Decisions ---- */

/* Rejects a decision about the hidden subject if the policy now retains it. The leader then
 * suspends the request, which updates its review. */
static int check_retention(struct step *step, struct sr_err *err)
{
    bool is_newly_retained = false;
    if (step->uses_register) {
        SR_TRY(sr_register_is_newly_retained(
            step->change.view, sr_policy_current(step->change.store), &step->request.record,
            sr_erase_checked_now_ms(step), &is_newly_retained, err));
    }
    return is_newly_retained ? sr_reject(err, SR_API_SUBJECT_CHANGED) : SR_OK;
}

/* Examines the visible subject again before a decision takes effect. The approver was shown the
 * stored review, but the person may have been admitted again since then. */
static int review_again(struct step *step, struct sr_err *err)
{
    uint64_t last_write_ms = 0;
    SR_TRY(sr_erase_charge(step, err));
    SR_TRY(sr_erase_find_last_write(step, &last_write_ms, err));
    if (update_review(step, last_write_ms)) {
        sr_register_store(step->change.store, &step->request); /* for the next review */
        return sr_reject(err, SR_API_SUBJECT_CHANGED);
    }
    return SR_OK;
}

/* Starts the grace period, which is the time to undo the approval. */
static int approve(struct step *step, struct sr_err *err)
{
    Strongroom__ErasureStep decision = decision_of(step);
    /* A command without a caller is a voter's own, whose configuration lists the request. A person
     * who can write that file controls the cluster anyway (decision 0317). */
    bool is_from_voter =
        step->change.store->apply_context->caller == NULL && decision.author[0] == 0;
    SR_TRY(is_from_voter ? SR_OK : check_second_person(step, true, err));
    SR_TRY(check_reviewed(step, err));
    SR_TRY(step->hidden == NULL ? review_again(step, err) : check_retention(step, err));
    const Strongroom__ErasureStep *earlier = step->request.record.approval;
    if (step->hidden == NULL || earlier == NULL || earlier->author[0] == 0) {
        set_approval(step, decision);
    }
    return sr_erase_hide(step, err);
}

/* Carries the erasure out now, without a grace period or the rest of it. */
static int confirm(struct step *step, struct sr_err *err)
{
    SR_TRY(check_second_person(step, false, err));
    SR_TRY(check_reviewed(step, err));
    SR_TRY(step->hidden == NULL ? review_again(step, err) : check_retention(step, err));
    if (step->hidden == NULL || step->request.record.approval == NULL) {
        set_approval(step, decision_of(step));
    }
    step->is_confirmed = true;
    return destroy_as(step, decision_of(step), err);
}

static int cancel(struct step *step, struct sr_err *err)
{
    SR_TRY(check_reviewed(step, err));
    if (has_begun(step)) {
        return sr_reject(err, SR_API_ERASURE_BEGUN);
    }
    const Strongroom__ErasureRecord *record = &step->request.record;
    if (step->hidden == NULL) {
        sr_erase_reply_hidden(step,
                              &(struct sr_hidden_subject){.prefix = step->keys.begin,
                                                          .requester = record->request->author,
                                                          .reason = record->request->reason,
                                                          .time_ms = record->request->time_ms,
                                                          .records = record->records});
    } else {
        SR_TRY(sr_erase_toggle(step, *step->hidden, err));
    }
    if (step->uses_register) {
        sr_register_drop(step->change.store, step->builder->state.cluster_id, &step->request,
                         SR_REQUEST_STATE(CANCELED), decision_of(step));
    }
    return SR_OK;
}

/* ---- Steps of the leader ---- */

static int suspend(struct step *step, struct sr_err *err)
{
    if (has_begun(step)) {
        return sr_reject(err, SR_API_ERASURE_BEGUN);
    }
    if (step->hidden != NULL) {
        SR_TRY(sr_erase_toggle(step, *step->hidden, err));
        /* The next approver must see a retention that has been added since the last review. */
        step->is_large = step->hidden->has_more_records;
        sr_erase_note_review(step, step->hidden->records, step->hidden->last_write_ms);
    }
    sr_register_suspend(step->change.store, &step->request, decision_of(step));
    return SR_OK;
}

static int expire(struct step *step, struct sr_err *err)
{
    if (step->hidden != NULL ||
        !sr_register_has_expired(&step->builder->state, &step->request.record, step->wall_ms)) {
        return sr_reject(err, SR_API_ERASURE_NOT_DUE);
    }
    sr_register_drop(step->change.store, step->builder->state.cluster_id, &step->request,
                     SR_REQUEST_STATE(EXPIRED),
                     sr_erasure_step_of(step->wall_ms, "", step->command->reason));
    return SR_OK;
}

static int destroy_if_due(struct step *step, struct sr_err *err)
{
    struct sr_store *store = step->change.store;
    const Strongroom__ErasureStep *approval = step->request.record.approval;
    if (step->hidden == NULL) {
        return sr_reject(err, SR_API_SUBJECT_NOT_HIDDEN);
    }
    if (sr_grace_period_left_ms(&step->builder->state, step->hidden) > 0) {
        /* The erasure was canceled and requested again after the leader had found it due. */
        return sr_reject(err, SR_API_ERASURE_NOT_DUE);
    }
    /* The subject was hidden below feature level 2, or a takeover has lost the approval. */
    if (step->uses_register && approval == NULL && !has_begun(step)) {
        return sr_reject(err, SR_API_SECOND_APPROVER);
    }
    char *approver = store->apply_context->audit->approver;
    (void)snprintf(approver, SR_ACTOR_BYTES_MAX + 1, "%s",
                   approval != NULL ? approval->author : "");
    sr_control_set_author(store, step->hidden->requester); /* and not the leader */
    return destroy_as(step, sr_erasure_step_of(step->wall_ms, "", step->command->reason), err);
}

static int certify(struct step *step, struct sr_err *err)
{
    return sr_register_certify(step->change.view, &step->builder->state, step->subject.id,
                               step->wall_ms, err);
}

/* ---- Dispatch ---- */

/* Reads the subject's request. One that has hidden the subject without a row gets one. */
static int load_request(struct step *step, struct sr_err *err)
{
    const struct sr_hidden_subject *hidden = step->hidden;
    struct sr_erasure_request *request = &step->request;
    SR_TRY(sr_register_load(step->change.view, step->subject.id, request, err));
    if (hidden != NULL && !request->exists) {
        sr_register_begin(step->change.store, request, step->keys.begin,
                          sr_erasure_step_of(hidden->time_ms, hidden->requester, hidden->reason));
        sr_erase_note_review(step, hidden->records, hidden->last_write_ms);
    }
    return SR_OK;
}

static int run(struct step *step, Strongroom__ErasureChange__ChangeCase kind, struct sr_err *err)
{
    if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE) {
        return request_erasure(step, err);
    }
    if (kind >= STRONGROOM__ERASURE_CHANGE__CHANGE_APPROVE && !step->uses_register) {
        return sr_reject(err, SR_API_UPGRADE_INCOMPLETE);
    }
    if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_CERTIFY) {
        return certify(step, err);
    }
    /* These two destroy nothing, and so stay possible. */
    bool keeps_subject = kind == STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL ||
                         kind == STRONGROOM__ERASURE_CHANGE__CHANGE_SUSPEND;
    if (is_held(step) && !keeps_subject) {
        return sr_reject(err, SR_API_SUBJECT_HELD);
    }
    if (step->hidden == NULL && !is_undecided(step)) {
        return sr_reject(err, SR_API_SUBJECT_NOT_HIDDEN);
    }
    switch (kind) {
    case STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL:
        return cancel(step, err);
    case STRONGROOM__ERASURE_CHANGE__CHANGE_APPROVE:
        return approve(step, err);
    case STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIRM:
        return confirm(step, err);
    case STRONGROOM__ERASURE_CHANGE__CHANGE_SUSPEND:
        return suspend(step, err);
    case STRONGROOM__ERASURE_CHANGE__CHANGE_EXPIRE:
        return expire(step, err);
    default:
        return destroy_if_due(step, err);
    }
}

static void step_close(struct step *step)
{
    sr_erasure_request_close(&step->request);
    sr_hidden_subject_unref(step->hidden);
}

int sr_erasure_step_apply(struct sr_erasure_builder *builder, struct sr_change change,
                          const Strongroom__ErasureChange *command, uint64_t wall_ms,
                          struct sr_reply *reply, struct sr_err *err)
{
    struct sr_store *store = builder->store;
    SR_AUTO(step_close)
    struct step step = {.builder = builder,
                        .table = store->subjects,
                        .change = change,
                        .command = sr_erasure_change_request(command),
                        .wall_ms = wall_ms,
                        .reply = reply,
                        .uses_register = !builder->is_takeover &&
                                         sr_apply_feature_level(store) >= SR_LEVEL_FINAL_ERASURES};
    step.change.touched = NULL; /* the audit log gets the subject, and no further names */
    SR_TRY(sr_reject(err, prepare(&step)));
    SR_TRY(sr_retain_until_get(change.view, step.keys.begin, &step.own_date, err));
    SR_TRY(step.uses_register ? load_request(&step, err) : SR_OK);
    /* Reads normally skip a hidden subject, but these steps must find its records. Later commands
     * use the same view, so the flag is reset on every path. */
    change.view->shows_hidden = true;
    int status = run(&step, command->change_case, err);
    change.view->shows_hidden = false;
    if (status == SR_OK && step.stores_request && step.uses_register) {
        sr_register_store(store, &step.request);
    }
    return status;
}
