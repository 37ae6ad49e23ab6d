/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the replicated membership: the effect and validation of each command, alarms, consistency
 * checks, persistence, and the state hash.
 */
#include "tests/unit/storage/cluster_commands.h"

#include "proto/limits.h"
#include "storage/state/cluster/cluster_command.h"
#include "storage/state/state.h"

enum { NO_SPACE = 1, CORRUPT = 2 };

static void there_is_no_membership_at_first(void **state)
{
    struct fixture *fixture = *state;
    assert_membership(fixture, "epoch 0:");
    apply_fails(fixture, add_member(unjoined_member(4, true)), SR_API_MEMBERSHIP_UNKNOWN);
    apply_fails(fixture, remove_member(1), SR_API_MEMBERSHIP_UNKNOWN);
    apply_fails(fixture, raise_alarm(1, CORRUPT), SR_API_MEMBERSHIP_UNKNOWN);
    applied(fixture, init_voters(3));
    assert_membership(fixture, "epoch 1: 1 n1/a V2, 2 n2/b V2, 3 n3/c V2");
}

static void only_the_first_init_counts(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(3));
    apply_fails(fixture, init_voters(5), SR_API_MEMBERSHIP_CHANGED);
    assert_membership(fixture, "epoch 1: 1 n1/a V2, 2 n2/b V2, 3 n3/c V2");
}

static void every_member_of_an_init_is_validated(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__MemberInfo *two[2] = {member(2, "a", true, 2), member(1, "b", true, 2)};
    apply_fails(fixture, init_members(2, two), SR_API_MEMBER_INVALID); /* not sorted by ID */
    two[0] = member(1, "a", true, 2);
    apply_fails(fixture, init_members(2, two), SR_API_MEMBER_INVALID); /* a duplicate ID */
    two[1] = member(2, "b", true, 2);
    two[1]->name = two[0]->name;
    apply_fails(fixture, init_members(2, two), SR_API_MEMBER_INVALID);
    two[1] = member(2, "b", true, 2);
    two[1]->peer_address = two[0]->peer_address;
    apply_fails(fixture, init_members(2, two), SR_API_MEMBER_INVALID);
    two[1] = member(2, "Not a zone", true, 2);
    apply_fails(fixture, init_members(2, two), SR_API_MEMBER_INVALID);
    Strongroom__MemberInfo *learner[1] = {member(1, "a", false, 2)};
    apply_fails(fixture, init_members(1, learner), SR_API_MEMBER_INVALID); /* no voter */
    apply_fails(fixture, init_members(0, NULL), SR_API_MEMBER_INVALID);
    apply_fails(fixture, init_voters(SR_MEMBERS_MAX + 1), SR_API_MEMBER_INVALID);
    applied(fixture, init_voters(SR_MEMBERS_MAX));
}

static void a_change_at_another_epoch_has_no_effect(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(3));
    apply_fails(fixture, expecting(remove_member(3), 2), SR_API_MEMBERSHIP_CHANGED);
    applied(fixture, expecting(remove_member(3), 1));
    apply_fails(fixture, expecting(remove_member(2), 1), SR_API_MEMBERSHIP_CHANGED);
    assert_membership(fixture, "epoch 2: 1 n1/a V2, 2 n2/b V2; removed 3");
}

static void members_are_kept_sorted_by_id(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__MemberInfo *ends[2] = {member(1, "a", true, 2), member(9, "b", true, 2)};
    applied(fixture, init_members(2, ends));
    applied(fixture, add_member(unjoined_member(5, true)));
    Etcdserverpb__MemberAddResponse *response =
        unpack_response(&outcomes.list[0].body, &etcdserverpb__member_add_response__descriptor);
    assert_int_equal(response->member->id, 5);
    assert_string_equal(response->member->name, "");
    assert_string_equal(response->member->peerurls[0], "https://n5.example:2380");
    assert_false(response->member->islearner);
    assert_int_equal(response->n_members, 3);
    assert_string_equal(response->members[0]->name, "n1");
    assert_string_equal(response->members[0]->clienturls[0], "https://n1.example:2379");
    assert_membership(fixture, "epoch 2: 1 n1/a V2, 5 ?/? V0, 9 n9/b V2");
}

static void a_member_slot_has_no_name_until_it_is_claimed(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__MemberInfo *slot = member(4, "d", true, 0);
    uint8_t hash[SR_TOKEN_HASH_BYTES] = {1};
    slot->token_hash = (ProtobufCBinaryData){sizeof(hash), hash};
    applied(fixture, init_voters(3));
    applied(fixture, add_member(slot));
    Etcdserverpb__MemberAddResponse *response =
        unpack_response(&outcomes.list[0].body, &etcdserverpb__member_add_response__descriptor);
    assert_string_equal(response->member->name, "");
    assert_int_equal(response->member->n_clienturls, 0);
    assert_membership(fixture, "epoch 2: 1 n1/a V2, 2 n2/b V2, 3 n3/c V2, 4 n4/d V0 token");
    applied(fixture, claim_member(member(4, "d", true, 2)));
    assert_membership(fixture, "epoch 3: 1 n1/a V2, 2 n2/b V2, 3 n3/c V2, 4 n4/d V2");
    apply_fails(fixture, claim_member(member(4, "d", true, 2)), SR_API_MEMBER_CLAIMED);
}

