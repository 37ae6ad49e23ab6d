/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates and carries out the requests for legal holds. A hold takes effect at once, and cancels
 * whatever is pending that could destroy its subject's key.
 */
#include "storage/state/policy/hold_command.h"

#include <inttypes.h>
#include <string.h>

#include "proto/internal_key.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/state/backup/backups.h"
#include "storage/state/policy/step_internal.h"

enum sr_api_error sr_hold_check_request(struct sr_bytes name, const char *reason)
{
    return name.size == 0 || name.size > SR_HOLD_NAME_BYTES_MAX || sr_key_is_internal(name)
               ? SR_API_HOLD_NAME
           : reason[0] == 0 || strlen(reason) > SR_ERASURE_TEXT_BYTES_MAX ? SR_API_ERASURE_REASON
                                                                          : SR_API_NONE;
}

/* The cancellation gets an audit entry of its own. */
static int cancel_erasure(struct sr_policy_step *step, const Strongroom__V1__LegalHold *hold,
                          Strongroom__Command part)
{
    Strongroom__ErasureErase cancel = STRONGROOM__ERASURE_ERASE__INIT;
    cancel.subject = hold->subject;
    cancel.reason = hold->reason;
    cancel.requester = hold->requester;
    cancel.random = (ProtobufCBinaryData){SR_KEY_BYTES, part.policy->random.data};
    Strongroom__ErasureChange erasure = SR_ERASURE_CHANGE(CANCEL, cancel, &cancel);
    part.operation_case = STRONGROOM__COMMAND__OPERATION_ERASURE;
    part.erasure = &erasure;
    SR_TRY(sr_erasure_apply(step->change, &erasure, part.wall_ms, &(struct sr_reply){0},
                            &step->error, step->err));
    if (step->error == SR_API_NONE) {
        SR_TRY(sr_audit_after(step->store, &part, SR_API_NONE, step->err));
        sr_audit_before(step->store);
    }
    return SR_OK;
}

/* A takeover can leave more holds than the limit. Placing one again must still cancel its release.
 */
static bool has_space(const struct sr_hold_set *holds, const Strongroom__V1__LegalHold *hold)
{
    const Strongroom__V1__LegalHold *earlier = sr_hold_set_get(holds, sr_bytes_from(hold->subject));
    size_t freed = earlier != NULL ? sr_hold_cost(earlier) : 0;
    return sr_hold_cost(hold) <= freed ||
           sr_hold_set_summary(holds).cost - freed + sr_hold_cost(hold) <= SR_HOLDS_BYTES_MAX;
}

static int place(struct sr_policy_step *step, const Strongroom__V1__HoldRequest *request)
{
    const Strongroom__Command *command = step->command;
    Strongroom__V1__LegalHold *hold = &(Strongroom__V1__LegalHold)STRONGROOM__V1__LEGAL_HOLD__INIT;
    hold->subject = request->subject;
    hold->reason = request->reason;
    hold->requester = sr_step_requester(step);
    struct sr_bytes subject = sr_bytes_from(hold->subject);
    const Strongroom__V1__LegalHold *earlier = sr_hold_set_get(step->retention.holds, subject);
    hold->time_ms = earlier != NULL ? earlier->time_ms : command->wall_ms;
    hold->erased_epoch = sr_subject_info_of(step->store->subjects, subject).erased;
    step->error = sr_hold_check_request(subject, hold->reason);
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    if (sr_subject_patterns_match(step->change->patterns, subject, UINT32_MAX) != subject.size) {
        step->error = SR_API_NOT_A_SUBJECT;
    } else if (memmem(subject.data, subject.size, "*/", 2) != NULL) {
        step->error = SR_API_HOLD_NAME; /* it would seem to cover a retained pattern */
    } else if (!has_space(step->retention.holds, hold)) {
        step->error = SR_API_TOO_MANY_HOLDS;
    } else {
        sr_retention_hold(&step->retention, &step->next, *hold, step->change->compact_revision);
        if (sr_view_find_hidden(step->change->view, subject) != NULL) {
            SR_TRY(cancel_erasure(step, hold, *command));
        }
    }
    struct sr_change change = *step->change;
    if (step->error == SR_API_NONE && change.store->apply.revision == change.base_revision) {
        /* This purges nothing. Without a new revision, no incremental backup might follow. */
        sr_change_purge(&change, SR_PURGE_KEY, sr_bytes_of(""), INT64_MAX);
    }
    return sr_change_end(&change, step->err);
}

