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
#include "node/api/lock/queue.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/api/auth/auth.h"
#include "proto/lease.pb-c.h"
#include "proto/watch.pb-c.h"

#define LEASE_SECONDS 60

#define CREATED       ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE
#define MODIFIED      ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD

/* ---- Requests ---- */

void api_queue_prefix(struct sr_buf *prefix, ProtobufCBinaryData name)
{
    sr_buf_append(prefix, name.data, name.len);
    sr_buf_append_u8(prefix, '/');
}

Etcdserverpb__RangeRequest api_queue_range(const struct sr_buf *prefix, struct sr_buf *end,
                                           Etcdserverpb__RangeRequest__SortOrder order)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    sr_buf_clear(end);
    sr_buf_append(end, prefix->data, prefix->size - 1);
    sr_buf_append_u8(end, '/' + 1);
    request.key = api_binary_data(prefix);
    request.range_end = api_binary_data(end);
    request.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    request.sort_order = order;
    request.limit = 1;
    return request;
}

/* Adds the condition that the create or mod revision of @key is @revision. */
static void require(struct api_conditional_txn *conditional, ProtobufCBinaryData key,
                    Etcdserverpb__Compare__CompareTarget target, int64_t revision)
{
    Etcdserverpb__Compare *compare = &conditional->conditions[conditional->txn.n_compare];
    conditional->compares[conditional->txn.n_compare++] = compare;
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

void api_conditional_txn_init(struct api_conditional_txn *conditional, ProtobufCBinaryData key,
                              int64_t revision, Etcdserverpb__RequestOp *then)
{
    etcdserverpb__txn_request__init(&conditional->txn);
    require(conditional, key, CREATED, revision);
    conditional->then[0] = then;
    conditional->txn.compare = conditional->compares;
    conditional->txn.success = conditional->then;
    conditional->txn.n_success = 1;
}

void api_queue_watch(struct api_subrequest *subrequest, ProtobufCBinaryData key,
                     ProtobufCBinaryData range_end, int64_t revision, api_subrequest_step *step)
{
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    create.key = key;
    create.range_end = range_end;
    create.start_revision = revision;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    api_subrequest_send(subrequest, SR_METHOD_WATCH, &request.base, step);
}

/* Returns the response of a transaction whose failure branch first reads at least @keys_min keys.
 * NULL: the call has failed. The shape is checked, because another member can forge the result. */
static Etcdserverpb__TxnResponse *txn_response(struct api_subrequest *subrequest, size_t keys_min)
{
    Etcdserverpb__TxnResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__txn_response__descriptor);
    if (response == NULL || response->succeeded) {
        return response;
    }
    const Etcdserverpb__ResponseOp *first =
        response->n_responses > 0 ? response->responses[0] : NULL;
    if (first != NULL &&
        first->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE &&
        first->response_range->n_kvs >= keys_min) {
        return response;
    }
    protobuf_c_message_free_unpacked(&response->base, NULL);
    api_subrequest_fail_api(subrequest, SR_API_OUTCOME_UNKNOWN);
    return NULL;
}

/* ---- Leaving ---- */

static void on_removed(struct api_subrequest *subrequest)
{
    api_subrequest_free(subrequest); /* if the delete failed, the lease's expiry removes the key */
}

/* Deletes the key, unless a later call has written it. A call that found the key in the queue does
 * not know whether the lock was granted with it, so it also requires that the key still waits. */
static void remove_key(struct api_waiter *waiter, api_subrequest_step *step)
{
    struct api_conditional_txn conditional;
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = api_binary_data(&waiter->key);
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op.request_delete_range = &request;
    api_conditional_txn_init(&conditional, request.key, waiter->revision, &op);
    require(&conditional, request.key, MODIFIED, waiter->mod_revision);
    if (!waiter->is_new && waiter->predecessor.size > 0) {
        require(&conditional, api_binary_data(&waiter->predecessor), CREATED,
                waiter->predecessor_revision);
    }
    Etcdserverpb__RequestOp get_op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RangeRequest get = ETCDSERVERPB__RANGE_REQUEST__INIT;
    get.key = request.key;
    get.keys_only = 1;
    get_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    get_op.request_range = &get;
    conditional.otherwise[0] = &get_op;
    conditional.txn.failure = conditional.otherwise;
    conditional.txn.n_failure = 1;
    api_subrequest_send(&waiter->subrequest, SR_METHOD_KV_TXN, &conditional.txn.base, step);
}

