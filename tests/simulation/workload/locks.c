/* SPDX-License-Identifier: Apache-2.0
 *
 * Acquires, holds, and releases the lock. The checker uses only responses and the leases of the
 * model, so it does not depend on how node/api/lock/queue.c keeps its queue.
 */
#include "tests/simulation/workload/locks.h"

#include <string.h>

#include "proto/election.pb-c.h"
#include "proto/lock.pb-c.h"
#include "tests/simulation/world.h"

#define TIMEOUT_NS (2000 * WORLD_MS)

static uint8_t name_bytes[] = "lock";
static const ProtobufCBinaryData name = {sizeof(name_bytes) - 1, name_bytes};

static size_t number_of(const struct world *world, const struct locker *locker)
{
    return (size_t)(locker - world->locks.list);
}

static void set(struct world *world, struct locker *locker, enum locker_state state,
                uint64_t within_ns)
{
    locker->state = state;
    locker->at_ns = world->now_ns + 1 + world_skewed(world, 0, within_ns);
}

/* ---- Invariant ---- */

static bool holds(const struct world *world, const struct locker *locker)
{
    return locker->state == LOCKER_HOLDS && leases_exists(world, locker->lease);
}

static void acquired(struct world *world, struct locker *locker, ProtobufCBinaryData key)
{
    sr_check(key.len <= sizeof(locker->key));
    memcpy(locker->key, key.data, key.len);
    locker->key_size = key.len;
    world->locks.counts.acquired++;
    world_trace(world, "locker %zu holds the lock with lease %lld", number_of(world, locker),
                (long long)locker->lease);
    set(world, locker, LOCKER_HOLDS, 1500 * WORLD_MS);
    for (size_t i = 0; i < LOCKS_CLIENTS; i++) {
        const struct locker *other = &world->locks.list[i];
        if (other != locker && holds(world, other) && holds(world, locker)) {
            world_violate(world, "two clients hold the lock, with the live leases %lld and %lld",
                          (long long)other->lease, (long long)locker->lease);
        }
    }
}

/* Handles a response reporting that @locker is not first in the queue. */
static void deposed(struct world *world, struct locker *locker)
{
    if (holds(world, locker)) {
        world_violate(world, "the lock is taken from its holder, whose lease %lld is alive",
                      (long long)locker->lease);
    }
    set(world, locker, LOCKER_IDLE, 300 * WORLD_MS);
}

/* ---- Responses ---- */

static void on_locked(struct world *world, void *arg, const void *message)
{
    acquired(world, arg, ((const V3lockpb__LockResponse *)message)->key);
}

static void on_elected(struct world *world, void *arg, const void *message)
{
    const V3electionpb__LeaderKey *leader =
        ((const V3electionpb__CampaignResponse *)message)->leader;
    ((struct locker *)arg)->revision = leader->rev;
    acquired(world, arg, leader->key);
}

static void on_proclaimed(struct world *world, void *arg, const void *message)
{
    (void)message;
    set(world, arg, LOCKER_HOLDS, 500 * WORLD_MS);
}

static void on_leader(struct world *world, void *arg, const void *message)
{
    const Mvccpb__KeyValue *kv = ((const V3electionpb__LeaderResponse *)message)->kv;
    struct locker *locker = arg;
    if (kv->lease == locker->lease) {
        set(world, locker, LOCKER_HOLDS, 500 * WORLD_MS);
    } else {
        deposed(world, locker);
    }
}

static void on_released(struct world *world, void *arg, const void *message)
{
    struct locker *locker = arg;
    (void)message;
    /* The planted bug: the client continues to use the lock. */
    bool continues = world_has_bug(world, WORLD_BUG_EARLY_UNLOCK) && !locker->campaigns;
    set(world, locker, continues ? LOCKER_HOLDS : LOCKER_IDLE, 1000 * WORLD_MS);
}

static void on_error(struct world *world, void *arg, enum sr_api_error error, const char *text)
{
    struct locker *locker = arg;
    if (error == SR_API_WAIT_REJECTED) { /* it has the text with which the watcher was canceled */
        error = sr_api_error_of_etcd_text(text);
    }
    enum sr_grpc_code code = sr_api_error_code(error);
    if (error == SR_API_LEASE_NOT_FOUND || error == SR_API_LOCK_EXPIRED ||
        error == SR_API_ELECTION_NOT_LEADER || error == SR_API_ELECTION_NO_LEADER) {
        deposed(world, locker);
        return;
    }
    if (!rpc_is_transient(error) && code != SR_GRPC_UNAVAILABLE) {
        world_violate(world, "a call of locker %zu fails: %s", number_of(world, locker), text);
    }
    if (locker->state == LOCKER_RELEASES && !locker->campaigns) {
        locker->spent_lease = locker->lease;
    }
    world->locks.counts.retried +=
        locker->state == LOCKER_ACQUIRES && rpc_is_outcome_unknown(error);
    if (error != SR_API_DEADLINE || world_chance(world, 2)) {
        locker->member = world_any_member(world);
    }
    set(world, locker, locker->state, error == SR_API_DEADLINE ? 5 * WORLD_MS : 500 * WORLD_MS);
}

/* ---- Requests ---- */

