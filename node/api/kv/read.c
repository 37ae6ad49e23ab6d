/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads. A call that may read waits in the ready list until the loop's next turn. The turn opens
 * one view for all of them. That view is newer than every read index that was answered, so
 * linearizable reads can use it, too.
 *
 * A long read takes more than one slice. It goes on in later turns, each time in a new view, but
 * always at the revision of its first slice. A transaction that writes and looks at whole ranges is
 * weighed in the same way before it is proposed. On a node with little memory, so is a range
 * delete.
 *
 * Time is bounded: a turn ends after POLL_BUDGET_NS, so that the loop gets back to its connections.
 * Reads that just became ready get the first half of it, and long reads the rest.
 *
 * Memory is bounded, since long reads keep what they have read: only SR_LONG_READS_MAX of them go
 * on at a time. A further one forgets what it has, and starts again when another one ends. So does
 * a read for whose answer there is no memory, because other clients do not take theirs.
 *
 * The request timeout is for consensus, not for reading. A read ends early only at the client's own
 * deadline, or when the client is gone.
 */
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/api/auth/auth.h"
#include "node/api/core/internal.h"
#include "proto/budgets.h"
#include "proto/validate.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/state/lease/lease_read.h"

/* How long the loop reads before it looks at its sockets again. */
#define POLL_BUDGET_NS UINT64_C(4000000)

/* ---- Until a call may read ---- */

void api_schedule_poll(struct sr_api *api)
{
    if (!api->wakeup_posted) {
        api->wakeup_posted = true;
        sr_mailbox_post_always(api->mailbox, &api->wakeup);
    }
}

static void make_ready(struct sr_api *api, struct api_pending *pending)
{
    api_pending_read(api, pending);
    api_schedule_poll(api);
}

void api_read_index(struct sr_api *api, struct api_pending *pending)
{
    struct sr_read *read = sr_zalloc(sizeof(*read));
    read->origin = api->origin;
    read->sequence = pending->sequence;
    if (!sr_consensus_read(api->env->consensus, read)) {
        sr_free(read);
        api_pending_fail(api, pending, SR_API_TOO_MANY_REQUESTS);
    }
}

void api_range(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__RangeRequest *request = (Etcdserverpb__RangeRequest *)message;
    enum sr_api_error error = sr_validate_range(request);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    struct api_pending *pending = api_pending_add(api, call, API_PENDING_RANGE);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return;
    }
    api_pending_copy_range(pending, request);
    if (request->serializable || call->is_recorded) { /* its entry was as good as a read index */
        make_ready(api, pending);
    } else {
        api_read_index(api, pending);
    }
}

void api_txn(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__TxnRequest *request = (Etcdserverpb__TxnRequest *)message;
    bool has_space = !sr_txn_has_put(request) || api_accepts_puts(api);
    enum sr_api_error error = has_space ? sr_validate_txn(request) : SR_API_NO_SPACE;
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    bool writes = !sr_txn_is_read_only(request);
    if (writes && !sr_txn_has_intervals(request)) {
        api_propose_txn(api, call, request);
        return;
    }
    struct api_pending *pending =
        api_pending_add(api, call, writes ? API_PENDING_TXN_COST : API_PENDING_TXN);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return;
    }
    if (writes || sr_txn_is_serializable(request) || call->is_recorded) {
        make_ready(api, pending);
    } else {
        api_read_index(api, pending);
    }
}

void api_delete_range(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__DeleteRangeRequest *request = (Etcdserverpb__DeleteRangeRequest *)message;
    enum sr_api_error error = sr_validate_delete_range(request);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    if (request->range_end.len == 0 || sr_budget(SR_BUDGET_WRITE_KEYS) == SIZE_MAX) {
        service_propose_delete(api, call, request);
        return;
    }
    struct api_pending *pending = api_pending_add(api, call, API_PENDING_TXN_COST);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return;
    }
    make_ready(api, pending);
}

