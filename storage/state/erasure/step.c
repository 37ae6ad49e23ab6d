/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that erase one subject (decision 0079).
 *
 *    visible ──erase──► hidden ──confirm, destroy──► deleted, and its key marked for destruction
 *       ▲ └────────────────┼──erase without a grace period──▲
 *       └─────cancel───────┘
 *
 * Hiding and canceling each write one marker, whatever the size of the subject. If it has more
 * records than one command may delete, a confirmation deletes only the first ones, and ends the
 * grace period. The leader then repeats `destroy` until the rest fits (decision 0267).
 *
 * Each step starts a key epoch, so the erasure state is uploaded with the keys, and a restore
 * rejects an older copy. Each step finishes its revision, because the state's link in the state
 * hash follows it.
 */
#include "storage/state/erasure/step.h"

#include <string.h>

#include "proto/command.h"
#include "proto/erasure.pb-c.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/subject.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/index/entries.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/backup/backups.h"
#include "storage/state/control/stamp.h"
#include "storage/state/core/context.h"
#include "storage/state/erasure/due.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/erasure/legacy.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/erasure/shortenings.h"
#include "storage/state/index/build.h"
#include "storage/state/policy/confirmation.h"
#include "storage/state/policy/policy_state.h"

struct step {
    struct sr_erasure_builder *builder;
    struct sr_change change;
    const Strongroom__ErasureErase *command;
    uint64_t wall_ms;
    struct sr_reply *reply;
    struct sr_subjects *table;
    struct sr_subject subject;
    struct sr_retain_until own_date;
    /* The request that hid the subject before this step; NULL: it was visible. */
    const struct sr_hidden_subject *hidden;
    /* Set by charge: the live records, or if is_large, as many as one command can examine. */
    uint64_t records;
    bool is_large;
    /* Set by scan_writes. */
    bool is_scanned;
    struct sr_last_write last_write;
    struct sr_interval keys;
    uint8_t end[SR_KEY_BYTES_MAX];
};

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
    if (strlen(command->requester) > SR_ACTOR_BYTES_MAX) {
        return SR_API_ERASURE_INVALID;
    }
    /* A subject ends with a slash, so raising that byte gives the end of its key range. */
    memcpy(step->end, subject.data, subject.size);
    step->end[subject.size - 1] = '/' + 1;
    step->keys = (struct sr_interval){subject, {step->end, subject.size}};
    step->subject = sr_subject_named(sr_view_cipher(step->change.view), subject);
    step->hidden = sr_view_find_hidden(step->change.view, subject);
    /* Even a subject without a key needs a row, which marks it as hidden or erased. */
    if (!sr_subjects_has_space(step->table, step->subject.id)) {
        return SR_API_TOO_MANY_SUBJECTS;
    }
    return sr_erasure_may_advance(step->builder, command->random) ? SR_API_NONE
                                                                  : SR_API_ERASURE_INVALID;
}

static void reply_with(const struct step *step, const Strongroom__V1__EraseResponse *response)
{
    if (sr_reply_is_open(step->reply)) {
        sr_message_append(&step->reply->buf, &response->base);
    }
}

static void reply_hidden(const struct step *step, const struct sr_hidden_subject *hidden)
{
    Strongroom__HiddenSubject message = sr_grace_period_describe(
        &step->builder->state, sr_policy_current(step->change.store), hidden);
    /* The response is stored for retries, without the subject's key, so it omits the date. */
    if (step->own_date.date_ms == SR_LOST_DATE_MS) {
        message.retained_until_ms = SR_LOST_DATE_MS;
        message.retention_unknown = true;
    } else if (step->own_date.date_ms > 0) {
        message.own_date = sr_retain_until_state(step->own_date.date_ms, step->wall_ms);
        message.retained_until_ms = 0;
        message.retention_unknown = false;
    }
    Strongroom__V1__EraseResponse response = STRONGROOM__V1__ERASE_RESPONSE__INIT;
    response.hidden = &message;
    reply_with(step, &response);
}

/* Counts the subject's records, and charges for them. A step that only exceeds what is left for its
 * log entry is rejected, and then proposed again. */
static int charge(struct step *step, struct sr_err *err)
{
    SR_TRY(sr_cost_subject(step->change.cost, &step->keys, &step->records, err));
    enum sr_api_error error = sr_cost_error(step->change.cost);
    step->is_large = error == SR_API_TOO_EXPENSIVE;
    return step->is_large ? SR_OK : sr_reject(err, error);
}

/* Returns the pattern of the subject. Its control rows, from which a takeover repeats the step,
 * name that, because an older state may lack the pattern. */
