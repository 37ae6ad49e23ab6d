/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Lease service. Grants and revocations are proposed. Only the leader knows a lease's
 * remaining TTL, and returns it with a read index. Renewals are in keepalive.c.
 */
#include "node/api/lease/lease.h"

#include "base/clock.h"
#include "node/api/auth/auth.h"
#include "node/api/core/worker.h"
#include "proto/command.h"
#include "proto/message.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/state/lease/lease_read.h"

static void propose_lease(struct sr_api *api, struct sr_call *call, Strongroom__LeaseChange *change)
{
    Strongroom__Command command = SR_COMMAND(LEASE, lease, change);
    api_propose(api, call, &command);
}

static void handle_lease_grant(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__LeaseGrantRequest *request = (Etcdserverpb__LeaseGrantRequest *)message;
    if (!api_accepts_puts(api) || request->ttl > SR_LEASE_TTL_MAX) {
        sr_call_fail_api(call, request->ttl > SR_LEASE_TTL_MAX ? SR_API_LEASE_TTL_TOO_LARGE
                                                               : SR_API_NO_SPACE);
        return;
    }
    while (request->id == 0) {
        request->id = (int64_t)(sr_random_id() & INT64_MAX);
    }
    Strongroom__LeaseChange change = SR_LEASE_CHANGE(GRANT, grant, request);
    propose_lease(api, call, &change);
}

static void handle_lease_revoke(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__LeaseChange change =
        SR_LEASE_CHANGE(REVOKE, revoke, (Etcdserverpb__LeaseRevokeRequest *)message);
    propose_lease(api, call, &change);
}

/* ---- LeaseTimeToLive ---- */

struct ttl_read {
    int64_t lease;
    bool with_keys;
    uint64_t remaining_ms;
    struct sr_lease_read *read;
};

static struct ttl_read *ttl_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct ttl_read);
}

static void on_ttl(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    ttl_of(pending)->remaining_ms =
        result->lease_count > 0 ? result->leases[0].left_ms : SR_LEASE_UNKNOWN;
    api_schedule_read(api, pending);
}

/* finish_ttl authorizes the call, because it needs the keys for that. */
static int prepare_ttl(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                       struct api_batch *batch)
{
    (void)api;
    (void)view;
    (void)batch;
    struct ttl_read *ttl = ttl_of(pending);
    if (ttl->read == NULL) {
        ttl->read = sr_lease_read_new(ttl->lease, ttl->with_keys, ttl->remaining_ms);
    }
    return SR_OK;
}

static int step_ttl(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    struct ttl_read *ttl = ttl_of(pending);
    int status = sr_lease_read_step(ttl->read, view, batch->work_max, &batch->err);
    batch->held_bytes = sr_lease_read_held_bytes(ttl->read);
    return status;
}

/* Checks that the caller may read the keys of the lease, which are known only now. */
static enum sr_api_error authorize_keys(struct sr_api *api, struct api_pending *pending)
{
    Strongroom__Caller caller;
    api_access_refresh(api);
    enum sr_api_error error = api_identify(api, pending->call, &caller);
    return error == SR_API_NONE && api_auth_is_enabled(api) &&
                   !sr_lease_read_permitted(ttl_of(pending)->read, api_access(api), &caller)
               ? SR_API_PERMISSION_DENIED
               : error;
}

static void finish_ttl(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    enum sr_api_error error = ttl_of(pending)->with_keys ? authorize_keys(api, pending)
                                                         : api_reidentify(api, pending->call);
    if (error != SR_API_NONE) {
        api_pending_fail(api, pending, error);
        return;
    }
    SR_AUTO(sr_buf_close) struct sr_buf body = {0};
    int64_t revision = sr_lease_read_revision(ttl_of(pending)->read);
    sr_lease_read_pack(ttl_of(pending)->read, &body);
    api_reply_with(api, api_pending_drop(api, pending), revision, term, &body);
}

static void reset_ttl(struct api_pending *pending)
{
    sr_lease_read_free(ttl_of(pending)->read);
    ttl_of(pending)->read = NULL;
}

