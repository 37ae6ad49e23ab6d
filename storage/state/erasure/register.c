/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes the rows of the register (docs/formats/control-rows.md).
 *
 * A subject can have any number of closed requests, also from diverged clusters. So each dropped
 * request is stored under a hash of the subject's ID and its time, and the last also under that ID.
 * A certificate is under the ID, and moves to such a hash if another replaces it.
 *
 * These rows are kept forever, and must not name an erased person. So only the copy of the last
 * dropped request has its subject, until the subject gets a certificate.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of steps 1
 * and 7.
 */
#include "storage/state/erasure/register.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/message.h"
#include "storage/erasure/certificate.h"
#include "storage/mvcc/control/open_requests.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/control/lookup.h"
#include "storage/state/control/stamp.h"
#include "storage/state/erasure/due.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/policy/policy_state.h"

/* All key holders of one time, and as many that replace them before the erasure is complete. */
#define HOLDERS_MAX ((size_t)2 * (SR_KEY_HOLDERS_MAX + SR_KEY_COPIES_MAX))

struct sr_holder_list {
    Strongroom__ErasureHolder items[HOLDERS_MAX];
    Strongroom__ErasureHolder *pointers[HOLDERS_MAX];
};

Strongroom__ErasureStep sr_erasure_step_of(uint64_t time_ms, const char *author, const char *reason)
{
    Strongroom__ErasureStep step = STRONGROOM__ERASURE_STEP__INIT;
    step.time_ms = time_ms;
    step.author = sr_unconst(author);
    step.reason = sr_unconst(reason);
    return step;
}

/* ---- Reading ---- */

int sr_register_load(struct sr_view *view, const uint8_t id[SR_SUBJECT_ID_BYTES],
                     struct sr_erasure_request *ret, struct sr_err *err)
{
    Strongroom__ControlValue *value = NULL;
    memcpy(ret->subject_id, id, SR_SUBJECT_ID_BYTES);
    SR_TRY(sr_control_look_up(view, SR_CONTROL_KIND(OPEN_REQUEST), id, &value, err));
    ret->stored = value;
    ret->exists = value != NULL;
    ret->record = value != NULL ? *value->open_request
                                : (Strongroom__ErasureRecord)STRONGROOM__ERASURE_RECORD__INIT;
    ret->record.subject_id = (ProtobufCBinaryData){SR_SUBJECT_ID_BYTES, ret->subject_id};
    return SR_OK;
}

void sr_erasure_request_close(struct sr_erasure_request *request)
{
    sr_shared_unref(request->stored);
    sr_free(request->holders);
}

Strongroom__ErasureRecord__State sr_register_state(struct sr_view *view,
                                                   const Strongroom__ErasureState *state,
                                                   const struct sr_erasure_request *request)
{
    struct sr_subject_info info =
        sr_subjects_info(sr_store_subjects(sr_view_store(view)), request->subject_id);
    if (info.is_hidden) {
        return SR_REQUEST_STATE(HIDDEN);
    }
    if (info.erased != 0 && !info.has_key) {
        return sr_erasure_is_pending(state, info.erased) ? SR_REQUEST_STATE(DESTROYING)
                                                         : SR_REQUEST_STATE(COMPLETE);
    }
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    return sr_hold_set_protects(retention.holds, sr_bytes_from(request->record.subject))
               ? SR_REQUEST_STATE(SUSPENDED)
               : SR_REQUEST_STATE(AWAITING_APPROVAL);
}

int sr_register_is_newly_retained(struct sr_view *view, const struct sr_policy *policy,
                                  const Strongroom__ErasureRecord *record, uint64_t now_ms,
                                  bool *ret, struct sr_err *err)
{
    struct sr_subjects *table = sr_store_subjects(sr_view_store(view));
    struct sr_bytes subject = sr_bytes_from(record->subject);
    struct sr_subject_info info = sr_subject_info_of(table, subject);
    const struct sr_hidden_subject *hidden =
        info.is_hidden ? sr_subjects_row_hidden(table, info.row) : NULL;
    struct sr_period_end end = {0};
    bool can_be_stopped = hidden != NULL && hidden->deleted == 0;
    if (can_be_stopped) {
        end = sr_period_end_of(sr_subject_period(policy, subject), hidden->last_write_ms,
                               hidden->time_ms);
    }
    sr_hidden_subject_unref(hidden);
    struct sr_retain_until own = {0};
    SR_TRY(can_be_stopped ? sr_retain_until_get(view, subject, &own, err) : SR_OK);
    /* A review shows a retain-until date instead of a period that expires before it. */
    bool has_longer_period = end.time_ms > now_ms && end.time_ms > record->retained_until_ms &&
                             end.time_ms > own.date_ms;
    /* No command gives a hidden subject a date, but a takeover can merge one. A review that has
     * shown a longer period, or that the date is lost, covers it. Otherwise no approval would last.
     */
    bool has_new_date = own.date_ms > now_ms && own.date_ms > record->retained_until_ms &&
                        record->own_date != STRONGROOM__RETAIN_UNTIL__DATE_AHEAD;
    *ret = has_longer_period || has_new_date;
    return SR_OK;
}