/* Replaces *@membership with the result of @command. */
static enum sr_api_error execute(Strongroom__Membership **membership, Strongroom__Command *command)
{
    struct sr_buf packed = {0};
    enum sr_api_error error = sr_cluster_execute(*membership, command->cluster, 1, &packed);
    if (packed.size > 0) {
        *membership = unpack_response(&packed, &strongroom__membership__descriptor);
        assert_true(sr_membership_is_valid(*membership));
    }
    sr_buf_close(&packed);
    return error;
}

static void a_reserved_slot_is_claimed_once_unless_it_is_canceled(void **state)
{
    (void)state;
    Strongroom__Membership restored = STRONGROOM__MEMBERSHIP__INIT;
    Strongroom__Membership *now = &restored;
    restored.epoch = 1;
    restored.members = (Strongroom__MemberInfo *[]){member(1, "a", true, 2)};
    restored.n_members = 1;
    restored.reserved =
        (Strongroom__MemberInfo *[]){member(2, "b", true, 0), member(3, "c", true, 0)};
    restored.n_reserved = 2;
    assert_int_equal(execute(&now, claim_member(member(2, "b", true, 2))), SR_API_NONE);
    assert_true(now->n_members == 2 && now->members[1]->voter && now->n_reserved == 1);
    assert_int_equal(execute(&now, claim_member(member(2, "b", true, 2))), SR_API_MEMBER_CLAIMED);
    assert_int_equal(execute(&now, remove_member(2)), SR_API_NONE);
    assert_int_equal(execute(&now, claim_member(member(2, "b", true, 2))), SR_API_MEMBER_NOT_FOUND);

    Strongroom__MemberInfo *replacement = member(4, "c", true, 0);
    replacement->name = text_of("n3");
    assert_int_equal(execute(&now, add_member(replacement)), SR_API_NONE);
    assert_int_equal(execute(&now, claim_member(member(3, "c", true, 2))), SR_API_MEMBER_NOT_FOUND);
}

static void a_member_slot_is_claimed_once_with_a_unique_name(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(2));
    applied(fixture, add_member(unjoined_member(4, false)));
    apply_fails(fixture, claim_member(member(5, "d", true, 2)), SR_API_MEMBER_NOT_FOUND);
    apply_fails(fixture, claim_member(member(4, "d", true, 0)), SR_API_MEMBER_INVALID);
    Strongroom__MemberInfo *duplicate = member(4, "d", true, 2);
    duplicate->name = text_of("n1");
    apply_fails(fixture, claim_member(duplicate), SR_API_MEMBER_NAME_EXISTS);
    Strongroom__MemberInfo *claimant = member(4, "d", true, 2);
    claimant->peer_address = text_of("elsewhere.example:1");
    applied(fixture, claim_member(claimant));
    /* A claim changes neither the member's voter status nor its peer address. */
    assert_membership(fixture, "epoch 3: 1 n1/a V2, 2 n2/b V2, 4 n4/d L2");
    apply_fails(fixture, update_member(1, "n4.example:2380"), SR_API_PEER_URL_EXISTS);
}

/* The response may be lost, so a node may repeat its claim until it has published its
 * attributes. */
static void a_claim_can_be_repeated_with_the_same_token(void **state)
{
    struct fixture *fixture = *state;
    uint8_t hashes[2][SR_TOKEN_HASH_BYTES] = {{1}, {2}};
    Strongroom__MemberInfo *mine = member(4, "d", true, 2);
    Strongroom__MemberInfo *other = member(4, "d", true, 2);
    mine->token_hash = (ProtobufCBinaryData){SR_TOKEN_HASH_BYTES, hashes[0]};
    other->token_hash = (ProtobufCBinaryData){SR_TOKEN_HASH_BYTES, hashes[1]};
    applied(fixture, init_voters(2));
    applied(fixture, add_member(unjoined_member(4, true)));
    applied(fixture, claim_member(mine));
    assert_membership(fixture, "epoch 3: 1 n1/a V2, 2 n2/b V2, 4 n4/d V2 token");
    applied(fixture, claim_member(mine));
    assert_membership(fixture, "epoch 3: 1 n1/a V2, 2 n2/b V2, 4 n4/d V2 token");
    apply_fails(fixture, claim_member(other), SR_API_MEMBER_CLAIMED);
    apply_fails(fixture, claim_member(member(4, "d", true, 2)), SR_API_MEMBER_CLAIMED);
    applied(fixture, publish_member(member(4, "d", true, 2)));
    assert_membership(fixture, "epoch 4: 1 n1/a V2, 2 n2/b V2, 4 n4/d V2");
    apply_fails(fixture, claim_member(mine), SR_API_MEMBER_CLAIMED);
}

