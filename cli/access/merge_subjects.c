/* SPDX-License-Identifier: Apache-2.0
 *
 * Translates another cluster's erasures, requests for them, and retain-until dates into calls, for
 * `strongroom access merge`.
 *
 * That cluster may be an attacker's, so each of its erasures becomes only a request here. The rows
 * of erasures and dates do not name their subjects. Their IDs are therefore collected first, and
 * the changes are added when the running cluster has resolved them.
 */
#include "cli/access/merge_internal.h"
#include "cli/access/row_text.h"
#include "proto/erasure.pb-c.h"
#include "proto/limits.h"

/* ---- Erasures ---- */

void merge_hidden(const struct difference *difference)
{
    Strongroom__V1__EraseRequest request = STRONGROOM__V1__ERASE_REQUEST__INIT;
    request.subject = difference->named->hidden->request->subject;
    request.reason = sr_unconst(MERGE_REASON);
    if (difference->own == NULL) {
        char *reason = difference->named->hidden->request->reason;
        request.reason = reason[0] != 0 ? reason : request.reason;
        merge_add_call(difference, MERGE_ERASE, "request", SR_METHOD_ERASURE_ERASE, &request.base);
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
    Strongroom__V1__EraseRequest request = STRONGROOM__V1__ERASE_REQUEST__INIT;
    request.subject = record->subject;
    request.reason = record->request->reason;
    request.reference = record->reference;
    merge_add_call(difference, MERGE_ERASE, "request", SR_METHOD_ERASURE_ERASE, &request.base);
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
    Strongroom__HiddenSubject request = STRONGROOM__HIDDEN_SUBJECT__INIT;
    Strongroom__ControlHidden hidden = STRONGROOM__CONTROL_HIDDEN__INIT;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(HIDDEN, hidden, &hidden);
    request.subject = sr_binary_from(subject);
    hidden.request = &request;
    struct difference difference = {
        .changes = changes,
        .row = merge_find_named(&changes->newer, SR_CONTROL_KIND(ERASURE), subject),
        .other = &value,
        .named = &value};
    size_t before = changes->list.size;
    if (difference.row != NULL) {
        merge_hidden(&difference);
    }
    merge_terminate_texts(changes, before);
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
