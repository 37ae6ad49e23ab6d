/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies commands to the erasure state. Each works on a builder, and touches keys only once it can
 * no longer be rejected. Patterns can only be added, because values depend on them.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/cluster.pb-c.h"
#include "proto/command.h"
#include "proto/message.h"
#include "proto/subject.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/index/entries.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/apply_internal.h"
#include "storage/state/backup/backups.h"
#include "storage/state/control/stamp.h"
#include "storage/state/erasure/due.h"
#include "storage/state/erasure/erasure_state.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/erasure/key_copies.h"
#include "storage/state/erasure/legacy.h"
#include "storage/state/erasure/sweep.h"
#include "storage/state/index/build.h"
#include "storage/state/kv/response.h"
#include "storage/state/policy/policy_state.h"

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

/* Whether a new key epoch can begin with @random. */
static inline bool may_advance(const struct erasure_builder *builder, ProtobufCBinaryData random)
{
    return random.len == SR_KEY_BYTES && builder->state.key_epoch < UINT32_MAX &&
           builder->state.key_epoch == builder->store->apply.subjects.epoch;
}

/* Follows the table into the key epoch that a command with @random has started. */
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
 * Each step starts a key epoch, so the erasure state is uploaded with the keys, and a restore
 * rejects an older copy. Each step finishes its revision, because the state's link in the state
 * hash follows it.
 */

enum { RESPONSE_ERASURE = 2, RESPONSE_HIDDEN = 3 };

struct step {
    struct erasure_builder *builder;
    struct sr_change change;
    const Strongroom__ErasureErase *command;
    uint64_t wall_ms;
    struct sr_reply *reply;
    enum sr_api_error error;
    struct sr_subjects *table;
    struct sr_subject subject;
    const struct sr_hidden_subject
        *hidden; /* from the current erasure state; NULL: it is visible */
    struct sr_interval keys;
    uint8_t end[SR_KEY_BYTES_MAX];
};

/* Validate the command, and locate its subject. */
static enum sr_api_error prepare(struct step *step)
{
    const Strongroom__ErasureErase *command = step->command;
    struct sr_bytes subject = sr_bytes_from(command->subject);
    if (subject.size == 0 ||
        sr_subject_patterns_match(step->change.patterns, subject, UINT32_MAX) != subject.size) {
        return SR_API_NOT_A_SUBJECT;
    }
    if (command->reason[0] == 0 || strlen(command->reason) > SR_ERASURE_TEXT_BYTES_MAX) {
        return SR_API_ERASURE_REASON;
    }
    if (strlen(command->requester) > SR_ACTOR_BYTES_MAX) {
        return SR_API_ERASURE_INVALID;
    }
    memcpy(step->end, subject.data, subject.size);
    step->end[subject.size - 1] = '/' + 1;
    step->keys = (struct sr_interval){subject, {step->end, subject.size}};
    step->subject = sr_subject_named(sr_view_cipher(step->change.view), subject);
    step->hidden = sr_view_find_hidden(step->change.view, subject);
    if (!sr_subjects_has_space(step->table, step->subject.id)) {
        return SR_API_TOO_MANY_SUBJECTS;
    }
    return may_advance(step->builder, command->random) ? SR_API_NONE : SR_API_ERASURE_INVALID;
}

static void reply_with(const struct step *step, unsigned field, const ProtobufCMessage *message)
{
    if (sr_reply_is_open(step->reply)) {
        struct sr_buf *buf = &step->reply->buf;
        size_t content = sr_response_begin(buf, (uint8_t)SR_RESPONSE_BYTES(field));
        sr_message_append(buf, message);
        sr_response_end(buf, content);
    }
}

static void reply_hidden(const struct step *step, const struct sr_hidden_subject *hidden)
{
    Strongroom__HiddenSubject message = sr_grace_period_describe(
        &step->builder->state, sr_policy_current(step->change.store), hidden);
    reply_with(step, RESPONSE_HIDDEN, &message.base);
}

/* Charges for the subject's records. Only a request can be too large: a hidden subject cannot grow,
 * and its erasure must end one way or the other. */
