/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests rollback detection (decision 0025) with the timeouts of a real node: scenarios in which one
 * disk is rolled back, and the cost of the check when none is. Each runs with several seeds.
 */
#include <stdio.h>

#include "base/log.h"
#include "inject.h"
#include "node/consensus/core/internal.h"
#include "sim.h"
#include "tests/unit/cmocka.h"

#define SEEDS       10
#define ELECTION_MS 1000
#define TIMEOUT_MS  SR_ROLLBACK_TIMEOUT_MS

static struct sim sim;
static size_t leader;
static size_t victim; /* the member whose disk is rolled back */
static size_t third;
static size_t fourth;
static size_t fifth;

/* ---- steps ---- */

static void write_one(size_t at)
{
    size_t command = sim_propose(&sim, at);
    sim_run(&sim, 1000, sim_all_completed);
    assert_int_equal(sim.commands[command].state, SIM_ACKED);
}

static void init(uint64_t seed, size_t count)
{
    sim_init(&sim, seed, count);
    sim.checks_rollback = true;
    sim.election_timeout_ms = ELECTION_MS;
    sim.log_keep_bytes = UINT64_MAX / 2;
}

static void elect(size_t voters)
{
    sim_start(&sim);
    assert_true(sim_run(&sim, 10000, sim_has_leader));
    sim_run(&sim, 2000, NULL);
    leader = sim_leader(&sim);
    victim = (leader + 1) % voters;
    third = (leader + 2) % voters;
    fourth = (leader + 3) % voters;
    fifth = (leader + 4) % voters;
    write_one(leader);
    sim_run(&sim, 500, NULL);
    sim_disk_copy(&sim.nodes[victim].copy, &sim.nodes[victim].disk);
}

static void begin(uint64_t seed, size_t count)
{
    init(seed, count);
    elect(count);
}

static void start(size_t at)
{
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, at, &err), SR_OK);
}

static void restart(size_t at)
{
    sim_crash(&sim, at);
    start(at);
}

static void roll_back(void)
{
    sim_crash(&sim, victim);
    sim_disk_copy(&sim.nodes[victim].disk, &sim.nodes[victim].copy);
}

/* Only the leader and the victim acknowledge a write. Then all three lose power, and the victim's
 * disk loses that write. */
static void lose_write_in_power_cut(void)
{
    sim_isolate(&sim, third, true);
    write_one(leader);
    sim_crash(&sim, leader);
    sim_crash(&sim, third);
    roll_back();
    sim_heal(&sim);
}

static void finish(void)
{
    sim.filter = NULL;
    sim_finish(&sim);
    assert_string_equal(sim.violation, "");
    sim_close(&sim);
}

#define COUNT(at, counter) sr_counter_read(&sim.nodes[at].metrics.counter)

/* ---- one rolled-back disk loses nothing ---- */

static bool has_met_leader[SIM_NODES_MAX];

static bool note_meeting(struct sim *s, size_t from, size_t to, const struct sr_frame *frame)
{
    (void)s;
    has_met_leader[to] |= from == leader && frame->envelope->message_case ==
                                                STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES;
    return true;
}

static bool both_met_leader(struct sim *s)
{
    (void)s;
    return has_met_leader[victim] && has_met_leader[third];
}

static void the_only_holder_leads_for_one_message(uint64_t seed)
{
    begin(seed, 3);
    lose_write_in_power_cut();
    has_met_leader[victim] = has_met_leader[third] = false;
    sim.filter = note_meeting;
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, both_met_leader));
    sim_isolate(&sim, leader, true);
    sim_run(&sim, TIMEOUT_MS / 2, NULL);
    finish();
}

static void a_member_that_was_cut_off_cannot_excuse_another(uint64_t seed)
{
    begin(seed, 3);
    sim_isolate(&sim, third, true);
    sim_run(&sim, TIMEOUT_MS + 1000, NULL);
    write_one(leader);
    sim_crash(&sim, leader);
    roll_back();
    start(victim);
    sim_heal(&sim);
    assert_false(sim_run(&sim, TIMEOUT_MS - 100, sim_has_leader));
    finish();
}

