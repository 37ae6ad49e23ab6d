/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the invariants of runs with a promotion. Each cluster has one history and one leader in a
 * term, and of the clusters that commit entries, each descends from the one before.
 */
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/lineage.h"
#include "tests/simulation/world.h"

static struct fork *find(struct world *world, uint64_t id)
{
    for (size_t i = 0; i < world->failover.fork_count; i++) {
        if (world->failover.forks[i].id == id) {
            return &world->failover.forks[i];
        }
    }
    return NULL;
}

static struct fork *fork_of(struct member *member)
{
    struct failover *failover = &member->world->failover;
    struct fork *fork = find(member->world, member->place.current_cluster_id);
    if (fork == NULL) {
        const Strongroom__Promotion *promotion = sr_lineage_last(member->place.lineage->lineage);
        sr_check(failover->fork_count < FAILOVER_CLUSTERS_MAX);
        fork = &failover->forks[failover->fork_count++];
        *fork = (struct fork){.id = member->place.current_cluster_id,
                              .from_id = promotion == NULL ? 0 : promotion->from_cluster_id};
        for (const struct fork *other = failover->forks; other < fork; other++) {
            if (other->from_id == fork->from_id && !failover->has_allowed_minority) {
                world_violate(member->world, "two promoted clusters succeed %016" PRIx64,
                              fork->from_id);
            }
        }
    }
    return fork;
}

static struct fork_entry *entry_at(struct fork *fork, uint64_t index)
{
    if (index >= fork->entry_count) {
        size_t count = (size_t)index + 256;
        fork->entries = sr_realloc(fork->entries, count * sizeof(*fork->entries));
        memset(fork->entries + fork->entry_count, 0,
               (count - fork->entry_count) * sizeof(*fork->entries));
        fork->entry_count = count;
    }
    return &fork->entries[index];
}

static bool descends_from(struct world *world, const struct fork *fork, const struct fork *ancestor)
{
    while (fork != NULL && fork != ancestor) {
        fork = find(world, fork->from_id);
    }
    return fork != NULL;
}

static void check_first_commit(struct world *world, struct fork *fork)
{
    fork->has_committed = true;
    for (size_t i = 0; i < world->failover.fork_count; i++) {
        const struct fork *other = &world->failover.forks[i];
        if (other->has_committed && !descends_from(world, fork, other) &&
            !descends_from(world, other, fork) && !world->failover.has_allowed_minority) {
            world_violate(world, "two promoted clusters commit: %016" PRIx64 " and %016" PRIx64,
                          fork->id, other->id);
        }
    }
}

void forks_check_state(struct member *member)
{
    struct world *world = member->world;
    struct fork *fork = fork_of(member);
    const Strongroom__Promotion *promotion = sr_lineage_last(member->place.lineage->lineage);
    struct sr_store_point point;
    sr_store_point(member->store, &point);
    sr_buf_close(&point.configuration);
    struct fork_entry found = {point.term, check_hash((uint64_t)point.revision, point.state_hash,
                                                      sizeof(point.state_hash))};
    struct fork_entry *known = entry_at(fork, point.index);
    world_trace(world, "member %zu of cluster %016" PRIx64 " is at %" PRIu64 ", revision %" PRId64,
                member->at + 1, fork->id, point.index, point.revision);
    if (known->term != 0 && (known->term != found.term || known->state != found.state)) {
        world_violate(world,
                      "P5: member %zu of cluster %016" PRIx64 " has another state at %" PRIu64,
                      member->at + 1, fork->id, point.index);
    }
    *known = found;
    fork->revision = point.revision > fork->revision ? point.revision : fork->revision;
    if (promotion != NULL && point.index > promotion->last_index && !fork->has_committed) {
        check_first_commit(world, fork);
    }
}

void forks_check_leader(struct member *member, uint64_t term)
{
    struct fork *fork = fork_of(member);
    if (term > fork->leader_term) {
        fork->leader_term = term;
        fork->leader = member->id;
        member->world->check.reigns++;
        faults_aim(member, STEP_ELECTED);
        world_trace(member->world, "member %zu leads in term %" PRIu64, member->at + 1, term);
    } else if (term == fork->leader_term && fork->leader != member->id) {
        world_violate(member->world, "term %" PRIu64 " has two leaders", term);
    }
}

void forks_check_source(struct world *world, const struct sr_failover_step *step)
{
    const Strongroom__Promotion *source = step->request.decision;
    struct fork *fork = find(world, step->request.cluster_id);
    for (size_t i = 0; step->method == SR_FAILOVER_PROMOTE && i < step->request.n_statuses; i++) {
        const sr_failover_status *voter = step->request.statuses[i];
        if (!sr_promotion_has_voter(source, voter->header->member_id)) {
            continue;
        }
        uint64_t index = voter->last_index;
        while (index > voter->applied_index && entry_at(fork, index)->term != voter->last_term) {
            index--;
        }
        if (source->last_index < index || source->last_term < entry_at(fork, index)->term) {
            world_violate(world, "the source lacks entry %" PRIu64 " of member %" PRIu64, index,
                          voter->header->member_id);
        }
    }
}

void forks_check_revision(struct member *leader)
{
    struct world *world = leader->world;
    const struct fork *fork = fork_of(leader);
    for (const struct fork *other = find(world, fork->from_id); other != NULL;
         other = find(world, other->from_id)) {
        if (other->revision >= sr_store_revision(leader->store)) {
            world_violate(world, "the revision is not above that of cluster %016" PRIx64,
                          other->id);
        }
    }
}
