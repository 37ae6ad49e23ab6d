/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests removals and demotions whose log entry is lost in a crash. Every member that is still
 * needed must be reachable, and a leader must be elected.
 */
#include "base/log.h"
#include "node/consensus/core/internal.h"
#include "sim.h"
#include "tests/unit/cmocka.h"

static struct sim sim;
static size_t leader;
static size_t leaving;

static struct raft *raft_of(size_t node)
{
    return sr_core_raft(sim.nodes[node].core);
}

static void begin(size_t nodes, uint32_t guards_off)
{
    sim_init(&sim, 7, nodes);
    sim.guards_off = guards_off;
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    leader = sim_leader(&sim);
    leaving = (leader + 1) % nodes;
    sim_propose_record(&sim, leader, (struct sim_record){.voters = (1u << nodes) - 1});
    assert_true(sim_run(&sim, 5000, sim_all_completed) && sim_run(&sim, 5000, sim_members_settled));
}

static void finish(void)
{
    sim_finish(&sim);
    assert_string_equal(sim.violation, "");
    sim_close(&sim);
}

static bool changes(struct sim *s)
{
    (void)s;
    return raft_of(leader)->configuration_uncommitted_index != 0;
}

/* The leader proposes the change to @record and loses it in a power failure, so only the others
 * have it. */
static void lose_the_change(struct sim_record record)
{
    struct sr_err err;
    struct sim_node *node = &sim.nodes[leader];
    sim_propose_record(&sim, leader, record);
    assert_true(sim_run(&sim, 5000, changes));
    node->disk_stuck = true;
    sim_run(&sim, 200, NULL);
    node->ops = NULL; /* nothing of it was written */
    node->ops_end = &node->ops;
    sim_crash(&sim, leader);
    node->disk_stuck = false;
    assert_int_equal(sim_restart(&sim, leader, &err), SR_OK);
}

static bool leaving_leads(struct sim *s)
{
    return sim_leader(s) == leaving;
}

/* Only the third node has the entry that removes one member, and that member becomes leader. The
 * two remaining nodes then need each other. */
static void test_a_leader_that_is_being_removed_is_still_accepted(void **state)
{
    (void)state;
    begin(3, 0);
    size_t third = 3 - leader - leaving;
    lose_the_change((struct sim_record){.voters = 7 & ~(1u << leaving), .removed = 1u << leaving});
    assert_int_equal(raft_of(third)->configuration.n, 2);
    assert_int_equal(raft_of(leader)->configuration.n, 3);
    sim_isolate(&sim, third, true);
    assert_true(sim_run(&sim, 20000, sim_has_leader));
    for (int i = 0; i < 60 && sim_leader(&sim) != leaving; i++) {
        sr_core_move_leader(sim.nodes[leader].core, sim.nodes[leaving].id);
        sim_run(&sim, 500, leaving_leads);
    }
    assert_int_equal(sim_leader(&sim), leaving);
    sim_crash(&sim, leader);
    sim_heal(&sim);
    size_t write = sim_propose(&sim, third);
    assert_true(sim_run(&sim, 4000, sim_all_completed));
    assert_int_equal(sim.commands[write].state, SIM_ACKED);
    finish();
}

static bool has_leader_again(uint32_t guards_off)
{
    begin(2, guards_off);
    lose_the_change((struct sim_record){.voters = 1u << leader, .learners = 1u << leaving});
    bool led = sim_run(&sim, 60000, sim_has_leader);
    if (led) {
        finish();
    } else {
        sim_close(&sim);
    }
    return led;
}

/* The only node that has its own demotion entry could neither lead nor let another node lead. */
static void test_a_demotion_leaves_a_leader(void **state)
{
    (void)state;
    assert_true(has_leader_again(0));
    assert_false(has_leader_again(SR_GUARD_LOST_VOTE));
}

static bool third_leads(struct sim *s)
{
    return sim_leader(s) == 3 - leader - leaving;
}

/* All but the third node are being removed or demoted, and the only remaining voter is unreachable.
 * The third node, which all others know, leads until it is reachable. */
static void test_a_removed_leader_finds_a_successor(void **state)
{
    (void)state;
    begin(3, 0);
    sim_isolate(&sim, leaving, true);
    sim_propose_record(&sim, leader,
                       (struct sim_record){.voters = 1u << leaving,
                                           .learners = 1u << (3 - leader - leaving),
                                           .removed = 1u << leader});
    assert_true(sim_run(&sim, 3000, third_leads));
    sim_heal(&sim);
    assert_true(sim_run(&sim, 20000, sim_members_settled));
    assert_int_equal(sim_leader(&sim), leaving);
    finish();
}

/* Of the two running voters, one is being removed. The other restarts, and knows it only from the
 * membership. */
static void test_a_restarted_node_finds_a_leaving_member(void **state)
{
    (void)state;
    struct sr_err err;
    sim_init(&sim, 7, 3);
    sim.initial = 2;
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    sim_propose_record(&sim, sim_leader(&sim), (struct sim_record){.voters = 7});
    assert_int_equal(sim_restart(&sim, 2, &err), SR_OK);
    assert_true(sim_run(&sim, 5000, sim_all_completed) && sim_run(&sim, 9000, sim_members_settled));
    sim_crash(&sim, 1);
    assert_true(sim_run(&sim, 20000, sim_has_leader));
    sim_propose_record(&sim, sim_leader(&sim), (struct sim_record){.voters = 3, .removed = 4});
    sim_run(&sim, 3000, NULL);
    assert_int_equal(sim.nodes[0].disk.record.removed, 4);
    assert_int_equal(raft_of(0)->configuration.n, 3); /* two would need the one that is down */
    sim_crash(&sim, 0);
    assert_int_equal(sim_restart(&sim, 0, &err), SR_OK);
    assert_true(sim_run(&sim, 20000, sim_has_leader));
    finish();
}

/* The same for a new member, whose membership change was applied but not yet flushed. */
static void test_a_restarted_node_finds_a_new_member(void **state)
{
    (void)state;
    struct sr_err err;
    sim_init(&sim, 7, 3);
    sim.initial = 2;
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    sim_propose_record(&sim, sim_leader(&sim), (struct sim_record){.voters = 3});
    sim_run(&sim, 3000, NULL);
    size_t follower = 1 - sim_leader(&sim);
    sim.nodes[follower].flush_never = true;
    sim_propose_record(&sim, 1 - follower, (struct sim_record){.voters = 7});
    assert_int_equal(sim_restart(&sim, 2, &err), SR_OK);
    assert_true(sim_run(&sim, 5000, sim_all_completed) && sim_run(&sim, 9000, sim_members_settled));
    sim_crash(&sim, 1 - follower);
    sim_crash(&sim, follower);
    assert_int_equal(sim.nodes[follower].disk.record.voters, 3);
    assert_int_equal(sim_restart(&sim, follower, &err), SR_OK);
    assert_true(sim_run(&sim, 20000, sim_has_leader));
    sim.nodes[follower].flush_never = false;
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_leader_that_is_being_removed_is_still_accepted),
        cmocka_unit_test(test_a_demotion_leaves_a_leader),
        cmocka_unit_test(test_a_removed_leader_finds_a_successor),
        cmocka_unit_test(test_a_restarted_node_finds_a_leaving_member),
        cmocka_unit_test(test_a_restarted_node_finds_a_new_member),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
