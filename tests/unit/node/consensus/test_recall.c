/* SPDX-License-Identifier: Apache-2.0
 *
 * A member whose disk is set back, and for whom a member that starts waits (decision 0025).
 */
#include "base/log.h"
#include "sim.h"
#include "tests/unit/cmocka.h"

#define RECALL_MS 10000

static struct sim sim;
static size_t leader;
static size_t member; /* the one that starts anew */
static size_t third;

static void write_one(size_t at, unsigned within_ms)
{
    unsigned acked = sim.acked;
    assert_true(sim_run(&sim, within_ms, sim_has_leader));
    sim_propose(&sim, at);
    assert_true(sim_run(&sim, within_ms, sim_all_answered));
    assert_int_equal(sim.acked, acked + 1);
}

static void begin(size_t count)
{
    sim_init(&sim, 1, count);
    sim.recall_ms = RECALL_MS;
    sim.log_keep_bytes = UINT64_MAX / 2;
    sim_start(&sim);
    sim_run(&sim, 2 * RECALL_MS, NULL);
    leader = sim_leader(&sim);
    member = (leader + 1) % count;
    third = (leader + 2) % count;
    sim_disk_copy(&sim.nodes[member].copy, &sim.nodes[member].disk);
}

static void restart(bool is_set_back)
{
    struct sr_err err;
    sim_crash(&sim, member);
    if (is_set_back) {
        sim_disk_copy(&sim.nodes[member].disk, &sim.nodes[member].copy);
    }
    assert_int_equal(sim_restart(&sim, member, &err), SR_OK);
}

static void finish(void)
{
    sim_finish(&sim);
    assert_string_equal(sim.violation, "");
    sim_close(&sim);
}

/* The third heard the leader until its link to the member fell. But that member went on. */
static void test_who_was_cut_off_is_no_witness(void **state)
{
    (void)state;
    begin(3);
    sim_isolate(&sim, third, true);
    write_one(leader, 1000);
    sim_crash(&sim, leader);
    restart(true);
    sim_heal(&sim);
    assert_false(sim_run(&sim, RECALL_MS / 2, sim_has_leader));
    finish();
}

static void test_nobody_waits_for_one_that_is_long_gone(void **state)
{
    (void)state;
    begin(3);
    sim_crash(&sim, third);
    sim_run(&sim, RECALL_MS, NULL);
    restart(false);
    sim_run(&sim, 1000, NULL);
    write_one(member, 1000);
    member = leader; /* the first has run for a second only, and has been told */
    restart(false);
    sim_run(&sim, 1000, NULL);
    write_one(member, 1000);
    finish();
}

/* The copy is from before its vote for the leader. */
static void test_a_forgotten_vote_is_found_once(void **state)
{
    (void)state;
    begin(3);
    assert_int_equal(sim.nodes[member].copy.voted_for, leader + 1);
    sim.nodes[member].copy.voted_for = 0;
    restart(true);
    sim_run(&sim, 5000, NULL);
    restart(false);
    sim_run(&sim, 5000, NULL);
    assert_int_equal(sr_counter_read(&sim.nodes[member].metrics.set_backs), 1);
    finish();
}

static void test_one_that_has_just_gone_is_awaited(void **state)
{
    (void)state;
    begin(3);
    sim_crash(&sim, third);
    sim_run(&sim, RECALL_MS / 2, NULL);
    restart(false);
    sim_propose(&sim, leader);
    sim_run(&sim, RECALL_MS / 2 - 100, NULL);
    assert_int_equal(sim.acked, 0);
    sim_run(&sim, 2000, NULL);
    write_one(member, 1000);
    finish();
}

/* The member and one more are no majority of five. */
static void test_one_of_five_is_not_awaited(void **state)
{
    (void)state;
    begin(5);
    sim_crash(&sim, third);
    restart(false);
    sim_run(&sim, 500, NULL);
    write_one(member, 500);
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_who_was_cut_off_is_no_witness),
        cmocka_unit_test(test_nobody_waits_for_one_that_is_long_gone),
        cmocka_unit_test(test_a_forgotten_vote_is_found_once),
        cmocka_unit_test(test_one_that_has_just_gone_is_awaited),
        cmocka_unit_test(test_one_of_five_is_not_awaited),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
