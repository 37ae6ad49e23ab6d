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

static int64_t restored_revision(struct world *world, uint64_t time_ms)
{
    struct sr_restore_options options = {.time_ms = time_ms};
    struct staging staging;
    staging_open(&staging, world, &options);
    int64_t revision = staging_run(&staging).staged.revision;
    staging_close(&staging);
    return revision;
}

static void test_a_restore_is_exact_to_the_millisecond(void **state)
{
    static const uint64_t skews_ms[] = {0, BEHIND(20 * MINUTE), HOUR, BEHIND(5 * MINUTE)};
    enum { WRITES = 3, COUNT = 4 * WRITES };
    uint64_t times_ms[COUNT];
    struct world *world = world_open(365 * DAY);
    (void)state;
    write_keys(world, 5);
    world_run(world, MINUTE, SECOND);
    run_incremental_backup(world, 2);
    int64_t first = sr_store_revision(world->fixture.store);
    for (unsigned round = 0; round < COUNT / WRITES; round++) {
        switch_backup_member(world, 2 + round % 2, skews_ms[round]);
        for (unsigned i = 0; i < WRITES; i++) {
            test_clock_advance(1);
            times_ms[round * WRITES + i] = test_clock_ms();
            applied(&world->fixture, put_text("k", "v"));
        }
        fixture_flush(&world->fixture);
        atomic_store(&world->members[1 + round % 2].full.requested, true);
        world_run(world, MINUTE, SECOND);
    }
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(restored_revision(world, times_ms[i] - 1), first + i);
        assert_int_equal(restored_revision(world, times_ms[i]), first + i + 1);
    }
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_restore_is_exact_to_the_millisecond)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
