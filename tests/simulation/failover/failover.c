/* SPDX-License-Identifier: Apache-2.0
 *
 * Causes the disaster, keeps writing, and does what node/failover.c and the hellos of node/peer do
 * in a real node.
 */
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "node/failover/startup.h"
#include "proto/lineage.h"
#include "storage/state/cluster/cluster.h"
#include "tests/simulation/world.h"

#define SETTLE_MS 400000 /* several runs of the command */

void failover_init(struct world *world)
{
    world->failover.at_ns = world->now_ns;
    world->failover.disaster_at_ns = world->now_ns + world_random(world, 10000 * WORLD_MS);
}

void failover_close(struct world *world)
{
    operator_close(world);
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
    bool is_requested = member->promotion.cluster_id != 0;
    uint64_t before = member->place.current_cluster_id;
    if (is_requested && world->faults.on && world_chance(world, 2)) {
        member->disk.cut_after = 1 + (unsigned)world_random(world, 10);
    }
    int status =
        sr_failover_start(&member->place, &storage, is_requested ? &member->promotion : NULL, err);
    if (status != SR_NO_SPACE || world_chance(world, 2)) {
        member->promotion.cluster_id = 0;
    }
    member->is_detaching = false;
    member->is_fenced = status == SR_SUPERSEDED;
    counts->fenced += member->is_fenced;
    if (member->place.current_cluster_id != before) {
        bool is_source = sr_lineage_last(member->place.lineage->lineage)->voters[0] == member->id;
        counts->promotions += is_source;
        counts->followed += !is_source;
    }
    return status;
}

static void write_file(struct member *member, bool is_detached, Strongroom__Lineage *successor)
{
    Strongroom__V1__LineageFile file = STRONGROOM__V1__LINEAGE_FILE__INIT;
    file.lineage = member->place.lineage->lineage;
    file.detached = is_detached;
    file.successor = successor;
    (void)sr_datadir_set_lineage(&member->place, &file, &(struct sr_err){0}); /* may be repeated */
}

static void continue_detaching(struct member *member)
{
    struct sr_consensus_info info;
    sr_core_info(member->core, &info);
    if (!member->is_detaching || !info.is_detached || member->place.lineage->detached) {
        return;
    }
    if (sr_store_durable_index(member->store) == sr_store_applied_index(member->store)) {
        write_file(member, true, NULL);
    } else {
        member_state_freeze(member);
    }
}

void failover_cancel(struct world *world)
{
    for (size_t i = 0; i < world->count; i++) {
        struct member *member = &world->members[i];
        if (member_serves(member) && (member->place.lineage->detached || member->is_detaching)) {
            member->is_detaching = false;
            write_file(member, false, NULL);
            sr_core_detach(member->core, false);
        }
    }
}

static bool allows_promotion(const struct member *member)
{
    Strongroom__Membership *membership = NULL;
    sr_check(sr_store_membership(member->store, &membership, NULL) == SR_OK);
    bool is_allowed = membership->epoch == 0 || sr_membership_allows_promotion(membership);
    strongroom__membership__free_unpacked(membership, NULL);
    return is_allowed;
}

/* Whether @member learns from @other that its cluster has a successor, if it connects. */
static bool would_learn_from(const struct member *member, const struct member *other)
{
    return member_serves(member) && member_serves(other) &&
           sr_lineage_successor(other->place.lineage->lineage, member->place.current_cluster_id) !=
               NULL &&
           membership_accepts(member, other->at) && allows_promotion(member);
}

static void exchange_hellos(struct world *world, struct member *member, struct member *other)
{
    if (would_learn_from(member, other) && !world->network.links[member->at][other->at].cut &&
        !world->network.links[other->at][member->at].cut) {
        world_trace(world, "member %zu learns of a successor", member->at + 1);
        write_file(member, member->place.lineage->detached, other->place.lineage->lineage);
        member_crash(member, false);
    }
}

/* ---- The run ---- */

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
    member_propose_own(member, &command);
}