static void invalid_additions_are_rejected(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__MemberInfo *bad = unjoined_member(4, true);
    applied(fixture, init_voters(3));
    apply_fails(fixture, add_member(unjoined_member(3, true)), SR_API_MEMBER_EXISTS);
    bad->peer_address = text_of("n1.example:2380");
    apply_fails(fixture, add_member(bad), SR_API_PEER_URL_EXISTS);
    bad = member(4, "d", true, 0);
    bad->name = text_of("n1");
    apply_fails(fixture, add_member(bad), SR_API_MEMBER_NAME_EXISTS);
    apply_fails(fixture, add_member(unjoined_member(0, true)), SR_API_MEMBER_INVALID);
    apply_fails(fixture, add_member(member(4, "d", true, 2)), SR_API_MEMBER_INVALID);
    bad = unjoined_member(4, true);
    bad->peer_address = text_of("no-port");
    apply_fails(fixture, add_member(bad), SR_API_MEMBER_INVALID);
    bad = unjoined_member(4, true);
    bad->token_hash = data_of("short");
    apply_fails(fixture, add_member(bad), SR_API_MEMBER_INVALID);
    applied(fixture, remove_member(2));
    apply_fails(fixture, add_member(unjoined_member(2, true)), SR_API_MEMBER_REMOVED);
}

static void the_counts_are_bounded(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(3));
    applied(fixture, add_member(unjoined_member(10, false)));
    apply_fails(fixture, add_member(unjoined_member(11, false)), SR_API_TOO_MANY_LEARNERS);
    for (uint64_t id = 20; sr_store_membership_epoch(fixture->store) < SR_MEMBERS_MAX - 2; id++) {
        applied(fixture, add_member(unjoined_member(id, true)));
    }
    apply_fails(fixture, add_member(unjoined_member(40, true)), SR_API_TOO_MANY_MEMBERS);
    applied(fixture, remove_member(10));
    applied(fixture, add_member(unjoined_member(40, true)));
}

static void the_last_voter_cannot_be_removed(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(2));
    applied(fixture, add_member(unjoined_member(4, false)));
    apply_fails(fixture, remove_member(9), SR_API_MEMBER_NOT_FOUND);
    applied(fixture, remove_member(1));
    apply_fails(fixture, remove_member(1), SR_API_MEMBER_NOT_FOUND);
    apply_fails(fixture, remove_member(2), SR_API_NOT_ENOUGH_STARTED);
    applied(fixture, promote_member(4));
    applied(fixture, remove_member(2));
    Etcdserverpb__MemberRemoveResponse *response =
        unpack_response(&outcomes.list[0].body, &etcdserverpb__member_remove_response__descriptor);
    assert_int_equal(response->n_members, 1);
    assert_int_equal(response->members[0]->id, 4);
    assert_membership(fixture, "epoch 5: 4 ?/? V0; removed 1 2");
}

static void promotion_is_for_learners(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(1));
    apply_fails(fixture, promote_member(1), SR_API_NOT_A_LEARNER);
    apply_fails(fixture, promote_member(2), SR_API_MEMBER_NOT_FOUND);
    applied(fixture, add_member(unjoined_member(4, false)));
    applied(fixture, promote_member(4));
    Etcdserverpb__MemberPromoteResponse *response =
        unpack_response(&outcomes.list[0].body, &etcdserverpb__member_promote_response__descriptor);
    assert_false(response->members[1]->islearner);
    apply_fails(fixture, promote_member(4), SR_API_NOT_A_LEARNER);
}

static Strongroom__Command *publish_region(uint64_t id, const char *region)
{
    Strongroom__MemberInfo *record = in_region(id, region, false);
    record->feature_level = 2;
    return publish_member(record);
}

static void a_standby_is_not_a_learner(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(1));
    apply_fails(fixture, add_member(in_region(2, "", true)), SR_API_MEMBER_INVALID);
    apply_fails(fixture, add_member(in_region(2, "Not a region", false)), SR_API_MEMBER_INVALID);
    Strongroom__MemberInfo *both = in_region(2, "west", true);
    both->voter = true;
    apply_fails(fixture, add_member(both), SR_API_MEMBER_INVALID);
    applied(fixture, add_member(in_region(2, "west", true)));
    applied(fixture, add_member(unjoined_member(3, false)));
    applied(fixture, add_member(in_region(4, "west", true)));
    apply_fails(fixture, add_member(unjoined_member(5, false)), SR_API_TOO_MANY_LEARNERS);
    apply_fails(fixture, promote_member(2), SR_API_MEMBER_IS_STANDBY);
    apply_fails(fixture, publish_region(2, "north"), SR_API_REGION_NOT_ALLOWED);
    applied(fixture, publish_region(2, ""));
    assert_membership(fixture, "epoch 5: 1 n1/a V2, 2 n2/a S2, 3 ?/? L0, 4 n4/a S0");
}

