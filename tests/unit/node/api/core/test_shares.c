/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the pacing of identities. The clock stands still, except that each key that is written or
 * matched with watchers takes write_ms or match_ms.
 */
#include "tests/unit/node/api/harness.h"

#include "node/api/core/shares.h"
#include "node/config/config.h"
#include "proto/budgets.h"
#include "proto/command.h"
#include "proto/lease.pb-c.h"
#include "proto/watch.pb-c.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/shares/shares.h"

static uint64_t write_ms;
static uint64_t match_ms;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
void __real_sr_writer_detach(struct sr_store *store, int64_t lease);
void __wrap_sr_writer_detach(struct sr_store *store, int64_t lease);
void __real_watch_index_match(const void *index, struct sr_bytes key, void (*found)(void),
                              void *arg);
void __wrap_watch_index_match(const void *index, struct sr_bytes key, void (*found)(void),
                              void *arg);

void __wrap_sr_writer_detach(struct sr_store *store, int64_t lease)
{
    test_clock_advance(write_ms);
    __real_sr_writer_detach(store, lease);
}

void __wrap_watch_index_match(const void *index, struct sr_bytes key, void (*found)(void),
                              void *arg)
{
    test_clock_advance(match_ms);
    __real_watch_index_match(index, key, found, arg);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static struct sr_share *share_of(struct world *world, const char *name)
{
    return sr_shares_get(sr_store_shares(world->store), name);
}

static struct test_call *call_as(struct world *world, const char *actor, const char *path,
                                 const ProtobufCMessage *request)
{
    struct test_call *test = call_new(path, request);
    test->call.actor = actor;
    call_make(world, test);
    iterate_until_idle(world);
    return test;
}

static struct test_call *put_as(struct world *world, const char *actor, int64_t lease)
{
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key = bytes(actor);
    request.lease = lease;
    return call_as(world, actor, "/etcdserverpb.KV/Put", &request.base);
}

static void expect_served(struct world *world, struct test_call *test)
{
    commit(world);
    iterate_until_idle(world);
    assert_true(test->responded);
    assert_int_equal(test->code, SR_GRPC_OK);
    call_free(test);
}

static void keep_neighbor_busy(struct world *world, unsigned ticks)
{
    for (unsigned i = 0; i < ticks; i++) {
        for (unsigned j = 0; j < 50; j++) {
            expect_served(world, put_as(world, "care", 0));
        }
        advance(world, 100);
    }
}

static int open_world(void **state)
{
    static struct sr_config config = {.policy.client.share_percent = 75};
    int status = world_open(state);
    struct world *world = *state;
    world->env.config = &config;
    expect_served(world, put_as(world, "jobs", 0));
    advance(world, 100);
    return status;
}

static void put_slowly(struct world *world, uint64_t ms)
{
    write_ms = ms;
    expect_served(world, put_as(world, "jobs", 0));
    write_ms = 0;
}

static void expensive_writes_wait_only_while_others_are_busy(void **state)
{
    struct world *world = *state;
    expect_served(world, put_as(world, "care", 0));
    for (int i = 0; i < 5; i++) {
        put_slowly(world, 2000);
        advance(world, 1);
    }
    keep_neighbor_busy(world, 20);
    put_slowly(world, 900);
    struct test_call *delayed = put_as(world, "jobs", 0);
    keep_neighbor_busy(world, 10);
    expect_open(delayed);
    keep_neighbor_busy(world, 15);
    expect_served(world, delayed);

    put_slowly(world, 36000);
    delayed = put_as(world, "jobs", 0);
    keep_neighbor_busy(world, TIMEOUT_MS / 100);
    expect_status(
        delayed, SR_GRPC_UNAVAILABLE,
        "strongroom: the identity is throttled for exceeding its share: apply_time of \"jobs\"");
}

/* 50 MB a second, beside 200 calls a second. */
static void a_few_cheap_calls_do_not_delay_bulk_writes(void **state)
{
    static uint8_t value[1000000];
    struct world *world = *state;
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    sr_random_bytes(value, sizeof(value));
    request.key = bytes("scan");
    request.value = (ProtobufCBinaryData){sizeof(value), value};
    for (unsigned tick = 0; tick < 65; tick++) {
        for (unsigned i = 0; i < 20; i++) {
            expect_served(world, put_as(world, "care", 0));
        }
        for (unsigned i = 0; tick >= 60 && i < 5; i++) {
            expect_served(world, call_as(world, "jobs", "/etcdserverpb.KV/Put", &request.base));
        }
        advance(world, 100);
    }
}

static void a_neighbor_that_waits_still_counts_as_busy(void **state)
{
    struct world *world = *state;
    keep_neighbor_busy(world, 20);
    put_slowly(world, 4000);
    struct test_call *waiting = put_as(world, "care", 0);
    for (int i = 0; i < 65; i++) {
        advance(world, 100);
    }
    assert_true(sr_share_exceeds(share_of(world, "jobs"), SR_RESOURCE_APPLY_TIME));
    expect_served(world, waiting);
}

static void a_trickle_of_calls_leaves_time_for_bulk_work(void **state)
{
    keep_neighbor_busy(*state, 20);
    for (int i = 0; i < 50; i++) {
        put_slowly(*state, 35);
        keep_neighbor_busy(*state, 1);
    }
}

static void no_one_yields_to_a_user_without_a_role(void **state)
{
    struct world *world = *state;
    keep_neighbor_busy(world, 1);
    sr_share_set_kind(share_of(world, "care"), SR_IDENTITY_WITHOUT_ROLE);
    keep_neighbor_busy(world, 20);
    put_slowly(world, 300);
    expect_served(world, put_as(world, "jobs", 0));
}

static void equally_expensive_identities_do_not_limit_each_other(void **state)
{
    struct world *world = *state;
    keep_neighbor_busy(world, 20);
    write_ms = 1;
    for (int i = 1; i <= 2000; i++) {
        expect_served(world, put_as(world, "jobs", 0));
        expect_served(world, put_as(world, "care", 0));
        advance(world, 0);
    }
    write_ms = 0;
}

static void a_burst_of_unknown_cost_is_proposed_in_steps_even_if_it_is_canceled(void **state)
{
    struct world *world = *state;
    struct test_call *calls[9];
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = bytes("x");
    request.range_end = bytes("y");
    keep_neighbor_busy(world, 20);
    consensus.proposal_count = 0;
    for (size_t i = 0; i < 9; i++) {
        calls[i] = call_as(world, "jobs", "/etcdserverpb.KV/DeleteRange", &request.base);
    }
    for (size_t i = 0; i < 4; i++) {
        call_cancel(world, calls[i]);
    }
    advance(world, 100);
    assert_int_equal(consensus.proposal_count, 3);
    expect_served(world, put_as(world, "care", 0));
    assert_int_equal(consensus.proposal_count, 3 + 1 + 3);
    for (size_t i = 4; i < 9; i++) {
        expect_served(world, calls[i]);
    }
    assert_int_equal(share_of(world, "jobs")->quotas[SR_RESOURCE_WRITES].used, 0);
}

static void expensive_watchers_pause_and_lose_no_event(void **state)
{
    struct world *world = *state;
    const ProtobufCMessageDescriptor *type = &etcdserverpb__watch_response__descriptor;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    create.key = bytes("writer");
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    struct test_call *watch = call_as(world, "jobs", "/etcdserverpb.Watch/Watch", &request.base);
    protobuf_c_message_free_unpacked(expect_message(watch, type), NULL);
    keep_neighbor_busy(world, 20);
    match_ms = 900;
    expect_served(world, put_as(world, "writer", 0));
    match_ms = 0;
    protobuf_c_message_free_unpacked(expect_message(watch, type), NULL);
    keep_neighbor_busy(world, 1);
    expect_served(world, put_as(world, "writer", 0));
    int64_t revision = sr_store_revision(world->store);
    expect_no_message(watch);
    assert_true(sr_counter_read(&share_of(world, "jobs")->limited[SR_RESOURCE_LOOP_TIME]) > 0);
    keep_neighbor_busy(world, 25);
    Etcdserverpb__WatchResponse *response = expect_message(watch, type);
    assert_int_equal(response->n_events, 1);
    assert_int_equal(response->events[0]->kv->mod_revision, revision);
    protobuf_c_message_free_unpacked(&response->base, NULL);
    call_cancel(world, watch);
}

static void large_leases_expire_in_steps_and_do_not_delay_those_of_others(void **state)
{
    struct world *world = *state;
    struct sr_lease found[8];
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    keep_neighbor_busy(world, 20);
    for (grant.id = 1; grant.id <= 3; grant.id++) {
        grant.ttl = 10 + grant.id;
        expect_served(world, call_as(world, grant.id < 3 ? "jobs" : "care",
                                     "/etcdserverpb.Lease/LeaseGrant", &grant.base));
        expect_served(world, put_as(world, "jobs", grant.id));
        assert_int_equal(sr_lease_summary_of(world->store, grant.id)->weight, 1);
        sr_lease_summary_of(world->store, grant.id)->weight += SR_SHARE_EXPIRING_KEYS_MAX;
    }
    sr_leases_promote(world->store, 1);
    assert_int_equal(sr_leases_find_expired(world->store, 20000, 6000, found, 8), 2);
    assert_int_equal(found[1].id, 3);
    assert_int_equal(sr_lease_renew(world->store, 2, 20000), 0);
    advance(world, 100);
    assert_int_equal(sr_leases_find_expired(world->store, 20100, 6000, found, 8), 0);
    advance(world, SR_REQUEST_TIMEOUT_MS); /* the first expiry was never applied */
    assert_int_equal(sr_leases_find_expired(world->store, 20200, 6000, found, 8), 1);
    assert_int_equal(found[0].id, 2);
}

static void even_the_only_identity_stays_within_the_memory(void **state)
{
    struct world *world = *state;
    const struct sr_quota *quotas = share_of(world, "jobs")->quotas;
    sr_budgets_set_memory(SR_MEMORY_BYTES_MIN);
    advance(world, 100);
    sr_budgets_set_memory(0);
    assert_in_range(quotas[SR_RESOURCE_SUBJECTS].limit, 1, 1 << 20);
    assert_in_range(quotas[SR_RESOURCE_REQUEST_IDS].limit, 1, 1 << 20);
    assert_in_range(quotas[SR_RESOURCE_LEASES].limit, 1, 1 << 17);
    assert_int_equal(quotas[SR_RESOURCE_DATABASE].limit, INT64_MAX);
}

static void a_resumed_read_waits_for_loop_time_even_without_apply_time(void **state)
{
    struct world *world = *state;
    keep_neighbor_busy(world, 20);
    struct test_call *list = call_new_raw("/strongroom.v1.Index/List", "", 0);
    list->call.actor = "jobs";
    call_make(world, list);
    iterate_until_idle(world);
    sr_share_charge(share_of(world, "jobs"), SR_RESOURCE_APPLY_TIME, 900000000);
    sr_share_charge(share_of(world, "jobs"), SR_RESOURCE_LOOP_TIME, 900000000);
    complete_reads(world, SR_API_NONE);
    iterate_until_idle(world);
    expect_open(list);
    keep_neighbor_busy(world, 40);
    complete_reads(world, SR_API_NONE);
    expect_served(world, list);
}

static void an_identity_over_its_share_can_change_the_policy(void **state)
{
    struct world *world = *state;
    struct api_identity identity = {.share = share_of(world, "jobs")};
    identity.share->quotas[SR_RESOURCE_AUDIT].limit = 1;
    sr_share_charge(identity.share, SR_RESOURCE_AUDIT, 2);
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Strongroom__Command deletion = SR_COMMAND(DELETE_RANGE, delete_range, &request);
    assert_int_equal(api_lacking_resource(&identity, &deletion), SR_RESOURCE_AUDIT);
    Strongroom__V1__PolicyChange change = STRONGROOM__V1__POLICY_CHANGE__INIT;
    Strongroom__Command policy = SR_COMMAND(POLICY, policy, &change);
    assert_int_equal(api_lacking_resource(&identity, &policy), SR_RESOURCES);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_world, world_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(expensive_writes_wait_only_while_others_are_busy),
        TEST(a_neighbor_that_waits_still_counts_as_busy),
        TEST(a_few_cheap_calls_do_not_delay_bulk_writes),
        TEST(no_one_yields_to_a_user_without_a_role),
        TEST(a_trickle_of_calls_leaves_time_for_bulk_work),
        TEST(equally_expensive_identities_do_not_limit_each_other),
        TEST(a_burst_of_unknown_cost_is_proposed_in_steps_even_if_it_is_canceled),
        TEST(expensive_watchers_pause_and_lose_no_event),
        TEST(large_leases_expire_in_steps_and_do_not_delay_those_of_others),
        TEST(even_the_only_identity_stays_within_the_memory),
        TEST(a_resumed_read_waits_for_loop_time_even_without_apply_time),
        TEST(an_identity_over_its_share_can_change_the_policy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
