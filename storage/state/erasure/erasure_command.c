/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies commands to the erasure state (decision 0062). A subject is a person whose records share
 * a key prefix, which matches a pattern, and are encrypted with one subject key. Erasing the
 * subject destroys that key, which makes the records unreadable even in locked backups.
 *
 * Apply only deletes the records and marks the key in the subject table. Each key holder, a member
 * or a backup target, then destroys its copy, and a later command reports that. An erasure is
 * complete when all have, including former holders such as a removed member's disk. Legacy values,
 * which were written before their pattern, have no subject key, and are compacted away instead.
 *
 * Each command edits a builder, which a rejection discards. Changes to the records and the table
 * cannot be undone, so they come after the last check. The state and the table are always in the
 * same key epoch, a counter by which a put detects that keys have changed since it was encrypted.
 * Random bytes and times come from the command, because all members must compute the same keys.
 * Patterns can only be added, because the stored values depend on them.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/cluster.pb-c.h"
#include "proto/command.h"
#include "proto/erasure.pb-c.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/subject.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/index/entries.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/backup/backups.h"
#include "storage/state/control/stamp.h"
#include "storage/state/core/context.h"
#include "storage/state/erasure/due.h"
#include "storage/state/erasure/erasure_command.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/erasure/key_copies.h"
#include "storage/state/erasure/legacy.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/erasure/shortenings.h"
#include "storage/state/erasure/sweep.h"
#include "storage/state/index/build.h"
#include "storage/state/kv/revision.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/subject/erasure_state.h"

/* The next erasure state. It borrows from the command, and from a copy of the current state, which
 * it edits. */
struct erasure_builder {
    struct sr_store *store;
    Strongroom__ErasureState state;
    struct sr_key_holders holders;
    Strongroom__SubjectPattern *patterns[SR_SUBJECT_PATTERNS_MAX];
    Strongroom__SubjectPattern added[SR_SUBJECT_PATTERNS_MAX];
    Strongroom__ErasureEntry *pending[SR_ERASURES_LISTED_MAX];
    Strongroom__ErasureEntry entry;
    Strongroom__ErasureMember *members[SR_KEY_HOLDERS_MAX];
    Strongroom__ErasureMember member_copies[SR_KEY_HOLDERS_MAX];
    Strongroom__ErasureTarget *targets[SR_KEY_HOLDERS_MAX];
    Strongroom__ErasureTarget target_copies[SR_KEY_HOLDERS_MAX];
    struct sr_key_copies copies;
    uint64_t previous[SR_PREVIOUS_CLUSTERS_MAX];
    Strongroom__LegacyErasure legacy;
    bool repeats_erasure; /* of another cluster, where its grace period has passed */
};

/* Whether a new key epoch can begin with @random. Epochs are compared by their order, so the
 * counter must not wrap. The state and the subject table each count the epochs themselves, so they
 * must start from the same one. */
static inline bool may_advance(const struct erasure_builder *builder, ProtobufCBinaryData random)
{
    return random.len == SR_KEY_BYTES && builder->state.key_epoch < UINT32_MAX &&
           builder->state.key_epoch == builder->store->apply.subjects.epoch;
}

/* Follows the table into the key epoch that a command with @random has started. The tag
 * distinguishes two histories, such as two restores of one backup, that reach the same epoch with
 * different keys. */
static void enter_epoch(Strongroom__ErasureState *state, ProtobufCBinaryData random)
{
    uint8_t tag[SR_KEY_BYTES];
    sr_subject_derive(random.data, SR_DERIVE_TAG, sr_bytes_of(""), tag);
    state->epoch_tag = sr_get_u32(tag);
    state->key_epoch++;
}

/* ---- Erasing one subject ---- */

