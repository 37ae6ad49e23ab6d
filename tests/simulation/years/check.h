/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks after each day that everything the catalog reports as restorable can be restored, with the
 * right contents.
 */
#ifndef SR_TESTS_SIMULATION_YEARS_CHECK_H
#define SR_TESTS_SIMULATION_YEARS_CHECK_H

#include "tests/simulation/years/years.h"

static inline void expect_contents(const struct years *years, const struct model *model,
                                   const struct restored *restored)
{
    const struct contents *there = &model->moments[restored->revision].contents;
    if (memcmp(there, &restored->contents, sizeof(*there)) != 0) {
        for (size_t i = 0; i < KEYS_COUNT; i++) {
            print_error("k%zu: %lld, not %lld\n", i, (long long)restored->contents.put_at[i],
                        (long long)there->put_at[i]);
        }
        fail_msg("seed %llu, day %llu: revision %lld was restored with the wrong contents",
                 (unsigned long long)years->seed, (unsigned long long)years->counts.days,
                 (long long)restored->revision);
    }
}

/* A restore to @time_ms has exactly the writes made by then. */
static inline void expect_time(struct years *years, const struct model *model, uint64_t time_ms,
                               int64_t revision)
{
    const struct moment *moments = model->moments;
    bool has_later = moments[revision].time_ms > time_ms;
    bool lacks = revision < model->revision && moments[revision + 1].time_ms <= time_ms;
    if (has_later || lacks) {
        fail_msg(
            "seed %llu, day %llu: time %llu gives revision %lld of %llu, the next is of %llu",
            (unsigned long long)years->seed, (unsigned long long)years->counts.days,
            (unsigned long long)time_ms, (long long)revision,
            (unsigned long long)moments[revision].time_ms,
            (unsigned long long)(revision < model->revision ? moments[revision + 1].time_ms : 0));
    }
    years->counts.times++;
}

/* Prints the catalog, for debugging. */
static inline void show(struct years *years)
{
    const Strongroom__BackupCatalog *record = world_record(years->world);
    for (size_t i = 0; i < record->n_chain; i++) {
        const Strongroom__BackupChain *chain = record->chain[i];
        print_error("%s %c: last %llu, revisions after %lld to %lld, %llu: %s\n", chain->target,
                    (int)chain->kind, (unsigned long long)chain->last_sequence,
                    (long long)chain->since_revision, (long long)chain->until_revision,
                    (unsigned long long)chain->newest_change_ms, chain->failure);
    }
    for (size_t i = 0; i < record->n_entry; i++) {
        const Strongroom__BackupEntry *entry = record->entry[i];
        print_error("%s %llu: revision %lld, %llu to %llu%s\n", entry->target,
                    (unsigned long long)entry->sequence, (long long)entry->revision,
                    (unsigned long long)entry->started_ms, (unsigned long long)entry->finished_ms,
                    entry->missing_ms != 0 ? ", missing" : "");
    }
    sr_shared_unref(record);
}

/* Runs a restore from @place, and compares the result with the model. */
static inline int64_t check_restore(struct years *years, const struct sr_restore_options *options,
                                    const struct model *model,
                                    const struct sr_archive_keyring *ring)
{
    struct sr_target *target = memory_target(&years->place);
    struct restored restored = {0};
    struct sr_plan *plan = NULL;
    struct sr_err err = {0};
    int status = sr_plan_create(target, options, &plan, &err);
    if (status == SR_OK) {
        status = restore(&years->place, plan, ring, &restored, &err);
    }
    if (status != SR_OK) {
        for (size_t i = 0; i < plan->warning_count; i++) {
            print_error("note: %s\n", plan->warnings[i]);
        }
        show(years);
        for (size_t i = 0; i < plan->incremental_count; i++) {
            const Strongroom__Manifest *reported = plan->incrementals[i]->body;
            print_error("incremental %llu: %lld to %lld, started %llu, newest %llu\n",
                        (unsigned long long)reported->sequence, (long long)reported->since_revision,
                        (long long)reported->until_revision,
                        (unsigned long long)reported->started_ms,
                        (unsigned long long)reported->newest_change_ms);
        }
        fail_msg("seed %llu, day %llu: revision %lld, time %llu should be restorable: %s",
                 (unsigned long long)years->seed, (unsigned long long)years->counts.days,
                 (long long)options->revision, (unsigned long long)options->time_ms, err.text);
    }
    expect_contents(years, model, &restored);
    if (options->time_ms != 0) {
        expect_time(years, model, options->time_ms, restored.revision);
    }
    sr_plan_free(plan);
    sr_target_close(target);
    years->counts.restores++;
    return restored.revision;
}