static void the_timeout_does_not_run_in_isolation(uint64_t seed)
{
    begin(seed, 3);
    lose_write_in_power_cut();
    start(victim);
    sim_run(&sim, 3 * TIMEOUT_MS, NULL);
    start(third);
    assert_false(sim_run(&sim, TIMEOUT_MS - 100, sim_has_leader));
    assert_int_equal(COUNT(victim, rollback_timeouts), 0);
    finish();
}

static void a_finding_survives_restarts_and_timeouts(uint64_t seed)
{
    begin(seed, 3);
    sim_crash(&sim, third);
    write_one(leader);
    roll_back();
    start(victim);
    sim_run(&sim, 500, NULL);
    assert_int_equal(COUNT(victim, rollbacks_detected), 1);
    sim_crash(&sim, leader);
    start(third);
    assert_false(sim_run(&sim, 3 * TIMEOUT_MS, sim_has_leader));
    restart(victim);
    assert_false(sim_run(&sim, 3 * TIMEOUT_MS, sim_has_leader));
    finish();
}

static Strongroom__RequestVote held_request;
static bool has_voted;

/* Lets the third member's election reach only the victim. */
static bool hold_requests(struct sim *s, size_t from, size_t to, const struct sr_frame *frame)
{
    const Strongroom__Envelope *envelope = frame->envelope;
    (void)s;
    if (from == third && envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_REQUEST_VOTE) {
        held_request = *envelope->request_vote;
    }
    has_voted |= from == victim &&
                 envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_REQUEST_VOTE_RESULT &&
                 envelope->request_vote_result->vote_granted &&
                 !envelope->request_vote_result->pre_vote;
    return from != third || held_request.term == 0 || to == victim;
}

static bool victim_has_voted(struct sim *s)
{
    (void)s;
    return has_voted;
}

/* Three of the other four members know nothing of the vote that the victim has forgotten. */
static void a_forgotten_vote_still_counts_for_a_candidate(uint64_t seed)
{
    begin(seed, 5);
    held_request.term = 0;
    has_voted = false;
    sim.filter = hold_requests;
    sr_core_move_leader(sim.nodes[leader].core, third + 1);
    assert_true(sim_run(&sim, 1000, victim_has_voted));
    sim.nodes[third].paused = true;
    sim_isolate(&sim, third, true);
    roll_back();
    start(victim);
    sim_run(&sim, ELECTION_MS + 300, NULL); /* the leader aborts the transfer */
    sim_cut(&sim, leader, fifth, true);
    size_t command = sim_propose(&sim, leader);
    sim_run(&sim, 200, NULL);
    assert_int_equal(sim.commands[command].state, SIM_WAITS);

    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_REQUEST_VOTE;
    envelope.request_vote = &held_request;
    sim.filter = NULL;
    sim_cut(&sim, fifth, third, false);
    sim_run(&sim, 100, NULL);
    sim.nodes[third].tick_at_ns = sim.now_ns + 20000000; /* it reads its sockets first */
    sim.nodes[third].paused = false;
    inject(&sim, third, fifth, &envelope, NULL, 0);
    sim_run(&sim, 10, NULL);
    assert_int_equal(sim_leader(&sim), third);
    finish();
}

/* The leader commits an entry that its own disk never gets, with the victim's forgotten
 * acknowledgment and that of a member which had already reported. Then it restarts and reports. */
static void a_leader_restarts_during_the_check(uint64_t seed)
{
    begin(seed, 3);
    sim.nodes[leader].disk_stuck = true;
    sim_cut(&sim, leader, third, true);
    size_t command = sim_propose(&sim, leader);
    sim_run(&sim, 50, NULL);
    roll_back();
    sim_cut(&sim, leader, victim, true);
    start(victim);
    sim_run(&sim, 200, NULL);
    sim_cut(&sim, leader, third, false);
    sim_run(&sim, 300, NULL);
    assert_int_not_equal(sim.commands[command].applied_at, 0);
    struct sim_disk before = {0};
    sim_disk_copy(&before, &sim.nodes[leader].disk);
    sim_crash(&sim, leader);
    sim_disk_copy(&sim.nodes[leader].disk, &before); /* none of the unsynced writes arrived */
    sim_disk_close(&before);
    sim.nodes[leader].disk_stuck = false;
    sim_cut(&sim, victim, third, true);
    sim_cut(&sim, third, victim, true);
    sim_cut(&sim, leader, victim, false);
    start(leader);
    sim.nodes[leader].core->options.rollback_timeout_ms = 500; /* only the victim's matters */
    sim_run(&sim, 200, NULL);
    sim_isolate(&sim, third, true);
    assert_false(sim_run(&sim, TIMEOUT_MS / 2, sim_has_leader));
    finish();
}

