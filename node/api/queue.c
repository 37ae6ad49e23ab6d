/* SPDX-License-Identifier: Apache-2.0
 *
 * How somebody gets to be served:
 *
 *   (lease ──►) enter ──► look who is before ──nobody──► still there? ──► served
 *                              ▲        │
 *                              └─gone── watch that key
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

static struct service_place *place_of(struct service_errand *errand)
{
    return sr_container(errand, struct service_place, errand);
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
    sr_buf_append(end, prefix->data, prefix->size);
    end->data[end->size - 1] = '/' + 1;
    request.key = service_data(prefix);
    request.range_end = service_data(end);
    request.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    request.sort_order = order;
    request.limit = 1;
    return request;
}

void service_guard(struct service_guarded *guarded, ProtobufCBinaryData key, int64_t revision,
                   Etcdserverpb__RequestOp *then)
{
    etcdserverpb__txn_request__init(&guarded->txn);
    etcdserverpb__compare__init(&guarded->compare);
    guarded->compare.key = key;
    guarded->compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    guarded->compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    guarded->compare.create_revision = revision;
    guarded->compares[0] = &guarded->compare;
    guarded->then[0] = then;
    guarded->txn.compare = guarded->compares;
    guarded->txn.n_compare = 1;
    guarded->txn.success = guarded->then;
    guarded->txn.n_success = 1;
}

void service_queue_watch(struct service_errand *errand, ProtobufCBinaryData key,
                         ProtobufCBinaryData range_end, int64_t revision, service_errand_step *step)
{
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    create.key = key;
    create.range_end = range_end;
    create.start_revision = revision;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    service_errand_ask(errand, "/etcdserverpb.Watch/Watch", &request.base, step);
}

/* ---- Leaving ---- */

static void left(struct service_errand *errand)
{
    service_errand_end(errand); /* if it did not work, the lease will end it */
}

void service_queue_remove(struct service_place *place, service_errand_step *step)
{
    struct service_guarded guarded;
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = service_data(&place->key);
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op.request_delete_range = &request;
    service_guard(&guarded, request.key, place->revision, &op);
    service_errand_ask(&place->errand, TXN, &guarded.txn.base, step);
}

/* The client is gone: give up its place. */
static void leave(struct service_errand *errand)
{
    struct service_place *place = place_of(errand);
    if (!place->is_new) {
        service_errand_end(errand);
        return;
    }
    service_errand_stop_asking(errand);
    errand->finishes = true;
    service_queue_remove(place, left);
}

/* ---- Waiting ---- */

static void find_predecessor(struct service_errand *errand);

static void found_itself(struct service_errand *errand)
{
    struct service_place *place = place_of(errand);
    Etcdserverpb__RangeResponse *response =
        service_errand_answer(errand, &etcdserverpb__range_response__descriptor);
    if (response == NULL) {
        return;
    }
    int64_t revision = response->header->revision;
    bool is_there = response->n_kvs == 1 && response->kvs[0]->create_revision == place->revision;
    free_message(response);
    if (is_there) {
        place->served(place, revision);
    } else {
        place->is_new = false;
        service_errand_fail(errand, place->lost);
    }
}

void service_queue_read_watch(struct service_errand *errand,
                              const struct service_watch_reader *reader)
{
    bool is_over = false;
    while (!is_over && (reader->is_ready == NULL || reader->is_ready(errand))) {
        Etcdserverpb__WatchResponse *message =
            service_errand_message(errand, &etcdserverpb__watch_response__descriptor);
        if (message == NULL) {
            break;
        }
        if (message->created && message->canceled) { /* refused: another look would not help */
            service_errand_fail(errand, message->cancel_reason);
            free_message(message);
            return;
        }
        is_over = reader->take(errand, message) || message->canceled;
        free_message(message);
    }
    if (is_over) {
        service_errand_stop_asking(errand);
        reader->then(errand);
    } else if (!errand->is_asking) {
        service_errand_fail_as_asked(errand);
    }
}