static int charge(struct step *step, bool rewrites, struct sr_err *err)
{
    int status = sr_cost_subject(step->change.cost, &step->keys, rewrites, err);
    step->error = sr_cost_error(step->change.cost);
    if (step->error == SR_API_TOO_EXPENSIVE) {
        step->error = step->hidden == NULL ? SR_API_SUBJECT_TOO_LARGE : SR_API_NONE;
    }
    return status;
}

/* Empty only if a takeover repeats the erasure of a subject without records. */
static const char *pattern_of(const struct step *step)
{
    const Strongroom__SubjectPattern *pattern =
        sr_erasure_pattern_of(&step->builder->state, step->keys.begin);
    return pattern != NULL ? pattern->text : "";
}

/* Finds the start of the subject's retention period, before the step rewrites or deletes its
 * records. Without a period, the scan is skipped, and one that is added later counts from now. */
static int find_last_write(const struct step *step, uint64_t *ret_ms, struct sr_err *err)
{
    *ret_ms = step->hidden != NULL ? step->hidden->last_write_ms : step->wall_ms;
    if (step->hidden != NULL ||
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
    struct sr_audit_context *audit = &step->change.store->apply_context->audit;
    audit->has_erasure = true;
    audit->erasure = (struct sr_audit_destruction){records, retained_until(step, last_write_ms)};
}

/* ---- Hiding ---- */

/* Puts @key again, with its value and its lease. */
static int rewrite(struct sr_change *change, struct sr_bytes key, struct sr_err *err)
{
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    struct sr_reply unwanted = {0};
    request.key = (ProtobufCBinaryData){key.size, (uint8_t *)(uintptr_t)key.data};
    request.ignore_value = request.ignore_lease = true;
    return sr_change_put(change, &request, &unwanted, err);
}

/* Hides the visible subject as @hidden describes, or shows the hidden one. Watchers get an event
 * for each record: a delete or a put (events.c). */
static int toggle(struct step *step, struct sr_hidden_subject hidden, struct sr_err *err)
{
    Strongroom__ErasureState *state = &step->builder->state;
    SR_TRY(charge(step, true, err));
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    SR_TRY(find_last_write(step, &hidden.last_write_ms, err));
    SR_TRY(sr_change_each(&step->change, &step->keys, rewrite, err));
    hidden.records = step->change.events;
    if (step->hidden == NULL) {
        audit_erasure(step, hidden.records, hidden.last_write_ms);
    } else if (hidden.records > 0) {
        SR_TRY(sr_due_note_cancellation(&step->change, step->hidden->revision, err));
    }
    hidden.revision = sr_change_revision(&step->change);
    sr_subjects_hide(step->table, step->subject.id, step->hidden == NULL ? &hidden : NULL,
                     hidden.revision);
    sr_control_stamp_hidden(step->change.store, step->subject.id, pattern_of(step),
                            step->hidden == NULL ? &hidden : NULL);
    sr_subjects_advance(step->table, NULL);
    enter_epoch(state, step->command->random);
    sr_count(&step->builder->store->metrics.erasure_requests, step->hidden == NULL);
    reply_hidden(step, &hidden);
    return sr_change_end(&step->change, err);
}

/* The node that received the request may have had an older policy. */
static uint64_t grace_period_of(const struct step *step)
{
    const struct sr_policy *policy = sr_policy_current(step->change.store);
    uint64_t min_ms = policy != NULL ? policy->erasure.grace_period_ms : 0;
    return step->command->grace_period_ms > min_ms ? step->command->grace_period_ms : min_ms;
}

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
                                        .time_ms = step->wall_ms,
                                        .grace_period_ms = grace_period_of(step)};
    request.due_ms = step->command->checked_ms + request.grace_period_ms;
    if (!sr_subjects_can_hide(step->table, &request)) {
        step->error = SR_API_TOO_MANY_HIDDEN;
        return SR_OK;
    }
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
    sr_entries_note_erasure(step->change.store, step->keys.begin, step->wall_ms);
    sr_change_purge(&step->change, SR_PURGE_SUBJECT, step->keys.begin, INT64_MAX);
    entry->revision = sr_change_revision(&step->change);
    return sr_change_end(&step->change, err);
}

/* Remove the values that the subject's key does not protect, and record that backups have them. */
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

