/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs many short random simulations, which check their own invariants. STRONGROOM_TEST_SEED is
 * the first seed, STRONGROOM_TEST_SEEDS their number, STRONGROOM_TEST_FILTER a pattern for the
 * tests to run, and STRONGROOM_TEST_VERBOSE shows the seeds and the logs.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "chaos.h"
#include "tests/unit/cmocka.h"

static struct sim sim;

struct totals {
    unsigned acked;
    unsigned reads;
    unsigned commands;
    uint64_t leaders;
    uint64_t changes;   /* of members */
    uint64_t snapshots; /* installed */
    uint64_t rollbacks;
    uint64_t timeouts; /* of the rollback check */
    uint64_t excused;  /* runs that stopped early after a rollback timeout */
};

static uint64_t number_of(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text == NULL ? otherwise : strtoull(text, NULL, 10);
}

static void add(struct totals *totals)
{
    totals->acked += sim.acked;
    totals->reads += sim.reads_done;
    totals->commands += (unsigned)sim.command_count;
    totals->rollbacks += sim.rollbacks;
    totals->excused += sim.is_excused;
    for (size_t i = 0; i < sim.count; i++) {
        totals->timeouts += sr_counter_read(&sim.nodes[i].metrics.rollback_timeouts);
        totals->leaders += sr_counter_read(&sim.nodes[i].metrics.leader_changes);
        totals->snapshots += sim.nodes[i].snapshots_installed;
        totals->changes += sr_counter_read(&sim.nodes[i].metrics.membership_changes);
    }
}

static void run_seeds(size_t nodes, uint64_t seeds, void (*prepare)(struct sim *sim))
{
    uint64_t first = number_of("STRONGROOM_TEST_SEED", 1);
    struct totals totals = {0};
    seeds = number_of("STRONGROOM_TEST_SEEDS", seeds);
    for (uint64_t seed = first; seed < first + seeds; seed++) {
        if (getenv("STRONGROOM_TEST_VERBOSE") != NULL) {
            fprintf(stderr, "seed %llu\n", (unsigned long long)seed);
        }
        sim_init(&sim, seed, nodes);
        if (prepare != NULL) {
            prepare(&sim);
        }
        chaos_run(&sim, 8000);
        add(&totals);
        assert_string_equal(sim.violation, "");
        sim_close(&sim);
    }
    printf("%llu seeds: %u of %u commands acknowledged, %u reads, %llu changes of leader, "
           "%llu of members, %llu images, %llu rollbacks, %llu timeouts, %llu lives excused\n",
           (unsigned long long)seeds, totals.acked, totals.commands, totals.reads,
           (unsigned long long)totals.leaders, (unsigned long long)totals.changes,
           (unsigned long long)totals.snapshots, (unsigned long long)totals.rollbacks,
           (unsigned long long)totals.timeouts, (unsigned long long)totals.excused);
    assert_true(totals.acked > 20 * seeds); /* an idle cluster would satisfy every invariant */
    assert_true(totals.reads > 10 * seeds);
    assert_true(sim.retention_bytes == 0 || sim.node_faults || totals.snapshots > seeds / 4);
    assert_true(!sim.rolls_back ||
                (totals.rollbacks > seeds && totals.timeouts > 0 && totals.excused < seeds / 2));
    assert_true(!sim.churn || totals.changes > 2 * seeds);
}

static void test_three_nodes(void **state)
{
    (void)state;
    run_seeds(3, 150, NULL);
}

static void test_five_nodes(void **state)
{
    (void)state;
    run_seeds(5, 30, NULL);
}

/* Frequent snapshots and few entries in memory, so lagging followers catch up from disk. */
static void small_memory(struct sim *s)
{
    s->snapshot_bytes = 400;
    s->trailing_bytes = 50;
    s->log_keep_bytes = UINT64_MAX / 2;
}

static void test_three_nodes_with_small_memory(void **state)
{
    (void)state;
    run_seeds(3, 80, small_memory);
}

static void slow_network(struct sim *s)
{
    s->delay_max_ns = 40000000;
}

static void test_three_nodes_with_slow_network(void **state)
{
    (void)state;
    run_seeds(3, 40, slow_network);
}

/* Members are added, promoted, demoted, removed and replaced, the leader among them. */
static void churn(struct sim *s)
{
    s->churn = true;
    s->initial = 3;
}