/* The victim leads two voters and promotes a learner. Its copy does not know the new voter. */
static void roll_back_promotion(uint64_t seed, bool has_earlier_write)
{
    init(seed, 3);
    sim.initial = 2;
    elect(2);
    size_t other = victim;
    victim = leader;
    sim_propose_record(&sim, leader, (struct sim_record){.voters = 3, .learners = 4});
    sim_run(&sim, 200, NULL);
    start(2);
    assert_true(sim_run(&sim, 5000, sim_members_settled));
    sim_crash(&sim, 2);
    sim_propose_record(&sim, leader, (struct sim_record){.voters = 7});
    sim_run(&sim, 1000, NULL);
    sim_disk_copy(&sim.nodes[victim].copy, &sim.nodes[victim].disk);
    sim_cut(&sim, leader, other, true);
    if (has_earlier_write) {
        sim_propose(&sim, leader);
    }
    start(2);
    sim_run(&sim, 300, NULL);
    sim_propose(&sim, leader);
    sim_run(&sim, 300, NULL);
    sim_crash(&sim, 2);
    roll_back();
    start(victim);
    sim_heal(&sim);
    sim_run(&sim, TIMEOUT_MS / 2, NULL);
    finish();
}

static void a_promotion_is_rolled_back(uint64_t seed)
{
    roll_back_promotion(seed, false);
}

/* The learner's acknowledgment of that write would count as soon as the promotion is appended. */
static void a_promotion_after_an_uncommitted_write_is_rolled_back(uint64_t seed)
{
    roll_back_promotion(seed, true);
}

/* The other voters of the victim's copy have become learners. Only they can name the new voter. */
static void the_voters_of_the_copy_are_learners_now(uint64_t seed)
{
    init(seed, 4);
    sim.initial = 3;
    elect(3);
    unsigned voters = 1u << victim | 8;
    sim_propose_record(&sim, leader,
                       (struct sim_record){.voters = voters, .learners = 0xf & ~voters});
    sim_run(&sim, 200, NULL);
    start(3);
    assert_true(sim_run(&sim, 20000, sim_members_settled));
    write_one(victim);
    sim_crash(&sim, 3);
    roll_back();
    start(victim);
    sim_run(&sim, TIMEOUT_MS / 2, NULL);
    assert_true(sim.nodes[victim].core->rollback.is_waiting);
    finish();
}

/* ---- The cluster stays available ---- */

static bool drop_entries(struct sim *s, size_t from, size_t to, const struct sr_frame *frame)
{
    (void)s, (void)from, (void)to;
    return frame->envelope->message_case != STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES;
}

static void the_power_fails_during_the_first_election(uint64_t seed)
{
    init(seed, 3);
    sim.rollback_timeout_ms = 0;
    sim.filter = drop_entries;
    sim_start(&sim);
    assert_true(sim_run(&sim, 10000, sim_has_leader));
    sim_run(&sim, 50, NULL);
    for (size_t i = 0; i < 3; i++) {
        sim_crash(&sim, i);
    }
    finish();
}

static void one_member_is_dead_and_another_rolled_back(uint64_t seed)
{
    begin(seed, 3);
    sim_crash(&sim, third);
    write_one(leader);
    roll_back();
    start(victim);
    sim_run(&sim, TIMEOUT_MS + 5 * ELECTION_MS, NULL);
    write_one(victim);
    assert_int_equal(sim.nodes[victim].disk.finding.member, 0);
    restart(victim);
    sim_run(&sim, 1000, NULL);
    assert_int_equal(COUNT(victim, rollbacks_detected), 1);
    finish();
}

/* ---- the timeout ---- */

