/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the etcd methods of the test server.
 */
#include "etcd.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/election.pb-c.h"
#include "proto/lease.pb-c.h"
#include "proto/rpc.pb-c.h"
#include "proto/watch.pb-c.h"

static ProtobufCMessage *unpack_request(const struct sr_call *call,
                                        const ProtobufCMessageDescriptor *type)
{
    ProtobufCMessage *message =
        protobuf_c_message_unpack(type, NULL, call->message.size, call->message.data);
    sr_check(message != NULL);
    return message;
}

static struct sr_buf pack_response(const ProtobufCMessage *message)
{
    struct sr_buf packed = {0};
    size_t size = protobuf_c_message_get_packed_size(message);
    protobuf_c_message_pack(message, sr_buf_extend(&packed, size));
    return packed;
}

static ProtobufCBinaryData make_value(size_t size)
{
    ProtobufCBinaryData value = {.len = size, .data = sr_alloc(size + 1)};
    memset(value.data, 'v', size);
    return value;
}

void test_range(struct sr_call *call)
{
    Etcdserverpb__RangeRequest *request =
        (void *)unpack_request(call, &etcdserverpb__range_request__descriptor);
    Etcdserverpb__RangeResponse response = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    Mvccpb__KeyValue pair = MVCCPB__KEY_VALUE__INIT;
    Mvccpb__KeyValue *pairs[] = {&pair};
    struct sr_bytes token = sr_bytes_of(call->token);
    struct sr_buf key = {0};
    sr_buf_append(&key, token.data, token.size);
    pair.key = request->key.len > 0 ? request->key
                                    : (ProtobufCBinaryData){.len = key.size, .data = key.data};
    pair.value = make_value((size_t)request->limit);
    response.kvs = pairs;
    response.n_kvs = response.count = 1;
    struct sr_buf packed = pack_response(&response.base);
    sr_call_reply(call, &packed);
    sr_buf_close(&packed);
    sr_buf_close(&key);
    sr_free(pair.value.data);
    protobuf_c_message_free_unpacked(&request->base, NULL);
}

bool test_keep_alive(struct sr_call *call, bool takes_seven)
{
    Etcdserverpb__LeaseKeepAliveRequest *request =
        (void *)unpack_request(call, &etcdserverpb__lease_keep_alive_request__descriptor);
    bool is_taken = request->id != 7 || takes_seven;
    if (is_taken) {
        Etcdserverpb__LeaseKeepAliveResponse response =
            ETCDSERVERPB__LEASE_KEEP_ALIVE_RESPONSE__INIT;
        response.id = request->id;
        response.ttl = 60;
        struct sr_buf packed = pack_response(&response.base);
        sr_check(sr_call_send(call, &packed));
        sr_buf_close(&packed);
    }
    protobuf_c_message_free_unpacked(&request->base, NULL);
    return is_taken;
}

void test_watch(struct sr_call *call)
{
    Etcdserverpb__WatchRequest *request =
        (void *)unpack_request(call, &etcdserverpb__watch_request__descriptor);
    if (request->request_union_case == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST) {
        Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
        Mvccpb__Event event = MVCCPB__EVENT__INIT;
        Mvccpb__Event *events[] = {&event};
        Mvccpb__KeyValue pair = MVCCPB__KEY_VALUE__INIT;
        pair.value = make_value((size_t)request->create_request->start_revision);
        event.kv = &pair;
        response.events = events;
        response.n_events = 1;
        struct sr_buf packed = pack_response(&response.base);
        sr_check(sr_call_send(call, &packed));
        sr_buf_close(&packed);
        sr_free(pair.value.data);
    }
    protobuf_c_message_free_unpacked(&request->base, NULL);
}

bool test_observe(struct sr_call *call, size_t size)
{
    V3electionpb__LeaderResponse response = V3ELECTIONPB__LEADER_RESPONSE__INIT;
    Mvccpb__KeyValue pair = MVCCPB__KEY_VALUE__INIT;
    pair.value = make_value(size);
    response.kv = &pair;
    struct sr_buf packed = pack_response(&response.base);
    bool is_sent = sr_call_send(call, &packed);
    sr_buf_close(&packed);
    sr_free(pair.value.data);
    return is_sent;
}
