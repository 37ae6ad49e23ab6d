/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the timeouts of pending calls, and the checks on their results. A malicious leader can
 * commit a command with any sequence number.
 */
#include "tests/unit/node/api/harness.h"

#include "node/api/core/core.h"

static unsigned resumed;

static void count_result(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    (void)api;
    (void)pending;
    (void)result;
    resumed++;
}

/* Sends two results to a call that waits for @source. Returns how many were accepted. */
static unsigned accepted_results(struct world *world, enum api_source source, bool is_local)
{
    const struct api_pending_ops ops = {.source = source, .resume = count_result};
    struct test_call *test = call_new_raw("/test/Test", "", 0);
    api_assign_identity(world->api, &test->call);
    struct api_pending *pending = api_suspend(world->api, &test->call, &ops);
    resumed = 0;
    for (int i = 0; i < 2; i++) {
        struct sr_result *result = sr_zalloc(sizeof(*result));
        result->sequence = pending->sequence;
        result->is_local = is_local;
        sr_mailbox_post(&world->mailbox, &result->msg);
    }
    iterate_until_idle(world);
    call_cancel(world, test);
    return resumed;
}

static void only_the_first_result_from_the_expected_source_is_accepted(void **state)
{
    assert_int_equal(accepted_results(*state, API_FROM_APPLY, false), 1);
    assert_int_equal(accepted_results(*state, API_FROM_APPLY, true), 0);
    assert_int_equal(accepted_results(*state, API_FROM_CLUSTER, false), 1);
    assert_int_equal(accepted_results(*state, API_FROM_CLUSTER, true), 0);
    assert_int_equal(accepted_results(*state, API_FROM_LOCAL, false), 0);
    assert_int_equal(accepted_results(*state, API_FROM_LOCAL, true), 1);
    assert_int_equal(accepted_results(*state, API_FROM_NONE, false), 0);
    assert_int_equal(accepted_results(*state, API_FROM_NONE, true), 0);
}

static struct test_call *suspend_call(struct world *world)
{
    static const struct api_pending_ops ops = {.source = API_FROM_LOCAL, .resume = count_result};
    struct test_call *test = call_new_raw("/test/Test", "", 0);
    api_assign_identity(world->api, &test->call);
    assert_non_null(api_suspend(world->api, &test->call, &ops));
    return test;
}

static void a_shortened_timeout_applies_behind_an_older_call(void **state)
{
    struct world *world = *state;
    struct test_call *older = suspend_call(world);
    world->env.request_timeout_ms = 1000;
    struct test_call *newer = suspend_call(world);
    advance(world, 500);
    expect_open(older);
    expect_open(newer);
    advance(world, 1000);
    expect_error(newer, SR_API_TIMED_OUT);
    expect_error(older, SR_API_TIMED_OUT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_the_first_result_from_the_expected_source_is_accepted,
                                        world_open, world_close),
        cmocka_unit_test_setup_teardown(a_shortened_timeout_applies_behind_an_older_call,
                                        world_open, world_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
