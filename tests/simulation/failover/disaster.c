/* SPDX-License-Identifier: Apache-2.0
 *
 * Directs a failover run. The clients work throughout.
 *
 *   standbys join ─► a rehearsal, in some runs ─► the disaster ─► one or two operators promote
 *   ─► faults end ─► the last machines return ─► the operators repeat their commands
 */
#include <string.h>

#include "tests/simulation/world.h"

#define SETTLE_MS      400000 /* several runs of the command */
#define ABSENCE_MAX_NS (25000 * WORLD_MS)

enum disaster { DISASTER_POWER, DISASTER_NETWORK, DISASTER_LINK, DISASTER_FALSE_ALARM, DISASTERS };

bool disaster_separates(const struct member *a, const struct member *b)
{
    uint64_t now_ns = a->world->now_ns;
    return (now_ns < a->region_at_ns || now_ns < b->region_at_ns) &&
           (a->at < MEMBERSHIP_FIRST_REGION) != (b->at < MEMBERSHIP_FIRST_REGION);
}

/* Each machine regains its power, the other region, and the target at times of its own. */
static void strike(struct member *member, enum disaster kind, uint64_t absence_ns)
{
    struct world *world = member->world;
    if (kind == DISASTER_POWER) {
        if (member->alive) {
            member_crash(member, true);
        }
        member->start_at_ns = world->now_ns + world_random(world, absence_ns);
    }
    if (kind < DISASTER_LINK) {
        member->target_at_ns = world->now_ns + absence_ns - world_skewed(world, 0, absence_ns);
    }
    if (kind != DISASTER_FALSE_ALARM) {
        member->region_at_ns = world->now_ns + absence_ns - world_skewed(world, 0, absence_ns);
    }
}

static const char *standby_region(struct world *world)
{
    return membership_region(world_leader(world) < MEMBERSHIP_FIRST_REGION ? world->count - 1 : 0);
}

static void cause_disaster(struct world *world)
{
    const char *region = standby_region(world);
    enum disaster kind = (enum disaster)world_random(world, DISASTERS);
    uint64_t absence_ns = world_random(world, ABSENCE_MAX_NS);
    if (kind == DISASTER_NETWORK && world->backup.key_uploads > 0) {
        absence_ns = ABSENCE_MAX_NS; /* so that the upload arrives after an erasure */
    }
    world_trace(world, "disaster %d; region %s is to be promoted", (int)kind, region);
    for (size_t i = 0; i < world->count; i++) {
        if (strcmp(membership_region(i), region) != 0) {
            strike(&world->members[i], kind, absence_ns);
        }
    }
    operator_start(world, &world->failover.operators[0], "first", region);
    if (world_chance(world, 2)) {
        operator_start(world, &world->failover.operators[1], "second", region);
    }
}

/* ---- Conditions ---- */

/* A standby that has stored nothing cannot be promoted. */
static bool has_standbys(struct world *world)
{
    bool is_ready = membership_is_published(world);
    for (size_t i = 0; i < world->count; i++) {
        is_ready = is_ready && world->members[i].has_stored_all_members;
    }
    return is_ready && world_leader(world) != WORLD_MEMBERS_MAX;
}

static bool is_uploading_keys(struct world *world)
{
    return world->backup.key_uploads > 0;
}

static bool have_all_returned(struct world *world)
{
    bool is_done = true;
    for (size_t i = 0; i < world->count; i++) {
        const struct member *member = &world->members[i];
        is_done = is_done && (member->start_at_ns == WORLD_NEVER ||
                              (member->alive && member->region_at_ns <= world->now_ns &&
                               member->target_at_ns <= world->now_ns));
    }
    return is_done;
}

static bool have_operators_finished(struct world *world)
{
    bool is_done = true;
    for (size_t i = 0; i < FAILOVER_OPERATORS; i++) {
        const struct operator_state *command = &world->failover.operators[i];
        is_done = is_done && (!command->is_running || command->is_finished);
    }
    return is_done;
}

/* Whether @member has stopped for good, cannot get a quorum, or follows the leader. */
static bool is_settled(const struct member *member, const struct member *leader)
{
    struct sr_consensus_info info;
    if (!member_info(member, &info)) {
        return member->start_at_ns == WORLD_NEVER;
    }
    return member_has_clients(member)
               ? info.leader == leader->id && !member->place.lineage->detached
               : info.active_leader == 0 && !failover_would_learn_from(member, leader);
}

static bool are_all_settled(struct world *world)
{
    size_t leader = world_leader(world);
    bool is_done = leader != WORLD_MEMBERS_MAX &&
                   sr_store_applied_index(world->members[leader].store) == world->check.last;
    for (size_t i = 0; i < world->count; i++) {
        is_done = is_done && is_settled(&world->members[i], &world->members[leader]);
    }
    return is_done;
}

/* ---- The run ---- */

static void await(struct world *world, bool (*done)(struct world *world), const char *violation)
{
    if (!world_run_until(world, SETTLE_MS, done)) {
        world_violate(world, "%s", violation);
    }
}

/* Heals the faults if they keep the cluster from getting that far. */
static void await_standbys(struct world *world)
{
    if (!world_run_until(world, 8000, has_standbys)) {
        faults_end(world);
        await(world, has_standbys, "the standbys do not catch up");
        uint64_t count = world->faults.count;
        faults_init(world);
        world->faults.count = count;
    }
}

void disaster_run(struct world *world)
{
    await_standbys(world);
    /* Copies that are made during a switchover can be a quorum of production. */
    if (world_chance(world, 4) && world->membership.switchovers == 0 && !world_is_broken(world)) {
        rehearsal_start(world, standby_region(world));
    }
    (void)world_run_until(world, (unsigned)world_random(world, world->options.ms / 5), NULL);
    (void)world_run_until(world, 2000, is_uploading_keys);
    await_standbys(world);
    cause_disaster(world);
    (void)world_run_until(world, (unsigned)world_random(world, world->options.ms / 2), NULL);
    faults_end(world);
    await(world, have_all_returned, "a machine neither starts nor stops for good");
    rehearsal_stop(world);
    for (size_t i = 0; i < FAILOVER_OPERATORS; i++) {
        world->failover.operators[i].is_finished =
            false; /* repeating the command must be harmless */
    }
    await(world, have_operators_finished,
          "running the command again does not finish the promotion");
    await(world, are_all_settled, "the members neither converge nor stop");
    if (!world_is_broken(world)) {
        forks_check_revision(&world->members[world_leader(world)]);
    }
}
