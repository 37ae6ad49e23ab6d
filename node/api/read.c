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
 * Time is bounded: a turn ends after TURN_NS, so that the loop gets back to its connections. Reads
 * that just became ready get the first half of it, and long reads the rest.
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
#include "node/api/auth.h"
#include "node/api/internal.h"
#include "proto/budgets.h"
#include "proto/validate.h"
#include "storage/mvcc/leases.h"
#include "storage/state/lease_read.h"

/* How long the loop reads before it looks at its sockets again. */
#define TURN_NS UINT64_C(4000000)

/* ---- Until a call may read ---- */

void service_go_on(struct sr_service *service)
{
    if (!service->go_on_posted) {
        service->go_on_posted = true;
        sr_mailbox_post_always(service->mailbox, &service->go_on);
    }
}

static void make_ready(struct sr_service *service, struct service_pending *pending)
{
    service_pending_read(service, pending);
    service_go_on(service);
}

void api_read_index(struct sr_service *service, struct service_pending *pending)
{
    struct sr_read *read = sr_zalloc(sizeof(*read));
    read->origin = service->origin;
    read->sequence = pending->sequence;
    if (!sr_consensus_read(service->context->consensus, read)) {
        sr_free(read);
        service_pending_fail(service, pending, SR_API_TOO_MANY_REQUESTS);
    }
}

void service_range(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__RangeRequest *request = (Etcdserverpb__RangeRequest *)message;
    enum sr_api_error error = sr_validate_range(request);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    struct service_pending *pending = service_pending_add(service, call, SERVICE_RANGE);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return;
    }
    service_pending_keep_range(pending, request);
    if (request->serializable || call->is_recorded) { /* its entry was as good as a read index */
        make_ready(service, pending);
    } else {
        api_read_index(service, pending);
    }
}

void service_txn(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__TxnRequest *request = (Etcdserverpb__TxnRequest *)message;
    bool has_space = !sr_txn_has_put(request) || api_accepts_puts(service);
    enum sr_api_error error = has_space ? sr_validate_txn(request) : SR_API_NO_SPACE;
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    bool writes = !sr_txn_is_read_only(request);
    if (writes && !sr_txn_has_intervals(request)) {
        service_propose_txn(service, call, request);
        return;
    }
    struct service_pending *pending =
        service_pending_add(service, call, writes ? SERVICE_WEIGHT : SERVICE_TXN);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return;
    }
    if (writes || sr_txn_is_serializable(request) || call->is_recorded) {
        make_ready(service, pending);
    } else {
        api_read_index(service, pending);
    }
}

void service_delete_range(struct sr_service *service, struct sr_call *call,
                          ProtobufCMessage *message)
{
    Etcdserverpb__DeleteRangeRequest *request = (Etcdserverpb__DeleteRangeRequest *)message;
    enum sr_api_error error = sr_validate_delete_range(request);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    if (request->range_end.len == 0 || sr_budget(SR_BUDGET_WRITE_KEYS) == SIZE_MAX) {
        service_propose_delete(service, call, request);
        return;
    }
    struct service_pending *pending = service_pending_add(service, call, SERVICE_WEIGHT);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return;
    }
    make_ready(service, pending);
}

void api_read_on_result(struct sr_service *service, struct service_pending *pending,
                           const struct sr_result *result)
{
    if (pending->kind == SERVICE_RENEWALS) {
        api_keepalive_on_result(service, pending, result);
    } else if (result->error != SR_API_NONE) {
        service_pending_fail(service, pending, result->error);
    } else if (pending->kind == SERVICE_MEMBERS) {
        api_members_on_result(service, pending);
    } else if (pending->kind == API_PENDING_CATCH_UP) {
        api_call_retry_caught_up(service, pending);
    } else if (pending->kind == SERVICE_STREAM) {
        service_range_stream_begin(service, pending);
    } else {
        pending->left_ms = result->lease_count > 0 ? result->leases[0].left_ms : SR_LEASE_UNKNOWN;
        service_pending_read(service, pending);
    }
}

/* ---- Reading ---- */