void api_read_on_result(struct sr_api *api, struct api_pending *pending,
                        const struct sr_result *result)
{
    if (pending->kind == API_PENDING_KEEPALIVE) {
        api_keepalive_on_result(api, pending, result);
    } else if (result->error != SR_API_NONE) {
        api_pending_fail(api, pending, result->error);
    } else if (pending->kind == API_PENDING_MEMBERS) {
        api_members_on_result(api, pending);
    } else if (pending->kind == API_PENDING_CATCH_UP) {
        api_call_retry_caught_up(api, pending);
    } else if (pending->kind == API_PENDING_RANGE_STREAM) {
        api_range_stream_start(api, pending);
    } else {
        pending->remaining_ms =
            result->lease_count > 0 ? result->leases[0].left_ms : SR_LEASE_UNKNOWN;
        api_pending_read(api, pending);
    }
}

/* ---- Reading ---- */

/* Answer a read that failed. @error is set if @status is SR_INVALID. */
static void fail_read(struct sr_api *api, struct api_pending *pending, int status,
                      enum sr_api_error error, const struct sr_err *err)
{
    if (status == SR_INVALID) {
        api_pending_fail(api, pending, error);
        return;
    }
    if (status == SR_REJECTED && pending->kind == API_PENDING_TXN_COST) {
        struct sr_call *call = pending->call;
        api_pending_drop(api, pending);
        sr_call_fail(call, SR_GRPC_RESOURCE_EXHAUSTED, err->text);
        return;
    }
    sr_log(SR_LOG_ERROR, "service", "read failed", "reason=\"%s\"", err->text);
    api_pending_fail(api, pending, SR_API_STORE_FAILED);
}

static size_t held_bytes(const struct api_pending *pending)
{
    switch (pending->kind) {
    case API_PENDING_RANGE:
        return sr_range_held_bytes(pending->range);
    case API_PENDING_TXN:
        return sr_txn_read_held_bytes(pending->txn_read);
    case API_PENDING_LEASE:
        return sr_lease_read_held_bytes(pending->lease_read);
    default:
        return 0;
    }
}

static void reply_read(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    struct sr_call *call = pending->call;
    struct sr_buf body = {0};
    int64_t revision = 0;
    if (pending->kind == API_PENDING_TXN) {
        revision = sr_txn_read_header_revision(pending->txn_read);
        sr_txn_read_pack(pending->txn_read, &body);
    } else if (pending->kind == API_PENDING_LEASE) {
        revision = sr_lease_read_revision(pending->lease_read);
        sr_lease_read_pack(pending->lease_read, &body);
    } else {
        revision = sr_range_header_revision(pending->range);
        sr_range_pack(pending->range, &body);
    }
    api_pending_drop(api, pending);
    api_reply_with(api, call, revision, term, &body);
    sr_buf_close(&body);
}

/* Whether the user may still read this. The node has caught up since it asked first. What is only
 * weighed is a command, and is checked when it is applied. */
static enum sr_api_error reauthorize_read(struct sr_api *api, const struct api_pending *pending)
{
    return pending->kind == API_PENDING_RANGE
               ? api_permits_request(api, pending->call, &pending->request.base)
           : pending->kind == API_PENDING_TXN
               ? api_permits_request(api, pending->call, &pending->txn->base)
               : SR_API_NONE;
}

/* Returns why the call fails, or SR_API_NONE. */
static enum sr_api_error start_read(struct sr_api *api, struct api_pending *pending)
{
    if (pending->kind != API_PENDING_RANGE && pending->kind != API_PENDING_LEASE &&
        !service_unpack_txn(pending)) {
        return SR_API_TOO_MANY_REQUESTS; /* memory is short */
    }
    if (pending->kind == API_PENDING_RANGE) {
        pending->range = sr_range_new(&pending->request);
    } else if (pending->kind == API_PENDING_LEASE) {
        pending->lease_read =
            sr_lease_read_new(pending->lease, pending->with_keys, pending->remaining_ms);
    } else if (pending->kind == API_PENDING_TXN) {
        pending->txn_read = sr_txn_read_new(pending->txn);
    } else {
        sr_check(pending->kind == API_PENDING_TXN_COST);
        pending->txn_cost = sr_txn_cost_new(pending->txn);
    }
    api->running_count++;
    return reauthorize_read(api, pending);
}

static int read_batch(struct api_pending *pending, struct sr_view *view,
                      enum sr_api_error *ret_error, struct sr_err *err)
{
    switch (pending->kind) {
    case API_PENDING_RANGE:
        return sr_range_step(pending->range, view, SR_READ_BATCH_KEYS, ret_error, err);
    case API_PENDING_TXN:
        return sr_txn_read_step(pending->txn_read, view, SR_READ_BATCH_KEYS, ret_error, err);
    case API_PENDING_LEASE:
        return sr_lease_read_step(pending->lease_read, view, SR_READ_BATCH_KEYS, err);
    default:
        return sr_txn_cost_step(pending->txn_cost, view, SR_READ_BATCH_KEYS, ret_error, err);
    }
}

