/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the simulator itself: runs are deterministic, they exercise the system, and planted bugs
 * are found.
 */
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

static struct world_summary run_with(bool users, uint64_t seed, size_t members, uint32_t guards_off,
                                     uint32_t bugs)
{
    struct world_options options = {.seed = seed,
                                    .members = members,
                                    .ms = bugs != 0 ? WORLD_RUN_MS / 2 : WORLD_RUN_MS,
                                    .users = users,
                                    .guards_off = guards_off,
                                    .bugs = bugs,
                                    .dir = directory};
    struct world_summary summary;
    world_run(&options, &summary);
    return summary;
}

/* Runs one seed with the same options as the simulate program. */
static struct world_summary run_once(uint64_t seed, size_t members)
{
    return run_with(seed % 2 == 0, seed, members, 0, 0);
}

static void same_seed_gives_the_same_run(void **state)
{
    (void)state;
    uint64_t before = 0;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        size_t members = seed % 3 == 0 ? 5 : 3;
        struct world_summary first = run_once(seed, members);
        struct world_summary second = run_once(seed, members);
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
        sum.audited += one.audited;
        sum.rollback_timeouts += one.rollback_timeouts;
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
    for (uint64_t seed = 11; sum.rollback_timeouts == 0 && seed <= 300;
         seed++) { /* they are rare */
        sum.rollback_timeouts = run_once(seed, 3).rollback_timeouts;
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
    assert_true(sum.audited > 500);
    assert_true(sum.rollback_timeouts > 0);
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

/* Asserts that one of @seeds runs has a violation containing @what. Users are enabled only for the
 * permission bugs, because their check would catch some other bugs first. The search begins at the
 * seed @hint, which only saves time: update it from the output when the simulation changes. */
static void is_found(uint32_t guards_off, uint32_t bugs, uint64_t hint, uint64_t seeds,
                     const char *what)
{
    const uint32_t of_users = WORLD_BUG_NO_APPLY_CHECK | WORLD_BUG_OLD_PASSWORD |
                              WORLD_BUG_STALE_READ_PERMISSION | WORLD_BUG_STALE_DENIAL;
    for (uint64_t i = 0; i < seeds; i++) {
        uint64_t seed = (hint - 1 + i) % seeds + 1;
        struct world_summary summary = run_with((bugs & of_users) != 0, seed, 3, guards_off, bugs);
        if (summary.violation[0] != 0 && strstr(summary.violation, what) != NULL) {
            printf("found with seed %llu: %s\n", (unsigned long long)seed, summary.violation);
            return;
        }
    }
    fail_msg("not found in %llu runs", (unsigned long long)seeds);
}

static struct world_summary run_regions(enum world_regions regions, uint64_t seed, uint32_t bugs)
{
    struct world_options options = {.seed = seed,
                                    .members = 6,
                                    .regions = regions,
                                    .ms = WORLD_RUN_MS,
                                    .bugs = bugs,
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
        struct world_summary one = run_regions(WORLD_FAILOVER, seed, 0);
        assert_string_equal(one.violation, "");
        assert_true(seed > 1 || one.trace_hash == run_regions(WORLD_FAILOVER, seed, 0).trace_hash);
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
    struct world_summary switched = run_regions(WORLD_SWITCHOVER, 1, 0);
    assert_string_equal(switched.violation, "");
    assert_true(switched.switchovers > 0);
}

static void keys_that_arrive_after_an_erasure_are_deleted(void **state)
{
    (void)state;
    uint64_t late_keys = 0;
    for (uint64_t seed = 46; late_keys == 0; seed++) {
        struct world_options options = {.seed = seed,
                                        .members = 4,
                                        .regions = WORLD_FAILOVER,
                                        .ms = WORLD_RUN_MS,
                                        .users = true,
                                        .dir = directory};
        struct world_summary one;
        world_run(&options, &one);
        assert_string_equal(one.violation, "");
        assert_true(seed < 400);
        late_keys = one.backup.late_keys;
    }
}

static void is_found_in_a_failover(uint32_t bug, uint64_t hint, const char *what)
{
    for (uint64_t i = 0; i < 400; i++) {
        uint64_t seed = (hint - 1 + i) % 400 + 1;
        if (strstr(run_regions(WORLD_FAILOVER, seed, bug).violation, what) != NULL) {
            printf("found with seed %llu\n", (unsigned long long)seed);
            return;
        }
    }
    fail_msg("not found");
}

static void a_lagging_source_is_found(void **state)
{
    (void)state;
    is_found_in_a_failover(WORLD_BUG_ANY_SOURCE, 21, "the source lacks");
}

static void a_second_successor_is_found(void **state)
{
    (void)state;
    is_found_in_a_failover(WORLD_BUG_ANY_MINORITY, 23, "two promoted clusters");
}

static void a_rehearsal_that_takes_the_target_is_found(void **state)
{
    (void)state;
    is_found_in_a_failover(WORLD_BUG_REAL_REHEARSAL, 3, "a rehearsal writes");
}

static void a_second_writer_is_found(void **state)
{
    (void)state;
    is_found_in_a_failover(WORLD_BUG_UNGUARDED_TARGET, 6, "two clusters write");
}

static void an_erased_key_at_the_target_is_found(void **state)
{
    (void)state;
    is_found_in_a_failover(WORLD_BUG_KEPT_KEYS, 1, "the erased key");
}

static void an_inexact_restore_is_found(void **state)
{
    (void)state;
    is_found_in_a_failover(WORLD_BUG_EARLY_RESTORE, 2, "it has other records");
}

static void an_early_response_is_found(void **state)
{
    (void)state;
    is_found(0, WORLD_BUG_EARLY_RESPONSE, 2, 100, "operation");
}

static void dropped_request_ids_are_found(void **state)
{
    (void)state;
    is_found(0, WORLD_BUG_NO_REQUEST_IDS, 1, 100, "P3");
}

static void a_disk_that_ignores_sync_is_found(void **state)
{
    (void)state;
    is_found(0, WORLD_BUG_IGNORED_SYNC, 1, 100, "member");
}

static void a_read_without_a_quorum_round_is_found(void **state)
{
    (void)state;
    is_found(SR_GUARD_READ_ROUND, 0, 34, 200, "P2");
}

static void a_read_below_the_floor_is_found(void **state)
{
    (void)state;
    is_found(SR_GUARD_READ_FLOOR, 0, 633, 640, "P2");
}

static void an_early_lease_expiry_is_found(void **state)
{
    (void)state;
    is_found(SR_GUARD_LEASES, 0, 19, 400, "too early");
}

static void a_state_ahead_of_its_log_is_found(void **state)
{
    (void)state;
    is_found(SR_GUARD_APPLY_PERSISTED, 0, 2, 100, "durably");
}

static void a_log_released_too_early_is_found(void **state)
{
    (void)state;
    is_found(SR_GUARD_METADATA_DURABLE, 0, 1, 100, "does not start");
}

static void a_vote_after_a_rollback_is_found(void **state)
{
    (void)state;
    is_found(SR_GUARD_ROLLBACK, 0, 42, 400, ""); /* the invariant that fails first varies */
}

static void a_lost_event_is_found(void **state)
{
    (void)state;
    is_found(0, WORLD_BUG_WATCH_SKIPS, 2, 100, "an event is lost");
}

static void a_duplicate_event_is_found(void **state)
{
    (void)state;
    is_found(0, WORLD_BUG_WATCH_REPEATS, 1, 100, "an event is duplicated");
}

static void an_unreported_compaction_is_found(void **state)
{
    (void)state;
    is_found(0, WORLD_BUG_WATCH_GAPS, 1, 100, "an event is lost");
}

static void a_write_that_outlives_its_permission_is_found(void **state)
{
    (void)state;
    is_found(0, WORLD_BUG_NO_APPLY_CHECK, 16, 100, "without permission");
}

static void a_write_that_outlives_its_password_is_found(void **state)
{
    (void)state;
    is_found(0, WORLD_BUG_OLD_PASSWORD, 24, 100, "without permission");
}

static void a_read_that_outlives_its_permission_is_found(void **state)
{
    (void)state;
    is_found(0, WORLD_BUG_STALE_READ_PERMISSION, 41, 100, "P9: read");
}

static void a_denial_by_a_lagging_member_is_found(void **state)
{
    (void)state;
    is_found(0, WORLD_BUG_STALE_DENIAL, 6, 100, "wrongly denied");
}

static void a_second_lock_holder_is_found(void **state)
{
    (void)state;
    is_found(0, WORLD_BUG_EARLY_UNLOCK, 2, 100, "two clients hold the lock");
}

static void a_renewal_without_the_leader_is_found(void **state)
{
    (void)state;
    is_found(0, WORLD_BUG_LOCAL_RENEWAL, 2, 100, "too early");
}

static void a_missing_audit_entry_is_found(void **state)
{
    (void)state;
    is_found(0, WORLD_BUG_AUDIT_GAP, 2, 100, "the audit log");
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(same_seed_gives_the_same_run),
        cmocka_unit_test(runs_are_not_idle),
        cmocka_unit_test(runs_include_membership_changes_and_snapshots),
        cmocka_unit_test(regions_are_promoted_and_switched),
        cmocka_unit_test(keys_that_arrive_after_an_erasure_are_deleted),
        cmocka_unit_test(a_lagging_source_is_found),
        cmocka_unit_test(a_second_successor_is_found),
        cmocka_unit_test(a_rehearsal_that_takes_the_target_is_found),
        cmocka_unit_test(a_second_writer_is_found),
        cmocka_unit_test(an_erased_key_at_the_target_is_found),
        cmocka_unit_test(an_inexact_restore_is_found),
        cmocka_unit_test(an_early_response_is_found),
        cmocka_unit_test(dropped_request_ids_are_found),
        cmocka_unit_test(a_disk_that_ignores_sync_is_found),
        cmocka_unit_test(a_read_without_a_quorum_round_is_found),
        cmocka_unit_test(a_read_below_the_floor_is_found),
        cmocka_unit_test(an_early_lease_expiry_is_found),
        cmocka_unit_test(a_state_ahead_of_its_log_is_found),
        cmocka_unit_test(a_log_released_too_early_is_found),
        cmocka_unit_test(a_vote_after_a_rollback_is_found),
        cmocka_unit_test(a_lost_event_is_found),
        cmocka_unit_test(a_duplicate_event_is_found),
        cmocka_unit_test(an_unreported_compaction_is_found),
        cmocka_unit_test(a_write_that_outlives_its_permission_is_found),
        cmocka_unit_test(a_write_that_outlives_its_password_is_found),
        cmocka_unit_test(a_read_that_outlives_its_permission_is_found),
        cmocka_unit_test(a_denial_by_a_lagging_member_is_found),
        cmocka_unit_test(a_second_lock_holder_is_found),
        cmocka_unit_test(a_renewal_without_the_leader_is_found),
        cmocka_unit_test(a_missing_audit_entry_is_found),
    };
#ifdef __SANITIZE_ADDRESS__
    cmocka_set_skip_filter(
        "*_found"); /* sanitizer builds look for other errors than planted bugs */
#endif
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
