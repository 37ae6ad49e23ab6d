/* SPDX-License-Identifier: Apache-2.0
 *
 * Schedules reads. Each iteration opens one view for all ready reads. That view is newer than every
 * read index received so far, so linearizable reads can use it.
 *
 * A long read continues in later iterations, each time in a new view, but at the revision of its
 * first batch. An iteration is limited to POLL_BUDGET_NS: new reads get the first half, and long
 * reads the rest.
 *
 * Long reads hold what they have read, so only SR_LONG_READS_MAX of each identity run at a time. A
 * further one discards its progress and restarts later. So does a read whose response does not fit
 * in memory because other clients are slow to receive theirs.
 *
 * The request timeout applies to consensus only. A running read stops early only at the client's
 * own deadline, or when the client disconnects.
 */
#include "base/clock.h"
#include "base/log.h"
#include "node/api/core/internal.h"
#include "node/api/core/prefetch.h"
#include "node/api/core/shares.h"
#include "proto/budgets.h"
#include "storage/mvcc/lease/leases.h"

/* How long the loop reads before it polls its sockets again. */
#define POLL_BUDGET_NS UINT64_C(4000000)

void api_schedule_poll(struct sr_api *api)
{
    if (!api->wakeup_posted) {
        api->wakeup_posted = true;
        sr_mailbox_post(api->mailbox, &api->wakeup);
    }
}

static bool request_read_index(struct sr_api *api, uint64_t sequence, const int64_t *ids,
                               size_t count, bool renews)
{
    struct sr_read *read = sr_zalloc(sizeof(*read));
    read->origin = api->origin;
    read->sequence = sequence;
    read->renews = renews;
    read->lease_count = count;
    read->leases = count > 0 ? sr_calloc(count, sizeof(*read->leases)) : NULL;
    for (size_t i = 0; i < count; i++) {
        read->leases[i] = (struct sr_read_lease){.id = ids[i], .left_ms = SR_LEASE_UNKNOWN};
    }
    if (sr_consensus_read(api->env->consensus, read)) {
        return true;
    }
    sr_read_free(read);
    return false;
}

void api_confirm_state(struct sr_api *api)
{
    (void)request_read_index(api, API_CONFIRMATION | sr_clock_boot_ms(), NULL, 0, false);
}

bool api_try_read_index(struct sr_api *api, struct api_pending *pending)
{
    pending->read_index_ms = sr_clock_boot_ms();
    return request_read_index(api, pending->sequence, NULL, 0, false);
}

bool api_read_index_with_leases(struct sr_api *api, struct api_pending *pending, const int64_t *ids,
                                size_t count, bool renews)
{
    pending->read_index_ms = sr_clock_boot_ms();
    if (request_read_index(api, pending->sequence, ids, count, renews)) {
        return true;
    }
    api_pending_fail(api, pending, SR_API_TOO_MANY_REQUESTS);
    return false;
}

bool api_read_index(struct sr_api *api, struct api_pending *pending)
{
    return api_read_index_with_leases(api, pending, NULL, 0, false);
}

void api_schedule_read(struct sr_api *api, struct api_pending *pending)
{
    bool has_result = pending->has_result; /* then the loop is about to poll anyway */
    pending->has_result = true;
    sr_list_remove(&pending->age);
    sr_list_append(&api->reading, &pending->age);
    if (!sr_call_read(pending->call)) {
        api_pending_fail(api, pending, SR_API_TOO_MANY_REQUESTS);
        return;
    }
    if (api->prefetcher != NULL && pending->ops->range_request != NULL &&
        api_prefetcher_start(api->prefetcher, pending->ops->range_request(pending),
                             pending->sequence)) {
        return;
    }
    sr_list_append(&api->ready, &pending->link);
    if (!has_result) {
        api_schedule_poll(api);
    }
}

static void on_prefetched(void *arg, uint64_t sequence)
{
    struct sr_api *api = arg;
    struct api_pending *pending = api_pending_find(api, sequence);
    if (pending != NULL) { /* otherwise the call was canceled */
        sr_list_append(&api->ready, &pending->link);
        api_schedule_poll(api);
    }
}

void api_reads_resume_prefetched(struct sr_api *api)
{
    if (api->prefetcher != NULL) {
        api_prefetcher_poll(api->prefetcher, on_prefetched, api);
    }
}

void api_fail_read(struct sr_api *api, struct sr_call *call, const struct sr_err *err)
{
    bool is_aborted = err->status == SR_REJECTED;
    sr_log(is_aborted ? SR_LOG_WARN : SR_LOG_ERROR, "api", "read failed", "method=%s reason=\"%s\"",
           call->path, err->text);
    if (api_store_failed(api) || err->status == SR_CORRUPT || err->status == SR_IO) {
        sr_call_fail_api(call, SR_API_STORE_FAILED);
    } else if (err->status == SR_LIMIT) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
    } else if (err->status == SR_AGAIN) {
        sr_call_fail_api(call, SR_API_TIMED_OUT_APPLY);
    } else {
        sr_call_fail(call,
                     is_aborted              ? SR_GRPC_ABORTED
                     : err->status == SR_KEY ? SR_GRPC_DATA_LOSS
                                             : SR_GRPC_UNAVAILABLE,
                     err->text);
    }
}

/* Discards the progress of a read, and restarts it later. */
static void stall_read(struct sr_api *api, struct api_pending *pending)
{
    api_pending_restart(pending);
    (void)sr_call_reserve(pending->call, 0);
    sr_list_append(&pending->identity->stalled, &pending->link);
    if (sr_list_is_empty(&pending->identity->stalled_link)) {
        sr_list_append(&api->stalled, &pending->identity->stalled_link);
    }
}

