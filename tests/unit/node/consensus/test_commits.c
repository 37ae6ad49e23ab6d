/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a lone client on a follower does not wait for the leader's next tick.
 */
#include "base/log.h"
#include "sim.h"
#include "tests/unit/cmocka.h"

#define CALLS 60

static struct sim sim;

static size_t begin(void)
{
    sim_init(&sim, 3, 3);
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    sim_propose(&sim, 0);
    assert_true(sim_run(&sim, 5000, sim_all_completed));
    return sim_leader(&sim);
}

static void finish(void)
{
    sim_finish(&sim);
    assert_string_equal(sim.violation, "");
    sim_close(&sim);
}

/* Returns the microseconds until all requests have completed. */
static uint64_t wait_us(void)
{
    uint64_t before_ns = sim.now_ns;
    assert_true(sim_run(&sim, 5000, sim_all_completed));
    return (sim.now_ns - before_ns) / 1000;
}

/* Forwarded, written, applied: some round trips of 4 ms at most, and two writes of 3. */
static void test_a_write_on_a_follower_completes_without_a_tick(void **state)
{
    (void)state;
    size_t follower = (begin() + 1) % 3;
    uint64_t sum_us = 0;
    for (int i = 0; i < CALLS; i++) {
        sim_run(&sim, (unsigned)sim_random(&sim, SIM_TICK_MS), NULL);
        sim_propose(&sim, follower);
        uint64_t us = wait_us();
        assert_true(us < 22000);
        sum_us += us;
    }
    assert_true(sum_us / CALLS < 10000);
    finish();
}

/* The same holds for a read of a value that was just written through another node. */
static void test_a_read_on_a_follower_does_not_wait_for_a_tick(void **state)
{
    (void)state;
    size_t leader = begin();
    uint64_t sum_us = 0;
    for (int i = 0; i < CALLS; i++) {
        sim_run(&sim, (unsigned)sim_random(&sim, SIM_TICK_MS), NULL);
        sim_propose(&sim, leader);
        wait_us();
        sim_read(&sim, (leader + 1) % 3);
        sum_us += wait_us();
    }
    assert_true(sum_us / CALLS < 8000);
    finish();
}

/* While entries follow each other, they carry the commit index. */
static void test_a_busy_leader_sends_no_extra_message(void **state)
{
    (void)state;
    size_t leader = begin();
    unsigned before = sim.nodes[leader].frames_out;
    for (int i = 0; i < CALLS; i++) {
        sim_propose(&sim, leader);
        sim_run(&sim, 1, NULL);
    }
    wait_us();
    assert_true(sim.nodes[leader].frames_out - before < 5 * CALLS / 2);
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_write_on_a_follower_completes_without_a_tick),
        cmocka_unit_test(test_a_read_on_a_follower_does_not_wait_for_a_tick),
        cmocka_unit_test(test_a_busy_leader_sends_no_extra_message),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
