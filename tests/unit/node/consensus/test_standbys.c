/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests three voters and three learners that are a round trip of 100 ms apart: the lag, catching
 * up, and the switchover of the roles.
 */
#include <string.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"
#include "sim.h"
#include "tests/unit/cmocka.h"

enum { PRIMARY = 0x07, SECONDARY = 0x38, STANDBY = 3 };

static struct sim sim;

static void start(size_t node)
{
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, node, &err), SR_OK);
}

static bool settled(struct sim *s)
{
    return sim_members_settled(s) && sim_all_completed(s);
}

static void give_votes_to(unsigned region)
{
    struct sim_record record = {.voters = region, .learners = (PRIMARY | SECONDARY) & ~region};
    sim_propose_record(&sim, sim_leader(&sim), record);
}

/* @memory_bytes: of log that nodes keep in memory; 0: the default. */
static void begin(size_t memory_bytes)
{
    sim_init(&sim, 3, 6);
    sim.snapshot_bytes = sim.trailing_bytes = memory_bytes;
    sim.checks_rollback = true;
    sim.initial = 3;
    sim.distant = SECONDARY;
    sim.distant_ns = 50000000;
    sim.delay_min_ns = sim.delay_max_ns = 50000;
    sim.log_keep_bytes = UINT64_MAX / 2;
    for (size_t i = 0; i < 6; i++) {
        sim.nodes[i].disk_delay_ns = 100000;
    }
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    give_votes_to(PRIMARY);
    sim_run(&sim, 500, NULL);
    for (size_t i = 3; i < 6; i++) {
        start(i);
    }
    assert_true(sim_run(&sim, 10000, settled));
    sim_run(&sim, 1000, NULL);
}

static void finish(void)
{
    sim_finish(&sim);
    assert_string_equal(sim.violation, "");
    sim_close(&sim);
}

/* Proposes one command on the leader, if there is one, every @pause_ms. */
static void write_for(unsigned ms, unsigned pause_ms)
{
    for (unsigned i = 0; i < ms; i += pause_ms) {
        if (sim_has_leader(&sim)) {
            sim_propose(&sim, sim_leader(&sim));
        }
        sim_run(&sim, pause_ms, NULL);
    }
}

/* The progress of @node, as node @at has it. */
static struct sr_member_progress progress_at(size_t at, size_t node)
{
    struct sr_member_progress all[SR_MEMBERS_MAX];
    uint64_t at_ms = 0;
    size_t count = sr_core_progress(sim.nodes[at].core, all, &at_ms);
    size_t i = 0;
    while (i < count && all[i].id != node + 1) {
        i++;
    }
    assert_true(i < count);
    return all[i];
}

static uint64_t lag_of(size_t node)
{
    return progress_at(sim_leader(&sim), node).lag_ms;
}

static unsigned voters(void)
{
    unsigned set = 0;
    for (size_t i = 0; i < 6; i++) {
        set |= (unsigned)sr_core_is_voter(sim.nodes[sim_leader(&sim)].core, i + 1) << i;
    }
    return set;
}

static void test_commit_times_stay_accurate_in_constant_memory(void **state)
{
    (void)state;
    static struct sr_commit_times times;
    const uint64_t count = 100000; /* one entry per second */
    assert_int_equal(sr_commit_times_age(&times, 1, 5), 0);
    for (uint64_t i = 1; i <= count; i++) {
        sr_commit_times_add(&times, i, i * 1000);
    }
    assert_int_equal(sr_commit_times_age(&times, count + 1, count * 1000), 0);
    for (uint64_t i = 1; i <= count; i++) {
        uint64_t exact = (count - i) * 1000 + 1;
        assert_in_range(sr_commit_times_age(&times, i, count * 1000), exact, exact + exact / 6);
    }
}

