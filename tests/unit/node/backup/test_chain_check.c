/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that the members notice a deleted incremental backup, and take no other gap for one.
 */
#include "tests/unit/storage/backup/uploaded.h"

#include "node/backup/prefix.h"
#include "proto/command.h"
#include "tests/unit/storage/user_commands.h"
#include "tests/wrap.h"

#define CHECK_INTERVAL (5 * MINUTE)

static unsigned manifests_read;

WRAP(int, sr_prefix_read_manifest,
     (struct sr_target * target, const struct sr_object_parts *parts, const char *target_name,
      struct sr_manifest **ret, struct sr_err *err))
{
    manifests_read++;
    return __real_sr_prefix_read_manifest(target, parts, target_name, ret, err);
}

static void back_up_writes(struct world *world, unsigned backups)
{
    for (unsigned i = 0; i < backups; i++) {
        run_incremental_backup(world, 2);
    }
}

static bool skip_sequences(struct member *member, const Strongroom__BackupChange *change,
                           enum sr_api_error *ret)
{
    if (change->change_case != STRONGROOM__BACKUP_CHANGE__CHANGE_SET_PREFIX) {
        return false;
    }
    change->set_prefix->after_sequence = SR_BLOCK_SEQUENCES - 4;
    *ret = world_apply(member->world, change);
    fixture_flush(&member->world->fixture);
    return true;
}

/* Only member 2 runs. It makes a full backup and four incremental ones, of which the last starts a
 * new block of sequence numbers. */
static int set_up(void **state)
{
    struct world *world = *state = world_open(365 * DAY);
    world->members[0].dead = world->members[2].dead = true;
    world_run(world, MINUTE, SECOND);
    world->members[1].intercept = skip_sequences;
    back_up_writes(world, 4);
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    assert_int_equal(sr_backup_chain(catalog, "far", SR_ARCHIVE_INCREMENTAL)->last_sequence,
                     SR_BLOCK_SEQUENCES);
    return 0;
}

static int tear_down(void **state)
{
    world_close(*state);
    return 0;
}

static void remove_object(struct world *world, enum sr_object_type type, int at)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    uploaded_name(world, SR_ARCHIVE_INCREMENTAL, type, at, name);
    uploaded_remove(world, name);
}

static void back_up_in_full(struct world *world)
{
    atomic_store(&world->members[1].full.requested, true);
    world_run(world, 2 * SECOND, SECOND);
}

/* A restarted member takes a new claim, so the sequence number of its old one stays unused. */
static void add_gap(struct world *world)
{
    world_restart(world, 2);
    back_up_writes(world, 1);
}

/* Runs @checks checks, and compares the totals. */
static void expect(struct world *world, unsigned checks, uint64_t losses, size_t full_backups)
{
    world_run(world, checks * CHECK_INTERVAL + 10 * SECOND, 5 * SECOND);
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    assert_int_equal(sr_counter_read(&world->members[1].changes.metrics.missing_detected), losses);
    assert_int_equal(catalog->n_entry, full_backups);
}

static void a_loss_in_the_middle_is_reported_once(void **state)
{
    expect(*state, 2, 0, 1);
    remove_object(*state, SR_OBJECT_MANIFEST, 2);
    expect(*state, 1, 1, 2);
    back_up_writes(*state, 2);
    expect(*state, 2, 1, 2);
}

static void a_loss_of_the_first_archive_is_reported(void **state)
{
    expect(*state, 2, 0, 1);
    remove_object(*state, SR_OBJECT_ARCHIVE, 0);
    expect(*state, 1, 1, 2);
}

static void a_loss_of_the_last_backup_is_reported_once(void **state)
{
    remove_object(*state, SR_OBJECT_MANIFEST, -1);
    expect(*state, 1, 1, 2);
    back_up_writes(*state, 2);
    expect(*state, 2, 1, 2);
}

static void a_loss_before_the_newest_full_backup_only_shortens_the_window(void **state)
{
    back_up_in_full(*state);
    back_up_writes(*state, 2);
    remove_object(*state, SR_OBJECT_MANIFEST, 2);
    expect(*state, 2, 1, 2);
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(*state);
    struct sr_backup_window window;
    assert_true(sr_backup_window(catalog, "far", &window));
    assert_ptr_equal(window.first, catalog->entry[1]);
    assert_true(window.until_revision > window.first->revision);
}

