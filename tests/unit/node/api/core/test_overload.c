/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the early rejection of writes while many wait and the oldest has waited for long.
 */
#include "tests/unit/node/api/harness.h"

#include "node/api/core/core.h"
#include "proto/lease.pb-c.h"
#include "proto/lock.pb-c.h"

#define COUNT API_OVERLOAD_WRITES

static struct test_call *queued[COUNT];

static void queue_writes(struct world *world)
{
    for (size_t i = 0; i < COUNT; i++) {
        queued[i] = call_put(world, "k", "v");
    }
    assert_int_equal(consensus.proposal_count, COUNT);
}

static void make_old(struct test_call *test)
{
    test->call.started_ns -= (uint64_t)API_OVERLOAD_WAIT_MS * 1000000 + 1;
}

static void expect_proposed(struct world *world, struct test_call *test, size_t total)
{
    iterate_until_idle(world);
    expect_open(test);
    assert_int_equal(consensus.proposal_count, total);
    call_cancel(world, test);
}

/* Completes the queued writes from @first on, none of which may fail. */
static void finish(struct world *world, size_t first)
{
    commit(world);
    iterate_until_idle(world);
    for (size_t i = first; i < COUNT; i++) {
        protobuf_c_message_free_unpacked(
            expect_reply(queued[i], &etcdserverpb__put_response__descriptor), NULL);
    }
    assert_int_equal(world->api->write_count, 0);
}

static void a_long_and_slow_queue_rejects_writes_before_they_are_proposed(void **state)
{
    struct world *world = *state;
    Etcdserverpb__DeleteRangeRequest erase = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp operation = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    erase.key = bytes("k");
    operation.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    operation.request_delete_range = &erase;
    txn.n_success = 1;
    txn.success = &(Etcdserverpb__RequestOp *){&operation};

    queue_writes(world);
    make_old(queued[0]);
    expect_error(call_put(world, "k", "rejected"), SR_API_TOO_MANY_REQUESTS);
    expect_error(call(world, "/etcdserverpb.KV/DeleteRange", &erase.base),
                 SR_API_TOO_MANY_REQUESTS);
    expect_error(call(world, "/etcdserverpb.KV/Txn", &txn.base), SR_API_TOO_MANY_REQUESTS);
    finish(world, 0);
    assert_int_equal(sr_store_revision(world->store), 1 + COUNT);
    put(world, "k", "accepted again");
}

static void a_burst_alone_or_a_delay_alone_rejects_nothing(void **state)
{
    struct world *world = *state;
    queue_writes(world);
    expect_proposed(world, call_put(world, "k", "v"), COUNT + 1);
    call_cancel(world, queued[0]);
    make_old(queued[1]);
    expect_proposed(world, call_put(world, "k", "v"), COUNT + 2);
    finish(world, 1);
}

static void leases_locks_and_reads_are_served_under_overload(void **state)
{
    struct world *world = *state;
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    V3lockpb__LockRequest lock = V3LOCKPB__LOCK_REQUEST__INIT;
    grant.ttl = 10;
    lock.name = bytes("l");
    lock.lease = 1;

    queue_writes(world);
    make_old(queued[0]);
    expect_proposed(world, call(world, "/etcdserverpb.Lease/LeaseGrant", &grant.base), COUNT + 1);
    expect_proposed(world, call(world, "/v3lockpb.Lock/Lock", &lock.base), COUNT + 2);
    struct test_call *read = call_range(world, "k", "", false);
    complete_reads(world, SR_API_NONE);
    iterate_until_idle(world);
    protobuf_c_message_free_unpacked(expect_reply(read, &etcdserverpb__range_response__descriptor),
                                     NULL);
    finish(world, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            a_long_and_slow_queue_rejects_writes_before_they_are_proposed, world_open, world_close),
        cmocka_unit_test_setup_teardown(a_burst_alone_or_a_delay_alone_rejects_nothing, world_open,
                                        world_close),
        cmocka_unit_test_setup_teardown(leases_locks_and_reads_are_served_under_overload,
                                        world_open, world_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
