/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates and carries out the requests for legal holds and purges.
 */
#include "storage/state/policy/hold_command.h"

#include "base/check.h"
#include "proto/command.h"
#include "proto/internal_key.h"
#include "proto/pending_action.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/state/apply_internal.h"
#include "storage/state/backup/backups.h"
#include "storage/state/control/stamp.h"
#include "storage/state/policy/purge.h"

static enum sr_api_error check_request(struct sr_bytes name, const char *reason)
{
    return name.size == 0 || name.size > SR_HOLD_NAME_BYTES_MAX || sr_key_is_internal(name)
               ? SR_API_HOLD_NAME
           : reason[0] == 0 || strlen(reason) > SR_ERASURE_TEXT_BYTES_MAX ? SR_API_ERASURE_REASON
                                                                          : SR_API_NONE;
}

/* The cancellation gets an audit entry of its own. */
static int cancel_erasure(struct sr_hold_step *step, const Strongroom__V1__LegalHold *hold,
                          Strongroom__Command part, struct sr_err *err)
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
                            step->error, err));
    if (*step->error == SR_API_NONE) {
        SR_TRY(sr_audit_after(step->change->store, &part, SR_API_NONE, err));
        sr_audit_before(step->change->store);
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

int sr_hold_place(struct sr_hold_step *step, const Strongroom__Command *command, char *requester,
                  struct sr_err *err)
{
    Strongroom__V1__LegalHold *hold = &(Strongroom__V1__LegalHold)STRONGROOM__V1__LEGAL_HOLD__INIT;
    hold->subject = command->policy->hold->subject;
    hold->reason = command->policy->hold->reason;
    hold->requester = requester;
    struct sr_bytes subject = sr_bytes_from(hold->subject);
    const Strongroom__V1__LegalHold *earlier = sr_hold_set_get(step->edit.holds, subject);
    hold->time_ms = earlier != NULL ? earlier->time_ms : command->wall_ms;
    hold->erased_epoch = sr_subject_info_of(step->change->store->subjects, subject).erased;
    *step->error = check_request(subject, hold->reason);
    if (*step->error != SR_API_NONE) {
        return SR_OK;
    }
    if (sr_subject_patterns_match(step->change->patterns, subject, UINT32_MAX) != subject.size) {
        *step->error = SR_API_NOT_A_SUBJECT;
    } else if (memmem(subject.data, subject.size, "*/", 2) != NULL) {
        *step->error = SR_API_HOLD_NAME; /* it would seem to cover a retained pattern */
    } else if (!has_space(step->edit.holds, hold)) {
        *step->error = SR_API_TOO_MANY_HOLDS;
    } else {
        sr_retention_hold(&step->edit, step->next, *hold, step->change->compact_revision);
        if (sr_view_find_hidden(step->change->view, subject) != NULL) {
            SR_TRY(cancel_erasure(step, hold, *command, err));
        }
    }
    struct sr_change change = *step->change;
    if (*step->error == SR_API_NONE && change.store->apply.revision == change.base_revision) {
        /* This purges nothing. Without a new revision, no incremental backup might follow. */
        sr_change_purge(&change, SR_PURGE_KEY, sr_bytes_of(""), INT64_MAX);
    }
    return sr_change_end(&change, err);
}

static bool is_purge(const Strongroom__V1__PendingAction *action)
{
    sr_check(action->kind_case == SR_ACTION_KIND(PURGE) ||
             action->kind_case == SR_ACTION_KIND(RELEASE_HOLD));
    return action->kind_case == SR_ACTION_KIND(PURGE);
}

/* Returns the key of a purge, or the subject of a release. */
static struct sr_bytes name_of(const Strongroom__V1__PendingAction *action)
{
    return sr_bytes_from(is_purge(action) ? action->purge->key : action->release_hold->subject);
}

void sr_hold_action_describe(struct sr_store *store, const Strongroom__V1__PendingAction *action)
{
    struct sr_audit_description *description = &store->apply_context->audit.description;
    struct sr_bytes name = name_of(action);
    if (is_purge(action)) {
        sr_audit_detail_text(description, "purge", action->purge->reason);
        sr_audit_keys_add(&description->keys, SR_AUDIT_ABOUT, name, (struct sr_bytes){0});
    } else {
        sr_audit_detail_text(description, "release_hold", action->release_hold->reason);
        sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_ABOUT, name);
    }
}