/* Forget what has been read, and start again later. */
static void stall_read(struct sr_api *api, struct api_pending *pending)
{
    api_pending_restart(api, pending);
    (void)sr_call_reserve(pending->call, 0);
    sr_list_append(&api->stalled, &pending->poll);
}

/* Whether the user may know the keys of the lease that was read. */
static enum sr_api_error check_lease(struct sr_api *api, const struct api_pending *pending)
{
    Strongroom__Caller caller;
    enum sr_api_error error = SR_API_NONE;
    if (pending->kind == API_PENDING_LEASE && pending->with_keys) {
        error = api_identify(api, pending->call, &caller);
    }
    bool needs_check = pending->kind == API_PENDING_LEASE && pending->with_keys &&
                       error == SR_API_NONE && sr_access_auth_state(api->access)->enabled;
    return needs_check && !sr_lease_read_permitted(pending->lease_read, api->access, caller.user)
               ? SR_API_PERMISSION_DENIED
               : error;
}

/* Read one more slice for the first call in @list, and answer it if that was the last. */
static void read_first(struct sr_api *api, struct sr_list *list, struct sr_view *view,
                       uint64_t term)
{
    sr_check(!sr_list_is_empty(list));
    struct api_pending *pending = sr_container(list->next, struct api_pending, poll);
    sr_list_remove(&pending->poll);
    enum sr_api_error error =
        api_pending_read_started(pending) ? SR_API_NONE : start_read(api, pending);
    if (error != SR_API_NONE) {
        api_pending_fail(api, pending, error);
        return;
    }
    struct sr_err err = {0};
    int status = read_batch(pending, view, &error, &err);
    size_t held = status == SR_OK || status == SR_AGAIN ? held_bytes(pending) : 0;
    if (held > sr_budget(SR_BUDGET_RESPONSES)) { /* it would wait forever */
        api_pending_fail(api, pending, SR_API_RESPONSE_TOO_LARGE);
    } else if (held > API_COPIED_BYTES_MAX && !sr_call_reserve(pending->call, held)) {
        api->responses_full = true; /* until the next tick */
        stall_read(api, pending);
    } else if (status == SR_OK && pending->kind == API_PENDING_TXN_COST) {
        service_propose_weighed(api, pending);
    } else if (status == SR_OK && (error = check_lease(api, pending)) != SR_API_NONE) {
        api_pending_fail(api, pending, error);
    } else if (status == SR_OK) {
        reply_read(api, pending, term);
    } else if (status != SR_AGAIN) {
        fail_read(api, pending, status, error, &err);
    } else if (api->running_count <= SR_LONG_READS_MAX) {
        sr_list_append(&api->running, &pending->poll);
    } else {
        stall_read(api, pending);
    }
}

static void read_with(struct sr_api *api, struct sr_view *view)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    api_access_refresh(api);
    uint64_t started_ns = sr_clock_monotonic_ns();
    size_t running_count = api->running_count; /* reads that begin below have had their slice */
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
    api_range_streams_read(api, view, info.term);
}

/* Let as many stalled reads start again as may go on. */
static void restart_stalled(struct sr_api *api)
{
    for (size_t i = api->running_count; i < SR_LONG_READS_MAX; i++) {
        if (sr_list_is_empty(&api->stalled) || api->responses_full) {
            return;
        }
        struct sr_list *item = api->stalled.next;
        sr_list_remove(item);
        sr_list_append(&api->ready, item);
    }
}

static bool has_ready(const struct sr_api *api)
{
    return !sr_list_is_empty(&api->ready) || !sr_list_is_empty(&api->running) ||
           api_range_streams_ready(api);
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
        sr_log(SR_LOG_ERROR, "service", "read failed", "reason=\"%s\"", err.text);
        api_pending_fail_all(api, SR_API_STORE_FAILED);
        return;
    }
    read_with(api, view);
    sr_view_close(view);
    restart_stalled(api);
    if (has_ready(api)) {
        api_schedule_poll(api);
    }
}
