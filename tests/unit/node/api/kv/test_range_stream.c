/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests RangeStream. Its messages add up to one Range response at one revision, and the server
 * stops reading for a client that does not consume them.
 */
#include "tests/unit/node/api/harness.h"

#include <stdio.h>

#define STREAM "/etcdserverpb.KV/RangeStream"

static void release(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

static Etcdserverpb__RangeRequest all_of(const char *begin, const char *end)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = bytes(begin);
    request.range_end = bytes(end);
    request.serializable = true;
    return request;
}

/* The data received from a stream. */
struct received {
    size_t messages;
    size_t kvs;
    char last_key[32];
    size_t largest; /* kvs of a message */
    bool has_header;
    int64_t revision;
    int64_t count;
    bool more;
};

/* Consumes the pending messages. Keys must ascend, and only the last message has a header. */
static void receive(struct test_call *test, struct received *received)
{
    while (test->sent.size > 0) {
        Etcdserverpb__RangeStreamResponse *message =
            expect_message(test, &etcdserverpb__range_stream_response__descriptor);
        const Etcdserverpb__RangeResponse *part = message->range_response;
        assert_non_null(part);
        assert_false(received->has_header);
        received->messages++;
        for (size_t i = 0; i < part->n_kvs; i++) {
            char key[32];
            snprintf(key, sizeof(key), "%.*s", (int)part->kvs[i]->key.len,
                     (const char *)part->kvs[i]->key.data);
            assert_true(strcmp(key, received->last_key) > 0);
            memcpy(received->last_key, key, sizeof(key));
        }
        received->kvs += part->n_kvs;
        received->largest = part->n_kvs > received->largest ? part->n_kvs : received->largest;
        received->has_header = part->header != NULL;
        if (part->header == NULL) {
            assert_true(part->n_kvs > 0 && part->count == 0 && !part->more);
        } else {
            assert_true(part->header->member_id == MEMBER_ID);
            assert_int_equal(part->header->raft_term, TERM);
            received->revision = part->header->revision;
            received->count = part->count;
            received->more = part->more;
        }
        release(message);
    }
}

static struct received stream(struct world *world, const Etcdserverpb__RangeRequest *request)
{
    struct received received = {0};
    struct test_call *test = call(world, STREAM, &request->base);
    while (!test->responded) {
        assert_true(iterate(world));
        receive(test, &received);
    }
    assert_string_equal(test->text, "");
    assert_true(received.has_header);
    call_free(test);
    return received;
}

static void all_messages_form_one_response(void **state)
{
    struct world *world = *state;
    put_many(world, "k", 2500);
    int64_t revision = sr_store_revision(world->store);
    Etcdserverpb__RangeRequest request = all_of("k", "l");
    struct received all = stream(world, &request);
    assert_int_equal(all.kvs, 2500);
    assert_int_equal(all.count, 2500);
    assert_int_equal(all.revision, revision);
    assert_false(all.more);
    assert_true(all.messages > 5);
    request.limit = 25;
    struct received some = stream(world, &request);
    assert_int_equal(some.kvs, 25);
    assert_int_equal(some.count, 2500);
    assert_true(some.more);
    assert_true(some.messages >= 2);
    request.limit = 2500;
    assert_false(stream(world, &request).more);
    request.count_only = true;
    struct received count = stream(world, &request);
    assert_int_equal(count.messages, 1);
    assert_int_equal(count.count, 2500);
    request = all_of("x", "y");
    struct received none = stream(world, &request);
    assert_int_equal(none.messages, 1);
    assert_int_equal(none.count, 0);
    assert_int_equal(none.revision, revision);
    request = all_of("k00007", "");
    assert_int_equal(stream(world, &request).kvs, 1);
}

/* One iteration schedules the batch, and the next one reads and sends it. */
static void run_one_batch(struct world *world)
{
    assert_true(iterate(world));
    assert_true(iterate(world));
}

static void concurrent_writes_are_not_seen(void **state)
{
    struct world *world = *state;
    put_many(world, "k", 2500);
    int64_t revision = sr_store_revision(world->store);
    Etcdserverpb__RangeRequest request = all_of("k", "l");
    struct test_call *test = call(world, STREAM, &request.base);
    struct received received = {0};
    run_one_batch(world);
    receive(test, &received);
    assert_int_equal(received.kvs, 10);
    put(world, "k5", "a new one");
    iterate_until_idle(world);
    receive(test, &received);
    assert_int_equal(received.count, 2500);
    assert_int_equal(received.revision, revision);
    expect_status(test, SR_GRPC_OK, "");
}

static void compaction_ends_it(void **state)
{
    struct world *world = *state;
    put_many(world, "k", 2500);
    Etcdserverpb__RangeRequest request = all_of("k", "l");
    struct test_call *test = call(world, STREAM, &request.base);
    struct received received = {0};
    run_one_batch(world);
    receive(test, &received);
    assert_int_equal(received.messages, 1);
    struct test_call *other = call_put(world, "k", "v");
    Etcdserverpb__CompactionRequest compaction = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    compaction.revision = sr_store_revision(world->store) + 1;
    struct test_call *compact = call(world, "/etcdserverpb.KV/Compact", &compaction.base);
    commit(world);
    iterate_until_idle(world);
    release(expect_reply(other, &etcdserverpb__put_response__descriptor));
    release(expect_reply(compact, &etcdserverpb__compaction_response__descriptor));
    receive(test, &received);
    assert_false(received.has_header);
    expect_error(test, SR_API_COMPACTED);
}

