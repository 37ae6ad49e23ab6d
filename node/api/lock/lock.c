/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Lock and Election services, both built on queue.h. In an election, the oldest key belongs
 * to the leader, and its value is the proclaimed value.
 */
#include "node/api/lock/lock.h"

#include <string.h>

#include "node/api/lock/queue.h"
#include "proto/election.pb-c.h"
#include "proto/lock.pb-c.h"
#include "proto/watch.pb-c.h"

static void on_locked(struct api_waiter *waiter, int64_t revision)
{
    V3lockpb__LockResponse response = V3LOCKPB__LOCK_RESPONSE__INIT;
    response.key = api_binary_data(&waiter->key);
    api_subrequest_reply(&waiter->subrequest, revision, &response.base);
}

static void handle_lock(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const V3lockpb__LockRequest *request = (V3lockpb__LockRequest *)message;
    struct api_waiter *waiter = sr_zalloc(sizeof(*waiter));
    api_queue_prefix(&waiter->prefix, request->name);
    waiter->lease = request->lease;
    waiter->keeps_value = true;
    waiter->expired_error = SR_API_LOCK_EXPIRED;
    waiter->on_done = on_locked;
    api_queue_enter(api, waiter, call);
}

/* ---- Unlock ---- */

static void on_unlocked(struct api_waiter *waiter, int64_t revision)
{
    V3lockpb__UnlockResponse response = V3LOCKPB__UNLOCK_RESPONSE__INIT;
    api_subrequest_reply(&waiter->subrequest, revision, &response.base);
}

static void handle_unlock(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const V3lockpb__UnlockRequest *request = (V3lockpb__UnlockRequest *)message;
    struct api_waiter *waiter = sr_zalloc(sizeof(*waiter));
    sr_buf_append(&waiter->key, request->key.data, request->key.len);
    waiter->revision = API_ANY_REVISION;
    waiter->on_done = on_unlocked;
    waiter->subrequest.close = api_queue_close;
    waiter->subrequest.is_short_lived = true;
    api_subrequest_start(api, &waiter->subrequest, call, api_queue_release);
}

/* ---- Campaign ---- */

static void on_elected(struct api_waiter *waiter, int64_t revision)
{
    V3electionpb__CampaignResponse response = V3ELECTIONPB__CAMPAIGN_RESPONSE__INIT;
    V3electionpb__LeaderKey leader = V3ELECTIONPB__LEADER_KEY__INIT;
    leader.name =
        (ProtobufCBinaryData){waiter->prefix.size - 1, waiter->prefix.data}; /* no slash */
    leader.key = api_binary_data(&waiter->key);
    leader.rev = waiter->revision;
    leader.lease = waiter->lease;
    response.leader = &leader;
    api_subrequest_reply(&waiter->subrequest, revision, &response.base);
}

/* Builds a transaction that puts the value if the leader's key is unchanged. */
static void build_put(struct api_conditional_txn *conditional, Etcdserverpb__RequestOp *op,
                      Etcdserverpb__PutRequest *put, const struct api_waiter *waiter)
{
    etcdserverpb__request_op__init(op);
    etcdserverpb__put_request__init(put);
    put->key = api_binary_data(&waiter->key);
    put->value = api_binary_data(&waiter->value);
    put->lease = waiter->lease;
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = put;
    api_conditional_txn_init(conditional, put->key, waiter->revision, op);
}

/* Returns the revision of a conditional write. 0: it has failed, and so has the call. */
static int64_t txn_revision(struct api_subrequest *subrequest, bool *ret_succeeded)
{
    Etcdserverpb__TxnResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__txn_response__descriptor);
    if (response == NULL) {
        return 0;
    }
    int64_t revision = response->header->revision;
    *ret_succeeded = response->succeeded;
    protobuf_c_message_free_unpacked(&response->base, NULL);
    return revision;
}

static void handle_campaign(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const V3electionpb__CampaignRequest *request = (V3electionpb__CampaignRequest *)message;
    struct api_waiter *waiter = sr_zalloc(sizeof(*waiter));
    api_queue_prefix(&waiter->prefix, request->name);
    sr_buf_append(&waiter->value, request->value.data, request->value.len);
    waiter->lease = request->lease;
    waiter->expired_error = SR_API_ELECTION_NOT_LEADER;
    waiter->on_done = on_elected;

    api_queue_enter(api, waiter, call);
}

