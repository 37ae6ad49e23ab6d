/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the lease calls. A grant has no request ID: if it is sent twice, the first lease stays
 * empty and expires. In return, the client knows when its lease started, and the same code works
 * against etcd.
 *
 * A successful grant or renewal starts a keepalive (cluster/keepalive.c). Once the application has
 * started to revoke a lease, nothing may renew it, so that it expires even if the revocation fails.
 * A renewal that is in flight could restart the keepalive, so client.lease_calls tracks those,
 * under the mutex.
 */
#include "client/lib/api/lease.h"

#include "client/lib/api/kv.h"
#include "proto/lease.pb-c.h"

#define ABANDON_MS    10000
#define ABANDONED_MAX 16384 /* further leases are left to expire */

static bool keep_alive(struct call *call)
{
    return (call->flags & STRONGROOM_NO_RENEWAL) != 0 ||
           keepalive_start(call, call->result.lease, call->result.ttl_seconds,
                           call->attempt.sent_ms);
}

void lease_grant(struct call *call, int64_t ttl_seconds, call_step *then)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.ttl = ttl_seconds;
    if (ttl_seconds < 1) {
        call_fail(call, STRONGROOM_INVALID, "ttl_seconds must be at least 1");
    } else {
        call_send(call, SR_METHOD_LEASE_GRANT, CALL_LEASED_WRITE, &request.base, then);
    }
}

bool lease_read_grant(struct call *call)
{
    const Etcdserverpb__LeaseGrantResponse *response = call->response;
    /* The ID 0 means no lease, so the keys that the application attaches would never expire. */
    if (call_is_ok(call) && (response->id == 0 || response->ttl < 1)) {
        call_fail(call, STRONGROOM_PROTOCOL, "the response has no lease");
    }
    if (!call_is_ok(call)) {
        return false;
    }
    call->result.lease = response->id;
    call->result.ttl_seconds = response->ttl;
    return keep_alive(call);
}

static void on_granted(struct call *call)
{
    (void)lease_read_grant(call);
}

enum strongroom_code strongroom_lease_grant(struct strongroom *client, int64_t ttl_seconds,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    if (call != NULL) {
        lease_grant(call, ttl_seconds, on_granted);
    }
    return call_run(client, call, ret);
}

/* A renewal or a revocation that the application has started. */
struct lease_call {
    struct sr_list link;
    struct call *call;
    int64_t lease;
    bool is_revocation;
};

static void untrack(struct call *call)
{
    sr_list_remove(&((struct lease_call *)call->task)->link);
    sr_free(call->task);
}

/* Adds @call, which may be NULL, to client.lease_calls. False: there is no call, or it has failed.
 */
static bool track(struct call *call, int64_t lease, bool is_revocation)
{
    struct lease_call *tracked = call == NULL ? NULL : sr_try_alloc(sizeof(*tracked));
    if (tracked != NULL) {
        *tracked =
            (struct lease_call){.call = call, .lease = lease, .is_revocation = is_revocation};
        sr_list_init(&tracked->link);
        sr_list_append(&call->client->lease_calls, &tracked->link);
        call->task = tracked;
        call->cleanup = untrack;
    } else if (call != NULL) {
        call_fail_no_memory(call);
    }
    return tracked != NULL;
}

/* Stops the keepalive of @lease and prevents in-flight renewals from starting another. Returns
 * whether the application is revoking it. */
static bool stop_renewing(struct strongroom *client, int64_t lease)
{
    bool is_being_revoked = false;
    keepalive_stop(client, lease);
    sr_list_each (at, &client->lease_calls) {
        struct lease_call *tracked = sr_container(at, struct lease_call, link);
        if (tracked->lease == lease) {
            tracked->call->flags |= STRONGROOM_NO_RENEWAL;
            is_being_revoked |= tracked->is_revocation;
        }
    }
    return is_being_revoked;
}

static void on_first_renewal(struct call *call)
{
    if (keepalive_read_response(call)) {
        (void)keep_alive(call);
    } else if (call->result.code == STRONGROOM_NOT_FOUND) {
        keepalive_stop(call->client, call->result.lease);
    }
}

