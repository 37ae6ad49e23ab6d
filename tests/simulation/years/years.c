/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates years of backups, pruning, and restores in seconds, with the real node code: one store,
 * three members that back up to an in-memory target, and virtual clocks. After each day, a restore
 * must reproduce the state at any point that the cluster reports as restorable.
 *
 *   years [--seed N] [--years N] [--seeds N] [--minutes N] [--jobs N] [--curves]
 *
 * A run is determined by its seed; seed 0 has no faults. --jobs splits the seeds among that many
 * processes. For --curves, see fakes.c.
 */
#include "tests/simulation/years/years.h"

#include <getopt.h>
#include <malloc.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "base/log.h"
#include "storage/snapshot/incremental.h"
#include "tests/simulation/years/events.h"
#include "tests/simulation/years/fakes.h"

#define BURSTS 3 /* per day: writes, followed by a scheduler check */
#define TICKS  4

/* The store of the current cluster. */
static struct fixture *living;

/* Replaces sleeps in the node code. They wait either for real time, which is irrelevant here, or
 * for a flush, which is run immediately. */
/* NOLINTBEGIN(bugprone-reserved-identifier) */
bool __wrap_sr_clock_sleep(uint64_t ms, const atomic_bool *stop);
bool __wrap_sr_clock_sleep(uint64_t ms, const atomic_bool *stop)
{
    (void)ms;
    if (living != NULL) {
        fixture_flush(living);
    }
    return stop == NULL || !atomic_load(stop);
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* ---- Clusters ---- */

static void choose_policy(struct years *years, struct sr_config_backup *config)
{
    static const uint64_t every_ms[] = {DAY, 2 * DAY, 7 * DAY};
    if (years->seed == 0) {
        config->full_interval_ms = DAY;
        config->retention.last = 10;
        config->retention.daily = 14;
        config->retention.monthly = 12;
        return;
    }
    config->full_interval_ms = every_ms[chance(years, 3)];
    config->retention.last = 1 + (unsigned)chance(years, 10);
    config->retention.daily = (unsigned)chance(years, 15);
    config->retention.monthly = (unsigned)chance(years, 13);
    config->retention.yearly = (unsigned)chance(years, 3);
    config->retention.incremental_days = (unsigned)chance(years, chance(years, 8) == 0 ? 36 : 8);
}

static void years_found(struct years *years)
{
    world_secret++;
    living = NULL;
    struct world *world = world_open(DAY);
    years->world = world;
    living = &world->fixture;
    world->flushes_late = true;
    choose_policy(years, &world->config);
    test_clock_advance(years->now_ms - test_clock_ms());
    years->names = 0;
    years->contents = (struct contents){0};
    for (unsigned number = 1; number <= 3; number++) {
        years_restart(years, number);
    }
    model_note(&years->model, sr_store_revision(world->fixture.store), &years->contents, 0);
    years->counts.clusters++;
}

/* ---- Days ---- */

static void write_one(struct years *years)
{
    struct fixture *fixture = &years->world->fixture;
    unsigned key = (unsigned)chance(years, KEYS_COUNT);
    const char name[3] = {'k', (char)('0' + key), 0};
    bool removes = years->contents.put_at[key] != 0 && chance(years, 4) == 0;
    int64_t revision = removes ? applied(fixture, del(delete_request(name, "")))
                               : applied(fixture, put_text(name, "v"));
    sr_arena_reset(&commands_arena);
    years->contents.put_at[key] = removes ? 0 : revision;
    model_note(&years->model, revision, &years->contents, test_clock_ms());
}

/* Compacts as far as the backup scheduler allows (node/backup/scheduler.c). */
static void compact_some(struct years *years)
{
    struct fixture *fixture = &years->world->fixture;
    const Strongroom__BackupCatalog *record = world_record(years->world);
    int64_t revision = sr_store_revision(fixture->store);
    sr_store_keep_after(fixture->store, sr_backup_uploaded_revision(record));
    sr_shared_unref(record);
    (void)apply(fixture, compact(revision - (int64_t)chance(years, 3)));
    sr_arena_reset(&commands_arena);
    fixture_finish_compaction(fixture);
}

static void burst(struct years *years)
{
    struct world *world = years->world;
    for (uint64_t i = chance(years, 3); i > 0; i--) {
        write_one(years);
    }
    fixture_flush(&world->fixture);
    if (chance(years, 10) == 0) {
        compact_some(years);
    }
    world_run(world, TICKS * TICK_MS, TICK_MS);
    for (unsigned number = 1; number <= 3; number++) {
        if (world->members[number - 1].dead) {
            years_restart(years, number);
        }
    }
    test_clock_advance(DAY / BURSTS - TICKS * TICK_MS);
    years->now_ms = test_clock_ms();
}

static void happen(struct years *years)
{
    for (size_t i = 0; years->seed != 0 && i < sizeof(events) / sizeof(events[0]); i++) {
        if (chance(years, events[i].days) == 0) {
            events[i].happen(years);
            years->counts.events++;
        }
    }
    years->away_days -= years->away_days > 0 ? 1 : 0;
    years->full_days -= years->full_days > 0 ? 1 : 0;
    years->harmed -= years->harmed > 0 && years->away_days == 0 ? 1 : 0;
    bool reached = !years->place.away && !years->place.full;
    years->new_keys -= years->new_keys > 0 && reached ? 1 : 0;
    years->place.away = years->away_days > 0;
    years->place.full = years->full_days > 0;
}

/* Publishes a restore test result for the newest full backup, as a node does. Some results are
 * random failures. */
static void publish_restore_test(struct years *years)
{
    static char none[] = "";
    static char bad[] = "mismatch";
    struct world *world = years->world;
    const Strongroom__BackupCatalog *record = world_record(world);
    const Strongroom__BackupEntry *newest = sr_backup_newest(record, world->target.name, false);
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupRestoreTest tested = STRONGROOM__BACKUP_RESTORE_TEST__INIT;
    if (newest != NULL && newest->tested_ms == 0 && newest->missing_ms == 0 &&
        sr_backup_can_decrypt(record, newest) && !years->place.away && years->harmed == 0) {
        const struct sr_restore_options options = {
            .cluster_id = sr_backup_prefix_id(record, world->target.name, FIXTURE_CLUSTER),
            .public_key = record->public_key.data,
            .target = world->target.name,
            .sequence = newest->sequence};
        change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_RESTORE_TEST;
        change.restore_test = &tested;
        tested.target = newest->target;
        tested.sequence = newest->sequence;
        tested.archive_id = newest->archive_id;
        tested.now_ms = test_clock_ms();
        tested.success = chance(years, 20) != 0;
        tested.reason = tested.success ? none : bad;
        check_with_secret(years, &options);
        assert_int_equal(world_apply(world, &change), SR_API_NONE);
        fixture_flush(&world->fixture);
    }
    sr_shared_unref(record);
}

static void run_day(struct years *years)
{
    happen(years);
    for (unsigned i = 0; i < BURSTS; i++) {
        burst(years);
    }
    publish_restore_test(years);
    check_current_cluster(years);
    if (years->counts.days % 30 == 0) {
        check_lost(years);
    }
    years->counts.days++;
}

/* ---- One run ---- */

static void run(uint64_t seed, uint64_t days, uint64_t end_ms)
{
    struct years years = {.seed = seed, .random = seed * UINT64_C(0x9e3779b97f4a7c15) | 1};
    years.now_ms = MIDNIGHT;
    years_found(&years);
    while (years.counts.days < days && (end_ms == 0 || test_real_ms() < end_ms)) {
        run_day(&years);
    }
    check_lost(&years);
    printf("seed %llu: %llu days, %llu restores, %llu expected failures, %llu events, %llu "
           "clusters, %zu objects, %llu times\n",
           (unsigned long long)seed, (unsigned long long)years.counts.days,
           (unsigned long long)years.counts.restores, (unsigned long long)years.counts.impossible,
           (unsigned long long)years.counts.events, (unsigned long long)years.counts.clusters,
           years.place.count, (unsigned long long)years.counts.times);
    fflush(stdout);
    for (size_t i = 0; i < years.lost_count; i++) {
        model_close(&years.lost[i].model);
        sr_backup_secret_free(years.lost[i].secret);
    }
    living = NULL;
    world_close(years.world);
    model_close(&years.model);
    memory_clear(&years.place);
}

/* Keeps freed memory in the process. */
static void prepare(void)
{
    (void)mallopt(M_MMAP_THRESHOLD, 32 << 20);
    (void)mallopt(M_TRIM_THRESHOLD, 256 << 20);
    (void)prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0); /* tables are small, and cleared often */
}

