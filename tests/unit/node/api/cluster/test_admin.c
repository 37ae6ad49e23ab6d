/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests strongroom.v1.Cluster: member status, membership changes, and draining a node.
 */
#include "tests/unit/node/api/harness.h"

#include "node/cluster/join_token.h"
#include "proto/strongroom.pb-c.h"
#include "storage/state/cluster/cluster.h"

#define STATUS "/strongroom.v1.Cluster/MemberStatus"
#define DRAIN  "/strongroom.v1.Cluster/Drain"

static unsigned stops;

static void count_stop(void *arg)
{
    (void)arg;
    stops++;
}

static Strongroom__V1__MemberStatusResponse *status_of(struct world *world)
{
    Strongroom__V1__MemberStatusRequest request = STRONGROOM__V1__MEMBER_STATUS_REQUEST__INIT;
    return expect_reply(call(world, STATUS, &request.base),
                        &strongroom__v1__member_status_response__descriptor);
}

static void release(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

/* Before the membership is initialized, the configured members are listed. */
static void initial_members_are_reported(void **state)
{
    struct world *world = *state;
    Strongroom__V1__MemberStatusResponse *response = status_of(world);
    assert_int_equal(response->n_members, 2);
    assert_true(response->header->member_id == MEMBER_ID);
    assert_true(response->members[1]->id == MEMBER_ID);
    assert_string_equal(response->members[1]->name, "b");
    assert_string_equal(response->members[1]->zone, "z2");
    assert_string_equal(response->members[1]->peer_address, "127.0.0.1:2390");
    assert_int_equal(response->members[0]->n_client_urls, 2);
    assert_int_equal(response->members[1]->role, STRONGROOM__V1__ROLE__VOTER);
    assert_int_equal(response->leader, consensus.info.leader);
    assert_int_equal(response->epoch, 0);
    assert_int_equal(response->n_alarms, 0);
    release(response);
}

static Strongroom__MemberInfo member_of(uint64_t id, char *name, char *address, uint32_t level)
{
    static char zone[] = "z";
    static char url[] = "https://m.example:2379";
    static char *urls[] = {url};
    Strongroom__MemberInfo member = STRONGROOM__MEMBER_INFO__INIT;
    member.id = id;
    member.name = name;
    member.zone = zone;
    member.peer_address = address;
    member.client_urls = urls;
    member.n_client_urls = 1;
    member.voter = level != 0;
    member.feature_level = level;
    return member;
}

static void membership_is_reported(void **state)
{
    struct world *world = *state;
    char first[] = "first";
    char second[] = "second";
    char addresses[][16] = {"a.example:2380", "b.example:2380"};
    Strongroom__MemberInfo members[] = {member_of(5, first, addresses[0], 1),
                                        member_of(9, second, addresses[1], 0)};
    Strongroom__MemberInfo *pointers[] = {&members[0], &members[1]};
    Strongroom__Membership record = STRONGROOM__MEMBERSHIP__INIT;
    record.members = pointers;
    record.n_members = 2;
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_INIT;
    change.init = &record;
    apply_change(world, &change);
    Strongroom__AlarmInfo alarm = STRONGROOM__ALARM_INFO__INIT;
    alarm.member_id = 9;
    alarm.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_RAISE;
    change.raise = &alarm;
    apply_change(world, &change);

    Strongroom__V1__MemberStatusResponse *response = status_of(world);
    assert_int_equal(response->epoch, 2);
    assert_int_equal(response->n_members, 2);
    assert_string_equal(response->members[0]->name, "first");
    assert_int_equal(response->members[0]->desired_role, STRONGROOM__V1__ROLE__VOTER);
    assert_true(response->members[0]->started);
    assert_int_equal(response->members[1]->desired_role, STRONGROOM__V1__ROLE__LEARNER);
    assert_false(response->members[1]->started);
    assert_int_equal(response->n_alarms, 1);
    assert_int_equal(response->alarms[0]->member_id, 9);
    assert_int_equal(response->alarms[0]->alarm, ETCDSERVERPB__ALARM_TYPE__CORRUPT);
    release(response);
}

/* Three voters in three zones: 5 in z1, 7 in z3, and this node in z2. */
static void found(struct world *world)
{
    static char names[3][2] = {"a", "c", "b"};
    static char zones[3][3] = {"z1", "z3", "z2"};
    static char addresses[3][16] = {"a.example:2380", "c.example:2380", "b.example:2380"};
    static const uint64_t ids[3] = {5, 7, MEMBER_ID};
    Strongroom__MemberInfo members[3];
    Strongroom__MemberInfo *pointers[3];
    Strongroom__Membership record = STRONGROOM__MEMBERSHIP__INIT;
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    for (size_t i = 0; i < 3; i++) {
        members[i] = member_of(ids[i], names[i], addresses[i], 1);
        members[i].zone = zones[i];
        pointers[i] = &members[i];
        consensus.progress[i] = (struct sr_member_progress){
            .id = ids[i], .role = SR_ROLE_VOTER, .up = true, .caught_up = true, .match_index = 9};
    }
    consensus.progress_count = 3;
    record.members = pointers;
    record.n_members = 3;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_INIT;
    change.init = &record;
    apply_change(world, &change);
}

static void break_member(size_t i)
{
    consensus.progress[i].up = false;
    consensus.progress[i].caught_up = false;
    consensus.progress[i].match_index = 4;
}

static void progress_is_reported(void **state)
{
    struct world *world = *state;
    found(world);
    consensus.progress_age_ms = 700;
    Strongroom__V1__MemberStatusResponse *response = status_of(world);
    assert_true(response->has_progress);
    assert_int_equal(response->progress_age_ms, 700);
    assert_int_equal(response->zones_survivable, 1);
    release(response);

    consensus.progress_age_ms = SR_PROGRESS_AGE_MS_MAX + 1;
    response = status_of(world);
    assert_false(response->has_progress);
    release(response);

    consensus.progress_age_ms = 0;
    break_member(1);
    response = status_of(world);
    assert_int_equal(response->zones_survivable, 0);
    assert_string_equal(response->members[2]->name, "c"); /* they are sorted by name */
    assert_false(response->members[2]->up);
    assert_int_equal(response->members[2]->lag_entries, 5);
    assert_int_equal(response->members[0]->lag_entries, 0);
    assert_int_equal(response->members[0]->role, STRONGROOM__V1__ROLE__VOTER);
    release(response);
}

static struct test_call *drain(struct world *world, uint64_t member_id, bool force)
{
    Strongroom__V1__DrainRequest request = STRONGROOM__V1__DRAIN_REQUEST__INIT;
    world->env.request_stop = count_stop;
    stops = 0;
    request.member_id = member_id;
    request.force = force;
    return call(world, DRAIN, &request.base);
}

static void expect_drained(struct test_call *test)
{
    release(expect_reply(test, &strongroom__v1__drain_response__descriptor));
    assert_int_equal(stops, 1);
}

static uint64_t lock_holder(struct world *world)
{
    SR_SHARED const Strongroom__Membership *record = sr_store_membership(world->store);
    return record->restarting;
}

static void set_lock_holder(struct world *world, uint64_t member)
{
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_RESTARTING;
    change.restarting = member;
    apply_change(world, &change);
}

static void settle(struct world *world)
{
    commit(world);
    iterate_until_idle(world);
}

static void drain_starts(void **state)
{
    found(*state);
    static const uint64_t ids[] = {MEMBER_ID, 0};
    for (size_t i = 0; i < 2; i++) {
        struct test_call *test = drain(*state, ids[i], false);
        assert_int_equal(stops, 0);
        settle(*state);
        expect_drained(test);
        assert_int_equal(lock_holder(*state), MEMBER_ID);
    }
}

static void drain_loses_a_race_for_the_restart_lock(void **state)
{
    found(*state);
    struct test_call *test = drain(*state, MEMBER_ID, false);
    set_lock_holder(*state, 5);
    settle(*state);
    expect_status(caught_up(*state, test), SR_GRPC_FAILED_PRECONDITION,
                  "strongroom: a holds the restart lock for a planned stop: try again later");
    assert_int_equal(stops, 0);
    assert_int_equal(lock_holder(*state), 5);
}

static void dead_lock_holder_does_not_block_a_safe_drain(void **state)
{
    found(*state);
    static char names[2][2] = {"d", "e"};
    static char addresses[2][16] = {"d.example:2380", "e.example:2380"};
    for (size_t i = 0; i < 2; i++) { /* five voters in five zones */
        Strongroom__MemberInfo member = member_of(10 + i, names[i], addresses[i], 0);
        Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
        member.zone = names[i];
        member.voter = true;
        change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_ADD;
        change.add = &member;
        apply_change(*state, &change);
        consensus.progress[consensus.progress_count++] = (struct sr_member_progress){
            .id = member.id, .role = SR_ROLE_VOTER, .up = true, .caught_up = true};
    }
    set_lock_holder(*state, 5);
    break_member(0);
    struct test_call *test = drain(*state, MEMBER_ID, false);
    settle(*state);
    expect_drained(test);
    assert_int_equal(lock_holder(*state), MEMBER_ID);
}

static void drain_does_not_rely_on_a_quarantined_member(void **state)
{
    Strongroom__AlarmInfo alarm = STRONGROOM__ALARM_INFO__INIT;
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    alarm.member_id = 5;
    alarm.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_RAISE;
    change.raise = &alarm;
    found(*state);
    apply_change(*state, &change);
    expect_status(drain(*state, MEMBER_ID, false), SR_GRPC_FAILED_PRECONDITION,
                  "strongroom: draining b would leave 1 of 3 voters healthy, which is not a "
                  "quorum: bring a back first");
}

static void drain_waits_for_a_removal(void **state)
{
    found(*state);
    consensus.progress[consensus.progress_count++] =
        (struct sr_member_progress){.id = 9, .role = SR_ROLE_VOTER};
    expect_error(drain(*state, MEMBER_ID, false), SR_API_MEMBER_LEAVING);
}

static void drain_that_loses_the_quorum_is_rejected(void **state)
{
    found(*state);
    break_member(0);
    struct test_call *rejected = drain(*state, MEMBER_ID, false);
    assert_int_equal(rejected->code, SR_GRPC_FAILED_PRECONDITION);
    assert_int_equal(stops, 0);
    call_free(rejected);
    expect_drained(drain(*state, MEMBER_ID, true));
}

static void another_node_is_not_drained(void **state)
{
    found(*state);
    expect_status(drain(*state, 5, true), SR_GRPC_FAILED_PRECONDITION,
                  "strongroom: this is member fedcba9876543210, not 0000000000000005");
    assert_int_equal(stops, 0);
}

/* ---- Changes ---- */

static struct test_call *add(struct world *world, char *name, char *zone, bool learner)
{
    static char address[] = "new.example:2380";
    Strongroom__V1__MemberAddRequest request = STRONGROOM__V1__MEMBER_ADD_REQUEST__INIT;
    request.name = name;
    request.zone = zone;
    request.peer_address = address;
    request.learner = learner;
    return call(world, "/strongroom.v1.Cluster/MemberAdd", &request.base);
}

static void token_is_returned_once_and_its_hash_is_kept(void **state)
{
    struct world *world = *state;
    char name[] = "new";
    char zone[] = "z1";
    uint8_t hash[SR_TOKEN_HASH_BYTES];
    found(world);
    struct test_call *test = add(world, name, zone, false);
    settle(world);
    Strongroom__V1__MemberAddResponse *response =
        expect_reply(test, &strongroom__v1__member_add_response__descriptor);
    assert_int_equal(strlen(response->token), SR_TOKEN_TEXT_BYTES);
    assert_string_equal(response->member->name, "new");
    assert_int_equal(response->member->desired_role, STRONGROOM__V1__ROLE__VOTER);
    sr_token_hash(response->token, strlen(response->token), hash);

    SR_SHARED const Strongroom__Membership *record = sr_store_membership(world->store);
    assert_int_equal(record->n_members, 4);
    for (size_t i = 0; i < record->n_members; i++) {
        const Strongroom__MemberInfo *member = record->members[i];
        if (member->id == response->member->id) {
            assert_int_equal(member->token_hash.len, sizeof(hash));
            assert_memory_equal(member->token_hash.data, hash, sizeof(hash));
        } else {
            assert_int_equal(member->token_hash.len, 0);
        }
    }
    release(response);
}

static void incomplete_member_is_not_added(void **state)
{
    char name[] = "new";
    char zone[] = "z1";
    char nothing[] = "";
    char bad[] = "New";
    found(*state);
    expect_error(add(*state, nothing, zone, false), SR_API_MEMBER_INVALID);
    expect_error(add(*state, name, nothing, false), SR_API_MEMBER_INVALID);
    expect_error(add(*state, bad, zone, false), SR_API_MEMBER_INVALID);
    assert_int_equal(consensus.proposal_count, 0);
}

static void member_is_removed_by_name(void **state)
{
    struct world *world = *state;
    char name[] = "c";
    char unknown[] = "absent";
    Strongroom__V1__MemberRemoveRequest request = STRONGROOM__V1__MEMBER_REMOVE_REQUEST__INIT;
    found(world);
    request.name = unknown;
    expect_error(
        caught_up(world, call(world, "/strongroom.v1.Cluster/MemberRemove", &request.base)),
        SR_API_MEMBER_NOT_FOUND);
    request.name = name;
    struct test_call *test = call(world, "/strongroom.v1.Cluster/MemberRemove", &request.base);
    (void)caught_up(world, test);
    assert_int_equal(
        test->code,
        SR_GRPC_FAILED_PRECONDITION); /* the cluster would no longer tolerate a zone failure */
    call_free(test);
    request.force = true;
    test = call(world, "/strongroom.v1.Cluster/MemberRemove", &request.base);
    consensus.progress_count = 2; /* libraft's configuration follows */
    consensus.progress[1] = consensus.progress[2];
    settle(world);
    Strongroom__V1__MemberRemoveResponse *response =
        expect_reply(test, &strongroom__v1__member_remove_response__descriptor);
    assert_int_equal(response->member->id, 7);
    release(response);
}

static void address_is_updated(void **state)
{
    struct world *world = *state;
    char address[] = "moved.example:2380";
    Strongroom__V1__MemberUpdateRequest request = STRONGROOM__V1__MEMBER_UPDATE_REQUEST__INIT;
    found(world);
    request.id = 7;
    request.peer_address = address;
    struct test_call *test = call(world, "/strongroom.v1.Cluster/MemberUpdate", &request.base);
    settle(world);
    Strongroom__V1__MemberUpdateResponse *response =
        expect_reply(test, &strongroom__v1__member_update_response__descriptor);
    assert_string_equal(response->member->peer_address, "moved.example:2380");
    release(response);
}

static void learner_is_promoted(void **state)
{
    struct world *world = *state;
    char name[] = "new";
    char zone[] = "z1";
    Strongroom__V1__MemberPromoteRequest request = STRONGROOM__V1__MEMBER_PROMOTE_REQUEST__INIT;
    found(world);
    struct test_call *test = add(world, name, zone, true);
    settle(world);
    release(expect_reply(test, &strongroom__v1__member_add_response__descriptor));
    request.name = name;
    expect_error(
        caught_up(world, call(world, "/strongroom.v1.Cluster/MemberPromote", &request.base)),
        SR_API_LEARNER_NOT_READY);
    Strongroom__V1__MemberStatusResponse *status = status_of(world);
    uint64_t id = 0;
    for (size_t i = 0; i < status->n_members; i++) {
        id = strcmp(status->members[i]->name, name) == 0 ? status->members[i]->id : id;
    }
    release(status);
    consensus.progress[3] = (struct sr_member_progress){
        .id = id, .role = SR_ROLE_LEARNER, .up = true, .caught_up = true, .match_index = 9};
    consensus.progress_count = 4;
    test = call(world, "/strongroom.v1.Cluster/MemberPromote", &request.base);
    consensus.progress[3].role = SR_ROLE_VOTER;
    settle(world);
    Strongroom__V1__MemberPromoteResponse *response =
        expect_reply(test, &strongroom__v1__member_promote_response__descriptor);
    assert_int_equal(response->member->desired_role, STRONGROOM__V1__ROLE__VOTER);
    release(response);
}

/* The token of the first attempt is not stored, and that of the second belongs to no member. */
static void repeated_add_returns_no_token(void **state)
{
    struct world *world = *state;
    char name[] = "new";
    char zone[] = "z1";
    char address[] = "new.example:2380";
    Strongroom__V1__MemberAddRequest request = STRONGROOM__V1__MEMBER_ADD_REQUEST__INIT;
    request.name = name;
    request.zone = zone;
    request.peer_address = address;
    request.learner = true;
    found(world);
    for (int attempt = 0; attempt < 2; attempt++) {
        struct test_call *test = call_new("/strongroom.v1.Cluster/MemberAdd", &request.base);
        test->call.has_request_id = true;
        test->call.request_id[0] = 9;
        call_make(world, test);
        settle(world);
        if (attempt == 0) {
            release(expect_reply(test, &strongroom__v1__member_add_response__descriptor));
        } else {
            assert_int_equal(test->code, SR_GRPC_FAILED_PRECONDITION);
            call_free(test);
        }
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_open, world_close)
    const struct CMUnitTest tests[] = {
        TEST(initial_members_are_reported),
        TEST(membership_is_reported),
        TEST(progress_is_reported),
        TEST(drain_starts),
        TEST(drain_loses_a_race_for_the_restart_lock),
        TEST(dead_lock_holder_does_not_block_a_safe_drain),
        TEST(drain_does_not_rely_on_a_quarantined_member),
        TEST(drain_waits_for_a_removal),
        TEST(drain_that_loses_the_quorum_is_rejected),
        TEST(another_node_is_not_drained),
        TEST(token_is_returned_once_and_its_hash_is_kept),
        TEST(incomplete_member_is_not_added),
        TEST(member_is_removed_by_name),
        TEST(address_is_updated),
        TEST(learner_is_promoted),
        TEST(repeated_add_returns_no_token),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
