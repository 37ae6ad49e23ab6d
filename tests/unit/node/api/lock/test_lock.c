/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests etcd's Lock and Election services: queue order, cancellation, lease expiry, and retries.
 */
#include "tests/unit/node/api/harness.h"

#include <stdio.h>

#include "proto/command.h"
#include "proto/election.pb-c.h"
#include "proto/lease.pb-c.h"
#include "proto/lock.pb-c.h"

#define ELECTION(method) "/v3electionpb.Election/" method

static void release(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

/* Runs consensus and the loop until both are idle. */
static void settle(struct world *world)
{
    do {
        if (consensus.proposals != NULL) {
            commit(world);
        }
        if (consensus.reads != NULL) {
            complete_reads(world, SR_API_NONE);
        }
        world->handler.on_wake(world->handler.arg);
        advance(world, 0);
        iterate_until_idle(world);
    } while (consensus.proposals != NULL || consensus.reads != NULL);
}

static void grant_lease(struct world *world, int64_t lease)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.id = lease;
    request.ttl = 1000;
    struct test_call *test = call(world, "/etcdserverpb.Lease/LeaseGrant", &request.base);
    settle(world);
    release(expect_reply(test, &etcdserverpb__lease_grant_response__descriptor));
}

static void revoke_lease(struct world *world, int64_t lease)
{
    Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    request.id = lease;
    struct test_call *test = call(world, "/etcdserverpb.Lease/LeaseRevoke", &request.base);
    settle(world);
    release(expect_reply(test, &etcdserverpb__lease_revoke_response__descriptor));
}

static struct test_call *lock(struct world *world, int64_t lease)
{
    V3lockpb__LockRequest request = V3LOCKPB__LOCK_REQUEST__INIT;
    request.name = bytes("l");
    request.lease = lease;
    struct test_call *test = call(world, "/v3lockpb.Lock/Lock", &request.base);
    settle(world);
    return test;
}

static void expect_locked(struct test_call *test, const char *key)
{
    V3lockpb__LockResponse *response = expect_reply(test, &v3lockpb__lock_response__descriptor);
    assert_int_equal(response->key.len, strlen(key));
    assert_memory_equal(response->key.data, key, strlen(key));
    assert_true(response->header->member_id == MEMBER_ID && response->header->revision > 1);
    release(response);
}

static void unlock(struct world *world, const char *key)
{
    V3lockpb__UnlockRequest request = V3LOCKPB__UNLOCK_REQUEST__INIT;
    request.key = bytes(key);
    struct test_call *test = call(world, "/v3lockpb.Lock/Unlock", &request.base);
    settle(world);
    release(expect_reply(test, &v3lockpb__unlock_response__descriptor));
}

static size_t count_keys(struct world *world)
{
    struct test_call *test = call_range(world, "l/", "l0", true);
    settle(world);
    Etcdserverpb__RangeResponse *response =
        expect_reply(test, &etcdserverpb__range_response__descriptor);
    size_t count = response->n_kvs;
    release(response);
    return count;
}

static void the_lock_is_granted_in_order(void **state)
{
    struct world *world = *state;
    for (int64_t lease = 10; lease < 13; lease++) {
        grant_lease(world, lease);
    }
    expect_locked(lock(world, 10), "l/a");
    expect_locked(lock(world, 10), "l/a"); /* it has it already */
    struct test_call *second = lock(world, 11);
    struct test_call *third = lock(world, 12);
    expect_open(second);
    size_t requested = consensus.read_count + consensus.proposal_count;
    for (int i = 0; i < 10; i++) {
        settle(world);
    }
    assert_int_equal(consensus.read_count + consensus.proposal_count, requested); /* just waiting */
    unlock(world, "l/a");
    expect_locked(second, "l/b");
    expect_open(third);
    unlock(world, "l/b");
    expect_locked(third, "l/c");
    unlock(world, "l/c");
    unlock(world, "l/c"); /* not held: no error, as in etcd */
    assert_int_equal(count_keys(world), 0);
}

