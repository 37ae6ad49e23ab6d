/* SPDX-License-Identifier: Apache-2.0
 *
 * Years of shipping in virtual time: what is simulated, and what its files ask of each other.
 *
 *   years.c    days go by: something is written, members look, and restores are tried
 *   events.h   what happens to members, clocks, targets and clusters
 *   check.h    whether what is said to be restorable is, and is right
 *   model.h    what there ever was
 */
#ifndef SR_TESTS_SIMULATION_YEARS_H
#define SR_TESTS_SIMULATION_YEARS_H

#include "tests/simulation/years/model.h"

#define LOST_MAX    4
#define NAMES_COUNT 4             /* that a target has, in turn */
#define TICK_MS     (20 * SECOND) /* members look so often */

/* A cluster that is no more, and what it had shipped when it was lost. */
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
    unsigned away_days; /* how long the target still is */
    unsigned full_days;
    unsigned
        new_keys; /* days in which the recovery key, which was changed, need not open everything */
    unsigned names;    /* that the target has had */
    unsigned harmed;   /* days in which nobody need have noticed what was taken from the target */
    uint64_t wrong_ms; /* a member's clock was wrong until then */
    struct {
        uint64_t days;
        uint64_t restores;
        uint64_t times;      /* of them, up to a time whose revision is known */
        uint64_t impossible; /* as was told before */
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

/* A member that starts does not know when things were written. What was not shipped by then, it may
 * ship. */
static inline void years_forget_times(struct years *years)
{
    Strongroom__BackupCatalog *record = world_record(years->world);
    const Strongroom__BackupChain *changes =
        sr_backup_chain(record, years->world->target.name, SR_ARCHIVE_INCREMENTAL);
    int64_t shipped = changes == NULL ? 0 : changes->until_revision;
    for (int64_t i = years->model.revision; i > shipped && !years->model.moments[i].is_late; i--) {
        years->model.moments[i].is_late = true;
    }
    world_record_free(record);
}

static inline void years_restart(struct years *years, unsigned number)
{
    struct member *member = &years->world->members[number - 1];
    uint64_t ahead_ms = member->clock_ahead_ms;
    years_forget_times(years);
    world_restart(years->world, number);
    member->clock_ahead_ms = ahead_ms;
    years_retarget(years, number);
}

#endif
