/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests consolidated backups (decision 0376) with one member. Backups are scheduled every hour, and
 * a large store makes a full one every eight.
 */
#include "tests/unit/node/backup/world.h"

#include <fcntl.h>
#include <unistd.h>

#include "base/tree.h"
#include "node/backup/consolidation.h"
#include "proto/command.h"
#include "storage/backup/restore/fetch.h"
#include "storage/backup/restore/restore_test.h"
#include "storage/backup/takeover/control_fetch.h"
#include "storage/backup/verify/verify.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/usable_size.h"
#include "storage/state/backup/series.h"
#include "storage/target/versions.h"

#define FULL_INTERVAL (8 * HOUR)
/* Incremental backups in each hour. */
#define INCREMENTALS 4
/* Files are stamped with the test's time. This value marks a file as stamped. */
#define STAMPED_NS 1

static unsigned feature_level;

unsigned __wrap_sr_store_feature_level(struct sr_store *store);
unsigned __wrap_sr_store_feature_level(struct sr_store *store)
{
    (void)store;
    return feature_level;
}

/* What a restore test sees as free disk space; 0: what the disk has. */
static uint64_t free_bytes;

__typeof__(sr_fetch_space) __real_sr_fetch_space, __wrap_sr_fetch_space;
int __wrap_sr_fetch_space(const struct sr_fetch *fetch, const struct sr_manifest *const *manifests,
                          size_t count, uint64_t *ret_needed, uint64_t *ret_free,
                          struct sr_err *err)
{
    SR_TRY(__real_sr_fetch_space(fetch, manifests, count, ret_needed, ret_free, err));
    *ret_free = free_bytes != 0 ? free_bytes : *ret_free;
    return SR_OK;
}

/* What a request for a manifest's attributes gives, unless it searches the versions. SR_NOT_FOUND
 * simulates a delete marker. */
static int manifest_head_status;
static bool searches_versions;

__typeof__(sr_target_head) __real_sr_target_head, __wrap_sr_target_head;
int __wrap_sr_target_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                          struct sr_err *err)
{
    if (manifest_head_status != SR_OK && !searches_versions && strstr(name, ".srm") != NULL) {
        return sr_err_set(err, manifest_head_status, "simulated");
    }
    return __real_sr_target_head(target, name, ret, err);
}

__typeof__(sr_target_try_versions) __real_sr_target_try_versions, __wrap_sr_target_try_versions;
int __wrap_sr_target_try_versions(struct sr_target *target, const char *name,
                                  enum sr_version_order order, sr_target_attempt_cb attempt,
                                  void *arg, struct sr_err *err)
{
    if (manifest_head_status == SR_OK) { /* other tests call this on several threads */
        return __real_sr_target_try_versions(target, name, order, attempt, arg, err);
    }
    searches_versions = true;
    int status = __real_sr_target_try_versions(target, name, order, attempt, arg, err);
    searches_versions = false;
    return status;
}

static struct world *world;
static struct sr_backup_job job;
static struct sr_config_consolidation consolidation;

/* ---- The target ---- */

static const char *path_of(const char *name)
{
    static char path[256];
    (void)snprintf(path, sizeof(path), "%s/%s", world->dir, name);
    return path;
}

static void stamp(enum sr_archive_kind kind)
{
    struct objects objects = world_objects(world, kind);
    struct timespec moment = {.tv_sec = (time_t)(test_clock_ms() / 1000), .tv_nsec = STAMPED_NS};
    for (size_t i = 0; i < objects.count; i++) {
        struct stat info;
        const char *path = path_of(objects.names[i]);
        assert_int_equal(stat(path, &info), 0);
        if (info.st_mtim.tv_nsec != STAMPED_NS) {
            assert_int_equal(utimensat(AT_FDCWD, path, (struct timespec[]){moment, moment}, 0), 0);
        }
    }
    sr_free(objects.names);
}

