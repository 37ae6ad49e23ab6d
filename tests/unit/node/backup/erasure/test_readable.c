/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that the announced expiry dates of backups with readable copies match what retention does.
 */
#include "base/alloc.h"
#include "node/backup/erasure/readable.h"
#include "node/backup/retention.h"
#include "storage/encryption/archive_key.h"
#include "tests/unit/cmocka.h"

#define HOUR     UINT64_C(3600000)
#define DAY      (24 * HOUR)
#define INTERVAL (12 * HOUR)
#define START    (UINT64_C(20819) * DAY + HOUR) /* 2027-01-01 01:00 */
#define KEPT_MAX 64

struct world {
    struct sr_config_target target;
    struct sr_config_backup config;
    struct sr_retained kept[KEPT_MAX];
    size_t count;
    uint64_t sequence;
    uint64_t now_ms;
};

static char name[] = "far";

static void begin(struct world *world)
{
    *world = (struct world){.target = {.name = name}, .now_ms = START};
    world->config = (struct sr_config_backup){
        .targets = &world->target,
        .targets_count = 1,
        .full_interval_ms = INTERVAL,
        .retention = {.last = 3, .daily = 5, .monthly = 3, .yearly = 2, .incremental_days = 2}};
}

static void back_up_and_prune(struct world *world)
{
    size_t count = 0;
    world->now_ms += INTERVAL;
    world->sequence++;
    world->kept[world->count++] = (struct sr_retained){.sequence = world->sequence,
                                                       .revision = (int64_t)world->sequence,
                                                       .started_ms = world->now_ms,
                                                       .tested = true};
    (void)sr_retention_decide(&world->config, world->kept, world->count, world->now_ms);
    for (size_t i = 0; i < world->count; i++) {
        if (world->kept[i].keep) {
            world->kept[count++] = world->kept[i];
        }
    }
    world->count = count;
}

/* The backups up to @sequence are readable. Returns the announced expiry of the last one; 0:
 * none. */
static uint64_t last_expiry(const struct world *world, uint64_t sequence)
{
    Strongroom__BackupEntry entries[KEPT_MAX];
    Strongroom__BackupEntry *list[KEPT_MAX];
    Strongroom__BackupCatalog catalog = {.n_entry = world->count, .entry = list};
    Strongroom__LegacyErasure erasure = {.index = sequence + 1};
    uint64_t last_ms = 0;
    for (size_t i = 0; i < world->count; i++) {
        entries[i] = (Strongroom__BackupEntry){.target = name,
                                               .sequence = world->kept[i].sequence,
                                               .index = world->kept[i].sequence,
                                               .started_ms = world->kept[i].started_ms,
                                               .test_passed = true};
        list[i] = &entries[i];
    }
    struct sr_readable_backups *readable =
        sr_readable_backups(&world->config, &catalog, &erasure, world->now_ms);
    for (size_t i = 0; i < readable->count; i++) {
        assert_true(readable->list[i]->sequence <= sequence);
        assert_true(readable->list[i]->expires_ms > world->now_ms);
        last_ms = readable->list[i]->expires_ms > last_ms ? readable->list[i]->expires_ms : last_ms;
    }
    sr_free(readable);
    return last_ms;
}

static void test_retention_removes_them_by_the_announced_date(void **state)
{
    static const unsigned backups_before[] = {1, 40, 100, 728, 729, 731, 900};
    (void)state;
    for (size_t i = 0; i < sizeof(backups_before) / sizeof(backups_before[0]); i++) {
        struct world world;
        begin(&world);
        while (world.sequence < backups_before[i]) {
            back_up_and_prune(&world);
        }
        uint64_t announced_ms = last_expiry(&world, backups_before[i]);
        uint64_t final_ms = announced_ms;
        for (uint64_t ms = announced_ms; ms != 0; ms = last_expiry(&world, backups_before[i])) {
            assert_true(ms <= announced_ms);
            final_ms = ms;
            back_up_and_prune(&world);
        }
        assert_in_range(world.now_ms, final_ms - DAY, final_ms);
    }
}

static void test_incremental_backups_before_a_gap_count(void **state)
{
    Strongroom__BackupChain chain = {
        .target = name, .kind = SR_ARCHIVE_INCREMENTAL, .objects = 1, .since_revision = 8};
    Strongroom__BackupChain *chains[] = {&chain};
    Strongroom__BackupCatalog catalog = {.n_chain = 1, .chain = chains};
    Strongroom__LegacyErasure erasure = {.index = 9, .revision = 5, .time_ms = START};
    struct world world;
    (void)state;
    begin(&world);
    struct sr_readable_backups *readable =
        sr_readable_backups(&world.config, &catalog, &erasure, START);
    assert_int_equal(readable->count, 1);
    sr_free(readable);
    chain.start_revision = erasure.revision; /* the target was added after the erasure */
    readable = sr_readable_backups(&world.config, &catalog, &erasure, START);
    assert_int_equal(readable->count, 0);
    sr_free(readable);
}

static void test_locked_incremental_backups_count_until_their_lock_expires(void **state)
{
    Strongroom__BackupChain chain = {.target = name, .kind = SR_ARCHIVE_INCREMENTAL, .objects = 1};
    Strongroom__BackupChain *chains[] = {&chain};
    Strongroom__BackupCatalog catalog = {.n_chain = 1, .chain = chains};
    Strongroom__LegacyErasure erasure = {.index = 9, .revision = 5, .time_ms = START};
    struct world world;
    (void)state;
    begin(&world);
    world.target.object_lock_days = 30;
    chain.pruned_revision = erasure.revision; /* the catalog no longer has them */
    struct sr_readable_backups *readable =
        sr_readable_backups(&world.config, &catalog, &erasure, START + 29 * DAY);
    assert_int_equal(readable->count, 1);
    assert_int_equal(readable->list[0]->expires_ms, START + 31 * DAY);
    sr_free(readable);
    readable = sr_readable_backups(&world.config, &catalog, &erasure, START + 31 * DAY);
    assert_int_equal(readable->count, 0);
    sr_free(readable);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_retention_removes_them_by_the_announced_date),
        cmocka_unit_test(test_incremental_backups_before_a_gap_count),
        cmocka_unit_test(test_locked_incremental_backups_count_until_their_lock_expires),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
