/* SPDX-License-Identifier: Apache-2.0
 *
 * Does what node/daemon/promotion.c and the hellos of node/peer do
 * in a real node.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "node/failover/startup.h"
#include "proto/generation.h"
#include "proto/lineage.h"
#include "storage/state/cluster/cluster.h"
#include "tests/simulation/world.h"

void failover_close(struct world *world)
{
    for (size_t i = 0; i < FAILOVER_OPERATORS; i++) {
        operator_close(&world->failover.operators[i]);
    }
    for (size_t i = 0; i < world->failover.fork_count; i++) {
        sr_free(world->failover.forks[i].entries);
    }
}

/* ---- Members ---- */

int failover_member_starts(struct member *member, struct sr_raftlog_state *state,
                           struct sr_err *err)
{
    struct world *world = member->world;
    struct failover_counts *counts = &world->failover.counts;
    struct sr_failover_storage storage = {member->store, member->log, state};
    const Strongroom__Promotion *next = sr_lineage_last(member->place.lineage->successor);
    uint64_t before = member->place.current_cluster_id;
    if (next != NULL && next->voters[0] == member->id && world->faults.on &&
        world_chance(world, 2)) {
        member->disk.cut_after = 1 + (unsigned)world_random(world, 10);
    }
    int status = sr_failover_start(&member->place, &storage, NULL, err);
    member->is_fenced = status == SR_SUPERSEDED;
    counts->fenced += member->is_fenced;
    if (member->place.current_cluster_id != before) {
        bool is_source = sr_lineage_last(member->place.lineage->lineage)->voters[0] == member->id;
        counts->promotions += is_source;
        counts->followed += !is_source;
    }
    return status;
}

bool failover_would_learn_from(const struct member *member, const struct member *other)
{
    return member_serves(member) && member_serves(other) &&
           sr_lineage_successor(other->place.lineage->lineage, member->place.current_cluster_id) !=
               NULL &&
           membership_accepts(member, other->at);
}

/* Returns a copy of what in @lineage supersedes the cluster of @member, or NULL. */
static Strongroom__Lineage *verified_successor(struct member *member,
                                               const Strongroom__Lineage *lineage)
{
    const Strongroom__V1__LineageFile *file = member->place.lineage;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(member->store);
    struct sr_predecessor self = {
        .generation = sr_generation_of(membership, file->lineage, member->place.current_cluster_id),
        .proposal = file->proposal,
        .policy = &member->world->config.policy};
    return sr_verified_successor(&acceptor_verifier, &self, lineage, &(struct sr_err){0});
}

static bool is_successor(void *arg, const Strongroom__Lineage *lineage)
{
    SR_AUTO_PTR(sr_lineage_free) Strongroom__Lineage *successor = verified_successor(arg, lineage);
    return successor != NULL;
}

/* No simulated signature is forged, but a cluster does not trust the keys of removed members. */
static void ignore_successor(void *arg, const Strongroom__Generation *generation,
                             const char *reason)
{
    struct member *member = arg;
    (void)reason;
    world_trace(member->world, "member %zu ignores generation %" PRIu64, member->at + 1,
                generation->number);
}

struct sr_successor_checks failover_successor_checks(struct member *member)
{
    return (struct sr_successor_checks){
        .verify = is_successor, .ignore = ignore_successor, .arg = member};
}

void failover_supersede(struct member *member, const Strongroom__Lineage *lineage)
{
    Strongroom__V1__LineageFile file = *member->place.lineage;
    struct sr_err err = {0};
    file.successor = verified_successor(member, lineage);
    if (file.successor != NULL && member_serves(member)) {
        world_trace(member->world, "member %zu learns of a successor", member->at + 1);
        (void)sr_datadir_set_lineage(&member->place, &file, &err); /* may be repeated */
        (void)sr_err_set(&err, SR_SUPERSEDED, "the cluster has a successor");
        sr_core_fail(member->core, &err);
    }
    sr_lineage_free(file.successor);
}

static void exchange_hellos(struct world *world, struct member *member, struct member *other)
{
    if (failover_would_learn_from(member, other) && !disaster_separates(member, other) &&
        !world->network.links[member->at][other->at].cut &&
        !world->network.links[other->at][member->at].cut) {
        failover_supersede(member, other->place.lineage->lineage);
    }
}

/* ---- Scheduling ---- */

/* Gives a cluster without clients something to commit and to back up. */
static void write_record(struct world *world, struct member *member)
{
    uint8_t key = (uint8_t)('a' + world_random(world, 26));
    uint64_t value = world->now_ns;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    put.key = (ProtobufCBinaryData){sizeof(key), &key};
    put.value = (ProtobufCBinaryData){sizeof(value), (uint8_t *)&value};
    command.operation_case = STRONGROOM__COMMAND__OPERATION_PUT;
    command.put = &put;
    command.user = users_root(world);
    member_propose_own(member, &command);
}

uint64_t failover_next(const struct world *world)
{
    return world->failover.at_ns;
}

void failover_step(struct world *world)
{
    struct failover *failover = &world->failover;
    if (failover->at_ns > world->now_ns) {
        return;
    }
    failover->at_ns = world->now_ns + world_random(world, 60 * WORLD_MS);
    for (size_t i = 0; i < FAILOVER_OPERATORS; i++) {
        operator_step(world, &failover->operators[i]);
    }
    struct member *member = &world->members[world_random(world, world->count)];
    if (member_serves(member) && !member_has_clients(member) && world_chance(world, 8)) {
        write_record(world, member);
    }
    for (size_t i = 0; i < world->count; i++) {
        exchange_hellos(world, member, &world->members[i]);
        if (member_serves(&world->members[i])) {
            acceptor_step(&world->members[i]);
        }
    }
}