static void a_switchover_swaps_the_roles_of_two_regions(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__MemberInfo *members[] = {in_region(1, "", false), in_region(2, "east", false),
                                         in_region(3, "west", true), in_region(4, "north", true),
                                         member(5, "a", false, 0)};
    applied(fixture, init_members(5, members));
    apply_fails(fixture, switchover("west"), SR_API_MEMBER_NO_REGION); /* n1 has no region */
    applied(fixture, publish_region(1, "east"));
    apply_fails(fixture, switchover("south"), SR_API_REGION_NO_STANDBY);
    apply_fails(fixture, switchover(""), SR_API_REGION_NO_STANDBY);
    for (int i = 0; i < 2; i++) {
        applied(fixture, switchover("west"));
        assert_membership(fixture,
                          "epoch 3: 1 n1/a S2, 2 n2/a S0, 3 n3/a V0, 4 n4/a S0, 5 n5/a L0");
    }
    applied(fixture, switchover("east"));
    assert_membership(fixture, "epoch 4: 1 n1/a V2, 2 n2/a V0, 3 n3/a S0, 4 n4/a S0, 5 n5/a L0");
}

static void a_promotion_replaces_the_members_and_skips_revisions(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__MemberInfo *members[] = {in_region(1, "east", false), in_region(2, "west", true),
                                         in_region(3, "west", true), in_region(4, "west", true),
                                         in_region(5, "north", true)};
    applied(fixture, init_members(5, members));
    applied(fixture, raise_alarm(4, ETCDSERVERPB__ALARM_TYPE__CORRUPT));
    int64_t last = applied(fixture, put_text("a", "1"));
    Strongroom__Command *command = promotion_of_west(fixture);
    command->cluster->promotion->promotions[0]->last_index--;
    apply_fails(fixture, command, SR_API_PROMOTION_INVALID);
    command = promotion_of_west(fixture);
    command->cluster->promotion->promotions[0]->region = text_of("south");
    apply_fails(fixture, command, SR_API_PROMOTION_INVALID); /* it would have no voter */

    assert_int_equal(applied(fixture, promotion_of_west(fixture)), last + 1000000000);
    apply_fails(fixture, promotion_of_west(fixture), SR_API_PROMOTION_INVALID); /* not again */
    assert_int_equal(applied(fixture, put_text("a", "2")), last + 1000000001);
    assert_membership(fixture, "epoch 3: 2 n2/a V0, 3 n3/a V0, 5 n5/a S0; removed 1 4");
}

static void an_address_is_changed(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(2));
    apply_fails(fixture, update_member(3, "a:1"), SR_API_MEMBER_NOT_FOUND);
    apply_fails(fixture, update_member(1, "a:0"), SR_API_MEMBER_URLS_INVALID);
    apply_fails(fixture, update_member(1, "n2.example:2380"), SR_API_PEER_URL_EXISTS);
    applied(fixture, update_member(1, "[fd00::1]:2380"));
    Etcdserverpb__MemberUpdateResponse *response =
        unpack_response(&outcomes.list[0].body, &etcdserverpb__member_update_response__descriptor);
    assert_string_equal(response->members[0]->peerurls[0], "https://[fd00::1]:2380");
    assert_true(sr_store_membership_epoch(fixture->store) == 2);
    applied(fixture, update_member(1, "[fd00::1]:2380"));
    assert_true(sr_store_membership_epoch(fixture->store) == 2); /* the address is unchanged */
}

static void a_member_publishes_its_attributes(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(2));
    applied(fixture, publish_member(member(1, "a", true, 2)));
    assert_true(sr_store_membership_epoch(fixture->store) == 1); /* nothing new */
    applied(fixture, publish_member(member(1, "z", false, 3)));
    /* A member cannot change its own voter status. */
    assert_membership(fixture, "epoch 2: 1 n1/z V3, 2 n2/b V2");
    Strongroom__MemberInfo *renamed = member(1, "z", true, 3);
    renamed->name = text_of("other");
    apply_fails(fixture, publish_member(renamed), SR_API_MEMBER_INVALID);
    apply_fails(fixture, publish_member(member(1, "z", true, 0)), SR_API_MEMBER_INVALID);
    apply_fails(fixture, publish_member(member(7, "z", true, 2)), SR_API_MEMBER_NOT_FOUND);
    Strongroom__MemberInfo *moved = member(1, "z", true, 3);
    moved->client_urls[0] = text_of("https://new.example:2379");
    applied(fixture, publish_member(moved));
    assert_true(sr_store_membership_epoch(fixture->store) == 3);
}

