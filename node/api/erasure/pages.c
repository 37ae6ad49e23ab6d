/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a page of the Erasure service as one batch of a scheduled read.
 */
#include "node/api/erasure/pages.h"

#include "base/clock.h"
#include "node/api/auth/auth.h"
#include "node/api/policy/retention.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/shared.h"
#include "storage/erasure/hidden_set.h"
#include "storage/state/backup/backups.h"
#include "storage/state/erasure/due.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/erasure/request_page.h"
#include "storage/state/erasure/resolve.h"
#include "storage/state/subject/erasure.h"

struct page;
/* Any thread: appends the response to page->body. SR_INVALID: the page token is invalid. */
typedef int page_reader(struct page *page, const void *request, const struct sr_policy *policy,
                        struct sr_view *view, struct sr_err *err);

struct page {
    page_reader *read;
    const struct sr_policy *initial_policy;
    struct sr_buf body;
    int64_t header_revision;
    /* Only for the status. The page has a reference to the last two, which belong together. */
    api_status_packer *pack;
    const Strongroom__ErasureState *state;
    struct sr_hidden_set *hidden;
};

/* ---- The scheduled read ---- */

static struct page *page_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct page);
}

static int prepare_page(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                        struct api_batch *batch)
{
    struct page *page = page_of(pending);
    SR_TRY(api_authorize_admin_batch(api, pending, view, batch));
    if (page->pack != NULL) {
        page->state = sr_store_erasure_with(api->env->store, &page->hidden);
        page->pack(api, page->state, &page->body);
    }
    return SR_OK;
}

static int step_page(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    struct page *page = page_of(pending);
    SR_AUTO(sr_policy_cache_close) struct sr_policy_cache cache = {0};
    const struct sr_policy *policy =
        api_policy_in(&cache, sr_view_store(view), page->initial_policy);
    int status = page->read(page, batch->input, policy, view, &batch->err);
    page->header_revision = sr_view_revision(view);
    batch->held_bytes = page->body.size;
    if (status == SR_OK || status == SR_COMMAND_REJECTED) {
        return status;
    }
    return sr_reject(&batch->err, status == SR_INVALID ? SR_API_PAGE_TOKEN
                                  : status == SR_LIMIT ? SR_API_TOO_MANY_REQUESTS
                                                       : SR_API_STOPPED);
}

static void finish_page(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf body = SR_TAKE(page_of(pending)->body);
    int64_t revision = page_of(pending)->header_revision;
    api_reply_with(api, api_pending_drop(api, pending), revision, term, &body);
}

static void reset_page(struct api_pending *pending)
{
    struct page *page = page_of(pending);
    sr_buf_wipe(&page->body);
    sr_shared_unref(SR_TAKE(page->state));
    sr_hidden_set_unref(SR_TAKE(page->hidden));
}

static void start_page(struct sr_api *api, struct sr_call *call, page_reader *read,
                       api_status_packer *pack)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .read = prepare_page,
                                               .step = step_page,
                                               .finish = finish_page,
                                               .reset = reset_page};
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending != NULL) {
        *page_of(pending) =
            (struct page){.read = read, .initial_policy = api->env->policy, .pack = pack};
        pending->read_size = API_READ_BULK;
        api_schedule_read(api, pending);
    }
}

/* ---- The status ---- */

struct hidden_list {
    Strongroom__HiddenSubject items[SR_HIDDEN_LISTED_MAX];
    Strongroom__HiddenSubject *pointers[SR_HIDDEN_LISTED_MAX];
};

