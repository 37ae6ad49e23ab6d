/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Election/Leader, who leads now, and Observe, who leads from now on:
 *
 *   look for the oldest key ──► tell ──► watch it ──put──► tell
 *        ▲        └─none─► watch for the first one    └─deleted─► look again
 *        └────────────────────────┘
 */
#include "node/api/queue.h"
#include "proto/election.pb-c.h"
#include "proto/watch.pb-c.h"

struct observer {
    struct service_errand errand;
    struct sr_buf prefix;
    struct sr_buf unsent; /* an answer that the client does not take yet */
    bool goes_on;         /* Observe */
    bool has_leader;      /* it watches his key, or else for any key */
};

static struct observer *observer_of(struct service_errand *errand)
{
    return sr_container(errand, struct observer, errand);
}

static void free_message(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

static void find_leader(struct service_errand *errand);

/* Send what waits, if the client takes it. */
static bool send_unsent(struct service_errand *errand)
{
    struct observer *observer = observer_of(errand);
    errand->wants_tick =
        observer->unsent.size > 0 && !sr_call_send(errand->stream.call, &observer->unsent);
    return !errand->wants_tick;
}

/* A client that is slow hears only the newest. */
static void send_leader(struct observer *observer, int64_t revision, Mvccpb__KeyValue *leader)
{
    V3electionpb__LeaderResponse response = V3ELECTIONPB__LEADER_RESPONSE__INIT;
    response.kv = leader;
    sr_buf_clear(&observer->unsent);
    sr_buf_trim(&observer->unsent);
    service_pack(observer->errand.service, &observer->unsent, revision, &response.base);
    (void)send_unsent(&observer->errand);
}

/* Take the events of @message. True: somebody else leads now. */
static bool take_events(struct service_errand *errand, const Etcdserverpb__WatchResponse *message)
{
    struct observer *observer = observer_of(errand);
    for (size_t i = 0; i < message->n_events; i++) {
        if (!observer->has_leader ||
            message->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE) {
            return true;
        }
        send_leader(observer, message->header->revision, message->events[i]->kv);
    }
    return false;
}

static void watched(struct service_errand *errand)
{
    static const struct service_watch_reader reader = {
        .is_ready = send_unsent, .take = take_events, .then = find_leader};
    service_queue_read_watch(errand, &reader);
}

/* ---- Who leads ---- */

static void take_leader(struct service_errand *errand)
{
    struct observer *observer = observer_of(errand);
    Etcdserverpb__RangeResponse *found =
        service_errand_answer(errand, &etcdserverpb__range_response__descriptor);
    if (found == NULL) {
        return;
    }
    V3electionpb__LeaderResponse response = V3ELECTIONPB__LEADER_RESPONSE__INIT;
    int64_t revision = found->header->revision;
    observer->has_leader = found->n_kvs == 1;
    if (observer->goes_on) {
        struct sr_buf end = {0};
        Etcdserverpb__RangeRequest all = service_queue_range(
            &observer->prefix, &end, ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND);
        if (observer->has_leader) {
            send_leader(observer, revision, found->kvs[0]);
            all.key = found->kvs[0]->key;
            all.range_end = (ProtobufCBinaryData){0};
        }
        service_queue_watch(errand, all.key, all.range_end, revision + 1, watched);
        sr_buf_close(&end);
    } else if (observer->has_leader) {
        response.kv = found->kvs[0];
        service_errand_reply(errand, revision, &response.base);
    } else {
        service_errand_fail(errand, "election: no leader");
    }
    free_message(found);
}

static void find_leader(struct service_errand *errand)
{
    struct sr_buf end = {0};
    Etcdserverpb__RangeRequest request = service_queue_range(
        &observer_of(errand)->prefix, &end, ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND);
    service_errand_ask(errand, "/etcdserverpb.KV/Range", &request.base, take_leader);
    sr_buf_close(&end);
}

static void close_observer(struct service_errand *errand)
{
    sr_buf_close(&observer_of(errand)->prefix);
    sr_buf_close(&observer_of(errand)->unsent);
}

static void begin(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message,
                  bool goes_on)
{
    struct observer *observer = sr_zalloc(sizeof(*observer));
    service_queue_prefix(&observer->prefix, ((V3electionpb__LeaderRequest *)message)->name);
    observer->goes_on = goes_on;
    observer->errand.close = close_observer;
    observer->errand.is_brief = !goes_on;
    service_errand_begin(service, &observer->errand, call, find_leader);
}

void service_leader(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    begin(service, call, message, false);
}

void service_observe(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    begin(service, call, message, true);
}