static const char *pattern_of(const struct step *step)
{
    const Strongroom__SubjectPattern *pattern =
        sr_erasure_pattern_of(&step->builder->state, step->keys.begin);
    return pattern != NULL ? pattern->text : "";
}

/* Sets step->last_write. All writes wait for this scan, so a step runs it at most once. A large
 * subject has used up the budget of its log entry, which therefore has no second long scan. */
static int scan_writes(struct step *step, struct sr_err *err)
{
    if (step->is_scanned) {
        return SR_OK;
    }
    step->is_scanned = true;
    return sr_due_find_last_write(step->change.view, &step->keys, SR_LAST_WRITE_WEIGHT_MAX,
                                  &step->last_write, err);
}

/* Finds the start of the subject's retention period, before the step deletes its records. Without
 * a period, the scan is skipped, so the end of one that is added later is unknown. */
static int find_last_write(struct step *step, uint64_t *ret_ms, struct sr_err *err)
{
    *ret_ms = step->hidden != NULL ? step->hidden->last_write_ms : SR_LAST_WRITE_UNKNOWN;
    if (step->hidden != NULL ||
        sr_subject_period(sr_policy_current(step->change.store), step->keys.begin) == 0) {
        return SR_OK;
    }
    SR_TRY(scan_writes(step, err));
    *ret_ms = step->last_write.time_ms;
    return SR_OK;
}

static struct sr_period_end period_end(const struct step *step, uint64_t last_write_ms)
{
    uint64_t period_ms = sr_subject_period(sr_policy_current(step->change.store), step->keys.begin);
    return sr_period_end_of(period_ms, last_write_ms,
                            step->hidden != NULL ? step->hidden->time_ms : step->wall_ms);
}

static void audit_erasure(const struct step *step, uint64_t records, uint64_t last_write_ms)
{
    struct sr_audit_context *audit = step->change.store->apply_context->audit;
    struct sr_period_end end = period_end(step, last_write_ms);
    audit->has_erasure = true;
    audit->erasure = (struct sr_audit_destruction){.records = records,
                                                   .retained_until_ms = end.time_ms,
                                                   .is_retention_unknown = end.is_unknown,
                                                   .is_continued = step->hidden != NULL &&
                                                                   step->hidden->deleted > 0};
    sr_retain_until_audit(step->own_date.date_ms, &audit->erasure);
}

/* ---- Hiding ---- */

/* Stores @hidden, or NULL for a visible subject, and finishes the step. */
static int store_hidden(struct step *step, const struct sr_hidden_subject *hidden,
                        struct sr_err *err)
{
    sr_subjects_hide(step->table, step->subject.id, hidden, sr_change_revision(&step->change));
    /* No key is destroyed, so the new epoch keeps the key from which new subject keys are
     * derived. */
    sr_subjects_advance(step->table, NULL);
    sr_erasure_enter_epoch(&step->builder->state, step->command->random);
    return sr_change_end(&step->change, err);
}

/* Hides the visible subject as @hidden describes, or shows the hidden one. Watchers and change
 * feeds learn that from the marker, without which the person would stay in the caches of clients.
 */
static int toggle(struct step *step, struct sr_hidden_subject hidden, struct sr_err *err)
{
    bool hides = step->hidden == NULL;
    sr_change_mark(&step->change, hides ? SR_MARKER_HIDE : SR_MARKER_RESTORE, step->keys.begin,
                   INT64_MAX);
    hidden.revision = sr_change_revision(&step->change);
    sr_control_stamp_hidden(step->change.store, step->subject.id, pattern_of(step),
                            hides ? &hidden : NULL);
    sr_count(&step->builder->store->metrics.erasure_requests, hides);
    reply_hidden(step, &hidden);
    return store_hidden(step, hides ? &hidden : NULL, err);
}

/* Returns the longer of the request's period and the policy's. The node that received the request
 * may have had an older policy. */
static uint64_t grace_period_of(const struct step *step)
{
    const struct sr_policy *policy = sr_policy_current(step->change.store);
    uint64_t min_ms = policy != NULL ? policy->erasure.grace_period_ms : 0;
    return step->command->grace_period_ms > min_ms ? step->command->grace_period_ms : min_ms;
}

/* Starts the grace period, in which the records are unreadable, but the erasure can be canceled.
 * Without it, one stolen certificate could make all backups unreadable in seconds. */
