/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a background call per lease that alternately sleeps and renews, after a third of the TTL.
 * That leaves two thirds for retries and an election.
 *
 * Invariants:
 * 1. The client counts the TTL from when it sent the request and the leader from a later time, so
 *    the client always considers a lease expired before the cluster does.
 * 2. The deadline of the call is that expiry. So the tick that times it out ends the keepalive, and
 *    no other timer is needed.
 * 3. A keepalive lives exactly as long as its call. However that ends, its cleanup fails the
 *    waiters with EXPIRED.
 *
 * The steps run in the loop, with the mutex. Nothing is renewed while no thread runs the loop.
 */
#include "client/lib/cluster/keepalive.h"

#include "proto/lease.pb-c.h"

#define KEEPALIVES_MAX  16384
#define PAUSE_MS        200 /* after a rejected renewal */
#define TTL_SECONDS_MAX INT64_C(9000000000)

struct keepalive {
    struct sr_list link;
    int64_t lease;
    struct call *call;      /* its deadline is the lease's expiry */
    struct sr_list waiters; /* of keepalive_wait */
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
    /* The protocol reports a missing lease by its TTL, and not by an error. */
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
    sr_check(ttl_seconds > 0);
    /* The TTL is the server's, and the limit keeps the deadline from overflowing. */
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
        /* The lease is still valid, and the cause, such as a rejected token, may pass before it
         * expires. */
        call_park(call, NULL, call->client->now_ms + PAUSE_MS, on_due);
    }
}

static void free_keepalive(struct call *call)
{
    struct keepalive *keepalive = call->task;
    sr_check(keepalive->call == call && call->client->keepalive_count > 0);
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
    /* After a shutdown, leases are left to expire. */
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
        /* The step never runs. This only sets the message that the cleanup passes to the
         * waiters. */
        call_fail(keepalive->call, STRONGROOM_EXPIRED, "%s", reason);
        call_drop(keepalive->call);
    }
}

void keepalive_wait(struct call *call, int64_t lease, call_step *then)
{
    sr_check(call->state == CALL_HELD);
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
        /* A renewal that is under way goes to the new cluster anyway. */
        if (keepalive->call->state == CALL_PARKED) {
            call_finish(keepalive->call);
        }
        sr_list_each (waiter, &keepalive->waiters) {
            /* These are the guards of locks (api/lock.c). The application waits only for the
             * end. */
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
    /* The process may have been paused since the clock was read, and the result is a guarantee. */
    client_read_clock(client);
    return keepalive == NULL || keepalive->call->deadline_ms < client->now_ms
               ? 0
               : (int64_t)(keepalive->call->deadline_ms - client->now_ms);
}
