/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the commands of a repair, and which CORRUPT alarms stop the writes of the cluster.
 */
#include "tests/unit/storage/cluster_commands.h"

#include "proto/command.h"
#include "proto/member.h"

enum { CORRUPT = ETCDSERVERPB__ALARM_TYPE__CORRUPT };

static uint8_t key[SR_REPAIR_KEY_BYTES] = {7};
static uint8_t claim_hash[SR_TOKEN_HASH_BYTES] = {9};

static Strongroom__Command *set_key(uint64_t id, size_t size)
{
    Strongroom__Command *command = cluster_command(STRONGROOM__CLUSTER_CHANGE__CHANGE_REPAIR_KEY);
    Strongroom__MemberRepairKey *change = commands_alloc(sizeof(*change));
    strongroom__member_repair_key__init(change);
    change->id = id;
    change->repair_key = (ProtobufCBinaryData){size, key};
    command->cluster->repair_key = change;
    return command;
}

static Strongroom__Command *withdraw_keys(void)
{
    static Strongroom__RepairKeyWithdrawal withdrawal = STRONGROOM__REPAIR_KEY_WITHDRAWAL__INIT;
    Strongroom__Command *command =
        cluster_command(STRONGROOM__CLUSTER_CHANGE__CHANGE_WITHDRAW_REPAIR_KEYS);
    command->cluster->withdraw_repair_keys = &withdrawal;
    return command;
}

static Strongroom__Command *set_skipped(uint64_t id, bool was_skipped)
{
    Strongroom__Command *command = cluster_command(STRONGROOM__CLUSTER_CHANGE__CHANGE_SKIPPED);
    Strongroom__MemberSkipped *change = commands_alloc(sizeof(*change));
    strongroom__member_skipped__init(change);
    change->id = id;
    change->was_skipped = was_skipped;
    command->cluster->skipped = change;
    return command;
}

/* Gives the member "n1", which has the ID @removed, the ID @id. */
static Strongroom__Command *repair(uint64_t removed, uint64_t id)
{
    Strongroom__Command *command = cluster_command(STRONGROOM__CLUSTER_CHANGE__CHANGE_REPAIR);
    Strongroom__MemberRepair *change = commands_alloc(sizeof(*change));
    strongroom__member_repair__init(change);
    change->id = id;
    change->name = text_of("n1");
    change->token_hash = (ProtobufCBinaryData){sizeof(claim_hash), claim_hash};
    change->repair = commands_alloc(sizeof(*change->repair));
    strongroom__repair__init(change->repair);
    change->repair->removed = removed;
    change->repair->cause = STRONGROOM__REPAIR__CAUSE__EMPTY;
    change->repair->time_ms = 1234;
    command->cluster->repair = change;
    return command;
}

static Strongroom__Command *verify(uint64_t id)
{
    Strongroom__Command *command =
        cluster_command(STRONGROOM__CLUSTER_CHANGE__CHANGE_REPAIR_VERIFIED);
    command->cluster->repair_verified = id;
    return command;
}

/* Returns what the node "n1" reports about itself. */
static Strongroom__MemberInfo *first_node(uint64_t id, uint64_t incarnation)
{
    Strongroom__MemberInfo *record = member(1, "a", true, 2);
    record->id = id;
    record->incarnation = incarnation;
    return record;
}

static struct fixture *repairable_cluster(void **state)
{
    applied(*state, init_voters(3));
    applied(*state, set_key(1, sizeof(key)));
    return *state;
}

/* Three voters, of which the last keeps the cluster at feature level 1. */
static Strongroom__Command *init_level_1(void)
{
    Strongroom__Command *command = init_voters(3);
    command->cluster->init->members[2]->feature_level = 1;
    return command;
}

/* ---- Repair keys ---- */