static void a_canceled_waiter_leaves_the_queue(void **state)
{
    struct world *world = *state;
    for (int64_t lease = 10; lease < 13; lease++) {
        grant_lease(world, lease);
    }
    expect_locked(lock(world, 10), "l/a");
    struct test_call *second = lock(world, 11);
    struct test_call *third = lock(world, 12);
    call_cancel(world, second);
    settle(world);
    assert_int_equal(count_keys(world), 2);
    expect_open(third);
    unlock(world, "l/a");
    expect_locked(third, "l/c");
    /* Also if it is canceled while its key is being written. */
    V3lockpb__LockRequest request = V3LOCKPB__LOCK_REQUEST__INIT;
    request.name = bytes("l");
    request.lease = 11;
    struct test_call *hasty = call(world, "/v3lockpb.Lock/Lock", &request.base);
    iterate_until_idle(world);
    assert_non_null(consensus.proposals);
    call_cancel(world, hasty);
    settle(world);
    assert_int_equal(count_keys(world), 1);
    /* But not when the same lease had it before. */
    call_cancel(world, call(world, "/v3lockpb.Lock/Lock", &request.base));
    settle(world);
    assert_int_equal(count_keys(world), 1);
}

static void waiters_and_holders_lose_their_leases(void **state)
{
    struct world *world = *state;
    grant_lease(world, 10);
    grant_lease(world, 11);
    expect_status(lock(world, 99), SR_GRPC_UNKNOWN, "etcdserver: requested lease not found");
    expect_locked(lock(world, 10), "l/a");
    struct test_call *second = lock(world, 11);
    revoke_lease(world, 11);
    expect_open(second); /* as in etcd, it fails only when it reaches the head of the queue */
    revoke_lease(world, 10);
    expect_status(second, SR_GRPC_UNKNOWN, "mutex: session is expired");
    grant_lease(world, -26);
    expect_locked(lock(world, -26), "l/-1a"); /* as Go writes it */
    revoke_lease(world, -26);
    struct test_call *own = lock(world, 0); /* with a lease of the server's own */
    release(expect_reply(own, &v3lockpb__lock_response__descriptor));
    assert_int_equal(count_keys(world), 1);
}

static void shutdown_cancels_waiting_calls(void **state)
{
    struct world *world = *state;
    grant_lease(world, 10);
    grant_lease(world, 11);
    expect_locked(lock(world, 10), "l/a");
    struct test_call *second = lock(world, 11);
    world->handler.on_drain(world->handler.arg);
    expect_error(second, SR_API_STOPPED);
    expect_error(lock(world, 11), SR_API_STOPPED);
    unlock(world, "l/a"); /* calls that do not block are still served */
    assert_int_equal(count_keys(world), 0);
}

/* ---- Retries: the calls share only the store, as calls on different nodes do ---- */

static struct test_call *start_lock(struct world *world, int64_t lease)
{
    V3lockpb__LockRequest request = V3LOCKPB__LOCK_REQUEST__INIT;
    request.name = bytes("l");
    request.lease = lease;
    struct test_call *test = call(world, "/v3lockpb.Lock/Lock", &request.base);
    iterate_until_idle(world);
    return test;
}

/* Run until a proposal is pending, and hold it back. */
static struct sr_proposal *delay_proposal(struct world *world)
{
    iterate_until_idle(world);
    complete_reads(world, SR_API_NONE);
    iterate_until_idle(world);
    return take_proposal();
}

static void deliver_proposal(struct world *world, struct sr_proposal *proposal)
{
    assert_true(sr_consensus_propose(NULL, proposal));
    settle(world);
}

static void expect_exclusive(struct world *world)
{
    struct test_call *other = lock(world, 11);
    expect_open(other);
    call_cancel(world, other);
    settle(world);
}