static void the_level_of_the_cluster_never_falls(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(2));
    applied(fixture, add_member(unjoined_member(4, false)));
    applied(fixture, publish_member(member(1, "a", true, 3)));
    applied(fixture, publish_member(member(1, "a", true, 2))); /* a downgrade in time */
    apply_fails(fixture, publish_member(member(1, "a", true, 1)), SR_API_MEMBER_INVALID);
    apply_fails(fixture, claim_member(member(4, "d", true, 1)), SR_API_MEMBER_INVALID);
    assert_int_equal(sr_store_feature_level(fixture->store), 2);
}

static uint64_t recorded_incarnation(struct fixture *fixture, uint64_t id)
{
    uint64_t found = 0;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(fixture->store);
    for (size_t i = 0; i < membership->n_members; i++) {
        found = membership->members[i]->id == id ? membership->members[i]->incarnation : found;
    }
    return found;
}

static Strongroom__MemberInfo *with_incarnation(Strongroom__MemberInfo *of, uint64_t incarnation)
{
    of->incarnation = incarnation;
    return of;
}

static void the_incarnation_of_a_member_never_changes(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(3));
    applied(fixture, publish_member(with_incarnation(member(2, "b", true, 4), 7)));
    apply_fails(fixture, publish_member(with_incarnation(member(2, "b", true, 4), 8)),
                SR_API_MEMBER_CLAIMED);
    applied(fixture, publish_member(member(2, "d", true, 4))); /* without an incarnation */
    assert_int_equal(recorded_incarnation(fixture, 2), 7);
    apply_fails(fixture, add_member(with_incarnation(member(4, "a", true, 0), 9)),
                SR_API_MEMBER_INVALID);
    applied(fixture, add_member(unjoined_member(4, true)));
    apply_fails(fixture, claim_member(with_incarnation(member(4, "a", true, 4), 9)),
                SR_API_MEMBER_INVALID);
}

static void a_removed_member_is_listed_as_leaving(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(3));
    applied(fixture, add_member(unjoined_member(4, true)));
    applied(fixture, remove_member(4)); /* it never joined, so it is not listed as leaving */
    applied(fixture, remove_member(3));
    Etcdserverpb__MemberRemoveResponse *response =
        unpack_response(&outcomes.list[0].body, &etcdserverpb__member_remove_response__descriptor);
    assert_int_equal(response->n_members, 2);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    const Strongroom__Membership *membership = sr_store_membership(fixture->store);
    assert_int_equal(membership->n_members, 2);
    assert_int_equal(membership->n_leaving, 1);
    assert_int_equal(membership->leaving[0]->id, 3);
    assert_string_equal(membership->leaving[0]->name, "n3");
    assert_true(membership->leaving[0]->peer_address[0] != 0);
    sr_shared_unref(membership);
}

static void the_list_of_leaving_members_is_bounded(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(1));
    for (uint64_t id = 100; id <= 100 + SR_MEMBERS_MAX; id++) {
        applied(fixture, add_member(unjoined_member(id, true)));
        applied(fixture, publish_member(member(id, "b", true, 4)));
        applied(fixture, remove_member(id));
    }
    const Strongroom__Membership *membership = sr_store_membership(fixture->store);
    assert_int_equal(membership->n_leaving, SR_MEMBERS_MAX);
    assert_int_equal(membership->leaving[0]->id, 101);
    assert_int_equal(membership->leaving[SR_MEMBERS_MAX - 1]->id, 100 + SR_MEMBERS_MAX);
    sr_shared_unref(membership);
}

static void the_oldest_removed_ids_are_evicted(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(1));
    for (uint64_t id = 100; id < 100 + SR_REMOVED_MAX + 2; id++) {
        applied(fixture, add_member(unjoined_member(id, true)));
        applied(fixture, remove_member(id));
    }
    const Strongroom__Membership *membership = sr_store_membership(fixture->store);
    assert_int_equal(membership->n_removed, SR_REMOVED_MAX);
    assert_int_equal(membership->removed[0], 102);
    assert_int_equal(membership->removed[SR_REMOVED_MAX - 1], 100 + SR_REMOVED_MAX + 1);
    sr_shared_unref(membership);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    apply_fails(fixture, add_member(unjoined_member(102, true)), SR_API_MEMBER_REMOVED);
}

/* ---- Alarms ---- */

static const Etcdserverpb__AlarmResponse *alarm_response(void)
{
    return unpack_response(&outcomes.list[0].body, &etcdserverpb__alarm_response__descriptor);
}

