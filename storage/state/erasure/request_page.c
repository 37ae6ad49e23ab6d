/* SPDX-License-Identifier: Apache-2.0
 *
 * Walks the index of open requests, or the keys of closed ones, and looks up the row of each.
 */
#include "storage/state/erasure/request_page.h"

#include <string.h>

#include "base/alloc.h"
#include "proto/confirmation_code.h"
#include "proto/limits.h"
#include "storage/erasure/certificate.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/control/lookup.h"

/* A record has at most a few kilobytes of text, so a page stays near SR_PAGE_BYTES. */
#define CLOSED_PAGE_ROWS 256

/* Appends a copy of @record, and returns its size. The status lists the present key holders once,
 * and a certificate has its own. */
static size_t add_record(struct sr_request_page *page, Strongroom__ErasureRecord record)
{
    record.n_holders = 0;
    page->records[page->count++] = sr_shared_copy(&record.base);
    return protobuf_c_message_get_packed_size(&record.base);
}

/* Appends the request of the subject @id, unless it has just been closed, and adds its size to
 * @bytes. */
static int add_open(struct sr_view *view, const Strongroom__ErasureState *state, const uint8_t *id,
                    struct sr_request_page *page, size_t *bytes, struct sr_err *err)
{
    SR_AUTO(sr_erasure_request_close) struct sr_erasure_request request = {0};
    char code[SR_CONFIRMATION_CODE_CHARS];
    SR_TRY(sr_register_load(view, id, &request, err));
    if (!request.exists) {
        return SR_OK;
    }
    Strongroom__ErasureRecord *record = &request.record;
    sr_register_describe(view, state, &request);
    if (record->state == SR_REQUEST_STATE(AWAITING_APPROVAL)) {
        record->confirmation_code =
            sr_unconst(sr_erasure_confirmation_code(state->cluster_id, record, code));
    }
    *bytes += add_record(page, *record);
    return SR_OK;
}

int sr_request_page_read_open(struct sr_view *view, struct sr_bytes after, size_t count_max,
                              struct sr_request_page *ret, struct sr_err *err)
{
    struct sr_store *store = sr_view_store(view);
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(store);
    ret->records = (Strongroom__ErasureRecord **)sr_calloc(count_max, sizeof(void *));
    sr_buf_append(&ret->next_after, after.data, after.size);
    size_t bytes = 0;
    for (size_t i = 0; i < count_max && bytes < SR_PAGE_BYTES; i++) {
        if (!sr_register_next(store, &ret->next_after)) {
            sr_buf_clear(&ret->next_after);
            break;
        }
        SR_TRY(add_open(view, state, ret->next_after.data, ret, &bytes, err));
    }
    return SR_OK;
}

/* Appends the dropped @record, with its subject if that has had no later request, and is not
 * erased. A diverged cluster can have dropped a request for a person whom another has erased. */
static int add_dropped(struct sr_view *view, Strongroom__ErasureRecord record,
                       struct sr_request_page *page, struct sr_err *err)
{
    const uint8_t *id = record.subject_id.data;
    SR_AUTO(sr_erasure_request_close) struct sr_erasure_request open = {0};
    SR_SHARED Strongroom__ErasureRecord *last = NULL;
    bool is_erased = false;
    SR_TRY(sr_register_load(view, id, &open, err));
    SR_TRY(sr_register_last_dropped(view, id, &last, err));
    SR_TRY(sr_control_has_erasure(view, id, &is_erased, err));
    if (!open.exists && !is_erased && last != NULL &&
        last->request->time_ms == record.request->time_ms) {
        record.subject = last->subject;
    }
    (void)add_record(page, record);
    return SR_OK;
}

/* Appends the request in the row @id, unless that is malformed. */
static int add_closed(struct sr_view *view, const uint8_t id[SR_CONTROL_ID_BYTES],
                      struct sr_request_page *page, struct sr_err *err)
{
    SR_SHARED Strongroom__ControlValue *value = NULL;
    SR_TRY(sr_control_look_up(view, id[0], id + 1, &value, err));
    if (value == NULL) {
        return SR_OK;
    }
    if (value->kind_case == SR_CONTROL_KIND(CERTIFICATE)) {
        SR_SHARED const Strongroom__ErasureRecord *certified =
            sr_erasure_certificate_record(value->certificate);
        if (certified != NULL) {
            (void)add_record(page, *certified);
        }
        return SR_OK;
    }
    ProtobufCBinaryData subject_id = value->dropped_request->subject_id;
    /* The row under the subject's own ID is only a copy. */
    bool is_listed = subject_id.len == SR_SUBJECT_ID_BYTES &&
                     memcmp(subject_id.data, id + 1, subject_id.len) != 0;
    return is_listed ? add_dropped(view, *value->dropped_request, page, err) : SR_OK;
}

int sr_request_page_read_closed(struct sr_view *view, struct sr_bytes after,
                                struct sr_request_page *ret, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf ids = {0};
    sr_buf_append(&ret->next_after, after.data, after.size);
    SR_TRY(sr_control_list_closed(view, CLOSED_PAGE_ROWS, &ret->next_after, &ids, err));
    ret->records =
        (Strongroom__ErasureRecord **)sr_calloc(ids.size / SR_CONTROL_ID_BYTES + 1, sizeof(void *));
    for (size_t at = 0; at < ids.size; at += SR_CONTROL_ID_BYTES) {
        SR_TRY(add_closed(view, ids.data + at, ret, err));
    }
    return SR_OK;
}

void sr_request_page_close(struct sr_request_page *page)
{
    for (size_t i = 0; i < page->count; i++) {
        sr_shared_unref(page->records[i]);
    }
    sr_free((void *)page->records);
    sr_buf_close(&page->next_after);
}
