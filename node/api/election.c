/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Election service: the oldest key of a queue is the leader's, and its value says what he
 * proclaims.
 */
#include <string.h>

#include "node/api/queue.h"
#include "proto/election.pb-c.h"

#define TXN "/etcdserverpb.KV/Txn"

static void free_message(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

/* ---- Campaign ---- */

struct campaign {
    struct api_waiter waiter;
    struct sr_buf name;
};

static struct campaign *campaign_of(struct api_subrequest *subrequest)
{
    return sr_container(subrequest, struct campaign, waiter.subrequest);
}

static void elected(struct api_waiter *waiter, int64_t revision)
{
    struct campaign *campaign = campaign_of(&waiter->subrequest);
    V3electionpb__CampaignResponse response = V3ELECTIONPB__CAMPAIGN_RESPONSE__INIT;
    V3electionpb__LeaderKey leader = V3ELECTIONPB__LEADER_KEY__INIT;
    struct sr_buf name = campaign->name;
    struct sr_buf key = campaign->waiter.key;
    campaign->name = campaign->waiter.key = (struct sr_buf){0}; /* they outlive the errand */
    leader.name = service_data(&name);
    leader.key = service_data(&key);
    leader.rev = campaign->waiter.revision;
    leader.lease = campaign->waiter.lease;
    response.leader = &leader;
    api_subrequest_reply(&campaign->waiter.subrequest, revision, &response.base);
    sr_buf_close(&name);
    sr_buf_close(&key);
}

/* Make a transaction that puts @value if the leader's key still is his. */
static void guard_put(struct service_guarded *guarded, Etcdserverpb__RequestOp *op,
                      Etcdserverpb__PutRequest *put, const struct api_waiter *waiter)
{
    etcdserverpb__request_op__init(op);
    etcdserverpb__put_request__init(put);
    put->key = service_data(&waiter->key);
    put->value = service_data(&waiter->value);
    put->lease = waiter->lease;
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = put;
    service_guard(guarded, put->key, waiter->revision, op);
}

/* The revision of a guarded change. 0: it failed, and so has the errand. */
static int64_t changed(struct api_subrequest *subrequest, bool *ret_succeeded)
{
    Etcdserverpb__TxnResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__txn_response__descriptor);
    if (response == NULL) {
        return 0;
    }
    int64_t revision = response->header->revision;
    *ret_succeeded = response->succeeded;
    free_message(response);
    return revision;
}

static void close_campaign(struct api_subrequest *subrequest)
{
    sr_buf_close(&campaign_of(subrequest)->name);
    service_queue_close(subrequest);
}

void service_campaign(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const V3electionpb__CampaignRequest *request = (V3electionpb__CampaignRequest *)message;
    struct campaign *campaign = sr_zalloc(sizeof(*campaign));
    struct api_waiter *waiter = &campaign->waiter;
    sr_buf_append(&campaign->name, request->name.data, request->name.len);
    service_queue_prefix(&waiter->prefix, request->name);
    sr_buf_append(&waiter->value, request->value.data, request->value.len);
    waiter->lease = request->lease;
    waiter->expired_text = "election: not leader";
    waiter->served = elected;
    waiter->subrequest.close = close_campaign;
    service_queue_enter(service, waiter, call);
}

/* ---- Proclaim and Resign: by who leads, as his key says ---- */

static const char no_leader_field[] = "\"leader\" field must be provided";

static struct api_waiter *waiter_of(struct api_subrequest *subrequest)
{
    return sr_container(subrequest, struct api_waiter, subrequest);
}

static void begin_as_leader(struct sr_service *service, struct sr_call *call,
                            const V3electionpb__LeaderKey *leader, ProtobufCBinaryData value,
                            api_subrequest_step *step)
{
    if (leader == NULL) {
        sr_call_fail(call, SR_GRPC_UNKNOWN, no_leader_field);
        return;
    }
    struct api_waiter *waiter = sr_zalloc(sizeof(*waiter));
    sr_buf_append(&waiter->key, leader->key.data, leader->key.len);
    sr_buf_append(&waiter->value, value.data, value.len);
    waiter->revision = leader->rev;
    waiter->lease = leader->lease;
    waiter->subrequest.close = service_queue_close;
    waiter->subrequest.is_short_lived = true;
    api_subrequest_start(service, &waiter->subrequest, call, step);
}

static void proclaimed(struct api_subrequest *subrequest)
{
    V3electionpb__ProclaimResponse response = V3ELECTIONPB__PROCLAIM_RESPONSE__INIT;
    bool succeeded = false;
    int64_t revision = changed(subrequest, &succeeded);
    if (revision != 0 && succeeded) {
        api_subrequest_reply(subrequest, revision, &response.base);
    } else if (revision != 0) {
        api_subrequest_fail(subrequest, "election: not leader");
    }
}

static void proclaim(struct api_subrequest *subrequest)
{
    struct service_guarded guarded;
    Etcdserverpb__RequestOp op;
    Etcdserverpb__PutRequest put;
    guard_put(&guarded, &op, &put, waiter_of(subrequest));
    api_subrequest_send(subrequest, TXN, &guarded.txn.base, proclaimed);
}

void service_proclaim(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const V3electionpb__ProclaimRequest *request = (V3electionpb__ProclaimRequest *)message;
    begin_as_leader(service, call, request->leader, request->value, proclaim);
}

static void resigned(struct api_waiter *waiter, int64_t revision)
{
    V3electionpb__ResignResponse response = V3ELECTIONPB__RESIGN_RESPONSE__INIT;
    api_subrequest_reply(&waiter->subrequest, revision, &response.base);
}

static void resign(struct api_subrequest *subrequest)
{
    struct api_waiter *waiter = waiter_of(subrequest);
    waiter->revision = waiter->revision > 0 ? waiter->revision : 0; /* never SERVICE_ANY_REVISION */
    waiter->served = resigned;
    service_queue_release(subrequest);
}

void service_resign(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const V3electionpb__ResignRequest *request = (V3electionpb__ResignRequest *)message;
    begin_as_leader(service, call, request->leader, (ProtobufCBinaryData){0}, resign);
}