/* Applies the commands that erase one subject (decision 0079).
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

struct step {
    struct erasure_builder *builder;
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
    return may_advance(step->builder, command->random) ? SR_API_NONE : SR_API_ERASURE_INVALID;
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
    message.own_date = sr_retain_until_state(step->own_date.date_ms, step->wall_ms);
    message.retained_until_ms = step->own_date.date_ms > 0 ? 0 : message.retained_until_ms;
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

/* Finds the start of the subject's retention period, before the step deletes its
 * records. Without a period, the scan is skipped, and one that is added later counts from now. So
 * does that of a subject that is too large to scan, which errs toward a warning. */
static int find_last_write(const struct step *step, uint64_t *ret_ms, struct sr_err *err)
{
    *ret_ms = step->hidden != NULL ? step->hidden->last_write_ms : step->wall_ms;
    if (step->hidden != NULL || step->is_large ||
        sr_subject_period(sr_policy_current(step->change.store), step->keys.begin) == 0) {
        return SR_OK;
    }
    return sr_due_last_write(step->change.view, &step->keys, ret_ms, err);
}

static uint64_t retained_until(const struct step *step, uint64_t last_write_ms)
{
    return sr_subject_retained_until(sr_policy_current(step->change.store), step->keys.begin,
                                     last_write_ms);
}

