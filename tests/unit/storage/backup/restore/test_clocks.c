/* SPDX-License-Identifier: Apache-2.0
 *
 * A restore up to a time, when the clocks of the members that shipped were wrong.
 */
#include "tests/unit/storage/backup/restore/staging.h"

#define BEHIND(ms) ((uint64_t)0 - (ms))

/* From now on @number ships, by a clock that is ahead by @ahead_ms. */
static void let_ship(struct world *world, unsigned number, uint64_t ahead_ms)
{
    for (unsigned i = 0; i < 3; i++) {
        world->members[i].learns = i + 1 != number;
    }
    world->members[number - 1].clock_ahead_ms = ahead_ms;
    world_run(world, MINUTE, SECOND); /* until the claim is its own */
}

static void ship_for(struct world *world, uint64_t span_ms)
{
    for (uint64_t end_ms = world->now_ms + span_ms; world->now_ms < end_ms;) {
        run_incremental_backup(world, 2);
    }
}

static struct world *open_world(void)
{
    struct world *world = world_open(365 * DAY);
    write_keys(world, 5);
    world_run(world, MINUTE, SECOND);
    let_ship(world, 3, 0);
    ship_for(world, 10 * MINUTE);
    return world;
}

/* The revision that a restore up to @time_ms reaches. */
static int64_t reached(struct world *world, uint64_t time_ms, bool told)
{
    struct sr_restore_options wish = {.time_ms = time_ms};
    struct staging staging;
    staging_open(&staging, world, &wish);
    int64_t revision = staging_run(&staging).staged.revision;
    assert_int_equal(plan_has_warning(staging.plan, "clocks ran backward"), told);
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

/* It came a minute after the time that is asked for, and was shipped as if it had come before. */
static void test_what_was_deleted_later_is_there(void **state)
{
    (void)state;
    for (int returns = 0; returns < 2; returns++) {
        struct world *world = open_world();
        uint64_t good_ms = world->now_ms;
        let_ship(world, 2, BEHIND(5 * MINUTE));
        int64_t deleted = delete_something(world);
        ship_for(world, 2 * MINUTE);
        if (returns == 1) {
            let_ship(world, 3, 0);
        }
        ship_for(world, 20 * MINUTE);
        assert_in_range(reached(world, good_ms, true), 1, deleted - 1);
        world_close(world);
    }
}

/* A snapshot, too, says a time. */
static void test_a_snapshot_that_has_the_deletion_is_not_begun_with(void **state)
{
    struct world *world = open_world();
    (void)state;
    uint64_t good_ms = world->now_ms;
    let_ship(world, 2, BEHIND(5 * MINUTE));
    int64_t deleted = delete_something(world);
    atomic_store(&world->members[1].full.requested, true);
    world_run(world, 5 * SECOND, SECOND);
    let_ship(world, 3, 0);
    ship_for(world, 20 * MINUTE);
    assert_in_range(reached(world, good_ms, true), 1, deleted - 1);
    world_close(world);
}

/* Nor with one of several: the older ones by that clock are no better. */
static void test_several_snapshots_that_have_the_deletion(void **state)
{
    struct world *world = open_world();
    (void)state;
    uint64_t good_ms = world->now_ms;
    let_ship(world, 2, BEHIND(20 * MINUTE));
    int64_t deleted = delete_something(world);
    for (unsigned i = 0; i < 4; i++) {
        atomic_store(&world->members[1].full.requested, true);
        ship_for(world, 2 * MINUTE);
    }
    let_ship(world, 3, 0);
    ship_for(world, 20 * MINUTE);
    assert_in_range(reached(world, good_ms, true), 1, deleted - 1);
    world_close(world);
}

/* When all older ones are gone, people are told. */
static void test_the_only_snapshot_has_the_deletion(void **state)
{
    struct world *world = open_world();
    struct objects objects = world_objects(world, SR_ARCHIVE_FULL);
    (void)state;
    uint64_t good_ms = world->now_ms;
    let_ship(world, 2, BEHIND(5 * MINUTE));
    (void)delete_something(world);
    atomic_store(&world->members[1].full.requested, true);
    ship_for(world, MINUTE);
    for (size_t i = 0; i < objects.count; i++) {
        uploaded_remove(world, objects.names[i]);
    }
    sr_free(objects.names);
    struct sr_restore_options wish = {.time_ms = good_ms};
    struct sr_plan *plan = uploaded_plan_ok(world, &wish);
    assert_int_equal(plan->step_count, 1);
    assert_true(plan_has_warning(plan, "may contain later writes"));
    sr_plan_free(plan);
    world_close(world);
}

static void test_an_hour_ahead_for_a_minute_costs_no_hour(void **state)
{
    struct world *world = open_world();
    (void)state;
    let_ship(world, 2, HOUR);
    ship_for(world, 30 * SECOND);
    let_ship(world, 3, 0);
    ship_for(world, 10 * MINUTE);
    int64_t revision = sr_store_revision(world->fixture.store);
    uint64_t wanted_ms = world->now_ms;
    ship_for(world, 10 * MINUTE);
    assert_in_range(reached(world, wanted_ms, true), revision, revision + 4);
    world_close(world);
}

static void test_right_clocks_are_believed(void **state)
{
    struct world *world = open_world();
    (void)state;
    let_ship(world, 1, 300); /* they are never quite the same */
    ship_for(world, MINUTE);
    let_ship(world, 2, 0);
    ship_for(world, MINUTE);
    int64_t revision = sr_store_revision(world->fixture.store);
    uint64_t wanted_ms = world->now_ms;
    ship_for(world, 2 * MINUTE);
    assert_in_range(reached(world, wanted_ms, false), revision, revision + 4);
    world_close(world);
}

/* What `snapshot status` says; returns whether it is any time. */
static bool expect_what_is_promised(struct world *world)
{
    Strongroom__BackupCatalog *record = world_record(world);
    struct sr_backup_window window;
    assert_true(sr_backup_window(record, world->target.name, &window));
    for (uint64_t ms = window.from_ms; ms > 0 && ms <= window.until_ms;
         ms += ms < window.from_ms + MINUTE ? SECOND : MINUTE) {
        sr_plan_free(uploaded_plan_ok(world, &(struct sr_restore_options){.time_ms = ms}));
    }
    world_record_free(record);
    return window.from_ms > 0;
}

/* What is written between two names of a target is in no changes. The snapshot behind it says an
 * earlier time than what was shipped before: a restore takes it for later than it was. */
static void test_no_time_is_promised_that_is_not_known(void **state)
{
    static char near[] = "near";
    struct world *world = open_world();
    (void)state;
    assert_true(expect_what_is_promised(world));
    write_keys(world, 5);
    world->target.name = near;
    let_ship(world, 2, BEHIND(5 * MINUTE));
    let_ship(world, 3, 0);
    ship_for(world, 2 * MINUTE);
    assert_false(expect_what_is_promised(world));
    atomic_store(&world->members[2].full.requested, true);
    ship_for(world, 2 * MINUTE);
    assert_true(expect_what_is_promised(world)); /* since then */
    world_close(world);
}

/* Changes from before the snapshot are read for their times. One that is gone is not needed. */
static void test_what_is_missing_before_does_not_matter(void **state)
{
    struct world *world = open_world();
    char name[SR_OBJECT_NAME_BYTES_MAX];
    (void)state;
    for (int type = SR_OBJECT_ARCHIVE; type <= SR_OBJECT_MANIFEST; type++) {
        uploaded_name(world, SR_ARCHIVE_INCREMENTAL, (enum sr_object_type)type, 5, name);
        uploaded_remove(world, name);
    }
    atomic_store(&world->members[2].full.requested, true);
    ship_for(world, 2 * MINUTE);
    int64_t revision = sr_store_revision(world->fixture.store);
    uint64_t wanted_ms = world->now_ms;
    ship_for(world, MINUTE);
    assert_in_range(reached(world, wanted_ms, false), revision, revision + 4);
    world_close(world);
}

/* From now on changes wait. */
static void hold_changes(struct world *world, bool wait)
{
    for (unsigned i = 0; i < 3; i++) {
        world->members[i].changes.not_before_ns = wait ? UINT64_MAX : 0;
    }
}

static void lose_changes(struct world *world)
{
    struct objects objects = world_objects(world, SR_ARCHIVE_INCREMENTAL);
    for (size_t i = 0; i < objects.count; i++) {
        uploaded_remove(world, objects.names[i]);
    }
    sr_free(objects.names);
}

/* A snapshot says when its newest change was written, by a clock that is behind. What shows that
 * are changes that come after it, and end where it does. A restore does not begin with it, then,
 * and what was before is gone. */
static void test_changes_that_follow_a_snapshot_contradict_it(void **state)
{
    struct world *world = open_world();
    (void)state;
    hold_changes(world, true);
    let_ship(world, 2, BEHIND(MINUTE));
    write_keys(world, 5);
    world_run(world, 3 * MINUTE, SECOND);
    lose_changes(world);
    world_run(world, 10 * MINUTE, SECOND); /* it is noticed, and a snapshot made */
    hold_changes(world, false);
    let_ship(world, 3, 0);
    write_keys(world, 5);
    world_run(world, 5 * MINUTE, SECOND);
    ship_for(world, MINUTE);
    (void)expect_what_is_promised(world);
    world_close(world);
}

static void fail_drill(struct world *world, size_t at)
{
    static char reason[] = "it does not fit";
    Strongroom__BackupCatalog *record = world_record(world);
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupRestoreTest proven = STRONGROOM__BACKUP_RESTORE_TEST__INIT;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_RESTORE_TEST;
    change.restore_test = &proven;
    proven.target = record->entry[at]->target;
    proven.sequence = record->entry[at]->sequence;
    proven.archive_id = record->entry[at]->archive_id;
    proven.now_ms = world->now_ms;
    proven.reason = reason;
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
    world_record_free(record);
}

/* The catalogue does not rely on the changes that are there: some of them were missing. */
static void forget_changes(struct world *world)
{
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupMissing missing = STRONGROOM__BACKUP_MISSING__INIT;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_MISSING;
    change.missing = &missing;
    missing.target = world->target.name;
    missing.now_ms = world->now_ms;
    missing.incremental_until = sr_store_revision(world->fixture.store);
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
}

/* The clock of a snapshot is ahead of that of the changes behind it, which end at a gap. Returns
 * whether any time is promised. */
static bool promises_when_ahead(uint64_t ahead_ms, bool forgets)
{
    struct world *world = world_open(365 * DAY);
    hold_changes(world, true);
    world->members[0].learns = true;
    world->members[2].learns = true;
    world->members[1].clock_ahead_ms = ahead_ms;
    write_keys(world, 5);
    world_run(world, SECOND, SECOND); /* a snapshot */
    write_keys(world, 5);
    hold_changes(world, false);
    let_ship(world, 3, 0);
    hold_changes(world, true);
    if (forgets) {
        forget_changes(world);
        world->members[2].learns = true; /* no snapshot for now */
    }
    world_run(world, 2 * MINUTE, SECOND);
    world->members[2].learns = false;
    write_keys(world, 5);
    atomic_store(&world->members[2].full.requested, true);
    world_run(world, SECOND, SECOND);
    if (forgets) {
        fail_drill(world, 1);
    }
    bool any = expect_what_is_promised(world);
    world_close(world);
    return any;
}

static void test_one_moment_is_promised_and_kept(void **state)
{
    (void)state;
    assert_true(promises_when_ahead(1500, false)); /* clocks are never quite the same */
}

static void test_no_time_is_promised_that_changes_do_not_reach(void **state)
{
    (void)state;
    assert_false(promises_when_ahead(2 * MINUTE, false));
    (void)promises_when_ahead(2 * MINUTE, true);
}

/* All that can be restored is one snapshot, by a clock that is ahead. The next one, behind a gap,
 * says an earlier time: a restore would begin with that one. */
static void test_a_later_snapshot_says_an_earlier_time(void **state)
{
    struct world *world = open_world();
    (void)state;
    fail_drill(world, 0);
    hold_changes(world, true);
    world_restart(world, 2); /* it does not know when things were written */
    hold_changes(world, true);
    let_ship(world, 2, 10 * MINUTE);
    atomic_store(&world->members[1].full.requested, true);
    world_run(world, SECOND, SECOND);
    let_ship(world, 3, 0);
    write_keys(world, 5);
    atomic_store(&world->members[2].full.requested, true);
    world_run(world, SECOND, SECOND);
    world_run(world, 20 * MINUTE, SECOND);
    write_keys(world, 5);
    atomic_store(&world->members[2].full.requested, true);
    world_run(world, SECOND, SECOND);
    (void)expect_what_is_promised(world);
    world_close(world);
}

/* Changes behind a gap say that the snapshot is older than it says itself. */
static void test_the_time_of_a_snapshot_is_always_reached(void **state)
{
    struct world *world = open_world();
    (void)state;
    world_restart(world, 2); /* it does not know when things were written */
    let_ship(world, 2, 10 * MINUTE);
    atomic_store(&world->members[1].full.requested, true);
    world_run(world, SECOND, SECOND);
    let_ship(world, 3, 0);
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

/* The second of three snapshots says the earliest time, and no changes lead to the third. */
static void test_its_time_is_reached_by_a_later_snapshot_too(void **state)
{
    struct world *world = open_world();
    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        unsigned number = i == 1 ? 3 : 2;
        hold_changes(world, true);
        let_ship(world, number, i == 1 ? 0 : 10 * MINUTE);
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
        cmocka_unit_test(test_what_was_deleted_later_is_there),
        cmocka_unit_test(test_a_snapshot_that_has_the_deletion_is_not_begun_with),
        cmocka_unit_test(test_several_snapshots_that_have_the_deletion),
        cmocka_unit_test(test_the_only_snapshot_has_the_deletion),
        cmocka_unit_test(test_an_hour_ahead_for_a_minute_costs_no_hour),
        cmocka_unit_test(test_right_clocks_are_believed),
        cmocka_unit_test(test_no_time_is_promised_that_is_not_known),
        cmocka_unit_test(test_changes_that_follow_a_snapshot_contradict_it),
        cmocka_unit_test(test_what_is_missing_before_does_not_matter),
        cmocka_unit_test(test_one_moment_is_promised_and_kept),
        cmocka_unit_test(test_a_later_snapshot_says_an_earlier_time),
        cmocka_unit_test(test_no_time_is_promised_that_changes_do_not_reach),
        cmocka_unit_test(test_the_time_of_a_snapshot_is_always_reached),
        cmocka_unit_test(test_its_time_is_reached_by_a_later_snapshot_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
