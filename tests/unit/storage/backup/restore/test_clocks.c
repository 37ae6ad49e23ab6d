/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests point-in-time restore when the members that made the backups had wrong clocks.
 */
#include "tests/unit/storage/backup/restore/staging.h"

#define BEHIND(ms) ((uint64_t)0 - (ms))

/* Makes member @number run the backups from now on, with a clock that is @ahead_ms ahead. */
static void switch_backup_member(struct world *world, unsigned number, uint64_t ahead_ms)
{
    for (unsigned i = 0; i < 3; i++) {
        world->members[i].is_learner = i + 1 != number;
    }
    world->members[number - 1].clock_ahead_ms = ahead_ms;
    world_run(world, MINUTE, SECOND); /* until it holds the claim */
}

static void run_backups_for(struct world *world, uint64_t span_ms)
{
    for (uint64_t end_ms = test_clock_ms() + span_ms; test_clock_ms() < end_ms;) {
        run_incremental_backup(world, 2);
    }
}

static struct world *open_world(void)
{
    struct world *world = world_open(365 * DAY);
    write_keys(world, 5);
    world_run(world, MINUTE, SECOND);
    switch_backup_member(world, 3, 0);
    run_backups_for(world, 10 * MINUTE);
    return world;
}

/* Returns the revision that a restore up to @time_ms reaches. */
static int64_t restored_revision(struct world *world, uint64_t time_ms, bool expect_warning)
{
    struct sr_restore_options options = {.time_ms = time_ms};
    struct staging staging;
    staging_open(&staging, world, &options);
    int64_t revision = staging_run(&staging).staged.revision;
    assert_int_equal(plan_has_warning(staging.plan, "clocks ran backward"), expect_warning);
    staging_close(&staging);
    return revision;
}

static int64_t delete_something(struct world *world)
{
    applied(&world->fixture, put_text("dear", "value"));
    applied(&world->fixture, del(delete_request("dear", "")));
    fixture_flush(&world->fixture);
    return sr_store_revision(world->fixture.store);
}

/* The delete happens a minute after the requested time, but its backup has an earlier timestamp. */
static void test_a_later_delete_is_not_restored(void **state)
{
    (void)state;
    for (int returns = 0; returns < 2; returns++) {
        struct world *world = open_world();
        uint64_t good_ms = test_clock_ms();
        switch_backup_member(world, 2, BEHIND(5 * MINUTE));
        int64_t deleted = delete_something(world);
        run_backups_for(world, 2 * MINUTE);
        if (returns == 1) {
            switch_backup_member(world, 3, 0);
        }
        run_backups_for(world, 20 * MINUTE);
        assert_in_range(restored_revision(world, good_ms, true), 1, deleted - 1);
        world_close(world);
    }
}

/* The timestamp of a full backup can be wrong too. */
static void test_a_full_backup_with_a_later_delete_is_skipped(void **state)
{
    struct world *world = open_world();
    (void)state;
    uint64_t good_ms = test_clock_ms();
    switch_backup_member(world, 2, BEHIND(5 * MINUTE));
    int64_t deleted = delete_something(world);
    atomic_store(&world->members[1].full.requested, true);
    world_run(world, 5 * SECOND, SECOND);
    switch_backup_member(world, 3, 0);
    run_backups_for(world, 20 * MINUTE);
    assert_in_range(restored_revision(world, good_ms, true), 1, deleted - 1);
    world_close(world);
}

/* With several such full backups, the ones that the wrong clock dates earlier are skipped too. */
static void test_several_full_backups_with_a_later_delete_are_skipped(void **state)
{
    struct world *world = open_world();
    (void)state;
    uint64_t good_ms = test_clock_ms();
    switch_backup_member(world, 2, BEHIND(20 * MINUTE));
    int64_t deleted = delete_something(world);
    for (unsigned i = 0; i < 4; i++) {
        atomic_store(&world->members[1].full.requested, true);
        run_backups_for(world, 2 * MINUTE);
    }
    switch_backup_member(world, 3, 0);
    run_backups_for(world, 20 * MINUTE);
    assert_in_range(restored_revision(world, good_ms, true), 1, deleted - 1);
    world_close(world);
}