static void handle_lease_time_to_live(struct sr_api *api, struct sr_call *call,
                                      ProtobufCMessage *message)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .resume = on_ttl,
                                               .read = prepare_ttl,
                                               .step = step_ttl,
                                               .finish = finish_ttl,
                                               .reset = reset_ttl};
    const Etcdserverpb__LeaseTimeToLiveRequest *request =
        (Etcdserverpb__LeaseTimeToLiveRequest *)message;
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending != NULL) {
        *ttl_of(pending) = (struct ttl_read){.lease = request->id, .with_keys = request->keys};
        (void)api_read_index_with_leases(api, pending, &request->id, 1, false);
    }
}

/* ---- LeaseLeases ---- */

struct list_worker {
    struct api_worker worker;
    struct sr_buf body; /* valid once the thread has exited */
};

static void pack_leases(struct sr_store *store, struct sr_buf *body)
{
    size_t count = 0;
    SR_AUTO_PTR(sr_free) int64_t *ids = sr_leases_list(store, sr_clock_monotonic_ms(), &count);
    /* Protobuf merges concatenated messages, so each lease is packed as a response of its own. One
     * message with all leases would need several times the memory of its encoding. */
    Etcdserverpb__LeaseStatus lease = ETCDSERVERPB__LEASE_STATUS__INIT;
    Etcdserverpb__LeaseLeasesResponse part = ETCDSERVERPB__LEASE_LEASES_RESPONSE__INIT;
    part.leases = (Etcdserverpb__LeaseStatus *[]){&lease};
    part.n_leases = 1;
    for (size_t i = 0; i < count; i++) {
        lease.id = ids[i];
        sr_message_append(body, &part.base);
    }
}

static void reply_leases(struct sr_api *api, struct sr_call *call, struct sr_buf *body)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    api_reply_with(api, call, sr_store_revision(api->env->store), info.term, body);
}

static void run_list(struct api_worker *worker)
{
    pack_leases(worker->store, &sr_container(worker, struct list_worker, worker)->body);
}

static void poll_list(struct sr_api *api, struct api_stream *stream)
{
    struct list_worker *task = sr_container(stream, struct list_worker, worker.stream);
    struct sr_call *call = stream->call;
    if (atomic_load(&task->worker.exited)) {
        api_stream_cancel(api, stream);
        reply_leases(api, call, &task->body);
    }
}

static void free_list(struct api_worker *worker)
{
    struct list_worker *task = sr_container(worker, struct list_worker, worker);
    sr_buf_close(&task->body);
    sr_free(task);
}

static void handle_lease_leases(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_worker_kind kind = {
        .stream = {.poll = poll_list, .free = api_worker_cancel},
        .name = "sr-lease-list",
        .run = run_list,
        .free = free_list};
    (void)message;
    if (sr_lease_count(api->env->store) <= SR_LEASES_LISTED_INLINE_MAX) {
        SR_AUTO(sr_buf_close) struct sr_buf body = {0};
        pack_leases(api->env->store, &body);
        reply_leases(api, call, &body);
        return;
    }
    struct list_worker *task = sr_zalloc(sizeof(*task));
    if (!api_worker_start(api, &task->worker, call, &kind)) {
        sr_free(task);
    }
}

static const struct api_method methods[] = {
    /* Each renewal is authorized separately. */
    {SR_METHOD_LEASE_KEEP_ALIVE, api_lease_keep_alive, .flags = STREAM | OPEN},
    {SR_METHOD_LEASE_GRANT, handle_lease_grant, .flags = 0},
    {SR_METHOD_LEASE_REVOKE, handle_lease_revoke, .flags = 0},
    {SR_METHOD_LEASE_TIME_TO_LIVE, handle_lease_time_to_live, .flags = 0},
    {SR_METHOD_LEASE_LEASES, handle_lease_leases, .flags = 0},
    {0},
};

const struct api_service api_lease_service = {.methods = methods};
