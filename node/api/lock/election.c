/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Election service: the oldest key of a queue is the leader's, and its value says what he
 * proclaims.
 */
#include <string.h>

#include "node/api/lock/queue.h"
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

static void on_elected(struct api_waiter *waiter, int64_t revision)
{
    struct campaign *campaign = campaign_of(&waiter->subrequest);
    V3electionpb__CampaignResponse response = V3ELECTIONPB__CAMPAIGN_RESPONSE__INIT;
    V3electionpb__LeaderKey leader = V3ELECTIONPB__LEADER_KEY__INIT;
    struct sr_buf name = campaign->name;
    struct sr_buf key = campaign->waiter.key;
    campaign->name = campaign->waiter.key = (struct sr_buf){0}; /* they outlive the errand */
    leader.name = api_binary_data(&name);
    leader.key = api_binary_data(&key);
    leader.rev = campaign->waiter.revision;
    leader.lease = campaign->waiter.lease;
    response.leader = &leader;
    api_subrequest_reply(&campaign->waiter.subrequest, revision, &response.base);
    sr_buf_close(&name);
    sr_buf_close(&key);
}

/* Make a transaction that puts @value if the leader's key still is his. */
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

/* The revision of a guarded change. 0: it failed, and so has the errand. */
static int64_t txn_revision(struct api_subrequest *subrequest, bool *ret_succeeded)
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
    api_queue_close(subrequest);
}

void api_campaign(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const V3electionpb__CampaignRequest *request = (V3electionpb__CampaignRequest *)message;
    struct campaign *campaign = sr_zalloc(sizeof(*campaign));
    struct api_waiter *waiter = &campaign->waiter;
    sr_buf_append(&campaign->name, request->name.data, request->name.len);
    api_queue_prefix(&waiter->prefix, request->name);
    sr_buf_append(&waiter->value, request->value.data, request->value.len);
    waiter->lease = request->lease;
    waiter->expired_text = "election: not leader";
    waiter->on_done = on_elected;
    waiter->subrequest.close = close_campaign;
    api_queue_enter(api, waiter, call);
}

/* ---- Proclaim and Resign: by who leads, as his key says ---- */

static const char no_leader_field[] = "\"leader\" field must be provided";

static struct api_waiter *waiter_of(struct api_subrequest *subrequest)
{
    return sr_container(subrequest, struct api_waiter, subrequest);
}

static void start_as_leader(struct sr_api *api, struct sr_call *call,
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
        api_subrequest_fail(subrequest, "election: not leader");
    }
}

static void proclaim(struct api_subrequest *subrequest)
{
    struct api_conditional_txn conditional;
    Etcdserverpb__RequestOp op;
    Etcdserverpb__PutRequest put;
    build_put(&conditional, &op, &put, waiter_of(subrequest));
    api_subrequest_send(subrequest, TXN, &conditional.txn.base, on_proclaimed);
}

void api_proclaim(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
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
    struct api_waiter *waiter = waiter_of(subrequest);
    waiter->revision = waiter->revision > 0 ? waiter->revision : 0; /* never API_ANY_REVISION */
    waiter->on_done = on_resigned;
    api_queue_release(subrequest);
}

void api_resign(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const V3electionpb__ResignRequest *request = (V3electionpb__ResignRequest *)message;
    start_as_leader(api, call, request->leader, (ProtobufCBinaryData){0}, resign);
}