static size_t count_backups(enum sr_archive_kind kind)
{
    struct objects objects = world_objects(world, kind);
    sr_free(objects.names);
    return objects.count / 2;
}

/* Moves the manifest of the consolidated backup that has @later ones after it away, or back. */
static void hide(size_t later, bool is_hidden)
{
    static char names[8][SR_OBJECT_NAME_BYTES_MAX];
    char aside[256];
    if (is_hidden) {
        struct objects objects = world_objects(world, SR_ARCHIVE_CONSOLIDATED);
        size_t archives = 0;
        for (size_t i = objects.count; i-- > 0;) {
            if (strstr(objects.names[i], ".sra") != NULL && archives++ == later) {
                strcpy(names[later], objects.names[i + 1]);
            }
        }
        sr_free(objects.names);
    }
    (void)snprintf(aside, sizeof(aside), "%s/hidden-%zu", world->dir, later);
    const char *path = path_of(names[later]);
    assert_int_equal(is_hidden ? rename(path, aside) : rename(aside, path), 0);
}

static Strongroom__BackupChain chain_of(enum sr_archive_kind kind)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, "far", kind);
    return chain != NULL ? *chain : (Strongroom__BackupChain)STRONGROOM__BACKUP_CHAIN__INIT;
}

/* ---- Time ---- */

static void record_test(bool success)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    const Strongroom__BackupEntry *entry = sr_backup_newest(catalog, "far", false);
    Strongroom__BackupRestoreTest tested = STRONGROOM__BACKUP_RESTORE_TEST__INIT;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(RESTORE_TEST, restore_test, &tested);
    tested.target = entry->target;
    tested.sequence = entry->sequence;
    tested.archive_id = entry->archive_id;
    tested.now_ms = test_clock_ms();
    tested.success = success;
    tested.reason = sr_unconst(success ? "" : "corrupt");
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
}

/* Runs all jobs once, and does what the scheduler would. */
static void step(uint64_t span_ms)
{
    uint64_t full_backups = chain_of(SR_ARCHIVE_FULL).completed;
    world_run(world, span_ms, span_ms);
    sr_backup_job_step(&job);
    if (chain_of(SR_ARCHIVE_FULL).completed > full_backups) {
        record_test(true);
    }
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    sr_store_keep_after(world->fixture.store,
                        sr_consolidation_needs_after(job.context, catalog, "far"));
    stamp(SR_ARCHIVE_FULL);
    stamp(SR_ARCHIVE_INCREMENTAL);
    stamp(SR_ARCHIVE_CONSOLIDATED);
}

/* Writes @bytes of text that does not compress well. */
static void write_record(const char *key, size_t bytes)
{
    SR_AUTO_PTR(sr_free) char *value = sr_zalloc(bytes + 1);
    sr_random_bytes(value, bytes);
    for (size_t i = 0; i < bytes; i++) {
        value[i] = (char)(value[i] | 0x80);
    }
    applied(&world->fixture, put_text(key, value));
    sr_arena_reset(&commands_arena);
    fixture_flush(&world->fixture);
}

static void live(unsigned hours)
{
    for (unsigned i = 0; i < hours * INCREMENTALS; i++) {
        write_record("changing", 10);
        step(HOUR / INCREMENTALS);
    }
}

/* Returns with a large store, after the full backup that its series continues. */
static int open_large(void **state)
{
    struct sr_err err = {0};
    (void)state;
    free_bytes = 0;
    manifest_head_status = SR_OK;
    feature_level = SR_LEVEL_CONSOLIDATION;
    consolidation = (struct sr_config_consolidation){50000, FULL_INTERVAL};
    world = world_open(HOUR);
    world->config.consolidation = &consolidation;
    world->leader = 2; /* so the member does not defer to the others */
    world->members[1].dead = world->members[2].dead = true;
    world_announce(world);
    fixture_ok(sr_backup_job_open(&job, &world->members[0].context, &world->target,
                                  SR_ARCHIVE_CONSOLIDATED, &err),
               &err);
    live(1); /* these incremental backups precede the series */
    write_record("large", 100000);
    live(2);
    return 0;
}