static void test_the_lag_grows_during_an_outage_and_across_leaders(void **state)
{
    (void)state;
    begin(0);
    write_for(3000, 10);
    assert_in_range(lag_of(STANDBY), 80, 130);
    sim_run(&sim, 2000, NULL);
    assert_int_equal(lag_of(STANDBY), 0);
    sim_crash(&sim, STANDBY);
    sim_run(&sim, 5000, NULL);
    assert_int_equal(lag_of(STANDBY), 0); /* down, but it lacks nothing */
    write_for(20000, 100);
    assert_in_range(lag_of(STANDBY), 19000, 20100);
    for (size_t i = 0; i < 3; i++) { /* afterward, no voter has seen the outage begin */
        sim_crash(&sim, i);
        write_for(2000, 100);
        start(i);
        write_for(3000, 100);
    }
    assert_in_range(lag_of(STANDBY), 33000, 35100);
    assert_in_range(progress_at(STANDBY + 1, STANDBY).lag_ms, 32000, 35100);
    start(STANDBY);
    sim_run(&sim, 5000, NULL);
    assert_int_equal(lag_of(STANDBY), 0);
    finish();
}

static void test_a_standby_reports_since_when_it_has_no_leader(void **state)
{
    (void)state;
    struct sr_consensus_info info;
    begin(0);
    sr_core_info(sim.nodes[STANDBY].core, &info);
    assert_in_range(info.leader_silence_ms, 0, 2 * SIM_TICK_MS);
    sim_isolate(&sim, STANDBY, true);
    sim_run(&sim, 7000, NULL);
    sr_core_info(sim.nodes[STANDBY].core, &info);
    assert_in_range(info.leader_silence_ms, 6900, 7100);
    finish();
}

/* 5 MB are in transit. */
static void test_a_distant_standby_that_keeps_up_counts_as_caught_up(void **state)
{
    (void)state;
    begin(0);
    sim.command_bytes = 500000;
    write_for(300, 10);
    struct sr_core *leader = sim.nodes[sim_leader(&sim)].core;
    raft_index match = 0;
    assert_int_equal(raft_match_index(&leader->raft, STANDBY + 1, &match), 0);
    assert_true(sr_log_samples_bytes_after(&leader->samples, match) > 4 << 20);
    assert_true(sr_core_caught_up(leader, STANDBY + 1));
    sim.nodes[STANDBY].disk_stuck = true;
    sim.command_bytes = 16;
    write_for(700, 1);
    assert_false(sr_core_caught_up(leader, STANDBY + 1));
    sim.nodes[STANDBY].disk_stuck = false;
    finish();
}

static void test_entries_in_transit_do_not_hold_up_an_index_build(void **state)
{
    (void)state;
    begin(0);
    write_for(300, 10);
    struct sr_consensus_info info;
    sr_core_info(sim.nodes[sim_leader(&sim)].core, &info);
    assert_true(sim.nodes[STANDBY].applied + 3 < info.applied_index);
    assert_in_range(info.applied_index - info.followers_applied_index, 0, 3);
    finish();
}

/* Leaves 20 batches in the leader's log on disk for STANDBY. */
static void fall_behind(void)
{
    sim_crash(&sim, STANDBY);
    sim_crash(&sim, STANDBY + 1);
    sim_crash(&sim, STANDBY + 2);
    sim.command_bytes = SR_CORE_CATCH_UP_BYTES / 2;
    write_for(400, 10);
    sim.command_bytes = 16;
    write_for(4000, 500);
    assert_true(sr_core_raft(sim.nodes[sim_leader(&sim)].core)->trail.offset > 40);
    start(STANDBY);
}

static bool has_caught_up(struct sim *s)
{
    return s->nodes[STANDBY].applied == s->nodes[sim_leader(s)].applied;
}

static void test_catching_up_takes_fewer_round_trips_than_batches(void **state)
{
    (void)state;
    begin(1000);
    fall_behind();
    uint64_t sent = sim.nodes[sim_leader(&sim)].entry_bytes_out;
    assert_true(sim_run(&sim, 1400, has_caught_up));
    sent = sim.nodes[sim_leader(&sim)].entry_bytes_out - sent;
    assert_in_range(sent, 20 * SR_CORE_CATCH_UP_BYTES, 22 * SR_CORE_CATCH_UP_BYTES);
    finish();
}

