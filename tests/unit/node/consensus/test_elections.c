/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests nodes that start an election while the others have a healthy leader, and the failover
 * after a leader is killed. Each guard involved is tested both enabled and disabled.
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

/* ---- failover ---- */

#define FAILOVER_SEEDS      100
#define FAILOVER_TIMEOUT_MS 1000

/* Starts a cluster with writes in flight, so that the logs may differ. Returns the term. */
static uint64_t begin_busy(uint64_t seed, size_t count)
{
    sim_init(&sim, seed, count);
    sim.election_timeout_ms = FAILOVER_TIMEOUT_MS;
    sim.checks_rollback = true;
    sim_start(&sim);
    assert_true(sim_run(&sim, 20000, sim_has_leader));
    sim_run(&sim, 200, NULL);
    leader = sim_leader(&sim);
    candidate = (leader + 1 + sim_random(&sim, count - 1)) % count;
    for (size_t i = 0; i < count; i++) {
        sim_propose(&sim, i);
        sim_run(&sim, (unsigned)sim_random(&sim, 3), NULL);
    }
    return raft_current_term(raft_of(leader));
}

/* Returns how long a write and a read on a follower take from now on. */
static uint64_t outage_ms(void)
{
    uint64_t since_ns = sim.now_ns;
    size_t write = sim_propose(&sim, candidate);
    size_t read = sim_read(&sim, candidate);
    while (sim.commands[write].state == SIM_WAITS || sim.reads[read].waits) {
        assert_true(sim_run(&sim, 1, NULL));
    }
    assert_int_equal(sim.commands[write].state, SIM_ACKED);
    assert_int_equal(sim.reads[read].error, SR_API_NONE);
    return (sim.now_ns - since_ns) / 1000000;
}

static void test_a_killed_leader_is_replaced_before_the_timeout(void **state)
{
    (void)state;
    for (size_t count = 3; count <= 5; count += 2) {
        unsigned split_votes = 0;
        for (uint64_t seed = 1; seed <= FAILOVER_SEEDS; seed++) {
            uint64_t term = begin_busy(seed, count);
            if (seed % 3 == 0) { /* one log is certainly shorter */
                sim_cut(&sim, leader, candidate, true);
                sim_propose(&sim, leader);
                sim_run(&sim, 20, NULL);
            }
            sim_kill(&sim, leader);
            uint64_t ms = outage_ms();
            bool was_split = raft_current_term(raft_of(candidate)) > term + 1;
            assert_in_range(ms, 0, was_split ? FAILOVER_TIMEOUT_MS / 2 : 100);
            split_votes += was_split;
            finish();
        }
        assert_in_range(split_votes, 0, count == 3 ? 0 : FAILOVER_SEEDS / 20);
    }
}

static void test_a_silent_leader_is_replaced_after_the_timeout(void **state)
{
    (void)state;
    begin_busy(1, 3);
    sim_crash(&sim, leader);
    assert_in_range(outage_ms(), FAILOVER_TIMEOUT_MS - SIM_TICK_MS, 5 * FAILOVER_TIMEOUT_MS);
    finish();
}

/* The best candidate reaches only one other voter of five, and so cannot win. */
static void test_a_candidate_without_a_quorum_does_not_block_the_failover(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= FAILOVER_SEEDS / 5; seed++) {
        begin_busy(seed, 5);
        sim_run(&sim, 100, NULL);
        size_t best = leader == 0 ? 1 : 0;
        candidate = leader == 4 ? 3 : 4;
        sim_isolate(&sim, best, true);
        sim_cut(&sim, best, candidate, false);
        sim_cut(&sim, candidate, best, false);
        sim_run(&sim, 100, NULL);
        sim_kill(&sim, leader);
        assert_in_range(outage_ms(), 0, FAILOVER_TIMEOUT_MS);
        finish();
    }
}

static void assert_leader_unchanged(uint64_t term)
{
    assert_int_equal(sim_leader(&sim), leader);
    for (size_t i = 0; i < sim.count; i++) {
        assert_int_equal(raft_current_term(raft_of(i)), term);
    }
}

