/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks each promise about a lease against the log, both when the client receives it and when the
 * lease ends: either may come first.
 */
#include "tests/simulation/workload/leases.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "proto/lease.pb-c.h"
#include "proto/limits.h"
#include "storage/mvcc/mvcc.h"
#include "tests/simulation/world.h"

#define SECOND_NS  (1000 * WORLD_MS)
#define TIMEOUT_NS SECOND_NS

/* ---- Invariant ---- */

static struct lease_record *record_of(const struct world *world, int64_t id)
{
    sr_check(id >= 1 && (size_t)id <= world->leases.record_count);
    return &world->leases.records[id - 1];
}

static const char *key_of(int64_t id)
{
    static char key[32];
    snprintf(key, sizeof(key), "lease-%lld", (long long)id);
    return key;
}

static void check_promise(struct world *world, int64_t id)
{
    const struct lease_record *record = record_of(world, id);
    if (record->ended_ns != 0 && record->ended_ns < record->promised_ns && !record->is_revoked) {
        world_violate(world, "lease %lld expires %llu ms too early: a response promised more",
                      (long long)id,
                      (unsigned long long)((record->promised_ns - record->ended_ns) / WORLD_MS));
    }
}

/* A request that was sent at @sent_ns got the response that the lease has @ttl seconds left. */
static void promise(struct world *world, int64_t id, uint64_t sent_ns, int64_t ttl)
{
    struct lease_record *record = record_of(world, id);
    uint64_t ttl_ns = (uint64_t)ttl * SECOND_NS;
    /* The leader's clock may be half a percent too fast, and counts whole milliseconds. */
    uint64_t until_ns = sent_ns + ttl_ns - ttl_ns / 200 - 2 * WORLD_MS;
    if (record->ended_ns != 0 && record->ended_ns < sent_ns) {
        world_violate(world, "lease %lld is reported as alive, but ended before the request",
                      (long long)id);
    }
    record->promised_ns = until_ns > record->promised_ns ? until_ns : record->promised_ns;
    check_promise(world, id);
}

/* Checks a response reporting that a lease with an acknowledged grant does not exist. */
static void check_gone(struct world *world, int64_t id)
{
    if (record_of(world, id)->ended_ns == 0) {
        world_violate(world, "P2: lease %lld is reported as expired, but is alive", (long long)id);
    }
}

void leases_granted(struct world *world, int64_t id)
{
    record_of(world, id)->exists = true;
}

void leases_ended(struct world *world, int64_t id, bool is_revoked)
{
    struct lease_record *record = record_of(world, id);
    world_trace(world, "lease %lld ends", (long long)id);
    record->exists = false;
    record->is_revoked = is_revoked;
    record->ended_ns = world->now_ns;
    record->ended_index = world->check.last + 1;
    world->leases.ended++;
    check_promise(world, id);
}

bool leases_exists(const struct world *world, int64_t id)
{
    return record_of(world, id)->exists;
}

static bool has_key(struct member *member, int64_t id)
{
    struct sr_view *view = NULL;
    struct sr_version version;
    struct sr_err err;
    sr_check(sr_view_open(member->store, &view, &err) == SR_OK);
    int status = sr_view_get(view, sr_bytes_of(key_of(id)), INT64_MAX, &version, &err);
    sr_view_close(view);
    return status == SR_OK;
}

void leases_applied(struct member *member)
{
    const struct leases *leases = &member->world->leases;
    uint64_t index = sr_store_applied_index(member->store);
    for (size_t i = 0; i < leases->record_count; i++) {
        if (leases->records[i].ended_index == index && has_key(member, (int64_t)i + 1)) {
            world_violate(member->world, "member %zu has the key of lease %zu, but not the lease",
                          member->at + 1, i + 1);
        }
    }
}

bool leases_rest(const struct world *world)
{
    for (size_t i = 0; i < world->leases.record_count; i++) {
        if (world->leases.records[i].exists) {
            return false;
        }
    }
    return true;
}

/* ---- Responses ---- */

