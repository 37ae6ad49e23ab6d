/* SPDX-License-Identifier: Apache-2.0
 *
 * LeaseKeepAlive: a stream of renewals, each with a response, in order. One stream may renew
 * thousands of leases, so renewals that arrive during a request to the leader form the next batch.
 * The renewal of a lease that has expired, but is not revoked yet, is retried.
 *
 * A renewal is authorized before it goes to the leader, and again before its response. A denial
 * fails the stream, after the responses to earlier renewals.
 */
#include "node/api/audit/audit.h"
#include "node/api/auth/auth.h"
#include "node/api/lease/lease.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/state/lease/renewal.h"

struct renewals {
    struct api_stream stream;
    struct sr_buf ids; /* int64_t lease IDs without a response, oldest first */
    size_t in_flight;  /* how many of them are in the current or last batch */
    size_t permitted;  /* how many of them the permissions of access_version allow */
    uint64_t access_version;
    struct sr_renewal_check *check; /* of the next one; may be NULL */
    bool is_caught_up;              /* a read index has followed the denial of the oldest */
    bool is_full;                   /* the client's next message was deferred */
    bool is_closing;                /* the client has half-closed the stream */
    uint64_t stalled_ns;            /* since when the oldest has made no progress, or 0 */
};

static void on_renewed(struct sr_api *api, struct api_pending *pending, struct sr_result *result);
static bool check_keys(struct sr_api *api, struct renewals *renewals);

static size_t count_of(const struct renewals *renewals)
{
    return renewals->ids.size / sizeof(int64_t);
}

static const int64_t *ids_of(const struct renewals *renewals)
{
    return (const int64_t *)(void *)renewals->ids.data;
}

/* ---- Authorization ---- */

static void end_check(struct renewals *renewals)
{
    sr_renewal_check_free(renewals->check);
    renewals->check = NULL;
}

/* Identifies the caller, and updates renewals->permitted as far as is possible without reading
 * keys. */
static enum sr_api_error authorize(struct sr_api *api, struct renewals *renewals,
                                   Strongroom__Caller *ret)
{
    api_access_refresh(api);
    enum sr_api_error error = api_identify(api, renewals->stream.call, ret);
    error = error == SR_API_NONE && api_access_is_stale(api) ? SR_API_PERMISSIONS_STALE : error;
    sr_caller_ignore_end_user(ret); /* a renewal has no end user */
    uint64_t version = sr_access_version(api_access(api), ret);
    if (error != SR_API_NONE || version != renewals->access_version) {
        renewals->access_version = version;
        renewals->permitted = 0;
        end_check(renewals);
    }
    while (error == SR_API_NONE && renewals->permitted < count_of(renewals) &&
           sr_renewal_is_permitted(api->env->store, api_access(api), ret,
                                   ids_of(renewals)[renewals->permitted])) {
        renewals->permitted++;
        end_check(renewals);
    }
    return error;
}

static void fail_denied(struct sr_api *api, struct renewals *renewals, enum sr_api_error error)
{
    struct sr_call *call = renewals->stream.call;
    if (api_audit_is_on(api) && sr_api_error_code(error) != SR_GRPC_UNAVAILABLE) {
        const char *user = api_audit_describe(api, call, NULL);
        sr_audit_detail(&api_audit(api)->description, "lease", "%llx",
                        (unsigned long long)ids_of(renewals)[0]);
        api_audit_rejected(api, call, user, sr_audit_outcome(error));
    }
    call->on_fail = NULL;
    /* Patroni gives up its lock unless it may retry. Meanwhile its watch makes it log in again. */
    api_stream_fail(api, &renewals->stream,
                    error == SR_API_INVALID_TOKEN && call->is_json ? SR_API_LOG_IN_AGAIN : error);
}

/* ---- Renewals ---- */

/* Requests the renewal of the permitted leases. Without any, the oldest is denied with @denial,
 * which is final only after a read index. False: the stream has failed. */
static bool submit_permitted(struct sr_api *api, struct renewals *renewals,
                             enum sr_api_error denial)
{
    struct sr_call *call = renewals->stream.call;
    if (renewals->permitted == 0 && renewals->is_caught_up) {
        fail_denied(api, renewals, denial);
        return false;
    }
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER, .resume = on_renewed};
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending == NULL) {
        return false;
    }
    renewals->in_flight = renewals->permitted;
    return api_read_index_with_leases(api, pending, ids_of(renewals), renewals->in_flight,
                                      renewals->in_flight > 0);
}

/* Submits the queued renewals, unless a batch is in progress. False: the stream has failed. */
static bool submit_renewals(struct sr_api *api, struct renewals *renewals)
{
    struct api_stream *stream = &renewals->stream;
    Strongroom__Caller caller;
    if (stream->call->state != NULL || count_of(renewals) == 0) {
        return true;
    }
    enum sr_api_error error = authorize(api, renewals, &caller);
    if (error != SR_API_NONE || renewals->permitted > 0) {
        return submit_permitted(api, renewals, error);
    }
    return check_keys(api, renewals);
}

/* ---- Checking the keys of leases ---- */

/* One batch of that. A read thread may run it while the stream ends, so it has copies. */
struct key_check {
    struct sr_buf ids;              /* the next leases that need a check */
    struct sr_renewal_check *check; /* of the first that has not passed; may be NULL */
    struct sr_access *access;
    uint64_t access_version;
    size_t passed;
    bool is_denied; /* the one after those */
};

