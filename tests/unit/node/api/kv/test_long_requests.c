/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that small but expensive requests do not block others.
 */
#include "tests/unit/node/api/harness.h"

#include "proto/level.h"

#define TXN  "/etcdserverpb.KV/Txn"
#define KEYS 2500

/* A transaction of @count times the same compare, and the same operation. */
struct txn {
    Etcdserverpb__Compare compare;
    Etcdserverpb__Compare *compares[SR_TXN_OPS_MAX];
    Etcdserverpb__RangeRequest range;
    Etcdserverpb__RequestOp op;
    Etcdserverpb__PutRequest put;
    Etcdserverpb__RequestOp put_op;
    Etcdserverpb__RequestOp *ops[SR_TXN_OPS_MAX];
    Etcdserverpb__TxnRequest request;
};

static void txn_init(struct txn *txn, size_t compares, size_t ranges, bool puts)
{
    etcdserverpb__txn_request__init(&txn->request);
    etcdserverpb__compare__init(&txn->compare);
    txn->compare.key = bytes("key");
    txn->compare.range_end = bytes("l");
    txn->compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION;
    txn->compare.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER;
    etcdserverpb__range_request__init(&txn->range);
    txn->range.key = bytes("key");
    txn->range.range_end = bytes("l");
    txn->range.count_only = true;
    etcdserverpb__request_op__init(&txn->op);
    txn->op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    txn->op.request_range = &txn->range;
    etcdserverpb__put_request__init(&txn->put);
    txn->put.key = bytes("new");
    etcdserverpb__request_op__init(&txn->put_op);
    txn->put_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    txn->put_op.request_put = &txn->put;
    for (size_t i = 0; i < SR_TXN_OPS_MAX; i++) {
        txn->compares[i] = &txn->compare;
        txn->ops[i] = i < ranges ? &txn->op : &txn->put_op;
    }
    txn->request.compare = txn->compares;
    txn->request.n_compare = compares;
    txn->request.success = txn->ops;
    txn->request.n_success = ranges + puts;
}

static void read_only_transactions_yield_to_other_calls(void **state)
{
    struct world *world = *state;
    struct txn txn;
    put_many(world, "key", KEYS);
    txn_init(&txn, 50, 50, false);
    struct test_call *reads = call(world, TXN, &txn.request.base);
    complete_reads(world, SR_API_NONE);
    assert_true(iterate(world));
    expect_open(reads);
    struct test_call *quick = call_range(world, "key", "", true);
    assert_true(iterate(world));
    protobuf_c_message_free_unpacked(expect_reply(quick, &etcdserverpb__range_response__descriptor),
                                     NULL);
    expect_open(reads);
    iterate_until_idle(world);
    Etcdserverpb__TxnResponse *response =
        expect_reply(reads, &etcdserverpb__txn_response__descriptor);
    assert_true(response->succeeded);
    assert_int_equal(response->n_responses, 50);
    assert_int_equal(response->responses[49]->response_range->count, KEYS);
    protobuf_c_message_free_unpacked(&response->base, NULL);
}

/* Each of the 128 operations scans 2,500 keys. */
static void transactions_that_would_block_all_writes_are_rejected(void **state)
{
    struct world *world = *state;
    struct txn txn;
    put_many(world, "key", KEYS);
    txn_init(&txn, SR_TXN_OPS_MAX, 0, true);
    struct test_call *compares = call(world, TXN, &txn.request.base);
    txn_init(&txn, 0, SR_TXN_OPS_MAX - 1, true);
    struct test_call *ranges = call(world, TXN, &txn.request.base);
    commit(world);
    iterate_until_idle(world);
    expect_error(compares, SR_API_TOO_EXPENSIVE);
    expect_open(ranges); /* the entry was full, so it was proposed again */
    commit(world);
    iterate_until_idle(world);
    expect_error(ranges, SR_API_TOO_EXPENSIVE);
}

/* While other clients leave their responses unread, a large read waits until they read them or are
 * disconnected. */
static void large_responses_wait_for_memory(void **state)
{
    struct world *world = *state;
    put_many(world, "key", 4000);
    consensus.lacks_memory = true;
    struct test_call *large = call_range(world, "key", "l", true);
    struct test_call *small = call_range(world, "key", "key01", true);
    iterate_until_idle(world); /* the loop must not spin */
    protobuf_c_message_free_unpacked(expect_reply(small, &etcdserverpb__range_response__descriptor),
                                     NULL);
    expect_open(large);
    assert_int_equal(large->gathered, 0);
    consensus.lacks_memory = false;
    advance(world, 0);
    iterate_until_idle(world);
    assert_true(large->gathered > SR_RECORD_CHUNK_BYTES);
    Etcdserverpb__RangeResponse *response =
        expect_reply(large, &etcdserverpb__range_response__descriptor);
    assert_int_equal(response->n_kvs, 4000);
    assert_int_equal(response->header->revision, sr_store_revision(world->store));
    protobuf_c_message_free_unpacked(&response->base, NULL);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, world_open, world_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(read_only_transactions_yield_to_other_calls),
        TEST(transactions_that_would_block_all_writes_are_rejected),
        TEST(large_responses_wait_for_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
