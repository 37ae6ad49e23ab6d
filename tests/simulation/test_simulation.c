/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the simulator itself: runs are deterministic, and they exercise the system.
 * test_planted_bugs.c shows that their checks can fail.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "tests/simulation/member/keys.h"
#include "tests/simulation/world.h"
#include "tests/unit/cmocka.h"
#include "tests/unit/environment.h"

static char directory[64];

/* Seeds whose runs have a rare event. If a change gives one of them another run, the test searches
 * the following seeds, which only takes longer, and prints the seed to put here. */
#define ROLLBACK_TIMEOUT_SEED 71
#define LATE_KEYS_SEED        150
#define SEARCHED_SEEDS_MAX    400

static void report_seed(const char *name, uint64_t known, uint64_t found)
{
    if (found != known) {
        printf("change %s to %" PRIu64 "\n", name, found);
    }
}

/* Runs one seed much as the simulate program does. */
static struct world_summary run_seed(uint64_t seed, size_t members, bool hashes_trace)
{
    struct world_options options = {.seed = seed,
                                    .members = members,
                                    .ms = WORLD_RUN_MS,
                                    .users = seed % 2 == 0,
                                    .skips_trace = !hashes_trace,
                                    .dir = directory};
    struct world_summary summary;
    world_run(&options, &summary);
    return summary;
}

static struct world_summary run_once(uint64_t seed, size_t members)
{
    return run_seed(seed, members, false);
}

static void same_seed_gives_the_same_run(void **state)
{
    (void)state;
    uint64_t before = 0;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        size_t members = seed % 3 == 0 ? 5 : 3;
        struct world_summary first = run_seed(seed, members, true);
        struct world_summary second = run_seed(seed, members, true);
        assert_string_equal(first.violation, "");
        assert_int_equal(first.trace_hash, second.trace_hash);
        assert_int_equal(first.trace_lines, second.trace_lines);
        assert_int_not_equal(first.trace_hash, before);
        before = first.trace_hash;
    }
}

/* An idle run would satisfy every invariant trivially. */
static void runs_are_not_idle(void **state)
{
    (void)state;
    struct world_summary sum = {0};
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct world_summary one = run_once(seed, 3);
        sum.acknowledged += one.acknowledged;
        sum.reads += one.reads;
        sum.starts += one.starts;
        sum.leaders += one.leaders;
        sum.unknown += one.unknown;
        sum.renewals += one.renewals;
        sum.leases += one.leases;
        sum.late_renewals += one.late_renewals;
        sum.blobs_read += one.blobs_read;
        sum.locks.acquired += one.locks.acquired;
        sum.locks.retried += one.locks.retried;
        sum.indexed += one.indexed;
        sum.compound_indexed += one.compound_indexed;
        sum.audited += one.audited;
        sum.aimed += one.aimed;
        sum.preemptions += one.preemptions;
        sum.watched.progress += one.watched.progress;
        sum.watched.events += one.watched.events;
        sum.watched.by_leases += one.watched.by_leases;
        sum.watched.resumed += one.watched.resumed;
        sum.watched.compacted += one.watched.compacted;
        sum.calls.changes += one.calls.changes;
        sum.calls.permitted += one.calls.permitted;
        sum.calls.rejected += one.calls.rejected;
        sum.calls.overtaken += one.calls.overtaken;
        sum.calls.withheld += one.calls.withheld;
    }
    assert_true(sum.acknowledged > 1000);
    assert_true(sum.reads > 300);
    assert_true(sum.starts > 10 * 6);
    assert_true(sum.leaders > 20);
    assert_true(sum.unknown > 0);
    assert_true(sum.renewals > 100);
    assert_true(sum.leases > 10);
    assert_true(sum.late_renewals > 10);
    assert_true(sum.blobs_read > 100);
    assert_true(sum.locks.acquired > 50);
    assert_true(sum.locks.retried > 50);
    assert_true(sum.indexed > 500);
    assert_true(sum.compound_indexed > 100);
    assert_true(sum.audited > 500);
    assert_true(sum.aimed > 10);
    assert_true(sum.preemptions > 50);
    assert_true(sum.watched.progress > 50);
    assert_true(sum.watched.events > 1000);
    assert_true(sum.watched.by_leases > 5);
    assert_true(sum.watched.resumed > 50);
    assert_true(sum.watched.compacted > 10);
    assert_true(sum.calls.changes > 100);
    assert_true(sum.calls.permitted > 100);
    assert_true(sum.calls.rejected > 100);
    assert_true(sum.calls.overtaken > 0);
    assert_true(sum.calls.withheld > 0);
}

static void some_run_has_a_rollback_timeout(void **state)
{
    (void)state;
    uint64_t seed = ROLLBACK_TIMEOUT_SEED;
    while (run_once(seed, 3).rollback_timeouts == 0) {
        assert_true(++seed < ROLLBACK_TIMEOUT_SEED + SEARCHED_SEEDS_MAX);
    }
    report_seed("ROLLBACK_TIMEOUT_SEED", ROLLBACK_TIMEOUT_SEED, seed);
}