static void read_batch(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                       uint64_t term)
{
    pending->identity->running_count += !pending->is_reading;
    pending->is_reading = true;
    struct api_batch batch = {0};
    int status = pending->ops->read(api, pending, view, &batch);
    size_t held = batch.held_bytes;
    if (status == SR_INVALID) {
        api_pending_fail(api, pending, batch.error);
    } else if (status != SR_OK && status != SR_AGAIN) {
        api_fail_read(api, api_pending_drop(api, pending), &batch.err);
    } else if (held > sr_budget(SR_BUDGET_RESPONSES)) { /* it would stall forever */
        api_pending_fail(api, pending, SR_API_RESPONSE_TOO_LARGE);
    } else if (held > API_COPIED_BYTES_MAX && !sr_call_reserve(pending->call, held)) {
        api->responses_full |= !api_exceeds(pending->identity, SR_RESOURCE_RESPONSES);
        stall_read(api, pending);
    } else if (status == SR_OK) {
        pending->ops->finish(api, pending, term);
    } else if (pending->identity->running_count <= SR_LONG_READS_MAX) {
        sr_list_append(&api->running, &pending->link);
    } else {
        stall_read(api, pending);
    }
}

/* Reads one batch for the first call in @list, unless its identity must wait. */
static void read_first(struct sr_api *api, struct sr_list *list, struct sr_view *view,
                       uint64_t term)
{
    sr_check(!sr_list_is_empty(list));
    struct api_pending *pending = sr_container(list->next, struct api_pending, link);
    sr_list_remove(&pending->link);
    api_work_for(api, pending->identity);
    if (!api_exceeds(pending->identity, SR_RESOURCE_LOOP_TIME)) {
        read_batch(api, pending, view, term);
    } else if (pending->is_reading) {
        sr_list_append(&api->paused, &pending->link);
    } else {
        stall_read(api, pending);
    }
}

static size_t length_of(const struct sr_list *list)
{
    size_t length = 0;
    for (const struct sr_list *at = list->next; at != list; at = at->next) {
        length++;
    }
    return length;
}

static void read_streams(struct sr_api *api, struct sr_view *view, uint64_t term)
{
    for (struct sr_list *at = api->readers.next; at != &api->readers; at = at->next) {
        sr_container(at, struct api_stream, reader_link)->call->identity->stream_reads = 0;
    }
    for (struct sr_list *at = api->readers.next; at != &api->readers;) {
        struct api_stream *stream = sr_container(at, struct api_stream, reader_link);
        struct api_identity *identity = stream->call->identity;
        at = at->next;
        if (api_exceeds(identity, SR_RESOURCE_LOOP_TIME) ||
            api_exceeds(identity, SR_RESOURCE_RESPONSES)) {
            sr_list_remove(&stream->reader_link); /* until its next poll */
        } else if (identity->stream_reads++ < SR_LONG_READS_MAX) {
            api_work_for(api, identity);
            stream->kind->read(api, stream, view, term);
        }
    }
}

static void read_with(struct sr_api *api, struct sr_view *view)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);

    uint64_t started_ns = sr_clock_monotonic_ns();
    size_t running_count = length_of(&api->running); /* without those that start below */
    while (!sr_list_is_empty(&api->ready)) {
        read_first(api, &api->ready, view, info.term);
        if (sr_clock_monotonic_ns() - started_ns > POLL_BUDGET_NS / 2) {
            break;
        }
    }
    for (size_t i = 0; i < running_count; i++) {
        read_first(api, &api->running, view, info.term);
        if (sr_clock_monotonic_ns() - started_ns > POLL_BUDGET_NS) {
            break;
        }
    }
    read_streams(api, view, info.term);
    api_work_for(api, NULL);
}

static void move_first(struct sr_list *from, struct sr_list *to)
{
    struct sr_list *item = from->next;
    sr_list_remove(item);
    sr_list_append(to, item);
}

/* Let as many stalled reads start again as may go on. */
static void restart_stalled(struct sr_api *api)
{
    for (struct sr_list *at = api->stalled.next; at != &api->stalled && !api->responses_full;) {
        struct api_identity *identity = sr_container(at, struct api_identity, stalled_link);
        at = at->next;
        size_t count = api_must_pause(identity) ? SR_LONG_READS_MAX : identity->running_count;
        for (; count < SR_LONG_READS_MAX && !sr_list_is_empty(&identity->stalled); count++) {
            move_first(&identity->stalled, &api->ready);
        }
        if (sr_list_is_empty(&identity->stalled)) {
            sr_list_remove(&identity->stalled_link);
        }
    }
}

void api_reads_tick(struct sr_api *api)
{
    api->responses_full = false;
    while (!sr_list_is_empty(&api->paused)) {
        move_first(&api->paused, &api->running);
    }
}

static bool has_ready(const struct sr_api *api)
{
    return !sr_list_is_empty(&api->ready) || !sr_list_is_empty(&api->running) ||
           (!sr_list_is_empty(&api->readers) && !api->responses_full);
}

void api_reads_poll(struct sr_api *api)
{
    restart_stalled(api);
    if (!has_ready(api)) {
        return;
    }
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    int status = sr_view_open(api->env->store, &view, &err);
    if (status == SR_LIMIT) {
        return; /* all views are in use: the next tick tries again */
    }
    if (status != SR_OK) {
        sr_log(SR_LOG_ERROR, "api", "read failed", "reason=\"%s\"", err.text);
        api_pending_fail_all(api, SR_API_STORE_FAILED);
        return;
    }
    read_with(api, view);
    sr_view_close(view);
    if (api->prefetcher != NULL) {
        api_prefetcher_check_faults(api->prefetcher);
    }
    restart_stalled(api);
    if (has_ready(api)) {
        api_schedule_poll(api);
    }
}
