/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that erase one subject (decision 0079).
 *
 *    visible ──erase──► hidden ──confirm, destroy──► deleted, and its key marked for destruction
 *       ▲ └────────────────┼──erase without a grace period──▲
 *       └─────cancel───────┘
 *
 * Each step starts a key epoch, so the erasure state is uploaded with the keys, and a restore
 * rejects an older copy. Each step finishes its revision, because the state's link in the state
 * hash follows it.
 */
#include <string.h>

#include "storage/state/erasure/erasure_builder.h"
#include "storage/state/kv/response.h"

enum { RESPONSE_ERASURE = 2, RESPONSE_HIDDEN = 3, RESPONSE_KEY_EPOCH = 4 };

struct step {
    struct erasure_builder *builder;
    struct sr_change change;
    const Strongroom__ErasureErase *command;
    uint64_t wall_ms;
    struct sr_reply *reply;
    enum sr_api_error error;
    size_t position;                   /* of the subject in the hidden list, or where it belongs */
    Strongroom__HiddenSubject *hidden; /* NULL: it is visible */
    struct sr_interval keys;
    uint8_t end[SR_KEY_BYTES_MAX];
};

/* Validate the command, and locate its subject. */
static enum sr_api_error prepare(struct step *step)
{
    const Strongroom__ErasureState *state = &step->builder->state;
    const Strongroom__ErasureErase *command = step->command;
    struct sr_bytes subject = sr_bytes_from(command->subject);
    if (subject.size == 0 ||
        sr_subject_patterns_match(step->change.patterns, subject, UINT32_MAX) != subject.size) {
        return SR_API_NOT_A_SUBJECT;
    }
    if (command->reason[0] == 0 || strlen(command->reason) > SR_ERASURE_TEXT_BYTES_MAX) {
        return SR_API_ERASURE_REASON;
    }
    memcpy(step->end, subject.data, subject.size);
    step->end[subject.size - 1] = '/' + 1;
    step->keys = (struct sr_interval){subject, {step->end, subject.size}};
    for (; step->position < state->n_hidden; step->position++) {
        Strongroom__HiddenSubject *hidden = state->hidden[step->position];
        int order = sr_bytes_compare(sr_bytes_from(hidden->subject), subject);
        if (order >= 0) {
            step->hidden = order == 0 ? hidden : NULL;
            break;
        }
    }
    return erasure_may_advance(step->builder, command->random) ? SR_API_NONE
                                                               : SR_API_ERASURE_INVALID;
}

static void reply_with(const struct step *step, unsigned field, const ProtobufCMessage *message)
{
    if (sr_reply_is_open(step->reply)) {
        struct sr_buf *buf = &step->reply->buf;
        size_t content = sr_response_begin(buf, (uint8_t)SR_RESPONSE_BYTES(field));
        (void)protobuf_c_message_pack(
            message, sr_buf_extend(buf, protobuf_c_message_get_packed_size(message)));
        sr_response_end(buf, content);
        sr_response_number(buf, SR_RESPONSE_NUMBER(RESPONSE_KEY_EPOCH),
                           step->builder->state.hidden_epoch);
    }
}

static void remove_hidden(struct step *step)
{
    Strongroom__ErasureState *state = &step->builder->state;
    state->n_hidden--;
    for (size_t i = step->position; i < state->n_hidden; i++) {
        state->hidden[i] = state->hidden[i + 1];
    }
}

/* ---- Hiding ---- */

/* Give watchers an event for each record of @hidden: a delete if it is listed afterwards, and
 * otherwise a put (events.c). */
static int emit_events(struct step *step, Strongroom__HiddenSubject *hidden, struct sr_err *err)
{
    Strongroom__ErasureState *state = &step->builder->state;
    int status = sr_change_rewrite(&step->change, &step->keys, err);
    hidden->records = step->change.events;
    hidden->revision = sr_change_revision(&step->change);
    state->hidden_epoch = ++state->key_epoch;
    sr_subjects_advance(step->builder->store->subjects, step->command->random.data);
    reply_with(step, RESPONSE_HIDDEN, &hidden->base);
    return status == SR_OK ? sr_change_end(&step->change, err) : status;
}

static int check_limits(struct step *step, struct sr_err *err)
{
    const Strongroom__ErasureState *state = &step->builder->state;
    size_t list_bytes = 0;
    for (size_t i = 0; i < state->n_hidden; i++) {
        list_bytes += strongroom__hidden_subject__get_packed_size(state->hidden[i]);
    }
    if (list_bytes >= SR_HIDDEN_LIST_BYTES_MAX) {
        step->error = SR_API_TOO_MANY_HIDDEN;
        return SR_OK;
    }
    struct sr_scan *scan = NULL;
    size_t bytes = 0;
    int status = sr_scan_open(step->change.view, &step->keys, INT64_MAX, NULL, &scan, err);
    while (status == SR_OK && bytes <= SR_HIDDEN_SUBJECT_BYTES_MAX) {
        struct sr_bytes key;
        struct sr_version version;
        status = sr_scan_next(scan, &key, &version, err);
        bytes += status == SR_OK ? key.size + version.value_size : 0;
    }
    sr_scan_close(scan);
    step->error = status == SR_OK ? SR_API_SUBJECT_TOO_LARGE : SR_API_NONE;
    return status == SR_NOT_FOUND ? SR_OK : status;
}