static int close_large(void **state)
{
    (void)state;
    sr_backup_job_close(&job);
    world_close(world);
    return 0;
}

/* ---- Reading ---- */

/* Returns the status of a plan up to @revision (0: the newest), which must reach it. */
static int plan_to(int64_t revision)
{
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *plan = NULL;
    int status = sr_plan_create(job.target, &(struct sr_restore_options){.revision = revision},
                                &plan, &(struct sr_err){0});
    if (status == SR_OK) {
        assert_int_equal(plan->revision,
                         revision != 0 ? revision : sr_store_revision(world->fixture.store));
        assert_int_equal(plan->foreign, 0);
    }
    return status;
}

/* The conditions of a restore test. */
struct conditions {
    uint64_t state_bytes;     /* as a node knows it; 0: unknown */
    void (*while_full)(void); /* called once, while the full backup is restored; may be NULL */
};

static void on_progress(void *arg, const char *phase, uint64_t done, uint64_t size)
{
    struct conditions *conditions = arg;
    (void)done;
    (void)size;
    if (conditions->while_full != NULL && strcmp(phase, "restoring the full backup") == 0) {
        conditions->while_full();
        conditions->while_full = NULL;
    }
}

/* Returns the status of a restore test, and its result in @ret if that is SR_OK. */
static int run_restore_test(struct conditions conditions, struct sr_restore_test_result **ret)
{
    struct sr_err err = {0};
    char work[128];
    (void)snprintf(work, sizeof(work), "%s/work", world->dir);
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    fixture_ok(sr_store_backup_secret(world->fixture.store, &secret, &err), &err);
    struct sr_restore_test_options options = {.target = job.target,
                                              .keys = {.recovery_private = world->recovery},
                                              .work = work,
                                              .state_bytes = conditions.state_bytes,
                                              .signing_seed = secret->signing_seed,
                                              .tester = "test",
                                              .progress = on_progress,
                                              .arg = &conditions};
    return sr_restore_test(&options, ret, &err);
}

/* Restores the newest state, and compares it with the state hash. */
static void assert_restores(void)
{
    struct sr_restore_test_result *result = NULL;
    assert_int_equal(run_restore_test((struct conditions){0}, &result), SR_OK);
    assert_string_equal(result->reason, "");
    assert_int_equal(result->body.revision, sr_store_revision(world->fixture.store));
    sr_restore_test_result_close(result);
}

static uint64_t count_faults(void)
{
    struct sr_err err = {0};
    struct sr_verified verified;
    struct sr_verify verify = {
        .targets = {&job.target, 1}, .key = world->recovery, .batch_size = 3};
    fixture_ok(sr_verify_all(&verify, &verified, &err), &err);
    assert_int_equal(verified.plan->foreign, 0);
    sr_plan_free(verified.plan);
    return verified.faults;
}

static void assert_each_revision_is_reached(int64_t first)
{
    for (int64_t revision = first; revision <= sr_store_revision(world->fixture.store);
         revision++) {
        assert_int_equal(plan_to(revision), SR_OK);
    }
}

/* ---- Tests ---- */

static void a_large_store_makes_few_full_backups_and_keeps_few_incremental_ones(void **state)
{
    (void)state;
    uint64_t full_backups = chain_of(SR_ARCHIVE_FULL).completed;
    uint64_t consolidated = chain_of(SR_ARCHIVE_CONSOLIDATED).completed;
    live(1);
    size_t incrementals = count_backups(SR_ARCHIVE_INCREMENTAL);
    live(15);
    assert_int_equal(chain_of(SR_ARCHIVE_FULL).completed, full_backups + 2);
    assert_int_equal(chain_of(SR_ARCHIVE_CONSOLIDATED).completed, consolidated + 16);
    assert_int_equal(count_backups(SR_ARCHIVE_INCREMENTAL), incrementals);
    assert_int_equal(chain_of(SR_ARCHIVE_INCREMENTAL).objects, incrementals);
    assert_int_equal(chain_of(SR_ARCHIVE_INCREMENTAL).lost_ms, 0);
    assert_int_equal(count_faults(), 0);
    assert_each_revision_is_reached(3);
    assert_restores();
}