/* A remainder can have the only keys of the newly held subject, and the requester of its discard
 * has not considered that. */
static void cancel_discards(struct sr_policy_step *step, struct sr_audit_description *description)
{
    for (size_t i = step->next.n_pending; i-- > 0;) {
        const Strongroom__V1__PendingAction *action = step->next.pending[i];
        if (action->kind_case == SR_ACTION_KIND(DISCARD)) {
            sr_pending_remove(&step->pending, action);
            sr_audit_detail(description, "canceled_action", "%" PRIu64, action->id);
        }
    }
}

int sr_hold_place(struct sr_policy_step *step, Strongroom__V1__HoldRequest *request)
{
    bool is_new = sr_hold_set_get(step->retention.holds, sr_bytes_from(request->subject)) == NULL;
    SR_TRY(place(step, request));
    Strongroom__V1__PendingAction of_subject = SR_ACTION(RELEASE_HOLD, release_hold, request);
    const Strongroom__V1__PendingAction *release = sr_pending_like(&step->pending, &of_subject);
    struct sr_audit_description *description = sr_step_name_entry(step, "policy.hold");
    sr_audit_describe(description, &request->base);
    if (release != NULL && step->error == SR_API_NONE) {
        sr_pending_remove(&step->pending, release);
        sr_audit_detail(description, "canceled_action", "%" PRIu64, release->id);
    }
    if (is_new && step->error == SR_API_NONE) {
        cancel_discards(step, description);
    }
    return SR_OK;
}

void sr_hold_describe_release(const struct sr_policy_step *step,
                              const Strongroom__V1__PendingAction *action)
{
    struct sr_audit_description *description = sr_step_entry(step);
    sr_audit_detail_text(description, "release_hold", action->release_hold->reason);
    sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_ABOUT,
                             sr_bytes_from(action->release_hold->subject));
}

/* Returns why the release of @request is not possible now, or SR_API_NONE. */
static enum sr_api_error check_release(const struct sr_policy_step *step,
                                       const Strongroom__V1__HoldRequest *request)
{
    struct sr_bytes subject = sr_bytes_from(request->subject);
    enum sr_api_error error = sr_hold_check_request(subject, request->reason);
    if (error != SR_API_NONE) {
        return error;
    }
    /* This also finds the hold that covers a longer key, which is not that hold's subject. */
    const Strongroom__V1__LegalHold *hold = sr_hold_of(step->retention.holds, subject);
    return hold != NULL && hold->subject.len == subject.size ? SR_API_NONE
                                                             : SR_API_SUBJECT_NOT_HELD;
}

int sr_hold_carry_out_release(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    step->error = check_release(step, action->release_hold);
    if (step->error == SR_API_NONE && sr_apply_may_lack_holds(step->store)) {
        step->error = SR_API_REMAINDER_UNREAD; /* it may have renewed the hold for another case */
    }
    if (step->error == SR_API_NONE) {
        sr_retention_release(&step->retention, &step->next,
                             sr_bytes_from(action->release_hold->subject));
    }
    return SR_OK;
}

/* Two releases of one subject can differ only in their reasons, which have no effect. */
static bool is_same_release(const Strongroom__V1__PendingAction *a,
                            const Strongroom__V1__PendingAction *b)
{
    (void)a;
    (void)b;
    return true;
}

int sr_hold_request_release(struct sr_policy_step *step, Strongroom__V1__HoldRequest *request)
{
    Strongroom__V1__PendingAction wanted = SR_ACTION(RELEASE_HOLD, release_hold, request);
    (void)sr_step_name_entry(step, "policy.release_hold");
    step->error = check_release(step, request);
    if (step->error != SR_API_HOLD_NAME) { /* an invalid name can be too long for the entry */
        sr_hold_describe_release(step, &wanted);
    }
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    return sr_step_request_action(step, wanted, is_same_release, sr_hold_carry_out_release);
}