static void nothing_is_read_for_a_stalled_client(void **state)
{
    struct world *world = *state;
    put_many(world, "k", 2500);
    Etcdserverpb__RangeRequest request = all_of("k", "l");
    struct test_call *test = call(world, STREAM, &request.base);
    test->is_full = true;
    iterate_until_idle(world); /* returns, because the loop does not spin */
    struct received received = {0};
    receive(test, &received);
    assert_int_equal(received.messages, 1);
    advance(world, 0);
    iterate_until_idle(world);
    expect_no_message(test);
    test->is_full = false;
    world->handler.on_wake(world->handler.arg);
    iterate_until_idle(world);
    receive(test, &received);
    assert_int_equal(received.kvs, 2500);
    expect_status(test, SR_GRPC_OK, "");
}

/* Other responses can use up the memory between two checks. */
static void a_message_waits_for_memory(void **state)
{
    struct world *world = *state;
    put_many(world, "k", 2500);
    Etcdserverpb__RangeRequest request = all_of("k", "l");
    struct test_call *test = call(world, STREAM, &request.base);
    test->is_not_reading = true;
    iterate_until_idle(world);
    expect_no_message(test);
    test->is_not_reading = false;
    advance(world, 0);
    iterate_until_idle(world);
    struct received received = {0};
    receive(test, &received);
    assert_int_equal(received.kvs, 2500);
    expect_status(test, SR_GRPC_OK, "");
}

static void it_waits_for_its_index_and_can_be_canceled(void **state)
{
    struct world *world = *state;
    put_many(world, "k", 2500);
    Etcdserverpb__RangeRequest request = all_of("k", "l");
    request.serializable = false;
    struct test_call *test = call(world, STREAM, &request.base);
    struct test_call *gone = call(world, STREAM, &request.base);
    iterate_until_idle(world);
    expect_open(test);
    expect_no_message(test);
    complete_reads(world, SR_API_NONE);
    run_one_batch(world);
    assert_true(gone->sent.size > 0);
    call_cancel(world, gone);
    iterate_until_idle(world);
    struct received received = {0};
    receive(test, &received);
    assert_int_equal(received.kvs, 2500);
    expect_status(test, SR_GRPC_OK, "");

    test = call(world, STREAM, &request.base);
    complete_reads(world, SR_API_LEADER_CHANGED);
    iterate_until_idle(world);
    expect_error(test, SR_API_LEADER_CHANGED);
}

static void invalid_requests_are_rejected(void **state)
{
    struct world *world = *state;
    put(world, "k", "v");
    Etcdserverpb__RangeRequest request = all_of("", "z");
    expect_error(call(world, STREAM, &request.base), SR_API_KEY_NOT_PROVIDED);
    request = all_of("k", "z");
    request.count_only = true;
    request.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    expect_error(call(world, STREAM, &request.base), SR_API_STREAM_SORT);
    request.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE;
    request.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    expect_error(call(world, STREAM, &request.base), SR_API_STREAM_SORT);
    request.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY;
    request.min_create_revision = 1;
    expect_error(call(world, STREAM, &request.base), SR_API_STREAM_FILTER);
    request.min_create_revision = 0;
    request.revision = 3;
    struct test_call *test = call(world, STREAM, &request.base);
    iterate_until_idle(world);
    expect_error(test, SR_API_FUTURE_REVISION);
}

static void it_ends_with_the_node(void **state)
{
    struct world *world = *state;
    put_many(world, "k", 2500);
    Etcdserverpb__RangeRequest request = all_of("k", "l");
    struct test_call *begun = call(world, STREAM, &request.base);
    request.serializable = false;
    struct test_call *waits = call(world, STREAM, &request.base);
    assert_true(iterate(world));
    world->handler.on_drain(world->handler.arg);
    expect_error(begun, SR_API_STOPPED);
    complete_reads(world, SR_API_NONE);
    iterate_until_idle(world);
    expect_error(waits, SR_API_STOPPED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(all_messages_form_one_response, world_open, world_close),
        cmocka_unit_test_setup_teardown(concurrent_writes_are_not_seen, world_open, world_close),
        cmocka_unit_test_setup_teardown(compaction_ends_it, world_open, world_close),
        cmocka_unit_test_setup_teardown(nothing_is_read_for_a_stalled_client, world_open,
                                        world_close),
        cmocka_unit_test_setup_teardown(a_message_waits_for_memory, world_open, world_close),
        cmocka_unit_test_setup_teardown(it_waits_for_its_index_and_can_be_canceled, world_open,
                                        world_close),
        cmocka_unit_test_setup_teardown(invalid_requests_are_rejected, world_open, world_close),
        cmocka_unit_test_setup_teardown(it_ends_with_the_node, world_open, world_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