/* ---- Proclaim and Resign ---- */

static void start_as_leader(struct sr_api *api, struct sr_call *call,
                            const V3electionpb__LeaderKey *leader, ProtobufCBinaryData value,
                            api_subrequest_step *step)
{
    if (leader == NULL) {
        sr_call_fail_api(call, SR_API_LEADER_NOT_PROVIDED);
        return;
    }
    struct api_waiter *waiter = sr_zalloc(sizeof(*waiter));
    sr_buf_append(&waiter->key, leader->key.data, leader->key.len);
    sr_buf_append(&waiter->value, value.data, value.len);
    waiter->revision = leader->rev;
    waiter->lease = leader->lease;
    waiter->subrequest.close = api_queue_close;
    waiter->subrequest.is_short_lived = true;
    api_subrequest_start(api, &waiter->subrequest, call, step);
}

static void on_proclaimed(struct api_subrequest *subrequest)
{
    V3electionpb__ProclaimResponse response = V3ELECTIONPB__PROCLAIM_RESPONSE__INIT;
    bool succeeded = false;
    int64_t revision = txn_revision(subrequest, &succeeded);
    if (revision != 0 && succeeded) {
        api_subrequest_reply(subrequest, revision, &response.base);
    } else if (revision != 0) {
        api_subrequest_fail_api(subrequest, SR_API_ELECTION_NOT_LEADER);
    }
}

static void proclaim(struct api_subrequest *subrequest)
{
    struct api_conditional_txn conditional;
    Etcdserverpb__RequestOp op;
    Etcdserverpb__PutRequest put;
    build_put(&conditional, &op, &put, api_waiter_of(subrequest));
    api_subrequest_send(subrequest, SR_METHOD_KV_TXN, &conditional.txn.base, on_proclaimed);
}

static void handle_proclaim(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const V3electionpb__ProclaimRequest *request = (V3electionpb__ProclaimRequest *)message;
    start_as_leader(api, call, request->leader, request->value, proclaim);
}

static void on_resigned(struct api_waiter *waiter, int64_t revision)
{
    V3electionpb__ResignResponse response = V3ELECTIONPB__RESIGN_RESPONSE__INIT;
    api_subrequest_reply(&waiter->subrequest, revision, &response.base);
}

static void resign(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = api_waiter_of(subrequest);
    waiter->revision = waiter->revision > 0 ? waiter->revision : 0; /* never API_ANY_REVISION */
    waiter->on_done = on_resigned;
    api_queue_release(subrequest);
}

static void handle_resign(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const V3electionpb__ResignRequest *request = (V3electionpb__ResignRequest *)message;
    start_as_leader(api, call, request->leader, (ProtobufCBinaryData){0}, resign);
}

/* Leader returns the oldest key. Observe sends it and watches it: a put is sent, and a delete
 * starts the search again. If there is no key, Observe watches for the first one. */

struct observer {
    struct api_subrequest subrequest;
    struct sr_buf prefix;
    struct sr_buf unsent; /* a response that the client cannot receive yet */
    bool is_stream;       /* Observe */
    bool has_leader;      /* it watches the leader's key rather than the entire prefix */
};

static struct observer *observer_of(struct api_subrequest *subrequest)
{
    return sr_container(subrequest, struct observer, subrequest);
}

static void find_leader(struct api_subrequest *subrequest);

static bool flush_unsent(struct api_subrequest *subrequest)
{
    struct observer *observer = observer_of(subrequest);
    subrequest->wants_tick =
        observer->unsent.size > 0 && !sr_call_send(subrequest->stream.call, &observer->unsent);
    return !subrequest->wants_tick;
}