static void alarms_are_raised_and_cleared(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(3));
    applied(fixture, raise_alarm(2, CORRUPT));
    assert_int_equal(alarm_response()->n_alarms, 1);
    assert_int_equal(alarm_response()->alarms[0]->memberid, 2);
    applied(fixture, raise_alarm(2, CORRUPT));
    assert_int_equal(alarm_response()->n_alarms, 1);
    applied(fixture, raise_alarm(1, NO_SPACE));
    applied(fixture, raise_alarm(2, NO_SPACE));
    assert_membership(fixture,
                      "epoch 4: 1 n1/a V2, 2 n2/b V2, 3 n3/c V2; alarms 1:1@4 2:1@5 2:2@2");
    applied(fixture, clear_alarm(2, CORRUPT));
    assert_int_equal(alarm_response()->n_alarms, 1);
    applied(fixture, clear_alarm(2, CORRUPT));
    assert_null(alarm_response()->alarms);
    apply_fails(fixture, raise_alarm(1, 3), SR_API_ALARM_INVALID);
    apply_fails(fixture, raise_alarm(1, 0), SR_API_ALARM_INVALID);
    apply_fails(fixture, clear_alarm(1, 9), SR_API_ALARM_INVALID);
    apply_fails(fixture, raise_alarm(7, CORRUPT), SR_API_MEMBER_NOT_FOUND);
    applied(fixture, remove_member(2));
    assert_membership(fixture, "epoch 6: 1 n1/a V2, 3 n3/c V2; removed 2; alarms 1:1@4");
}

static void an_index_in_an_alarm_is_kept(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__Command *command = raise_alarm(1, CORRUPT);
    command->cluster->raise->index = 77;
    applied(fixture, init_voters(1));
    applied(fixture, command);
    assert_membership(fixture, "epoch 2: 1 n1/a V2; alarms 1:2@77");
}

static void corruption_of_a_majority_stops_all_changes(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(3));
    applied(fixture, put_text("k", "v"));
    applied(fixture, raise_alarm(2, CORRUPT));
    applied(fixture, raise_alarm(3, CORRUPT));
    assert_int_equal(sr_store_alarms(fixture->store), SR_ALARM_CORRUPT);
    apply_fails(fixture, put_text("k", "w"), SR_API_CORRUPT);
    apply_fails(fixture, del(delete_request("k", "")), SR_API_CORRUPT);
    apply_fails(fixture, txn(txn_request()), SR_API_CORRUPT);
    apply_fails(fixture, compact(1), SR_API_CORRUPT);
    assert_string_equal(pair_of(fixture, "k"), "k=v 2/2/1");
    applied(fixture, remove_member(2)); /* removing the corrupt member clears the alarm */
    applied(fixture, remove_member(3));
    assert_int_equal(sr_store_alarms(fixture->store), 0);
    applied(fixture, put_text("k", "w"));
}

static void no_space_of_a_majority_stops_puts(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(3));
    applied(fixture, put_text("k", "v"));
    applied(fixture, raise_alarm(3, NO_SPACE));
    applied(fixture, put_text("k", "w")); /* a majority still has space */
    applied(fixture, raise_alarm(1, NO_SPACE));
    assert_int_equal(sr_store_alarms(fixture->store),
                     SR_ALARM_NO_SPACE | SR_ALARM_NO_PUTS | SR_ALARM_NO_AUDITED_READS);
    Strongroom__Command *only_puts = raise_alarm(1, NO_SPACE);
    only_puts->cluster->raise->has_space_for_reads = true;
    applied(fixture, only_puts);
    assert_int_equal(sr_store_alarms(fixture->store), SR_ALARM_NO_SPACE | SR_ALARM_NO_PUTS);
    apply_fails(fixture, put_text("k", "w"), SR_API_NO_SPACE);
    apply_fails(fixture, txn(otherwise(txn_request(), op_put(put_request("k", "w")))),
                SR_API_NO_SPACE);
    applied(fixture, del(delete_request("k", "")));
    applied(fixture, compact(2));
    applied(fixture, clear_alarm(3, NO_SPACE));
    assert_int_equal(sr_store_alarms(fixture->store), SR_ALARM_NO_SPACE);
    applied(fixture, put_text("k", "w"));
}

/* A rejection caused by an alarm is not deduplicated, so a retry can succeed later. */
static void an_alarm_error_is_not_deduplicated(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(1));
    int64_t first = applied(fixture, with_id(put_text("a", "1"), 1));
    applied(fixture, raise_alarm(1, CORRUPT));
    apply_fails(fixture, with_id(put_text("b", "1"), 2), SR_API_CORRUPT);
    assert_int_equal(applied(fixture, with_id(put_text("a", "1"), 1)),
                     first); /* applied before the alarm */
    applied(fixture, clear_alarm(1, CORRUPT));
    applied(fixture, with_id(put_text("b", "1"), 2));
    assert_string_equal(pair_of(fixture, "b"), "b=1 3/3/1");
}

