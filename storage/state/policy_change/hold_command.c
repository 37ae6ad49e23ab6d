/* SPDX-License-Identifier: Apache-2.0
 *
 * Places and releases legal holds. A hold belongs to a case, such as an inquest. It blocks the
 * erasure of a subject (a person's key prefix), or of all subjects below a prefix, and retains
 * their history.
 *
 * A hold takes effect at once, cancels its own pending release, and suspends the request for the
 * erasure of its subject. A new hold also cancels the pending discards of old backups. A release
 * weakens protection, so it waits for a second administrator.
 *
 * A prefix can cover more pending erasures than one command may suspend. They stay pending, but
 * cannot be carried out, and the leader suspends each when it is due (node/cluster/erasure/task.c).
 *
 * The erasure of a large subject takes several commands, and nothing stops it after the first. A
 * new hold that covers such a subject is rejected, because it could not be honored.
 */
#include "storage/state/policy_change/hold_command.h"

#include <inttypes.h>
#include <string.h>

#include "proto/internal_key.h"
#include "proto/level.h"
#include "proto/rejection.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/backup/backups.h"
#include "storage/state/control/values.h"
#include "storage/state/erasure/erasure_command.h"
#include "storage/state/erasure/known_erasures.h"
#include "storage/state/erasure/register.h"
#include "storage/state/policy_change/step_internal.h"
#include "storage/state/subject/erasure_state.h"

/* The name and the reason are stored and audited, so their sizes are limited. An empty name is a
 * prefix of all keys, and an internal key is not a record. */
enum sr_api_error sr_hold_check_request(struct sr_bytes name, const char *reason)
{
    return name.size == 0 || name.size > SR_HOLD_NAME_BYTES_MAX || sr_key_is_internal(name)
               ? SR_API_HOLD_NAME
           : reason[0] == 0 || strlen(reason) > SR_ERASURE_TEXT_BYTES_MAX ? SR_API_REASON_INVALID
                                                                          : SR_API_NONE;
}

/* The case is required because it identifies the hold together with the subject. Closing one case
 * then does not free what another needs. */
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

/* Whether a subject can begin with @prefix, and be longer. An erasure destroys a subject as a
 * whole, so a hold on only a part of one could not be honored. */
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

/* A hold matches its name literally. A star is rejected where it looks like a wildcard, because the
 * hold would seem to cover a whole pattern, and protect nothing. */
static enum sr_api_error check_subject(const struct sr_subject_patterns *patterns,
                                       const Strongroom__V1__HoldRequest *request)
{
    struct sr_bytes name = sr_bytes_from(request->subject);
    /* A prefix needs this flag, so that a truncated subject does not hold all persons by
     * accident. */
    if (request->is_prefix) {
        bool has_star = memchr(name.data, '*', name.size) != NULL;
        return !has_star && is_prefix_of_subjects(patterns, name) ? SR_API_NONE
                                                                  : SR_API_HOLD_PREFIX;
    }
    /* UINT32_MAX selects all patterns, whenever they were added. */
    if (sr_subject_patterns_match(patterns, name, UINT32_MAX) != name.size) {
        return SR_API_NOT_A_SUBJECT;
    }
    return memmem(name.data, name.size, "*/", 2) != NULL ? SR_API_HOLD_NAME : SR_API_NONE;
}

/* Rejects the hold if nothing is stored below @prefix, which is then probably mistyped. A subject's
 * encryption key counts too, because the history or a backup can have its deleted records. */
static int check_has_records(struct sr_policy_step *step, struct sr_bytes prefix)
{
    if (sr_subject_info_of(step->store->subjects, prefix).has_key) {
        return SR_OK;
    }
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    sr_buf_append(&end, prefix.data, prefix.size);
    /* The range ends at the prefix with its last byte incremented. Bytes of 0xff overflow, and are
     * dropped. */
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
    /* A pending erasure hides its records, and those are the ones that most need a hold. */
    view->shows_hidden = true;
    int status = sr_scan_step(scan, &work, &key, &version, step->err);
    view->shows_hidden = false;
    if (status == SR_NOT_FOUND) {
        return sr_reject(step->err, SR_API_HOLD_EMPTY);
    }
    /* The work is bounded because apply executes nothing else meanwhile. A scan that has used it up
     * has passed many deleted records, so the prefix is in use. */
    return status == SR_AGAIN ? SR_OK : status;
}