struct options {
    uint64_t seed; /* the first */
    uint64_t years;
    uint64_t seeds;
    uint64_t minutes; /* 0: run every seed for all its years */
    uint64_t jobs;
};

static bool parse(int argc, char **argv, struct options *options)
{
    static const struct option long_options[] = {{"seed", required_argument, NULL, 's'},
                                                 {"years", required_argument, NULL, 'y'},
                                                 {"seeds", required_argument, NULL, 'n'},
                                                 {"minutes", required_argument, NULL, 'm'},
                                                 {"jobs", required_argument, NULL, 'j'},
                                                 {"curves", no_argument, NULL, 'c'},
                                                 {NULL, 0, NULL, 0}};
    for (int option; (option = getopt_long(argc, argv, "", long_options, NULL)) != -1;) {
        uint64_t value = optarg == NULL ? 0 : strtoull(optarg, NULL, 10);
        options->seed = option == 's' ? value : options->seed;
        options->years = option == 'y' ? value : options->years;
        options->seeds = option == 'n' ? value : options->seeds;
        options->minutes = option == 'm' ? value : options->minutes;
        options->jobs = option == 'j' ? value : options->jobs;
        fakes_use_real_curves = fakes_use_real_curves || option == 'c';
        if (option == '?') {
            return false;
        }
    }
    return options->jobs > 0;
}

/* Runs the share of seeds of process @job, numbered from 0. */
static void run_seeds(const struct options *options, uint64_t job)
{
    uint64_t end_ms = options->minutes == 0 ? 0 : test_real_ms() + options->minutes * MINUTE;
    for (uint64_t i = job; end_ms == 0 ? i < options->seeds : test_real_ms() < end_ms;
         i += options->jobs) {
        run(options->seed + i, options->years * 365, end_ms);
    }
    parse_cache_close();
    fakes_close();
}

/* A failed process prints its own error; the others continue. */
static bool run_jobs(const struct options *options)
{
    int status = 0;
    bool good = true;
    for (uint64_t job = 0; job < options->jobs; job++) {
        pid_t child = fork();
        assert_true(child >= 0);
        if (child == 0) {
            run_seeds(options, job);
            exit(0);
        }
    }
    while (wait(&status) > 0) {
        good = good && status == 0;
    }
    return good;
}

int main(int argc, char **argv)
{
    struct options options = {.years = 2, .seeds = 1, .jobs = 1};
    sr_random_bytes(&options.seed, sizeof(uint32_t));
    if (!parse(argc, argv, &options)) {
        return 2;
    }
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, "");
    prepare();
    if (options.jobs > 1) {
        return run_jobs(&options) ? 0 : 1;
    }
    run_seeds(&options, 0);
    return 0;
}