static void a_member_detects_its_own_corrupt_alarm(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__MemberInfo *two[2] = {member(FIXTURE_MEMBER, "a", true, 2),
                                      member(0xa2, "b", true, 2)};
    applied(fixture, init_members(2, two));
    applied(fixture, raise_alarm(FIXTURE_MEMBER, CORRUPT));
    assert_int_equal(sr_store_alarms(fixture->store), SR_ALARM_CORRUPT | SR_ALARM_CORRUPT_HERE);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    assert_int_equal(sr_store_alarms(fixture->store), SR_ALARM_CORRUPT | SR_ALARM_CORRUPT_HERE);
}

/* ---- Consistency check ---- */

static void a_check_records_the_hash_at_its_log_position(void **state)
{
    struct fixture *fixture = *state;
    struct sr_store_check check;
    struct sr_buf batch = {0};
    struct sr_err err = {0};
    uint8_t hash[32];
    int64_t revision = 0;
    uint64_t index = 0;
    sr_store_last_check(fixture->store, &check);
    assert_int_equal(check.index, 0);
    applied(fixture, put_text("a", "1"));
    sr_store_state_hash(fixture->store, hash, &revision, &index);
    batch_add(&batch, consistency_check());
    batch_add(&batch, put_text("b", "2"));
    fixture_ok(apply_batch(fixture, &batch, &err), &err);
    sr_buf_close(&batch);
    sr_store_last_check(fixture->store, &check);
    assert_int_equal(check.index, index + 1);
    assert_int_equal(check.revision, revision);
    /* The check itself changed nothing. */
    assert_membership(fixture, "epoch 0:");
    /* The put after it in the same batch is not covered. */
    memcpy(hash, check.hash, sizeof(hash));
    applied(fixture, consistency_check());
    sr_store_last_check(fixture->store, &check);
    assert_memory_not_equal(check.hash, hash, sizeof(hash));
}

static void a_check_covers_the_system_records(void **state)
{
    struct fixture *fixture = *state;
    struct sr_store_check checks[3];
    applied(fixture, init_voters(3));
    for (size_t i = 0; i < 3; i++) {
        struct sr_system_record **membership = &fixture->store->system_records[SR_SYSTEM_USERS];
        *membership =
            i == 2 ? sr_system_record_new(sr_bytes_of(""), NULL) : NULL; /* not through a command */
        applied(fixture, consistency_check());
        sr_store_last_check(fixture->store, &checks[i]);
    }
    assert_memory_equal(checks[1].hash, checks[0].hash, sizeof(checks[0].hash));
    assert_memory_not_equal(checks[2].hash, checks[0].hash, sizeof(checks[0].hash));
}

static void the_membership_survives_a_restart(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(3));
    fixture_flush(fixture);
    applied(fixture, add_member(unjoined_member(4, true)));
    assert_true(sr_store_freeze(fixture->store, true));
    applied(fixture, remove_member(1)); /* in the next memtable, so not flushed below */
    struct sr_err err = {0};
    fixture_ok(sr_store_flush(fixture->store, &err), &err);
    fixture_reopen(fixture);
    assert_membership(fixture, "epoch 2: 1 n1/a V2, 2 n2/b V2, 3 n3/c V2, 4 ?/? V0");
    applied(fixture, remove_member(1));
    fixture_flush(fixture);
    fixture_reopen(fixture);
    assert_membership(fixture, "epoch 3: 2 n2/b V2, 3 n3/c V2, 4 ?/? V0; removed 1");
}

/* The state hash after a put and @command. */
static void hash_with(const Strongroom__Command *command, uint8_t ret_hash[32])
{
    struct fixture fixture;
    int64_t revision = 0;
    uint64_t index = 0;
    fixture_init(&fixture);
    fixture_open(&fixture);
    (void)apply(&fixture, init_voters(3));
    (void)apply(&fixture, put_text("k", "v"));
    (void)apply(&fixture, command);
    sr_store_state_hash(fixture.store, ret_hash, &revision, &index);
    assert_int_equal(revision, 2); /* no revision is created */
    fixture_close(&fixture);
}

static void the_state_hash_covers_the_membership(void **state)
{
    (void)state;
    uint8_t removed[32];
    uint8_t again[32];
    uint8_t other[32];
    uint8_t none[32];
    hash_with(remove_member(1), removed);
    hash_with(remove_member(1), again);
    hash_with(remove_member(2), other);
    hash_with(consistency_check(), none);
    assert_memory_equal(removed, again, 32);
    assert_memory_not_equal(removed, other, 32);
    assert_memory_not_equal(removed, none, 32);
    commands_reset();
}

/* ---- Versions ---- */

