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

static struct service_place *place_of(struct api_subrequest *subrequest)
{
    return sr_container(subrequest, struct service_place, subrequest);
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
static void remove_key(struct service_place *place, api_subrequest_step *step)
{
    struct service_guarded guarded;
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = service_data(&place->key);
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op.request_delete_range = &request;
    service_guard(&guarded, request.key, place->revision, &op);
    require(&guarded, request.key, MODIFIED, place->claim);
    if (!place->is_new && place->ahead.size > 0) {
        require(&guarded, service_data(&place->ahead), CREATED, place->ahead_revision);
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
    api_subrequest_send(&place->subrequest, TXN, &guarded.txn.base, step);
}

/* The client is gone: remove its key from the queue. */
static void leave(struct api_subrequest *subrequest)
{
    struct service_place *place = place_of(subrequest);
    if (!place->is_new && place->ahead.size == 0) {
        api_subrequest_free(subrequest);
        return;
    }
    api_subrequest_cancel(subrequest);
    subrequest->run_to_completion = true;
    remove_key(place, left);
}

/* ---- Releasing ---- */

static void released(struct api_subrequest *subrequest)
{
    struct service_place *place = place_of(subrequest);
    Etcdserverpb__TxnResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__txn_response__descriptor);
    if (response == NULL) {
        return;
    }
    const Etcdserverpb__RangeResponse *kept =
        response->succeeded ? NULL : response->responses[0]->response_range;
    if (kept != NULL && kept->n_kvs == 1 && kept->kvs[0]->create_revision == place->revision) {
        /* Only the client knows whether it still wants the release. */
        api_subrequest_fail_api(subrequest, SR_API_LOCK_KEY_CHANGED);
    } else {
        place->served(place, response->header->revision);
    }
    free_message(response);
}

static void found_key(struct api_subrequest *subrequest)
{
    struct service_place *place = place_of(subrequest);
    Etcdserverpb__RangeResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__range_response__descriptor);
    if (response == NULL) {
        return;
    }
    if (place->revision == SERVICE_ANY_REVISION) {
        place->revision = response->n_kvs == 1 ? response->kvs[0]->create_revision : 0;
    }
    place->claim = response->n_kvs == 1 ? response->kvs[0]->mod_revision : 0;
    free_message(response);
    remove_key(place, released);
}

void service_queue_release(struct api_subrequest *subrequest)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = service_data(&place_of(subrequest)->key);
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
    struct service_place *place = place_of(subrequest);
    Etcdserverpb__RangeResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__range_response__descriptor);
    if (response == NULL) {
        return;
    }
    sr_buf_clear(&place->ahead);
    if (response->n_kvs == 0 || response->kvs[0]->create_revision != place->revision) {
        place->is_new = false;
        api_subrequest_fail(subrequest, place->expired_text);
    } else if (response->n_kvs == 1) {
        place->served(place, response->header->revision);
    } else {
        const Mvccpb__KeyValue *ahead = response->kvs[1];
        sr_buf_append(&place->ahead, ahead->key.data, ahead->key.len);
        place->ahead_revision = ahead->create_revision;
        service_queue_watch(subrequest, ahead->key, (ProtobufCBinaryData){0},
                            response->header->revision + 1, watched);
    }
    free_message(response);
}

/* Read this call's key and its predecessor, both at one revision. */
static void find_predecessor(struct api_subrequest *subrequest)
{
    struct service_place *place = place_of(subrequest);
    struct sr_buf end = {0};
    Etcdserverpb__RangeRequest request =
        service_queue_range(&place->prefix, &end, ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND);
    request.max_create_revision = place->revision;
    request.limit = 2;
    request.keys_only = 1;
    api_subrequest_send(subrequest, RANGE, &request.base, found_another);
    sr_buf_close(&end);
}

/* ---- Entering ---- */

static void entered(struct api_subrequest *subrequest)
{
    struct service_place *place = place_of(subrequest);
    Etcdserverpb__TxnResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__txn_response__descriptor);
    if (response == NULL) {
        return;
    }
    place->is_new = response->succeeded;
    place->claim = response->header->revision;
    place->revision = response->succeeded
                          ? place->claim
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
    struct service_place *place = place_of(subrequest);
    struct service_guarded guarded;
    Etcdserverpb__RequestOp put_op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RequestOp get_op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest get = ETCDSERVERPB__RANGE_REQUEST__INIT;
    char lease[24]; /* as Go writes it: a number below 0 with a minus */
    uint64_t number = place->lease < 0 ? -(uint64_t)place->lease : (uint64_t)place->lease;
    int size = snprintf(lease, sizeof(lease), "%s%" PRIx64, place->lease < 0 ? "-" : "", number);
    sr_buf_append(&place->key, place->prefix.data, place->prefix.size);
    sr_buf_append(&place->key, lease, (size_t)size);
    put.key = get.key = service_data(&place->key);
    put.value = service_data(&place->value);
    put.lease = place->lease;
    put_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    put_op.request_put = &put;
    get_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    get_op.request_range = &get;
    service_guard(&guarded, put.key, 0, &put_op);
    Etcdserverpb__RequestOp claim_op = put_op;
    Etcdserverpb__PutRequest claim = put;
    claim.ignore_value = place->keeps_value;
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
    place_of(subrequest)->lease = response->id;
    free_message(response);
    enter(subrequest);
}

static void begin(struct api_subrequest *subrequest)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    if (place_of(subrequest)->lease != 0) {
        enter(subrequest);
        return;
    }
    request.ttl = LEASE_SECONDS;
    api_subrequest_send(subrequest, "/etcdserverpb.Lease/LeaseGrant", &request.base, granted);
}

void service_queue_close(struct api_subrequest *subrequest)
{
    struct service_place *place = place_of(subrequest);
    sr_buf_close(&place->prefix);
    sr_buf_close(&place->value);
    sr_buf_close(&place->key);
    sr_buf_close(&place->ahead);
}

void service_queue_enter(struct sr_service *service, struct service_place *place,
                         struct sr_call *call)
{
    place->subrequest.on_client_gone = leave;
    if (place->subrequest.close == NULL) {
        place->subrequest.close = service_queue_close;
    }
    api_subrequest_start(service, &place->subrequest, call, begin);
}
