/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the first seeds of the takeover simulation, and shows that its checks can fail: it must find
 * each rule of docs/models/README.md when that is removed.
 *
 * Each rule has a seed that is known to find it. A change of the product or the simulator can give
 * that seed a different run. The test then tries other seeds, which only takes longer, and prints
 * the one to put into the table. These runs have no scenarios, so a new one leaves their seeds
 * valid.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tests/simulation/takeovers/run.h"
#include "tests/unit/cmocka.h"

#define SEEDS     22
#define SEEDS_MAX 3000 /* one in a few hundred finds the rarest rule */

static struct removal {
    enum rule rule;
    uint64_t known_seed;
    const char *violation; /* the start of its text */
} removals[] = {
    {RULE_TOTAL_ORDER, 1, "order:"},
    {RULE_READ_AT_START, 2, "fence: a node serves after its start"},
    {RULE_ANNOUNCE_FIRST, 13, "access: a witnessed change is missing"},
    {RULE_READ_AFTER_WRITING, 58, "access: a witnessed change is missing"},
    {RULE_READ_EVERY_SOURCE, 4, "access: a readable change is missing"},
    {RULE_JOIN_ROWS, 2, "access: a readable change is missing"},
    {RULE_COMPARE_DIGESTS, 3, "keys: a backup has lost a key"},
    {RULE_WITNESS_BEFORE_DESTROYING, 3, "keys: an erasure is not witnessed"},
    {RULE_DECIDE_BEFORE_DESTROYING, 20, "keys: a hold is ignored"},
};
#define REMOVALS (sizeof(removals) / sizeof(removals[0]))
_Static_assert(REMOVALS == RULES - 1, "each rule needs a row");

static void run_passing(uint64_t seed, bool has_scenarios, struct run_result *ret)
{
    unsigned scenarios = has_scenarios ? run_default_scenarios(seed) : 0;
    run_seed(&(struct run_options){.seed = seed, .scenarios = scenarios}, ret);
    if (ret->violation[0] != 0) {
        fail_msg("%s\nto replay it: simulate_takeovers --trace --seed %" PRIu64 "%s",
                 ret->violation, seed, has_scenarios ? "" : " --with none");
    }
}

static void the_first_seeds_pass_and_have_every_event(void **state)
{
    uint64_t counts[COUNTERS] = {0};
    struct run_result result;
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        run_passing(seed, true, &result);
        for (size_t i = 0; i < COUNTERS; i++) {
            counts[i] += result.counts[i];
        }
    }
    for (size_t i = 0; i < COUNTERS; i++) {
        if (counts[i] == 0) {
            fail_msg("the runs have no %s", counter_names[i]);
        }
    }
}

static void the_seeds_of_past_faults_pass(void **state)
{
    struct run_result result;
    (void)state;
    /* A fenced cluster withdrew a page of keys with its earlier version. */
    run_passing(920001, true, &result);
    /* A promoted cluster stored a backup before its announcement. */
    run_passing(921827, true, &result);
    /* A restore compacted the only version of a subject before it had derived the key. */
    run_passing(1100275, true, &result);
    /* A takeover suspended a request that another cluster made again afterward. */
    run_passing(1200468, true, &result);
    /* A hold of another cluster freed the ID of a person whom this one had erased. */
    run_passing(1301158, true, &result);
    /* A request that a takeover had suspended was canceled before the next takeover. */
    run_passing(1502308, true, &result);
}

static void a_seed_determines_its_run(void **state)
{
    struct run_result first, again, other;
    (void)state;
    run_passing(1, true, &first);
    run_passing(2, true, &other);
    run_passing(1, true, &again);
    assert_int_equal(first.trace_hash, again.trace_hash);
    assert_int_not_equal(first.trace_hash, other.trace_hash);
}

/* The same seed must pass with the rule, or the violation could have another cause. */
static bool is_found_with(const struct removal *removal, uint64_t seed)
{
    struct run_options options = {
        .seed = seed, .removed = removal->rule, .wanted = removal->violation};
    struct run_result result;
    run_seed(&options, &result);
    if (strncmp(result.violation, removal->violation, strlen(removal->violation)) != 0) {
        return false;
    }
    run_passing(seed, false, &result);
    return true;
}

static void a_removed_rule_is_found(void **state)
{
    const struct removal *removal = *state;
    if (is_found_with(removal, removal->known_seed)) {
        return;
    }
    for (uint64_t seed = 1; seed <= SEEDS_MAX; seed++) {
        if (is_found_with(removal, seed)) {
            printf("%s: change its known seed to %" PRIu64 "\n", rule_names[removal->rule], seed);
            return;
        }
    }
    fail_msg("not found in %d runs", SEEDS_MAX);
}

int main(void)
{
    struct CMUnitTest tests[3 + REMOVALS] = {
        cmocka_unit_test(the_first_seeds_pass_and_have_every_event),
        cmocka_unit_test(a_seed_determines_its_run),
        cmocka_unit_test(the_seeds_of_past_faults_pass)};
    for (size_t i = 0; i < REMOVALS; i++) {
        tests[3 + i] = (struct CMUnitTest){.name = rule_names[removals[i].rule],
                                           .test_func = a_removed_rule_is_found,
                                           .initial_state = &removals[i]};
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