uint64_t sr_register_expiry_left_ms(const Strongroom__ErasureState *state,
                                    const Strongroom__ErasureRecord *record)
{
    if (record->expires_ms == 0) {
        return UINT64_MAX;
    }
    /* A takeover starts a new clock at 0, on which the request gets its whole time again. */
    uint64_t expiry_ms = record->expiry_clock_id == state->clock_id
                             ? record->expiry_clock_ms
                             : record->expires_ms - record->request->time_ms;
    return expiry_ms > state->clock_ms ? expiry_ms - state->clock_ms : 0;
}

/* The clock's first advance after a request includes some time before it. The calendar keeps that
 * from shortening the time to decide. */
bool sr_register_has_expired(const Strongroom__ErasureState *state,
                             const Strongroom__ErasureRecord *record, uint64_t wall_ms)
{
    return sr_register_expiry_left_ms(state, record) == 0 && wall_ms >= record->expires_ms;
}

void sr_register_describe(struct sr_view *view, const Strongroom__ErasureState *state,
                          struct sr_erasure_request *request)
{
    Strongroom__ErasureRecord *record = &request->record;
    record->state = sr_register_state(view, state, request);
    uint64_t left_ms = sr_register_expiry_left_ms(state, record);
    if (left_ms > 0 && left_ms != UINT64_MAX &&
        state->clock_wall_ms + left_ms > record->expires_ms + SR_DUE_TOLERANCE_MS) {
        record->expires_ms = state->clock_wall_ms + left_ms;
    }
}

bool sr_register_next(struct sr_store *store, struct sr_buf *position)
{
    uint8_t id[SR_SUBJECT_ID_BYTES];
    if (!sr_open_requests_next(sr_store_open_requests(store), sr_buf_bytes(position), id)) {
        return false;
    }
    sr_buf_clear(position);
    sr_buf_append(position, id, sizeof(id));
    return true;
}

size_t sr_register_open_count(struct sr_store *store)
{
    return sr_open_requests_count(sr_store_open_requests(store));
}

int sr_register_certificate(struct sr_view *view, const uint8_t id[SR_SUBJECT_ID_BYTES],
                            Strongroom__ErasureCertificate **ret, struct sr_err *err)
{
    SR_SHARED Strongroom__ControlValue *value = NULL;
    SR_TRY(sr_control_look_up(view, SR_CONTROL_KIND(CERTIFICATE), id, &value, err));
    *ret = value != NULL ? sr_shared_copy(&value->certificate->base) : NULL;
    return SR_OK;
}

int sr_register_last_dropped(struct sr_view *view, const uint8_t id[SR_SUBJECT_ID_BYTES],
                             Strongroom__ErasureRecord **ret, struct sr_err *err)
{
    SR_SHARED Strongroom__ControlValue *value = NULL;
    SR_TRY(sr_control_look_up(view, SR_CONTROL_KIND(DROPPED_REQUEST), id, &value, err));
    *ret = value != NULL ? sr_shared_copy(&value->dropped_request->base) : NULL;
    return SR_OK;
}

/* ---- Open requests ---- */

void sr_register_begin(struct sr_store *store, struct sr_erasure_request *request,
                       struct sr_bytes subject, Strongroom__ErasureStep step)
{
    const struct sr_policy defaults = sr_policy_defaults();
    const struct sr_policy *policy = sr_policy_current(store);
    policy = policy != NULL ? policy : &defaults;
    request->request = step;
    request->record.request = &request->request;
    request->record.subject = sr_binary_from(subject);
    request->record.deadline_ms = step.time_ms + sr_policy_erasure_deadline_ms(policy);
    request->record.expires_ms = step.time_ms + policy->erasure.grace_period_ms;
    SR_SHARED const Strongroom__ErasureState *state =
        sr_system_record_current(store, SR_SYSTEM_ERASURE);
    request->record.expiry_clock_id = state->clock_id;
    request->record.expiry_clock_ms = state->clock_ms + policy->erasure.grace_period_ms;
}

static void clear_expiry(Strongroom__ErasureRecord *record)
{
    record->expires_ms = record->expiry_clock_id = record->expiry_clock_ms = 0;
}