static void an_abandoned_call_does_not_release_its_retry(void **state)
{
    struct world *world = *state;
    grant_lease(world, 10);
    grant_lease(world, 11);
    call_cancel(world, start_lock(world, 10));
    expect_locked(lock(world, 10), "l/a");
    expect_exclusive(world);
    unlock(world, "l/a");

    /* The cleanup reaches the log after the retry has returned. */
    call_cancel(world, start_lock(world, 10));
    commit(world);
    struct sr_proposal *cleanup = delay_proposal(world);
    expect_locked(lock(world, 10), "l/a");
    deliver_proposal(world, cleanup);
    expect_exclusive(world);
    unlock(world, "l/a");

    /* The abandoned call itself does, and is canceled only then. */
    struct test_call *late = start_lock(world, 10);
    struct sr_proposal *entry = take_proposal();
    expect_locked(lock(world, 10), "l/a");
    assert_true(sr_consensus_propose(NULL, entry));
    commit(world);
    iterate_until_idle(world);
    call_cancel(world, late);
    expect_exclusive(world);
}

static void a_waiting_retry_inherits_the_position_and_the_cleanup(void **state)
{
    struct world *world = *state;
    grant_lease(world, 10);
    grant_lease(world, 11);
    expect_locked(lock(world, 11), "l/b");
    struct test_call *first = lock(world, 10);
    struct test_call *retry = lock(world, 10);
    call_cancel(world, first);
    settle(world);
    assert_int_equal(count_keys(world), 2);
    call_cancel(world, retry);
    settle(world);
    assert_int_equal(count_keys(world), 1);

    /* The cleanup of the second call is delayed until the first one holds the lock. */
    first = lock(world, 10);
    call_cancel(world, lock(world, 10));
    struct sr_proposal *cleanup = delay_proposal(world);
    unlock(world, "l/b");
    expect_locked(first, "l/a");
    deliver_proposal(world, cleanup);
    expect_exclusive(world);
}

static void a_delayed_unlock_does_not_release_a_later_lock(void **state)
{
    struct world *world = *state;
    grant_lease(world, 10);
    grant_lease(world, 11);
    expect_locked(lock(world, 10), "l/a");
    V3lockpb__UnlockRequest request = V3LOCKPB__UNLOCK_REQUEST__INIT;
    request.key = bytes("l/a");
    struct test_call *late = call(world, "/v3lockpb.Lock/Unlock", &request.base);
    struct sr_proposal *removal = delay_proposal(world);
    expect_locked(lock(world, 10), "l/a");
    deliver_proposal(world, removal);
    expect_exclusive(world);
    assert_int_equal(late->code, SR_GRPC_UNAVAILABLE);
    call_free(late);
}

static void a_lock_whose_key_is_gone_is_not_granted(void **state)
{
    struct world *world = *state;
    grant_lease(world, 10);
    struct test_call *test = start_lock(world, 10);
    commit(world);
    revoke_lease(world, 10); /* before the call has read the queue */
    expect_status(test, SR_GRPC_UNKNOWN, "mutex: session is expired");
}

/* ---- Elections ---- */

static struct test_call *campaign(struct world *world, int64_t lease, const char *value)
{
    V3electionpb__CampaignRequest request = V3ELECTIONPB__CAMPAIGN_REQUEST__INIT;
    request.name = bytes("e");
    request.lease = lease;
    request.value = bytes(value);
    struct test_call *test = call(world, ELECTION("Campaign"), &request.base);
    settle(world);
    return test;
}

static struct test_call *request_leader(struct world *world, const char *method)
{
    V3electionpb__LeaderRequest request = V3ELECTIONPB__LEADER_REQUEST__INIT;
    request.name = bytes("e");
    struct test_call *test = call(world, method, &request.base);
    settle(world);
    return test;
}

static void expect_leader(V3electionpb__LeaderResponse *response, const char *value)
{
    assert_true(response->header->member_id == MEMBER_ID);
    assert_int_equal(response->kv->value.len, strlen(value));
    assert_memory_equal(response->kv->value.data, value, strlen(value));
    release(response);
}

#define expect_observed(test, value)                                                               \
    expect_leader(expect_message(test, &v3electionpb__leader_response__descriptor), value)