/* A slow client receives only the newest value. */
static void send_leader(struct observer *observer, int64_t revision, Mvccpb__KeyValue *leader)
{
    V3electionpb__LeaderResponse response = V3ELECTIONPB__LEADER_RESPONSE__INIT;
    response.kv = leader;
    sr_buf_clear(&observer->unsent);
    sr_buf_trim(&observer->unsent);
    api_pack(observer->subrequest.api, &observer->unsent, revision, &response.base);
    (void)flush_unsent(&observer->subrequest);
}

/* Handles the events of @message. True: the leader has changed. */
static bool on_events(struct api_subrequest *subrequest, const Etcdserverpb__WatchResponse *message)
{
    struct observer *observer = observer_of(subrequest);
    for (size_t i = 0; i < message->n_events; i++) {
        if (!observer->has_leader ||
            message->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE) {
            return true;
        }
        send_leader(observer, message->header->revision, message->events[i]->kv);
    }
    return false;
}

static void on_watch_response(struct api_subrequest *subrequest)
{
    static const struct api_watch_reader reader = {
        .is_ready = flush_unsent, .on_events = on_events, .then = find_leader};
    api_queue_read_watch(subrequest, &reader);
}

static void on_leader_read(struct api_subrequest *subrequest)
{
    struct observer *observer = observer_of(subrequest);
    Etcdserverpb__RangeResponse *found =
        api_subrequest_response(subrequest, &etcdserverpb__range_response__descriptor);
    if (found == NULL) {
        return;
    }
    V3electionpb__LeaderResponse response = V3ELECTIONPB__LEADER_RESPONSE__INIT;
    int64_t revision = found->header->revision;
    observer->has_leader = found->n_kvs == 1;
    if (observer->is_stream) {
        SR_AUTO(sr_buf_close) struct sr_buf end = {0};
        Etcdserverpb__RangeRequest all = api_queue_range(
            &observer->prefix, &end, ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND);
        if (observer->has_leader) {
            send_leader(observer, revision, found->kvs[0]);
            all.key = found->kvs[0]->key;
            all.range_end = (ProtobufCBinaryData){0};
        }
        api_queue_watch(subrequest, all.key, all.range_end, revision + 1, on_watch_response);
    } else if (observer->has_leader) {
        response.kv = found->kvs[0];
        api_subrequest_reply(subrequest, revision, &response.base);
    } else {
        api_subrequest_fail_api(subrequest, SR_API_ELECTION_NO_LEADER);
    }
    protobuf_c_message_free_unpacked(&found->base, NULL);
}

static void find_leader(struct api_subrequest *subrequest)
{
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    Etcdserverpb__RangeRequest request = api_queue_range(
        &observer_of(subrequest)->prefix, &end, ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND);
    api_subrequest_send(subrequest, SR_METHOD_KV_RANGE, &request.base, on_leader_read);
}

static void close_observer(struct api_subrequest *subrequest)
{
    sr_buf_close(&observer_of(subrequest)->prefix);
    sr_buf_close(&observer_of(subrequest)->unsent);
}

static void start_observer(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message,
                           bool is_stream)
{
    struct observer *observer = sr_zalloc(sizeof(*observer));
    api_queue_prefix(&observer->prefix, ((V3electionpb__LeaderRequest *)message)->name);
    observer->is_stream = is_stream;
    observer->subrequest.close = close_observer;
    observer->subrequest.is_short_lived = !is_stream;
    api_subrequest_start(api, &observer->subrequest, call, find_leader);
}

static void handle_leader(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    start_observer(api, call, message, false);
}

static void handle_observe(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    start_observer(api, call, message, true);
}

static const struct api_method methods[] = {
    {SR_METHOD_LOCK, handle_lock, .flags = 0},
    {SR_METHOD_LOCK_UNLOCK, handle_unlock, .flags = 0},
    {SR_METHOD_ELECTION_CAMPAIGN, handle_campaign, .flags = 0},
    {SR_METHOD_ELECTION_PROCLAIM, handle_proclaim, .flags = 0},
    {SR_METHOD_ELECTION_LEADER, handle_leader, .flags = 0},
    {SR_METHOD_ELECTION_OBSERVE, handle_observe, .flags = 0},
    {SR_METHOD_ELECTION_RESIGN, handle_resign, .flags = 0},
    {0},
};

const struct api_service api_lock_service = {.methods = methods};
