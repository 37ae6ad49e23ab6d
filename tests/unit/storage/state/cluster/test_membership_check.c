/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the validation of a membership that comes from a snapshot or from disk. One that no
 * sequence of commands could have produced is rejected.
 */
#include "tests/unit/storage/store_fixture.h"

#include "proto/limits.h"
#include "storage/state/cluster/cluster_command.h"
#include "storage/state/cluster/membership.h"

enum { NO_SPACE = 1, CORRUPT = 2, UNKNOWN = 3 };

/* A valid membership: two voters, an unclaimed member slot, two alarms, and a removed ID. */
static Strongroom__MemberInfo a, b, c;
static Strongroom__MemberInfo *members[SR_MEMBERS_MAX + 1];
static Strongroom__AlarmInfo no_space, corrupt;
static Strongroom__AlarmInfo *alarms[SR_ALARMS_MAX + 1];
static uint64_t removed[SR_REMOVED_MAX + 1];
static char *urls[] = {(char *)(uintptr_t) "https://a:1"};
static Strongroom__Membership membership;

static Strongroom__MemberInfo member(uint64_t id, const char *name, const char *address)
{
    Strongroom__MemberInfo made = STRONGROOM__MEMBER_INFO__INIT;
    made.id = id;
    made.name = made.zone = (char *)(uintptr_t)name;
    made.peer_address = (char *)(uintptr_t)address;
    made.client_urls = urls;
    made.n_client_urls = 1;
    made.feature_level = 2;
    made.voter = true;
    return made;
}

static Strongroom__MemberInfo gone;
static Strongroom__MemberInfo *leaving[SR_MEMBERS_MAX + 1];

static int set_up(void **state)
{
    (void)state;
    a = member(1, "a", "a:1");
    b = member(2, "b", "b:1");
    c = member(3, "", "c:1");
    c.voter = false;
    c.feature_level = 0;
    strongroom__alarm_info__init(&no_space);
    no_space.member_id = 1;
    no_space.alarm = NO_SPACE;
    corrupt = no_space;
    corrupt.alarm = CORRUPT;
    strongroom__membership__init(&membership);
    members[0] = &a;
    members[1] = &b;
    for (size_t i = 2; i <= SR_MEMBERS_MAX; i++) {
        members[i] = &c;
    }
    for (size_t i = 0; i <= SR_ALARMS_MAX; i++) {
        alarms[i] = i == 0 ? &no_space : &corrupt;
    }
    gone = member(9, "a", "a:1"); /* another member now has its name and address */
    for (size_t i = 0; i <= SR_MEMBERS_MAX; i++) {
        leaving[i] = &gone;
    }
    memset(removed, 0xff, sizeof(removed));
    membership.epoch = 3;
    membership.members = members;
    membership.n_members = 3;
    membership.alarms = alarms;
    membership.n_alarms = 2;
    membership.removed = removed;
    membership.n_removed = 1;
    membership.leaving = leaving;
    membership.n_leaving = 1;
    return 0;
}

static void a_valid_membership_is_accepted(void **state)
{
    (void)state;
    assert_true(sr_membership_is_valid(&membership));
}

static void counts_are_bounded(void **state)
{
    (void)state;
    membership.n_members = SR_MEMBERS_MAX + 1;
    assert_false(sr_membership_is_valid(&membership));
    membership.n_members = 0;
    assert_false(sr_membership_is_valid(&membership));
    membership.n_members = 3;
    membership.n_alarms = SR_ALARMS_MAX + 1;
    assert_false(sr_membership_is_valid(&membership));
    membership.n_alarms = 2;
    membership.n_removed = SR_REMOVED_MAX;
    assert_true(sr_membership_is_valid(&membership));
    membership.n_removed = SR_REMOVED_MAX + 1;
    assert_false(sr_membership_is_valid(&membership));
    membership.n_removed = 1;
    membership.epoch = 0;
    assert_false(sr_membership_is_valid(&membership));
}