static struct test_call *proclaim(struct world *world, V3electionpb__LeaderKey *leader,
                                  const char *value)
{
    V3electionpb__ProclaimRequest request = V3ELECTIONPB__PROCLAIM_REQUEST__INIT;
    request.leader = leader;
    request.value = bytes(value);
    struct test_call *test = call(world, ELECTION("Proclaim"), &request.base);
    settle(world);
    return test;
}

static void an_election_has_one_leader_at_a_time(void **state)
{
    struct world *world = *state;
    grant_lease(world, 10);
    grant_lease(world, 11);
    expect_status(request_leader(world, ELECTION("Leader")), SR_GRPC_UNKNOWN,
                  "election: no leader");
    struct test_call *observer = request_leader(world, ELECTION("Observe"));
    expect_no_message(observer);
    V3electionpb__CampaignResponse *first =
        expect_reply(campaign(world, 10, "one"), &v3electionpb__campaign_response__descriptor);
    assert_int_equal(first->leader->lease, 10);
    assert_int_equal(first->leader->name.len, 1);
    expect_observed(observer, "one");
    struct test_call *second = campaign(world, 11, "two");
    expect_open(second);
    release(expect_reply(proclaim(world, first->leader, "still one"),
                         &v3electionpb__proclaim_response__descriptor));
    expect_observed(observer, "still one");
    expect_leader(expect_reply(request_leader(world, ELECTION("Leader")),
                               &v3electionpb__leader_response__descriptor),
                  "still one");
    V3electionpb__ResignRequest request = V3ELECTIONPB__RESIGN_REQUEST__INIT;
    request.leader = first->leader;
    struct test_call *resign = call(world, ELECTION("Resign"), &request.base);
    settle(world);
    release(expect_reply(resign, &v3electionpb__resign_response__descriptor));
    release(expect_reply(second, &v3electionpb__campaign_response__descriptor));
    expect_observed(observer, "two");
    expect_no_message(observer);
    expect_status(proclaim(world, first->leader, "me"), SR_GRPC_UNKNOWN, "election: not leader");
    expect_status(proclaim(world, NULL, "me"), SR_GRPC_UNKNOWN,
                  "\"leader\" field must be provided");
    release(first);
    /* The leader can campaign again with a new value. */
    release(expect_reply(campaign(world, 11, "two again"),
                         &v3electionpb__campaign_response__descriptor));
    expect_observed(observer, "two again");
    call_cancel(world, observer);
    settle(world);
}

static void delayed_calls_do_not_depose_a_later_campaign(void **state)
{
    struct world *world = *state;
    grant_lease(world, 10);
    V3electionpb__CampaignRequest request = V3ELECTIONPB__CAMPAIGN_REQUEST__INIT;
    request.name = bytes("e");
    request.lease = 10;
    request.value = bytes("one");
    struct test_call *abandoned = call(world, ELECTION("Campaign"), &request.base);
    iterate_until_idle(world);
    call_cancel(world, abandoned);
    V3electionpb__CampaignResponse *won =
        expect_reply(campaign(world, 10, "one"), &v3electionpb__campaign_response__descriptor);
    V3electionpb__ResignRequest resign = V3ELECTIONPB__RESIGN_REQUEST__INIT;
    resign.leader = won->leader;
    abandoned = call(world, ELECTION("Resign"), &resign.base);
    struct sr_proposal *removal = delay_proposal(world);
    call_cancel(world, abandoned);
    release(expect_reply(campaign(world, 10, "one"), &v3electionpb__campaign_response__descriptor));
    deliver_proposal(world, removal);
    expect_leader(expect_reply(request_leader(world, ELECTION("Leader")),
                               &v3electionpb__leader_response__descriptor),
                  "one");
    release(won);
}