/* Removes the key of a disconnected client from the queue. */
static void on_client_gone(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = api_waiter_of(subrequest);
    if (!waiter->is_new && waiter->predecessor.size == 0) {
        api_subrequest_free(subrequest);
        return;
    }
    api_subrequest_cancel(subrequest);
    subrequest->run_to_completion = true;
    remove_key(waiter, on_removed);
}

/* ---- Releasing ---- */

static void on_released(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = api_waiter_of(subrequest);
    Etcdserverpb__TxnResponse *response = txn_response(subrequest, 0);
    if (response == NULL) {
        return;
    }
    const Etcdserverpb__RangeResponse *current =
        response->succeeded ? NULL : response->responses[0]->response_range;
    if (current != NULL && current->n_kvs == 1 &&
        current->kvs[0]->create_revision == waiter->revision) {
        /* Only the client knows whether it still wants the release. */
        api_subrequest_fail_api(subrequest, SR_API_LOCK_KEY_CHANGED);
    } else {
        waiter->on_done(waiter, response->header->revision);
    }
    protobuf_c_message_free_unpacked(&response->base, NULL);
}

static void on_key_read(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = api_waiter_of(subrequest);
    Etcdserverpb__RangeResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__range_response__descriptor);
    if (response == NULL) {
        return;
    }
    if (waiter->revision == API_ANY_REVISION) {
        waiter->revision = response->n_kvs == 1 ? response->kvs[0]->create_revision : 0;
    }
    waiter->mod_revision = response->n_kvs == 1 ? response->kvs[0]->mod_revision : 0;
    protobuf_c_message_free_unpacked(&response->base, NULL);
    remove_key(waiter, on_released);
}

void api_queue_release(struct api_subrequest *subrequest)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = api_binary_data(&api_waiter_of(subrequest)->key);
    request.keys_only = 1;
    api_subrequest_send(subrequest, SR_METHOD_KV_RANGE, &request.base, on_key_read);
}

/* ---- Waiting ---- */

static void find_predecessor(struct api_subrequest *subrequest);

void api_queue_read_watch(struct api_subrequest *subrequest, const struct api_watch_reader *reader)
{
    bool is_done = false;
    while (!is_done && (reader->is_ready == NULL || reader->is_ready(subrequest))) {
        Etcdserverpb__WatchResponse *message =
            api_subrequest_next_message(subrequest, &etcdserverpb__watch_response__descriptor);
        if (message == NULL) {
            break;
        }
        if (message->created && message->canceled) { /* rejected: a retry would not help */
            api_subrequest_fail(subrequest, SR_API_WAIT_REJECTED, message->cancel_reason);
            protobuf_c_message_free_unpacked(&message->base, NULL);
            return;
        }
        is_done = reader->on_events(subrequest, message) || message->canceled;
        protobuf_c_message_free_unpacked(&message->base, NULL);
    }
    if (is_done) {
        api_subrequest_cancel(subrequest);
        reader->then(subrequest);
    } else if (!subrequest->in_flight) {
        api_subrequest_propagate_error(subrequest);
    }
}

static bool has_delete(struct api_subrequest *subrequest,
                       const Etcdserverpb__WatchResponse *message)
{
    (void)subrequest;
    for (size_t i = 0; i < message->n_events; i++) {
        if (message->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE) {
            return true;
        }
    }
    return false;
}

static void on_watch_response(struct api_subrequest *subrequest)
{
    static const struct api_watch_reader reader = {.on_events = has_delete,
                                                   .then = find_predecessor};
    api_queue_read_watch(subrequest, &reader);
}

/* Waiting takes only reads, so the permission that wrote the key is checked again. */
static void grant_if_permitted(struct api_waiter *waiter, int64_t revision)
{
    struct api_subrequest *subrequest = &waiter->subrequest;
    enum sr_api_error error = api_permits(subrequest->api, &subrequest->call, SR_RIGHT_WRITE,
                                          sr_buf_bytes(&waiter->key), (struct sr_bytes){0});
    if (error == SR_API_NONE) {
        waiter->on_done(waiter, revision);
    } else {
        api_subrequest_fail_api(subrequest, error);
    }
}

static void on_predecessor_read(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = api_waiter_of(subrequest);
    Etcdserverpb__RangeResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__range_response__descriptor);
    if (response == NULL) {
        return;
    }
    sr_buf_clear(&waiter->predecessor);
    if (response->n_kvs == 0 || response->kvs[0]->create_revision != waiter->revision) {
        waiter->is_new = false;
        api_subrequest_fail_api(subrequest, waiter->expired_error);
    } else if (response->n_kvs == 1) {
        grant_if_permitted(waiter, response->header->revision);
    } else {
        const Mvccpb__KeyValue *predecessor = response->kvs[1];
        sr_buf_append(&waiter->predecessor, predecessor->key.data, predecessor->key.len);
        waiter->predecessor_revision = predecessor->create_revision;
        api_queue_watch(subrequest, predecessor->key, (ProtobufCBinaryData){0},
                        response->header->revision + 1, on_watch_response);
    }
    protobuf_c_message_free_unpacked(&response->base, NULL);
}