static inline int64_t backed_up_until(const Strongroom__BackupCatalog *record, const char *name)
{
    const Strongroom__BackupChain *full = sr_backup_chain(record, name, SR_ARCHIVE_FULL);
    const Strongroom__BackupChain *changes = sr_backup_chain(record, name, SR_ARCHIVE_INCREMENTAL);
    return changes != NULL && changes->until_revision > full->until_revision
               ? changes->until_revision
               : full->until_revision;
}

static inline void check_with_secret(struct years *years, const struct sr_restore_options *options)
{
    struct sr_archive_keyring ring = {0};
    struct sr_backup_secret *secret = NULL;
    struct sr_err err = {0};
    fixture_ok(sr_store_backup_secret(years->world->fixture.store, &secret, &err), &err);
    ring.secret = secret;
    (void)check_restore(years, options, &years->model, &ring);
    sr_backup_secret_free(secret);
}

/* The current recovery key alone must restore the newest state. */
static inline void check_with_recovery_key(struct years *years, struct sr_restore_options options)
{
    const struct sr_archive_keyring ring = {.recovery_private = years->world->recovery};
    if (years->new_keys == 0 && chance(years, 10) == 0) {
        options.revision = 0;
        options.time_ms = 0;
        (void)check_restore(years, &options, &years->model, &ring);
    }
}

/* Seed 0 has no faults, so the full 35-day window must be restorable on every day. */
static inline void check_reach(const struct years *years, const struct sr_backup_window *window)
{
    const struct world *world = years->world;
    uint64_t back_ms = test_clock_ms() - world->config.retention.incremental_days * DAY;
    if (years->seed == 0 && window->from_ms > back_ms && window->from_ms > MIDNIGHT + HOUR) {
        fail_msg("day %llu: only the last %llu days can be restored",
                 (unsigned long long)years->counts.days,
                 (unsigned long long)((test_clock_ms() - window->from_ms) / DAY));
    }
}

/* Picks a time in @window, preferring its ends and the times of writes. */
static inline uint64_t pick_time(struct years *years, const struct sr_backup_window *window)
{
    const struct model *model = &years->model;
    uint64_t span_ms = window->until_ms - window->from_ms;
    uint64_t time_ms = window->from_ms + chance(years, span_ms + 1);
    switch (chance(years, 4)) {
    case 0:
        time_ms = chance(years, 2) == 0 ? window->from_ms : window->until_ms;
        break;
    case 1:
        time_ms = model->moments[1 + chance(years, (uint64_t)model->revision)].time_ms +
                  chance(years, 2 * TICK_MS);
        break;
    default:
        break;
    }
    return time_ms < window->from_ms || time_ms > window->until_ms ? window->from_ms : time_ms;
}

/* Restores random revisions and times that the backup status reports as restorable. */
static inline void check_current_cluster(struct years *years)
{
    struct world *world = years->world;
    const Strongroom__BackupCatalog *record = world_record(world);
    const char *name = world->target.name;
    struct sr_backup_window window;
    const Strongroom__BackupEntry *newest = sr_backup_newest(record, name, false);
    struct sr_restore_options options = {.cluster_id =
                                             sr_backup_prefix_id(record, name, FIXTURE_CLUSTER)};
    if (newest != NULL && sr_backup_can_decrypt(record, newest) && chance(years, 2) == 0 &&
        newest->missing_ms == 0) {
        options.public_key = record->public_key.data; /* it has signed a stored full backup */
    }
    if (!sr_backup_window(record, name, &window) || years->place.away || years->harmed > 0) {
        years->counts.impossible++;
        sr_shared_unref(record);
        return;
    }
    check_reach(years, &window);
    int64_t from = window.first->revision;
    if (window.from_ms > 0 && chance(years, 2) == 0) {
        options.time_ms = pick_time(years, &window);
    } else {
        options.revision =
            from + (int64_t)chance(years, (uint64_t)(window.until_revision - from) + 1);
    }
    check_with_secret(years, &options);
    check_with_recovery_key(years, options);
    sr_shared_unref(record);
}

/* The backups of a lost cluster must stay intact. */
static inline void check_lost(struct years *years)
{
    for (size_t i = 0; i < years->lost_count && !years->place.away; i++) {
        const struct lost *lost = &years->lost[i];
        const struct sr_archive_keyring ring = {.secret = lost->secret};
        const struct sr_restore_options options = {.cluster_id = lost->place};
        int64_t reached =
            lost->revision > 0 ? check_restore(years, &options, &lost->model, &ring) : 0;
        if (reached <
            lost->revision) { /* the target may hold more than the catalog listed under that name */
            fail_msg("seed %llu, day %llu: a lost cluster had backed up revision %lld, but only "
                     "%lld is left",
                     (unsigned long long)years->seed, (unsigned long long)years->counts.days,
                     (long long)lost->revision, (long long)reached);
        }
    }
}

#endif