static void many_gaps_take_several_checks_and_hide_no_loss(void **state)
{
    for (unsigned i = 0; i < 20; i++) {
        add_gap(*state);
    }
    expect(*state, 4, 0, 1);
    manifests_read = 0;
    world_run(*state, CHECK_INTERVAL, 5 * SECOND);
    assert_in_range(manifests_read, 1, 8);
    remove_object(*state, SR_OBJECT_MANIFEST, 1);
    expect(*state, 4, 1, 2);
}

static void a_loss_of_a_backup_without_writes_causes_a_full_backup(void **state)
{
    static const char *const names[] = {"ann", "bob", "eve"};
    struct world *world = *state;
    back_up_in_full(world);
    for (size_t i = 0; i < 3; i++) {
        applied(&world->fixture, add_user(names[i], ""));
        run_incremental_backup(world, 0);
    }
    remove_object(world, SR_OBJECT_MANIFEST, -2);
    expect(world, 3, 1, 3);

    /* The second full backup has the revision of the lost one, but the gap follows it. */
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    struct sr_backup_window window;
    assert_true(sr_backup_window(catalog, "far", &window));
    assert_ptr_equal(window.first, catalog->entry[2]);
}

static void a_second_loss_at_the_same_revision_is_reported(void **state)
{
    struct world *world = *state;
    remove_object(world, SR_OBJECT_MANIFEST, -1);
    expect(world, 1, 1, 2);
    applied(&world->fixture, add_user("ann", ""));
    run_incremental_backup(world, 0);
    remove_object(world, SR_OBJECT_MANIFEST, -1);
    expect(world, 3, 2, 3);
}

static void truncate_object(struct world *world, enum sr_archive_kind kind,
                            enum sr_object_type type, int at, off_t size)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    char path[256];
    uploaded_name(world, kind, type, at, name);
    uploaded_path(world, name, path);
    assert_int_equal(truncate(path, size), 0);
}

static void an_empty_object_is_a_loss(void **state)
{
    truncate_object(*state, SR_ARCHIVE_INCREMENTAL, SR_OBJECT_ARCHIVE, 1, 0);
    expect(*state, 1, 1, 2);
    back_up_writes(*state, 1);
    truncate_object(*state, SR_ARCHIVE_INCREMENTAL, SR_OBJECT_MANIFEST, -1, 0);
    expect(*state, 1, 2, 3);
}

static void a_corrupt_manifest_hides_no_loss_before_it(void **state)
{
    truncate_object(*state, SR_ARCHIVE_INCREMENTAL, SR_OBJECT_MANIFEST, 2, 100);
    remove_object(*state, SR_OBJECT_MANIFEST, 1);
    expect(*state, 1, 1, 2);
    back_up_writes(*state, 2);
    expect(*state, 2, 1, 2);
}

static void a_truncated_full_backup_is_replaced(void **state)
{
    truncate_object(*state, SR_ARCHIVE_FULL, SR_OBJECT_ARCHIVE, -1, 100);
    expect(*state, 1, 0, 2);
    truncate_object(*state, SR_ARCHIVE_FULL, SR_OBJECT_MANIFEST, -1, 0);
    expect(*state, 1, 0, 3);
}

static void the_loss_of_a_full_backup_outlives_its_entry(void **state)
{
    struct world *world = *state;
    truncate_object(world, SR_ARCHIVE_FULL, SR_OBJECT_ARCHIVE, -1, 100);
    expect(world, 1, 0, 2);
    SR_SHARED const Strongroom__BackupCatalog *before = world_record(world);
    assert_int_not_equal(before->entry[0]->missing_ms, 0);

    Strongroom__BackupPrune request = STRONGROOM__BACKUP_PRUNE__INIT;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(PRUNE, prune, &request);
    request.target = world->target.name;
    request.sequence = &before->entry[0]->sequence;
    request.n_sequence = 1;
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
    SR_SHARED const Strongroom__BackupCatalog *after = world_record(world);
    assert_int_equal(after->n_entry, 1);
    assert_int_equal(sr_backup_chain(after, "far", SR_ARCHIVE_FULL)->lost_ms,
                     before->entry[0]->missing_ms);
}

static void add_long_older_part(struct world *world)
{
    for (unsigned i = 0; i < 30; i++) {
        add_gap(world);
    }
    back_up_in_full(world);
    back_up_writes(world, 3);
    expect(world, 2, 0, 2);
}