static void churn_small_memory(struct sim *s)
{
    small_memory(s);
    churn(s);
}

static void test_members_come_and_go(void **state)
{
    (void)state;
    run_seeds(9, 60, churn);
}

static void test_members_come_and_go_with_small_memory(void **state)
{
    (void)state;
    run_seeds(9, 40, churn_small_memory);
}

/* A short log, so that new and returning members need a snapshot. */
static void churn_short_log(struct sim *s)
{
    churn_small_memory(s);
    s->log_keep_bytes = 500;
    s->retention_bytes = 4000;
}

static void test_members_come_and_go_with_a_short_log(void **state)
{
    (void)state;
    run_seeds(9, 40, churn_short_log);
}

/* Disk faults, pauses, full queues, and power failures. Afterward the idle cluster must serve
 * reads. */
static void node_faults(struct sim *s)
{
    s->node_faults = true;
    if (s->seed % 2 == 0) {
        s->full_per_mille = (unsigned)(s->seed % 100);
        s->delay_max_ns = s->seed % 80 * 1000000 + 200000;
    }
    if (s->seed % 3 == 0) {
        churn_short_log(s);
        s->churn = false;
        s->initial = 0;
    }
}

static void test_five_nodes_with_node_faults(void **state)
{
    (void)state;
    run_seeds(5, 40, node_faults);
}

static void node_faults_and_churn(struct sim *s)
{
    node_faults(s);
    churn(s);
}

static void test_members_come_and_go_with_node_faults(void **state)
{
    (void)state;
    run_seeds(7, 40, node_faults_and_churn);
}

/* A Byzantine node may stall the others, but they recover without it and lose nothing. */
static void one_byzantine(struct sim *s)
{
    s->byzantine = 1 + s->seed % s->count;
    s->node_faults = s->seed % 4 == 0;
}

static void test_one_of_three_is_byzantine(void **state)
{
    (void)state;
    run_seeds(3, 80, one_byzantine);
}

static void test_one_of_five_is_byzantine(void **state)
{
    (void)state;
    run_seeds(5, 30, one_byzantine);
}

/* Uses the timeouts of a real node. In every third run, the check never times out. */
static void with_rollbacks(struct sim *s)
{
    s->rolls_back = true;
    s->node_faults = s->seed % 2 == 0;
    s->election_timeout_ms = s->seed % 5 < 2 ? 1000 : 300;
    s->rollback_timeout_ms = s->seed % 3 == 0 ? 0 : SR_ROLLBACK_TIMEOUT_MS;
    s->log_keep_bytes = UINT64_MAX / 2;
}

static void test_disks_are_rolled_back(void **state)
{
    (void)state;
    run_seeds(3, 150, with_rollbacks);
}

static void test_disks_of_five_are_rolled_back(void **state)
{
    (void)state;
    run_seeds(5, 30, with_rollbacks);
}

static void churn_with_rollbacks(struct sim *s)
{
    with_rollbacks(s);
    churn(s);
    if (s->seed % 7 < 3) {
        churn_short_log(s);
    }
}

static void test_members_come_and_go_with_rollbacks(void **state)
{
    (void)state;
    run_seeds(7, 40, churn_with_rollbacks);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_three_nodes),
        cmocka_unit_test(test_disks_are_rolled_back),
        cmocka_unit_test(test_disks_of_five_are_rolled_back),
        cmocka_unit_test(test_members_come_and_go_with_rollbacks),
        cmocka_unit_test(test_five_nodes),
        cmocka_unit_test(test_three_nodes_with_small_memory),
        cmocka_unit_test(test_three_nodes_with_slow_network),
        cmocka_unit_test(test_members_come_and_go),
        cmocka_unit_test(test_members_come_and_go_with_small_memory),
        cmocka_unit_test(test_members_come_and_go_with_a_short_log),
        cmocka_unit_test(test_five_nodes_with_node_faults),
        cmocka_unit_test(test_members_come_and_go_with_node_faults),
        cmocka_unit_test(test_one_of_three_is_byzantine),
        cmocka_unit_test(test_one_of_five_is_byzantine),
    };
    sr_log_init(getenv("STRONGROOM_TEST_VERBOSE") != NULL ? SR_LOG_INFO : SR_LOG_FATAL,
                SR_LOG_LOGFMT, NULL);
    cmocka_set_test_filter(getenv("STRONGROOM_TEST_FILTER"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
