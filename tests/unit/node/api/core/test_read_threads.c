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
#include "proto/watch.pb-c.h"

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
    static _Thread_local bool is_in_batch;
    bool is_loop = pthread_equal(pthread_self(), loop_thread);
    /* A thread calls this before and after each batch, and hangs only before. Otherwise one that a
     * test has released could hang again, and be counted for the test's next call. */
    is_in_batch = !is_in_batch;
    if (!is_loop && is_in_batch && threads_hang) {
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

static void administrative_pages_never_wait_for_a_fault(void **state)
{
    static const char *const paths[] = {
        "/strongroom.v1.Audit/Read",         "/strongroom.v1.Erasure/Status",
        "/strongroom.v1.Erasure/ListDue",    "/strongroom.v1.Erasure/ListClosed",
        "/strongroom.v1.Review/SearchAudit", "/strongroom.v1.Review/CountAudit"};
    struct world *world = *state;
    for (size_t i = 0; i < 2 * sizeof(paths) / sizeof(paths[0]); i++) {
        threads_hang = true;
        struct test_call *page = call_new_raw(paths[i / 2], "", 0);
        call_make(world, page);
        complete_reads(world, SR_API_NONE);
        iterate_until_idle(world);
        expect_open(page);
        expect_hanging(world, 1);
        assert_false(get_is_on_thread(world));
        if (i % 2 == 0) {
            call_cancel(world, page);
        }
        threads_hang = false;
        WAIT_UNTIL(hanging == 0);
        if (i % 2 != 0) {
            await_response(world, page);
            call_free(page);
        }
    }
}

/* ---- Watchers ---- */

static void flush(struct world *world)
{
    (void)sr_store_freeze(world->store, true);
    assert_int_equal(sr_store_flush(world->store, NULL), SR_OK);
}

/* Watches the keys from "k" to "l", and consumes the confirmation. */
static struct test_call *watch_from(struct world *world, int64_t revision)
{
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    create.key = bytes("k");
    create.range_end = bytes("l");
    create.start_revision = revision;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    struct test_call *test = call(world, "/etcdserverpb.Watch/Watch", &request.base);
    protobuf_c_message_free_unpacked(
        expect_message(test, &etcdserverpb__watch_response__descriptor), NULL);
    return test;
}

static bool has_message(struct world *world, const struct test_call *test)
{
    world->handler.on_wake(world->handler.arg);
    iterate_until_idle(world);
    return test->sent.size > 0;
}

static Etcdserverpb__WatchResponse *await_watch(struct world *world, struct test_call *test)
{
    WAIT_UNTIL(has_message(world, test));
    return expect_message(test, &etcdserverpb__watch_response__descriptor);
}

/* Expects one event for each revision from @first to @last, and no other. */
static void await_events(struct world *world, struct test_call *test, int64_t first, int64_t last)
{
    while (first <= last) {
        Etcdserverpb__WatchResponse *response = await_watch(world, test);
        assert_false(response->canceled);
        for (size_t i = 0; i < response->n_events; i++) {
            assert_int_equal(response->events[i]->kv->mod_revision, first++);
        }
        protobuf_c_message_free_unpacked(&response->base, NULL);
    }
    assert_int_equal(first, last + 1);
    expect_no_message(test);
}

static void only_watchers_of_flushed_history_wait_for_the_disk(void **state)
{
    struct world *world = *state;
    flush(world);
    put(world, "k", "3");
    threads_hang = true;
    struct test_call *old = watch_from(world, 2);
    struct test_call *canceled = watch_from(world, 2);
    struct test_call *last = watch_from(world, 2);
    iterate_until_idle(world);
    expect_no_message(old);
    expect_hanging(world, 1);
    call_cancel(world, canceled);

    struct test_call *recent = watch_from(world, 3);
    await_events(world, recent, 3, 3);
    put(world, "k", "4"); /* the live reader passes the view of the thread */
    await_events(world, recent, 4, 4);
    expect_no_message(old);
    threads_hang = false;
    await_events(world, old, 2, 4);
    await_events(world, last, 2, 4);

    threads_hang = true; /* all are live now */
    put(world, "k", "5");
    struct test_call *calls[] = {old, last, recent};
    for (size_t i = 0; i < 3; i++) {
        await_events(world, calls[i], 5, 5);
        call_cancel(world, calls[i]);
    }
    threads_hang = false;
}

static void a_large_revision_is_read_on_a_thread(void **state)
{
    struct world *world = *state;
    const size_t count = (size_t)3 * SR_READ_BATCH_KEYS;
    put_many(world, "k/", count);
    struct test_call *test = watch_from(world, 0);
    struct test_call *canceled = watch_from(world, 0);
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = bytes("k/");
    request.range_end = bytes("k0");
    threads_hang = true;
    struct test_call *delete = call(world, "/etcdserverpb.KV/DeleteRange", &request.base);
    commit(world);
    iterate_until_idle(world);
    expect_no_message(test);
    expect_hanging(world, 1);
    call_free(delete);
    call_cancel(world, canceled);
    threads_hang = false;
    Etcdserverpb__WatchResponse *response = await_watch(world, test);
    assert_int_equal(response->n_events, count);
    protobuf_c_message_free_unpacked(&response->base, NULL);
    call_cancel(world, test);
}

static void a_compaction_before_the_batch_starts_cancels_its_watcher(void **state)
{
    struct world *world = *state;
    const int for_exports = API_READ_THREADS_MAX - API_READ_THREADS_FOR_GETS;
    struct test_call *exports[API_READ_THREADS_MAX];
    put(world, "k", "3");
    flush(world);
    threads_hang = true;
    for (int i = 0; i < for_exports; i++) {
        exports[i] = call_export(world);
    }
    expect_hanging(world, for_exports);
    struct test_call *test = watch_from(world, 2);
    iterate_until_idle(world);
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    request.revision = 3;
    struct test_call *compaction = call(world, "/etcdserverpb.KV/Compact", &request.base);
    commit(world);
    iterate_until_idle(world);
    call_free(compaction);
    for (int i = 0; i < for_exports; i++) {
        call_cancel(world, exports[i]);
    }
    threads_hang = false;
    Etcdserverpb__WatchResponse *response = await_watch(world, test);
    assert_int_equal(response->compact_revision, 3);
    protobuf_c_message_free_unpacked(&response->base, NULL);
    call_cancel(world, test);
}

static void a_watch_can_end_before_its_batch(void **state)
{
    struct world *world = *state;
    flush(world);
    threads_hang = true;
    struct test_call *test = watch_from(world, 2);
    expect_hanging(world, 1);
    call_cancel(world, test);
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
        TEST(administrative_pages_never_wait_for_a_fault),
        TEST(only_watchers_of_flushed_history_wait_for_the_disk),
        TEST(a_large_revision_is_read_on_a_thread),
        TEST(a_compaction_before_the_batch_starts_cancels_its_watcher),
        TEST(a_watch_can_end_before_its_batch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
