/* SPDX-License-Identifier: Apache-2.0
 *
 * Translates another cluster's erasures, requests for them, and retain-until dates into calls, for
 * `strongroom takeover merge`.
 *
 * That cluster may be an attacker's, so each of its erasures becomes only a request here. The rows
 * of erasures and dates do not name their subjects. Their IDs are therefore collected first, and
 * the changes are added when the running cluster has resolved them.
 */
#include <stdlib.h>
#include <string.h>

#include "base/hex.h"
#include "cli/access/merge_internal.h"
#include "cli/access/row_text.h"
#include "proto/erasure.pb-c.h"
#include "proto/limits.h"
#include "proto/shared.h"
#include "storage/erasure/certificate.h"
#include "storage/erasure/subject_table.h"

#define ERASED_REASON "a superseded cluster has already erased this subject"

/* ---- Erasures ---- */

/* Returns the other cluster's value of @kind for the subject of difference->row, or NULL. */
static const Strongroom__ControlValue *other_value(const struct difference *difference,
                                                   Strongroom__ControlValue__KindCase kind)
{
    return merge_value_of(difference,
                          merge_find_sibling(&difference->changes->other, kind, difference->row));
}

/* Adds the request for the erasure of @subject. It keeps the reference of the other cluster's
 * request, by which the person's case is found. */
static void add_request(const struct difference *difference, ProtobufCBinaryData subject,
                        const char *reason)
{
    const Strongroom__ControlValue *open = other_value(difference, SR_CONTROL_KIND(OPEN_REQUEST));
    const Strongroom__ControlValue *closed = other_value(difference, SR_CONTROL_KIND(CERTIFICATE));
    SR_SHARED const Strongroom__ErasureRecord *certified =
        closed != NULL ? sr_erasure_certificate_record(closed->certificate) : NULL;
    const Strongroom__ErasureRecord *record = open != NULL ? open->open_request : certified;
    Strongroom__V1__EraseRequest request = STRONGROOM__V1__ERASE_REQUEST__INIT;
    request.subject = subject;
    request.reason = sr_unconst(reason[0] != 0 ? reason : MERGE_REASON);
    request.reference = record != NULL ? record->reference : request.reference;
    merge_add_call(difference, MERGE_ERASE, "request", SR_METHOD_ERASURE_ERASE, &request.base);
}

void merge_hidden(const struct difference *difference)
{
    Strongroom__V1__EraseRequest request = STRONGROOM__V1__ERASE_REQUEST__INIT;
    request.subject = difference->named->hidden->request->subject;
    request.reason = sr_unconst(MERGE_REASON);
    if (difference->own == NULL) {
        add_request(difference, request.subject, difference->named->hidden->request->reason);
    } else if (difference->other == NULL &&
               merge_find_sibling(&difference->changes->newer, SR_CONTROL_KIND(ERASURE),
                                  difference->row) == NULL) {
        merge_add_call(difference, MERGE_PROTECT, "cancel", SR_METHOD_ERASURE_CANCEL,
                       &request.base);
    }
}

void merge_open_request(const struct difference *difference)
{
    const struct merge_changes *changes = difference->changes;
    if (difference->own != NULL || !merge_is_newer(changes, difference->row) ||
        merge_has_value(
            merge_find_sibling(&changes->other, SR_CONTROL_KIND(HIDDEN), difference->row)) ||
        merge_has_value(
            merge_find_sibling(&changes->other, SR_CONTROL_KIND(ERASURE), difference->row))) {
        return;
    }
    const Strongroom__ErasureRecord *record = difference->other->open_request;
    add_request(difference, record->subject, record->request->reason);
}