static void runs_include_membership_changes_and_snapshots(void **state)
{
    (void)state;
    struct world_summary sum = {0};
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct world_summary one = run_once(seed, 5);
        assert_string_equal(one.violation, "");
        sum.changes += one.changes;
        sum.snapshots += one.snapshots;
        sum.rollbacks += one.changes > 1 ? one.rollbacks : 0;
    }
    assert_true(sum.changes >= 12);
    assert_true(sum.snapshots >= 1);
    assert_true(sum.rollbacks >= 1); /* in a run in which members change */
}

static struct world_summary run_repairs(uint64_t seed)
{
    struct world_options options = {.seed = seed,
                                    .members = 3,
                                    .repairs = true,
                                    .ms = WORLD_RUN_MS,
                                    .skips_trace = seed > 1,
                                    .dir = directory};
    struct world_summary summary;
    world_run(&options, &summary);
    return summary;
}

static void members_are_repaired(void **state)
{
    (void)state;
    struct repair_counts sum = {0};
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct world_summary one = run_repairs(seed);
        assert_string_equal(one.violation, "");
        assert_true(seed > 1 || one.trace_hash == run_repairs(seed).trace_hash);
        sum.admitted += one.repairs.admitted;
        sum.repeated += one.repairs.repeated;
        sum.resumed += one.repairs.resumed;
        sum.returned += one.repairs.returned;
        sum.helped += one.repairs.helped;
    }
    assert_true(sum.admitted > 10 && sum.repeated > 0 && sum.resumed > 0 && sum.returned > 0);
    assert_true(sum.helped < 7);
}

static struct world_summary run_regions(enum world_regions regions, uint64_t seed)
{
    struct world_options options = {.seed = seed,
                                    .members = 6,
                                    .regions = regions,
                                    .ms = WORLD_RUN_MS,
                                    .skips_trace = seed > 1,
                                    .dir = directory};
    struct world_summary summary;
    world_run(&options, &summary);
    return summary;
}

static void regions_are_promoted_and_switched(void **state)
{
    (void)state;
    struct failover_counts sum = {0};
    struct backup_counts backup = {0};
    uint64_t acknowledged = 0;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct world_summary one = run_regions(WORLD_FAILOVER, seed);
        assert_string_equal(one.violation, "");
        assert_true(seed > 1 || one.trace_hash == run_regions(WORLD_FAILOVER, seed).trace_hash);
        sum.promotions += one.failover.promotions;
        sum.interrupted += one.failover.interrupted;
        sum.followed += one.failover.followed;
        sum.fenced += one.failover.fenced;
        sum.lost += one.failover.lost;
        backup.takeovers += one.backup.takeovers;
        backup.erasures += one.backup.erasures;
        backup.restores += one.backup.restores;
        acknowledged += one.acknowledged;
    }
    assert_true(acknowledged > 1000 && sum.lost > 0);
    assert_true(backup.takeovers >= 6 && backup.erasures >= 12 && backup.restores > 12);
    assert_true(sum.promotions >= 6 && sum.interrupted >= 6 && sum.followed >= 6 &&
                sum.fenced >= 6);
    struct world_summary switched = run_regions(WORLD_SWITCHOVER, 1);
    assert_string_equal(switched.violation, "");
    assert_true(switched.switchovers > 0);
}

static void keys_that_arrive_after_an_erasure_are_deleted(void **state)
{
    (void)state;
    for (uint64_t seed = LATE_KEYS_SEED; seed < LATE_KEYS_SEED + SEARCHED_SEEDS_MAX; seed++) {
        struct world_options options = {.seed = seed,
                                        .members = 4,
                                        .regions = WORLD_FAILOVER,
                                        .ms = WORLD_RUN_MS,
                                        .users = true,
                                        .skips_trace = true,
                                        .dir = directory};
        struct world_summary one;
        world_run(&options, &one);
        assert_string_equal(one.violation, "");
        if (one.backup.late_keys > 0) {
            report_seed("LATE_KEYS_SEED", LATE_KEYS_SEED, seed);
            return;
        }
    }
    fail_msg("no run has such keys");
}

static int set_up(void **state)
{
    (void)state;
    test_directory_create_in_memory(directory);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    keys_close();
    return rmdir(directory);
}

/* An argument selects one case. */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(same_seed_gives_the_same_run),
        cmocka_unit_test(runs_are_not_idle),
        cmocka_unit_test(some_run_has_a_rollback_timeout),
        cmocka_unit_test(runs_include_membership_changes_and_snapshots),
        cmocka_unit_test(members_are_repaired),
        cmocka_unit_test(regions_are_promoted_and_switched),
        cmocka_unit_test(keys_that_arrive_after_an_erasure_are_deleted),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
