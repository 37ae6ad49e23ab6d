/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which reads run on read threads, and that the loop continues meanwhile. Needs the linker
 * option --wrap=getrusage, through which the test supplies the number of faults.
 */
#include "tests/unit/node/api/harness.h"

#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include "node/api/core/read_threads.h"
#include "proto/history.pb-c.h"

static pthread_t loop_thread;
static long loop_faults;
static atomic_bool threads_fault;
static atomic_bool threads_hang; /* as on a slow disk */
static atomic_int hanging;       /* threads */

/* NOLINTBEGIN(bugprone-reserved-identifier) */
int __wrap_getrusage(int who, struct rusage *usage);
int __wrap_getrusage(int who, struct rusage *usage)
{
    static _Thread_local long faults;
    bool is_loop = pthread_equal(pthread_self(), loop_thread);
    if (!is_loop && threads_hang) {
        hanging++;
        WAIT_UNTIL(!threads_hang);
        hanging--;
    }
    faults += threads_fault;
    *usage = (struct rusage){.ru_majflt = is_loop ? loop_faults : faults};
    return who == RUSAGE_THREAD ? 0 : -1;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static int open_threads(void **state)
{
    loop_thread = pthread_self();
    loop_faults = 0;
    threads_fault = false;
    threads_hang = false;
    world_open_with_read_threads(state);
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

static bool get_is_on_thread(struct world *world)
{
    /* A thread hangs meanwhile, or the loop might find its result before it is idle. */
    bool was_hanging = atomic_exchange(&threads_hang, true);
    struct test_call *test = call_range(world, "k", "", true);
    iterate_until_idle(world);
    bool is_on_thread = !test->responded;
    threads_hang = was_hanging;
    await_value(world, test, "v");
    return is_on_thread;
}

static void cause_fault(struct world *world)
{
    loop_faults++;
    assert_false(get_is_on_thread(world));
}

static void gets_are_on_threads_only_while_they_fault(void **state)
{
    struct world *world = *state;
    assert_false(get_is_on_thread(world));
    cause_fault(world);
    threads_fault = true;
    for (int i = 0; i < 2 * API_WARM_GETS; i++) {
        assert_true(get_is_on_thread(world));
    }
    threads_fault = false;
    for (int i = 0; i < API_WARM_GETS; i++) {
        assert_true(get_is_on_thread(world));
    }
    assert_false(get_is_on_thread(world));
}

static struct test_call *call_export(struct world *world)
{
    Strongroom__V1__ExportRequest request = STRONGROOM__V1__EXPORT_REQUEST__INIT;
    request.key = bytes("a");
    request.range_end = bytes("z");
    request.serializable = true;
    return call(world, "/strongroom.v1.History/Export", &request.base);
}

/* Runs the loop until it is idle, and waits until @count threads hang. */
static void expect_hanging(struct world *world, int count)
{
    iterate_until_idle(world);
    WAIT_UNTIL(hanging == count);
}

static void a_canceled_get_is_left_to_its_thread(void **state)
{
    struct world *world = *state;
    cause_fault(world);
    threads_hang = true;
    /* This key is too long for the slot, so freeing it early would be a use after free. */
    char key[200] = {0};
    struct test_call *canceled = call_range(world, memset(key, 'k', sizeof(key) - 1), "", true);
    struct test_call *get = call_range(world, "k", "", true);
    expect_hanging(world, 2);
    call_cancel(world, canceled);
    put(world, "k", "w");
    await_value(world, call_range(world, "k", "l", true), "w");
    expect_open(get);
    threads_hang = false;
    await_value(world, get, "v"); /* it has the view in which it was authorized */
}

static void scans_leave_the_loop_after_a_fault(void **state)
{
    struct world *world = *state;
    loop_faults++;
    struct test_call *list = call_range(world, "k", "l", true);
    iterate_until_idle(world);
    assert_true(list->responded);
    call_free(list);
    threads_hang = true;
    list = call_range(world, "k", "l", true);
    expect_hanging(world, 1);
    assert_false(get_is_on_thread(world));
    threads_hang = false;
    await_value(world, list, "v");
}

static void large_reads_never_wait_for_a_fault(void **state)
{
    struct world *world = *state;
    put_many(world, "many/", SR_READ_BATCH_KEYS / 2);
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Strongroom__V1__HistoryRequest history = STRONGROOM__V1__HISTORY_REQUEST__INIT;
    Strongroom__V1__ChangesRequest changes = STRONGROOM__V1__CHANGES_REQUEST__INIT;
    range.key = history.key = changes.key = bytes("many/");
    range.range_end = history.range_end = changes.range_end = bytes("many0");
    range.count_only = range.serializable = true;
    threads_hang = true;
    struct test_call *count = call(world, "/etcdserverpb.KV/Range", &range.base);
    struct test_call *others[] = {call_export(world),
                                  call(world, "/etcdserverpb.KV/RangeStream", &range.base),
                                  call(world, "/strongroom.v1.History/List", &history.base),
                                  call(world, "/strongroom.v1.History/Changes", &changes.base)};
    complete_reads_twice(world);
    expect_hanging(world, 5);
    assert_false(get_is_on_thread(world));
    threads_hang = false;
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        await_response(world, others[i]);
        assert_int_equal(others[i]->code, SR_GRPC_OK);
        call_free(others[i]);
    }
    await_response(world, count);
    Etcdserverpb__RangeResponse *response =
        expect_reply(count, &etcdserverpb__range_response__descriptor);
    assert_int_equal(response->count, SR_READ_BATCH_KEYS / 2);
    protobuf_c_message_free_unpacked(&response->base, NULL);
}

static void exports_leave_threads_to_gets(void **state)
{
    struct world *world = *state;
    const int for_exports = API_READ_THREADS_MAX - API_READ_THREADS_FOR_GETS;
    cause_fault(world);
    threads_hang = true;
    struct test_call *exports[2 * API_READ_THREADS_MAX];
    for (int i = 0; i < 2 * API_READ_THREADS_MAX; i++) {
        exports[i] = call_export(world);
    }
    expect_hanging(world, for_exports);
    /* One has a thread, and the other waits for one. */
    call_cancel(world, exports[0]);
    call_cancel(world, exports[for_exports]);
    struct test_call *get = call_range(world, "k", "", true);
    expect_hanging(world, for_exports + 1);
    threads_hang = false;
    await_value(world, get, "v");
    for (int i = 1; i < 2 * API_READ_THREADS_MAX; i++) {
        if (i != for_exports) {
            await_response(world, exports[i]);
            assert_int_equal(exports[i]->code, SR_GRPC_OK);
            call_free(exports[i]);
        }
    }
}

static void a_stream_can_end_before_its_batch(void **state)
{
    struct world *world = *state;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = bytes("k");
    range.serializable = true;
    threads_hang = true;
    struct test_call *stream = call(world, "/etcdserverpb.KV/RangeStream", &range.base);
    expect_hanging(world, 1);
    call_cancel(world, stream);
    threads_hang = false; /* the teardown discards the batch */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_threads, world_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(gets_are_on_threads_only_while_they_fault),
        TEST(a_canceled_get_is_left_to_its_thread),
        TEST(scans_leave_the_loop_after_a_fault),
        TEST(large_reads_never_wait_for_a_fault),
        TEST(exports_leave_threads_to_gets),
        TEST(a_stream_can_end_before_its_batch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