static void test_catching_up_survives_dropped_batches(void **state)
{
    (void)state;
    begin(1000);
    fall_behind();
    sim.full_per_mille = 150;
    assert_true(sim_run(&sim, 20000, has_caught_up));
    sim.full_per_mille = 0;
    finish();
}

/* Returns how many bytes the leader sends until all have caught up, while small writes continue. */
static uint64_t bytes_to_catch_up(void)
{
    const struct sim_node *leader = &sim.nodes[sim_leader(&sim)];
    uint64_t before = leader->entry_bytes_out;
    sim.command_bytes = 16;
    write_for(2000, 2);
    assert_true(sim_run(&sim, 1000, has_caught_up));
    return leader->entry_bytes_out - before;
}

static void test_a_gap_is_sent_once(void **state)
{
    (void)state;
    begin(0);
    sim_isolate(&sim, STANDBY, true);
    sim.command_bytes = 100000;
    write_for(100, 10);
    sim_run(&sim, 10, NULL);
    sim_heal(&sim);
    assert_in_range(bytes_to_catch_up(), 1000000, 1500000);
    finish();
}

static size_t unacknowledged_max;

static bool note_unacknowledged(struct sim *s, size_t from, size_t to, const struct sr_frame *frame)
{
    (void)frame;
    size_t bytes = 0;
    for (struct sim_frame *at = s->links[from][to].head; to == STANDBY && at != NULL;
         at = at->next) {
        bytes += at->size;
    }
    unacknowledged_max = bytes > unacknowledged_max ? bytes : unacknowledged_max;
    return true;
}

static void test_a_long_log_in_memory_is_not_sent_at_once(void **state)
{
    (void)state;
    begin((size_t)1 << 30);
    for (size_t i = STANDBY; i < 6; i++) {
        sim_crash(&sim, i);
    }
    sim.command_bytes = 1 << 20;
    write_for(400, 10);
    sim.filter = note_unacknowledged;
    start(STANDBY);
    assert_in_range(bytes_to_catch_up(), 39 << 20, 46 << 20);
    assert_in_range(unacknowledged_max, 1, SR_PEER_WRITE_BYTES_MAX * 3 / 4);
    finish();
}

static void test_a_switchover_under_load_and_back(void **state)
{
    (void)state;
    begin(0);
    size_t first = sim.command_count;
    for (int i = 0; i < 2; i++) {
        unsigned region = i == 0 ? SECONDARY : PRIMARY;
        give_votes_to(region);
        write_for(3000, 2);
        assert_int_equal(voters(), region);
        assert_true(((1u << sim_leader(&sim)) & region) != 0);
    }
    assert_true(sim_run(&sim, 5000, settled));
    for (size_t i = first; i < sim.command_count; i++) {
        assert_int_equal(sim.commands[i].state, SIM_ACKED);
    }
    finish();
}

static void test_voters_stay_until_a_majority_of_their_successors_votes(void **state)
{
    (void)state;
    begin(0);
    sim_crash(&sim, STANDBY + 1);
    sim_crash(&sim, STANDBY + 2);
    give_votes_to(SECONDARY);
    write_for(5000, 50);
    assert_int_equal(voters(), PRIMARY | 1 << STANDBY);
    give_votes_to(PRIMARY); /* reversed */
    write_for(3000, 50);
    assert_int_equal(voters(), PRIMARY);
    give_votes_to(SECONDARY);
    start(STANDBY + 1);
    write_for(5000, 50);
    assert_int_equal(voters(), 3 << STANDBY);
    finish();
}