static int destroy(struct step *step, struct sr_err *err)
{
    struct erasure_builder *builder = step->builder;
    Strongroom__ErasureState *state = &builder->state;
    Strongroom__ErasureEntry *entry = &builder->entry;
    /* A takeover only repeats what another cluster has decided with the holds that it had. */
    if (!builder->repeats_erasure && sr_apply_may_lack_holds(builder->store)) {
        step->error = SR_API_REMAINDER_UNREAD;
        return SR_OK;
    }
    SR_TRY(charge(step, false, err));
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    state->erasure_index = builder->store->apply.applied_index + 1;
    strongroom__erasure_entry__init(entry);
    entry->number = ++state->erasures;
    entry->subject = step->command->subject;
    entry->time_ms = step->wall_ms;
    SR_TRY(sr_legacy_describe_erasure(&step->change, state, &step->keys, entry, err));
    uint64_t last_write_ms = 0;
    SR_TRY(find_last_write(step, &last_write_ms, err));
    entry->retained_until_ms = retained_until(step, last_write_ms);
    SR_TRY(delete_records(step, entry, err));
    audit_erasure(step, entry->records, last_write_ms);
    SR_TRY(remove_legacy(step, entry, err));
    SR_TRY(sr_indexes_forget(builder->store, step->keys.begin, err));
    sr_count(&builder->store->metrics.erasure_requests, step->hidden == NULL);
    if (step->hidden != NULL) {
        sr_control_stamp_hidden(builder->store, step->subject.id, NULL, NULL);
    }
    sr_control_stamp_erasure(builder->store, step->subject.id, pattern_of(step));
    /* A restore of any backup needs the row in order to omit legacy values. */
    entry->had_key = sr_subjects_erase(step->table, step->subject.id, step->command->random.data,
                                       entry->has_copies ? 0 : entry->revision);
    enter_epoch(state, step->command->random);
    entry->key_epoch = state->key_epoch;
    if (can_list(state, entry)) {
        builder->pending[state->n_pending++] = entry;
    } else if (state->unlisted_epoch == 0) {
        state->unlisted_epoch = state->key_epoch;
    }
    reply_with(step, RESPONSE_ERASURE, &entry->base);
    return SR_OK;
}

/* ---- Commands ---- */

/* Rejects the erasure of a subject that has been written since the caller listed it. */
static int check_unchanged(struct step *step, struct sr_err *err)
{
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    struct sr_bytes key;
    struct sr_version version;
    SR_TRY(charge(step, false, err));
    SR_TRY(sr_scan_open(step->change.view, &step->keys, INT64_MAX, NULL, &scan, err));
    sr_scan_include_compacted(scan);
    int status = SR_OK;
    while (status == SR_OK && step->error == SR_API_NONE) {
        status = sr_scan_next(scan, &key, &version, err);
        if (status == SR_OK && version.mod_revision > step->command->unchanged_since) {
            status = sr_view_check_retained(step->change.view, key, &version, err);
            step->error = status == SR_OK ? SR_API_SUBJECT_CHANGED : SR_API_NONE;
            status = status == SR_NOT_FOUND ? SR_OK : status;
        }
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

static int run(struct step *step, Strongroom__ErasureChange__ChangeCase kind, struct sr_err *err)
{
    if (step->builder->repeats_erasure) {
        return destroy(step, err);
    }
    const struct sr_hidden_subject *hidden = step->hidden;
    SR_AUTO(sr_retention_close)
    struct sr_retention retention = sr_view_retention(step->change.view);
    bool is_held = sr_hold_set_protects(retention.holds, step->keys.begin);
    if (is_held && kind != STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL) {
        step->error = SR_API_SUBJECT_HELD;
    } else if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE && hidden == NULL &&
               step->command->unchanged_since > 0) {
        SR_TRY(check_unchanged(step, err));
    }
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE) {
        return hidden != NULL || grace_period_of(step) > 0 ? hide(step, err) : destroy(step, err);
    }
    if (hidden == NULL) {
        step->error = SR_API_SUBJECT_NOT_HIDDEN;
    } else if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL) {
        return toggle(step, *hidden, err);
    } else if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIRM) {
        bool is_second = sr_policy_may_confirm(step->change.store, hidden->requester,
                                               step->command->requester, true);
        step->error = is_second ? SR_API_NONE : SR_API_SECOND_APPROVER;
        int64_t reviewed = step->command->unchanged_since;
        if (is_second && reviewed > 0 && hidden->revision > reviewed) {
            step->error = SR_API_SUBJECT_CHANGED; /* the caller has reviewed an earlier request */
        }
    } else if (sr_grace_period_left_ms(&step->builder->state, hidden) > 0) {
        step->error = SR_API_ERASURE_INVALID; /* it was canceled and requested again meanwhile */
    } else {
        sr_control_set_author(step->change.store, hidden->requester); /* and not the leader */
    }
    return step->error == SR_API_NONE ? destroy(step, err) : SR_OK;
}

