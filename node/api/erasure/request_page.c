/* SPDX-License-Identifier: Apache-2.0
 *
 * Walks the index of open requests, and looks up the row of each.
 */
#include "node/api/erasure/request_page.h"

#include "base/alloc.h"
#include "proto/confirmation_code.h"
#include "proto/limits.h"

/* Appends the request of the subject @id, unless it has just ended, and adds its size to @bytes. */
static int add_request(struct sr_view *view, const Strongroom__ErasureState *state,
                       const uint8_t *id, struct api_request_page *page, size_t *bytes,
                       struct sr_err *err)
{
    SR_AUTO(sr_erasure_request_close) struct sr_erasure_request request = {0};
    char code[SR_CONFIRMATION_CODE_CHARS];
    SR_TRY(sr_register_load(view, id, &request, err));
    if (!request.exists) {
        return SR_OK;
    }
    Strongroom__ErasureRecord *record = &request.record;
    record->state = sr_register_state(view, state, &request);
    record->n_holders = 0; /* the status lists the present ones once */
    if (record->state == SR_REQUEST_STATE(AWAITING_APPROVAL)) {
        record->confirmation_code =
            sr_unconst(sr_erasure_confirmation_code(state->cluster_id, record, code));
    }
    *bytes += protobuf_c_message_get_packed_size(&record->base);
    page->records[page->count++] = sr_shared_copy(&record->base);
    return SR_OK;
}

static int read_page(struct sr_store *store, size_t count_max, struct api_request_page *page,
                     struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(store);
    SR_TRY(sr_view_open(store, &view, err));
    SR_TRY(sr_register_public_key(view, &page->certificate_key, err));
    size_t bytes = 0;
    for (size_t i = 0; i < count_max && bytes < SR_PAGE_BYTES; i++) {
        if (!sr_register_next(store, &page->next_after)) {
            sr_buf_clear(&page->next_after);
            break;
        }
        SR_TRY(add_request(view, state, page->next_after.data, page, &bytes, err));
    }
    return SR_OK;
}

enum sr_api_error api_request_page_read(struct sr_store *store, struct sr_bytes after,
                                        size_t count_max, struct api_request_page *ret)
{
    ret->records = (Strongroom__ErasureRecord **)sr_calloc(count_max, sizeof(void *));
    sr_buf_append(&ret->next_after, after.data, after.size);
    int status = read_page(store, count_max, ret, &(struct sr_err){0});
    return status == SR_OK      ? SR_API_NONE
           : status == SR_LIMIT ? SR_API_TOO_MANY_REQUESTS
                                : SR_API_STOPPED;
}

void api_request_page_close(struct api_request_page *page)
{
    for (size_t i = 0; i < page->count; i++) {
        sr_shared_unref(page->records[i]);
    }
    sr_free((void *)page->records);
    sr_buf_close(&page->next_after);
    sr_buf_close(&page->certificate_key);
}
