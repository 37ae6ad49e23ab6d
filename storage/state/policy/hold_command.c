/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates and carries out the requests for legal holds. A hold takes effect at once, and cancels
 * whatever is pending that could destroy its subject's key.
 *
 * A prefix can cover more pending erasures than one command may cancel. They stay pending, but
 * cannot be carried out, and the leader cancels each when it is due (node/cluster/erasure.c).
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

static enum sr_api_error check_names(const Strongroom__V1__HoldRequest *request)
{
    enum sr_api_error error =
        sr_hold_check_request(sr_bytes_from(request->subject), request->reason);
    size_t case_size = strlen(request->case_name);
    if (error == SR_API_NONE && (case_size == 0 || case_size > SR_HOLD_CASE_BYTES_MAX)) {
        return SR_API_HOLD_CASE;
    }
    return error;
}

/* Whether a subject can begin with @prefix, and be longer. */
static bool is_prefix_of_subjects(const struct sr_subject_patterns *patterns,
                                  struct sr_bytes prefix)
{
    for (size_t i = 0; i < patterns->count; i++) {
        const char *pattern = patterns->list[i].text;
        if (sr_key_patterns_overlap(sr_bytes_of(pattern), prefix) &&
            sr_subject_size(pattern, prefix) == 0) {
            return true;
        }
    }
    return false;
}

/* A name with a star is rejected, because it would seem to cover a retained pattern. */
static enum sr_api_error check_subject(const struct sr_subject_patterns *patterns,
                                       const Strongroom__V1__HoldRequest *request)
{
    struct sr_bytes name = sr_bytes_from(request->subject);
    if (request->is_prefix) {
        bool has_star = memchr(name.data, '*', name.size) != NULL;
        return !has_star && is_prefix_of_subjects(patterns, name) ? SR_API_NONE
                                                                  : SR_API_HOLD_PREFIX;
    }
    if (sr_subject_patterns_match(patterns, name, UINT32_MAX) != name.size) {
        return SR_API_NOT_A_SUBJECT;
    }
    return memmem(name.data, name.size, "*/", 2) != NULL ? SR_API_HOLD_NAME : SR_API_NONE;
}

/* Sets the error if nothing is stored below @prefix, which is then probably mistyped. A subject's
 * key counts too, because the history or a backup can have its deleted records. */
static int check_has_records(struct sr_policy_step *step, struct sr_bytes prefix)
{
    if (sr_subject_info_of(step->store->subjects, prefix).has_key) {
        return SR_OK;
    }
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    sr_buf_append(&end, prefix.data, prefix.size);
    while (end.size > 0 && ++end.data[end.size - 1] == 0) {
        end.size--;
    }
    const struct sr_interval keys = {prefix, end.size > 0 ? sr_buf_bytes(&end) : SR_NO_END};
    struct sr_view *view = step->change->view;
    struct sr_work work = {.left = SR_READ_BATCH_KEYS};
    struct sr_bytes key;
    struct sr_version version;
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_TRY(sr_scan_open(view, &keys, INT64_MAX, NULL, &scan, step->err));
    view->shows_hidden = true;
    int status = sr_scan_step(scan, &work, &key, &version, step->err);
    view->shows_hidden = false;
    if (status == SR_NOT_FOUND) {
        step->error = SR_API_HOLD_EMPTY;
    }
    /* A scan that has used up its work has passed many deleted records, so the prefix is in use. */
    return status == SR_NOT_FOUND || status == SR_AGAIN ? SR_OK : status;
}