static void other_stores_make_only_full_backups(void **state)
{
    (void)state;
    for (unsigned reason = 0; reason < 3; reason++) {
        consolidation = (struct sr_config_consolidation){reason == 0 ? 1000000 : 1,
                                                         reason == 1 ? 0 : FULL_INTERVAL};
        feature_level = reason == 2 ? SR_LEVEL_CONSOLIDATION - 1 : SR_LEVEL_CONSOLIDATION;
        uint64_t full_backups = chain_of(SR_ARCHIVE_FULL).completed;
        uint64_t consolidated = chain_of(SR_ARCHIVE_CONSOLIDATED).completed;
        live(2);
        assert_int_equal(chain_of(SR_ARCHIVE_FULL).completed, full_backups + 2);
        assert_int_equal(chain_of(SR_ARCHIVE_CONSOLIDATED).completed, consolidated);
    }
}

static void many_changes_or_a_failed_test_bring_the_full_backup_forward(void **state)
{
    (void)state;
    uint64_t full_backups = chain_of(SR_ARCHIVE_FULL).completed;
    live(1);
    record_test(false);
    live(1);
    assert_int_equal(chain_of(SR_ARCHIVE_FULL).completed, full_backups + 1);
    write_record("large", 80000);
    live(3);
    assert_int_equal(chain_of(SR_ARCHIVE_FULL).completed, full_backups + 2);
}

static uint64_t downloaded_bytes;

static void measure_downloads(void)
{
    downloaded_bytes = sr_tree_bytes(path_of("work/fetched"));
}

/* A disk has space for one copy of the state, but each change is in two consolidated backups. */
static void a_restore_test_needs_no_space_for_consolidated_backups(void **state)
{
    (void)state;
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *plan = NULL;
    struct sr_restore_test_result *result = NULL;
    struct sr_err err = {0};
    write_record("added", 30000);
    live(3);
    fixture_ok(sr_plan_create(job.target, &(struct sr_restore_options){0}, &plan, &err), &err);
    uint64_t state_bytes = sr_plan_base(plan)->body->size + 30000;
    assert_true(plan->bytes > state_bytes + 20000);

    struct conditions conditions = {state_bytes, measure_downloads};
    free_bytes = sr_copy_bytes(state_bytes);
    assert_int_equal(run_restore_test(conditions, &result), SR_OK);
    assert_string_equal(result->reason, "");
    assert_int_equal(result->body.revision, sr_store_revision(world->fixture.store));
    assert_int_equal(result->body.bytes, plan->bytes);
    assert_in_range(downloaded_bytes, 1, state_bytes);
    sr_restore_test_result_close(result);

    free_bytes--;
    assert_int_equal(run_restore_test(conditions, &result), SR_NO_SPACE);
}

/* Calls @change with the path of each consolidated object whose name has @suffix. */
static void change_consolidated(const char *suffix, int (*change)(const char *path))
{
    struct objects objects = world_objects(world, SR_ARCHIVE_CONSOLIDATED);
    for (size_t i = 0; i < objects.count; i++) {
        if (strstr(objects.names[i], suffix) != NULL) {
            assert_int_equal(change(path_of(objects.names[i])), 0);
        }
    }
    sr_free(objects.names);
}

static int shorten(const char *path)
{
    return truncate(path, 100);
}