/* The leader's region loses power, or its links to the other region, or nothing at all. */
static void cause_disaster(struct world *world, size_t leader)
{
    const char *lost = membership_region(leader);
    uint64_t kind = world_random(world, 4);
    world_trace(world, "disaster %d in region %s", (int)kind, lost);
    for (size_t i = 0; i < world->count; i++) {
        struct member *member = &world->members[i];
        bool is_lost = strcmp(membership_region(i), lost) == 0;
        if (is_lost && kind < 2 && member->alive) {
            member_crash(member, true);
        }
        if (is_lost && kind < 2) {
            member->start_at_ns = world->now_ns + world_random(world, 60000 * WORLD_MS);
        }
        for (size_t k = 0; kind == 2 && k < world->count; k++) {
            if (is_lost != (strcmp(membership_region(k), lost) == 0)) {
                network_cut(world, i, k);
            }
        }
    }
    operator_start(world,
                   membership_region(leader < MEMBERSHIP_FIRST_REGION ? world->count - 1 : 0));
}

/* A standby that has stored nothing cannot be promoted. */
static bool has_standbys(const struct world *world)
{
    bool is_ready = membership_is_published(world);
    for (size_t i = 0; i < world->count; i++) {
        is_ready = is_ready && world->members[i].has_stored_all_members;
    }
    return is_ready;
}

uint64_t failover_next(const struct world *world)
{
    return world->failover.at_ns;
}

void failover_step(struct world *world)
{
    struct failover *failover = &world->failover;
    size_t leader = world_leader(world);
    if (failover->at_ns > world->now_ns) {
        return;
    }
    failover->at_ns = world->now_ns + world_random(world, 60 * WORLD_MS);
    if (!failover->command.is_running && failover->disaster_at_ns <= world->now_ns &&
        leader != WORLD_MEMBERS_MAX && has_standbys(world)) {
        cause_disaster(world, leader);
    }
    operator_step(world);
    struct member *member = &world->members[world_random(world, world->count)];
    if (member_serves(member) && world->faults.on) {
        write_record(world, member);
    }
    for (size_t i = 0; i < world->count; i++) {
        exchange_hellos(world, member, &world->members[i]);
        if (member_serves(&world->members[i])) {
            continue_detaching(&world->members[i]);
        }
    }
}

/* ---- The end ---- */

static bool is_finished(struct world *world)
{
    return !world->failover.command.is_running || world->failover.command.is_finished;
}

/* Whether @member has stopped for good, cannot get a quorum, or has all of the leader's log. */
static bool is_settled(const struct member *member, const struct member *leader)
{
    struct sr_consensus_info info;
    struct sr_consensus_info leading;
    if (member->is_fenced || member->runs == 0 || !member_info(member, &info)) {
        return member->is_fenced || member->runs == 0;
    }
    if (member->place.current_cluster_id != leader->place.current_cluster_id) {
        return info.active_leader == 0 && !would_learn_from(member, leader);
    }
    (void)member_info(leader, &leading);
    return sr_store_applied_index(member->store) == leading.last_index &&
           !member->place.lineage->detached;
}

/* Members that are still detached are what `--cancel` is for. */
static bool are_all_settled(struct world *world)
{
    size_t leader = world_leader(world);
    if (leader == WORLD_MEMBERS_MAX) {
        return false;
    }
    bool is_done = true;
    failover_cancel(world);
    for (size_t i = 0; i < world->count; i++) {
        is_done = is_done && is_settled(&world->members[i], &world->members[leader]);
    }
    return is_done;
}

static bool all_have_started(struct world *world)
{
    bool is_done = true;
    for (size_t i = 0; i < world->count; i++) {
        const struct member *member = &world->members[i];
        is_done = is_done && (member->alive || member->start_at_ns == WORLD_NEVER);
    }
    return is_done;
}

static bool has_begun(struct world *world)
{
    return world->failover.command.is_running;
}

void failover_settle(struct world *world)
{
    if (!has_begun(world) && world_run_until(world, 2 * WORLD_RUN_MS, has_begun)) {
        (void)world_run_until(world, WORLD_RUN_MS / 2, NULL);
    }
    faults_end(world);
    world->membership.leaving = true;
    world->failover.disaster_at_ns = WORLD_NEVER;
    (void)world_run_until(world, SETTLE_MS, all_have_started);
    world->failover.command.is_finished = false; /* repeating the command must be harmless */
    if (!world_run_until(world, SETTLE_MS, is_finished)) {
        world_violate(world, "running the command again does not finish the promotion");
    }
    if (!world_run_until(world, SETTLE_MS, are_all_settled)) {
        world_violate(world, "the members neither converge nor stop");
    }
    faults_blackout(world);
    if (!world_run_until(world, SETTLE_MS, are_all_settled)) {
        world_violate(world, "the members do not converge after a blackout");
    }
    if (!world_is_broken(world)) {
        forks_check_revision(&world->members[world_leader(world)]);
    }
}