static void call(struct world *world, struct locker *locker, struct rpc_request request)
{
    /* A deadline that passes while the first write of the call is being committed. */
    bool is_short = locker->state == LOCKER_ACQUIRES && world_chance(world, 2);
    request.timeout_ns = is_short ? 1 + world_random(world, 2 * world->network.delay_max_ns)
                                  : TIMEOUT_NS + world_random(world, 4 * TIMEOUT_NS);
    request.member = locker->member;
    request.on_error = on_error;
    request.arg = locker;
    rpc_start(world, &locker->call, &request);
}

static void acquire(struct world *world, struct locker *locker)
{
    V3lockpb__LockRequest lock = V3LOCKPB__LOCK_REQUEST__INIT;
    V3electionpb__CampaignRequest campaign = V3ELECTIONPB__CAMPAIGN_REQUEST__INIT;
    lock.name = campaign.name = name;
    lock.lease = campaign.lease = locker->lease;
    campaign.value = (ProtobufCBinaryData){world_random(world, 2), name_bytes};
    call(world, locker,
         locker->campaigns
             ? (struct rpc_request){.path = "/v3electionpb.Election/Campaign",
                                    .message = &campaign.base,
                                    .response = &v3electionpb__campaign_response__descriptor,
                                    .on_response = on_elected}
             : (struct rpc_request){.path = "/v3lockpb.Lock/Lock",
                                    .message = &lock.base,
                                    .response = &v3lockpb__lock_response__descriptor,
                                    .on_response = on_locked});
}

static V3electionpb__LeaderKey leader_key(struct locker *locker)
{
    V3electionpb__LeaderKey leader = V3ELECTIONPB__LEADER_KEY__INIT;
    leader.name = name;
    leader.key = (ProtobufCBinaryData){locker->key_size, locker->key};
    leader.rev = locker->revision;
    leader.lease = locker->lease;
    return leader;
}

static void use(struct world *world, struct locker *locker)
{
    V3electionpb__LeaderKey leader = leader_key(locker);
    V3electionpb__ProclaimRequest proclaim = V3ELECTIONPB__PROCLAIM_REQUEST__INIT;
    V3electionpb__LeaderRequest query = V3ELECTIONPB__LEADER_REQUEST__INIT;
    proclaim.leader = &leader;
    proclaim.value = query.name = name;
    call(world, locker,
         world_chance(world, 2)
             ? (struct rpc_request){.path = "/v3electionpb.Election/Proclaim",
                                    .message = &proclaim.base,
                                    .response = &v3electionpb__proclaim_response__descriptor,
                                    .on_response = on_proclaimed}
             : (struct rpc_request){.path = "/v3electionpb.Election/Leader",
                                    .message = &query.base,
                                    .response = &v3electionpb__leader_response__descriptor,
                                    .on_response = on_leader});
}

static void release(struct world *world, struct locker *locker)
{
    V3electionpb__LeaderKey leader = leader_key(locker);
    V3electionpb__ResignRequest resign = V3ELECTIONPB__RESIGN_REQUEST__INIT;
    V3lockpb__UnlockRequest unlock = V3LOCKPB__UNLOCK_REQUEST__INIT;
    resign.leader = &leader;
    unlock.key = leader.key;
    call(world, locker,
         locker->campaigns
             ? (struct rpc_request){.path = "/v3electionpb.Election/Resign",
                                    .message = &resign.base,
                                    .response = &v3electionpb__resign_response__descriptor,
                                    .on_response = on_released}
             : (struct rpc_request){.path = "/v3lockpb.Lock/Unlock",
                                    .message = &unlock.base,
                                    .response = &v3lockpb__unlock_response__descriptor,
                                    .on_response = on_released});
}

/* ---- Scheduling ---- */

static void begin(struct world *world, struct locker *locker)
{
    const struct lease_holder *holder = &world->leases.list[number_of(world, locker)];
    if (!holder->is_granted || holder->id == locker->spent_lease) {
        set(world, locker, LOCKER_IDLE, 2000 * WORLD_MS);
        return;
    }
    locker->state = LOCKER_ACQUIRES;
    locker->lease = holder->id;
    locker->campaigns = world_chance(world, 2);
    locker->member = world_any_member(world);
    acquire(world, locker);
}

static void act(struct world *world, struct locker *locker)
{
    if (locker->state == LOCKER_IDLE) {
        begin(world, locker);
    } else if (locker->state == LOCKER_ACQUIRES) {
        acquire(world, locker);
    } else if (locker->state == LOCKER_HOLDS && locker->campaigns && world_chance(world, 2)) {
        use(world, locker);
    } else {
        locker->state = LOCKER_RELEASES;
        release(world, locker);
    }
}

uint64_t locks_next(const struct world *world)
{
    uint64_t next = WORLD_NEVER;
    for (size_t i = 0; i < LOCKS_CLIENTS; i++) {
        if (world->locks.list[i].call == NULL) {
            world_earlier(&next, world->locks.list[i].at_ns);
        }
    }
    return next;
}

void locks_step(struct world *world)
{
    for (size_t i = 0; i < LOCKS_CLIENTS; i++) {
        struct locker *locker = &world->locks.list[i];
        if (locker->call == NULL && locker->at_ns <= world->now_ns) {
            act(world, locker);
        }
    }
}

bool locks_rest(const struct world *world)
{
    bool rest = true;
    for (size_t i = 0; i < LOCKS_CLIENTS; i++) {
        rest = rest && world->locks.list[i].state == LOCKER_IDLE;
    }
    return rest;
}
