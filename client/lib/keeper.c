/* SPDX-License-Identifier: Apache-2.0
 *
 * A keeper is a chore that sleeps and renews in turns. The time of a lease counts from the moment
 * that we asked, and the leader's from a later one. So we give a lease up before the cluster does.
 */
#include "client/lib/keeper.h"

#include "proto/lease.pb-c.h"

#define KEEPERS_MAX     16384
#define PAUSE_MS        200 /* after a renewal that was refused */
#define TTL_SECONDS_MAX INT64_C(9000000000)

static const struct method method_renew = {"/etcdserverpb.Lease/LeaseKeepAlive",
                                           &etcdserverpb__lease_keep_alive_response__descriptor};

struct keeper {
    struct sr_list link;
    int64_t lease;
    struct call *call; /* its deadline is the end of the lease */
    struct sr_list waiters;
};

static struct keeper *find_keeper(struct strongroom *client, int64_t lease)
{
    sr_list_each (at, &client->keepers) {
        if (sr_container(at, struct keeper, link)->lease == lease) {
            return sr_container(at, struct keeper, link);
        }
    }
    return NULL;
}

void keeper_renew(struct call *call, int64_t lease, call_step *then)
{
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = lease;
    call_send(call, &method_renew, CALL_LEASED_WRITE | (call->is_chore ? CALL_URGENT : 0),
              &request.base, then);
}

bool keeper_take_renewal(struct call *call)
{
    const Etcdserverpb__LeaseKeepAliveResponse *response = call->response;
    call->result.lease = call_is_ok(call) ? response->id : 0;
    if (call_is_ok(call) && response->ttl <= 0) {
        call_fail(call, STRONGROOM_NOT_FOUND, "there is no such lease");
    } else if (call_is_ok(call)) {
        call->result.ttl_seconds = response->ttl;
    }
    return call_is_ok(call);
}

static call_step on_renewed;

static void on_due(struct call *call)
{
    if (call_is_ok(call)) {
        keeper_renew(call, ((struct keeper *)call->task)->lease, on_renewed);
    }
}

static void sleep_until_due(struct call *call, int64_t ttl_seconds, uint64_t asked_ms)
{
    uint64_t ttl_ms =
        (uint64_t)(ttl_seconds < TTL_SECONDS_MAX ? ttl_seconds : TTL_SECONDS_MAX) * 1000;
    call->deadline_ms = asked_ms + ttl_ms - ttl_ms / 100; /* the clocks may drift */
    call_park(call, NULL, asked_ms + ttl_ms / 3, on_due);
}

static void on_renewed(struct call *call)
{
    if (keeper_take_renewal(call)) {
        sleep_until_due(call, call->result.ttl_seconds, call->attempt.sent_ms);
    } else if (call->result.code != STRONGROOM_NOT_FOUND &&
               call->result.code != STRONGROOM_TIMEOUT) {
        call_park(call, NULL, call->client->now_ms + PAUSE_MS, on_due);
    }
}

static void end_keeper(struct call *call)
{
    struct keeper *keeper = call->task;
    sr_list_each (at, &keeper->waiters) {
        call_fail(call_of(at), STRONGROOM_EXPIRED, "the lease is no longer renewed: %s",
                  call_is_ok(call) ? "this client gave it up" : call->message);
    }
    sr_list_remove(&keeper->link);
    call->client->keeper_count--;
    sr_free(keeper);
}

bool keeper_start(struct call *call, int64_t lease, int64_t ttl_seconds, uint64_t asked_ms)
{
    struct strongroom *client = call->client;
    if (client->is_shut_down || find_keeper(client, lease) != NULL) {
        return true;
    }
    if (client->keeper_count == KEEPERS_MAX) {
        call_fail(call, STRONGROOM_LIMIT, "a client keeps at most %d leases alive", KEEPERS_MAX);
        return false;
    }
    struct keeper *keeper = sr_try_alloc(sizeof(*keeper));
    struct call *chore = keeper == NULL ? NULL : call_new(client, keeper);
    if (chore == NULL) {
        sr_free(keeper);
        call_fail_no_memory(call);
        return false;
    }
    *keeper = (struct keeper){.lease = lease, .call = chore};
    sr_list_init(&keeper->link);
    sr_list_init(&keeper->waiters);
    sr_list_append(&client->keepers, &keeper->link);
    client->keeper_count++;
    chore->cleanup = end_keeper;
    sleep_until_due(chore, ttl_seconds, asked_ms);
    return true;
}

void keeper_stop(struct strongroom *client, int64_t lease)
{
    struct keeper *keeper = find_keeper(client, lease);
    call_drop(keeper == NULL ? NULL : keeper->call);
}

void keeper_stop_all(struct strongroom *client)
{
    sr_list_each (at, &client->keepers) {
        call_drop(sr_container(at, struct keeper, link)->call);
    }
}

int64_t keeper_left_ms(struct strongroom *client, int64_t lease)
{
    const struct keeper *keeper = find_keeper(client, lease);
    client_read_clock(client);
    return keeper == NULL || keeper->call->deadline_ms < client->now_ms
               ? 0
               : (int64_t)(keeper->call->deadline_ms - client->now_ms);
}

int64_t strongroom_lease_left_ms(struct strongroom *client, int64_t lease)
{
    client_lock(client);
    int64_t left_ms = keeper_left_ms(client, lease);
    client_unlock(client);
    return left_ms;
}

enum strongroom_code strongroom_lease_wait(struct strongroom *client, int64_t lease,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    struct keeper *keeper = call == NULL ? NULL : find_keeper(client, lease);
    if (keeper != NULL) {
        call_park(call, &keeper->waiters, CALL_NEVER, NULL);
    } else if (call != NULL) {
        call_fail(call, STRONGROOM_EXPIRED, "this client does not keep the lease alive");
    }
    return call_run(client, call, ret);
}
