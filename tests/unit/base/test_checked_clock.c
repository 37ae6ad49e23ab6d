/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests how the checked clock follows a wall clock that jumps, is corrected, or is confirmed.
 */
#include "base/clock.h"
#include "tests/unit/cmocka.h"

#define SECOND UINT64_C(1000)
#define HOUR   (3600 * SECOND)
#define DAY    (24 * HOUR)
#define START  (UINT64_C(20819) * DAY)

/* Run for @duration_ms from the reference START, with a wall clock that starts at @wall_ms. */
static struct sr_time_range run(uint64_t wall_ms, uint64_t duration_ms, uint64_t confirmed_ms)
{
    uint64_t reference_ms = START;
    for (uint64_t ms = SECOND; ms <= duration_ms; ms += SECOND) {
        reference_ms = sr_checked_clock_advance(reference_ms, SECOND, wall_ms + ms, confirmed_ms);
    }
    sr_checked_clock_set(reference_ms);
    return sr_checked_clock(wall_ms + duration_ms);
}

static void expect(struct sr_time_range range, uint64_t earliest_ms, uint64_t latest_ms)
{
    assert_int_equal(range.earliest_ms, earliest_ms);
    assert_int_equal(range.latest_ms, latest_ms);
}

static void test_a_steady_clock_and_small_steps_are_trusted(void **state)
{
    (void)state;
    sr_checked_clock_set(0);
    expect(sr_checked_clock(START), START, START);
    expect(run(START, DAY, 0), START + DAY, START + DAY);
    expect(run(START + HOUR, 0, 0), START + HOUR, START + HOUR);
    expect(run(START - HOUR, 0, 0), START - HOUR, START - HOUR);
}

static void test_a_jump_gains_only_its_duration_and_the_tolerance(void **state)
{
    const uint64_t wrong_ms = START + 2557 * DAY;
    (void)state;
    expect(run(wrong_ms, 4 * SECOND, 0), START + 8 * SECOND + HOUR, wrong_ms + 4 * SECOND);
    expect(sr_checked_clock(START + 4 * SECOND), START + 4 * SECOND, START + 4 * SECOND);
    expect(run(wrong_ms, DAY, 0), START + 2 * DAY + HOUR, wrong_ms + DAY);
}

static void test_a_jump_back_does_not_move_the_reference(void **state)
{
    (void)state;
    expect(run(0, 4 * SECOND, 0), 4 * SECOND, START - HOUR);
    expect(sr_checked_clock(START + 4 * SECOND), START + 4 * SECOND, START + 4 * SECOND);
}

static void test_a_month_of_downtime_is_made_up_in_a_month(void **state)
{
    (void)state;
    expect(run(START + 30 * DAY, 15 * DAY, 0), START + 30 * DAY + HOUR, START + 45 * DAY);
    expect(run(START + 30 * DAY, 30 * DAY, 0), START + 60 * DAY, START + 60 * DAY);
}

static void test_a_confirmation_covers_only_its_own_time(void **state)
{
    const uint64_t later_ms = START + 30 * DAY;
    const uint64_t earlier_ms = START - 30 * DAY;
    (void)state;
    expect(run(later_ms, DAY, later_ms - HOUR / 2), later_ms + DAY, later_ms + DAY);
    expect(run(earlier_ms, DAY, earlier_ms), earlier_ms + DAY, earlier_ms + DAY);
    expect(run(later_ms, SECOND, START), START + 2 * SECOND + HOUR, later_ms + SECOND);
    expect(run(later_ms, SECOND, later_ms + DAY), START + 2 * SECOND + HOUR, later_ms + SECOND);
}

static void the_commit_clock_follows_a_downtime_but_not_a_jump(void **state)
{
    const uint64_t day = 24 * SR_CLOCK_TOLERANCE_MS;
    const uint64_t then = 20000 * day;
    (void)state;
    sr_checked_clock_set(then);
    assert_int_equal(sr_commit_clock(then + 5), then + 5);
    assert_int_equal(sr_commit_clock(then + 3650 * day), then + SR_CLOCK_TOLERANCE_MS);
    assert_int_equal(sr_commit_clock(then - 3650 * day), then - SR_CLOCK_TOLERANCE_MS);
    sr_commit_clock_set_downtime(3 * day);
    assert_int_equal(sr_commit_clock(then + 3 * day + 5), then + 3 * day + 5);
    sr_commit_clock_set_downtime(3650 * day);
    assert_int_equal(sr_commit_clock(then + 3650 * day), then + 31 * day + SR_CLOCK_TOLERANCE_MS);
    sr_commit_clock_set_downtime(0);
    sr_checked_clock_set(0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_commit_clock_follows_a_downtime_but_not_a_jump),
        cmocka_unit_test(test_a_steady_clock_and_small_steps_are_trusted),
        cmocka_unit_test(test_a_jump_gains_only_its_duration_and_the_tolerance),
        cmocka_unit_test(test_a_jump_back_does_not_move_the_reference),
        cmocka_unit_test(test_a_month_of_downtime_is_made_up_in_a_month),
        cmocka_unit_test(test_a_confirmation_covers_only_its_own_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
