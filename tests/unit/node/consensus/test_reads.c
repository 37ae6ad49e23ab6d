/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests reads whose read index points at entries that a later leader replaced, and which members a
 * read depends on.
 */
#include "base/log.h"
#include "sim.h"
#include "tests/unit/cmocka.h"

static struct sim sim;

static bool watched_leads(struct sim *s)
{
    return sim_leader(s) == s->watched;
}

static bool has_no_leader(struct sim *s)
{
    return !sim_has_leader(s);
}

static bool another_leads(struct sim *s)
{
    return sim_has_leader(s) && !watched_leads(s);
}

/* Re-elects a leader that has unreplicated entries, so that a read index points at them. Returns
 * the number of such a read. */
static size_t read_what_will_be_lost(void)
{
    sim_init(&sim, 5, 3);
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    size_t leader = sim_leader(&sim);
    sim_propose(&sim, leader);
    assert_true(sim_run(&sim, 5000, sim_all_completed) && sim_run(&sim, 5000, sim_converged));
    sim.watched = leader;
    sim_crash(&sim, (leader + 2) % 3);
    sim.nodes[(leader + 1) % 3].backlog_entries = 100000; /* it takes no entries for now */
    for (int i = 0; i < 4; i++) {
        sim_propose(&sim, leader);
        sim_run(&sim, 20, NULL);
    }
    sim_isolate(&sim, leader, true);
    assert_true(sim_run(&sim, 3000, has_no_leader));
    sim_run(&sim, 100, NULL);
    sim_heal(&sim);
    assert_true(sim_run(&sim, 10000, watched_leads));
    sim_run(&sim, 100, NULL);
    size_t read = sim_read(&sim, leader);
    sim_run(&sim, 100, NULL);
    assert_true(sim.reads[read].waits);
    return read;
}

/* The other two nodes continue without it. */
static void lose_it(void)
{
    struct sr_err err;
    sim_isolate(&sim, sim.watched, true);
    sim.nodes[(sim.watched + 1) % 3].backlog_entries = 0;
    assert_int_equal(sim_restart(&sim, (sim.watched + 2) % 3, &err), SR_OK);
    assert_true(sim_run(&sim, 10000, another_leads));
    sim_heal(&sim);
}

static void finish(void)
{
    sim_finish(&sim);
    assert_string_equal(sim.violation, "");
    sim_close(&sim);
}

static void expect_completed(size_t read)
{
    assert_true(sim_run(&sim, 1000, sim_all_completed));
    assert_int_equal(sim.reads[read].error, SR_API_NONE);
}

/* There are no more writes, so the log never reaches the lost index again. */
static void test_reads_complete_after_their_index_was_replaced(void **state)
{
    (void)state;
    size_t read = read_what_will_be_lost();
    lose_it();
    expect_completed(read);
    for (size_t i = 0; i < 3; i++) {
        expect_completed(sim_read(&sim, i));
    }
    finish();
}

/* Waiting reads must not pass their lost index on to new reads. */
static void test_a_stream_of_reads_completes_after_its_index_was_replaced(void **state)
{
    (void)state;
    read_what_will_be_lost();
    lose_it();
    for (int i = 0; i < 100; i++) {
        sim_read(&sim, sim.watched);
        sim_run(&sim, 100, NULL);
    }
    expect_completed(sim_read(&sim, sim.watched));
    finish();
}

/* Returns the leader. */
static size_t start_with_a_write(size_t nodes)
{
    sim_init(&sim, 7, nodes);
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    sim_propose(&sim, sim_leader(&sim));
    assert_true(sim_run(&sim, 5000, sim_all_completed) && sim_run(&sim, 5000, sim_converged));
    return sim_leader(&sim);
}

static void test_a_follower_of_three_needs_no_round(void **state)
{
    (void)state;
    size_t leader = start_with_a_write(3);
    expect_completed(sim_read(&sim, (leader + 1) % 3));
    assert_int_equal(sr_counter_read(&sim.nodes[leader].metrics.read_rounds), 0);
    finish();
}

static void test_two_of_five_read_nothing(void **state)
{
    (void)state;
    size_t leader = start_with_a_write(5);
    for (size_t i = 2; i < 5; i++) {
        sim_isolate(&sim, (leader + i) % 5, true);
    }
    size_t read = sim_read(&sim, (leader + 1) % 5);
    sim_run(&sim, 1000, NULL);
    assert_true(sim.reads[read].waits);
    finish();
}