void sr_register_store(struct sr_store *store, struct sr_erasure_request *request)
{
    Strongroom__ControlValue value = SR_CONTROL_VALUE(OPEN_REQUEST, open_request, &request->record);
    sr_control_stamp_subject(store, SR_CONTROL_KIND(OPEN_REQUEST), request->subject_id, &value);
    request->exists = true;
}

void sr_register_suspend(struct sr_store *store, struct sr_erasure_request *request,
                         Strongroom__ErasureStep step)
{
    request->suspension = step;
    request->record.suspension = &request->suspension;
    request->record.approval = request->record.destruction = NULL;
    request->record.n_holders = 0;
    clear_expiry(&request->record);
    sr_register_store(store, request);
}

/* Adds a key holder, or changes the kind of a member that has become a former one. A target is
 * identified by its name, and has the @id 0. */
static void note_holder(struct sr_erasure_request *request, const char *kind, uint64_t id,
                        char *name)
{
    Strongroom__ErasureRecord *record = &request->record;
    for (size_t i = 0; i < record->n_holders; i++) {
        Strongroom__ErasureHolder *known = record->holders[i];
        if (known->id == id && (id != 0 || strcmp(known->name, name) == 0)) {
            known->kind = sr_unconst(kind);
            return;
        }
    }
    if (record->n_holders < HOLDERS_MAX) {
        Strongroom__ErasureHolder *added = &request->holders->items[record->n_holders];
        strongroom__erasure_holder__init(added);
        added->kind = sr_unconst(kind);
        added->id = id;
        added->name = name;
        record->holders[record->n_holders++] = added;
    }
}

/* Moves the holders to a list that can grow, and marks them as former ones until they are seen
 * again. */
static void edit_holders(struct sr_erasure_request *request)
{
    Strongroom__ErasureRecord *record = &request->record;
    sr_check(request->holders == NULL); /* a command notes them once */
    request->holders = sr_zalloc(sizeof(*request->holders));
    record->n_holders = record->n_holders < HOLDERS_MAX ? record->n_holders : HOLDERS_MAX;
    for (size_t i = 0; i < record->n_holders; i++) {
        request->holders->items[i] = *record->holders[i];
        request->holders->items[i].kind = sr_unconst("former");
        request->holders->pointers[i] = &request->holders->items[i];
    }
    record->holders = request->holders->pointers;
}

void sr_register_note_holders(struct sr_erasure_request *request,
                              const Strongroom__ErasureState *state)
{
    edit_holders(request);
    for (size_t i = 0; i < state->n_members; i++) {
        if (state->members[i]->name[0] != 0) { /* otherwise no node has claimed the slot */
            note_holder(request, "member", state->members[i]->id, state->members[i]->name);
        }
    }
    for (size_t i = 0; i < state->n_targets; i++) {
        note_holder(request, "target", 0, state->targets[i]->name);
    }
    /* At the completion, a former holder that is still listed never had this key. */
    for (size_t i = 0; request->record.end == NULL && i < state->n_copies; i++) {
        const Strongroom__KeyCopy *copy = state->copies[i];
        if (sr_erasure_target(state, copy->target)->name[0] == 0) {
            note_holder(request, "former", copy->id, copy->name);
        }
    }
}

/* ---- Closing ---- */

/* Turns @request into the record that is kept forever. */
static void close_request(uint64_t cluster_id, struct sr_erasure_request *request,
                          Strongroom__ErasureRecord__State state, Strongroom__ErasureStep step)
{
    request->end = step;
    request->record.end = &request->end;
    request->record.state = state;
    request->record.cluster_id = cluster_id;
    clear_expiry(&request->record);
}

static Strongroom__ErasureRecord without_subject(const Strongroom__ErasureRecord *record)
{
    Strongroom__ErasureRecord copy = *record;
    copy.subject = (ProtobufCBinaryData){0};
    return copy;
}

static void remove_open_row(struct sr_store *store, struct sr_erasure_request *request)
{
    sr_control_stamp_subject(store, SR_CONTROL_KIND(OPEN_REQUEST), request->subject_id, NULL);
    request->exists = false;
}

/* Stores @value, a closed request of the subject @id, under a name of its own. */
static void archive(struct sr_store *store, const uint8_t id[SR_SUBJECT_ID_BYTES], uint64_t time_ms,
                    Strongroom__ControlValue value)
{
    uint8_t name[SR_SUBJECT_ID_BYTES + sizeof(uint64_t)];
    uint8_t row_id[SR_CONTROL_ID_BYTES];
    memcpy(name, id, SR_SUBJECT_ID_BYTES);
    sr_put_u64(name + SR_SUBJECT_ID_BYTES, time_ms);
    sr_control_id(value.kind_case, (struct sr_bytes){name, sizeof(name)}, row_id);
    sr_control_stamp_subject(store, value.kind_case, row_id + 1, &value);
}

