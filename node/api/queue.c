/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a Lock or Campaign call until its key is first in the queue, and releases such keys.
 *
 *   (grant a lease ──►) write the key ──► read it and its predecessor ──none──► served
 *                                              ▲        │
 *                                              └─deleted─ watch the predecessor
 *
 * Calls with the same lease share one key, possibly on different nodes. Each of them writes the
 * key, and each delete requires the mod revision that its call knows. So a delayed delete cannot
 * undo a later call (decision 0071).
 */
#include "node/api/queue.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/lease.pb-c.h"
#include "proto/watch.pb-c.h"

#define LEASE_SECONDS 60

#define RANGE         "/etcdserverpb.KV/Range"
#define TXN           "/etcdserverpb.KV/Txn"
#define CREATED       ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE
#define MODIFIED      ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD

static struct api_waiter *waiter_of(struct api_subrequest *subrequest)
{
    return sr_container(subrequest, struct api_waiter, subrequest);
}

static void free_message(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

/* ---- Requests ---- */

void service_queue_prefix(struct sr_buf *prefix, ProtobufCBinaryData name)
{
    sr_buf_append(prefix, name.data, name.len);
    sr_buf_append_u8(prefix, '/');
}

Etcdserverpb__RangeRequest service_queue_range(const struct sr_buf *prefix, struct sr_buf *end,
                                               Etcdserverpb__RangeRequest__SortOrder order)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    sr_buf_clear(end);
    sr_buf_append(end, prefix->data, prefix->size - 1);
    sr_buf_append_u8(end, '/' + 1);
    request.key = service_data(prefix);
    request.range_end = service_data(end);
    request.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    request.sort_order = order;
    request.limit = 1;
    return request;
}

/* Add the condition that the create or mod revision of @key is @revision. */
static void require(struct service_guarded *guarded, ProtobufCBinaryData key,
                    Etcdserverpb__Compare__CompareTarget target, int64_t revision)
{
    Etcdserverpb__Compare *compare = &guarded->conditions[guarded->txn.n_compare];
    guarded->compares[guarded->txn.n_compare++] = compare;
    etcdserverpb__compare__init(compare);
    compare->key = key;
    compare->target = target;
    if (target == CREATED) {
        compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
        compare->create_revision = revision;
    } else {
        compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
        compare->mod_revision = revision;
    }
}

void service_guard(struct service_guarded *guarded, ProtobufCBinaryData key, int64_t revision,
                   Etcdserverpb__RequestOp *then)
{
    etcdserverpb__txn_request__init(&guarded->txn);
    require(guarded, key, CREATED, revision);
    guarded->then[0] = then;
    guarded->txn.compare = guarded->compares;
    guarded->txn.success = guarded->then;
    guarded->txn.n_success = 1;
}

void service_queue_watch(struct api_subrequest *subrequest, ProtobufCBinaryData key,
                         ProtobufCBinaryData range_end, int64_t revision, api_subrequest_step *step)
{
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    create.key = key;
    create.range_end = range_end;
    create.start_revision = revision;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    api_subrequest_send(subrequest, "/etcdserverpb.Watch/Watch", &request.base, step);
}

/* ---- Leaving ---- */

static void left(struct api_subrequest *subrequest)
{
    api_subrequest_free(subrequest); /* if it did not work, the lease will end it */
}

/* Delete the key, unless a later call has written it. A call that found the key in the queue does
 * not know whether the lock was granted with it, so it also requires that the key still waits. */
static void remove_key(struct api_waiter *waiter, api_subrequest_step *step)
{
    struct service_guarded guarded;
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = service_data(&waiter->key);
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op.request_delete_range = &request;
    service_guard(&guarded, request.key, waiter->revision, &op);
    require(&guarded, request.key, MODIFIED, waiter->claim);
    if (!waiter->is_new && waiter->ahead.size > 0) {
        require(&guarded, service_data(&waiter->ahead), CREATED, waiter->ahead_revision);
    }
    Etcdserverpb__RequestOp get_op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RangeRequest get = ETCDSERVERPB__RANGE_REQUEST__INIT;
    get.key = request.key;
    get.keys_only = 1;
    get_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    get_op.request_range = &get;
    guarded.otherwise[0] = &get_op;
    guarded.txn.failure = guarded.otherwise;
    guarded.txn.n_failure = 1;
    api_subrequest_send(&waiter->subrequest, TXN, &guarded.txn.base, step);
}