static bool has_delete(struct service_errand *errand, const Etcdserverpb__WatchResponse *message)
{
    (void)errand;
    for (size_t i = 0; i < message->n_events; i++) {
        if (message->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE) {
            return true;
        }
    }
    return false;
}

static void watched(struct service_errand *errand)
{
    static const struct service_watch_reader reader = {.take = has_delete,
                                                       .then = find_predecessor};
    service_queue_read_watch(errand, &reader);
}

static void found_another(struct service_errand *errand)
{
    struct service_place *place = place_of(errand);
    Etcdserverpb__RangeResponse *response =
        service_errand_answer(errand, &etcdserverpb__range_response__descriptor);
    if (response == NULL) {
        return;
    }
    if (response->n_kvs == 0 && !place->has_waited) {
        int64_t revision = response->header->revision;
        free_message(response);
        place->served(place, revision);
        return;
    }
    if (response->n_kvs == 0) {
        Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
        request.key = service_data(&place->key);
        free_message(response);
        service_errand_ask(errand, RANGE, &request.base, found_itself);
        return;
    }
    place->has_waited = true;
    service_queue_watch(errand, response->kvs[0]->key, (ProtobufCBinaryData){0},
                        response->header->revision + 1, watched);
    free_message(response);
}

/* Who is before us? The newest of those that are older. */
static void find_predecessor(struct service_errand *errand)
{
    struct service_place *place = place_of(errand);
    struct sr_buf end = {0};
    Etcdserverpb__RangeRequest request =
        service_queue_range(&place->prefix, &end, ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND);
    request.max_create_revision = place->revision - 1;
    request.keys_only = 1;
    service_errand_ask(errand, RANGE, &request.base, found_another);
    sr_buf_close(&end);
}

/* ---- Entering ---- */

static void entered(struct service_errand *errand)
{
    struct service_place *place = place_of(errand);
    Etcdserverpb__TxnResponse *response =
        service_errand_answer(errand, &etcdserverpb__txn_response__descriptor);
    if (response == NULL) {
        return;
    }
    place->is_new = response->succeeded;
    place->revision = response->header->revision;
    if (!response->succeeded) { /* the same lease has a place already */
        const Etcdserverpb__RangeResponse *range = response->responses[0]->response_range;
        const Mvccpb__KeyValue *key = range->kvs[0];
        place->revision = key->create_revision;
        place->has_other_value =
            !sr_bytes_equal((struct sr_bytes){key->value.data, key->value.len},
                            (struct sr_bytes){place->value.data, place->value.size});
    }
    free_message(response);
    errand->finishes = false;
    if (errand->has_client) {
        find_predecessor(errand);
    } else {
        leave(errand);
    }
}

static void enter(struct service_errand *errand)
{
    struct service_place *place = place_of(errand);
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
    guarded.otherwise[0] = &get_op;
    guarded.txn.failure = guarded.otherwise;
    guarded.txn.n_failure = 1;
    errand->finishes = true; /* whoever gets a place has to give it up */
    service_errand_ask(errand, TXN, &guarded.txn.base, entered);
}

static void granted(struct service_errand *errand)
{
    Etcdserverpb__LeaseGrantResponse *response =
        service_errand_answer(errand, &etcdserverpb__lease_grant_response__descriptor);
    if (response == NULL) {
        return;
    }
    place_of(errand)->lease = response->id;
    free_message(response);
    enter(errand);
}

static void begin(struct service_errand *errand)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    if (place_of(errand)->lease != 0) {
        enter(errand);
        return;
    }
    request.ttl = LEASE_SECONDS;
    service_errand_ask(errand, "/etcdserverpb.Lease/LeaseGrant", &request.base, granted);
}

void service_queue_close(struct service_errand *errand)
{
    struct service_place *place = place_of(errand);
    sr_buf_close(&place->prefix);
    sr_buf_close(&place->value);
    sr_buf_close(&place->key);
}

void service_queue_enter(struct sr_service *service, struct service_place *place,
                         struct sr_call *call)
{
    place->errand.leave = leave;
    if (place->errand.close == NULL) {
        place->errand.close = service_queue_close;
    }
    service_errand_begin(service, &place->errand, call, begin);
}