/* Execute @command, which is an erase, cancel, confirm, or destroy. Ends the
 * revision of @change. Fails only if the store fails. */
static int apply_request(struct erasure_builder *builder, struct sr_change change,
                         const Strongroom__ErasureChange *command, uint64_t wall_ms,
                         struct sr_reply *reply, enum sr_api_error *ret_error, struct sr_err *err)
{
    /* The four cases share one type, and so one member of the union. */
    struct step step = {.builder = builder,
                        .table = builder->store->subjects,
                        .change = change,
                        .command = command->erase,
                        .wall_ms = wall_ms,
                        .reply = reply};
    step.change.touched = NULL; /* the audit log gets the subject, and no further names */
    step.error = prepare(&step);
    change.view->shows_hidden = true;
    int status = step.error == SR_API_NONE ? run(&step, command->change_case, err) : SR_OK;
    change.view->shows_hidden = false;
    *ret_error = step.error;
    return status;
}

/* ---- The builder ---- */

/* Gives the builder an entry for each current key holder. */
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
    for (size_t i = 0; i < state->n_patterns; i++) {
        if (sr_subject_patterns_overlap(state->patterns[i]->text, text)) {
            return false;
        }
    }
    Strongroom__SubjectPattern *pattern = &builder->added[state->n_patterns];
    strongroom__subject_pattern__init(pattern);
    pattern->text = text;
    pattern->key_epoch = state->key_epoch + 1;
    pattern->revision = builder->store->apply.revision;
    builder->patterns[state->n_patterns++] = pattern;
    return true;
}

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
    state->n_previous_clusters += state->n_previous_clusters < SR_PREVIOUS_CLUSTERS_MAX;
    builder->previous[state->n_previous_clusters - 1] = state->cluster_id;
    /* That cluster may have added members and targets after it stored this state. */
    (void)sr_key_copies_add(state, STRONGROOM__KEY_COPY__KIND__CLUSTER, state->cluster_id);
    add_abandoned_clusters(builder);
    state->inherited_revision = builder->store->apply.revision;
    state->key_index = 0;
    /* The index is of another log. The erasures are witnessed with this cluster's first backups. */
    state->erasure_index = builder->store->apply.applied_index + 1;
    sr_control_note_change(builder->store);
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
    sr_grace_periods_restart(state);
}

/* Members that left before the first pattern have no subject keys, but may have legacy values. */
static void add_earlier_members(struct erasure_builder *builder)
{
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
        state->lineage = command->lineage;
        state->clock_id = 1;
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

/* Set `is_late` of the patterns from @first on. */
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
    /* Each erasure has started an epoch of its own. */
    state->unlisted_epoch = state->erasures - number > state->n_pending
                                ? state->unlisted_epoch + (uint32_t)unlisted
                                : 0;
    return SR_API_NONE;
}

/* The new epoch makes apply look up the rows of puts that are in progress. */
static enum sr_api_error sweep(struct erasure_builder *builder,
                               const Strongroom__ErasureSweep *command)
{
    enum sr_api_error error = builder->state.key_epoch < UINT32_MAX
                                  ? sr_sweep_apply(builder->store, &builder->state, command)
                                  : SR_API_ERASURE_INVALID;
    if (error == SR_API_NONE) {
        sr_subjects_advance(builder->store->subjects, NULL);
        builder->state.key_epoch++;
    }
    return error;
}

/* ---- Dispatch ---- */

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
    store->apply.subjects = sr_subjects_point(store->subjects);
    return sr_system_record_install(store, hash, SR_SYSTEM_ERASURE, system_record, err);
}