/* The client is gone: remove its key from the queue. */
static void leave(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = waiter_of(subrequest);
    if (!waiter->is_new && waiter->ahead.size == 0) {
        api_subrequest_free(subrequest);
        return;
    }
    api_subrequest_cancel(subrequest);
    subrequest->run_to_completion = true;
    remove_key(waiter, left);
}

/* ---- Releasing ---- */

static void released(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = waiter_of(subrequest);
    Etcdserverpb__TxnResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__txn_response__descriptor);
    if (response == NULL) {
        return;
    }
    const Etcdserverpb__RangeResponse *kept =
        response->succeeded ? NULL : response->responses[0]->response_range;
    if (kept != NULL && kept->n_kvs == 1 && kept->kvs[0]->create_revision == waiter->revision) {
        /* Only the client knows whether it still wants the release. */
        api_subrequest_fail_api(subrequest, SR_API_LOCK_KEY_CHANGED);
    } else {
        waiter->served(waiter, response->header->revision);
    }
    free_message(response);
}

static void found_key(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = waiter_of(subrequest);
    Etcdserverpb__RangeResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__range_response__descriptor);
    if (response == NULL) {
        return;
    }
    if (waiter->revision == SERVICE_ANY_REVISION) {
        waiter->revision = response->n_kvs == 1 ? response->kvs[0]->create_revision : 0;
    }
    waiter->claim = response->n_kvs == 1 ? response->kvs[0]->mod_revision : 0;
    free_message(response);
    remove_key(waiter, released);
}

void service_queue_release(struct api_subrequest *subrequest)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = service_data(&waiter_of(subrequest)->key);
    request.keys_only = 1;
    api_subrequest_send(subrequest, RANGE, &request.base, found_key);
}

/* ---- Waiting ---- */

static void find_predecessor(struct api_subrequest *subrequest);

void service_queue_read_watch(struct api_subrequest *subrequest,
                              const struct service_watch_reader *reader)
{
    bool is_over = false;
    while (!is_over && (reader->is_ready == NULL || reader->is_ready(subrequest))) {
        Etcdserverpb__WatchResponse *message =
            api_subrequest_next_message(subrequest, &etcdserverpb__watch_response__descriptor);
        if (message == NULL) {
            break;
        }
        if (message->created && message->canceled) { /* refused: another look would not help */
            api_subrequest_fail(subrequest, message->cancel_reason);
            free_message(message);
            return;
        }
        is_over = reader->take(subrequest, message) || message->canceled;
        free_message(message);
    }
    if (is_over) {
        api_subrequest_cancel(subrequest);
        reader->then(subrequest);
    } else if (!subrequest->in_flight) {
        api_subrequest_propagate_error(subrequest);
    }
}

static bool has_delete(struct api_subrequest *subrequest, const Etcdserverpb__WatchResponse *message)
{
    (void)subrequest;
    for (size_t i = 0; i < message->n_events; i++) {
        if (message->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE) {
            return true;
        }
    }
    return false;
}

static void watched(struct api_subrequest *subrequest)
{
    static const struct service_watch_reader reader = {.take = has_delete,
                                                       .then = find_predecessor};
    service_queue_read_watch(subrequest, &reader);
}

static void found_another(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = waiter_of(subrequest);
    Etcdserverpb__RangeResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__range_response__descriptor);
    if (response == NULL) {
        return;
    }
    sr_buf_clear(&waiter->ahead);
    if (response->n_kvs == 0 || response->kvs[0]->create_revision != waiter->revision) {
        waiter->is_new = false;
        api_subrequest_fail(subrequest, waiter->expired_text);
    } else if (response->n_kvs == 1) {
        waiter->served(waiter, response->header->revision);
    } else {
        const Mvccpb__KeyValue *ahead = response->kvs[1];
        sr_buf_append(&waiter->ahead, ahead->key.data, ahead->key.len);
        waiter->ahead_revision = ahead->create_revision;
        service_queue_watch(subrequest, ahead->key, (ProtobufCBinaryData){0},
                            response->header->revision + 1, watched);
    }
    free_message(response);
}