static void remove_third(void)
{
    unsigned all = (1u << sim.count) - 1;
    struct sim_record record = {.voters = all & ~(1u << third), .removed = 1u << third};
    sim_propose_record(&sim, leader, record);
    sim_run(&sim, 3000, NULL);
    assert_false(sr_core_is_voter(sim.nodes[leader].core, third + 1));
}

static void removing_the_missing_voter_ends_the_wait(uint64_t seed)
{
    init(seed, 5);
    sim.rollback_timeout_ms = 0;
    elect(5);
    sim_crash(&sim, third);
    restart(victim);
    sim_run(&sim, 3000, NULL);
    remove_third();
    write_one(victim);
    finish();
}

/* The removal is the last entry, and the restarted member does not know that it is committed. */
static void a_removed_voter_is_not_awaited(uint64_t seed)
{
    init(seed, 3);
    sim.rollback_timeout_ms = 0;
    elect(3);
    sim_crash(&sim, third);
    sim.nodes[victim].flush_never = true;
    remove_third();
    restart(victim);
    sim.nodes[victim].flush_never = false;
    sim_run(&sim, 5 * ELECTION_MS, NULL);
    write_one(victim);
    finish();
}

static void without_a_timeout_nothing_is_lost(uint64_t seed)
{
    init(seed, 3);
    sim.rollback_timeout_ms = 0;
    elect(3);
    lose_write_in_power_cut();
    start(victim);
    start(third);
    assert_false(sim_run(&sim, 10 * TIMEOUT_MS, sim_has_leader));
    assert_int_equal(COUNT(victim, rollback_timeouts), 0);
    finish();
}

static void a_loss_after_the_timeout_is_reported(uint64_t seed)
{
    begin(seed, 3);
    lose_write_in_power_cut();
    start(victim);
    start(third);
    assert_true(sim_run(&sim, 2 * TIMEOUT_MS, sim_has_leader));
    assert_int_equal(COUNT(victim, rollback_timeouts), 1);
    sim.history_count = 0; /* the loss is expected: let the simulation go on */
    sim_run(&sim, 500, NULL);
    assert_int_equal(COUNT(victim, rollback_conflicts), 0);
    start(leader);
    sim_run(&sim, 500, NULL);
    assert_int_equal(COUNT(victim, rollback_conflicts), 1);
    sim_close(&sim);
}

static void restarts_with_intact_disks_raise_no_alarm(uint64_t seed)
{
    begin(seed, 3);
    for (size_t i = 0; i < 9; i++) {
        sim_propose(&sim, sim_leader(&sim));
        sim_run(&sim, (unsigned)i, NULL);
        restart(i % 3);
        sim_run(&sim, 5 * ELECTION_MS, NULL);
    }
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(COUNT(i, rollbacks_detected) + COUNT(i, rollback_timeouts) +
                             COUNT(i, rollback_conflicts),
                         0);
    }
    finish();
}

/* The victim follows the leader over a one-way link. When its own link comes up, it acknowledges
 * entries of its new run in the same iteration of its loop. */
static void a_late_link_raises_no_alarm(uint64_t seed)
{
    begin(seed, 3);
    sim_cut(&sim, victim, leader, true);
    restart(victim);
    sim_run(&sim, TIMEOUT_MS + ELECTION_MS, NULL);
    write_one(leader);
    sim_run(&sim, 2 * ELECTION_MS, NULL);
    sim.nodes[victim].paused = true;
    sim_heal(&sim);
    sim_run(&sim, 300, NULL);
    sim.nodes[victim].paused = false;
    sim_run(&sim, 2 * ELECTION_MS, NULL);
    assert_int_equal(COUNT(victim, rollbacks_detected), 0);
    finish();
}

/* ---- the cost in availability, in virtual time ---- */

static size_t writes_before;

static bool has_written(struct sim *s)
{
    return s->acked > writes_before;
}

/* Returns the milliseconds until a client of node @at has a write acknowledged. */
static unsigned measure_outage(size_t at)
{
    uint64_t began_ns = sim.now_ns;
    writes_before = sim.acked;
    do {
        assert_true(sim.now_ns - began_ns < UINT64_C(60000000000));
        sim_propose(&sim, at);
    } while (!sim_run(&sim, 100, has_written));
    return (unsigned)((sim.now_ns - began_ns) / 1000000);
}

