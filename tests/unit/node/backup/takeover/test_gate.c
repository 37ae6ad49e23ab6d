/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests when a leader waits for a check of its targets, and for how long.
 */
#include "node/backup/takeover/gate.h"

#include "tests/unit/clock.h"
#include "tests/unit/cmocka.h"

static uint64_t paused_ms;  /* counted only by the boot clock */
static uint64_t checked_ms; /* when the last check of the targets began; 0: never */

/* NOLINTBEGIN(bugprone-reserved-identifier) */
uint64_t __wrap_sr_clock_boot_ms(void);
uint64_t __wrap_sr_clock_boot_ms(void)
{
    return sr_clock_monotonic_ms() + paused_ms;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static bool has_checked(void *arg, uint64_t since_ms)
{
    (void)arg;
    return checked_ms >= since_ms;
}

static bool is_open(struct sr_gate *gate)
{
    return sr_gate_is_open(gate, false, has_checked, NULL);
}

static void a_start_and_a_long_pause_each_need_a_new_check(void **state)
{
    struct sr_gate gate = {0};
    (void)state;
    assert_false(is_open(&gate));
    checked_ms = __wrap_sr_clock_boot_ms();
    assert_true(is_open(&gate));

    test_clock_advance(3600000); /* the process runs meanwhile */
    assert_true(is_open(&gate));
    for (unsigned i = 0; i < 3; i++) {
        paused_ms += SR_GATE_PAUSE_MS - 1;
        assert_true(is_open(&gate));
    }

    checked_ms = __wrap_sr_clock_boot_ms(); /* a check that the pause interrupts */
    paused_ms += SR_GATE_PAUSE_MS;
    assert_false(is_open(&gate));
    checked_ms = __wrap_sr_clock_boot_ms();
    assert_true(is_open(&gate));
}

static void an_unreachable_target_delays_a_leader_for_a_limited_time(void **state)
{
    struct sr_gate gate = {0};
    (void)state;
    checked_ms = 0;
    assert_false(is_open(&gate));
    test_clock_advance(SR_GATE_WAIT_MS - 1);
    assert_false(is_open(&gate));
    test_clock_advance(1);
    assert_true(is_open(&gate));
    assert_true(is_open(&gate));
}

static void a_leader_that_serves_opens_the_gate_only_after_a_start(void **state)
{
    struct sr_gate gate = {0};
    (void)state;
    checked_ms = 0;
    assert_true(sr_gate_is_open(&gate, true, has_checked, NULL));
    paused_ms += SR_GATE_PAUSE_MS;
    assert_false(sr_gate_is_open(&gate, true, has_checked, NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_start_and_a_long_pause_each_need_a_new_check),
        cmocka_unit_test(an_unreachable_target_delays_a_leader_for_a_limited_time),
        cmocka_unit_test(a_leader_that_serves_opens_the_gate_only_after_a_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
