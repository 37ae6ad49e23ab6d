/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the batches of a page. They take turns with other reads, and count toward the caller's share
 * of the node. The page ends after a fixed time, so that a client can show its progress.
 */
#include "node/api/review/batches.h"

#include "base/clock.h"
#include "node/api/audit/moved.h"
#include "node/api/auth/auth.h"
#include "proto/rejection.h"

#define PAGE_MS 500

struct page_read {
    const struct api_review_reader *reader;
    struct api_review_subject *prepared; /* for the current batch; may be NULL */
    struct sr_review_page page;
    uint64_t started_ms; /* of the first batch; 0: none has run */
    int64_t header_revision;
};

static struct page_read *read_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct page_read);
}

static void free_prepared(struct page_read *read)
{
    if (read->prepared != NULL) {
        api_erasure_query_close(&read->prepared->query);
        sr_free(SR_TAKE(read->prepared));
    }
}

static int prepare_batch(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                         struct api_batch *batch)
{
    struct page_read *read = read_of(pending);
    SR_TRY(api_authorize_admin_batch(api, pending, view, batch));
    read->page.moved = api_moved_source(api);
    free_prepared(read);
    if (read->reader->prepare == NULL) {
        return SR_OK;
    }
    const void *request = batch->input;
    read->prepared = sr_zalloc(sizeof(*read->prepared));
    batch->input = &read->prepared->subject;
    return sr_reject(&batch->err,
                     read->reader->prepare(api, pending->call, request, read->prepared));
}

static int step_batch(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    struct page_read *read = read_of(pending);
    uint64_t now_ms = sr_clock_monotonic_ms();
    if (read->started_ms == 0) {
        read->started_ms = now_ms;
    }
    /* Each page adds an audit entry, so it waits longer for a target than it works itself. */
    read->page.must_end =
        now_ms - read->started_ms >= (read->page.is_waiting ? API_MOVED_WAIT_MS : PAGE_MS);
    read->page.is_waiting = false;
    int status = read->reader->read(batch->input, view, &read->page, &batch->err);
    batch->is_waiting = read->page.is_waiting;
    read->header_revision = sr_view_revision(view);
    batch->held_bytes = read->page.body.size + read->page.token.size + read->page.row_bytes;
    if (status == SR_LIMIT || status == SR_REJECTED) { /* the view is outdated */
        return read->page.must_end ? sr_reject(&batch->err, SR_API_TOO_MANY_REQUESTS) : SR_AGAIN;
    }
    return sr_store_fail_if_corrupt(read->page.store, status, &batch->err);
}

static void finish_page(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf body = SR_TAKE(read_of(pending)->page.body);
    int64_t revision = read_of(pending)->header_revision;
    api_reply_with(api, api_pending_drop(api, pending), revision, term, &body);
}

static void reset_page(struct api_pending *pending)
{
    sr_review_page_reset(&read_of(pending)->page);
    free_prepared(read_of(pending));
    read_of(pending)->started_ms = 0;
}

void api_review_read_page(struct sr_api *api, struct sr_call *call,
                          const struct api_review_reader *reader)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .read = prepare_batch,
                                               .step = step_batch,
                                               .finish = finish_page,
                                               .reset = reset_page};
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending != NULL) {
        *read_of(pending) = (struct page_read){
            .reader = reader,
            .page = {.store = api->env->store, .cluster_id = api->env->cluster_id}};
        pending->read_size = API_READ_BULK;
        api_schedule_read(api, pending);
    }
}