static int hide(struct step *step, struct sr_err *err)
{
    if (step->hidden != NULL) { /* the first request keeps its requester and its due date */
        audit_erasure(step, step->hidden->records, step->hidden->last_write_ms);
        reply_hidden(step, step->hidden);
        return SR_OK;
    }
    struct sr_hidden_subject request = {.prefix = step->keys.begin,
                                        .requester = step->command->requester,
                                        .reason = step->command->reason,
                                        .records = step->records,
                                        .has_more_records = step->is_large,
                                        .time_ms = step->wall_ms,
                                        .grace_period_ms = grace_period_of(step)};
    /* This date is only an estimate for clients. The period itself runs on the replicated clock of
     * grace_period.c. */
    request.due_ms = step->command->checked_ms + request.grace_period_ms;
    if (!sr_subjects_can_hide(step->table, &request)) {
        return sr_reject(err, SR_API_TOO_MANY_HIDDEN);
    }
    SR_TRY(find_last_write(step, &request.last_write_ms, err));
    audit_erasure(step, request.records, request.last_write_ms);
    return toggle(step, request, err);
}

/* ---- Destroying ---- */

static int delete_records(struct step *step, Strongroom__ErasureEntry *entry, struct sr_err *err)
{
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    struct sr_reply unwanted = {0};
    request.key = entry->subject;
    request.range_end = (ProtobufCBinaryData){entry->subject.len, step->end};
    SR_TRY(sr_change_delete_range(&step->change, &request, &unwanted, err));
    entry->records = step->change.events;
    /* Index entries are not encrypted with the subject key, and stay in the free pages of the
     * database. This schedules the rotation of the data key, which makes them unreadable. */
    sr_entries_note_erasure(step->change.store, step->keys.begin, step->wall_ms);
    /* The marker lets compaction remove the subject's history, even if a retention rule covers
     * it. */
    sr_change_mark(&step->change, SR_MARKER_ERASE, step->keys.begin, INT64_MAX);
    entry->revision = sr_change_revision(&step->change);
    return sr_change_end(&step->change, err);
}

/* Compacts away the values that the subject's key does not protect, and records that backups may
 * have them. A member reports the erasure as done only after it has compacted its database up to
 * compacted_revision, and truncated its log up to key_index. */
static int remove_legacy(struct step *step, const Strongroom__ErasureEntry *entry,
                         struct sr_err *err)
{
    struct sr_erasure_builder *builder = step->builder;
    if (!entry->has_copies) {
        return SR_OK;
    }
    strongroom__legacy_erasure__init(&builder->legacy);
    builder->legacy.number = entry->number;
    builder->legacy.index = builder->store->apply.applied_index + 1;
    builder->legacy.revision = entry->revision;
    builder->legacy.time_ms = step->wall_ms;
    builder->state.legacy = &builder->legacy;
    builder->state.last_compacted = entry->number;
    if (!entry->compacted) { /* an earlier compaction may not have removed them yet */
        builder->state.compacted_revision = step->change.compact_revision;
        return SR_OK;
    }
    builder->state.compacted_revision = entry->revision;
    /* The Raft log may have the values too, up to this entry. */
    builder->state.key_index = builder->legacy.index;
    return sr_compact(builder->store, step->change.hash, entry->revision, err);
}

/* Whether @entry fits in the list of incomplete erasures. The list is part of the first chunk of a
 * snapshot, which has this much space for it (storage/snapshot/format.c). */
static bool can_list(const Strongroom__ErasureState *state, const Strongroom__ErasureEntry *entry)
{
    size_t bytes = strongroom__erasure_entry__get_packed_size(entry);
    for (size_t i = 0; i < state->n_pending; i++) {
        bytes += strongroom__erasure_entry__get_packed_size(state->pending[i]);
    }
    return state->n_pending < SR_ERASURES_LISTED_MAX &&
           bytes <= (size_t)SR_ERASURES_LISTED_MAX * 4 * SR_ERASURE_TEXT_BYTES_MAX;
}

/* Deletes some records of a hidden subject that has too many for one command. Its grace period
 * becomes 0, so that the leader continues at once, also after a takeover. */
static int delete_some(struct step *step, struct sr_err *err)
{
    const Strongroom__ErasureState *state = &step->builder->state;
    struct sr_hidden_subject hidden = *step->hidden;
    SR_TRY(sr_change_delete_first(&step->change, &step->keys, SR_ERASURE_STEP_WEIGHT, err));
    hidden.deleted += step->change.events;
    hidden.grace_period_ms = 0;
    hidden.clock_id = state->clock_id;
    hidden.deadline_ms = state->clock_ms;
    audit_erasure(step, step->change.events, hidden.last_write_ms);
    reply_hidden(step, &hidden);
    return store_hidden(step, &hidden, err);
}

