/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the responses of etcd's Lease service, and their timing.
 */
#include "tests/unit/node/api/harness.h"

#include "proto/lease.pb-c.h"

#define GRANT        "/etcdserverpb.Lease/LeaseGrant"
#define REVOKE       "/etcdserverpb.Lease/LeaseRevoke"
#define KEEP_ALIVE   "/etcdserverpb.Lease/LeaseKeepAlive"
#define TIME_TO_LIVE "/etcdserverpb.Lease/LeaseTimeToLive"
#define LEASES       "/etcdserverpb.Lease/LeaseLeases"

static struct test_call *call_grant(struct world *world, int64_t id, int64_t ttl)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.id = id;
    request.ttl = ttl;
    return call(world, GRANT, &request.base);
}

/* Returns its id. */
static int64_t grant(struct world *world, int64_t id, int64_t ttl)
{
    struct test_call *test = call_grant(world, id, ttl);
    commit(world);
    iterate_until_idle(world);
    Etcdserverpb__LeaseGrantResponse *response =
        expect_reply(test, &etcdserverpb__lease_grant_response__descriptor);
    assert_true(response->header->member_id == MEMBER_ID && response->header->revision > 0);
    assert_int_equal(response->ttl, ttl > 2 ? ttl : 2);
    int64_t given = response->id;
    etcdserverpb__lease_grant_response__free_unpacked(response, NULL);
    return given;
}

static struct test_call *call_revoke(struct world *world, int64_t id)
{
    Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    request.id = id;
    return call(world, REVOKE, &request.base);
}

static void revoke_lease(struct world *world, int64_t id)
{
    struct test_call *test = call_revoke(world, id);
    commit(world);
    iterate_until_idle(world);
    etcdserverpb__lease_revoke_response__free_unpacked(
        expect_reply(test, &etcdserverpb__lease_revoke_response__descriptor), NULL);
}

static void put_under(struct world *world, const char *key, int64_t lease)
{
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key = bytes(key);
    request.lease = lease;
    struct test_call *test = call(world, "/etcdserverpb.KV/Put", &request.base);
    commit(world);
    iterate_until_idle(world);
    etcdserverpb__put_response__free_unpacked(
        expect_reply(test, &etcdserverpb__put_response__descriptor), NULL);
}

/* ---- Grant and revoke ---- */

static void leases_are_granted_and_revoked(void **state)
{
    struct world *world = *state;
    assert_int_equal(grant(world, 7, 60), 7);
    assert_int_equal(grant(world, -7, 0), -7);
    assert_true(grant(world, 0, 60) > 0); /* the node chooses */
    struct test_call *again = call_grant(world, 7, 60);
    commit(world);
    iterate_until_idle(world);
    expect_error(again, SR_API_LEASE_EXISTS);
    put_under(world, "k", 7);
    revoke_lease(world, 7);
    struct test_call *range = call_range(world, "k", "", true);
    iterate_until_idle(world);
    Etcdserverpb__RangeResponse *found =
        expect_reply(range, &etcdserverpb__range_response__descriptor);
    assert_int_equal(found->count, 0);
    etcdserverpb__range_response__free_unpacked(found, NULL);
    struct test_call *gone = call_revoke(world, 7);
    commit(world);
    iterate_until_idle(world);
    expect_error(gone, SR_API_LEASE_NOT_FOUND);
}

static void grants_are_rejected_before_the_log(void **state)
{
    struct world *world = *state;
    expect_error(call_grant(world, 1, SR_LEASE_TTL_MAX + 1), SR_API_LEASE_TTL_TOO_LARGE);
    assert_int_equal(consensus.proposal_count, 0);
    consensus.feature_level = 0; /* leases do not wait until every member has been seen */
    grant(world, 2, 60);
}

/* ---- TTL and attached keys ---- */

static struct test_call *call_time_to_live(struct world *world, int64_t id, bool keys)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    request.id = id;
    request.keys = keys;
    return call(world, TIME_TO_LIVE, &request.base);
}

static void expect_time_to_live(struct world *world, int64_t id, bool keys, int64_t ttl,
                                int64_t granted, size_t key_count)
{
    struct test_call *test = call_time_to_live(world, id, keys);
    complete_reads(world, SR_API_NONE);
    iterate_until_idle(world);
    Etcdserverpb__LeaseTimeToLiveResponse *response =
        expect_reply(test, &etcdserverpb__lease_time_to_live_response__descriptor);
    assert_int_equal(response->id, id);
    assert_int_equal(response->ttl, ttl);
    assert_int_equal(response->grantedttl, granted);
    assert_int_equal(response->n_keys, key_count);
    etcdserverpb__lease_time_to_live_response__free_unpacked(response, NULL);
}

