/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the bootstrap rules with responses in orders that real processes rarely produce.
 */
#include "tests/unit/cmocka.h"

#include "node/cluster/bootstrap_rules.h"

#define CONFIG_ID 77

/* The first of three members. Its incarnation is 10. */
static struct sr_bootstrap_rules first_of_three(void)
{
    return (struct sr_bootstrap_rules){
        .config_id = CONFIG_ID, .member_count = 3, .state.incarnation = 10};
}

/* An incarnation of 0: the member does not respond. */
static void round_of_empty(struct sr_bootstrap_rules *rules, uint64_t second, uint64_t third)
{
    const uint64_t incarnations[] = {0, second, third};
    for (size_t i = 1; i < 3; i++) {
        Strongroom__Hello response = {.config_id = CONFIG_ID, .incarnation = incarnations[i]};
        if (incarnations[i] != 0) {
            assert_null(sr_bootstrap_saw_member(rules, i, &response));
        }
    }
    sr_bootstrap_end_round(rules);
}

static uint64_t see_running(struct sr_bootstrap_rules *rules, struct sr_incarnations initial)
{
    Strongroom__Hello response = {.cluster_id = sr_bootstrap_cluster_id(CONFIG_ID, &initial),
                                  .initial_incarnations = initial.values,
                                  .n_initial_incarnations = initial.count};
    assert_non_null(sr_bootstrap_saw_member(rules, 1, &response));
    return response.cluster_id;
}

static void it_needs_two_equal_rounds_with_all_members(void **state)
{
    (void)state;
    static const uint64_t rounds[][2] = {{20, 0}, {20, 0}, {0, 30}, {20, 30}, {20, 31}};
    struct sr_bootstrap_rules rules = first_of_three();
    for (size_t i = 0; i < sizeof(rounds) / sizeof(rounds[0]); i++) {
        round_of_empty(&rules, rounds[i][0], rounds[i][1]);
        assert_int_equal(rules.state.cluster_id, 0);
    }
    round_of_empty(&rules, 20, 31);
    struct sr_incarnations expected = {3, {10, 20, 31}};
    assert_memory_equal(&rules.state.initial, &expected, sizeof(expected));
    assert_int_equal(rules.state.cluster_id, sr_bootstrap_cluster_id(CONFIG_ID, &expected));
}

static void evidence_prevents_every_other_cluster(void **state)
{
    (void)state;
    struct sr_bootstrap_rules rules = first_of_three();
    uint64_t existing = see_running(&rules, (struct sr_incarnations){3, {11, 10, 30}});
    round_of_empty(&rules, 20, 30);
    round_of_empty(&rules, 20, 30);
    see_running(&rules, (struct sr_incarnations){3, {10, 20, 30}});
    assert_int_equal(rules.state.initial.count, 0);
    assert_int_equal(rules.state.cluster_id, existing);
}

static void a_late_member_completes_the_bootstrap_that_includes_it(void **state)
{
    (void)state;
    struct sr_bootstrap_rules rules = first_of_three();
    struct sr_incarnations initial = {3, {10, 20, 30}};
    sr_bootstrap_saw_cluster(&rules, sr_bootstrap_cluster_id(CONFIG_ID, &initial));
    see_running(&rules, initial);
    assert_memory_equal(&rules.state.initial, &initial, sizeof(initial));
}

static void a_list_must_match_the_configuration(void **state)
{
    (void)state;
    struct sr_bootstrap_rules rules = first_of_three();
    see_running(&rules, (struct sr_incarnations){2, {10, 20}});
    assert_int_equal(rules.state.initial.count, 0);
    rules = first_of_three();
    rules.config_id++;
    see_running(&rules, (struct sr_incarnations){3, {10, 20, 30}});
    assert_int_equal(rules.state.initial.count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_needs_two_equal_rounds_with_all_members),
        cmocka_unit_test(evidence_prevents_every_other_cluster),
        cmocka_unit_test(a_late_member_completes_the_bootstrap_that_includes_it),
        cmocka_unit_test(a_list_must_match_the_configuration),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