/* Answer a read that failed. @error is set if @status is SR_INVALID. */
static void fail_read(struct sr_service *service, struct service_pending *pending, int status,
                      enum sr_api_error error, const struct sr_err *err)
{
    if (status == SR_INVALID) {
        service_pending_fail(service, pending, error);
        return;
    }
    if (status == SR_REJECTED && pending->kind == SERVICE_WEIGHT) {
        struct sr_call *call = pending->call;
        service_pending_drop(service, pending);
        sr_call_fail(call, SR_GRPC_RESOURCE_EXHAUSTED, err->text);
        return;
    }
    sr_log(SR_LOG_ERROR, "service", "read failed", "reason=\"%s\"", err->text);
    service_pending_fail(service, pending, SR_API_STORE_FAILED);
}

static size_t held_bytes(const struct service_pending *pending)
{
    switch (pending->kind) {
    case SERVICE_RANGE:
        return sr_range_held_bytes(pending->range);
    case SERVICE_TXN:
        return sr_txn_read_held_bytes(pending->txn_read);
    case SERVICE_LEASE:
        return sr_lease_read_held_bytes(pending->lease_read);
    default:
        return 0;
    }
}

static void reply_read(struct sr_service *service, struct service_pending *pending, uint64_t term)
{
    struct sr_call *call = pending->call;
    struct sr_buf body = {0};
    int64_t revision = 0;
    if (pending->kind == SERVICE_TXN) {
        revision = sr_txn_read_header_revision(pending->txn_read);
        sr_txn_read_pack(pending->txn_read, &body);
    } else if (pending->kind == SERVICE_LEASE) {
        revision = sr_lease_read_revision(pending->lease_read);
        sr_lease_read_pack(pending->lease_read, &body);
    } else {
        revision = sr_range_header_revision(pending->range);
        sr_range_pack(pending->range, &body);
    }
    service_pending_drop(service, pending);
    service_reply_with(service, call, revision, term, &body);
    sr_buf_close(&body);
}

/* Whether the user may still read this. The node has caught up since it asked first. What is only
 * weighed is a command, and is checked when it is applied. */
static enum sr_api_error check_reader(struct sr_service *service,
                                      const struct service_pending *pending)
{
    return pending->kind == SERVICE_RANGE
               ? service_permits_request(service, pending->call, &pending->request.base)
           : pending->kind == SERVICE_TXN
               ? service_permits_request(service, pending->call, &pending->txn->base)
               : SR_API_NONE;
}

/* Returns why the call fails, or SR_API_NONE. */
static enum sr_api_error begin_read(struct sr_service *service, struct service_pending *pending)
{
    if (pending->kind != SERVICE_RANGE && pending->kind != SERVICE_LEASE &&
        !service_unpack_txn(pending)) {
        return SR_API_TOO_MANY_REQUESTS; /* memory is short */
    }
    if (pending->kind == SERVICE_RANGE) {
        pending->range = sr_range_new(&pending->request);
    } else if (pending->kind == SERVICE_LEASE) {
        pending->lease_read =
            sr_lease_read_new(pending->lease, pending->with_keys, pending->left_ms);
    } else if (pending->kind == SERVICE_TXN) {
        pending->txn_read = sr_txn_read_new(pending->txn);
    } else {
        sr_check(pending->kind == SERVICE_WEIGHT);
        pending->txn_weight = sr_txn_weight_new(pending->txn);
    }
    service->going_count++;
    return check_reader(service, pending);
}

static int read_slice(struct service_pending *pending, struct sr_view *view,
                      enum sr_api_error *ret_error, struct sr_err *err)
{
    switch (pending->kind) {
    case SERVICE_RANGE:
        return sr_range_step(pending->range, view, SR_READ_SLICE_KEYS, ret_error, err);
    case SERVICE_TXN:
        return sr_txn_read_step(pending->txn_read, view, SR_READ_SLICE_KEYS, ret_error, err);
    case SERVICE_LEASE:
        return sr_lease_read_step(pending->lease_read, view, SR_READ_SLICE_KEYS, err);
    default:
        return sr_txn_weight_step(pending->txn_weight, view, SR_READ_SLICE_KEYS, ret_error, err);
    }
}

/* Forget what has been read, and start again later. */
static void stall_read(struct sr_service *service, struct service_pending *pending)
{
    service_pending_restart(service, pending);
    (void)sr_call_gather(pending->call, 0);
    sr_list_append(&service->stalled, &pending->turn);
}