static void close_stream(struct lease_holder *holder)
{
    rpc_cancel(&holder->stream);
    holder->sent = 0;
}

static void forget(struct lease_holder *holder)
{
    close_stream(holder);
    rpc_cancel(&holder->call);
    *holder = (struct lease_holder){.at_ns = holder->at_ns};
}

static void on_error(struct world *world, void *arg, enum sr_api_error error, const char *text)
{
    struct lease_holder *holder = arg;
    holder->sent = holder->stream == NULL ? 0 : holder->sent;
    if (error == SR_API_LEASE_NOT_FOUND) {
        check_gone(world, holder->id);
    } else if (!rpc_is_transient(error)) {
        world_violate(world, "a call about lease %lld fails: %s", (long long)holder->id, text);
    }
    if (error == SR_API_LEASE_NOT_FOUND || !holder->is_granted) {
        forget(holder);
    }
}

static void on_granted(struct world *world, void *arg, const void *message)
{
    const Etcdserverpb__LeaseGrantResponse *response = message;
    struct lease_holder *holder = arg;
    holder->is_granted = true;
    promise(world, holder->id, holder->called_ns, response->ttl);
}

static void on_put(struct world *world, void *arg, const void *message)
{
    (void)world;
    (void)message;
    ((struct lease_holder *)arg)->has_key = true;
}

static void on_revoked(struct world *world, void *arg, const void *message)
{
    struct lease_holder *holder = arg;
    (void)message;
    check_gone(world, holder->id);
    forget(holder);
}

static void on_time_to_live(struct world *world, void *arg, const void *message)
{
    const Etcdserverpb__LeaseTimeToLiveResponse *response = message;
    struct lease_holder *holder = arg;
    if (response->ttl >= 0) {
        promise(world, holder->id, holder->called_ns, response->ttl);
    } else {
        check_gone(world, holder->id);
        forget(holder);
    }
}

static void on_renewed(struct world *world, void *arg, const void *message)
{
    const Etcdserverpb__LeaseKeepAliveResponse *response = message;
    struct lease_holder *holder = arg;
    if (holder->sent == 0 || response->id != holder->id) {
        world_violate(world, "lease %lld gets an unexpected keepalive response",
                      (long long)holder->id);
    } else if (response->ttl > 0) {
        promise(world, holder->id, holder->sent_ns[0], response->ttl);
        memmove(holder->sent_ns, holder->sent_ns + 1, --holder->sent * sizeof(uint64_t));
        world->leases.renewed++;
    } else {
        check_gone(world, holder->id);
        forget(holder);
    }
}

/* ---- Requests ---- */

static void call(struct world *world, struct lease_holder *holder, struct rpc_request request)
{
    request.member = world_any_member(world);
    request.timeout_ns = TIMEOUT_NS;
    request.on_error = on_error;
    request.arg = holder;
    holder->called_ns = world->now_ns;
    rpc_start(world, &holder->call, &request);
}

static void grant(struct world *world, struct lease_holder *holder)
{
    struct leases *leases = &world->leases;
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    leases->records =
        sr_realloc(leases->records, (leases->record_count + 1) * sizeof(*leases->records));
    leases->records[leases->record_count++] = (struct lease_record){0};
    request.id = holder->id = (int64_t)leases->record_count;
    request.ttl = holder->ttl = SR_LEASE_TTL_MIN + (int64_t)world_skewed(world, 0, 4);
    /* A few leases outlive several leaders. */
    holder->until_ns =
        world->now_ns +
        (world_chance(world, 5) ? 30 * SECOND_NS : world_skewed(world, 0, 10 * SECOND_NS));
    call(world, holder,
         (struct rpc_request){.path = "/etcdserverpb.Lease/LeaseGrant",
                              .message = &request.base,
                              .response = &etcdserverpb__lease_grant_response__descriptor,
                              .on_response = on_granted});
}

static void put(struct world *world, struct lease_holder *holder)
{
    char key[32];
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key.len = (size_t)snprintf(key, sizeof(key), "%s", key_of(holder->id));
    request.key.data = (uint8_t *)key;
    request.lease = holder->id;
    call(world, holder,
         (struct rpc_request){.path = "/etcdserverpb.KV/Put",
                              .message = &request.base,
                              .response = &etcdserverpb__put_response__descriptor,
                              .on_response = on_put});
}