enum strongroom_code strongroom_lease_renew(struct strongroom *client, int64_t lease,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    if (track(call, lease, false)) {
        keepalive_renew(call, lease, on_first_renewal);
    }
    return call_run(client, call, ret);
}

static void send_revoke(struct call *call, int64_t lease, unsigned traits, call_step *then)
{
    Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    request.id = lease;
    call_send(call, SR_METHOD_LEASE_REVOKE, traits, &request.base, then);
}

static void on_abandoned(struct call *call)
{
    sr_check(call->client->revoke_count > 0);
    call->client->revoke_count--;
}

void lease_abandon(struct strongroom *client, const struct strongroom_caller *caller, int64_t lease)
{
    if (stop_renewing(client, lease)) {
        return; /* a second revocation could overtake that one, which would fail with NOT_FOUND */
    }
    struct call *call =
        client->revoke_count < ABANDONED_MAX ? call_new_for(client, caller, NULL) : NULL;
    if (call != NULL) {
        client->revoke_count++;
        call->deadline_ms = client->now_ms + ABANDON_MS;
        send_revoke(call, lease, CALL_LEASED_WRITE, on_abandoned);
    }
}

void lease_give_up(struct call *call, int64_t lease, const char *reason)
{
    sr_check(call->is_background && call->state == CALL_HELD);
    keepalive_fail(call->client, lease, reason);
    if (!stop_renewing(call->client, lease)) {
        call->deadline_ms = call->client->now_ms + ABANDON_MS;
        send_revoke(call, lease, CALL_LEASED_WRITE, NULL);
    }
}

static void on_revoked(struct call *call)
{
    if (call_is_ok(call)) {
        call->result.revision =
            kv_revision(call, ((Etcdserverpb__LeaseRevokeResponse *)call->response)->header);
    }
}

enum strongroom_code strongroom_lease_revoke(struct strongroom *client, int64_t lease,
                                             const struct strongroom_options *options,
                                             const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    /* Even if the call could not start, the lease must expire. The mutex is held either way. */
    if (client != NULL) {
        (void)stop_renewing(client, lease);
    }
    if (track(call, lease, true)) {
        send_revoke(call, lease, CALL_WRITE, on_revoked);
    }
    return call_run(client, call, ret);
}

static void on_time_to_live(struct call *call)
{
    const Etcdserverpb__LeaseTimeToLiveResponse *response = call->response;
    /* The protocol reports a missing lease by its TTL, and not by an error. */
    if (call_is_ok(call) && response->ttl < 0) {
        call_fail(call, STRONGROOM_NOT_FOUND, "lease not found");
    }
    struct strongroom_record *records =
        call_is_ok(call) ? call_alloc(call, &call->arena, response->n_keys * sizeof(*records))
                         : NULL;
    if (records == NULL) {
        return;
    }
    for (size_t i = 0; i < response->n_keys; i++) {
        records[i] = (struct strongroom_record){
            .key = bytes_of(response->keys[i]), .value = {"", 0}, .lease = response->id};
    }
    call->result.records = records;
    call->result.record_count = response->n_keys;
    call->result.lease = response->id;
    call->result.ttl_seconds = response->ttl;
    call->result.number = response->grantedttl;
}

enum strongroom_code strongroom_lease_info(struct strongroom *client, int64_t lease,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    if (call != NULL) {
        Etcdserverpb__LeaseTimeToLiveRequest request =
            ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
        request.id = lease;
        request.keys = (options->flags & STRONGROOM_COUNT_ONLY) == 0;
        call_send(call, SR_METHOD_LEASE_TIME_TO_LIVE, CALL_READ | CALL_TO_LEADER, &request.base,
                  on_time_to_live);
    }
    return call_run(client, call, ret);
}

int64_t strongroom_lease_left_ms(struct strongroom *client, int64_t lease)
{
    if (client == NULL) {
        return 0;
    }
    client_lock(client);
    int64_t left_ms = keepalive_left_ms(client, lease);
    client_unlock(client);
    return left_ms;
}

enum strongroom_code strongroom_lease_wait(struct strongroom *client, int64_t lease,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    if (call != NULL) {
        keepalive_wait(call, lease, NULL);
    }
    return call_run(client, call, ret);
}