static void assert_restore_test_fails(const char *reason)
{
    struct sr_restore_test_result *result = NULL;
    assert_int_equal(run_restore_test((struct conditions){0}, &result), SR_OK);
    assert_false(result->body.success);
    assert_non_null(strstr(result->reason, "/consolidated/"));
    assert_non_null(strstr(result->reason, reason));
    sr_restore_test_result_close(result);
}

static void a_corrupt_or_missing_archive_fails_a_restore_test(void **state)
{
    (void)state;
    live(3);
    change_consolidated(".sra", shorten);
    assert_restore_test_fails("truncated: ");
    change_consolidated(".sra", unlink);
    assert_restore_test_fails("is missing, although its manifest exists");
}

static void prune_consolidated(void)
{
    change_consolidated(".srm", unlink);
    change_consolidated(".sra", unlink);
}

static void pruning_during_a_restore_test_gives_no_result(void **state)
{
    (void)state;
    struct sr_restore_test_result *result = NULL;
    live(3);
    struct conditions conditions = {.while_full = prune_consolidated};
    assert_int_equal(run_restore_test(conditions, &result), SR_NOT_FOUND);
}

/* Only the manifest shows whether a missing archive was pruned or lost. */
static void an_outage_does_not_make_a_pruned_archive_a_lost_one(void **state)
{
    (void)state;
    struct sr_restore_test_result *result = NULL;
    live(3);
    manifest_head_status = SR_AGAIN;
    struct conditions conditions = {.while_full = prune_consolidated};
    assert_int_equal(run_restore_test(conditions, &result), SR_AGAIN);
}

static void a_delete_marker_does_not_make_a_lost_archive_a_pruned_one(void **state)
{
    (void)state;
    live(3);
    change_consolidated(".sra", unlink);
    manifest_head_status = SR_NOT_FOUND;
    assert_restore_test_fails("is missing, although its manifest exists");
    assert_int_not_equal(count_faults(), 0);
}

static void one_lost_backup_leaves_no_gap(void **state)
{
    (void)state;
    live(6);
    for (size_t later = 0; later < 6; later++) {
        hide(later, true);
        assert_each_revision_is_reached(3);
        assert_restores();
        hide(later, false);
    }
    hide(2, true);
    assert_int_equal(count_faults(), 1);
    hide(3, true);
    assert_int_equal(plan_to(0), SR_CORRUPT);
}

static void a_gap_without_revisions_fails_the_plan(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 5 * INCREMENTALS; i++) {
        sr_control_note_change(world->fixture.store);
        step(HOUR / INCREMENTALS);
    }
    assert_int_equal(plan_to(0), SR_OK);
    hide(1, true);
    assert_int_equal(plan_to(0), SR_OK);
    hide(2, true);
    assert_int_equal(plan_to(0), SR_CORRUPT);
}

static void a_loss_is_reported_and_repaired_by_a_full_backup(void **state)
{
    (void)state;
    live(4);
    uint64_t full_backups = chain_of(SR_ARCHIVE_FULL).completed;
    hide(1, true);
    hide(2, true);
    live(2);
    assert_int_not_equal(chain_of(SR_ARCHIVE_CONSOLIDATED).lost_ms, 0);
    assert_in_range(chain_of(SR_ARCHIVE_FULL).completed, full_backups + 1, full_backups + 2);
    assert_restores();
    full_backups = chain_of(SR_ARCHIVE_FULL).completed;
    live(3);
    assert_int_equal(chain_of(SR_ARCHIVE_FULL).completed, full_backups);
}

static void compact_all(void)
{
    applied(&world->fixture, compact(sr_store_revision(world->fixture.store)));
    fixture_flush(&world->fixture);
}

