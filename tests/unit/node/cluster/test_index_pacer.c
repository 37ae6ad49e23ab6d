/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the pacing of index builds against a model of a cluster, which has its own time.
 */
#include "node/cluster/index/pacer.h"

#include "tests/unit/cmocka.h"

#include "proto/limits.h"

#define MS        UINT64_C(1000000)
#define SECOND    (1000 * MS)
#define COMMIT_NS (MS / 2)

struct model {
    struct sr_index_pacer pacer;
    struct sr_index_sample now;
    uint64_t unit_ns;    /* that apply takes for a unit of a step's cost */
    uint64_t delay_ns;   /* added to each commit */
    uint64_t entry_rate; /* of the clients, for each second */
};

struct outcome {
    uint64_t steps;
    uint64_t longest_ns;
    uint64_t permille; /* the steps' share of the time */
};

static void elapse(struct model *model, uint64_t ns)
{
    uint64_t from = model->now.now_ns;
    uint64_t to = from + ns;
    model->now.now_ns = to;
    model->now.applied_index += to * model->entry_rate / SECOND - from * model->entry_rate / SECOND;
}

static struct outcome run(struct model *model, uint64_t ns)
{
    struct outcome outcome = {0};
    uint64_t work_ns = 0;
    for (uint64_t end_ns = model->now.now_ns + ns; model->now.now_ns < end_ns;) {
        struct sr_index_pace pace = sr_index_pacer_next(&model->pacer, model->now);
        assert_true((pace.cost == 0) != (pace.wait_ns == 0) && pace.cost <= SR_INDEX_STEP_COST);
        const struct sr_index_step step = {.cost = pace.cost,
                                           .proposed_ns = model->now.now_ns,
                                           .apply_ns = pace.cost * model->unit_ns};
        elapse(model, pace.cost > 0 ? COMMIT_NS + model->delay_ns + step.apply_ns : pace.wait_ns);
        if (pace.cost > 0) {
            model->now.applied_index++;
            sr_index_pacer_record(&model->pacer, step, model->now);
            outcome.steps++;
            outcome.longest_ns =
                step.apply_ns > outcome.longest_ns ? step.apply_ns : outcome.longest_ns;
            work_ns += step.apply_ns;
        }
    }
    outcome.permille = work_ns * 1000 / ns;
    return outcome;
}

/* Returns @model after its build has run for some seconds. */
static struct model settled(struct model model)
{
    model.now = (struct sr_index_sample){.now_ns = SECOND, .followers_applied_index = UINT64_MAX};
    (void)run(&model, 3 * SECOND);
    return model;
}

static void a_step_takes_as_long_as_a_commit(void **state)
{
    (void)state;
    for (uint64_t commit_ns = COMMIT_NS; commit_ns <= 4 * MS; commit_ns *= 2) {
        struct model model =
            settled((struct model){.unit_ns = 500, .delay_ns = commit_ns - COMMIT_NS});
        struct outcome outcome = run(&model, 10 * SECOND);
        assert_in_range(outcome.permille, 480, 500);
        assert_in_range(outcome.longest_ns, commit_ns * 9 / 10, commit_ns);
    }
}

static void slow_commits_do_not_make_steps_arbitrarily_long(void **state)
{
    (void)state;
    struct model model = settled((struct model){.unit_ns = 2000, .delay_ns = 50 * MS});
    assert_in_range(run(&model, 10 * SECOND).longest_ns, 4 * MS, 5 * MS);
}

static void a_hundred_calls_per_second_hardly_slow_a_build(void **state)
{
    (void)state;
    struct model model = settled((struct model){.unit_ns = 500, .entry_rate = 100});
    struct outcome outcome = run(&model, 10 * SECOND);
    assert_in_range(outcome.permille, 400, 500);
    assert_in_range(outcome.longest_ns, MS / 4, MS / 2);
}

static void busy_clients_leave_a_tenth_of_the_time(void **state)
{
    (void)state;
    for (uint64_t rate = 2000; rate <= 200000; rate *= 10) {
        struct model model = settled((struct model){.unit_ns = 500, .entry_rate = rate});
        assert_in_range(run(&model, 10 * SECOND).permille, 80, 100);
        model.entry_rate = 0;
        assert_in_range(run(&model, SECOND).permille, 480, 500);
    }
}

static void a_slow_saturated_cluster_still_advances(void **state)
{
    (void)state;
    struct model model = settled((struct model){.unit_ns = 100000, .entry_rate = 1000});
    assert_in_range(run(&model, 10 * SECOND).steps, 30, 40);
}

static void a_lagging_follower_slows_the_build_without_stopping_it(void **state)
{
    (void)state;
    struct model model = settled((struct model){.unit_ns = 500});
    model.now.followers_applied_index = model.now.applied_index;
    assert_int_equal(run(&model, 200 * MS).steps, SR_INDEX_PACER_WINDOW);
    assert_in_range(run(&model, 10 * SECOND).steps, 30, 40);
}

static void steps_wait_for_the_flush(void **state)
{
    (void)state;
    struct model model = settled((struct model){.unit_ns = 1000});
    model.now.awaits_flush = true;
    assert_int_equal(run(&model, SECOND).steps, 0);
    model.now.awaits_flush = false;
    assert_int_equal(run(&model, MS / 2).steps, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_step_takes_as_long_as_a_commit),
        cmocka_unit_test(slow_commits_do_not_make_steps_arbitrarily_long),
        cmocka_unit_test(a_hundred_calls_per_second_hardly_slow_a_build),
        cmocka_unit_test(busy_clients_leave_a_tenth_of_the_time),
        cmocka_unit_test(a_slow_saturated_cluster_still_advances),
        cmocka_unit_test(a_lagging_follower_slows_the_build_without_stopping_it),
        cmocka_unit_test(steps_wait_for_the_flush)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
