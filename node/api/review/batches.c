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
    api_review_reader *reader;
    struct sr_review_page page;
    uint64_t started_ms; /* of the first batch; 0: none has run */
    int64_t header_revision;
};

static struct page_read *read_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct page_read);
}

static int run_reader(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                      struct sr_err *err)
{
    struct page_read *read = read_of(pending);
    const struct api_review_batch batch = {
        api, pending->call, api_unpack_request(api, pending->call), view, &read->page};
    if (batch.request == NULL) {
        return sr_reject(err, SR_API_TOO_MANY_REQUESTS);
    }
    /* The permissions may have been revoked while the call waited. */
    SR_TRY(sr_reject(err, api_reidentify(api, pending->call)));
    if (!api_may_read_audit(api, pending->call)) {
        return sr_reject(err, SR_API_NOT_ADMINISTRATOR);
    }
    int status = read->reader(&batch, err);
    if (status == SR_LIMIT || status == SR_REJECTED) { /* the view is outdated */
        return read->page.must_end ? sr_reject(err, SR_API_TOO_MANY_REQUESTS) : SR_AGAIN;
    }
    return sr_store_fail_if_corrupt(api->env->store, status, err);
}

static int read_batch(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                      struct api_batch *batch)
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
    read->page.moved = api_moved_source(api);
    int status = run_reader(api, pending, view, &batch->err);
    batch->is_waiting = read->page.is_waiting;
    sr_arena_reset(&api->arena);
    read->header_revision = sr_view_revision(view);
    batch->held_bytes = read->page.body.size + read->page.token.size + read->page.row_bytes;
    return status;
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
    read_of(pending)->started_ms = 0;
}

void api_review_read_page(struct sr_api *api, struct sr_call *call, api_review_reader *reader)
{
    static const struct api_pending_ops ops = {
        .source = API_FROM_CLUSTER, .read = read_batch, .finish = finish_page, .reset = reset_page};
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending != NULL) {
        *read_of(pending) = (struct page_read){
            .reader = reader,
            .page = {.store = api->env->store, .cluster_id = api->env->cluster_id}};
        api_schedule_read(api, pending);
    }
}