static void revoke_lease(struct world *world, struct lease_holder *holder)
{
    Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    request.id = holder->id;
    call(world, holder,
         (struct rpc_request){.path = "/etcdserverpb.Lease/LeaseRevoke",
                              .message = &request.base,
                              .response = &etcdserverpb__lease_revoke_response__descriptor,
                              .on_response = on_revoked});
}

static void request_time_to_live(struct world *world, struct lease_holder *holder)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    request.id = holder->id;
    call(world, holder,
         (struct rpc_request){.path = "/etcdserverpb.Lease/LeaseTimeToLive",
                              .message = &request.base,
                              .response = &etcdserverpb__lease_time_to_live_response__descriptor,
                              .on_response = on_time_to_live});
}

static void renew(struct world *world, struct lease_holder *holder)
{
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = holder->id;
    bool is_stuck = holder->sent > 0 && holder->sent_ns[0] + TIMEOUT_NS < world->now_ns;
    if (is_stuck || (holder->sent == 0 && world_chance(world, 4))) {
        close_stream(holder);
    }
    if (holder->sent == LEASES_IN_FLIGHT) {
        return;
    }
    holder->sent_ns[holder->sent++] = world->now_ns;
    if (holder->stream != NULL) {
        rpc_send(holder->stream, &request.base);
        return;
    }
    rpc_start(
        world, &holder->stream,
        &(struct rpc_request){.member = world_any_member(world),
                              .path = "/etcdserverpb.Lease/LeaseKeepAlive",
                              .message = &request.base,
                              .response = &etcdserverpb__lease_keep_alive_response__descriptor,
                              .on_response = on_renewed,
                              .on_error = on_error,
                              .arg = holder});
}

/* ---- Scheduling ---- */

/* Up to a round trip between members. */
static uint64_t soon(struct world *world)
{
    return world->now_ns + 1 + world_skewed(world, 0, 2 * world->network.delay_max_ns);
}

void leases_expiring(struct world *world, int64_t id)
{
    for (size_t i = 0; i < LEASES_HOLDERS; i++) {
        struct lease_holder *holder = &world->leases.list[i];
        if (holder->id == id && holder->is_granted && !world_chance(world, 4)) {
            holder->late_renewals = 1 + (unsigned)world_random(world, 3);
            holder->at_ns = soon(world);
        }
    }
}

static void act(struct world *world, struct lease_holder *holder)
{
    holder->at_ns = world->now_ns + 100 * WORLD_MS + world_random(world, 800 * WORLD_MS);
    if (world->leases.leaving) {
        forget(holder);
    } else if (holder->late_renewals > 0) {
        holder->at_ns = --holder->late_renewals > 0 ? soon(world) : holder->at_ns;
        world->leases.renewed_late++;
        renew(world, holder);
        if (holder->call == NULL && world_chance(world, 4)) {
            request_time_to_live(world, holder);
        }
    } else if (holder->id == 0) {
        grant(world, holder);
    } else if (holder->is_granted && world->now_ns < holder->until_ns) {
        renew(world, holder);
        if (holder->call == NULL && !holder->has_key) {
            put(world, holder);
        }
    } else if (holder->call == NULL) {
        (world_chance(world, 20) ? revoke_lease : request_time_to_live)(world, holder);
    }
}

uint64_t leases_next(const struct world *world)
{
    uint64_t next = WORLD_NEVER;
    for (size_t i = 0; i < LEASES_HOLDERS; i++) {
        world_earlier(&next, world->leases.list[i].at_ns);
    }
    return next;
}

void leases_step(struct world *world)
{
    for (size_t i = 0; i < LEASES_HOLDERS; i++) {
        if (world->leases.list[i].at_ns <= world->now_ns) {
            act(world, &world->leases.list[i]);
        }
    }
}

void leases_close(struct leases *leases)
{
    sr_free(leases->records);
}