/* Lists the hidden subjects after @after in @response. The caller frees the result. */
static struct hidden_list *list_hidden(const struct page *page, const struct sr_policy *policy,
                                       struct sr_bytes after,
                                       Strongroom__V1__ErasureStatusResponse *response)
{
    struct hidden_list *list = sr_alloc(sizeof(*list));
    const struct sr_hidden_subject *next = sr_hidden_set_after(page->hidden, after);
    size_t bytes = 0;
    for (size_t i = 0; next != NULL && i < SR_HIDDEN_LISTED_MAX && bytes < SR_PAGE_BYTES; i++) {
        list->items[i] = sr_grace_period_describe(page->state, policy, next);
        bytes += protobuf_c_message_get_packed_size(&list->items[i].base);
        list->pointers[response->n_hidden++] = &list->items[i];
        next = sr_hidden_set_after(page->hidden, next->prefix);
    }
    response->hidden = list->pointers;
    response->more_hidden = next != NULL;
    return list;
}

/* The body already has the loop's part. Concatenated messages are one message. */
static int read_status(struct page *page, const void *message, const struct sr_policy *policy,
                       struct sr_view *view, struct sr_err *err)
{
    const Strongroom__V1__ErasureStatusRequest *request = message;
    Strongroom__V1__ErasureStatusResponse response = STRONGROOM__V1__ERASURE_STATUS_RESPONSE__INIT;
    SR_AUTO(sr_request_page_close) struct sr_request_page requests = {0};
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(sr_view_store(view));
    SR_AUTO_PTR(sr_free)
    struct hidden_list *listed =
        list_hidden(page, policy, sr_bytes_from(request->hidden_after), &response);
    SR_TRY(sr_reject(err, api_retention_review_erasures(view, listed->items, response.n_hidden)));
    SR_TRY(sr_request_page_read_open(view, sr_bytes_from(request->requests_after),
                                     SR_HIDDEN_LISTED_MAX, &requests, err));
    response.requests = requests.records;
    response.n_requests = requests.count;
    response.next_requests_after = sr_binary_from(sr_buf_bytes(&requests.next_after));
    response.certificate_key = catalog->public_key;
    sr_message_append(&page->body, &response.base);
    return SR_OK;
}

void api_erasure_read_status(struct sr_api *api, struct sr_call *call, api_status_packer *pack)
{
    start_page(api, call, read_status, pack);
}

/* ---- The lists ---- */

/* The checked clock ignores a jump of the wall clock (decision 0078). */
static int read_due(struct page *page, const void *message, const struct sr_policy *policy,
                    struct sr_view *view, struct sr_err *err)
{
    const Strongroom__V1__ListDueRequest *request = message;
    return sr_due_list(view, policy, sr_checked_clock(sr_clock_wall_ms()).earliest_ms,
                       sr_bytes_from(request->page_token), &page->body, err);
}

void api_erasure_list_due(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    start_page(api, call, read_due, NULL);
}

static int read_closed(struct page *page, const void *message, const struct sr_policy *policy,
                       struct sr_view *view, struct sr_err *err)
{
    (void)policy;
    const Strongroom__V1__ListClosedRequest *request = message;
    SR_AUTO(sr_request_page_close) struct sr_request_page closed = {0};
    SR_TRY(sr_request_page_read_closed(view, sr_bytes_from(request->page_token), &closed, err));
    Strongroom__V1__ListClosedResponse response = STRONGROOM__V1__LIST_CLOSED_RESPONSE__INIT;
    response.requests = closed.records;
    response.n_requests = closed.count;
    response.next_page_token = sr_binary_from(sr_buf_bytes(&closed.next_after));
    sr_message_append(&page->body, &response.base);
    return SR_OK;
}

void api_erasure_list_closed(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    start_page(api, call, read_closed, NULL);
}

static int read_resolved(struct page *page, const void *request, const struct sr_policy *policy,
                         struct sr_view *view, struct sr_err *err)
{
    return sr_subjects_resolve(view, policy, request, &page->body, err);
}

void api_erasure_resolve(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    if (sr_resolve_request_is_valid((const Strongroom__V1__ResolveRequest *)message)) {
        start_page(api, call, read_resolved, NULL);
    } else {
        sr_call_fail_api(call, SR_API_SUBJECT_IDS_INVALID);
    }
}