static void store_dropped(struct sr_store *store, const uint8_t id[SR_SUBJECT_ID_BYTES],
                          Strongroom__ErasureRecord *record)
{
    Strongroom__ControlValue value = SR_CONTROL_VALUE(DROPPED_REQUEST, dropped_request, record);
    sr_control_stamp_subject(store, SR_CONTROL_KIND(DROPPED_REQUEST), id, &value);
}

void sr_register_drop(struct sr_store *store, uint64_t cluster_id,
                      struct sr_erasure_request *request, Strongroom__ErasureRecord__State state,
                      Strongroom__ErasureStep step)
{
    close_request(cluster_id, request, state, step);
    Strongroom__ErasureRecord nameless = without_subject(&request->record);
    archive(store, request->subject_id, nameless.request->time_ms,
            SR_CONTROL_VALUE(DROPPED_REQUEST, dropped_request, &nameless));
    store_dropped(store, request->subject_id, &request->record);
    /* The open row goes last, so that a concurrent reader finds one of the two. */
    remove_open_row(store, request);
}

static void store_certificate(struct sr_store *store, const struct sr_erasure_request *request)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    Strongroom__ErasureRecord nameless = without_subject(&request->record);
    Strongroom__ErasureCertificate certificate = STRONGROOM__ERASURE_CERTIFICATE__INIT;
    certificate.record = sr_binary_from(sr_message_append(&packed, &nameless.base));
    Strongroom__ControlValue value = SR_CONTROL_VALUE(CERTIFICATE, certificate, &certificate);
    sr_control_stamp_subject(store, SR_CONTROL_KIND(CERTIFICATE), request->subject_id, &value);
}

void sr_register_archive_certificate(struct sr_store *store, const uint8_t id[SR_SUBJECT_ID_BYTES],
                                     Strongroom__ErasureCertificate *certificate)
{
    SR_SHARED const Strongroom__ErasureRecord *certified =
        sr_erasure_certificate_record(certificate);
    if (certified != NULL) {
        archive(store, id, certified->end->time_ms,
                SR_CONTROL_VALUE(CERTIFICATE, certificate, certificate));
    }
}

/* Prepares the earlier rows of the subject @id for its certificate. A diverged cluster can have
 * certified an erasure while this one still had the key. That certificate may have been handed out,
 * and so is kept. But it must not stand for this erasure, which has another date and other key
 * holders. */
static int supersede_closed(struct sr_view *writer, const uint8_t id[SR_SUBJECT_ID_BYTES],
                            struct sr_err *err)
{
    SR_SHARED Strongroom__ErasureCertificate *earlier = NULL;
    SR_SHARED Strongroom__ErasureRecord *dropped = NULL;
    SR_TRY(sr_register_certificate(writer, id, &earlier, err));
    SR_TRY(sr_register_last_dropped(writer, id, &dropped, err));
    if (earlier != NULL) {
        sr_register_archive_certificate(sr_view_store(writer), id, earlier);
    }
    if (dropped != NULL && dropped->subject.len > 0) {
        Strongroom__ErasureRecord nameless = without_subject(dropped);
        store_dropped(sr_view_store(writer), id, &nameless);
    }
    return SR_OK;
}

int sr_register_certify(struct sr_view *writer, const Strongroom__ErasureState *state,
                        const uint8_t id[SR_SUBJECT_ID_BYTES], uint64_t wall_ms, struct sr_err *err)
{
    SR_AUTO(sr_erasure_request_close) struct sr_erasure_request request = {0};
    SR_TRY(sr_register_load(writer, id, &request, err));
    if (!request.exists ||
        sr_register_state(writer, state, &request) != SR_REQUEST_STATE(COMPLETE)) {
        return SR_OK;
    }
    SR_TRY(supersede_closed(writer, id, err));
    /* The subject keys can be newer than the last backup of this row. The record itself must
     * then state what it lacks, or it would show an erasure without a second person. */
    const char *caveat = request.record.destruction != NULL
                             ? ""
                             : "a takeover has lost the last decisions, and the list of the key "
                               "holders of that time";
    close_request(state->cluster_id, &request, SR_REQUEST_STATE(COMPLETE),
                  sr_erasure_step_of(wall_ms, "", caveat));
    /* This only identifies a review, which a certificate does not need. */
    request.record.revision = 0;
    sr_register_note_holders(&request, state);
    store_certificate(sr_view_store(writer), &request);
    remove_open_row(sr_view_store(writer), &request);
    return SR_OK;
}
