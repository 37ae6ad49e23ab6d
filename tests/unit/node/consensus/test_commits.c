/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a lone client on a follower does not wait for the leader's next tick, and that a
 * suspended leader commits nothing.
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

static void suspend_all(bool is_suspended)
{
    for (size_t i = 0; i < 3; i++) {
        sr_core_suspend(sim.nodes[i].core, is_suspended);
    }
}

static void test_a_suspended_leader_commits_no_write_that_waited_for_its_election(void **state)
{
    (void)state;
    sim_init(&sim, 3, 3);
    sim_start(&sim);
    suspend_all(true);
    size_t writes[3];
    for (size_t i = 0; i < 3; i++) {
        writes[i] = sim_propose(&sim, i);
    }
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    sim_run(&sim, 500, NULL);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(sim.commands[writes[i]].applied_at, 0);
    }
    suspend_all(false);
    assert_true(sim_run(&sim, 5000, sim_all_completed));
    assert_int_equal(sim.commands[writes[0]].state, SIM_ACKED);
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_write_on_a_follower_completes_without_a_tick),
        cmocka_unit_test(test_a_read_on_a_follower_does_not_wait_for_a_tick),
        cmocka_unit_test(test_a_busy_leader_sends_no_extra_message),
        cmocka_unit_test(test_a_suspended_leader_commits_no_write_that_waited_for_its_election),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