static void audit_erasure(const struct step *step, uint64_t records, uint64_t last_write_ms)
{
    struct sr_audit_context *audit = step->change.store->apply_context->audit;
    audit->has_erasure = true;
    audit->erasure = (struct sr_audit_destruction){
        .records = records,
        .retained_until_ms = retained_until(step, last_write_ms),
        .own_date_ms = step->own_date.date_ms,
        .is_continued = step->hidden != NULL && step->hidden->deleted > 0};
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
    enter_epoch(&step->builder->state, step->command->random);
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
    struct erasure_builder *builder = step->builder;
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

/* The caller has charged for a visible subject. */
static int destroy(struct step *step, struct sr_err *err)
{
    struct erasure_builder *builder = step->builder;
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
    entry->own_date = sr_retain_until_state(step->own_date.date_ms, step->wall_ms);
    entry->retained_until_ms = step->own_date.date_ms > 0 ? 0 : retained_until(step, last_write_ms);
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
    enter_epoch(state, step->command->random);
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
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    struct sr_bytes key;
    struct sr_version version;
    if (step->own_date.revision > step->command->unchanged_since) { /* it may no longer be due */
        return sr_reject(err, SR_API_SUBJECT_CHANGED);
    }
    /* The scan below has no limit of its own, so a subject that is too large is rejected first. */
    if (step->is_large) {
        return sr_reject(err, SR_API_SUBJECT_TOO_LARGE);
    }
    SR_TRY(sr_scan_open(step->change.view, &step->keys, INT64_MAX, NULL, &scan, err));
    /* A delete is a change too, and retention can keep one from before the compact revision. */
    sr_scan_include_compacted(scan);
    for (;;) {
        int status = sr_scan_next(scan, &key, &version, err);
        if (status == SR_NOT_FOUND) {
            return SR_OK;
        }
        SR_TRY(status);
        if (version.mod_revision <= step->command->unchanged_since) {
            continue;
        }
        /* Members remove compacted versions at different times. Only a version that all of them
         * still have may cause a rejection, or their states would diverge. */
        status = sr_view_check_retained(step->change.view, key, &version, err);
        if (status != SR_NOT_FOUND) {
            SR_TRY(status);
            return sr_reject(err, SR_API_SUBJECT_CHANGED);
        }
    }
}

/* Ends the grace period of the hidden subject early, at the request of a second approver. The
 * argument `true` also admits a privacy officer, besides the administrators. The requester never
 * counts, or one stolen certificate could skip the period. */
static int confirm(struct step *step, struct sr_err *err)
{
    if (!sr_policy_may_confirm(step->change.store, step->hidden->requester,
                               step->command->requester, true)) {
        return sr_reject(err, SR_API_SECOND_APPROVER);
    }
    int64_t reviewed = step->command->unchanged_since;
    if (reviewed > 0 && step->hidden->revision > reviewed) {
        /* The caller has reviewed an earlier request. */
        return sr_reject(err, SR_API_SUBJECT_CHANGED);
    }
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

/* Executes @command, which is an erase, cancel, confirm, or destroy, and ends the revision of
 * @change. Any error but SR_COMMAND_REJECTED means that the store has failed. @change is a copy, so
 * the caller's has no events, and does not end the revision a second time. */
static int apply_request(struct erasure_builder *builder, struct sr_change change,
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

/* ---- The builder ---- */

/* Gives the builder an entry for each current key holder. A member needs one even before its first
 * report, because builder_of recognizes a removed member by its entry in @old. */
static void list_holders(struct erasure_builder *builder, const Strongroom__ErasureState *old)
{
    Strongroom__ErasureState *state = &builder->state;
    SR_SHARED const Strongroom__Membership *members =
        sr_system_record_current(builder->store, SR_SYSTEM_MEMBERSHIP);
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_current(builder->store, SR_SYSTEM_CATALOG);
    sr_erasure_holders_of(members, catalog, old, &builder->holders);
    state->members = builder->members;
    state->targets = builder->targets;
    state->n_members = state->n_targets = 0;
    for (size_t i = 0; i < builder->holders.count; i++) {
        struct sr_key_holder *holder = &builder->holders.list[i];
        if (holder->member != 0) {
            builder->member_copies[i] = *sr_erasure_member(old, holder->member);
            builder->member_copies[i].id = holder->member;
            builder->member_copies[i].name = holder->name;
            builder->members[state->n_members++] = &builder->member_copies[i];
        } else {
            builder->target_copies[i] = *sr_erasure_target(old, holder->name);
            builder->target_copies[i].name = holder->name;
            builder->targets[state->n_targets++] = &builder->target_copies[i];
        }
    }
}

/* Returns a builder that borrows from @old and edits its messages, so @old must be a private copy.
 * Members that have left since @old was stored become former key holders here. The lists move into
 * arrays in which they can grow. They fit, because every stored state has been validated. */
static struct erasure_builder *builder_of(struct sr_store *store,
                                          const Strongroom__ErasureState *old)
{
    struct erasure_builder *builder = sr_zalloc(sizeof(*builder));
    builder->store = store;
    builder->state = *old;
    for (size_t i = 0; i < old->n_patterns; i++) {
        builder->patterns[i] = old->patterns[i];
    }
    for (size_t i = 0; i < old->n_pending; i++) {
        builder->pending[i] = old->pending[i];
    }
    for (size_t i = 0; i < old->n_previous_clusters; i++) {
        builder->previous[i] = old->previous_clusters[i];
    }
    builder->state.patterns = builder->patterns;
    builder->state.pending = builder->pending;
    builder->state.previous_clusters = builder->previous;
    list_holders(builder, old);
    sr_key_copies_edit(&builder->state, &builder->copies);
    sr_key_copies_add_removed(&builder->state, old);
    return builder;
}

/* ---- Patterns ---- */

static bool add_pattern(struct erasure_builder *builder, char *text)
{
    Strongroom__ErasureState *state = &builder->state;
    if (!sr_subject_pattern_is_valid(text) || state->n_patterns == SR_SUBJECT_PATTERNS_MAX) {
        return false;
    }
    /* With overlapping patterns, one key could belong to two subjects. */
    for (size_t i = 0; i < state->n_patterns; i++) {
        if (sr_subject_patterns_overlap(state->patterns[i]->text, text)) {
            return false;
        }
    }
    Strongroom__SubjectPattern *pattern = &builder->added[state->n_patterns];
    strongroom__subject_pattern__init(pattern);
    pattern->text = text;
    /* The pattern applies from the epoch that configure is about to start. Commands that were
     * prepared earlier have unencrypted values for it. */
    pattern->key_epoch = state->key_epoch + 1;
    pattern->revision = builder->store->apply.revision;
    builder->patterns[state->n_patterns++] = pattern;
    return true;
}

/* Adds the other clusters that the takeover has superseded, because they have subject keys too.
 * Adding a former holder cannot fail, because a full list merges its oldest entries. The ignored
 * result is only the new entry. */
static void add_abandoned_clusters(struct erasure_builder *builder)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(builder->store, SR_SYSTEM_MEMBERSHIP);
    for (size_t i = 0; i < membership->n_abandoned_clusters; i++) {
        uint64_t id = membership->abandoned_clusters[i];
        if (sr_erasure_copy(&builder->state, id) == NULL) {
            (void)sr_key_copies_add(&builder->state, STRONGROOM__KEY_COPY__KIND__CLUSTER, id);
        }
    }
}

/* Resets a state that comes from the cluster from which this one was created. */
static void inherit(struct erasure_builder *builder)
{
    Strongroom__ErasureState *state = &builder->state;
    /* In a full list, the new ID replaces the last. The list lets the status warn that the backups
     * of those clusters may still exist. */
    state->n_previous_clusters += state->n_previous_clusters < SR_PREVIOUS_CLUSTERS_MAX;
    builder->previous[state->n_previous_clusters - 1] = state->cluster_id;
    /* That cluster may have added members and targets after it stored this state. */
    (void)sr_key_copies_add(state, STRONGROOM__KEY_COPY__KIND__CLUSTER, state->cluster_id);
    add_abandoned_clusters(builder);
    /* The old cluster's backups may have any subject up to here, so sweeps keep those rows while
     * such backups may exist. */
    state->inherited_revision = builder->store->apply.revision;
    /* This index, like that of `legacy` below, refers to the old log, which this cluster does not
     * have. */
    state->key_index = 0;
    /* This index was of the old log too. The erasures now wait until the backups have the current
     * entry. That creates no revision, so it is noted as a change that needs a prompt backup. */
    state->erasure_index = builder->store->apply.applied_index + 1;
    sr_control_note_change(builder->store);
    /* The targets' progress was reported by the old cluster, and must be reported again. */
    state->n_targets = 0;
    state->last_compacted = 0; /* its revision may be of another history; a restore compacts */
    /* A backup from before a pattern has legacy values up to its own last revision. */
    for (size_t i = 0; i < state->n_patterns; i++) {
        if (state->patterns[i]->revision > builder->store->apply.revision) {
            state->patterns[i]->revision = builder->store->apply.revision;
        }
    }
    if (state->legacy != NULL) {
        state->legacy->index = 0;
    }
    /* This cluster may lack the old one's last cancellations, so administrators get the full time
     * again. */
    sr_grace_periods_restart(state);
}

/* Members that left before the first pattern have no subject keys, but may have legacy values. */
static void add_earlier_members(struct erasure_builder *builder)
{
    /* At revision 1, no record has ever been written. */
    if (builder->store->apply.revision <= 1) {
        return;
    }
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(builder->store, SR_SYSTEM_MEMBERSHIP);
    for (size_t i = 0; i < membership->n_removed; i++) {
        (void)sr_key_copies_add(&builder->state, STRONGROOM__KEY_COPY__KIND__MEMBER,
                                membership->removed[i]);
    }
}

/* Adds the patterns of @command. It also creates the first state, or adopts an inherited one. */
static enum sr_api_error configure(struct erasure_builder *builder,
                                   const Strongroom__ErasureConfigure *command)
{
    Strongroom__ErasureState *state = &builder->state;
    struct sr_store *store = builder->store;
    size_t before = state->n_patterns;
    if (!may_advance(builder, command->random) || before + command->n_patterns == 0) {
        return SR_API_ERASURE_INVALID;
    }
    for (size_t i = 0; i < command->n_patterns; i++) {
        if (!sr_erasure_has_pattern(state, command->patterns[i]) &&
            !add_pattern(builder, command->patterns[i])) {
            return SR_API_SUBJECT_PATTERN;
        }
    }
    if (state->epoch == 0) {
        add_earlier_members(builder);
        /* The subject keys at a target are stored under this ID. Restored clusters keep it, and so
         * find those of their predecessors. */
        state->lineage = command->lineage;
        /* In a hidden subject, clock 0 means that its grace period has not started. */
        state->clock_id = 1;
        /* The first epoch key follows from this command alone, so the log reveals it up to here. */
        state->key_index = store->apply.applied_index + 1;
    } else if (sr_erasure_is_inherited(store, state)) {
        inherit(builder);
    } else if (state->n_patterns == before) {
        return SR_API_NONE; /* another member already configured it */
    }
    state->cluster_id = store->options.cluster_id;
    sr_subjects_advance(store->subjects, command->random.data);
    enter_epoch(state, command->random);
    return SR_API_NONE;
}

/* Sets `is_late` of the patterns from @first on, which records that they may have legacy values. */
static int classify_patterns(struct erasure_builder *builder, const struct sr_change *change,
                             size_t first, struct sr_err *err)
{
    for (size_t i = first; i < builder->state.n_patterns; i++) {
        bool is_late = false;
        SR_TRY(sr_legacy_pattern_is_late(change, builder->patterns[i]->text, &is_late, err));
        builder->patterns[i]->is_late = is_late;
        if (is_late) { /* the log has legacy values, even after the history is compacted */
            builder->state.key_index = builder->store->apply.applied_index + 1;
        }
    }
    return SR_OK;
}

/* ---- Progress ---- */

/* Records up to which erasure a member has destroyed its keys. A number beyond the last erasure
 * would make future ones count as done. A member that was removed meanwhile has no entry here, so
 * its report is rejected. */
static enum sr_api_error update_member(struct erasure_builder *builder,
                                       const Strongroom__ErasureMember *member)
{
    for (size_t i = 0; i < builder->state.n_members; i++) {
        if (builder->members[i]->id == member->id && member->destroyed <= builder->state.erasures) {
            builder->members[i]->destroyed = member->destroyed;
            return SR_API_NONE;
        }
    }
    return SR_API_ERASURE_INVALID;
}

/* Records a target's progress. Only `confirmed` counts toward completion. It lags behind
 * `destroyed` while a member still has the keys, and so could upload them again. Neither may exceed
 * the number of erasures, or future ones would count as done. */
static enum sr_api_error update_target(struct erasure_builder *builder,
                                       Strongroom__ErasureTarget *target)
{
    bool is_valid = target->destroyed <= builder->state.erasures &&
                    target->confirmed <= target->destroyed &&
                    strlen(target->error) <= SR_ERASURE_TEXT_BYTES_MAX;
    for (size_t i = 0; is_valid && i < builder->state.n_targets; i++) {
        if (strcmp(builder->targets[i]->name, target->name) == 0) {
            builder->targets[i] = target;
            return SR_API_NONE;
        }
    }
    return SR_API_ERASURE_INVALID;
}

/* Marks the erasures up to @number as complete. The proposer's view may be outdated, so this checks
 * again that every key holder has carried them out. */
static enum sr_api_error complete(struct erasure_builder *builder, uint64_t number,
                                  uint64_t wall_ms)
{
    Strongroom__ErasureState *state = &builder->state;
    if (number <= state->completed || number > builder->holders.completed) {
        return SR_API_ERASURE_INVALID;
    }
    uint64_t unlisted = number - state->completed;
    state->completed = number;
    state->completed_ms = wall_ms;
    while (state->n_pending > 0 && state->pending[0]->number <= number) {
        state->pending++;
        state->n_pending--;
        unlisted--;
    }
    /* Each erasure has started an epoch of its own, so the bound can advance by one for each
     * unlisted erasure that is now complete. It is cleared once the list has all incomplete
     * ones. */
    state->unlisted_epoch = state->erasures - number > state->n_pending
                                ? state->unlisted_epoch + (uint32_t)unlisted
                                : 0;
    return SR_API_NONE;
}

/* Marks or removes the rows of unused subjects (sweep.h). A put of the current epoch skips the
 * lookup of its row. The new epoch forces that lookup for the puts that are in progress, which
 * could otherwise leave a mark in place, or store a value whose key is gone. The command has no
 * random bytes, so unlike enter_epoch, this keeps the tag. */
static int sweep(struct erasure_builder *builder, const Strongroom__ErasureSweep *command,
                 struct sr_err *err)
{
    if (builder->state.key_epoch == UINT32_MAX) {
        return sr_reject(err, SR_API_ERASURE_INVALID);
    }
    SR_TRY(sr_reject(err, sr_sweep_apply(builder->store, &builder->state, command)));
    sr_subjects_advance(builder->store->subjects, NULL);
    builder->state.key_epoch++;
    return SR_OK;
}

/* ---- Dispatch ---- */

/* Makes the builder's state the current one. Its `epoch` counts all versions of the state, unlike
 * key_epoch, which a report of progress does not advance. An invalid state fails the store instead
 * of rejecting the command, because the records and the table may have changed already. */
static int install(struct erasure_builder *builder, struct sr_statehash *hash, struct sr_err *err)
{
    struct sr_store *store = builder->store;
    struct sr_buf packed = {0};
    builder->state.epoch++;
    builder->state.hidden_count = sr_hidden_set_summary(sr_subjects_hidden(store->subjects)).count;
    sr_message_append(&packed, &builder->state.base);
    struct sr_system_record *system_record = sr_system_record_new(sr_buf_bytes(&packed), NULL);
    sr_buf_close(&packed);
    int status = sr_erasure_state_check(store, system_record, err);
    if (status != SR_OK) {
        sr_system_record_unref(system_record);
        return status;
    }
    /* The subject table is stored separately, so the applied state must name the point of it that
     * matches this erasure state. */
    store->apply.subjects = sr_subjects_point(store->subjects);
    return sr_system_record_install(store, hash, SR_SYSTEM_ERASURE, system_record, err);
}

static int dispatch(struct erasure_builder *builder, const struct sr_change *change,
                    const Strongroom__ErasureChange *command, uint64_t wall_ms,
                    struct sr_reply *reply, struct sr_err *err)
{
    Strongroom__ErasureState *state = &builder->state;
    if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIGURE) {
        size_t first_added = state->n_patterns;
        SR_TRY(sr_reject(err, configure(builder, command->configure)));
        return classify_patterns(builder, change, first_added, err);
    }
    if (state->epoch == 0) { /* no pattern has been configured yet */
        return sr_reject(err, SR_API_ERASURE_INVALID);
    }
    switch (command->change_case) {
    case STRONGROOM__ERASURE_CHANGE__CHANGE_MEMBER:
        return sr_reject(err, update_member(builder, command->member));
    case STRONGROOM__ERASURE_CHANGE__CHANGE_TARGET:
        return sr_reject(err, update_target(builder, command->target));
    case STRONGROOM__ERASURE_CHANGE__CHANGE_COMPLETE:
        return sr_reject(err, complete(builder, command->complete->number, wall_ms));
    case STRONGROOM__ERASURE_CHANGE__CHANGE_ELAPSE:
        sr_grace_periods_advance(state, builder->store->subjects, sr_view_cipher(change->view),
                                 command->elapse->elapsed_ms, wall_ms);
        return SR_OK;
    case STRONGROOM__ERASURE_CHANGE__CHANGE_SWEEP:
        return sweep(builder, command->sweep, err);
    case STRONGROOM__ERASURE_CHANGE__CHANGE_LOCATION:
        return sr_reject(err, sr_key_copies_set_location(state, command->location));
    case STRONGROOM__ERASURE_CHANGE__CHANGE_WIPED:
        return sr_reject(err, sr_key_copies_remove(state, &builder->holders, command->wiped));
    default:
        /* Only erase, cancel, confirm, and destroy remain. A command without a known change does
         * not get past unpacking. */
        return apply_request(builder, *change, command, wall_ms, reply, err);
    }
}

int sr_erasure_apply(struct sr_change *change, const Strongroom__ErasureChange *command,
                     uint64_t wall_ms, struct sr_reply *reply, struct sr_err *err)
{
    struct sr_store *store = change->store;
    const struct sr_system_record *record = store->system_records[SR_SYSTEM_ERASURE];
    if (record != NULL && (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE ||
                           command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL)) {
        sr_cost_bytes(change->cost, record->size); /* even a rejected request unpacks it */
        SR_TRY(sr_reject(err, sr_cost_error(change->cost)));
    }
    SR_SHARED Strongroom__ErasureState *old = sr_system_record_copy(store, SR_SYSTEM_ERASURE);
    SR_AUTO_PTR(sr_free) struct erasure_builder *builder = builder_of(store, old);
    SR_TRY(dispatch(builder, change, command, wall_ms, reply, err));
    return install(builder, change->hash, err);
}

int sr_erasure_repeat(struct sr_change *change, const uint8_t id[SR_SUBJECT_ID_BYTES],
                      Strongroom__ErasureErase *request, uint64_t wall_ms, struct sr_err *err)
{
    struct sr_store *store = change->store;
    SR_SHARED Strongroom__ErasureState *old = sr_system_record_copy(store, SR_SYSTEM_ERASURE);
    SR_AUTO_PTR(sr_free) struct erasure_builder *builder = builder_of(store, old);
    Strongroom__ErasureChange command = SR_ERASURE_CHANGE(ERASE, erase, request);
    builder->repeats_erasure = true;
    if (request->subject.len > 0) {
        SR_TRY(apply_request(builder, *change, &command, wall_ms, &(struct sr_reply){0}, err));
    } else if (may_advance(builder, request->random)) {
        /* The subject has no records here, and only its ID is known. Its key must still be
         * destroyed, because it decrypts older backups. */
        sr_check(sr_subjects_info(store->subjects, id).has_key);
        (void)sr_subjects_erase(store->subjects, id, request->random.data, store->apply.revision);
        enter_epoch(&builder->state, request->random);
        builder->state.erasure_index = store->apply.applied_index + 1;
        /* Key holders destroy their copies and report that when this count rises. Without the
         * subject's name, the erasure cannot be listed. */
        builder->state.erasures++;
        if (builder->state.unlisted_epoch == 0) {
            builder->state.unlisted_epoch = builder->state.key_epoch;
        }
    } else {
        return sr_reject(err, SR_API_ERASURE_INVALID);
    }
    return install(builder, change->hash, err);
}

int sr_erasure_apply_membership(struct sr_store *store, struct sr_statehash *hash,
                                uint64_t abandoned_id, struct sr_err *err)
{
    /* No subject keys exist before the first pattern, whose command accounts for the members that
     * have left until then. */
    if (store->system_records[SR_SYSTEM_ERASURE] == NULL) {
        return SR_OK;
    }
    SR_SHARED Strongroom__ErasureState *old = sr_system_record_copy(store, SR_SYSTEM_ERASURE);
    SR_AUTO_PTR(sr_free) struct erasure_builder *builder = builder_of(store, old);
    /* builder_of has already recorded the removed members. After a promotion, the predecessor
     * @abandoned_id has keys too. Its last log entries may be lost, and may have canceled an
     * erasure, so administrators get the full time to cancel again. */
    if (abandoned_id != 0) {
        (void)sr_key_copies_add(&builder->state, STRONGROOM__KEY_COPY__KIND__CLUSTER, abandoned_id);
        sr_grace_periods_restart(&builder->state);
    }
    return install(builder, hash, err);
}