static void test_a_minority_that_loses_the_leader_does_not_depose_it(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= FAILOVER_SEEDS / 5; seed++) {
        uint64_t term = begin_busy(seed, seed % 2 == 0 ? 3 : 5);
        sim_run(&sim, 100, NULL); /* equal logs: only the leader's presence rejects the pre-vote */
        for (size_t i = 1; i <= sim.count / 2; i++) {
            candidate = (leader + i) % sim.count;
            sim_reject(&sim, leader, candidate);
        }
        assert_true(sim_run(&sim, 50, stands));
        sim_run(&sim, 5 * FAILOVER_TIMEOUT_MS, NULL);
        sim_heal(&sim);
        assert_in_range(outage_ms(), 0, 200);
        assert_leader_unchanged(term);
        finish();
    }
}

/* In odd seeds, the links of all followers flap, one after the other. */
static void test_a_flapping_link_does_not_depose_the_leader(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= FAILOVER_SEEDS / 5; seed++) {
        uint64_t term = begin_busy(seed, seed % 4 < 2 ? 3 : 5);
        unsigned pre_votes = 0;
        for (int flap = 0; flap < 50; flap++) {
            sim_reject(&sim, leader, candidate);
            sim_run(&sim, (unsigned)sim_random(&sim, 150), NULL);
            pre_votes += stands(&sim);
            sim_heal(&sim);
            sim_run(&sim, (unsigned)sim_random(&sim, 100), NULL);
            if (seed % 2 == 1) {
                outage_ms();
                candidate = (leader + 1 + sim_random(&sim, sim.count - 1)) % sim.count;
            }
        }
        assert_true(pre_votes > 25);
        outage_ms();
        assert_leader_unchanged(term);
        finish();
    }
}

static uint64_t preempted_ns;

/* The clock of a thread that loses the processor for 10 ms before each reading. */
static uint64_t preempted_now(void *arg)
{
    (void)arg;
    preempted_ns += 10000000;
    return sim.now_ns + preempted_ns;
}

static void test_a_preempted_candidate_does_not_skip_its_pre_vote(void **state)
{
    (void)state;
    /* The timer expires between another two readings of the clock in each round. */
    for (unsigned round = 0; round < 6; round++) {
        begin(0);
        sim_isolate(&sim, candidate, true);
        struct sr_core *core = sim.nodes[candidate].core;
        uint64_t term = raft_current_term(&core->raft);
        preempted_ns = round * UINT64_C(5000000);
        core->env.now_ns = preempted_now;
        for (int i = 0; i < 200; i++) {
            sr_core_tick(core);
        }
        assert_int_equal(raft_current_term(&core->raft), term);
        sim_close(&sim);
    }
}

static bool has_first_leader(struct sim *s)
{
    for (size_t i = 0; i < s->count; i++) {
        if (raft_of(i)->state == RAFT_LEADER) {
            return true;
        }
    }
    return false;
}

static void test_a_new_cluster_has_a_leader_before_the_timeout(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= FAILOVER_SEEDS; seed++) {
        sim_init(&sim, seed, seed % 2 == 0 ? 3 : 5);
        sim.has_early_first_election = true;
        sim.checks_rollback = true;
        sim_start(&sim);
        assert_true(sim_run(&sim, sim.election_timeout_ms - 1, has_first_leader));
        sim_run(&sim, 3 * sim.election_timeout_ms, NULL);
        assert_int_equal(sim.elections, 1);
        finish();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_isolated_candidate_does_not_advance_its_term),
        cmocka_unit_test(test_a_deaf_node_does_not_depose_the_leader_again_and_again),
        cmocka_unit_test(test_a_returning_candidate_delays_no_write),
        cmocka_unit_test(test_the_longer_log_leads_whatever_the_terms),
        cmocka_unit_test(test_a_sole_voter_goes_beyond_the_term_of_a_learner),
        cmocka_unit_test(test_a_killed_leader_is_replaced_before_the_timeout),
        cmocka_unit_test(test_a_silent_leader_is_replaced_after_the_timeout),
        cmocka_unit_test(test_a_candidate_without_a_quorum_does_not_block_the_failover),
        cmocka_unit_test(test_a_minority_that_loses_the_leader_does_not_depose_it),
        cmocka_unit_test(test_a_flapping_link_does_not_depose_the_leader),
        cmocka_unit_test(test_a_preempted_candidate_does_not_skip_its_pre_vote),
        cmocka_unit_test(test_a_new_cluster_has_a_leader_before_the_timeout),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
