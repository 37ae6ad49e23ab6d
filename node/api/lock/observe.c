/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Election/Leader, who leads now, and Observe, who leads from now on:
 *
 *   look for the oldest key ──► tell ──► watch it ──put──► tell
 *        ▲        └─none─► watch for the first one    └─deleted─► look again
 *        └────────────────────────┘
 */
#include "node/api/lock/queue.h"
#include "proto/election.pb-c.h"
#include "proto/watch.pb-c.h"

struct observer {
    struct api_subrequest subrequest;
    struct sr_buf prefix;
    struct sr_buf unsent; /* an answer that the client does not take yet */
    bool is_stream;       /* Observe */
    bool has_leader;      /* it watches his key, or else for any key */
};

static struct observer *observer_of(struct api_subrequest *subrequest)
{
    return sr_container(subrequest, struct observer, subrequest);
}

static void free_message(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

static void find_leader(struct api_subrequest *subrequest);

/* Send what waits, if the client takes it. */
static bool flush_unsent(struct api_subrequest *subrequest)
{
    struct observer *observer = observer_of(subrequest);
    subrequest->wants_tick =
        observer->unsent.size > 0 && !sr_call_send(subrequest->stream.call, &observer->unsent);
    return !subrequest->wants_tick;
}

/* A client that is slow hears only the newest. */
static void send_leader(struct observer *observer, int64_t revision, Mvccpb__KeyValue *leader)
{
    V3electionpb__LeaderResponse response = V3ELECTIONPB__LEADER_RESPONSE__INIT;
    response.kv = leader;
    sr_buf_clear(&observer->unsent);
    sr_buf_trim(&observer->unsent);
    api_pack(observer->subrequest.api, &observer->unsent, revision, &response.base);
    (void)flush_unsent(&observer->subrequest);
}

/* Take the events of @message. True: somebody else leads now. */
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

/* ---- Who leads ---- */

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
        struct sr_buf end = {0};
        Etcdserverpb__RangeRequest all = api_queue_range(
            &observer->prefix, &end, ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND);
        if (observer->has_leader) {
            send_leader(observer, revision, found->kvs[0]);
            all.key = found->kvs[0]->key;
            all.range_end = (ProtobufCBinaryData){0};
        }
        api_queue_watch(subrequest, all.key, all.range_end, revision + 1, on_watch_response);
        sr_buf_close(&end);
    } else if (observer->has_leader) {
        response.kv = found->kvs[0];
        api_subrequest_reply(subrequest, revision, &response.base);
    } else {
        api_subrequest_fail(subrequest, "election: no leader");
    }
    free_message(found);
}

static void find_leader(struct api_subrequest *subrequest)
{
    struct sr_buf end = {0};
    Etcdserverpb__RangeRequest request = api_queue_range(
        &observer_of(subrequest)->prefix, &end, ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND);
    api_subrequest_send(subrequest, "/etcdserverpb.KV/Range", &request.base, on_leader_read);
    sr_buf_close(&end);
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

void api_leader(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    start_observer(api, call, message, false);
}

void api_observe(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    start_observer(api, call, message, true);
}