static void an_unsupported_feature_level_fails_the_store(void **state)
{
    struct fixture *fixture = *state;
    struct sr_buf batch = {0};
    struct sr_err err = {0};
    sr_store_close(fixture->store);
    fixture->options.feature_level = 1;
    fixture_open(fixture);
    Strongroom__MemberInfo *members[] = {member(1, "a", true, 1), member(2, "b", true, 2)};
    applied(fixture, init_members(2, members));
    assert_int_equal(sr_store_feature_level(fixture->store), 1);
    applied(fixture, publish_member(member(1, "a", true, 2)));
    assert_int_equal(sr_store_feature_level(fixture->store), 2);
    batch_add(&batch, put_text("a", "1"));
    assert_int_equal(apply_batch(fixture, &batch, &err), SR_FORMAT);
    assert_non_null(strstr(err.text, "feature level is 2"));
    assert_int_equal(sr_store_failure(fixture->store, &err), SR_FORMAT);
    sr_buf_close(&batch);
}

static void a_command_with_unknown_fields_fails_the_store(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__Command *command = remove_member(3);
    uint8_t value[] = {1};
    ProtobufCMessageUnknownField unknown = {
        .tag = 99, .wire_type = PROTOBUF_C_WIRE_TYPE_VARINT, .len = 1, .data = value};
    struct sr_buf batch = {0};
    struct sr_err err = {0};
    applied(fixture, init_voters(3));
    command->cluster->base.n_unknown_fields = 1;
    command->cluster->base.unknown_fields = &unknown;
    batch_add(&batch, command);
    assert_int_equal(apply_batch(fixture, &batch, &err), SR_FORMAT);
    assert_non_null(strstr(err.text, "unknown to this version"));
    sr_buf_close(&batch);
}

static void an_empty_command_has_no_effect(void **state)
{
    struct fixture *fixture = *state;
    struct sr_buf batch = {0};
    struct sr_err err = {0};
    batch_add(&batch, cluster_command(STRONGROOM__CLUSTER_CHANGE__CHANGE__NOT_SET));
    fixture_ok(apply_batch(fixture, &batch, &err), &err);
    assert_int_equal(outcomes.count, 0);
    sr_buf_close(&batch);
}

/* Only a faulty member can choose the ID. An invalid membership would stop every node. */
static void a_leaving_member_is_not_added_again_after_its_id_is_evicted(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(3));
    applied(fixture, remove_member(3));
    for (uint64_t id = 100; id < 100 + SR_REMOVED_MAX; id++) {
        applied(fixture, add_member(unjoined_member(id, true)));
        applied(fixture, remove_member(id));
    }
    apply_fails(fixture, add_member(unjoined_member(3, true)), SR_API_MEMBER_INVALID);
    applied(fixture, add_member(unjoined_member(4, true)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        commands_test(there_is_no_membership_at_first),
        commands_test(only_the_first_init_counts),
        commands_test(every_member_of_an_init_is_validated),
        commands_test(a_change_at_another_epoch_has_no_effect),
        commands_test(members_are_kept_sorted_by_id),
        commands_test(a_member_slot_has_no_name_until_it_is_claimed),
        commands_test(a_member_slot_is_claimed_once_with_a_unique_name),
        commands_test(a_reserved_slot_is_claimed_once_unless_it_is_canceled),
        commands_test(a_claim_can_be_repeated_with_the_same_token),
        commands_test(invalid_additions_are_rejected),
        commands_test(the_counts_are_bounded),
        commands_test(the_last_voter_cannot_be_removed),
        commands_test(promotion_is_for_learners),
        commands_test(a_standby_is_not_a_learner),
        commands_test(a_switchover_swaps_the_roles_of_two_regions),
        commands_test(a_promotion_replaces_the_members_and_skips_revisions),
        commands_test(an_address_is_changed),
        commands_test(a_member_publishes_its_attributes),
        commands_test(the_level_of_the_cluster_never_falls),
        commands_test(the_incarnation_of_a_member_never_changes),
        commands_test(a_removed_member_is_listed_as_leaving),
        commands_test(the_list_of_leaving_members_is_bounded),
        commands_test(the_oldest_removed_ids_are_evicted),
        commands_test(alarms_are_raised_and_cleared),
        commands_test(an_index_in_an_alarm_is_kept),
        commands_test(corruption_of_a_majority_stops_all_changes),
        commands_test(no_space_of_a_majority_stops_puts),
        commands_test(an_alarm_error_is_not_deduplicated),
        commands_test(a_member_detects_its_own_corrupt_alarm),
        commands_test(a_check_records_the_hash_at_its_log_position),
        commands_test(a_check_covers_the_system_records),
        commands_test(the_membership_survives_a_restart),
        cmocka_unit_test(the_state_hash_covers_the_membership),
        commands_test(an_unsupported_feature_level_fails_the_store),
        commands_test(a_command_with_unknown_fields_fails_the_store),
        commands_test(an_empty_command_has_no_effect),
        commands_test(a_leaving_member_is_not_added_again_after_its_id_is_evicted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