static void time_to_live_is_reported(void **state)
{
    struct world *world = *state;
    consensus.now_ms = 1000;
    grant(world, 7, 60);
    expect_time_to_live(world, 7, false, 59, 60, 0); /* as etcd rounds */
    consensus.now_ms = 2001;
    expect_time_to_live(world, 7, false, 58, 60, 0);
    put_under(world, "a", 7);
    put_under(world, "b", 7);
    expect_time_to_live(world, 7, true, 58, 60, 2);
    expect_time_to_live(world, 7, false, 58, 60, 0);
    expect_time_to_live(world, 8, true, -1, 0, 0);
    struct test_call *test = call_time_to_live(world, 7, true);
    complete_reads(world, SR_API_NO_LEADER);
    iterate_until_idle(world);
    expect_error(test, SR_API_NO_LEADER);
}

/* More keys than fit in one batch. */
static void many_keys_are_listed(void **state)
{
    struct world *world = *state;
    enum { KEYS = 3 * SR_READ_BATCH_KEYS + 10 };
    consensus.now_ms = 1;
    grant(world, 7, 60);
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "k%05d", i);
        put_under(world, key, 7);
    }
    expect_time_to_live(world, 7, true, 59, 60, KEYS);
    (void)sr_store_freeze(world->store, true);
    assert_int_equal(sr_store_flush(world->store, NULL), SR_OK);
    expect_time_to_live(world, 7, true, 59, 60, KEYS);
}

static void all_leases_are_listed(void **state)
{
    struct world *world = *state;
    grant(world, 1, 100);
    grant(world, 2, 10);
    grant(world, 3, 50);
    Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    Etcdserverpb__LeaseLeasesResponse *response = expect_reply(
        call(world, LEASES, &request.base), &etcdserverpb__lease_leases_response__descriptor);
    assert_int_equal(response->n_leases, 3);
    assert_int_equal(response->leases[0]->id, 2);
    assert_int_equal(response->leases[1]->id, 3);
    assert_int_equal(response->leases[2]->id, 1);
    etcdserverpb__lease_leases_response__free_unpacked(response, NULL);
}

static void many_leases_are_listed_on_another_thread(void **state)
{
    struct world *world = *state;
    enum { COUNT = SR_LEASES_LISTED_INLINE_MAX + 1 };
    for (int64_t id = 1; id <= COUNT; id++) {
        grant(world, -id, 100000 - id);
    }
    Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    struct test_call *test = call(world, LEASES, &request.base);
    expect_open(test);
    await_response(world, test);
    Etcdserverpb__LeaseLeasesResponse *response =
        expect_reply(test, &etcdserverpb__lease_leases_response__descriptor);
    assert_int_equal(response->n_leases, COUNT);
    assert_true(response->leases[0]->id == -COUNT && response->header->raft_term > 0);
    etcdserverpb__lease_leases_response__free_unpacked(response, NULL);
    call_cancel(world, call(world, LEASES, &request.base));
}

/* ---- Renewals ---- */

static struct test_call *renew(struct world *world, int64_t id)
{
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = id;
    return call(world, KEEP_ALIVE, &request.base);
}

static bool renew_more(struct world *world, struct test_call *stream, int64_t id)
{
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = id;
    return call_send_message(world, stream, &request.base);
}

static void expect_renewal(struct test_call *stream, int64_t id, int64_t ttl)
{
    Etcdserverpb__LeaseKeepAliveResponse *response =
        expect_message(stream, &etcdserverpb__lease_keep_alive_response__descriptor);
    assert_int_equal(response->id, id);
    assert_int_equal(response->ttl, ttl);
    assert_true(response->header->member_id == MEMBER_ID);
    etcdserverpb__lease_keep_alive_response__free_unpacked(response, NULL);
}

static void complete_renewals(struct world *world)
{
    complete_reads(world, SR_API_NONE);
    iterate_until_idle(world);
}