static struct key_check *check_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct key_check);
}

static struct renewals *renewals_of(const struct api_pending *pending)
{
    return sr_container((struct api_stream *)pending->call->stream, struct renewals, stream);
}

static int prepare_check(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                         struct api_batch *batch)
{
    (void)view;
    struct renewals *renewals = renewals_of(pending);
    struct key_check *check = check_of(pending);
    Strongroom__Caller *caller = sr_arena_alloc(batch->arena, sizeof(*caller));
    if (caller == NULL) {
        return sr_reject(&batch->err, SR_API_TOO_MANY_REQUESTS);
    }
    if (authorize(api, renewals, caller) != SR_API_NONE) {
        return SR_OK; /* the batch is empty, and finish_check finds the error again */
    }
    check->access = api_lend_access(api, caller, batch);
    if (check->access == NULL) {
        return sr_reject(&batch->err, SR_API_TOO_MANY_REQUESTS);
    }
    /* A thread's copy can be newer than the loop's. A check that has begun with older permissions
     * would then be cached as valid for the new ones. An empty batch makes it start over. */
    if (sr_access_version(check->access, caller) != renewals->access_version) {
        return SR_OK;
    }
    size_t count = count_of(renewals) - renewals->permitted;
    sr_buf_append(&check->ids, ids_of(renewals) + renewals->permitted,
                  (count < batch->work_max ? count : batch->work_max) * sizeof(int64_t));
    check->check = SR_TAKE(renewals->check);
    check->access_version = renewals->access_version;
    batch->input = caller;
    return SR_OK;
}

static int step_check(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    struct key_check *check = check_of(pending);
    const int64_t *ids = (const void *)check->ids.data;
    size_t work = batch->work_max;
    for (; work > 0 && check->passed < check->ids.size / sizeof(*ids); check->passed++) {
        int64_t id = ids[check->passed];
        int status = SR_OK;
        if (!sr_renewal_is_permitted(sr_view_store(view), check->access, batch->input, id)) {
            check->check = check->check != NULL ? check->check : sr_renewal_check_new(id);
            status = sr_renewal_check_step(check->check, view, check->access, batch->input, &work,
                                           &batch->err);
        }
        if (status != SR_AGAIN) {
            sr_renewal_check_free(SR_TAKE(check->check));
        }
        if (status != SR_OK) {
            check->is_denied = status == SR_REJECTED;
            return status == SR_AGAIN || check->is_denied ? SR_OK : status;
        }
    }
    return SR_OK;
}

static void finish_check(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    (void)term;
    struct renewals *renewals = renewals_of(pending);
    struct key_check *check = check_of(pending);
    /* The result counts only if the permissions are still the same, which authorize ensures. */
    uint64_t version = check->access_version;
    size_t denied_at = check->is_denied ? renewals->permitted + check->passed : SIZE_MAX;
    renewals->permitted += check->passed;
    end_check(renewals);
    renewals->check = SR_TAKE(check->check);
    api_pending_drop(api, pending);
    Strongroom__Caller caller;
    if (authorize(api, renewals, &caller) == SR_API_NONE && renewals->access_version == version &&
        renewals->permitted == denied_at) {
        (void)submit_permitted(api, renewals, SR_API_PERMISSION_DENIED);
    } else {
        (void)submit_renewals(api, renewals);
    }
}

static void reset_check(struct api_pending *pending)
{
    struct key_check *check = check_of(pending);
    sr_buf_close(&check->ids);
    sr_renewal_check_free(check->check);
    *check = (struct key_check){0};
}

/* Schedules a check of one batch of the keys of the queued leases. False: the stream has failed. */
static bool check_keys(struct sr_api *api, struct renewals *renewals)
{
    static const struct api_pending_ops ops = {.source = API_FROM_NONE,
                                               .is_urgent = true, /* or the lease could expire */
                                               .read = prepare_check,
                                               .step = step_check,
                                               .finish = finish_check,
                                               .reset = reset_check};
    struct api_pending *pending = api_suspend(api, renewals->stream.call, &ops);
    if (pending == NULL) {
        return false;
    }
    *check_of(pending) = (struct key_check){0};
    return api_schedule_read(api, pending);
}

/* ---- The stream ---- */

static bool on_message(struct sr_api *api, struct api_stream *stream, ProtobufCMessage *message)
{
    struct renewals *renewals = sr_container(stream, struct renewals, stream);
    int64_t id = ((const Etcdserverpb__LeaseKeepAliveRequest *)message)->id;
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
    sr_message_append(buf, &response.base);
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
    Strongroom__Caller caller;
    (void)authorize(api, renewals, &caller); /* the retry reports a denial */
    renewals->is_caught_up = renewals->in_flight == 0;
    const int64_t *ids = ids_of(renewals);
    size_t done = 0;
    for (; done < renewals->in_flight && done < renewals->permitted; done++) {
        uint64_t remaining_ms =
            done < result->lease_count ? result->leases[done].left_ms : SR_LEASE_UNKNOWN;
        if (!send_response(api, renewals, ids[done], remaining_ms, info.term)) {
            break;
        }
    }
    sr_buf_consume(&renewals->ids, done * sizeof(int64_t));
    renewals->permitted -= done;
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
    end_check(renewals);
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