/* Whether the user may know the keys of the lease that was read. */
static enum sr_api_error check_lease(struct sr_service *service,
                                     const struct service_pending *pending)
{
    Strongroom__Caller caller;
    enum sr_api_error error = SR_API_NONE;
    if (pending->kind == SERVICE_LEASE && pending->with_keys) {
        error = service_identify(service, pending->call, &caller);
    }
    bool matters = pending->kind == SERVICE_LEASE && pending->with_keys && error == SR_API_NONE &&
                   sr_access_auth_state(service->access)->enabled;
    return matters && !sr_lease_read_permitted(pending->lease_read, service->access, caller.user)
               ? SR_API_PERMISSION_DENIED
               : error;
}

/* Read one more slice for the first call in @list, and answer it if that was the last. */
static void read_first(struct sr_service *service, struct sr_list *list, struct sr_view *view,
                       uint64_t term)
{
    sr_check(!sr_list_is_empty(list));
    struct service_pending *pending = sr_container(list->next, struct service_pending, turn);
    sr_list_remove(&pending->turn);
    enum sr_api_error error =
        service_pending_is_begun(pending) ? SR_API_NONE : begin_read(service, pending);
    if (error != SR_API_NONE) {
        service_pending_fail(service, pending, error);
        return;
    }
    struct sr_err err = {0};
    int status = read_slice(pending, view, &error, &err);
    size_t held = status == SR_OK || status == SR_AGAIN ? held_bytes(pending) : 0;
    if (held > sr_budget(SR_BUDGET_RESPONSES)) { /* it would wait forever */
        service_pending_fail(service, pending, SR_API_RESPONSE_TOO_LARGE);
    } else if (held > SERVICE_COPIED_BYTES_MAX && !sr_call_gather(pending->call, held)) {
        service->responses_full = true; /* until the next tick */
        stall_read(service, pending);
    } else if (status == SR_OK && pending->kind == SERVICE_WEIGHT) {
        service_propose_weighed(service, pending);
    } else if (status == SR_OK && (error = check_lease(service, pending)) != SR_API_NONE) {
        service_pending_fail(service, pending, error);
    } else if (status == SR_OK) {
        reply_read(service, pending, term);
    } else if (status != SR_AGAIN) {
        fail_read(service, pending, status, error, &err);
    } else if (service->going_count <= SR_LONG_READS_MAX) {
        sr_list_append(&service->going, &pending->turn);
    } else {
        stall_read(service, pending);
    }
}

static void read_with(struct sr_service *service, struct sr_view *view)
{
    struct sr_consensus_info info;
    sr_consensus_info(service->context->consensus, &info);
    service_access_catch_up(service);
    uint64_t began_ns = sr_clock_monotonic_ns();
    size_t going_count = service->going_count; /* reads that begin below have had their slice */
    while (!sr_list_is_empty(&service->ready)) {
        read_first(service, &service->ready, view, info.term);
        if (sr_clock_monotonic_ns() - began_ns > TURN_NS / 2) {
            break;
        }
    }
    for (size_t i = 0; i < going_count; i++) {
        read_first(service, &service->going, view, info.term);
        if (sr_clock_monotonic_ns() - began_ns > TURN_NS) {
            break;
        }
    }
    service_range_streams_read(service, view, info.term);
}

/* Let as many stalled reads start again as may go on. */
static void restart_stalled(struct sr_service *service)
{
    for (size_t i = service->going_count; i < SR_LONG_READS_MAX; i++) {
        if (sr_list_is_empty(&service->stalled) || service->responses_full) {
            return;
        }
        struct sr_list *item = service->stalled.next;
        sr_list_remove(item);
        sr_list_append(&service->ready, item);
    }
}

static bool has_ready(const struct sr_service *service)
{
    return !sr_list_is_empty(&service->ready) || !sr_list_is_empty(&service->going) ||
           service_range_streams_wait(service);
}

void service_read_turn(struct sr_service *service)
{
    restart_stalled(service);
    if (!has_ready(service)) {
        return;
    }
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    int status = sr_view_open(service->context->store, &view, &err);
    if (status == SR_LIMIT) {
        return; /* all views are in use: the next tick tries again */
    }
    if (status != SR_OK) {
        sr_log(SR_LOG_ERROR, "service", "read failed", "reason=\"%s\"", err.text);
        service_pending_fail_all(service, SR_API_STORE_FAILED);
        return;
    }
    read_with(service, view);
    sr_view_close(view);
    restart_stalled(service);
    if (has_ready(service)) {
        service_go_on(service);
    }
}