static void leaving_members_are_unique_and_not_current(void **state)
{
    (void)state;
    membership.n_leaving = 2;
    assert_false(sr_membership_is_valid(&membership));
    membership.n_leaving = SR_MEMBERS_MAX + 1;
    assert_false(sr_membership_is_valid(&membership));
    membership.n_leaving = 1;
    gone.id = 2;
    assert_false(sr_membership_is_valid(&membership));
    gone.id = 9;
    gone.peer_address = (char *)(uintptr_t) "nowhere";
    assert_false(sr_membership_is_valid(&membership));
    gone.peer_address = (char *)(uintptr_t) "a:1";
    assert_true(sr_membership_is_valid(&membership));
}

static void members_are_well_formed_and_unique(void **state)
{
    (void)state;
    a.voter = b.voter = false;
    assert_false(sr_membership_is_valid(&membership)); /* no voter */
    a.voter = b.voter = true;
    b.id = 1;
    assert_false(sr_membership_is_valid(&membership));
    b.id = 4; /* not sorted by ID */
    assert_false(sr_membership_is_valid(&membership));
    b.id = 2;
    b.name = a.name;
    assert_false(sr_membership_is_valid(&membership));
    b.name = (char *)(uintptr_t) "Not a name";
    assert_false(sr_membership_is_valid(&membership));
    b.name = (char *)(uintptr_t) "b";
    c.peer_address = a.peer_address;
    assert_false(sr_membership_is_valid(&membership));
    c.peer_address = (char *)(uintptr_t) "nowhere";
    assert_false(sr_membership_is_valid(&membership));
    c.peer_address = (char *)(uintptr_t) "c:1";
    removed[0] = 3;
    assert_false(sr_membership_is_valid(&membership)); /* both a member and removed */
    removed[0] = 4;
    assert_true(sr_membership_is_valid(&membership));
}

static void alarms_are_unique_and_belong_to_members(void **state)
{
    (void)state;
    corrupt.alarm = NO_SPACE;
    assert_false(sr_membership_is_valid(&membership));
    corrupt.alarm = UNKNOWN;
    assert_false(sr_membership_is_valid(&membership));
    corrupt.alarm = NO_SPACE;
    corrupt.member_id = 2;
    assert_true(sr_membership_is_valid(&membership));
    corrupt.member_id = 4;
    assert_false(sr_membership_is_valid(&membership));
    corrupt.member_id = 2;
    no_space.member_id = 3; /* not in order */
    assert_false(sr_membership_is_valid(&membership));
}

static int import(struct fixture *fixture)
{
    struct sr_buf packed = {0};
    struct sr_err err = {0};
    size_t size = strongroom__membership__get_packed_size(&membership);
    strongroom__membership__pack(&membership, sr_buf_extend(&packed, size));
    int status = sr_system_record_import(fixture->store, SR_SYSTEM_MEMBERSHIP,
                                         (struct sr_bytes){packed.data, packed.size},
                                         (struct sr_bytes){0}, &err);
    sr_buf_close(&packed);
    return status;
}

static void a_store_imports_only_a_valid_membership(void **state)
{
    struct fixture fixture;
    (void)state;
    fixture_init(&fixture);
    fixture_open(&fixture);
    assert_int_equal(import(&fixture), SR_OK);
    /* The alarm list is filled with duplicates, so the next alarm would overflow it. */
    membership.n_alarms = SR_ALARMS_MAX;
    assert_int_equal(import(&fixture), SR_CORRUPT);
    membership.n_alarms = 2;
    b.id = 1;
    assert_int_equal(import(&fixture), SR_CORRUPT);
    fixture_close(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_valid_membership_is_accepted, set_up),
        cmocka_unit_test_setup(counts_are_bounded, set_up),
        cmocka_unit_test_setup(leaving_members_are_unique_and_not_current, set_up),
        cmocka_unit_test_setup(members_are_well_formed_and_unique, set_up),
        cmocka_unit_test_setup(alarms_are_unique_and_belong_to_members, set_up),
        cmocka_unit_test_setup(a_store_imports_only_a_valid_membership, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
