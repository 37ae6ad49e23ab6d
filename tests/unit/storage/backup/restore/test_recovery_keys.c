/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests replacing the recovery key: the new key alone must restore the latest revision.
 */
#include "tests/unit/storage/backup/uploaded.h"

static size_t count_full_backups(struct world *world)
{
    const Strongroom__BackupCatalog *catalog = world_record(world);
    size_t count = catalog->n_entry;
    sr_shared_unref(catalog);
    return count;
}

static void new_key(struct world *world)
{
    struct sr_err err = {0};
    sr_recovery_private_free(world->recovery);
    fixture_ok(sr_recovery_generate(false, &world->recovery, &err), &err);
}

/* Restarts member @number with the new key while incremental backups continue. */
static void restart(struct world *world, unsigned number)
{
    world_stop(world, number);
    run_incremental_backup(world, 2); /* the other members continue */
    world_start(world, number);
    run_incremental_backup(world, 2);
    world_run(world, 2 * MINUTE, SECOND);
}

/* Replaces the key by a rolling restart in @order, so that the member running incremental backups
 * gets it first or last. */
static void change_key(const unsigned order[3])
{
    struct world *world = backup_world();
    struct sr_err err = {0};
    size_t before = count_full_backups(world);
    new_key(world);
    for (unsigned i = 0; i < 3; i++) {
        restart(world, order[i]);
    }
    struct sr_plan *plan = uploaded_plan_ok(world, &(struct sr_restore_options){0});
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    fixture_ok(sr_plan_check_key(plan, &world->recovery->public_half, &err), &err);
    sr_plan_free(plan);
    assert_in_range(count_full_backups(world) - before, 1,
                    2); /* new full backups are made, but not endlessly */
    before = count_full_backups(world);
    for (unsigned number = 1; number <= 3; number++) {
        restart(world, number);
    }
    assert_int_equal(count_full_backups(world), before); /* the keys are unchanged */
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

static void test_the_new_key_restores_without_new_writes(void **state)
{
    struct world *world = backup_world();
    struct sr_err err = {0};
    (void)state;
    size_t before = count_full_backups(world);
    new_key(world);
    world_restart(world, 2);
    world_run(world, 10 * MINUTE, SECOND);
    assert_int_equal(count_full_backups(world), before + 1);
    struct sr_plan *plan = uploaded_plan_ok(world, &(struct sr_restore_options){0});
    fixture_ok(sr_plan_check_key(plan, &world->recovery->public_half, &err), &err);
    sr_plan_free(plan);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_new_key_restores_at_once),
        cmocka_unit_test(test_the_new_key_restores_without_new_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