static void the_older_walk_is_limited_and_reaches_the_oldest_backup(void **state)
{
    add_long_older_part(*state);
    manifests_read = 0;
    world_run(*state, CHECK_INTERVAL, 5 * SECOND);
    assert_in_range(manifests_read, 1, 5);
    remove_object(*state, SR_OBJECT_MANIFEST, 0);
    expect(*state, 10, 1, 2);
}

static void the_older_walk_does_not_delay_the_newest(void **state)
{
    add_long_older_part(*state);
    remove_object(*state, SR_OBJECT_MANIFEST, -2);
    expect(*state, 1, 1, 3);
}

/* Prunes the first two incremental backups just before a report is applied. */
static bool prune_before_report(struct member *member, const Strongroom__BackupChange *change,
                                enum sr_api_error *ret)
{
    if (change->change_case != STRONGROOM__BACKUP_CHANGE__CHANGE_MISSING) {
        return false;
    }
    Strongroom__BackupPrune request = STRONGROOM__BACKUP_PRUNE__INIT;
    Strongroom__BackupChange pruning = SR_BACKUP_CHANGE(PRUNE, prune, &request);
    request.target = change->missing->target;
    request.incremental_before = SR_BLOCK_SEQUENCES - 1;
    assert_int_equal(world_apply(member->world, &pruning), SR_API_NONE);
    *ret = world_apply(member->world, change);
    fixture_flush(&member->world->fixture);
    member->intercept = NULL;
    return true;
}

static void a_backup_that_is_pruned_during_the_check_is_no_loss(void **state)
{
    struct world *world = *state;
    world->members[1].intercept = prune_before_report;
    remove_object(world, SR_OBJECT_MANIFEST, 1);
    expect(world, 2, 0, 1);
    assert_true(world->members[1].intercept == NULL);
}

static int64_t measure_lag_ms(struct world *world)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    sr_backup_job_measure(&world->members[1].changes, catalog);
    return sr_gauge_read(&world->members[1].changes.metrics.lag_ms);
}

static void a_change_of_access_that_no_backup_has_counts_as_lag(void **state)
{
    struct world *world = *state;
    assert_int_equal(measure_lag_ms(world), 0);
    world->members[1].dead = true;
    applied(&world->fixture, add_user("ann", ""));
    (void)measure_lag_ms(world);
    world_run(world, 5 * SECOND, SECOND);
    assert_true(measure_lag_ms(world) >= (int64_t)(5 * SECOND));
    world->members[1].dead = false;
    run_incremental_backup(world, 0);
    assert_int_equal(measure_lag_ms(world), 0);
}

static uint64_t witnessed_index(struct world *world)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    return sr_backup_witnessed_index(catalog, "far");
}

static void a_target_witnesses_nothing_until_its_loss_is_repaired(void **state)
{
    struct world *world = *state;
    Strongroom__BackupMissing report = STRONGROOM__BACKUP_MISSING__INIT;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(MISSING, missing, &report);
    report.target = world->target.name;
    report.incremental_sequence = SR_BLOCK_SEQUENCES;
    report.incremental_index = witnessed_index(world);
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
    fixture_flush(&world->fixture);
    assert_int_equal(witnessed_index(world), 0);
    expect(world, 1, 0, 2);
    assert_true(witnessed_index(world) > report.incremental_index);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_loss_in_the_middle_is_reported_once),
        TEST(a_loss_of_the_first_archive_is_reported),
        TEST(a_loss_of_the_last_backup_is_reported_once),
        TEST(a_loss_before_the_newest_full_backup_only_shortens_the_window),
        TEST(many_gaps_take_several_checks_and_hide_no_loss),
        TEST(a_loss_of_a_backup_without_writes_causes_a_full_backup),
        TEST(a_second_loss_at_the_same_revision_is_reported),
        TEST(an_empty_object_is_a_loss),
        TEST(a_corrupt_manifest_hides_no_loss_before_it),
        TEST(a_truncated_full_backup_is_replaced),
        TEST(the_loss_of_a_full_backup_outlives_its_entry),
        TEST(the_older_walk_is_limited_and_reaches_the_oldest_backup),
        TEST(the_older_walk_does_not_delay_the_newest),
        TEST(a_backup_that_is_pruned_during_the_check_is_no_loss),
        TEST(a_change_of_access_that_no_backup_has_counts_as_lag),
        TEST(a_target_witnesses_nothing_until_its_loss_is_repaired),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