/* Read this call's key and its predecessor, both at one revision. */
static void find_predecessor(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = waiter_of(subrequest);
    struct sr_buf end = {0};
    Etcdserverpb__RangeRequest request =
        service_queue_range(&waiter->prefix, &end, ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND);
    request.max_create_revision = waiter->revision;
    request.limit = 2;
    request.keys_only = 1;
    api_subrequest_send(subrequest, RANGE, &request.base, found_another);
    sr_buf_close(&end);
}

/* ---- Entering ---- */

static void entered(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = waiter_of(subrequest);
    Etcdserverpb__TxnResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__txn_response__descriptor);
    if (response == NULL) {
        return;
    }
    waiter->is_new = response->succeeded;
    waiter->claim = response->header->revision;
    waiter->revision = response->succeeded
                          ? waiter->claim
                          : response->responses[0]->response_range->kvs[0]->create_revision;
    free_message(response);
    subrequest->run_to_completion = false;
    if (subrequest->has_client) {
        find_predecessor(subrequest);
    } else {
        leave(subrequest);
    }
}

static void enter(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = waiter_of(subrequest);
    struct service_guarded guarded;
    Etcdserverpb__RequestOp put_op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RequestOp get_op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest get = ETCDSERVERPB__RANGE_REQUEST__INIT;
    char lease[24]; /* as Go writes it: a number below 0 with a minus */
    uint64_t number = waiter->lease < 0 ? -(uint64_t)waiter->lease : (uint64_t)waiter->lease;
    int size = snprintf(lease, sizeof(lease), "%s%" PRIx64, waiter->lease < 0 ? "-" : "", number);
    sr_buf_append(&waiter->key, waiter->prefix.data, waiter->prefix.size);
    sr_buf_append(&waiter->key, lease, (size_t)size);
    put.key = get.key = service_data(&waiter->key);
    put.value = service_data(&waiter->value);
    put.lease = waiter->lease;
    put_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    put_op.request_put = &put;
    get_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    get_op.request_range = &get;
    service_guard(&guarded, put.key, 0, &put_op);
    Etcdserverpb__RequestOp claim_op = put_op;
    Etcdserverpb__PutRequest claim = put;
    claim.ignore_value = waiter->keeps_value;
    claim_op.request_put = &claim;
    guarded.otherwise[0] = &get_op;
    guarded.otherwise[1] = &claim_op;
    guarded.txn.failure = guarded.otherwise;
    guarded.txn.n_failure = 2;
    subrequest->run_to_completion = true; /* whoever gets a place has to give it up */
    api_subrequest_send(subrequest, TXN, &guarded.txn.base, entered);
}

static void granted(struct api_subrequest *subrequest)
{
    Etcdserverpb__LeaseGrantResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__lease_grant_response__descriptor);
    if (response == NULL) {
        return;
    }
    waiter_of(subrequest)->lease = response->id;
    free_message(response);
    enter(subrequest);
}

static void begin(struct api_subrequest *subrequest)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    if (waiter_of(subrequest)->lease != 0) {
        enter(subrequest);
        return;
    }
    request.ttl = LEASE_SECONDS;
    api_subrequest_send(subrequest, "/etcdserverpb.Lease/LeaseGrant", &request.base, granted);
}

void service_queue_close(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = waiter_of(subrequest);
    sr_buf_close(&waiter->prefix);
    sr_buf_close(&waiter->value);
    sr_buf_close(&waiter->key);
    sr_buf_close(&waiter->ahead);
}

void service_queue_enter(struct sr_service *service, struct api_waiter *waiter,
                         struct sr_call *call)
{
    waiter->subrequest.on_client_gone = leave;
    if (waiter->subrequest.close == NULL) {
        waiter->subrequest.close = service_queue_close;
    }
    api_subrequest_start(service, &waiter->subrequest, call, begin);
}