/* If all older full backups are gone, the plan has a warning. */
static void test_warns_if_the_only_full_backup_has_a_later_delete(void **state)
{
    struct world *world = open_world();
    struct objects objects = world_objects(world, SR_ARCHIVE_FULL);
    (void)state;
    uint64_t good_ms = test_clock_ms();
    switch_backup_member(world, 2, BEHIND(5 * MINUTE));
    (void)delete_something(world);
    atomic_store(&world->members[1].full.requested, true);
    run_backups_for(world, MINUTE);
    for (size_t i = 0; i < objects.count; i++) {
        uploaded_remove(world, objects.names[i]);
    }
    sr_free(objects.names);
    struct sr_restore_options options = {.time_ms = good_ms};
    struct sr_plan *plan = uploaded_plan_ok(world, &options);
    assert_int_equal(plan->step_count, 1);
    assert_true(plan_has_warning(plan, "may contain later writes"));
    sr_plan_free(plan);
    world_close(world);
}

static void test_a_brief_clock_jump_forward_loses_no_writes(void **state)
{
    struct world *world = open_world();
    (void)state;
    switch_backup_member(world, 2, HOUR);
    run_backups_for(world, 30 * SECOND);
    switch_backup_member(world, 3, 0);
    run_backups_for(world, 10 * MINUTE);
    int64_t revision = sr_store_revision(world->fixture.store);
    uint64_t wanted_ms = test_clock_ms();
    run_backups_for(world, 10 * MINUTE);
    assert_in_range(restored_revision(world, wanted_ms, true), revision, revision + 4);
    world_close(world);
}

static void test_correct_clocks_are_trusted(void **state)
{
    struct world *world = open_world();
    (void)state;
    switch_backup_member(world, 1, 300); /* clocks always differ slightly */
    run_backups_for(world, MINUTE);
    switch_backup_member(world, 2, 0);
    run_backups_for(world, MINUTE);
    int64_t revision = sr_store_revision(world->fixture.store);
    uint64_t wanted_ms = test_clock_ms();
    run_backups_for(world, 2 * MINUTE);
    assert_in_range(restored_revision(world, wanted_ms, false), revision, revision + 4);
    world_close(world);
}

/* Asserts that every time in the restore window, as `backup status` reports it, can be planned.
 * Returns whether there is a window. */
static bool check_restore_window(struct world *world)
{
    Strongroom__BackupCatalog *catalog = world_record(world);
    struct sr_backup_window window;
    assert_true(sr_backup_window(catalog, world->target.name, &window));
    for (uint64_t ms = window.from_ms; ms > 0 && ms <= window.until_ms;
         ms += ms < window.from_ms + MINUTE ? SECOND : MINUTE) {
        sr_plan_free(uploaded_plan_ok(world, &(struct sr_restore_options){.time_ms = ms}));
    }
    world_record_free(catalog);
    return window.from_ms > 0;
}

/* Writes made while a target is renamed are in no incremental backup. The next full backup has an
 * earlier timestamp than the backups before it, so a restore treats it as later than it was. */
static void test_the_window_excludes_uncertain_times(void **state)
{
    static char near[] = "near";
    struct world *world = open_world();
    (void)state;
    assert_true(check_restore_window(world));
    write_keys(world, 5);
    world->target.name = near;
    switch_backup_member(world, 2, BEHIND(5 * MINUTE));
    switch_backup_member(world, 3, 0);
    run_backups_for(world, 2 * MINUTE);
    assert_false(check_restore_window(world));
    atomic_store(&world->members[2].full.requested, true);
    run_backups_for(world, 2 * MINUTE);
    assert_true(check_restore_window(world)); /* the window starts at this backup */
    world_close(world);
}

/* Incremental backups older than the full backup are read only for their timestamps, so a missing
 * one is not an error. */
static void test_missing_earlier_incrementals_are_ignored(void **state)
{
    struct world *world = open_world();
    char name[SR_OBJECT_NAME_BYTES_MAX];
    (void)state;
    for (int type = SR_OBJECT_ARCHIVE; type <= SR_OBJECT_MANIFEST; type++) {
        uploaded_name(world, SR_ARCHIVE_INCREMENTAL, (enum sr_object_type)type, 5, name);
        uploaded_remove(world, name);
    }
    atomic_store(&world->members[2].full.requested, true);
    run_backups_for(world, 2 * MINUTE);
    int64_t revision = sr_store_revision(world->fixture.store);
    uint64_t wanted_ms = test_clock_ms();
    run_backups_for(world, MINUTE);
    assert_in_range(restored_revision(world, wanted_ms, false), revision, revision + 4);
    world_close(world);
}

