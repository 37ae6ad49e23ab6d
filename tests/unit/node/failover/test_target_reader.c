/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests what a promotion concludes from the announcements at a target.
 */
#include "tests/unit/node/backup/world.h"

#include "node/failover/target_reader.h"

static unsigned read_target(struct world *world)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    struct sr_standby_state standby = {.catalog = catalog,
                                       .generation = sr_generation_first(FIXTURE_CLUSTER)};
    struct sr_target_reader reader = {
        .standby = &standby, .settings = {.url = world->url}, .name = world->target.name};
    sr_target_reader_start(&reader);
    WAIT_UNTIL(reader.is_done);
    sr_target_reader_finish(&reader, NULL);
    sr_buf_wipe(&reader.rows);
    return reader.result;
}

static void forged_names_are_a_loss_once_they_could_hide_a_restore(void **state)
{
    struct world *world = world_open(DAY);
    (void)state;
    world_announce(world);
    world_run(world, MINUTE, SECOND);
    for (uint64_t id = 1; id < SR_ANNOUNCED_MAX; id++) {
        world_forge_announcement(world, 1000, id);
    }
    assert_int_equal(read_target(world), SR_READER_COMPLETE);
    world_forge_announcement(world, 1000, SR_ANNOUNCED_MAX);
    assert_int_equal(read_target(world), SR_READER_FLOODED);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(forged_names_are_a_loss_once_they_could_hide_a_restore),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