/* Reads this call's key and its predecessor, both at one revision. */
static void find_predecessor(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = api_waiter_of(subrequest);
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    Etcdserverpb__RangeRequest request =
        api_queue_range(&waiter->prefix, &end, ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND);
    request.max_create_revision = waiter->revision;
    request.limit = 2;
    request.keys_only = 1;
    api_subrequest_send(subrequest, SR_METHOD_KV_RANGE, &request.base, on_predecessor_read);
}

/* ---- Entering ---- */

static void on_enqueued(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = api_waiter_of(subrequest);
    Etcdserverpb__TxnResponse *response = txn_response(subrequest, 1);
    if (response == NULL) {
        return;
    }
    waiter->is_new = response->succeeded;
    waiter->mod_revision = response->header->revision;
    waiter->revision = response->succeeded
                           ? waiter->mod_revision
                           : response->responses[0]->response_range->kvs[0]->create_revision;
    protobuf_c_message_free_unpacked(&response->base, NULL);
    subrequest->run_to_completion = false;
    if (subrequest->has_client) {
        find_predecessor(subrequest);
    } else {
        on_client_gone(subrequest);
    }
}

static void enqueue(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = api_waiter_of(subrequest);
    struct api_conditional_txn conditional;
    Etcdserverpb__RequestOp put_op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RequestOp get_op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest get = ETCDSERVERPB__RANGE_REQUEST__INIT;
    char lease[24]; /* formatted as in Go: negative numbers have a minus sign */
    uint64_t number = waiter->lease < 0 ? -(uint64_t)waiter->lease : (uint64_t)waiter->lease;
    int size = snprintf(lease, sizeof(lease), "%s%" PRIx64, waiter->lease < 0 ? "-" : "", number);
    sr_buf_append(&waiter->key, waiter->prefix.data, waiter->prefix.size);
    sr_buf_append(&waiter->key, lease, (size_t)size);
    put.key = get.key = api_binary_data(&waiter->key);
    put.value = api_binary_data(&waiter->value);
    put.lease = waiter->lease;
    put_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    put_op.request_put = &put;
    get_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    get_op.request_range = &get;
    api_conditional_txn_init(&conditional, put.key, 0, &put_op);
    Etcdserverpb__RequestOp claim_op = put_op;
    Etcdserverpb__PutRequest claim = put;
    claim.ignore_value = waiter->keeps_value;
    claim_op.request_put = &claim;
    conditional.otherwise[0] = &get_op;
    conditional.otherwise[1] = &claim_op;
    conditional.txn.failure = conditional.otherwise;
    conditional.txn.n_failure = 2;
    subrequest->run_to_completion =
        true; /* a key that is created must be removed if the client disconnects */
    api_subrequest_send(subrequest, SR_METHOD_KV_TXN, &conditional.txn.base, on_enqueued);
}

static void on_lease_granted(struct api_subrequest *subrequest)
{
    Etcdserverpb__LeaseGrantResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__lease_grant_response__descriptor);
    if (response == NULL) {
        return;
    }
    api_waiter_of(subrequest)->lease = response->id;
    protobuf_c_message_free_unpacked(&response->base, NULL);
    enqueue(subrequest);
}

static void start(struct api_subrequest *subrequest)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    if (api_waiter_of(subrequest)->lease != 0) {
        enqueue(subrequest);
        return;
    }
    request.ttl = LEASE_SECONDS;
    api_subrequest_send(subrequest, SR_METHOD_LEASE_GRANT, &request.base, on_lease_granted);
}

void api_queue_close(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = api_waiter_of(subrequest);
    sr_buf_close(&waiter->prefix);
    sr_buf_close(&waiter->value);
    sr_buf_close(&waiter->key);
    sr_buf_close(&waiter->predecessor);
}

void api_queue_enter(struct sr_api *api, struct api_waiter *waiter, struct sr_call *call)
{
    waiter->subrequest.on_client_gone = on_client_gone;
    waiter->subrequest.close = api_queue_close;
    api_subrequest_start(api, &waiter->subrequest, call, start);
}