/* Pauses or resumes incremental backups. */
static void pause_incrementals(struct world *world, bool wait)
{
    for (unsigned i = 0; i < 3; i++) {
        world->members[i].changes.not_before_ns = wait ? UINT64_MAX : 0;
    }
}

static void delete_incrementals(struct world *world)
{
    struct objects objects = world_objects(world, SR_ARCHIVE_INCREMENTAL);
    for (size_t i = 0; i < objects.count; i++) {
        uploaded_remove(world, objects.names[i]);
    }
    sr_free(objects.names);
}

/* A full backup records the time of its newest write, here from a slow clock. Only a later
 * incremental backup that ends at the same revision reveals this. A restore then cannot start from
 * that full backup, and the earlier incremental backups are gone. */
static void test_an_incremental_contradicts_the_time_of_a_full_backup(void **state)
{
    struct world *world = open_world();
    (void)state;
    pause_incrementals(world, true);
    switch_backup_member(world, 2, BEHIND(MINUTE));
    write_keys(world, 5);
    world_run(world, 3 * MINUTE, SECOND);
    delete_incrementals(world);
    world_run(world, 10 * MINUTE, SECOND); /* the loss is detected, and a full backup is made */
    pause_incrementals(world, false);
    switch_backup_member(world, 3, 0);
    write_keys(world, 5);
    world_run(world, 5 * MINUTE, SECOND);
    run_backups_for(world, MINUTE);
    (void)check_restore_window(world);
    world_close(world);
}

static void fail_restore_test(struct world *world, size_t at)
{
    static char reason[] = "it does not fit";
    Strongroom__BackupCatalog *catalog = world_record(world);
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupRestoreTest result = STRONGROOM__BACKUP_RESTORE_TEST__INIT;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_RESTORE_TEST;
    change.restore_test = &result;
    result.target = catalog->entry[at]->target;
    result.sequence = catalog->entry[at]->sequence;
    result.archive_id = catalog->entry[at]->archive_id;
    result.now_ms = test_clock_ms();
    result.reason = reason;
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
    world_record_free(catalog);
}

/* Reports missing incremental backups, so that the catalog no longer relies on the remaining
 * ones. */
static void report_incrementals_missing(struct world *world)
{
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupMissing missing = STRONGROOM__BACKUP_MISSING__INIT;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_MISSING;
    change.missing = &missing;
    missing.target = world->target.name;
    missing.now_ms = test_clock_ms();
    missing.incremental_until = sr_store_revision(world->fixture.store);
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
}

/* Makes a full backup with a clock that is ahead of the clock of the following incremental backups,
 * which end at a gap. Returns whether there is a restore window. */
static bool has_window_when_ahead(uint64_t ahead_ms, bool report_missing)
{
    struct world *world = world_open(365 * DAY);
    pause_incrementals(world, true);
    world->members[0].is_learner = true;
    world->members[2].is_learner = true;
    world->members[1].clock_ahead_ms = ahead_ms;
    write_keys(world, 5);
    world_run(world, SECOND, SECOND); /* makes a full backup */
    write_keys(world, 5);
    pause_incrementals(world, false);
    switch_backup_member(world, 3, 0);
    pause_incrementals(world, true);
    if (report_missing) {
        report_incrementals_missing(world);
        world->members[2].is_learner = true; /* prevents a full backup for now */
    }
    world_run(world, 2 * MINUTE, SECOND);
    world->members[2].is_learner = false;
    write_keys(world, 5);
    atomic_store(&world->members[2].full.requested, true);
    world_run(world, SECOND, SECOND);
    if (report_missing) {
        fail_restore_test(world, 1);
    }
    bool any = check_restore_window(world);
    world_close(world);
    return any;
}

static void test_small_clock_skew_leaves_a_window(void **state)
{
    (void)state;
    assert_true(has_window_when_ahead(1500, false)); /* clocks always differ slightly */
}

static void test_the_window_excludes_times_that_incrementals_do_not_reach(void **state)
{
    (void)state;
    assert_false(has_window_when_ahead(2 * MINUTE, false));
    (void)has_window_when_ahead(2 * MINUTE, true);
}