/* The cancellation gets an audit entry of its own. */
static int cancel_erasure(struct sr_policy_step *step, const Strongroom__V1__HoldRequest *request,
                          Strongroom__Command part)
{
    Strongroom__ErasureErase cancel = STRONGROOM__ERASURE_ERASE__INIT;
    cancel.subject = request->subject;
    cancel.reason = request->reason;
    cancel.requester = sr_step_requester(step);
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

static int place(struct sr_policy_step *step, const Strongroom__V1__HoldRequest *request)
{
    const Strongroom__Command *command = step->command;
    Strongroom__V1__LegalHold *hold = &(Strongroom__V1__LegalHold)STRONGROOM__V1__LEGAL_HOLD__INIT;
    hold->subject = request->subject;
    hold->reason = request->reason;
    hold->case_name = request->case_name;
    hold->is_prefix = request->is_prefix;
    hold->requester = sr_step_requester(step);
    struct sr_bytes subject = sr_bytes_from(hold->subject);
    const Strongroom__V1__LegalHold *earlier =
        sr_hold_set_get(step->retention.holds, subject, hold->case_name);
    hold->time_ms = command->wall_ms;
    if (earlier != NULL) {
        /* Otherwise one person could rewrite who placed the hold and why, under its first date. */
        hold->time_ms = earlier->time_ms;
        hold->requester = earlier->requester;
        hold->reason = earlier->reason;
        hold->renewals = earlier->renewals + 1;
    }
    hold->erased_epoch = sr_subject_info_of(step->store->subjects, subject).erased;
    step->error = check_names(request);
    if (step->error == SR_API_NONE) {
        step->error = check_subject(step->change->patterns, request);
    }
    if (step->error == SR_API_NONE && earlier == NULL && !request->allow_empty) {
        SR_TRY(check_has_records(step, subject));
    }
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    /* A takeover can leave more holds than the limit. Placing one again must still cancel its
     * release. */
    if (earlier == NULL &&
        sr_hold_set_summary(step->retention.holds).cost + sr_hold_cost(hold) > SR_HOLDS_BYTES_MAX) {
        step->error = SR_API_TOO_MANY_HOLDS;
    } else {
        sr_retention_hold(&step->retention, &step->next, *hold, step->change->compact_revision);
        if (sr_view_find_hidden(step->change->view, subject) != NULL) {
            SR_TRY(cancel_erasure(step, request, *command));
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
    bool is_new = sr_hold_set_get(step->retention.holds, sr_bytes_from(request->subject),
                                  request->case_name) == NULL;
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
    sr_audit_detail_text(description, "case_name", action->release_hold->case_name);
    sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_ABOUT,
                             sr_bytes_from(action->release_hold->subject));
}

/* Whether the release of @hold would let a compaction remove history that another case holds. A
 * hold on a prefix has one revision for all subjects, so an earlier hold within it can retain more.
 */
static bool retains_more_than_prefix(const struct sr_policy_step *step,
                                     const Strongroom__V1__LegalHold *hold)
{
    struct sr_bytes subject = sr_bytes_from(hold->subject);
    SR_AUTO_PTR(sr_hold_set_unref)
    struct sr_hold_set *others = sr_hold_set_ref(step->retention.holds);
    sr_hold_set_remove(&others, subject, hold->case_name);
    return sr_hold_of(others, subject) != NULL &&
           sr_retained_from((struct sr_retention){&step->next, others}, subject) > hold->revision;
}

/* Returns why the release of @request is not possible now, or SR_API_NONE. */
static enum sr_api_error check_release(const struct sr_policy_step *step,
                                       const Strongroom__V1__HoldRequest *request)
{
    struct sr_bytes subject = sr_bytes_from(request->subject);
    enum sr_api_error error = check_names(request);
    if (error != SR_API_NONE) {
        return error;
    }
    const Strongroom__V1__LegalHold *hold =
        sr_hold_set_get(step->retention.holds, subject, request->case_name);
    if (hold == NULL) {
        return SR_API_SUBJECT_NOT_HELD;
    }
    return retains_more_than_prefix(step, hold) ? SR_API_HOLD_HAS_HISTORY : SR_API_NONE;
}

int sr_hold_carry_out_release(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    step->error = check_release(step, action->release_hold);
    if (step->error == SR_API_NONE && sr_apply_may_lack_holds(step->store)) {
        step->error = SR_API_REMAINDER_UNREAD; /* it may have renewed the hold */
    }
    if (step->error == SR_API_NONE) {
        sr_retention_release(&step->retention, &step->next,
                             sr_bytes_from(action->release_hold->subject),
                             action->release_hold->case_name);
    }
    return SR_OK;
}

/* Two releases of one hold can differ only in their reasons, which have no effect. */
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
