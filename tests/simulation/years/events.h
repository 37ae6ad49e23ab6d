/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the random faults and operator actions of the multi-year backup simulation.
 */
#ifndef SR_TESTS_SIMULATION_YEARS_EVENTS_H
#define SR_TESTS_SIMULATION_YEARS_EVENTS_H

#include "tests/simulation/years/check.h"

/* ---- Members ---- */

static inline void event_restart(struct years *years)
{
    years_restart(years, 1 + (unsigned)chance(years, 3));
}

static inline void event_kill(struct years *years)
{
    enum kill_at at = (enum kill_at)(1 + chance(years, 4));
    for (unsigned i = 0; i < 3; i++) {
        years->world->members[i].kill_at = at;
    }
}

static inline void event_leader(struct years *years)
{
    years->world->leader = 1 + (unsigned)chance(years, 3);
}

/* Replaces a machine that holds the signing key. */
static inline void event_remove(struct years *years)
{
    world_rotate_secret(years->world);
}

/* Restarts all members at once and reopens the store, as after a power failure. */
static inline void event_power_cut(struct years *years)
{
    fixture_flush(&years->world->fixture); /* stands in for log replay */
    fixture_reopen(&years->world->fixture);
    for (unsigned number = 1; number <= 3; number++) {
        years_restart(years, number);
    }
}

/* Shifts a clock by up to two days in either direction, or corrects it. */
static inline void event_clock(struct years *years)
{
    struct member *member = &years->world->members[chance(years, 3)];
    uint64_t by_ms = chance(years, 4 * DAY);
    member->clock_ahead_ms = chance(years, 2) == 0 ? 0 : by_ms - 2 * DAY;
}

/* ---- Targets ---- */

static inline void event_unreachable(struct years *years)
{
    years->place.away = true;
    years->away_days = 1 + (unsigned)chance(years, 5);
}

static inline void event_full(struct years *years)
{
    years->place.full = true;
    years->full_days = 1 + (unsigned)chance(years, 5);
}

static inline void event_for_ever(struct years *years)
{
    years->place.for_ever = !years->place.for_ever;
}

/* Deletes all of this cluster's objects, or the newest full backup, as a person or a lifecycle rule
 * might. */
static inline void event_lose(struct years *years)
{
    struct memory_bucket *place = &years->place;
    const Strongroom__BackupCatalog *record = world_record(years->world);
    const char *name = years->world->target.name;
    const Strongroom__BackupEntry *newest = sr_backup_newest(record, name, false);
    uint64_t id = sr_backup_prefix_id(record, name, FIXTURE_CLUSTER);
    bool all = chance(years, 2) == 0;
    for (size_t i = place->count; i > 0 && newest != NULL; i--) {
        struct sr_object_parts parts;
        bool ours = sr_object_parse(place->objects[i - 1]->name, &parts) && parts.cluster_id == id;
        if (ours &&
            (all || (parts.kind == SR_ARCHIVE_FULL && parts.sequence == newest->sequence))) {
            memory_drop(place, i - 1);
        }
    }
    years->harmed = 2;
    sr_shared_unref(record);
}

/* Renames the target in the configuration. */
static inline void event_rename(struct years *years)
{
    static char names[NAMES_COUNT][8] = {"far", "near", "north", "south"};
    years->names++;
    years->world->target.name = names[years->names % NAMES_COUNT];
    years->new_keys = 3; /* existing backups under this name may predate the key change */
}

static inline void event_remove_target(struct years *years)
{
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupRemoveTarget forget = STRONGROOM__BACKUP_REMOVE_TARGET__INIT;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_REMOVE_TARGET;
    change.remove_target = &forget;
    forget.target = years->world->target.name;
    (void)world_apply(years->world, &change);
    fixture_flush(&years->world->fixture);
}

/* Replaces a lost recovery key in all configurations. */
static inline void event_keys(struct years *years)
{
    struct sr_err err = {0};
    sr_recovery_private_free(years->world->recovery);
    fixture_ok(sr_recovery_generate(false, &years->world->recovery, &err), &err);
    for (unsigned number = 1; number <= 3; number++) {
        years_restart(years, number);
    }
    years->new_keys = 3;
}

/* ---- Clusters ---- */

static inline void years_found(struct years *years);

static inline void remember_lost(struct years *years)
{
    struct world *world = years->world;
    struct lost *lost = &years->lost[years->lost_count++];
    struct sr_err err = {0};
    const Strongroom__BackupCatalog *record = world_record(world);
    const char *name = world->target.name;
    const Strongroom__BackupChain *full = sr_backup_chain(record, name, SR_ARCHIVE_FULL);
    *lost = (struct lost){.model = years->model,
                          .place = sr_backup_prefix_id(record, name, FIXTURE_CLUSTER)};
    fixture_ok(sr_store_backup_secret(world->fixture.store, &lost->secret, &err), &err);
    if (full != NULL && full->last_sequence > 0 && years->harmed == 0) {
        lost->revision = backed_up_until(record, name);
    }
    sr_shared_unref(record);
    years->model = (struct model){0};
}

/* Loses all nodes, and creates a new cluster from the same configuration. */
static inline void event_recreate(struct years *years)
{
    if (years->lost_count < LOST_MAX) {
        remember_lost(years);
        world_close(years->world);
        years_found(years);
    }
}

static const struct {
    void (*happen)(struct years *years);
    unsigned days; /* average interval */
} events[] = {
    {event_restart, 10},   {event_kill, 15},        {event_leader, 5},   {event_power_cut, 60},
    {event_clock, 40},     {event_unreachable, 50}, {event_full, 120},   {event_for_ever, 200},
    {event_lose, 150},     {event_keys, 250},       {event_rename, 400}, {event_remove_target, 500},
    {event_recreate, 600}, {event_remove, 100},
};

#endif