static void a_compaction_waits_for_backups_that_it_makes_due(void **state)
{
    (void)state;
    live(1);
    Strongroom__BackupChain before = chain_of(SR_ARCHIVE_CONSOLIDATED);
    uint64_t full_backups = chain_of(SR_ARCHIVE_FULL).completed;
    write_record("changing", 10);
    step(MINUTE);
    int64_t compacted = sr_store_revision(world->fixture.store);
    compact_all();
    for (unsigned i = 0; i < 30; i++) {
        step(MINUTE);
    }
    assert_int_equal(chain_of(SR_ARCHIVE_CONSOLIDATED).completed, before.completed + 2);
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    assert_int_equal(sr_consolidation_needs_after(job.context, catalog, "far"), compacted);
    live(2);
    assert_int_equal(chain_of(SR_ARCHIVE_FULL).completed, full_backups);
    assert_restores();
}

/* Returns the plan's last step, which has @revision. */
static Strongroom__CompactionStep step_in_backup_of(int64_t revision)
{
    struct sr_err err = {0};
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *plan = NULL;
    fixture_ok(
        sr_plan_create(job.target, &(struct sr_restore_options){.revision = revision}, &plan, &err),
        &err);
    assert_int_equal(sr_plan_last(plan)->body->kind, SR_ARCHIVE_CONSOLIDATED);
    assert_non_null(sr_plan_last(plan)->body->largest_step);
    return *sr_plan_last(plan)->body->largest_step;
}

static void the_manifest_shows_the_compaction_before_a_mistaken_one(void **state)
{
    (void)state;
    live(1);
    applied(&world->fixture, compact(2));
    write_record("changing", 10);
    step(MINUTE);
    int64_t before = sr_store_revision(world->fixture.store);
    compact_all();
    write_record("changing", 10);
    for (unsigned i = 0; i < 30; i++) {
        step(MINUTE);
    }
    assert_int_equal(step_in_backup_of(before).revision, before);
    assert_int_equal(step_in_backup_of(before).compact_revision, 2);
}

/* Deletes the manifest of the incremental backup @sequence, and waits for the report. */
static void assert_loss_is_noticed(uint64_t sequence)
{
    struct objects objects = world_objects(world, SR_ARCHIVE_INCREMENTAL);
    for (size_t i = 0; i < objects.count; i++) {
        struct sr_object_parts parts;
        if (sr_object_parse(objects.names[i], &parts) && parts.sequence == sequence &&
            parts.type == SR_OBJECT_MANIFEST) {
            assert_int_equal(unlink(path_of(objects.names[i])), 0);
        }
    }
    sr_free(objects.names);
    live(1);
    assert_int_equal(chain_of(SR_ARCHIVE_INCREMENTAL).lost_sequence, sequence);
}

static void the_backups_before_each_series_are_still_checked(void **state)
{
    (void)state;
    live(3);
    sr_store_keep_after(world->fixture.store, INT64_MAX); /* this ends the series */
    compact_all();
    live(5);
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, "far", SR_ARCHIVE_INCREMENTAL);
    assert_int_equal(chain->n_replaced, 2);
    assert_int_equal(chain->lost_sequence, 0);
    assert_loss_is_noticed(2);
    assert_loss_is_noticed(chain->replaced[0]->after_sequence);
    assert_loss_is_noticed(chain->replaced[1]->after_sequence - 1);
}

static void many_series_join_the_oldest_ranges(void **state)
{
    static struct sr_replaced_ranges memory[SR_REPLACED_RANGES_MAX + 3];
    Strongroom__BackupChain chain = STRONGROOM__BACKUP_CHAIN__INIT;
    Strongroom__BackupPosition first = STRONGROOM__BACKUP_POSITION__INIT;
    const Strongroom__ConsolidatedSeries series = {.first = &first};
    (void)state;
    for (size_t i = 0; i < SR_REPLACED_RANGES_MAX + 2; i++) {
        first.sequence = 10 * (i + 1);
        sr_backup_add_replaced(&chain, &series, first.sequence + 5, &memory[i]);
    }
    assert_int_equal(chain.n_replaced, SR_REPLACED_RANGES_MAX);
    for (uint64_t sequence = 1; sequence < first.sequence + 10; sequence++) {
        bool is_replaced = sequence > 10 && (sequence <= 35 || (sequence - 1) % 10 < 5);
        assert_int_equal(sr_backup_replaced_range(&chain, sequence) != NULL, is_replaced);
    }
    chain.oldest_sequence = first.sequence;
    sr_backup_add_replaced(&chain, &series, first.sequence + 6,
                           &memory[SR_REPLACED_RANGES_MAX + 2]);
    assert_int_equal(chain.n_replaced, 1);
}