void merge_closed_request(const struct difference *difference)
{
    const Strongroom__ControlValue *value = difference->other;
    if (difference->own != NULL) {
        return;
    }
    /* The row under the subject's own ID is only a second copy of its last dropped request. */
    bool is_dropped =
        value->kind_case == SR_CONTROL_KIND(DROPPED_REQUEST) &&
        !sr_bytes_equal(sr_bytes_from(value->dropped_request->subject_id),
                        (struct sr_bytes){difference->row->id + 1, SR_SUBJECT_ID_BYTES});
    if (is_dropped || value->kind_case == SR_CONTROL_KIND(CERTIFICATE)) {
        merge_add_without_call(difference, MERGE_LIST_ONLY, "new");
    }
}

void merge_note_erasure(struct merge_changes *changes, const struct sr_control_row *row)
{
    const struct sr_control_row *own =
        merge_find_sibling(&changes->own, SR_CONTROL_KIND(HIDDEN), row);
    const struct sr_control_row *request =
        merge_find_sibling(&changes->own, SR_CONTROL_KIND(OPEN_REQUEST), row);
    /* A merged erasure that a retention opposes hides nothing, so its cancellation leaves only this
     * tombstone. */
    if (request != NULL && !merge_has_value(request) && !merge_has_value(own) &&
        (own == NULL || sr_control_stamp_compare(request->stamp, own->stamp) > 0)) {
        own = request;
    }
    bool is_decided =
        merge_has_value(own) || (own != NULL && own->stamp.cluster_id != row->stamp.cluster_id &&
                                 sr_control_stamp_compare(own->stamp, row->stamp) > 0);
    if (merge_has_value(row) && !is_decided &&
        !merge_has_value(merge_find_sibling(&changes->newer, SR_CONTROL_KIND(HIDDEN), row))) {
        sr_buf_append(&changes->erased_ids, row->id + 1, SR_CONTROL_ID_BYTES - 1);
    }
}

int merge_check_pattern(struct merge_changes *changes, const struct sr_control_row *row,
                        struct sr_err *err)
{
    bool is_hidden = row->id[0] == SR_CONTROL_KIND(HIDDEN);
    if (!merge_has_value(row) || (!is_hidden && row->id[0] != SR_CONTROL_KIND(ERASURE))) {
        return SR_OK;
    }
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    Strongroom__ControlValue *value = NULL;
    SR_TRY(sr_control_value_unpack(row, &arena, &value, err));
    changes->without_pattern += !sr_policy_lists(
        changes->own_policy.erasure.subjects, changes->own_policy.erasure.subjects_count,
        is_hidden ? value->hidden->pattern : value->erasure->pattern);
    return SR_OK;
}

bool merge_changes_follows_release(const struct merge_changes *changes,
                                   const struct merge_change *change)
{
    const Strongroom__V1__EraseRequest *request = (const void *)change->request;
    return change->request->descriptor == &strongroom__v1__erase_request__descriptor &&
           sr_hold_set_protects(changes->released, sr_bytes_from(request->subject));
}

/* A completed erasure is merged as a request, so that it gets a grace period in this cluster
 * too. */
void merge_changes_add_erasure(struct merge_changes *changes, struct sr_bytes subject)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    Strongroom__HiddenSubject request = STRONGROOM__HIDDEN_SUBJECT__INIT;
    Strongroom__ControlHidden hidden = STRONGROOM__CONTROL_HIDDEN__INIT;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(HIDDEN, hidden, &hidden);
    request.subject = sr_binary_from(subject);
    hidden.request = &request;
    struct difference difference = {
        .changes = changes,
        .arena = &arena,
        .row = merge_find_named(&changes->newer, SR_CONTROL_KIND(ERASURE), subject),
        .other = &value,
        .named = &value};
    size_t before = changes->list.size;
    if (difference.row != NULL) {
        sr_buf_append(&changes->resolved_ids, difference.row->id + 1, SR_SUBJECT_ID_BYTES);
        add_request(&difference, request.subject, ERASED_REASON);
    }
    merge_terminate_texts(changes, before);
}

