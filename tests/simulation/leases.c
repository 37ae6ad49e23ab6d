/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/simulation/leases.h"

#include <stdio.h>

#include "base/check.h"
#include "proto/command.h"
#include "proto/limits.h"
#include "storage/mvcc/leases.h"
#include "storage/mvcc/mvcc.h"
#include "tests/simulation/world.h"

#define TTL_NS (SR_LEASE_TTL_MIN * 1000 * WORLD_MS)
/* The leader's clock may be half a percent too fast, and counts whole milliseconds. */
#define PROMISED_NS (TTL_NS - TTL_NS / 200 - 2 * WORLD_MS)
#define PATIENCE_NS (1000 * WORLD_MS)

/* ---- What holders do ---- */

static const char *key_of(const struct lease_holder *holder)
{
    static char key[32];
    snprintf(key, sizeof(key), "lease-%lld", (long long)holder->id);
    return key;
}

/* Any member that can be asked now; NULL: none. */
static struct member *any_member(struct world *world)
{
    struct member *member = &world->members[world_random(world, world->count)];
    return member_serves(member) ? member : NULL;
}

static void propose(struct world *world, struct member *member, Strongroom__Command *command)
{
    struct sr_proposal *proposal = sr_zalloc(sizeof(*proposal));
    command->origin = LEASES_ORIGIN;
    command->user = users_root(world);
    command->sequence = ++world->leases.sequence;
    proposal->origin = command->origin;
    proposal->sequence = command->sequence;
    sr_check(sr_command_pack(command, &proposal->command) == SR_API_NONE);
    member_propose(member, proposal);
}

static void grant(struct world *world, struct lease_holder *holder, struct member *member)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Strongroom__LeaseChange change = STRONGROOM__LEASE_CHANGE__INIT;
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    *holder = (struct lease_holder){.id = ++world->leases.last_id};
    holder->until_ns = world->now_ns + world_random(world, 8000 * WORLD_MS);
    request.id = holder->id;
    request.ttl = SR_LEASE_TTL_MIN;
    change.change_case = STRONGROOM__LEASE_CHANGE__CHANGE_GRANT;
    change.grant = &request;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_LEASE;
    command.lease = &change;
    propose(world, member, &command);
}

static void put(struct world *world, const struct lease_holder *holder, struct member *member)
{
    char key[32];
    int size = snprintf(key, sizeof(key), "%s", key_of(holder));
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    request.key = (ProtobufCBinaryData){(size_t)size, (uint8_t *)key};
    request.lease = holder->id;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_PUT;
    command.put = &request;
    propose(world, member, &command);
}

static void renew(struct world *world, struct lease_holder *holder, struct member *member)
{
    struct sr_read *read = sr_zalloc(sizeof(*read));
    holder->sequence = ++world->leases.sequence;
    holder->asked_ns = world->now_ns;
    read->origin = member->origin;
    read->sequence = holder->sequence;
    read->renews = true;
    read->lease_count = 1;
    read->leases = sr_calloc(1, sizeof(*read->leases));
    read->leases[0].id = holder->id;
    member_read(member, read);
}

static void act(struct world *world, struct lease_holder *holder)
{
    struct member *member = any_member(world);
    holder->at_ns = world->now_ns + 50 * WORLD_MS + world_random(world, 300 * WORLD_MS);
    if (member == NULL || world->leases.leaving) {
        return;
    }
    if (holder->id == 0) {
        grant(world, holder, member);
        holder->at_ns = world->now_ns + 50 * WORLD_MS;
    } else if (holder->began_ns != 0 && holder->told_ns == 0 && world_chance(world, 2)) {
        put(world, holder, member);
    } else if (world->now_ns < holder->until_ns &&
               (holder->sequence == 0 || world->now_ns > holder->asked_ns + PATIENCE_NS)) {
        renew(world, holder, member);
    } else if (holder->began_ns == 0 && world->now_ns > holder->until_ns) {
        holder->id = 0; /* it has ended, or was never granted */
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

/* ---- What they are told ---- */

void leases_told(struct member *member, const struct sr_read *read, bool good)
{
    struct world *world = member->world;
    struct lease_holder *holder = NULL;
    for (size_t i = 0; i < LEASES_HOLDERS; i++) {
        if (world->leases.list[i].sequence == read->sequence) {
            holder = &world->leases.list[i];
        }
    }
    if (holder == NULL || !member->alive || read->origin != member->origin) {
        return;
    }
    holder->sequence = 0;
    struct sr_lease lease;
    bool exists = sr_lease_find(member->store, holder->id, &lease);
    if (good && exists && read->leases[0].left_ms > 0) {
        holder->told_ns = holder->asked_ns + PROMISED_NS;
        world->leases.renewed++;
    }
    if (good && !exists && holder->began_ns != 0 && holder->began_ns < holder->asked_ns) {
        world_violate(world, "P2: member %zu does not know lease %lld, which lives", member->at + 1,
                      (long long)holder->id);
    }
}

/* ---- The rule ---- */

static bool has_key(struct member *member, const struct lease_holder *holder)
{
    struct sr_view *view = NULL;
    struct sr_version version;
    struct sr_err err;
    sr_check(sr_view_open(member->store, &view, &err) == SR_OK);
    int status = sr_view_get(view, sr_bytes_of(key_of(holder)), INT64_MAX, &version, &err);
    sr_view_close(view);
    return status == SR_OK;
}

static void look_at(struct member *member, struct lease_holder *holder, bool is_newest)
{
    struct world *world = member->world;
    struct sr_lease lease;
    if (sr_lease_find(member->store, holder->id, &lease)) {
        holder->began_ns = is_newest && holder->began_ns == 0 ? world->now_ns : holder->began_ns;
        return;
    }
    if (has_key(member, holder)) {
        world_violate(world, "member %zu has the key of lease %lld, but not the lease",
                      member->at + 1, (long long)holder->id);
    }
    if (!is_newest || holder->began_ns == 0) {
        return;
    }
    world_trace(world, "lease %lld ends", (long long)holder->id);
    if (world->now_ns < holder->told_ns) {
        world_violate(world, "lease %lld ends %llu ms too early", (long long)holder->id,
                      (unsigned long long)((holder->told_ns - world->now_ns) / WORLD_MS));
    }
    world->leases.ended++;
    holder->began_ns = 0;
    holder->until_ns = 0;
}

void leases_applied(struct member *member)
{
    struct leases *leases = &member->world->leases;
    uint64_t index = sr_store_applied_index(member->store);
    bool is_newest = index > leases->newest;
    leases->newest = is_newest ? index : leases->newest;
    for (size_t i = 0; i < LEASES_HOLDERS; i++) {
        if (leases->list[i].id != 0) {
            look_at(member, &leases->list[i], is_newest);
        }
    }
}

bool leases_rest(const struct world *world)
{
    for (size_t i = 0; i < LEASES_HOLDERS; i++) {
        if (world->leases.list[i].began_ns != 0) {
            return false;
        }
    }
    return true;
}
