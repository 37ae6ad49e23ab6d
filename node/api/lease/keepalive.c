/* SPDX-License-Identifier: Apache-2.0
 *
 * LeaseKeepAlive: a stream of renewals, each with a response, in order. One stream may renew
 * thousands of leases, so renewals that arrive during a request to the leader form the next batch.
 * The renewal of a lease that has expired, but is not revoked yet, is retried.
 */
#include "node/api/auth/auth.h"
#include "node/api/lease/lease.h"
#include "storage/mvcc/lease/leases.h"

struct renewals {
    struct api_stream stream;
    struct sr_buf ids;   /* int64_t lease IDs without a response, oldest first */
    size_t in_flight;    /* how many of them are in the current or last batch */
    bool is_full;        /* the client's next message was deferred */
    bool is_closing;     /* the client has half-closed the stream */
    uint64_t stalled_ns; /* since when the oldest has made no progress, or 0 */
};

static void on_renewed(struct sr_api *api, struct api_pending *pending, struct sr_result *result);

static size_t count_of(const struct renewals *renewals)
{
    return renewals->ids.size / sizeof(int64_t);
}

/* Submits all queued renewals, unless a batch is in flight. False: the stream has failed. */
static bool submit_renewals(struct sr_api *api, struct renewals *renewals)
{
    struct sr_call *call = renewals->stream.call;
    if (call->state != NULL || count_of(renewals) == 0) {
        return true;
    }
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER, .resume = on_renewed};
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending == NULL) {
        return false;
    }
    renewals->in_flight = count_of(renewals);
    return api_read_index_with_leases(api, pending, (const int64_t *)(void *)renewals->ids.data,
                                      renewals->in_flight, true);
}

static bool on_message(struct sr_api *api, struct api_stream *stream, ProtobufCMessage *message)
{
    struct renewals *renewals = sr_container(stream, struct renewals, stream);
    int64_t id = ((const Etcdserverpb__LeaseKeepAliveRequest *)message)->id;
    if (stream->call->is_anonymous) { /* its token may have expired */
        api_access_refresh(api);
        enum sr_api_error error = api_admit_anonymous(api, stream->call);
        if (error != SR_API_NONE) {
            api_stream_fail(api, stream, error);
            return true;
        }
    }
    renewals->is_full = count_of(renewals) == SR_RENEWALS_WAITING_MAX;
    if (renewals->is_full) {
        return false;
    }
    sr_buf_append(&renewals->ids, &id, sizeof(id));
    (void)submit_renewals(api, renewals);
    return true;
}

/* Responds to the renewal of lease @id. False: try again later. */
static bool send_response(struct sr_api *api, struct renewals *renewals, int64_t id,
                          uint64_t remaining_ms, uint64_t term)
{
    struct sr_store *store = api->env->store;
    Etcdserverpb__LeaseKeepAliveResponse response = ETCDSERVERPB__LEASE_KEEP_ALIVE_RESPONSE__INIT;
    struct sr_lease lease;
    response.id = id;
    if (sr_lease_find(store, id, &lease)) {
        if (remaining_ms == 0) {
            return false; /* expired, but its keys are not deleted yet */
        }
        response.ttl = lease.ttl;
    }
    struct sr_buf *buf = api_reply_buffer(api);
    api_header_append(api, buf, sr_store_revision(store), term);
    size_t size = etcdserverpb__lease_keep_alive_response__get_packed_size(&response);
    etcdserverpb__lease_keep_alive_response__pack(&response, sr_buf_extend(buf, size));
    return sr_call_send(renewals->stream.call, buf);
}

/* Closes the stream if it is finished, or resumes deferred messages. */
static void resume_stream(struct sr_api *api, struct renewals *renewals)
{
    if (count_of(renewals) == 0 && renewals->is_closing) {
        api_stream_end(api, &renewals->stream);
        return;
    }
    if (renewals->is_full && count_of(renewals) < SR_RENEWALS_WAITING_MAX) {
        renewals->is_full = false;
        sr_call_resume(renewals->stream.call); /* may deliver messages, and close the stream */
    }
}

static void on_renewed(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    struct sr_call *call = pending->call;
    struct renewals *renewals =
        sr_container((struct api_stream *)call->stream, struct renewals, stream);

    api_pending_drop(api, pending);
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    const int64_t *ids = (const int64_t *)(void *)renewals->ids.data;
    size_t done = 0;
    for (; done < renewals->in_flight; done++) {
        uint64_t remaining_ms =
            done < result->lease_count ? result->leases[done].left_ms : SR_LEASE_UNKNOWN;
        if (!send_response(api, renewals, ids[done], remaining_ms, info.term)) {
            break;
        }
    }
    sr_buf_consume(&renewals->ids, done * sizeof(int64_t));
    if (done > 0) {
        renewals->stalled_ns = 0;
    }
    /* The next tick retries renewals that got no response. */
    if (done < renewals->in_flight || submit_renewals(api, renewals)) {
        resume_stream(api, renewals);
    }
}

static void half_close(struct sr_api *api, struct api_stream *stream)
{
    struct renewals *renewals = sr_container(stream, struct renewals, stream);
    renewals->is_closing = true;
    resume_stream(api, renewals);
}

/* Retries renewals that wait for a revocation or for a slow client. */
static void tick(struct sr_api *api, struct api_stream *stream, uint64_t now_ns)
{
    struct renewals *renewals = sr_container(stream, struct renewals, stream);
    uint64_t timeout_ns = (uint64_t)api->env->request_timeout_ms * UINT64_C(1000000);
    if (count_of(renewals) == 0) {
        return;
    }
    renewals->stalled_ns = renewals->stalled_ns == 0 ? now_ns : renewals->stalled_ns;
    if (now_ns - renewals->stalled_ns > timeout_ns) {
        api_stream_fail(api, stream, SR_API_TIMED_OUT);
    } else {
        (void)submit_renewals(api, renewals);
    }
}

static void free_renewals(struct sr_api *api, struct api_stream *stream)
{
    struct renewals *renewals = sr_container(stream, struct renewals, stream);
    (void)api;
    sr_buf_close(&renewals->ids);
    sr_free(renewals);
}

void api_lease_keep_alive(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_stream_kind kind = {
        .message = on_message, .half_close = half_close, .tick = tick, .free = free_renewals};
    struct renewals *renewals = sr_zalloc(sizeof(*renewals));
    api_stream_open(api, &renewals->stream, call, &kind);
    (void)on_message(api, &renewals->stream, message);
}