static void a_repair_key_is_registered_and_withdrawn(void **state)
{
    struct fixture *fixture = repairable_cluster(state);
    applied(fixture, set_key(1, sizeof(key)));
    assert_int_equal(sr_store_membership_epoch(fixture->store), 2);
    apply_fails(fixture, set_key(1, sizeof(key) - 1), SR_API_MEMBER_INVALID);
    apply_fails(fixture, set_key(4, sizeof(key)), SR_API_MEMBER_NOT_FOUND);
    applied(fixture, set_key(1, 0));
    apply_fails(fixture, repair(1, 7), SR_API_MEMBER_INVALID);
}

static void all_repair_keys_are_withdrawn_in_one_step(void **state)
{
    struct fixture *fixture = repairable_cluster(state);
    applied(fixture, set_key(3, sizeof(key)));
    applied(fixture, withdraw_keys());
    applied(fixture, withdraw_keys()); /* changes nothing */
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(fixture->store);
    assert_int_equal(membership->epoch, 4);
    for (size_t i = 0; i < membership->n_members; i++) {
        assert_int_equal(membership->members[i]->repair_key.len, 0);
    }
}

static void a_vacant_slot_gets_no_repair_key(void **state)
{
    struct fixture *fixture = repairable_cluster(state);
    Strongroom__MemberInfo *slot = unjoined_member(4, true);
    slot->repair_key = (ProtobufCBinaryData){sizeof(key), key};
    apply_fails(fixture, add_member(slot), SR_API_MEMBER_INVALID);
    applied(fixture, add_member(unjoined_member(4, true)));
    apply_fails(fixture, set_key(4, sizeof(key)), SR_API_MEMBER_NOT_FOUND);
}

static void level_1_has_no_repairs(void **state)
{
    applied(*state, init_level_1());
    apply_fails(*state, set_key(1, sizeof(key)), SR_API_MEMBER_INVALID);
    apply_fails(*state, set_skipped(1, true), SR_API_MEMBER_INVALID);
    apply_fails(*state, repair(1, 7), SR_API_MEMBER_INVALID);
}

static bool allows_standby(const Strongroom__Command *command, uint64_t standby)
{
    uint8_t packed[256];
    assert_true(strongroom__command__get_packed_size(command) <= sizeof(packed));
    return sr_command_allows_standby(
        (struct sr_bytes){packed, strongroom__command__pack(command, packed)}, standby);
}

static void a_standby_may_only_set_its_own_key(void **state)
{
    (void)state;
    assert_true(allows_standby(set_key(1, sizeof(key)), 1));
    assert_false(allows_standby(set_key(2, sizeof(key)), 1));
    assert_false(allows_standby(withdraw_keys(), 1));
    assert_false(allows_standby(repair(1, 7), 1));
    assert_false(allows_standby(verify(1), 1));
}

/* ---- Repairs ---- */

static void a_repair_replaces_the_id_in_one_step(void **state)
{
    struct fixture *fixture = repairable_cluster(state);
    applied(fixture, publish_member(first_node(1, 55)));
    applied(fixture, raise_alarm(1, CORRUPT));
    applied(fixture, repair(1, 7));
    fixture_flush(fixture);
    fixture_reopen(fixture);
    assert_membership(fixture, "epoch 5: 2 n2/b V2, 3 n3/c V2, 7 n1/a V2 token; removed 1");
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(fixture->store);
    const Strongroom__MemberInfo *successor = sr_cluster_member(membership, 7);
    assert_string_equal(successor->peer_address, "n1.example:2380");
    assert_int_equal(successor->incarnation, 0);
    assert_memory_equal(successor->repair_key.data, key, sizeof(key));
    assert_true(sr_member_is_under_repair(successor));
    assert_int_equal(sr_member_find_repair(successor, 1)->time_ms, 1234);
    assert_int_equal(membership->leaving[0]->id, 1);
    apply_fails(fixture, repair(1, 8), SR_API_MEMBER_NOT_FOUND);
    apply_fails(fixture, publish_member(first_node(1, 55)), SR_API_MEMBER_NOT_FOUND);
}