/* Adds the final erasure @row of a subject that has no records in the running cluster. */
static void add_unresolved(struct merge_changes *changes, const struct sr_control_row *row)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    struct difference difference = {.changes = changes, .arena = &arena, .row = row};
    const Strongroom__ControlValue *open = other_value(&difference, SR_CONTROL_KIND(OPEN_REQUEST));
    /* The other cluster has not completed the erasure, so this one must. */
    if (open != NULL) {
        merge_changes_add_erasure(changes, sr_bytes_from(open->open_request->subject));
        return;
    }
    difference.named = difference.other = merge_value_of(&difference, row);
    sr_buf_append(&changes->retired_ids, row->id + 1, SR_SUBJECT_ID_BYTES);
    size_t before = changes->list.size;
    char id[2 * SR_SUBJECT_ID_BYTES + 1];
    sr_buf_append_text(&merge_add_without_call(&difference, MERGE_RECORD, "record")->text,
                       sr_hex(row->id + 1, SR_SUBJECT_ID_BYTES, id));
    merge_terminate_texts(changes, before);
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, SR_SUBJECT_ID_BYTES);
}

void merge_changes_add_unresolved(struct merge_changes *changes)
{
    SR_AUTO(sr_buf_close) struct sr_buf resolved = SR_TAKE(changes->resolved_ids);
    size_t count = resolved.size / SR_SUBJECT_ID_BYTES;
    if (count > 0) {
        qsort(resolved.data, count, SR_SUBJECT_ID_BYTES, compare_ids);
    }
    for (size_t at = 0; at < changes->erased_ids.size; at += SR_SUBJECT_ID_BYTES) {
        uint8_t id[SR_CONTROL_ID_BYTES] = {SR_CONTROL_KIND(ERASURE)};
        memcpy(id + 1, changes->erased_ids.data + at, SR_SUBJECT_ID_BYTES);
        const struct sr_control_row *row = sr_control_index_find(&changes->newer, id);
        bool is_resolved = count > 0 && bsearch(id + 1, resolved.data, count, SR_SUBJECT_ID_BYTES,
                                                compare_ids) != NULL;
        /* After an erasure below feature level 2, the person may have returned. */
        if (!is_resolved && sr_control_is_final_erasure(row) &&
            !merge_has_value(sr_control_index_find(&changes->own, id)) &&
            !merge_has_value(merge_find_sibling(&changes->own, SR_CONTROL_KIND(RETIRED_ID), row))) {
            add_unresolved(changes, row);
        }
    }
}

/* ---- Retain-until dates ---- */

/* Only the cluster can decrypt the date, and so decides whether the change must wait. */
void merge_changes_add_date(struct merge_changes *changes, struct sr_bytes subject)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    Strongroom__ControlValue removed =
        SR_CONTROL_VALUE(RETAIN_UNTIL, retain_until, (ProtobufCBinaryData){0});
    struct difference difference = {
        .changes = changes,
        .arena = &arena,
        .row = merge_find_named(&changes->other, SR_CONTROL_KIND(RETAIN_UNTIL), subject)};
    if (difference.row == NULL) {
        return;
    }
    difference.other = merge_value_of(&difference, difference.row);
    difference.named = difference.other != NULL ? difference.other : &removed;
    Strongroom__V1__SetRetentionRequest request = STRONGROOM__V1__SET_RETENTION_REQUEST__INIT;
    request.subject = sr_binary_from(subject);
    request.reason = sr_unconst(MERGE_REASON);
    request.remove = difference.other == NULL;
    request.encrypted_date = difference.named->retain_until;
    size_t before = changes->list.size;
    struct sr_buf *text = NULL;
    if (merge_is_newer(changes, difference.row)) {
        text = merge_add_call(&difference, MERGE_RESTRICT, request.remove ? "remove" : "set",
                              SR_METHOD_POLICY_SET_RETENTION, &request.base);
    } else {
        text = &merge_add_without_call(&difference, MERGE_CONFLICT,
                                       request.remove ? "removed" : "changed")
                    ->text;
    }
    row_text_append(text, " of ", subject);
    merge_terminate_texts(changes, before);
}
