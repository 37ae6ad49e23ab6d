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
    uint64_t unit_ns;               /* that apply takes for a unit of a step's cost */
    uint64_t delay_ns;              /* added to each commit */
    uint64_t entry_rate, read_rate; /* of the clients, for each second */
    uint64_t entry_ns;              /* that apply takes for one of their entries */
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
    uint64_t entries = to * model->entry_rate / SECOND - from * model->entry_rate / SECOND;
    model->now.now_ns = to;
    model->now.applied_index += entries;
    model->now.client_entries += entries;
    model->now.apply_ns += entries * model->entry_ns;
    model->now.read_rounds += to * model->read_rate / SECOND - from * model->read_rate / SECOND;
}

static struct outcome run(struct model *model, uint64_t ns)
{
    struct outcome outcome = {0};
    uint64_t work_ns = 0;
    for (uint64_t end_ns = model->now.now_ns + ns; model->now.now_ns < end_ns;) {
        sr_index_pacer_observe(&model->pacer, model->now);
        struct sr_index_pace pace = sr_index_pacer_next(&model->pacer);
        assert_true((pace.cost == 0) != (pace.wait_ns == 0) && pace.cost <= SR_INDEX_STEP_COST);
        uint64_t step_ns = pace.cost * model->unit_ns;
        elapse(model, pace.cost > 0 ? COMMIT_NS + model->delay_ns + step_ns : pace.wait_ns);
        if (pace.cost > 0) {
            model->now.applied_index++;
            model->now.apply_ns += step_ns;
            sr_index_pacer_record(&model->pacer, model->now, pace.cost, step_ns);
            outcome.steps++;
            outcome.longest_ns = step_ns > outcome.longest_ns ? step_ns : outcome.longest_ns;
            work_ns += step_ns;
        }
    }
    outcome.permille = work_ns * 1000 / ns;
    return outcome;
}

/* Returns @model after its build has run for some seconds. */
static struct model settled(struct model model)
{
    model.now = (struct sr_index_sample){
        .now_ns = SECOND, .client_entries = 1000000, .followers_applied_index = UINT64_MAX};
    (void)run(&model, 3 * SECOND);
    return model;
}

static void an_idle_cluster_builds_nearly_all_the_time(void **state)
{
    (void)state;
    for (uint64_t unit_ns = 500; unit_ns <= 8000; unit_ns *= 2) {
        struct model model = settled((struct model){.unit_ns = unit_ns, .read_rate = 10});
        struct outcome outcome = run(&model, 10 * SECOND);
        assert_in_range(outcome.permille, 900, 1000);
        assert_in_range(outcome.longest_ns, 8 * MS, 10 * MS);
    }
}

static void slow_commits_lengthen_idle_steps(void **state)
{
    (void)state;
    struct model model = settled((struct model){.unit_ns = 2000, .delay_ns = 15 * MS});
    assert_in_range(run(&model, 10 * SECOND).permille, 650, 700);
}

static void maintenance_is_not_a_client(void **state)
{
    (void)state;
    struct model model = settled((struct model){.unit_ns = 1000});
    model.now.client_entries--; /* it is counted, but not published yet */
    sr_index_pacer_observe(&model.pacer, model.now);
    model.now.client_entries++;
    model.now.applied_index++;
    assert_in_range(run(&model, SECOND).permille, 900, 1000);
}

static void any_heavy_load_leaves_one_percent(void **state)
{
    (void)state;
    const struct model loads[] = {{.unit_ns = 1000, .entry_rate = 1000},
                                  {.unit_ns = 300, .entry_rate = 250, .entry_ns = MS},
                                  {.unit_ns = 1000, .entry_rate = 20, .entry_ns = 30 * MS},
                                  {.unit_ns = 1000, .read_rate = 2000}};
    for (size_t i = 0; i < sizeof(loads) / sizeof(loads[0]); i++) {
        struct model model = settled(loads[i]);
        struct outcome outcome = run(&model, 10 * SECOND);
        assert_in_range(outcome.permille, 9, 10);
        assert_in_range(outcome.longest_ns, MS / 2, MS);
    }
}

static void a_hundred_calls_per_second_seldom_meet_a_step(void **state)
{
    (void)state;
    struct model model = settled((struct model){.unit_ns = 1000, .entry_rate = 100});
    assert_in_range(run(&model, 10 * SECOND).permille, 9, 11);
}

static void a_light_load_leaves_more_in_short_steps(void **state)
{
    (void)state;
    struct model model = settled((struct model){.unit_ns = 1000, .entry_rate = 10});
    struct outcome outcome = run(&model, 10 * SECOND);
    assert_in_range(outcome.permille, 200, 400);
    assert_in_range(outcome.longest_ns, MS / 2, MS);
}

static void one_entry_shortens_the_steps_for_a_while(void **state)
{
    (void)state;
    struct model model = settled((struct model){.unit_ns = 1000});
    model.now.client_entries++;
    assert_int_equal(run(&model, 2 * SECOND).longest_ns, MS);
    assert_in_range(run(&model, SECOND).permille, 900, 1000);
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
    struct model model = settled((struct model){.unit_ns = 1000});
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
    assert_int_equal(run(&model, MS).steps, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_cluster_builds_nearly_all_the_time),
        cmocka_unit_test(slow_commits_lengthen_idle_steps),
        cmocka_unit_test(maintenance_is_not_a_client),
        cmocka_unit_test(any_heavy_load_leaves_one_percent),
        cmocka_unit_test(a_hundred_calls_per_second_seldom_meet_a_step),
        cmocka_unit_test(a_light_load_leaves_more_in_short_steps),
        cmocka_unit_test(one_entry_shortens_the_steps_for_a_while),
        cmocka_unit_test(a_slow_saturated_cluster_still_advances),
        cmocka_unit_test(a_lagging_follower_slows_the_build_without_stopping_it),
        cmocka_unit_test(steps_wait_for_the_flush)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
