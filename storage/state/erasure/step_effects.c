/* SPDX-License-Identifier: Apache-2.0
 *
 * Changes a subject as step.c has decided.
 *
 * Hiding and canceling each write one marker, whatever the size of the subject. If it has more
 * records than one command may delete, a confirmation deletes only the first ones, and ends the
 * grace period. The leader then repeats `destroy` until the rest fits (decision 0267).
 *
 * Each step starts a key epoch, so the erasure state is uploaded with the keys, and a restore
 * rejects an older copy. Each step finishes its revision, because the state's link in the state
 * hash follows it.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of steps 2
 * and 4.
 */
#include "storage/state/erasure/step_internal.h"

#include "proto/erasure.pb-c.h"
#include "proto/level.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/subject.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/index/entries.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/backup/backups.h"
#include "storage/state/control/stamp.h"
#include "storage/state/core/context.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/erasure/legacy.h"
#include "storage/state/erasure/shortenings.h"
#include "storage/state/index/build.h"
#include "storage/state/policy/policy_state.h"

static void reply_with(const struct step *step, const Strongroom__V1__EraseResponse *response)
{
    if (sr_reply_is_open(step->reply)) {
        sr_message_append(&step->reply->buf, &response->base);
    }
}

void sr_erase_reply_erased(const struct step *step, Strongroom__ErasureEntry *entry)
{
    Strongroom__V1__EraseResponse response = STRONGROOM__V1__ERASE_RESPONSE__INIT;
    response.erasure = entry;
    reply_with(step, &response);
}

void sr_erase_reply_hidden(const struct step *step, const struct sr_hidden_subject *hidden)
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

int sr_erase_charge(struct step *step, struct sr_err *err)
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

int sr_erase_scan_writes(struct step *step, struct sr_err *err)
{
    if (step->is_scanned) {
        return SR_OK;
    }
    step->is_scanned = true;
    return sr_due_find_last_write(step->change.view, &step->keys, SR_LAST_WRITE_WEIGHT_MAX,
                                  &step->last_write, err);
}

int sr_erase_find_last_write(struct step *step, uint64_t *ret_ms, struct sr_err *err)
{
    *ret_ms = step->hidden != NULL ? step->hidden->last_write_ms : SR_LAST_WRITE_UNKNOWN;
    if (step->hidden != NULL ||
        sr_subject_period(sr_policy_current(step->change.store), step->keys.begin) == 0) {
        return SR_OK;
    }
    SR_TRY(sr_erase_scan_writes(step, err));
    *ret_ms = step->last_write.time_ms;
    return SR_OK;
}

uint64_t sr_erase_checked_now_ms(const struct step *step)
{
    uint64_t earliest_ms = step->command->earliest_ms;
    return earliest_ms != 0 && earliest_ms < step->wall_ms ? earliest_ms : step->wall_ms;
}

struct sr_period_end sr_erase_period_end(const struct step *step, uint64_t last_write_ms)
{
    uint64_t period_ms = sr_subject_period(sr_policy_current(step->change.store), step->keys.begin);
    return sr_period_end_of(period_ms, last_write_ms,
                            step->hidden != NULL ? step->hidden->time_ms : step->wall_ms);
}

void sr_erase_audit_erasure(const struct step *step, uint64_t records, uint64_t last_write_ms)
{
    struct sr_audit_context *audit = step->change.store->apply_context->audit;
    struct sr_period_end end = sr_erase_period_end(step, last_write_ms);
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

int sr_erase_toggle(struct step *step, struct sr_hidden_subject hidden, struct sr_err *err)
{
    bool hides = step->hidden == NULL;
    sr_change_mark(&step->change, hides ? SR_MARKER_HIDE : SR_MARKER_RESTORE, step->keys.begin,
                   INT64_MAX);
    hidden.revision = sr_change_revision(&step->change);
    sr_control_stamp_hidden(step->change.store, step->subject.id, pattern_of(step),
                            hides ? &hidden : NULL);
    sr_count(&step->builder->store->metrics.erasure_requests, hides);
    sr_erase_reply_hidden(step, &hidden);
    return store_hidden(step, hides ? &hidden : NULL, err);
}

uint64_t sr_erase_grace_period(const struct step *step)
{
    const struct sr_policy *policy = sr_policy_current(step->change.store);
    uint64_t min_ms = policy != NULL ? policy->erasure.grace_period_ms : 0;
    if (step->is_confirmed) {
        return 0;
    }
    return step->command->grace_period_ms > min_ms ? step->command->grace_period_ms : min_ms;
}

int sr_erase_hide(struct step *step, struct sr_err *err)
{
    if (step->hidden != NULL) { /* the first request keeps its requester and its due date */
        sr_erase_audit_erasure(step, step->hidden->records, step->hidden->last_write_ms);
        sr_erase_reply_hidden(step, step->hidden);
        return SR_OK;
    }
    struct sr_hidden_subject request = {.prefix = step->keys.begin,
                                        .requester = step->command->requester,
                                        .reason = step->command->reason,
                                        .records = step->records,
                                        .has_more_records = step->is_large,
                                        .time_ms = step->wall_ms,
                                        .grace_period_ms = sr_erase_grace_period(step)};
    if (step->uses_register) { /* the command can be that of an approver */
        request.requester = step->request.record.request->author;
        request.reason = step->request.record.request->reason;
    }
    /* This date is only an estimate for clients. The period itself runs on the replicated clock of
     * grace_period.c. */
    request.due_ms = step->command->checked_ms + request.grace_period_ms;
    if (!sr_subjects_can_hide(step->table, &request)) {
        return sr_reject(err, SR_API_TOO_MANY_HIDDEN);
    }
    SR_TRY(sr_erase_find_last_write(step, &request.last_write_ms, err));
    sr_erase_audit_erasure(step, request.records, request.last_write_ms);
    return sr_erase_toggle(step, request, err);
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
 * snapshot, which has this much space for it (SR_SNAPSHOT_CHUNK_BYTES_MAX). */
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
    sr_erase_audit_erasure(step, step->change.events, hidden.last_write_ms);
    sr_erase_reply_hidden(step, &hidden);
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
        entry->own_date =
            sr_retain_until_state(step->own_date.date_ms, sr_erase_checked_now_ms(step));
    } else {
        struct sr_period_end end = sr_erase_period_end(step, last_write_ms);
        entry->retained_until_ms = end.time_ms;
        entry->retention_unknown = end.is_unknown;
    }
}