int sr_hold_action_check(struct sr_hold_step *step, const Strongroom__V1__PendingAction *action,
                         struct sr_err *err)
{
    struct sr_bytes name = name_of(action);
    const Strongroom__V1__LegalHold *hold = sr_hold_of(step->edit.holds, name);
    *step->error = check_request(name, is_purge(action) ? action->purge->reason
                                                        : action->release_hold->reason);
    if (*step->error != SR_API_NONE) {
        return SR_OK;
    }
    if (!is_purge(action)) {
        *step->error =
            hold != NULL && hold->subject.len == name.size ? SR_API_NONE : SR_API_SUBJECT_NOT_HELD;
        return SR_OK;
    }
    SR_TRY(sr_purge_find_version(step->change->view, name, INT64_MAX, &step->newest, err));
    *step->error = hold != NULL                     ? SR_API_SUBJECT_HELD
                   : step->newest.mod_revision == 0 ? SR_API_KEY_NOT_FOUND
                                                    : SR_API_NONE;
    return SR_OK;
}

int sr_hold_release(struct sr_hold_step *step, const Strongroom__V1__PendingAction *action,
                    struct sr_err *err)
{
    SR_TRY(sr_hold_action_check(step, action, err));
    if (*step->error == SR_API_NONE) {
        sr_retention_release(&step->edit, step->next, name_of(action));
    }
    return SR_OK;
}

/* This only has to include every case of sr_witnesses_collect, with which the leader decides. */
static bool may_have_witnesses(struct sr_store *store)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    for (size_t i = 0; i < membership->n_members; i++) {
        if (membership->members[i]->standby) {
            return true;
        }
    }
    const struct sr_policy *policy = sr_policy_current(store);
    return membership->rehearsal == NULL && policy != NULL && policy->backup != NULL &&
           policy->backup->targets_count > 0;
}

int sr_hold_decide_purge(struct sr_hold_step *step, Strongroom__V1__PendingAction *action,
                         bool *ret_waits, struct sr_err *err)
{
    *ret_waits = false;
    SR_TRY(sr_hold_action_check(step, action, err));
    if (*step->error == SR_API_NONE && sr_apply_may_lack_holds(step->change->store)) {
        *step->error = SR_API_REMAINDER_UNREAD;
    }
    if (*step->error != SR_API_NONE) {
        return SR_OK;
    }
    /* A takeover has kept the request, but lost the version that it was to keep. No cluster has
     * decided to remove the value that is current instead, so that one stays. */
    Strongroom__V1__PurgeScope *scope = action->purge->scope;
    if (sr_purge_scope_covers(scope, &step->newest)) {
        scope->revision = step->newest.mod_revision;
        scope->time_ms = step->newest.time_ms;
    }
    action->purge->is_decided = true;
    *ret_waits = may_have_witnesses(step->change->store);
    return *ret_waits ? SR_OK : sr_hold_finish_purge(step, action, err);
}

/* The record may have no version here. The row is needed anyway, because backups can have some. */
int sr_hold_finish_purge(struct sr_hold_step *step, const Strongroom__V1__PendingAction *action,
                         struct sr_err *err)
{
    struct sr_change change = *step->change; /* its revision ends before the state is installed */
    struct sr_bytes key = name_of(action);
    *step->error = sr_hold_of(step->edit.holds, key) != NULL ? SR_API_SUBJECT_HELD
                   : sr_apply_may_lack_holds(change.store)   ? SR_API_REMAINDER_UNREAD
                                                             : SR_API_NONE;
    if (*step->error != SR_API_NONE) {
        return SR_OK;
    }
    sr_audit_keys_add(&change.store->apply_context->audit.description.keys, SR_AUDIT_DELETE, key,
                      (struct sr_bytes){0});
    struct sr_purge_plan plan;
    SR_TRY(sr_purge_plan(change.view, key, action->purge->scope, &plan, err));
    SR_TRY(sr_purge_run(&change, key, plan, err));
    sr_control_stamp_purge(change.store, key, action->purge->scope);
    return SR_OK;
}