static unsigned restart_with_one_dead(size_t count)
{
    (void)count;
    sim_crash(&sim, third);
    sim_run(&sim, 2 * TIMEOUT_MS, NULL);
    restart(victim);
    return measure_outage(leader);
}

static unsigned restart_during_partition(size_t count)
{
    (void)count;
    sim_cut(&sim, victim, third, true);
    sim_cut(&sim, third, victim, true);
    restart(victim);
    assert_in_range(measure_outage(leader), 0, 100);
    return measure_outage(victim);
}

static unsigned power_cut(size_t returning)
{
    for (size_t i = 0; i < sim.count; i++) {
        sim_crash(&sim, i);
    }
    for (size_t i = 0; i < returning; i++) {
        start((victim + i) % sim.count);
    }
    return measure_outage(victim);
}

static unsigned power_cut_with_one_dead(size_t count)
{
    return power_cut(count - 1);
}

/* Prints the outages that docs/operations/rollback.md summarizes. */
static void test_availability_cost(void **state)
{
    static const struct {
        const char *name;
        unsigned (*run)(size_t count);
        size_t count;
        unsigned max_ms;
    } cases[] = {
        {"one member dead, another restarts", restart_with_one_dead, 3, TIMEOUT_MS + 5000},
        {"one member dead, another restarts", restart_with_one_dead, 5, 100},
        {"restart during a partition", restart_during_partition, 3, TIMEOUT_MS + 500},
        {"restart during a partition", restart_during_partition, 5, TIMEOUT_MS + 500},
        {"power cut, one machine dead", power_cut_with_one_dead, 3, TIMEOUT_MS + 5000},
        {"power cut, one machine dead", power_cut_with_one_dead, 5, TIMEOUT_MS + 5000},
        {"power cut, all return", power_cut, 3, 5000},
        {"power cut, all return", power_cut, 5, 5000},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        unsigned sum_ms = 0;
        unsigned max_ms = 0;
        for (uint64_t seed = 1; seed <= SEEDS; seed++) {
            begin(seed, cases[i].count);
            unsigned ms = cases[i].run(cases[i].count);
            sum_ms += ms;
            max_ms = ms > max_ms ? ms : max_ms;
            finish();
        }
        printf("%s, %zu voters: mean %u ms, max %u ms\n", cases[i].name, cases[i].count,
               sum_ms / SEEDS, max_ms);
        assert_in_range(max_ms, 0, cases[i].max_ms);
    }
}

struct scenario {
    void (*run)(uint64_t seed);
};

static void run_scenario(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        ((const struct scenario *)*state)->run(seed);
    }
}

#define SCENARIO(name)                                                                             \
    {                                                                                              \
#name, run_scenario, NULL, NULL, &(struct scenario)                                        \
        {                                                                                          \
            name                                                                                   \
        }                                                                                          \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        SCENARIO(the_only_holder_leads_for_one_message),
        SCENARIO(a_member_that_was_cut_off_cannot_excuse_another),
        SCENARIO(the_timeout_does_not_run_in_isolation),
        SCENARIO(a_finding_survives_restarts_and_timeouts),
        SCENARIO(a_forgotten_vote_still_counts_for_a_candidate),
        SCENARIO(a_leader_restarts_during_the_check),
        SCENARIO(a_promotion_is_rolled_back),
        SCENARIO(a_promotion_after_an_uncommitted_write_is_rolled_back),
        SCENARIO(the_voters_of_the_copy_are_learners_now),
        SCENARIO(the_power_fails_during_the_first_election),
        SCENARIO(one_member_is_dead_and_another_rolled_back),
        SCENARIO(removing_the_missing_voter_ends_the_wait),
        SCENARIO(a_removed_voter_is_not_awaited),
        SCENARIO(without_a_timeout_nothing_is_lost),
        SCENARIO(a_loss_after_the_timeout_is_reported),
        SCENARIO(restarts_with_intact_disks_raise_no_alarm),
        SCENARIO(a_late_link_raises_no_alarm),
        cmocka_unit_test(test_availability_cost),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