/* Otherwise it would skip the check for voters that return later, one after the other. */
static void test_standbys_do_not_let_the_rollback_check_time_out(void **state)
{
    (void)state;
    begin(0);
    for (size_t i = 0; i < 3; i++) {
        sim_crash(&sim, i);
    }
    start(0);
    sim_run(&sim, 3 * SR_ROLLBACK_TIMEOUT_MS, NULL);
    assert_int_equal(sr_counter_read(&sim.nodes[0].metrics.rollback_timeouts), 0);
    start(1);
    sim_run(&sim, 2 * SR_ROLLBACK_TIMEOUT_MS, NULL);
    assert_int_equal(sr_counter_read(&sim.nodes[0].metrics.rollback_timeouts), 1);
    finish();
}

/* Rolls all voters back while the standbys are cut off. With @skipped_terms, the voters do not
 * reuse a term. */
static void check_rollback_of_all_voters(size_t memory_bytes, unsigned write_ms,
                                         uint64_t skipped_terms)
{
    begin(memory_bytes);
    for (size_t i = 0; i < STANDBY; i++) {
        sim_crash(&sim, i);
        sim_disk_copy(&sim.nodes[i].copy, &sim.nodes[i].disk);
    }
    sim_start_members(&sim);
    write_for(8000, 50);
    for (size_t i = 0; i < STANDBY; i++) {
        sim_isolate(&sim, STANDBY + i, true);
        sim_crash(&sim, i);
        sim_disk_copy(&sim.nodes[i].disk, &sim.nodes[i].copy);
        sim.nodes[i].disk.term += skipped_terms;
    }
    sim_run(&sim, 1000, NULL);
    sim_crash(&sim, STANDBY); /* this one has only its disk as evidence */
    start(STANDBY);
    sim_run(&sim, 1000, NULL);
    memset(sim.history, 0, sim.history_count * sizeof(*sim.history));
    memset(sim.leaders, 0, sim.leader_count);
    sim_start_members(&sim);
    write_for(write_ms, 50);
    const struct sim_disk *standby = &sim.nodes[STANDBY].disk;
    uint64_t end = standby->first + standby->count;
    assert_int_equal(sim.nodes[0].disk.term, standby->term + skipped_terms);
    sim_heal(&sim);
    sim_run(&sim, 5000, NULL);
    for (size_t i = 0; i < 6; i++) {
        assert_int_equal(sim.nodes[i].failure.status, i < STANDBY ? SR_OK : SR_DIVERGED);
    }
    assert_int_equal(standby->first + standby->count, end);
    sim_close(&sim);
}

static void test_standbys_stop_if_all_voters_were_rolled_back(void **state)
{
    (void)state;
    for (uint64_t skipped_terms = 0; skipped_terms < 2; skipped_terms++) {
        check_rollback_of_all_voters(0, 4000, skipped_terms);
        check_rollback_of_all_voters(0, 16000, skipped_terms);
        check_rollback_of_all_voters(500, 4000, skipped_terms);
    }
    check_rollback_of_all_voters(500, 16000, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_commit_times_stay_accurate_in_constant_memory),
        cmocka_unit_test(test_the_lag_grows_during_an_outage_and_across_leaders),
        cmocka_unit_test(test_a_standby_reports_since_when_it_has_no_leader),
        cmocka_unit_test(test_a_distant_standby_that_keeps_up_counts_as_caught_up),
        cmocka_unit_test(test_entries_in_transit_do_not_hold_up_an_index_build),
        cmocka_unit_test(test_catching_up_takes_fewer_round_trips_than_batches),
        cmocka_unit_test(test_catching_up_survives_dropped_batches),
        cmocka_unit_test(test_a_gap_is_sent_once),
        cmocka_unit_test(test_a_long_log_in_memory_is_not_sent_at_once),
        cmocka_unit_test(test_a_switchover_under_load_and_back),
        cmocka_unit_test(test_voters_stay_until_a_majority_of_their_successors_votes),
        cmocka_unit_test(test_standbys_do_not_let_the_rollback_check_time_out),
        cmocka_unit_test(test_standbys_stop_if_all_voters_were_rolled_back),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
