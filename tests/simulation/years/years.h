/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the shared state of the multi-year backup simulation.
 *
 *   years.c   the daily loop: writes, scheduler checks, and restores
 *   events.h  faults of members, clocks, targets, and clusters
 *   check.h   checks that reported restore points can be restored correctly
 *   model.h   the complete history of the data
 */
#ifndef SR_TESTS_SIMULATION_YEARS_H
#define SR_TESTS_SIMULATION_YEARS_H

#include "tests/simulation/years/model.h"

#define LOST_MAX    4
#define NAMES_COUNT 4             /* names that a target cycles through */
#define TICK_MS     (20 * SECOND) /* interval of the scheduler checks */

/* A lost cluster, and what it had backed up by then. */
struct lost {
    struct model model;
    struct sr_backup_secret *secret;
    uint64_t place;
    int64_t revision; /* that can be reached; 0: none */
};

struct years {
    uint64_t random;
    uint64_t seed;
    struct memory_bucket place;
    uint64_t now_ms;
    struct world *world;
    struct contents contents;
    struct model model;
    struct lost lost[LOST_MAX];
    size_t lost_count;
    unsigned away_days; /* days until the target is reachable again */
    unsigned full_days;
    unsigned new_keys; /* days during which the new recovery key need not decrypt every backup */
    unsigned names;    /* that the target has had */
    unsigned harmed;   /* days during which deleted objects may go undetected */
    struct {
        uint64_t days;
        uint64_t restores;
        uint64_t times;      /* restores to a time whose revision is known */
        uint64_t impossible; /* restores that failed as predicted */
        uint64_t events;
        uint64_t clusters;
    } counts;
};

static inline uint64_t chance(struct years *years, uint64_t of)
{
    return fixture_random(&years->random) % of;
}

static inline void years_retarget(struct years *years, unsigned number)
{
    struct member *member = &years->world->members[number - 1];
    sr_target_close(member->full.target);
    sr_target_close(member->changes.target);
    member->full.target = memory_target(&years->place);
    member->changes.target = memory_target(&years->place);
}

static inline void years_restart(struct years *years, unsigned number)
{
    struct member *member = &years->world->members[number - 1];
    uint64_t ahead_ms = member->clock_ahead_ms;
    world_restart(years->world, number);
    member->clock_ahead_ms = ahead_ms;
    years_retarget(years, number);
}

#endif
