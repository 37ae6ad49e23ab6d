/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a background call per lease that alternately sleeps and renews. The client counts the TTL
 * from when it sent the request and the leader from a later time, so the client always considers a
 * lease expired before the cluster does.
 */
#include "client/lib/keepalive.h"

#include "proto/lease.pb-c.h"

#define KEEPALIVES_MAX  16384
#define PAUSE_MS        200 /* after a rejected renewal */
#define TTL_SECONDS_MAX INT64_C(9000000000)

struct keepalive {
    struct sr_list link;
    int64_t lease;
    struct call *call;      /* its deadline is the lease's expiry */
    struct sr_list waiters; /* of strongroom_lease_wait and keepalive_await_verification */
};

static struct keepalive *find_keepalive(struct strongroom *client, int64_t lease)
{
    sr_list_each (at, &client->keepalives) {
        if (sr_container(at, struct keepalive, link)->lease == lease) {
            return sr_container(at, struct keepalive, link);
        }
    }
    return NULL;
}

void keepalive_renew(struct call *call, int64_t lease, call_step *then)
{
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = lease;
    call_send(call, SR_METHOD_LEASE_KEEP_ALIVE,
              CALL_LEASED_WRITE | (call->is_background ? CALL_URGENT : 0), &request.base, then);
}

bool keepalive_read_response(struct call *call)
{
    const Etcdserverpb__LeaseKeepAliveResponse *response = call->response;
    call->result.lease = call_is_ok(call) ? response->id : 0;
    if (call_is_ok(call) && response->ttl <= 0) {
        call_fail(call, STRONGROOM_NOT_FOUND, "lease not found");
    } else if (call_is_ok(call)) {
        call->result.ttl_seconds = response->ttl;
    }
    return call_is_ok(call);
}

static call_step on_renewed;

static void on_due(struct call *call)
{
    if (call_is_ok(call)) {
        keepalive_renew(call, ((struct keepalive *)call->task)->lease, on_renewed);
    }
}

static void sleep_until_due(struct call *call, int64_t ttl_seconds, uint64_t sent_ms)
{
    uint64_t ttl_ms =
        (uint64_t)(ttl_seconds < TTL_SECONDS_MAX ? ttl_seconds : TTL_SECONDS_MAX) * 1000;
    call->deadline_ms = sent_ms + ttl_ms - ttl_ms / 100; /* the clocks may drift */
    call_park(call, NULL, sent_ms + ttl_ms / 3, on_due);
}

static void on_renewed(struct call *call)
{
    if (keepalive_read_response(call)) {
        sleep_until_due(call, call->result.ttl_seconds, call->attempt.sent_ms);
    } else if (call->result.code != STRONGROOM_NOT_FOUND &&
               call->result.code != STRONGROOM_TIMEOUT) {
        call_park(call, NULL, call->client->now_ms + PAUSE_MS, on_due);
    }
}

static void free_keepalive(struct call *call)
{
    struct keepalive *keepalive = call->task;
    sr_list_each (at, &keepalive->waiters) {
        call_fail(call_of(at), STRONGROOM_EXPIRED, "the lease is no longer renewed: %s",
                  call_is_ok(call) ? "this client released it" : call->message);
    }
    sr_list_remove(&keepalive->link);
    call->client->keepalive_count--;
    sr_free(keepalive);
}

bool keepalive_start(struct call *call, int64_t lease, int64_t ttl_seconds, uint64_t sent_ms)
{
    struct strongroom *client = call->client;
    if (client->is_shut_down || find_keepalive(client, lease) != NULL) {
        return true;
    }
    if (client->keepalive_count == KEEPALIVES_MAX) {
        call_fail(call, STRONGROOM_LIMIT, "a client keeps at most %d leases alive", KEEPALIVES_MAX);
        return false;
    }
    struct keepalive *keepalive = sr_try_alloc(sizeof(*keepalive));
    struct call *background =
        keepalive == NULL ? NULL : call_new_for(client, call->caller, keepalive);
    if (background == NULL) {
        sr_free(keepalive);
        call_fail_no_memory(call);
        return false;
    }
    *keepalive = (struct keepalive){.lease = lease, .call = background};
    sr_list_init(&keepalive->link);
    sr_list_init(&keepalive->waiters);
    sr_list_append(&client->keepalives, &keepalive->link);
    client->keepalive_count++;
    background->cleanup = free_keepalive;
    sleep_until_due(background, ttl_seconds, sent_ms);
    if (sent_ms <= client->replacement.promoted_ms) { /* the predecessor may have responded */
        call_finish(background);
    }
    return true;
}

void keepalive_stop(struct strongroom *client, int64_t lease)
{
    struct keepalive *keepalive = find_keepalive(client, lease);
    call_drop(keepalive == NULL ? NULL : keepalive->call);
}

void keepalive_fail(struct strongroom *client, int64_t lease, const char *reason)
{
    struct keepalive *keepalive = find_keepalive(client, lease);
    if (keepalive != NULL) {
        call_fail(keepalive->call, STRONGROOM_EXPIRED, "%s", reason);
        call_drop(keepalive->call);
    }
}

void keepalive_await_verification(struct call *call, int64_t lease, call_step *then)
{
    struct keepalive *keepalive = find_keepalive(call->client, lease);
    if (keepalive != NULL) {
        call_park(call, &keepalive->waiters, CALL_NEVER, then);
    } else {
        call_fail(call, STRONGROOM_EXPIRED, "this client does not keep the lease alive");
    }
}

void keepalive_verify_all(struct strongroom *client)
{
    sr_list_each (at, &client->keepalives) {
        struct keepalive *keepalive = sr_container(at, struct keepalive, link);
        if (keepalive->call->state == CALL_PARKED) {
            call_finish(keepalive->call);
        }
        sr_list_each (waiter, &keepalive->waiters) {
            if (call_of(waiter)->is_background) {
                call_finish(call_of(waiter));
            }
        }
    }
}

void keepalive_stop_all(struct strongroom *client)
{
    sr_list_each (at, &client->keepalives) {
        call_drop(sr_container(at, struct keepalive, link)->call);
    }
}

int64_t keepalive_left_ms(struct strongroom *client, int64_t lease)
{
    const struct keepalive *keepalive = find_keepalive(client, lease);
    client_read_clock(client);
    return keepalive == NULL || keepalive->call->deadline_ms < client->now_ms
               ? 0
               : (int64_t)(keepalive->call->deadline_ms - client->now_ms);
}

int64_t strongroom_lease_left_ms(struct strongroom *client, int64_t lease)
{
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
    struct keepalive *keepalive = call == NULL ? NULL : find_keepalive(client, lease);
    if (keepalive != NULL) {
        call_park(call, &keepalive->waiters, CALL_NEVER, NULL);
    } else if (call != NULL) {
        call_fail(call, STRONGROOM_EXPIRED, "this client does not keep the lease alive");
    }
    return call_run(client, call, ret);
}