/* The entry outlives the subject's key, so it gets only the state of a retain-until date. */
static void describe_retention(const struct step *step, uint64_t last_write_ms,
                               Strongroom__ErasureEntry *entry)
{
    if (step->own_date.date_ms == SR_LOST_DATE_MS) { /* it may have passed or not */
        entry->retained_until_ms = SR_LOST_DATE_MS;
        entry->retention_unknown = true;
    } else if (step->own_date.date_ms > 0) {
        entry->own_date = sr_retain_until_state(step->own_date.date_ms, step->wall_ms);
    } else {
        struct sr_period_end end = period_end(step, last_write_ms);
        entry->retained_until_ms = end.time_ms;
        entry->retention_unknown = end.is_unknown;
    }
}

/* The caller has charged for a visible subject. */
static int destroy(struct step *step, struct sr_err *err)
{
    struct sr_erasure_builder *builder = step->builder;
    Strongroom__ErasureState *state = &builder->state;
    Strongroom__ErasureEntry *entry = &builder->entry;
    /* Unread backups of a superseded cluster may have a legal hold on this subject. A takeover only
     * repeats what another cluster has decided with the holds that it had. */
    if (!builder->repeats_erasure && sr_apply_may_lack_holds(builder->store)) {
        return sr_reject(err, SR_API_REMAINDER_UNREAD);
    }
    SR_TRY(step->hidden != NULL ? charge(step, err) : SR_OK);
    /* A large subject is hidden first even without a grace period, so that it cannot grow, and so
     * that no reader sees a part of it. */
    if (step->is_large) {
        return step->hidden != NULL ? delete_some(step, err) : hide(step, err);
    }
    /* The targets keep their oldest keys until all targets and standby regions have this log index.
     * Otherwise the erasure could be complete, although a takeover would lack it. */
    state->erasure_index = builder->store->apply.applied_index + 1;
    strongroom__erasure_entry__init(entry);
    entry->number = ++state->erasures;
    entry->subject = step->command->subject;
    entry->time_ms = step->wall_ms;
    /* This and find_last_write examine the records, so they must precede the deletion. */
    SR_TRY(sr_legacy_describe_erasure(&step->change, state, &step->keys, entry, err));
    uint64_t last_write_ms = 0;
    SR_TRY(find_last_write(step, &last_write_ms, err));
    describe_retention(step, last_write_ms, entry);
    SR_TRY(delete_records(step, entry, err));
    audit_erasure(step, entry->records, last_write_ms);
    /* The earlier steps have audit entries of their own, but the status shows the total. */
    entry->records += step->hidden != NULL ? step->hidden->deleted : 0;
    SR_TRY(remove_legacy(step, entry, err));
    /* The failure message of an index can name one of the subject's keys. */
    SR_TRY(sr_indexes_forget(builder->store, sr_conflicts_of_subject(&step->keys.begin), err));
    /* The request of a hidden subject was counted when it was hidden. */
    sr_count(&builder->store->metrics.erasure_requests, step->hidden == NULL);
    /* The row of the request names the person, so a tombstone replaces it. */
    if (step->hidden != NULL) {
        sr_control_stamp_hidden(builder->store, step->subject.id, NULL, NULL);
    }
    sr_control_stamp_erasure(builder->store, step->subject.id, pattern_of(step));
    /* A restore of any backup needs the row in order to omit legacy values. Revision 0 makes the
     * subject count as present in all backups, so that no sweep removes the row while they
     * exist. */
    entry->had_key = sr_subjects_erase(step->table, step->subject.id, step->command->random.data,
                                       entry->has_copies ? 0 : entry->revision);
    sr_erasure_enter_epoch(state, step->command->random);
    entry->key_epoch = state->key_epoch;
    if (!builder->repeats_erasure) { /* a takeover does this once, after all of its erasures */
        struct sr_audit_destruction *audited = &builder->store->apply_context->audit->erasure;
        SR_TRY(sr_shortenings_drop_erased(builder->store, &audited->dropped_actions, err));
    }
    /* A full list does not block the erasure. The state then records only the first epoch that the
     * list omits, from which on all erasures count as incomplete. */
    if (can_list(state, entry)) {
        builder->pending[state->n_pending++] = entry;
    } else if (state->unlisted_epoch == 0) {
        state->unlisted_epoch = state->key_epoch;
    }
    Strongroom__V1__EraseResponse response = STRONGROOM__V1__ERASE_RESPONSE__INIT;
    response.erasure = entry;
    reply_with(step, &response);
    return SR_OK;
}

/* ---- Commands ---- */