/* Returns the erasure of the held subject for a decision, or cancels it below feature level 2. If
 * it were only paused, a release years later would destroy the records as a side effect (decision
 * 0178).
 * @part is a copy of the command, which becomes that step, so that this gets the usual audit entry.
 */
static int stop_erasure(struct sr_policy_step *step, const Strongroom__V1__HoldRequest *request,
                        Strongroom__Command part)
{
    Strongroom__ErasureErase cancel = STRONGROOM__ERASURE_ERASE__INIT;
    cancel.subject = request->subject;
    cancel.reason = request->reason;
    cancel.requester = sr_step_requester(step);
    /* A cancellation starts a new key epoch, whose tag all members derive from these bytes. */
    cancel.random = (ProtobufCBinaryData){SR_KEY_BYTES, part.policy->random.data};
    Strongroom__ErasureChange erasure = SR_ERASURE_CHANGE(CANCEL, cancel, &cancel);
    if (sr_apply_feature_level(step->store) >= SR_LEVEL_FINAL_ERASURES) {
        erasure = SR_ERASURE_CHANGE(SUSPEND, suspend, &cancel);
    }
    part.operation_case = STRONGROOM__COMMAND__OPERATION_ERASURE;
    part.erasure = &erasure;
    SR_TRY(
        sr_erasure_apply(step->change, &erasure, part.wall_ms, &(struct sr_reply){0}, step->err));
    SR_TRY(sr_audit_after(step->store, &part, SR_API_NONE, step->err));
    sr_audit_next_entry(step->store);
    return SR_OK;
}

/* Sets @ret to whether @subject is hidden, or has a request that could expire during a hold. */
static int has_erasure_to_stop(struct sr_policy_step *step, struct sr_bytes subject, bool *ret)
{
    struct sr_view *view = step->change->view;
    SR_AUTO(sr_erasure_request_close) struct sr_erasure_request request = {0};
    SR_SHARED const Strongroom__ErasureState *state =
        sr_system_record_current(step->store, SR_SYSTEM_ERASURE);
    struct sr_subject named = sr_subject_named(sr_view_cipher(view), subject);
    SR_TRY(sr_register_load(view, named.id, &request, step->err));
    *ret = sr_view_find_hidden(view, subject) != NULL ||
           (request.record.expires_ms != 0 &&
            sr_request_is_undecided(sr_register_state(view, state, &request)));
    return SR_OK;
}

/* Appends the stamp of the release that precedes the new @hold to @out, if there is one. Placing
 * the hold replaces that tombstone, and a takeover would then take an older disk's hold to be in
 * force. */
static int find_release(struct sr_policy_step *step, const Strongroom__V1__LegalHold *hold,
                        struct sr_buf *out)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_hold_id(hold->subject, hold->case_name, id);
    SR_TRY(sr_control_get(step->change->view, id, &packed, step->err));
    struct sr_reader reader = sr_reader_of(packed.data, packed.size);
    struct sr_control_row row;
    if (sr_control_row_read(&reader, &row) && row.value.size == 0) {
        sr_control_stamp_pack(row.stamp, out);
    }
    return SR_OK;
}

/* Adds the erasures that precede a new hold to @known. The hold's stamp shows that for those of
 * this cluster, but only until another cluster renews the hold. */