static void a_compaction_that_does_not_wait_starts_a_new_series(void **state)
{
    (void)state;
    live(3);
    uint64_t full_backups = chain_of(SR_ARCHIVE_FULL).completed;
    sr_store_keep_after(world->fixture.store, INT64_MAX); /* as on a full disk */
    compact_all();
    live(5);
    assert_int_equal(chain_of(SR_ARCHIVE_FULL).completed, full_backups + 1);
    assert_int_equal(chain_of(SR_ARCHIVE_CONSOLIDATED).failed, 0);
    assert_int_equal(count_faults(), 0);
    assert_each_revision_is_reached(3);
    assert_restores();
}

static void backups_of_retired_keys_stay_trusted_across_the_deleted_ones(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        live(3);
        world_rotate_secret(world);
        step(MINUTE);
        assert_each_revision_is_reached(3);
    }
    live(3);
    assert_int_equal(count_faults(), 0);
    assert_each_revision_is_reached(3);
    for (size_t later = 1; later < 8; later++) {
        hide(later, true);
        assert_each_revision_is_reached(3);
        hide(later, false);
    }
}

static void none_gets_ahead_of_the_incremental_backups(void **state)
{
    (void)state;
    uint64_t completed = chain_of(SR_ARCHIVE_CONSOLIDATED).completed;
    write_record("changing", 10);
    test_clock_advance(HOUR);
    world->config.claim_timeout_ms = 0; /* so that it does not wait */
    sr_backup_job_step(&job);
    assert_int_equal(chain_of(SR_ARCHIVE_CONSOLIDATED).completed, completed);
    assert_int_equal(count_backups(SR_ARCHIVE_CONSOLIDATED), completed);
    world->config.claim_timeout_ms = 30 * SECOND;
    step(10 * MINUTE);
    assert_int_equal(chain_of(SR_ARCHIVE_CONSOLIDATED).completed, completed + 1);
}

static void new_recovery_keys_replace_no_backup_for_the_old_ones(void **state)
{
    (void)state;
    live(3);
    uint64_t last = chain_of(SR_ARCHIVE_INCREMENTAL).last_sequence;
    world->members[0].context.recovery_keys_id[0] ^= 1;
    live(4);
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    assert_true(sr_backup_series(catalog, "far")->first->sequence >= last);
}

static void those_of_an_idle_store_expire(void **state)
{
    (void)state;
    world->config.retention.incremental_days = 0;
    for (unsigned hour = 0; hour < 40; hour++) {
        step(HOUR);
    }
    assert_in_range(count_backups(SR_ARCHIVE_CONSOLIDATED), 2, 8 + 8 + 3);
    assert_int_equal(chain_of(SR_ARCHIVE_CONSOLIDATED).lost_ms, 0);
    assert_int_equal(count_faults(), 0);
    assert_restores();
}

static int64_t pruned_revision(void)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    return sr_backup_pruned_revision(catalog, "far");
}