/* Rejects the erasure of a subject that has been written since the caller listed it. */
static int check_unchanged(struct step *step, struct sr_err *err)
{
    if (step->own_date.revision > step->command->unchanged_since) { /* it may no longer be due */
        return sr_reject(err, SR_API_SUBJECT_CHANGED);
    }
    SR_TRY(scan_writes(step, err));
    if (step->last_write.time_ms == SR_LAST_WRITE_UNKNOWN) {
        return sr_reject(err, SR_API_SUBJECT_TOO_LARGE);
    }
    if (step->last_write.revision > step->command->unchanged_since) {
        return sr_reject(err, SR_API_SUBJECT_CHANGED);
    }
    return SR_OK;
}

/* Rejects a decision about the hidden subject if the caller has reviewed an earlier request. Below
 * feature level 2, no node proposes a cancellation with that revision. */
static int check_reviewed(const struct step *step, struct sr_err *err)
{
    int64_t reviewed = step->command->unchanged_since;
    if (reviewed > 0 && step->hidden->revision > reviewed) {
        return sr_reject(err, SR_API_SUBJECT_CHANGED);
    }
    return SR_OK;
}

/* Ends the grace period of the hidden subject early, at the request of a second approver. The
 * argument `true` also admits a privacy officer, besides the administrators. The requester never
 * counts, or one stolen certificate could skip the period. */
static int confirm(struct step *step, struct sr_err *err)
{
    SR_TRY(sr_reject(err, sr_confirmation_check(step->change.store, step->hidden->requester,
                                                step->command->requester, true)));
    SR_TRY(check_reviewed(step, err));
    return destroy(step, err);
}

static int run(struct step *step, Strongroom__ErasureChange__ChangeCase kind, struct sr_err *err)
{
    if (step->hidden == NULL && kind == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE) {
        SR_TRY(charge(step, err));
    }
    /* The takeover has already checked the holds, some of which do not prevent an earlier
     * erasure. */
    if (step->builder->repeats_erasure) {
        return destroy(step, err);
    }
    const struct sr_hidden_subject *hidden = step->hidden;
    SR_AUTO(sr_retention_close)
    struct sr_retention retention = sr_view_retention(step->change.view);
    /* Stopping an erasure that has deleted some records would leave a part of a person. */
    bool has_begun = hidden != NULL && hidden->deleted > 0;
    bool is_held = !has_begun && sr_hold_set_protects(retention.holds, step->keys.begin);
    /* A legal hold is checked at each step, because it can be placed during the grace period. A
     * cancellation destroys nothing, and stays possible. */
    if (is_held && kind != STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL) {
        return sr_reject(err, SR_API_SUBJECT_HELD);
    }
    if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE) {
        /* A repeated request changes nothing, and so needs no check. */
        if (hidden == NULL && step->command->unchanged_since > 0) {
            SR_TRY(check_unchanged(step, err));
        }
        /* A repeated request never destroys a hidden subject, even if the policy no longer has a
         * grace period. That would bypass the second approver. */
        return hidden != NULL || grace_period_of(step) > 0 ? hide(step, err) : destroy(step, err);
    }
    if (hidden == NULL) {
        return sr_reject(err, SR_API_SUBJECT_NOT_HIDDEN);
    }
    if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL) {
        SR_TRY(check_reviewed(step, err));
        return has_begun ? sr_reject(err, SR_API_ERASURE_BEGUN) : toggle(step, *hidden, err);
    }
    if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIRM) {
        return confirm(step, err);
    }
    if (sr_grace_period_left_ms(&step->builder->state, hidden) > 0) {
        /* The erasure was canceled and requested again after the leader had found it due. */
        return sr_reject(err, SR_API_ERASURE_NOT_DUE);
    }
    sr_control_set_author(step->change.store, hidden->requester); /* and not the leader */
    return destroy(step, err);
}

int sr_erasure_step_apply(struct sr_erasure_builder *builder, struct sr_change change,
                          const Strongroom__ErasureChange *command, uint64_t wall_ms,
                          struct sr_reply *reply, struct sr_err *err)
{
    struct step step = {.builder = builder,
                        .table = builder->store->subjects,
                        .change = change,
                        .command = sr_erasure_change_request(command),
                        .wall_ms = wall_ms,
                        .reply = reply};
    step.change.touched = NULL; /* the audit log gets the subject, and no further names */
    SR_TRY(sr_reject(err, prepare(&step)));
    SR_TRY(sr_retain_until_get(change.view, step.keys.begin, &step.own_date, err));
    /* Reads normally skip a hidden subject, but these steps must find its records. Later commands
     * use the same view, so the flag is reset on every path. */
    change.view->shows_hidden = true;
    int status = run(&step, command->change_case, err);
    change.view->shows_hidden = false;
    return status;
}