static void list_earlier_erasures(struct sr_store *store, struct sr_known_erasures *known)
{
    SR_SHARED const Strongroom__ErasureState *state =
        sr_system_record_current(store, SR_SYSTEM_ERASURE);
    sr_known_erasures_add_list(known, sr_bytes_from(state->known_erasures));
    sr_known_erasures_add(known, state->cluster_id, state->erasure_index);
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
        /* This changes the stored row, so a takeover does not apply another cluster's earlier
         * release. */
        hold->renewals = earlier->renewals + 1;
    }
    /* A takeover must still repeat an erasure that preceded the hold, which covers only later
     * data. */
    hold->erased_epoch = sr_subject_info_of(step->store->subjects, subject).erased;
    SR_TRY(sr_reject(step->err, check_names(request)));
    SR_TRY(sr_reject(step->err, check_subject(step->change->patterns, request)));
    struct sr_known_erasures known = {0};
    SR_AUTO(sr_buf_close) struct sr_buf release = {0};
    /* A renewal covers the same people as before, so it keeps these. */
    if (earlier != NULL) {
        hold->known_erasures = earlier->known_erasures;
        hold->release_stamp = earlier->release_stamp;
    } else if (sr_apply_feature_level(step->store) >= SR_LEVEL_FINAL_ERASURES) {
        SR_TRY(find_release(step, hold, &release));
        if (hold->is_prefix) { /* a hold on one subject has erased_epoch instead */
            list_earlier_erasures(step->store, &known);
        }
        hold->known_erasures = (ProtobufCBinaryData){known.size, known.bytes};
        hold->release_stamp = sr_binary_from(sr_buf_bytes(&release));
    }
    /* A takeover can combine a hold with such an erasure. Placing that hold again must still cancel
     * its release. */
    if (earlier == NULL &&
        sr_hidden_set_has_begun(sr_subjects_hidden(step->store->subjects), subject)) {
        return sr_reject(step->err, SR_API_ERASURE_BEGUN);
    }
    /* allow_empty lets a caller hold a name whose records are yet to be written. */
    if (earlier == NULL && !request->allow_empty) {
        SR_TRY(check_has_records(step, subject));
    }
    /* The limit exists because all holds are kept in memory. It applies only to new ones: a
     * takeover can leave more, and placing one of them again must still cancel its release. */
    if (earlier == NULL &&
        sr_hold_set_summary(step->retention.holds).cost + sr_hold_cost(hold) > SR_HOLDS_BYTES_MAX) {
        return sr_reject(step->err, SR_API_TOO_MANY_HOLDS);
    }
    sr_retention_hold(&step->retention, &step->next, *hold, step->change->compact_revision);
    /* Stopping an erasure cannot be rolled back, so it follows all checks. A pending purge needs no
     * cancellation, because each of its stages checks for a hold. */
    bool has_erasure = false;
    SR_TRY(has_erasure_to_stop(step, subject, &has_erasure));
    return has_erasure ? stop_erasure(step, request, *command) : SR_OK;
}

/* Cancels the pending discards of remainders, which are the backups of superseded clusters. One can
 * have the only keys of the newly held subject, and the requester has not considered that. */
static void cancel_discards(struct sr_policy_step *step, struct sr_audit_description *description)
{
    /* The loop runs backward because a removal moves the later actions down. */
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
    int status = place(step, request);
    /* A rejected hold is described too. That must follow place, where the audit entry of a canceled
     * erasure clears the description. */
    struct sr_audit_description *description = sr_step_name_entry(step, "policy.hold");
    sr_audit_describe(description, &request->base);
    SR_TRY(status);
    Strongroom__V1__PendingAction of_subject = SR_ACTION(RELEASE_HOLD, release_hold, request);
    const Strongroom__V1__PendingAction *release = sr_pending_like(&step->pending, &of_subject);
    if (release != NULL) {
        sr_pending_remove(&step->pending, release);
        sr_audit_detail(description, "canceled_action", "%" PRIu64, release->id);
    }
    /* A hold that is only placed again was already known to the requesters of the pending
     * discards. */
    if (is_new) {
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
    /* Sets are immutable, so this leaves the step's own set unchanged. */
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
    /* The holds may have changed while the release was pending. */
    SR_TRY(sr_reject(step->err, check_release(step, action->release_hold)));
    /* A superseded cluster may have renewed the hold in backups that this cluster has not read. */
    if (sr_apply_may_lack_holds(step->store)) {
        return sr_reject(step->err, SR_API_REMAINDER_UNREAD);
    }
    sr_retention_release(&step->retention, &step->next,
                         sr_bytes_from(action->release_hold->subject),
                         action->release_hold->case_name);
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
    enum sr_api_error error = check_release(step, request);
    if (error != SR_API_HOLD_NAME) { /* an invalid name can be empty or very long */
        sr_hold_describe_release(step, &wanted);
    }
    SR_TRY(sr_reject(step->err, error));
    return sr_step_request_action(step, wanted, is_same_release, sr_hold_carry_out_release);
}