static void they_expire_and_release_their_subject_keys(void **state)
{
    (void)state;
    struct sr_backup_window window;
    world->config.retention.incremental_days = 0;
    live(10);
    int64_t revision = sr_store_revision(world->fixture.store);
    assert_true(pruned_revision() < revision - 2 * INCREMENTALS);
    live(16);
    assert_in_range(count_backups(SR_ARCHIVE_CONSOLIDATED), 2, 8 + 8 + 2);
    assert_true(pruned_revision() > revision);
    Strongroom__BackupChain incrementals = chain_of(SR_ARCHIVE_INCREMENTAL);
    assert_in_range(incrementals.last_sequence - incrementals.oldest_sequence, 1, 2 * INCREMENTALS);
    assert_int_equal(chain_of(SR_ARCHIVE_CONSOLIDATED).lost_ms, 0);
    assert_int_equal(count_faults(), 0);
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    assert_true(sr_backup_window(catalog, "far", &window));
    assert_true(pruned_revision() <= window.first->revision);
    assert_each_revision_is_reached(window.first->revision);

    consolidation.full_interval_ms = 0;
    revision = sr_store_revision(world->fixture.store);
    live(4);
    assert_int_equal(count_backups(SR_ARCHIVE_CONSOLIDATED), 0);
    assert_true(pruned_revision() > revision);
}

static void a_takeover_finds_backups_after_a_deleted_one(void **state)
{
    (void)state;
    struct sr_err err = {0};
    struct sr_newest_names names;
    uint64_t last_full = chain_of(SR_ARCHIVE_FULL).last_sequence;
    live(1);
    uint64_t known = chain_of(SR_ARCHIVE_INCREMENTAL).last_sequence;
    live(3);
    /* The remaining ones get the numbers that they would have after a day. */
    struct objects objects = world_objects(world, SR_ARCHIVE_INCREMENTAL);
    for (size_t i = 0; i < objects.count; i++) {
        struct sr_object_parts parts;
        char name[SR_OBJECT_NAME_BYTES_MAX];
        char from[256];
        assert_true(sr_object_parse(objects.names[i], &parts));
        assert_int_not_equal(parts.sequence, known);
        sr_object_name(parts.cluster_id, parts.kind,
                       parts.sequence + (parts.sequence > known) * UINT64_C(9000), parts.revision,
                       parts.type, name);
        strcpy(from, path_of(objects.names[i]));
        assert_int_equal(rename(from, path_of(name)), 0);
    }
    sr_free(objects.names);
    fixture_ok(sr_list_newest_names(job.target, FIXTURE_CLUSTER, last_full, known, &names, &err),
               &err);
    assert_int_equal(chain_of(SR_ARCHIVE_FULL).last_sequence, last_full);
    assert_true(names.has_later);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_large, close_large)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_large_store_makes_few_full_backups_and_keeps_few_incremental_ones),
        TEST(other_stores_make_only_full_backups),
        TEST(many_changes_or_a_failed_test_bring_the_full_backup_forward),
        TEST(a_restore_test_needs_no_space_for_consolidated_backups),
        TEST(a_corrupt_or_missing_archive_fails_a_restore_test),
        TEST(pruning_during_a_restore_test_gives_no_result),
        TEST(an_outage_does_not_make_a_pruned_archive_a_lost_one),
        TEST(a_delete_marker_does_not_make_a_lost_archive_a_pruned_one),
        TEST(one_lost_backup_leaves_no_gap),
        TEST(a_gap_without_revisions_fails_the_plan),
        TEST(a_loss_is_reported_and_repaired_by_a_full_backup),
        TEST(a_compaction_waits_for_backups_that_it_makes_due),
        TEST(the_manifest_shows_the_compaction_before_a_mistaken_one),
        TEST(the_backups_before_each_series_are_still_checked),
        cmocka_unit_test(many_series_join_the_oldest_ranges),
        TEST(a_compaction_that_does_not_wait_starts_a_new_series),
        TEST(backups_of_retired_keys_stay_trusted_across_the_deleted_ones),
        TEST(none_gets_ahead_of_the_incremental_backups),
        TEST(new_recovery_keys_replace_no_backup_for_the_old_ones),
        TEST(those_of_an_idle_store_expire),
        TEST(they_expire_and_release_their_subject_keys),
        TEST(a_takeover_finds_backups_after_a_deleted_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