int sr_erasure_apply(struct sr_change *change, const Strongroom__ErasureChange *command,
                     uint64_t wall_ms, struct sr_reply *reply, enum sr_api_error *ret_error,
                     struct sr_err *err)
{
    struct sr_store *store = change->store;
    const struct sr_system_record *record = store->system_records[SR_SYSTEM_ERASURE];
    if (record != NULL && (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE ||
                           command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL)) {
        sr_cost_bytes(change->cost, record->size); /* even a rejected request unpacks it */
        if ((*ret_error = sr_cost_error(change->cost)) != SR_API_NONE) {
            return SR_OK;
        }
    }
    SR_SHARED Strongroom__ErasureState *old = sr_system_record_copy(store, SR_SYSTEM_ERASURE);
    SR_AUTO_PTR(sr_free) struct erasure_builder *builder = builder_of(store, old);
    if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIGURE) {
        *ret_error = configure(builder, command->configure);
        if (*ret_error == SR_API_NONE) {
            SR_TRY(classify_patterns(builder, change, old->n_patterns, err));
        }
    } else if (old->epoch == 0) {
        *ret_error = SR_API_ERASURE_INVALID;
    } else if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_MEMBER) {
        *ret_error = update_member(builder, command->member);
    } else if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_TARGET) {
        *ret_error = update_target(builder, command->target);
    } else if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_COMPLETE) {
        *ret_error = complete(builder, command->complete->number, wall_ms);
    } else if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ELAPSE) {
        sr_grace_periods_advance(&builder->state, store->subjects, sr_view_cipher(change->view),
                                 command->elapse->elapsed_ms, wall_ms);
    } else if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_SWEEP) {
        *ret_error = sweep(builder, command->sweep);
    } else if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_LOCATION) {
        *ret_error = sr_key_copies_set_location(&builder->state, command->location);
    } else if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_WIPED) {
        *ret_error = sr_key_copies_remove(&builder->state, &builder->holders, command->wiped);
    } else {
        SR_TRY(apply_request(builder, *change, command, wall_ms, reply, ret_error, err));
    }
    if (*ret_error == SR_API_NONE) {
        SR_TRY(install(builder, change->hash, err));
    }
    return SR_OK;
}

int sr_erasure_repeat(struct sr_change *change, const uint8_t id[SR_SUBJECT_ID_BYTES],
                      Strongroom__ErasureErase *request, uint64_t wall_ms,
                      enum sr_api_error *ret_error, struct sr_err *err)
{
    struct sr_store *store = change->store;
    SR_SHARED Strongroom__ErasureState *old = sr_system_record_copy(store, SR_SYSTEM_ERASURE);
    SR_AUTO_PTR(sr_free) struct erasure_builder *builder = builder_of(store, old);
    Strongroom__ErasureChange command = SR_ERASURE_CHANGE(ERASE, erase, request);
    builder->repeats_erasure = true;
    *ret_error = SR_API_NONE;
    if (request->subject.len > 0) {
        SR_TRY(apply_request(builder, *change, &command, wall_ms, &(struct sr_reply){0}, ret_error,
                             err));
    } else if (may_advance(builder, request->random)) {
        (void)sr_subjects_erase(store->subjects, id, request->random.data, store->apply.revision);
        enter_epoch(&builder->state, request->random);
        builder->state.erasure_index = store->apply.applied_index + 1;
    } else {
        *ret_error = SR_API_ERASURE_INVALID;
    }
    return *ret_error == SR_API_NONE ? install(builder, change->hash, err) : SR_OK;
}

int sr_erasure_apply_membership(struct sr_store *store, struct sr_statehash *hash,
                                uint64_t abandoned_id, struct sr_err *err)
{
    if (store->system_records[SR_SYSTEM_ERASURE] == NULL) {
        return SR_OK;
    }
    SR_SHARED Strongroom__ErasureState *old = sr_system_record_copy(store, SR_SYSTEM_ERASURE);
    SR_AUTO_PTR(sr_free) struct erasure_builder *builder = builder_of(store, old);
    if (abandoned_id != 0) {
        (void)sr_key_copies_add(&builder->state, STRONGROOM__KEY_COPY__KIND__CLUSTER, abandoned_id);
        sr_grace_periods_restart(&builder->state);
    }
    return install(builder, hash, err);
}
