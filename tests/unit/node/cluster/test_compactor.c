/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests when automatic compaction runs, and up to which revision.
 */
#include "tests/unit/cmocka.h"

#include "node/cluster/compactor.h"

#define MINUTE_MS UINT64_C(60000)

/* A store that writes a revision a second. */
struct run {
    struct sr_compactor compactor;
    uint64_t now_ms;
    int64_t revision;
    int64_t compacted;
    unsigned compactions;
};

static void run_for(struct run *run, uint64_t ms, bool leads)
{
    for (uint64_t end_ms = run->now_ms + ms; run->now_ms < end_ms; run->now_ms += 1000) {
        struct sr_compactor_input input = {
            .compacted = run->compacted,
            .expired = run->revision - (int64_t)(run->compactor.retention_ms / 1000 +
                                                 run->compactor.retention_revisions)};
        int64_t target = sr_compactor_tick(&run->compactor, run->now_ms + 1, leads, input);
        run->revision++;
        if (target != 0) {
            assert_true(target > run->compacted && target < run->revision);
            run->compacted = target;
            run->compactions++;
        }
    }
}

static void off_without_a_limit(void **state)
{
    struct run run = {.revision = 1, .compacted = -1};
    (void)state;
    run_for(&run, 1000 * MINUTE_MS, true);
    assert_int_equal(run.compactions, 0);
}

static void history_older_than_the_retention_is_compacted(void **state)
{
    struct run run = {
        .compactor = {.retention_ms = 10 * MINUTE_MS}, .revision = 1, .compacted = -1};
    (void)state;
    run_for(&run, 10 * MINUTE_MS, true);
    assert_int_equal(run.compactions, 0);
    run_for(&run, 60 * MINUTE_MS, true);
    assert_in_range(run.compactions, 59, 61);
    /* All of the last ten minutes is there, and nothing much older. */
    assert_true(run.revision - run.compacted >= 600);
    assert_true(run.revision - run.compacted <= 661);
}

static void a_long_retention_is_compacted_hourly(void **state)
{
    struct run run = {
        .compactor = {.retention_ms = 24 * 60 * MINUTE_MS}, .revision = 1, .compacted = -1};
    (void)state;
    run_for(&run, 24 * 60 * MINUTE_MS, true);
    assert_int_equal(run.compactions, 0);
    run_for(&run, 24 * 60 * MINUTE_MS, true);
    assert_in_range(run.compactions, 23, 25);
    assert_true(run.revision - run.compacted >= 24 * 3600);
}

static void retention_by_revision_count(void **state)
{
    struct run run = {.compactor = {.retention_revisions = 1000}, .revision = 1, .compacted = -1};
    (void)state;
    run_for(&run, 16 * MINUTE_MS, true);
    assert_int_equal(run.compactions, 0); /* too few revisions */
    run_for(&run, 60 * MINUTE_MS, true);
    assert_in_range(run.compactions, 11, 13);
    assert_true(run.revision - run.compacted >= 1000 && run.revision - run.compacted <= 1301);
}

static void only_the_leader_compacts(void **state)
{
    struct run run = {
        .compactor = {.retention_ms = 10 * MINUTE_MS}, .revision = 1, .compacted = -1};
    (void)state;
    run_for(&run, 60 * MINUTE_MS, false);
    assert_int_equal(run.compactions, 0);
    run_for(&run, 1000, true);
    assert_int_equal(run.compactions, 1);
    assert_true(run.revision - run.compacted >= 600);
}

static void nothing_new_needs_no_compaction(void **state)
{
    struct sr_compactor compactor = {.retention_ms = MINUTE_MS};
    unsigned compactions = 0;
    (void)state;
    for (uint64_t now_ms = 1; now_ms < 60 * MINUTE_MS; now_ms += 1000) {
        struct sr_compactor_input input = {compactions > 0 ? 7 : -1, 7};
        compactions += sr_compactor_tick(&compactor, now_ms, true, input) > 0;
    }
    assert_int_equal(compactions, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(off_without_a_limit),
        cmocka_unit_test(history_older_than_the_retention_is_compacted),
        cmocka_unit_test(a_long_retention_is_compacted_hourly),
        cmocka_unit_test(retention_by_revision_count),
        cmocka_unit_test(only_the_leader_compacts),
        cmocka_unit_test(nothing_new_needs_no_compaction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