static void note_records(struct step *step, uint64_t records,
                         const Strongroom__ErasureEntry *retention)
{
    Strongroom__ErasureRecord *record = &step->request.record;
    record->records = records;
    record->has_more_records = step->is_large;
    record->retained_until_ms = retention->retained_until_ms;
    record->retention_unknown = retention->retention_unknown;
    record->own_date = retention->own_date;
    record->date_revision = step->own_date.revision;
}

void sr_erase_note_review(struct step *step, uint64_t records, uint64_t last_write_ms)
{
    Strongroom__ErasureRecord *record = &step->request.record;
    Strongroom__ErasureEntry retention = STRONGROOM__ERASURE_ENTRY__INIT;
    describe_retention(step, last_write_ms, &retention);
    /* Elsewhere, a date replaces the period. But one person can set a date at the period's present
     * end, and could then erase later records alone. So a review shows the later of the two. */
    struct sr_period_end end = sr_erase_period_end(step, last_write_ms);
    if (end.time_ms > step->own_date.date_ms && end.time_ms > sr_erase_checked_now_ms(step)) {
        retention.own_date = STRONGROOM__RETAIN_UNTIL__NO_DATE;
        retention.retained_until_ms = end.time_ms;
        retention.retention_unknown = end.is_unknown;
    }
    note_records(step, records, &retention);
    if (record->revision < step->change.store->apply.revision) {
        record->revision = step->change.store->apply.revision;
    }
}

/* Adds the finished erasure @entry to the register. */
static void note_destruction(struct step *step, const Strongroom__ErasureEntry *entry)
{
    note_records(step, entry->records, entry);
    step->request.record.has_copies = entry->has_copies;
    step->request.record.erased_ms = entry->time_ms;
    sr_register_note_holders(&step->request, &step->builder->state);
    step->change.store->apply_context->audit->erasure.number = entry->number;
}

int sr_erase_destroy(struct step *step, struct sr_err *err)
{
    struct sr_erasure_builder *builder = step->builder;
    Strongroom__ErasureState *state = &builder->state;
    Strongroom__ErasureEntry *entry = &builder->entry;
    /* Unread backups of a superseded cluster may have a legal hold on this subject. A takeover only
     * repeats what another cluster has decided with the holds that it had. */
    if (!builder->repeats_erasure && sr_apply_may_lack_holds(builder->store)) {
        return sr_reject(err, SR_API_REMAINDER_UNREAD);
    }
    SR_TRY(step->hidden != NULL ? sr_erase_charge(step, err) : SR_OK);
    /* A large subject is hidden first even without a grace period, so that it cannot grow, and so
     * that no reader sees a part of it. */
    if (step->is_large) {
        return step->hidden != NULL ? delete_some(step, err) : sr_erase_hide(step, err);
    }
    /* The targets keep their oldest keys until all targets and standby regions have this log index.
     * Otherwise the erasure could be complete, although a takeover would lack it. */
    state->erasure_index = builder->store->apply.applied_index + 1;
    strongroom__erasure_entry__init(entry);
    entry->number = ++state->erasures;
    state->repeated += builder->repeats_erasure && sr_erasure_is_inherited(builder->store, state) &&
                       sr_apply_feature_level(builder->store) >= SR_LEVEL_FINAL_ERASURES;
    entry->subject = step->command->subject;
    entry->time_ms = step->wall_ms;
    /* This and sr_erase_find_last_write examine the records, so they must precede the deletion. */
    SR_TRY(sr_legacy_describe_erasure(&step->change, state, &step->keys, entry, err));
    uint64_t last_write_ms = 0;
    SR_TRY(sr_erase_find_last_write(step, &last_write_ms, err));
    describe_retention(step, last_write_ms, entry);
    SR_TRY(delete_records(step, entry, err));
    sr_erase_audit_erasure(step, entry->records, last_write_ms);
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
    /* A restore of any backup needs the row in order to omit legacy values. Revision 0 makes the
     * subject count as present in all backups, so that no sweep removes the row while they
     * exist. */
    entry->had_key = sr_subjects_erase(step->table, step->subject.id, step->command->random.data,
                                       entry->has_copies ? 0 : entry->revision);
    /* A concurrent query relies on the row following the change of the table. */
    sr_control_stamp_erasure(builder->store, step->subject.id, pattern_of(step));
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
    sr_erase_reply_erased(step, entry);
    if (step->uses_register) {
        note_destruction(step, entry);
    }
    return SR_OK;
}