static void a_slow_observer_gets_the_newest_value(void **state)
{
    struct world *world = *state;
    grant_lease(world, 10);
    V3electionpb__CampaignResponse *first =
        expect_reply(campaign(world, 10, "one"), &v3electionpb__campaign_response__descriptor);
    struct test_call *observer = request_leader(world, ELECTION("Observe"));
    expect_observed(observer, "one");
    observer->is_not_reading = true;
    release(expect_reply(proclaim(world, first->leader, "two"),
                         &v3electionpb__proclaim_response__descriptor));
    expect_no_message(observer);
    observer->is_not_reading = false;
    settle(world);
    expect_observed(observer, "two");
    release(first);
    call_cancel(world, observer);
}

/* ---- Forged results ---- */

/* Commits @command with the origin and sequence number of the only proposal, as any member can, and
 * expects that the call of that proposal fails. */
static void forge_result(struct world *world, struct test_call *test, Strongroom__Command *command)
{
    iterate_until_idle(world);
    complete_reads(world, SR_API_NONE);
    iterate_until_idle(world);
    assert_non_null(consensus.proposals);
    struct sr_proposal *proposal = sr_container(consensus.proposals, struct sr_proposal, msg);
    command->origin = proposal->origin;
    command->sequence = proposal->sequence;
    sr_buf_clear(&proposal->command);
    assert_int_equal(sr_command_pack(command, &proposal->command), SR_API_NONE);
    settle(world);
    expect_error(test, SR_API_OUTCOME_UNKNOWN);
}

/* Forges a transaction whose condition fails, and that then runs @otherwise, if there is one. */
static void forge_txn(struct world *world, struct test_call *test,
                      Etcdserverpb__RequestOp *otherwise)
{
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT;
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    compare.key = bytes("absent");
    compare.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER;
    txn.compare = (Etcdserverpb__Compare *[]){&compare};
    txn.n_compare = 1;
    txn.failure = &otherwise;
    txn.n_failure = otherwise != NULL;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_TXN;
    command.txn = &txn;
    forge_result(world, test, &command);
}

static void a_forged_result_fails_a_lock(void **state)
{
    struct world *world = *state;
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RangeRequest get = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__DeleteRangeRequest delete = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    grant_lease(world, 10);
    put(world, "present", "value");
    forge_txn(world, start_lock(world, 10), NULL);
    get.key = bytes("absent");
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op.request_range = &get;
    forge_txn(world, start_lock(world, 10), &op);
    delete.key = bytes("present"); /* its count of 1 is where a range has its number of keys */
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op.request_delete_range = &delete;
    forge_txn(world, start_lock(world, 10), &op);
    expect_locked(lock(world, 10), "l/a");
}

static void a_forged_result_fails_an_unlock(void **state)
{
    V3lockpb__UnlockRequest request = V3LOCKPB__UNLOCK_REQUEST__INIT;
    request.key = bytes("l/a");
    forge_txn(*state, call(*state, "/v3lockpb.Lock/Unlock", &request.base), NULL);
}

static void a_forged_result_of_another_type_fails_a_lock(void **state)
{
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Strongroom__LeaseChange change = STRONGROOM__LEASE_CHANGE__INIT;
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    grant.id = 11;
    grant.ttl = 1000;
    change.change_case = STRONGROOM__LEASE_CHANGE__CHANGE_GRANT;
    change.grant = &grant;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_LEASE;
    command.lease = &change;
    forge_result(*state, start_lock(*state, 10), &command);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, world_open, world_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_lock_is_granted_in_order),
        TEST(a_canceled_waiter_leaves_the_queue),
        TEST(waiters_and_holders_lose_their_leases),
        TEST(shutdown_cancels_waiting_calls),
        TEST(an_election_has_one_leader_at_a_time),
        TEST(a_slow_observer_gets_the_newest_value),
        TEST(an_abandoned_call_does_not_release_its_retry),
        TEST(a_waiting_retry_inherits_the_position_and_the_cleanup),
        TEST(a_delayed_unlock_does_not_release_a_later_lock),
        TEST(a_lock_whose_key_is_gone_is_not_granted),
        TEST(delayed_calls_do_not_depose_a_later_campaign),
        TEST(a_forged_result_fails_a_lock),
        TEST(a_forged_result_fails_an_unlock),
        TEST(a_forged_result_of_another_type_fails_a_lock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