static void test_a_skipped_voter_is_probed_when_the_other_stops(void **state)
{
    (void)state;
    size_t leader = start_with_a_write(3);
    for (size_t i = 0; i < 10; i++) {
        struct sim_node *stopped = &sim.nodes[(leader + 1 + i % 2) % 3];
        stopped->paused = true;
        sim_read(&sim, leader);
        assert_true(sim_run(&sim, 120, sim_all_completed));
        stopped->paused = false;
    }
    finish();
}

static bool drops_probe_replies(struct sim *s, size_t from, size_t to, const struct sr_frame *frame)
{
    (void)s;
    (void)from;
    (void)to;
    return frame->envelope->message_case != STRONGROOM__ENVELOPE__MESSAGE_TERM_PROBE_REPLY;
}

/* The leader looks a lease up at the end of the round. An entry that was committed during the round
 * may have removed the lease, so the follower must apply that entry before it responds. */
static void test_a_renewal_waits_for_what_the_leader_had_applied(void **state)
{
    (void)state;
    size_t leader = start_with_a_write(5);
    size_t follower = (leader + 1) % 5;
    size_t number = sim_read(&sim, follower);
    expect_completed(number);
    sim.filter = drops_probe_replies;
    sim.nodes[follower].disk_stuck = true; /* it applies nothing */
    struct sr_read *renewal = sr_zalloc(sizeof(*renewal));
    *renewal = (struct sr_read){.origin = (uint64_t)1 << 32,
                                .sequence = number,
                                .renews = true,
                                .leases = sr_zalloc(sizeof(*renewal->leases)),
                                .lease_count = 1};
    sim.reads[number].waits = true;
    sr_core_read(sim.nodes[follower].core, renewal);
    sr_core_step(sim.nodes[follower].core);
    sim_run(&sim, 50, NULL);
    size_t expiry = sim_propose(&sim, leader);
    sim_run(&sim, 100, NULL);
    assert_int_equal(sim.commands[expiry].state, SIM_ACKED);
    sim.filter = NULL;
    sim_run(&sim, 200, NULL);
    assert_true(sim.reads[number].waits);
    sim.nodes[follower].disk_stuck = false;
    expect_completed(number);
    finish();
}

/* Returns the time that node @at promises for a lease, and checks that a plain read succeeds. */
static uint64_t renew_at(size_t at)
{
    size_t number = sim_read(&sim, at);
    assert_true(sim_run(&sim, 2000, sim_all_completed));
    assert_int_equal(sim.reads[number].error, SR_API_NONE);
    struct sr_read *renewal = sr_zalloc(sizeof(*renewal));
    *renewal = (struct sr_read){.origin = (uint64_t)1 << 32,
                                .sequence = number,
                                .leases = sr_zalloc(sizeof(*renewal->leases)),
                                .lease_count = 1,
                                .renews = true};
    sim.reads[number].waits = true;
    sr_core_read(sim.nodes[at].core, renewal);
    assert_true(sim_run(&sim, 2000, sim_all_completed));
    return sim.reads[number].left_ms;
}

/* Until then, the deposed leader could return and commit an expiry. */
static void test_a_leader_renews_only_after_a_commit_in_its_term(void **state)
{
    (void)state;
    sim_init(&sim, 5, 3);
    sim_start(&sim);
    sim_run(&sim, 5000, NULL);
    sim.watched = sim_leader(&sim);
    size_t others[] = {(sim.watched + 1) % 3, (sim.watched + 2) % 3};
    sim_isolate(&sim, sim.watched, true);
    sim.nodes[others[0]].backlog_entries = sim.nodes[others[1]].backlog_entries = 100000;
    assert_true(sim_run(&sim, 10000, another_leads));
    assert_true(renew_at(others[0]) == 0 && renew_at(others[1]) == 0);
    sim.nodes[others[0]].backlog_entries = sim.nodes[others[1]].backlog_entries = 0;
    sim_run(&sim, 3000, NULL);
    assert_true(renew_at(others[0]) > 0 && renew_at(others[1]) > 0);
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_leader_renews_only_after_a_commit_in_its_term),
        cmocka_unit_test(test_reads_complete_after_their_index_was_replaced),
        cmocka_unit_test(test_a_stream_of_reads_completes_after_its_index_was_replaced),
        cmocka_unit_test(test_a_follower_of_three_needs_no_round),
        cmocka_unit_test(test_a_renewal_waits_for_what_the_leader_had_applied),
        cmocka_unit_test(test_two_of_five_read_nothing),
        cmocka_unit_test(test_a_skipped_voter_is_probed_when_the_other_stops),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