/* Only one full backup can be restored, and its clock was ahead. The next one follows a gap and has
 * an earlier timestamp, so a restore would start from that one. */
static void test_a_later_full_backup_has_an_earlier_time(void **state)
{
    struct world *world = open_world();
    (void)state;
    fail_restore_test(world, 0);
    pause_incrementals(world, true);
    world_restart(world, 2); /* it loses the times of earlier writes */
    pause_incrementals(world, true);
    switch_backup_member(world, 2, 10 * MINUTE);
    atomic_store(&world->members[1].full.requested, true);
    world_run(world, SECOND, SECOND);
    switch_backup_member(world, 3, 0);
    write_keys(world, 5);
    atomic_store(&world->members[2].full.requested, true);
    world_run(world, SECOND, SECOND);
    world_run(world, 20 * MINUTE, SECOND);
    write_keys(world, 5);
    atomic_store(&world->members[2].full.requested, true);
    world_run(world, SECOND, SECOND);
    (void)check_restore_window(world);
    world_close(world);
}

/* Incremental backups after a gap date the full backup earlier than its own timestamp. */
static void test_the_time_of_a_full_backup_is_always_restorable(void **state)
{
    struct world *world = open_world();
    (void)state;
    world_restart(world, 2); /* it loses the times of earlier writes */
    switch_backup_member(world, 2, 10 * MINUTE);
    atomic_store(&world->members[1].full.requested, true);
    world_run(world, SECOND, SECOND);
    switch_backup_member(world, 3, 0);
    run_incremental_backup(world, 2);
    run_incremental_backup(world, 2);
    struct sr_plan *all = uploaded_plan_ok(world, &(struct sr_restore_options){0});
    struct objects changes = world_objects(world, SR_ARCHIVE_INCREMENTAL);
    uploaded_remove(world, changes.names[changes.count - 3]);
    struct sr_plan *plan = uploaded_plan_ok(
        world, &(struct sr_restore_options){.time_ms = sr_plan_time(all->full[1])});
    assert_int_equal(plan->revision, all->full[1]->body->until_revision);
    sr_plan_free(plan);
    sr_plan_free(all);
    sr_free(changes.names);
    world_close(world);
}

/* The second of three full backups has the earliest timestamp, and no incremental backups lead to
 * the third. */
static void test_a_restore_by_time_may_use_a_later_full_backup(void **state)
{
    struct world *world = open_world();
    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        unsigned number = i == 1 ? 3 : 2;
        pause_incrementals(world, true);
        switch_backup_member(world, number, i == 1 ? 0 : 10 * MINUTE);
        write_keys(world, 5);
        atomic_store(&world->members[number - 1].full.requested, true);
        world_run(world, SECOND, SECOND);
    }
    struct sr_plan *all = uploaded_plan_ok(world, &(struct sr_restore_options){0});
    struct sr_plan *plan = uploaded_plan_ok(
        world, &(struct sr_restore_options){.time_ms = sr_plan_time(all->full[1])});
    assert_int_equal(plan->revision, all->full[2]->body->until_revision);
    sr_plan_free(plan);
    sr_plan_free(all);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_later_delete_is_not_restored),
        cmocka_unit_test(test_a_full_backup_with_a_later_delete_is_skipped),
        cmocka_unit_test(test_several_full_backups_with_a_later_delete_are_skipped),
        cmocka_unit_test(test_warns_if_the_only_full_backup_has_a_later_delete),
        cmocka_unit_test(test_a_brief_clock_jump_forward_loses_no_writes),
        cmocka_unit_test(test_correct_clocks_are_trusted),
        cmocka_unit_test(test_the_window_excludes_uncertain_times),
        cmocka_unit_test(test_an_incremental_contradicts_the_time_of_a_full_backup),
        cmocka_unit_test(test_missing_earlier_incrementals_are_ignored),
        cmocka_unit_test(test_small_clock_skew_leaves_a_window),
        cmocka_unit_test(test_a_later_full_backup_has_an_earlier_time),
        cmocka_unit_test(test_the_window_excludes_times_that_incrementals_do_not_reach),
        cmocka_unit_test(test_the_time_of_a_full_backup_is_always_restorable),
        cmocka_unit_test(test_a_restore_by_time_may_use_a_later_full_backup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