static int hide(struct step *step, struct sr_err *err)
{
    Strongroom__ErasureState *state = &step->builder->state;
    Strongroom__HiddenSubject *request = &step->builder->request;
    if (step->hidden != NULL) { /* the first request keeps its requester and its due date */
        reply_with(step, RESPONSE_HIDDEN, &step->hidden->base);
        return SR_OK;
    }
    int status = check_limits(step, err);
    if (status != SR_OK || step->error != SR_API_NONE) {
        return status;
    }
    strongroom__hidden_subject__init(request);
    request->subject = step->command->subject;
    request->time_ms = step->wall_ms;
    request->requester = step->command->requester;
    request->grace_period_ms = step->command->grace_period_ms;
    request->due_ms = step->command->checked_ms + request->grace_period_ms;
    for (size_t i = state->n_hidden++; i > step->position; i--) {
        state->hidden[i] = state->hidden[i - 1];
    }
    state->hidden[step->position] = request;
    sr_count(&step->builder->store->metrics.erasure_requests, 1);
    return emit_events(step, request, err);
}

/* ---- Destroying ---- */

static int delete_records(struct step *step, Strongroom__ErasureEntry *entry, struct sr_err *err)
{
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    struct sr_reply unwanted = {0};
    request.key = entry->subject;
    request.range_end = (ProtobufCBinaryData){entry->subject.len, step->end};
    int status = sr_change_delete_range(&step->change, &request, &unwanted, err);
    entry->records = step->change.events;
    entry->revision = sr_change_revision(&step->change);
    return status == SR_OK ? sr_change_end(&step->change, err) : status;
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

static int destroy(struct step *step, struct sr_err *err)
{
    struct erasure_builder *builder = step->builder;
    Strongroom__ErasureState *state = &builder->state;
    Strongroom__ErasureEntry *entry = &builder->entry;
    struct sr_subject subject =
        sr_subject_named(sr_view_cipher(step->change.view), step->keys.begin);
    strongroom__erasure_entry__init(entry);
    entry->number = ++state->erasures;
    entry->subject = step->command->subject;
    entry->time_ms = step->wall_ms;
    int status = erasure_find_legacy(&step->change, state, &step->keys, entry, err);
    status = status == SR_OK ? delete_records(step, entry, err) : status;
    status = status == SR_OK ? remove_legacy(step, entry, err) : status;
    if (status != SR_OK) {
        return status;
    }
    if (step->hidden != NULL) {
        remove_hidden(step);
    } else {
        sr_count(&builder->store->metrics.erasure_requests, 1);
    }
    entry->had_key =
        sr_subjects_erase(builder->store->subjects, subject.id, step->command->random.data);
    state->key_epoch++;
    if (state->n_pending < SR_ERASURES_LISTED_MAX) {
        builder->pending[state->n_pending++] = entry;
    }
    reply_with(step, RESPONSE_ERASURE, &entry->base);
    return SR_OK;
}

/* ---- Commands ---- */

static int run(struct step *step, Strongroom__ErasureChange__ChangeCase kind, struct sr_err *err)
{
    Strongroom__HiddenSubject *hidden = step->hidden;
    if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE) {
        return step->command->grace_period_ms > 0 ? hide(step, err) : destroy(step, err);
    }
    if (hidden == NULL) {
        step->error = SR_API_SUBJECT_NOT_HIDDEN;
    } else if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL) {
        remove_hidden(step);
        return emit_events(step, hidden, err);
    } else if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIRM) {
        bool is_requester = strcmp(hidden->requester, step->command->requester) == 0;
        step->error = is_requester ? SR_API_SECOND_APPROVER : SR_API_NONE;
    } else if (hidden->due_ms == 0 || hidden->due_ms > step->command->checked_ms) {
        step->error = SR_API_ERASURE_INVALID; /* it was canceled and requested again meanwhile */
    }
    return step->error == SR_API_NONE ? destroy(step, err) : SR_OK;
}

int erasure_request_apply(struct erasure_builder *builder, struct sr_change change,
                          const Strongroom__ErasureChange *command, uint64_t wall_ms,
                          struct sr_reply *reply, enum sr_api_error *ret_error, struct sr_err *err)
{
    /* The four cases share one type, and so one member of the union. */
    struct step step = {.builder = builder,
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
