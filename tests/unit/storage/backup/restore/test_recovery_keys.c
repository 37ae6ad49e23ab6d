/* SPDX-License-Identifier: Apache-2.0
 *
 * Recovery keys that are changed: who has the new one alone restores all that is there.
 */
#include "tests/unit/storage/backup/uploaded.h"

static size_t snapshots(struct world *world)
{
    Strongroom__BackupCatalog *record = world_record(world);
    size_t count = record->n_entry;
    world_record_free(record);
    return count;
}

static void new_key(struct world *world)
{
    struct sr_err err = {0};
    sr_recovery_private_free(world->recovery);
    fixture_ok(sr_recovery_generate(&world->recovery, &err), &err);
}

/* A rolling restart with the new key, while changes are shipped: @number is up again. */
static void restart(struct world *world, unsigned number)
{
    world_stop(world, number);
    run_incremental_backup(world, 2); /* the others go on */
    world_start(world, number);
    run_incremental_backup(world, 2);
    world_run(world, 2 * MINUTE, SECOND);
}

/* @order: so that who ships the changes gets the new key first, or last. */
static void change_key(const unsigned order[3])
{
    struct world *world = backup_world();
    struct sr_err err = {0};
    size_t before = snapshots(world);
    new_key(world);
    for (unsigned i = 0; i < 3; i++) {
        restart(world, order[i]);
    }
    struct sr_plan *plan = uploaded_plan_ok(world, &(struct sr_restore_options){0});
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    fixture_ok(sr_plan_check_key(plan, &world->recovery->public_half, &err), &err);
    sr_plan_free(plan);
    assert_in_range(snapshots(world) - before, 1, 2); /* and not without an end */
    before = snapshots(world);
    for (unsigned number = 1; number <= 3; number++) {
        restart(world, number);
    }
    assert_int_equal(snapshots(world), before); /* the keys are as they were */
    world_close(world);
}

static void test_the_new_key_restores_at_once(void **state)
{
    static const unsigned orders[][3] = {{1, 2, 3}, {3, 1, 2}, {2, 3, 1}};
    (void)state;
    for (size_t i = 0; i < 3; i++) {
        change_key(orders[i]);
    }
}

static void test_nothing_is_written_and_the_new_key_restores(void **state)
{
    struct world *world = backup_world();
    struct sr_err err = {0};
    (void)state;
    size_t before = snapshots(world);
    new_key(world);
    world_restart(world, 2);
    world_run(world, 10 * MINUTE, SECOND);
    assert_int_equal(snapshots(world), before + 1);
    struct sr_plan *plan = uploaded_plan_ok(world, &(struct sr_restore_options){0});
    fixture_ok(sr_plan_check_key(plan, &world->recovery->public_half, &err), &err);
    sr_plan_free(plan);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_new_key_restores_at_once),
        cmocka_unit_test(test_nothing_is_written_and_the_new_key_restores),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
