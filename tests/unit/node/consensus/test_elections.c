/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests nodes that start an election while the others have a healthy leader. Each guard involved is
 * tested both enabled and disabled.
 */
#include "base/log.h"
#include "inject.h"
#include "node/consensus/core/internal.h"
#include "tests/unit/cmocka.h"

static struct sim sim;
static size_t leader;
static size_t candidate;

static struct raft *raft_of(size_t node)
{
    return sr_core_raft(sim.nodes[node].core);
}

static bool stands(struct sim *s)
{
    (void)s;
    return raft_of(candidate)->state == RAFT_CANDIDATE;
}

/* A node receives TimeoutNow, and starts an election without a pre-vote. */
static void begin(uint32_t guards_off)
{
    sim_init(&sim, 11, 3);
    sim.guards_off = guards_off;
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    leader = sim_leader(&sim);
    candidate = (leader + 1) % 3;
    sim_propose(&sim, leader);
    assert_true(sim_run(&sim, 5000, sim_all_completed) && sim_run(&sim, 5000, sim_converged));
    sr_core_move_leader(sim.nodes[leader].core, sim.nodes[candidate].id);
    assert_true(sim_run(&sim, 3000, stands));
}

static void finish(void)
{
    sim_finish(&sim);
    assert_string_equal(sim.violation, "");
    sim_close(&sim);
}

/* Returns how many terms the node advances in a minute of isolation. */
static uint64_t terms_while_away(uint32_t guards_off)
{
    begin(guards_off);
    sim_isolate(&sim, candidate, true);
    uint64_t before = raft_current_term(raft_of(candidate));
    sim_run(&sim, 60000, NULL);
    assert_int_equal(sim_leader(&sim), leader);
    uint64_t terms = raft_current_term(raft_of(candidate)) - before;
    finish();
    return terms;
}

static void test_an_isolated_candidate_does_not_advance_its_term(void **state)
{
    (void)state;
    assert_int_equal(terms_while_away(0), 0);
    assert_true(terms_while_away(SR_GUARD_PRE_VOTE) > 50);
}

/* Counts the writes, of 600 sent 100 ms apart, that took longer than that, while one node can send
 * but not receive. */
static unsigned slow_writes_beside_a_deaf_node(uint32_t guards_off)
{
    begin(guards_off);
    sim_cut(&sim, leader, candidate, true);
    sim_cut(&sim, 3 - leader - candidate, candidate, true);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    unsigned slow = 0;
    for (int i = 0; i < 600; i++) {
        size_t write = sim_propose(&sim, leader);
        sim_run(&sim, 100, NULL);
        slow += sim.commands[write].state != SIM_ACKED;
    }
    finish();
    return slow;
}

static void test_a_deaf_node_does_not_depose_the_leader_again_and_again(void **state)
{
    (void)state;
    assert_true(slow_writes_beside_a_deaf_node(0) <= 5); /* the requested leadership transfer */
    assert_true(slow_writes_beside_a_deaf_node(SR_GUARD_PRE_VOTE) > 100);
}

/* Returns the latency of the slowest write while an isolated candidate rejoins. */
static uint64_t slowest_write_at_return(uint32_t guards_off)
{
    uint64_t slowest_ms = 0;
    begin(guards_off);
    sim_isolate(&sim, candidate, true);
    sim_run(&sim, 5000, NULL);
    size_t first = sim.command_count;
    sim_heal(&sim);
    for (int i = 0; i < 100; i++) {
        sim_propose(&sim, i % 2 == 0 ? leader : 3 - leader - candidate);
        sim_run(&sim, 5, NULL);
    }
    assert_true(sim_run(&sim, 5000, sim_all_completed));
    for (size_t i = first; i < sim.command_count; i++) {
        const struct sim_command *command = &sim.commands[i];
        uint64_t ms = (command->responded_ns - command->proposed_ns) / 1000000;
        assert_int_equal(command->state, SIM_ACKED);
        slowest_ms = ms > slowest_ms ? ms : slowest_ms;
    }
    assert_true(guards_off != 0 || sim_leader(&sim) == leader);
    assert_int_equal(raft_current_term(raft_of(candidate)), raft_current_term(raft_of(leader)));
    finish();
    return slowest_ms;
}

static void test_a_returning_candidate_delays_no_write(void **state)
{
    (void)state;
    assert_in_range(slowest_write_at_return(0), 0, 50);
    assert_in_range(slowest_write_at_return(SR_GUARD_CAMPAIGN_AGAIN), 100, 2000);
}

/* A sole voter elects itself, but must not lead a term that another node has used. */
static void test_a_sole_voter_goes_beyond_the_term_of_a_learner(void **state)
{
    (void)state;
    struct sr_err err;
    sim_init(&sim, 1, 2);
    sim.initial = 1;
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    sim_propose_record(&sim, 0, (struct sim_record){.voters = 1, .learners = 2});
    sim_run(&sim, 100, NULL);
    assert_int_equal(sim_restart(&sim, 1, &err), SR_OK);
    assert_true(sim_run(&sim, 5000, sim_members_settled));
    uint64_t term = raft_current_term(raft_of(0)) + 3;
    Strongroom__AppendEntriesResult result = STRONGROOM__APPEND_ENTRIES_RESULT__INIT;
    result.term = term;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES_RESULT;
    envelope.append_entries_result = &result;
    inject(&sim, 1, 0, &envelope, NULL, 0);
    assert_true(sim_run(&sim, 100, sim_has_leader));
    assert_true(raft_current_term(raft_of(0)) > term);
    finish();
}

/* Of two remaining nodes, one has the longer log and the other the higher term. The first must
 * learn that term from a rejected pre-vote. */
static void test_the_longer_log_leads_whatever_the_terms(void **state)
{
    (void)state;
    sim_init(&sim, 4, 3);
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    sim_run(&sim, 500, NULL);
    leader = sim_leader(&sim);
    size_t other = (leader + 1) % 3;
    sim_crash(&sim, (leader + 2) % 3);
    sim_isolate(&sim, other, true);
    sim_propose(&sim, leader);
    sim_run(&sim, 1000, NULL);
    Strongroom__RequestVote vote = STRONGROOM__REQUEST_VOTE__INIT;
    vote.term = raft_current_term(raft_of(other)) + 5;
    vote.candidate_id = leader + 1;
    vote.disrupt_leader = true;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_REQUEST_VOTE;
    envelope.request_vote = &vote;
    inject(&sim, leader, other, &envelope, NULL, 0);
    assert_int_equal(raft_current_term(raft_of(other)), vote.term);
    sim_heal(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    assert_int_equal(sim_leader(&sim), leader);
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_isolated_candidate_does_not_advance_its_term),
        cmocka_unit_test(test_a_deaf_node_does_not_depose_the_leader_again_and_again),
        cmocka_unit_test(test_a_returning_candidate_delays_no_write),
        cmocka_unit_test(test_the_longer_log_leads_whatever_the_terms),
        cmocka_unit_test(test_a_sole_voter_goes_beyond_the_term_of_a_learner),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