static void the_new_id_can_be_claimed_again_until_it_is_published(void **state)
{
    struct fixture *fixture = repairable_cluster(state);
    Strongroom__MemberInfo *claim = first_node(7, 0);
    applied(fixture, repair(1, 7));
    claim->token_hash = (ProtobufCBinaryData){sizeof(key), key};
    apply_fails(fixture, claim_member(claim), SR_API_MEMBER_CLAIMED);
    claim->token_hash.data = claim_hash;
    applied(fixture, claim_member(claim));
    applied(fixture, publish_member(first_node(7, 56)));
    apply_fails(fixture, claim_member(claim), SR_API_MEMBER_CLAIMED);
    applied(fixture, repair(7, 8)); /* the publication has kept the repair key */
}

static void an_invalid_repair_changes_nothing(void **state)
{
    struct fixture *fixture = repairable_cluster(state);
    Strongroom__Command *invalid[] = {repair(1, 0), repair(1, 7), repair(1, 7), repair(1, 7),
                                      repair(1, 7)};
    invalid[1]->cluster->repair->repair = NULL;
    invalid[2]->cluster->repair->repair->is_verified = true;
    invalid[3]->cluster->repair->token_hash.len = 0;
    invalid[4]->cluster->repair->name = text_of("n2");
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        apply_fails(fixture, invalid[i], SR_API_MEMBER_INVALID);
    }
    applied(fixture, remove_member(3));
    for (uint64_t used = 1; used <= 3; used++) {
        apply_fails(fixture, repair(1, used), SR_API_MEMBER_EXISTS);
    }
    apply_fails(fixture, expecting(repair(1, 7), 2), SR_API_MEMBERSHIP_CHANGED);
    applied(fixture, remove_member(2));
    apply_fails(fixture, repair(1, 7), SR_API_NOT_ENOUGH_STARTED);
    assert_membership(fixture, "epoch 4: 1 n1/a V2; removed 3 2");
}

static void a_successor_keeps_the_role_and_gets_the_level_of_the_cluster(void **state)
{
    Strongroom__MemberInfo *members[] = {in_region(1, "west", true), member(2, "b", true, 2)};
    members[0]->feature_level = 3;
    applied(*state, init_members(2, members));
    applied(*state, set_key(1, sizeof(key)));
    applied(*state, repair(1, 7));
    assert_membership(*state, "epoch 3: 2 n2/b V2, 7 n1/a S2 token; removed 1");
}

static void a_full_cluster_keeps_the_latest_repairs(void **state)
{
    struct fixture *fixture = *state;
    uint64_t last = 101 + SR_REPAIRS_MAX;
    applied(fixture, init_voters(SR_MEMBERS_MAX));
    applied(fixture, set_key(1, sizeof(key)));
    for (uint64_t id = 100; id <= last; id++) {
        applied(fixture, repair(id == 100 ? 1 : id - 1, id));
    }
    applied(fixture, verify(last));
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(fixture->store);
    const Strongroom__MemberInfo *successor = sr_cluster_member(membership, last);
    assert_int_equal(successor->n_repairs, SR_REPAIRS_MAX);
    for (size_t i = 0; i < SR_REPAIRS_MAX; i++) {
        assert_int_equal(successor->repairs[i]->removed, 101 + i);
        assert_int_equal(successor->repairs[i]->is_verified, i == SR_REPAIRS_MAX - 1);
    }
}

static void a_skip_is_recorded_before_or_after_the_repair(void **state)
{
    struct fixture *fixture = repairable_cluster(state);
    applied(fixture, set_skipped(1, true));
    applied(fixture, repair(1, 7));
    applied(fixture, set_skipped(1, false)); /* only a running member can have caught up */
    applied(fixture, repair(7, 8));
    applied(fixture, repair(8, 9));
    applied(fixture, set_skipped(7, true));
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(fixture->store);
    const Strongroom__MemberInfo *successor = sr_cluster_member(membership, 9);
    assert_false(successor->was_skipped);
    assert_true(sr_member_find_repair(successor, 1)->was_skipped);
    assert_true(sr_member_find_repair(successor, 7)->was_skipped);
    assert_false(sr_member_find_repair(successor, 8)->was_skipped);
}