static void renewal_responses_are_in_order(void **state)
{
    struct world *world = *state;
    consensus.now_ms = 1000;
    grant(world, 7, 60);
    grant(world, 8, 30);
    consensus.now_ms = 20000;
    struct test_call *stream = renew(world, 7);
    assert_true(renew_more(world, stream, 9));
    assert_true(renew_more(world, stream, 8));
    expect_no_message(stream);
    size_t requested = consensus.read_count;
    complete_renewals(world);
    expect_renewal(stream, 7, 60);
    expect_no_message(stream);
    complete_renewals(world); /* the others together */
    assert_int_equal(consensus.read_count, requested + 1);
    expect_renewal(stream, 9, 0); /* no such lease: the stream stays open */
    expect_renewal(stream, 8, 30);
    assert_int_equal(sr_lease_remaining_ms(world->store, 8, 20000), 30000);
    /* The client closes its side before the last response. */
    assert_true(renew_more(world, stream, 7));
    call_half_close(world, stream);
    expect_open(stream);
    complete_renewals(world);
    expect_renewal(stream, 7, 60);
    expect_status(stream, SR_GRPC_OK, "");
}

/* An expiry is not reported before the lease's keys are deleted. */
static void an_expired_lease_is_reported_once_it_is_deleted(void **state)
{
    struct world *world = *state;
    struct sr_lease found;
    consensus.now_ms = 1000;
    grant(world, 7, 60);
    grant(world, 8, 90);
    assert_int_equal(sr_leases_find_expired(world->store, 1000, 1000, &found, 1), 0);
    assert_int_equal(sr_leases_find_expired(world->store, 61000, 1000, &found, 1), 1);
    consensus.now_ms = 61000;
    struct test_call *stream = renew(world, 7);
    assert_true(renew_more(world, stream, 8));
    complete_renewals(world);
    expect_no_message(stream);
    advance(world, 1000);
    complete_renewals(world);
    expect_no_message(stream);
    revoke_lease(world, 7);
    advance(world, 1000);
    complete_renewals(world);
    expect_renewal(stream, 7, 0);
    complete_renewals(world);
    expect_renewal(stream, 8, 90);
    /* If the lease cannot be revoked, the client gets an error instead. */
    assert_int_equal(sr_leases_find_expired(world->store, 999000, 1000, &found, 1), 1);
    consensus.now_ms = 999000;
    assert_true(renew_more(world, stream, 8));
    complete_renewals(world);
    advance(world, 1000);
    advance(world, TIMEOUT_MS + 1);
    expect_error(stream, SR_API_TIMED_OUT);
}

static void a_stream_of_renewals_is_bounded(void **state)
{
    struct world *world = *state;
    grant(world, 7, 60);
    struct test_call *stream = renew(world, 7);
    for (int i = 1; i < SR_RENEWALS_WAITING_MAX; i++) {
        assert_true(renew_more(world, stream, 7));
    }
    assert_false(renew_more(world, stream, 7));
    assert_false(stream->resumed);
    complete_renewals(world);
    assert_true(stream->resumed);
    /* Responses are not lost while the client does not read. */
    stream->is_not_reading = true;
    expect_renewal(stream, 7, 60);
    complete_renewals(world);
    expect_no_message(stream);
    stream->is_not_reading = false;
    advance(world, 1000);
    complete_renewals(world);
    for (int i = 1; i < SR_RENEWALS_WAITING_MAX; i++) {
        expect_renewal(stream, 7, 60);
    }
    expect_no_message(stream);
    assert_true(renew_more(world, stream, 7));
    call_cancel(world, stream);
    complete_renewals(world); /* the call is gone */
}

static void a_stream_of_renewals_ends_without_a_leader(void **state)
{
    struct world *world = *state;
    grant(world, 7, 60);
    struct test_call *stream = renew(world, 7);
    complete_reads(world, SR_API_NO_LEADER);
    iterate_until_idle(world);
    expect_error(stream, SR_API_NO_LEADER);
    consensus.reject = true;
    expect_error(renew(world, 7), SR_API_TOO_MANY_REQUESTS);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, world_open, world_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(leases_are_granted_and_revoked),
        TEST(grants_are_rejected_before_the_log),
        TEST(time_to_live_is_reported),
        TEST(many_keys_are_listed),
        TEST(all_leases_are_listed),
        TEST(many_leases_are_listed_on_another_thread),
        TEST(renewal_responses_are_in_order),
        TEST(an_expired_lease_is_reported_once_it_is_deleted),
        TEST(a_stream_of_renewals_is_bounded),
        TEST(a_stream_of_renewals_ends_without_a_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
