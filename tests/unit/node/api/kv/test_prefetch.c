/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that gets move to the prefetch threads while they cause page faults. Needs the linker
 * option --wrap=getrusage, through which the test supplies the number of faults.
 */
#include "tests/unit/node/api/harness.h"

#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include "node/api/core/prefetch.h"

static pthread_t loop_thread;
static long loop_faults;
static atomic_bool lookups_fault;
static atomic_bool lookups_hang; /* as on a slow disk */

/* NOLINTBEGIN(bugprone-reserved-identifier) */
int __wrap_getrusage(int who, struct rusage *usage);
int __wrap_getrusage(int who, struct rusage *usage)
{
    static _Thread_local long faults;
    bool is_loop = pthread_equal(pthread_self(), loop_thread);
    WAIT_UNTIL(is_loop || !lookups_hang);
    faults += lookups_fault;
    *usage = (struct rusage){.ru_majflt = is_loop ? loop_faults : faults};
    return who == RUSAGE_THREAD ? 0 : -1;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static int open_prefetching(void **state)
{
    loop_thread = pthread_self();
    loop_faults = 0;
    lookups_fault = false;
    lookups_hang = false;
    world_open_prefetching(state);
    put(*state, "k", "v");
    return 0;
}

static void await_value(struct world *world, struct test_call *test, const char *value)
{
    await_response(world, test);
    Etcdserverpb__RangeResponse *response =
        expect_reply(test, &etcdserverpb__range_response__descriptor);
    assert_int_equal(response->n_kvs, 1);
    assert_memory_equal(response->kvs[0]->value.data, value, strlen(value));
    protobuf_c_message_free_unpacked(&response->base, NULL);
}

static bool get_is_prefetched(struct world *world)
{
    struct test_call *test = call_range(world, "k", "", true);
    iterate_until_idle(world);
    bool is_prefetched = !test->responded;
    await_value(world, test, "v");
    return is_prefetched;
}

static void cause_fault(struct world *world)
{
    loop_faults++;
    assert_false(get_is_prefetched(world));
}

static void gets_are_prefetched_only_while_they_fault(void **state)
{
    struct world *world = *state;
    assert_false(get_is_prefetched(world));
    cause_fault(world);
    lookups_fault = true;
    for (int i = 0; i < 2 * API_PREFETCH_WARM_LOOKUPS; i++) {
        assert_true(get_is_prefetched(world));
    }
    lookups_fault = false;
    for (int i = 0; i < API_PREFETCH_WARM_LOOKUPS; i++) {
        assert_true(get_is_prefetched(world));
    }
    assert_false(get_is_prefetched(world));
}

static void the_loop_serves_other_calls_during_a_lookup(void **state)
{
    struct world *world = *state;
    cause_fault(world);
    lookups_hang = true;
    struct test_call *get = call_range(world, "k", "", false);
    struct test_call *canceled = call_range(world, "k", "", false);
    complete_reads_twice(world);
    iterate_until_idle(world);
    call_cancel(world, canceled);
    put(world, "k", "w");
    await_value(world, call_range(world, "k", "l", true), "w");
    expect_open(get);
    lookups_hang = false;
    await_value(world, get, "w");
}

static void lookups_are_bounded(void **state)
{
    struct world *world = *state;
    cause_fault(world);
    lookups_hang = true;
    for (int i = 0; i < API_PREFETCH_LOOKUPS_MAX; i++) {
        struct test_call *test = call_range(world, "k", "", true);
        iterate_until_idle(world);
        expect_open(test);
        call_cancel(world, test);
    }
    assert_false(get_is_prefetched(world));
    lookups_hang = false; /* the teardown discards the queued lookups */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_prefetching, world_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(gets_are_prefetched_only_while_they_fault),
        TEST(the_loop_serves_other_calls_during_a_lookup),
        TEST(lookups_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