static void a_repair_is_verified_once(void **state)
{
    struct fixture *fixture = repairable_cluster(state);
    applied(fixture, repair(1, 7));
    apply_fails(fixture, verify(1), SR_API_MEMBER_NOT_FOUND);
    applied(fixture, verify(2));
    assert_int_equal(sr_store_membership_epoch(fixture->store), 3);
    applied(fixture, verify(7));
    applied(fixture, verify(7));
    assert_int_equal(sr_store_membership_epoch(fixture->store), 4);
}

static void a_store_knows_whether_it_has_applied_its_join(void **state)
{
    struct fixture *fixture = repairable_cluster(state);
    assert_false(sr_store_has_applied_join(fixture->store));
    applied(fixture, repair(1, FIXTURE_MEMBER));
    assert_true(sr_store_has_applied_join(fixture->store));
    applied(fixture, repair(FIXTURE_MEMBER, 7));
    assert_true(sr_store_has_applied_join(fixture->store));
}

/* ---- CORRUPT alarms ---- */

static void writes_continue_while_a_majority_has_no_alarm(void **state)
{
    applied(*state, init_voters(5));
    applied(*state, add_member(unjoined_member(6, false)));
    for (uint64_t id = 4; id <= 6; id++) {
        applied(*state, raise_alarm(id, CORRUPT));
    }
    applied(*state, put_text("k", "v"));
    applied(*state, remove_member(1)); /* two of four voters are no majority */
    apply_fails(*state, put_text("k", "v"), SR_API_CORRUPT);
    applied(*state, clear_alarm(4, CORRUPT));
    applied(*state, put_text("k", "v"));
    applied(*state, raise_alarm(0, CORRUPT));
    apply_fails(*state, put_text("k", "v"), SR_API_CORRUPT);
}

static void a_quarantined_member_applies_writes_like_the_others(void **state)
{
    struct fixture *fixture = repairable_cluster(state);
    applied(fixture, repair(1, FIXTURE_MEMBER));
    applied(fixture, raise_alarm(FIXTURE_MEMBER, CORRUPT));
    assert_true(sr_store_is_quarantined(fixture->store));
    applied(fixture, put_text("k", "v"));
}

static void at_level_1_only_the_alarm_of_a_standby_allows_writes(void **state)
{
    applied(*state, init_level_1());
    applied(*state, add_member(in_region(4, "west", true)));
    applied(*state, add_member(unjoined_member(5, false)));
    applied(*state, raise_alarm(4, CORRUPT));
    applied(*state, put_text("k", "v"));
    applied(*state, raise_alarm(5, CORRUPT));
    apply_fails(*state, put_text("k", "v"), SR_API_CORRUPT);
    applied(*state, clear_alarm(5, CORRUPT));
    applied(*state, raise_alarm(1, CORRUPT));
    apply_fails(*state, put_text("k", "v"), SR_API_CORRUPT);
    applied(*state, publish_member(member(3, "c", true, 2))); /* the upgrade is complete */
    applied(*state, put_text("k", "v"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        commands_test(a_repair_key_is_registered_and_withdrawn),
        commands_test(all_repair_keys_are_withdrawn_in_one_step),
        commands_test(a_vacant_slot_gets_no_repair_key),
        commands_test(level_1_has_no_repairs),
        commands_test(a_standby_may_only_set_its_own_key),
        commands_test(a_repair_replaces_the_id_in_one_step),
        commands_test(the_new_id_can_be_claimed_again_until_it_is_published),
        commands_test(an_invalid_repair_changes_nothing),
        commands_test(a_successor_keeps_the_role_and_gets_the_level_of_the_cluster),
        commands_test(a_full_cluster_keeps_the_latest_repairs),
        commands_test(a_skip_is_recorded_before_or_after_the_repair),
        commands_test(a_repair_is_verified_once),
        commands_test(a_store_knows_whether_it_has_applied_its_join),
        commands_test(writes_continue_while_a_majority_has_no_alarm),
        commands_test(a_quarantined_member_applies_writes_like_the_others),
        commands_test(at_level_1_only_the_alarm_of_a_standby_allows_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
