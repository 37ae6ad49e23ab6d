/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the leader's rules for repairs. Each test starts with five healthy voters, of which the
 * first requests a repair.
 */
#include "tests/unit/cmocka.h"

#include <string.h>

#include "node/cluster/repair/rules.h"
#include "proto/member.h"
#include "proto/rpc.pb-c.h"

#define CAUSE(name) STRONGROOM__REPAIR__CAUSE__##name
#define MEMBERS     5
#define CLUSTER     77
#define OLD_ID      100
#define DAY_MS      UINT64_C(86400000)
#define NOW_MS      (1000 * DAY_MS)

static Strongroom__Membership membership;
static Strongroom__MemberInfo members[MEMBERS];
static struct sr_member_progress progress[MEMBERS];
static Strongroom__RepairRequest request;
static struct sr_err err;

static int set_up(void **state)
{
    (void)state;
    static Strongroom__MemberInfo *pointers[MEMBERS];
    static uint8_t key[SR_REPAIR_KEY_BYTES];
    strongroom__membership__init(&membership);
    membership.members = pointers;
    membership.n_members = MEMBERS;
    for (size_t i = 0; i < MEMBERS; i++) {
        pointers[i] = &members[i];
        strongroom__member_info__init(&members[i]);
        members[i].id = i + 1;
        members[i].voter = true;
        members[i].feature_level = 2;
        members[i].repair_key = (ProtobufCBinaryData){sizeof(key), key};
        progress[i] = (struct sr_member_progress){
            .id = i + 1, .role = SR_ROLE_VOTER, .up = true, .caught_up = true};
    }
    strongroom__repair_request__init(&request);
    request.nonce = 1;
    return 0;
}

/* Records a repair that has replaced OLD_ID. */
static void add_repair(size_t at, uint64_t time_ms, bool is_verified)
{
    static Strongroom__Repair repairs[MEMBERS][SR_REPAIRS_MAX];
    static Strongroom__Repair *pointers[MEMBERS][SR_REPAIRS_MAX];
    size_t last = members[at].n_repairs++;
    repairs[at][last] =
        (Strongroom__Repair){.removed = OLD_ID, .time_ms = time_ms, .is_verified = is_verified};
    pointers[at][last] = &repairs[at][last];
    members[at].repairs = pointers[at];
}

static void quarantine(size_t at)
{
    static Strongroom__AlarmInfo alarm = {.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT};
    static Strongroom__AlarmInfo *alarms[] = {&alarm};
    alarm.member_id = members[at].id;
    membership.alarms = alarms;
    membership.n_alarms = 1;
}

static bool is_rejected(int status, const char *reason)
{
    return status == SR_REJECTED && strstr(err.text, reason) != NULL;
}

/* ---- Whether a member may be repaired ---- */

static int check_allowed(unsigned per_day)
{
    return sr_repair_check_allowed(&membership, &members[0], per_day, NOW_MS, &err);
}

static void a_repair_needs_the_policy_a_key_and_level_2(void **state)
{
    (void)state;
    assert_int_equal(check_allowed(1), SR_OK);
    assert_true(is_rejected(check_allowed(0), "turns repairs off"));
    members[0].repair_key.len = 0;
    assert_true(is_rejected(check_allowed(1), "sealed"));
    members[4].feature_level = 1;
    assert_true(is_rejected(check_allowed(1), "feature level 2"));
}

static void one_of_two_voters_is_never_repaired(void **state)
{
    (void)state;
    members[3].voter = members[4].voter = false;
    assert_int_equal(check_allowed(1), SR_OK);
    members[2].voter = false;
    assert_true(is_rejected(check_allowed(1), "too few"));
    members[0].voter = false;
    assert_int_equal(check_allowed(1), SR_OK);
}

static void a_standby_needs_two_other_members(void **state)
{
    (void)state;
    members[0].voter = false;
    membership.n_members = 3;
    assert_int_equal(check_allowed(1), SR_OK);
    members[2].feature_level = 0; /* a slot, whose node has never started */
    assert_true(is_rejected(check_allowed(1), "two other members"));
}

static void only_the_repairs_of_the_last_day_count(void **state)
{
    (void)state;
    add_repair(0, NOW_MS - DAY_MS, true);
    add_repair(0, NOW_MS + DAY_MS, true); /* by a wrong clock */
    assert_int_equal(check_allowed(1), SR_OK);
    add_repair(0, NOW_MS - DAY_MS + 1, true);
    add_repair(0, NOW_MS + 1000, true);
    assert_int_equal(check_allowed(2), SR_AGAIN);
    assert_int_equal(check_allowed(3), SR_OK);
}

static void consecutive_failures_stop_repairs_however_old_they_are(void **state)
{
    (void)state;
    add_repair(0, 1, false);
    add_repair(0, 1, true);
    for (int i = 0; i < SR_REPAIR_FAILURES_MAX; i++) {
        assert_int_equal(check_allowed(1), SR_OK);
        add_repair(0, 1, false);
    }
    assert_true(is_rejected(check_allowed(1), "have failed"));
}

/* ---- The request ---- */

/* Returns the cause to record, or UNKNOWN for a rejection. */
static Strongroom__Repair__Cause cause_for(Strongroom__Repair__Cause cause, uint64_t member_id)
{
    request.cause = cause;
    request.member_id = member_id;
    int status = sr_repair_check_request(&membership, &members[0], CLUSTER, &request, &cause, &err);
    assert_true(status == SR_REJECTED || (status == SR_OK && cause != CAUSE(UNKNOWN)));
    return status == SR_OK ? cause : CAUSE(UNKNOWN);
}

static void an_invalid_request_is_rejected(void **state)
{
    (void)state;
    assert_int_equal(cause_for(CAUSE(EMPTY), 0), CAUSE(EMPTY));
    assert_int_equal(cause_for(CAUSE(UNKNOWN), 0), CAUSE(UNKNOWN));
    assert_int_equal(cause_for(CAUSE(REQUESTED) + 1, 0), CAUSE(UNKNOWN));
    request.nonce = 0;
    assert_int_equal(cause_for(CAUSE(EMPTY), 0), CAUSE(UNKNOWN));
}

static void the_data_must_belong_to_the_member(void **state)
{
    (void)state;
    request.cluster_id = CLUSTER;
    assert_int_equal(cause_for(CAUSE(CORRUPT), 1), CAUSE(CORRUPT));
    add_repair(1, 1, true);
    assert_int_equal(cause_for(CAUSE(CORRUPT), OLD_ID), CAUSE(UNKNOWN));
    add_repair(0, 1, true);
    assert_int_equal(cause_for(CAUSE(CORRUPT), OLD_ID), CAUSE(OUTDATED));
    request.cluster_id = CLUSTER + 1;
    assert_int_equal(cause_for(CAUSE(CORRUPT), 1), CAUSE(UNKNOWN));
}

static void the_alarm_decides_whether_a_member_has_diverged(void **state)
{
    (void)state;
    assert_int_equal(cause_for(CAUSE(DIVERGED), 1), CAUSE(UNKNOWN));
    quarantine(0);
    assert_int_equal(cause_for(CAUSE(DIVERGED), 1), CAUSE(DIVERGED));
    assert_int_equal(cause_for(CAUSE(CORRUPT), 1), CAUSE(DIVERGED));
    assert_int_equal(cause_for(CAUSE(EMPTY), 0), CAUSE(EMPTY));
}

/* A node that has missed the reply to its repair only knows that its ID was removed. */
static void diverged_data_of_a_replaced_id_stays_diverged(void **state)
{
    (void)state;
    add_repair(0, 1, true);
    members[0].repairs[0]->cause = CAUSE(DIVERGED);
    assert_int_equal(cause_for(CAUSE(OUTDATED), OLD_ID), CAUSE(DIVERGED));
    assert_int_equal(cause_for(CAUSE(DIVERGED), OLD_ID), CAUSE(DIVERGED));
}

/* ---- The other members ---- */

static int check_others(void)
{
    return sr_repair_check_others(&membership, &members[0], progress, MEMBERS, NOW_MS, &err);
}

static void the_others_must_be_a_healthy_quorum(void **state)
{
    (void)state;
    progress[1].up = false;
    membership.restarting = 1;
    assert_int_equal(check_others(), SR_OK);
    membership.restarting = 3;
    assert_int_equal(check_others(), SR_AGAIN);
    membership.restarting = 0;
    progress[2].caught_up = false;
    assert_int_equal(check_others(), SR_AGAIN);
    progress[2].caught_up = true;
    quarantine(2);
    assert_int_equal(check_others(), SR_AGAIN);
}

static void only_the_votes_of_the_configuration_count(void **state)
{
    (void)state;
    progress[3].role = progress[4].role = SR_ROLE_LEARNER;
    assert_int_equal(check_others(), SR_OK);
    progress[2].role = SR_ROLE_LEARNER;
    assert_int_equal(check_others(), SR_AGAIN);
    assert_int_equal(sr_repair_check_others(&membership, members, NULL, 0, NOW_MS, &err), SR_AGAIN);
}

static void that_quorum_must_have_verified_data(void **state)
{
    (void)state;
    add_repair(1, NOW_MS - DAY_MS, false);
    assert_int_equal(check_others(), SR_OK);
    add_repair(2, NOW_MS - DAY_MS, false);
    assert_int_equal(check_others(), SR_AGAIN);
    assert_non_null(strstr(err.text, "is not verified"));
}

static void a_second_member_must_be_up_to_confirm(void **state)
{
    (void)state;
    membership.n_members = 3; /* one voter, and two standbys */
    members[0].voter = members[2].voter = false;
    progress[0].role = progress[2].role = progress[3].role = progress[4].role = SR_ROLE_LEARNER;
    assert_int_equal(check_others(), SR_OK);
    progress[2].up = false;
    assert_int_equal(check_others(), SR_AGAIN);
}

static void a_removed_voter_must_have_left_the_configuration(void **state)
{
    (void)state;
    membership.n_members--;
    assert_int_equal(check_others(), SR_AGAIN);
    progress[4].role = SR_ROLE_LEARNER;
    assert_int_equal(check_others(), SR_OK);
}

static void another_repair_blocks_only_while_it_can_succeed(void **state)
{
    (void)state;
    add_repair(0, NOW_MS, false);
    add_repair(1, NOW_MS, true);
    assert_int_equal(check_others(), SR_OK);
    add_repair(1, NOW_MS - DAY_MS, false);
    assert_int_equal(check_others(), SR_OK); /* it only awaits its check */
    progress[1].role = SR_ROLE_LEARNER;
    assert_int_equal(check_others(), SR_OK); /* it is stuck */
    progress[1].snapshot_total = 1;
    assert_int_equal(check_others(), SR_AGAIN);
    progress[1].up = false;
    assert_int_equal(check_others(), SR_OK);
    add_repair(1, NOW_MS - 1000, false); /* its node is still starting */
    assert_int_equal(check_others(), SR_AGAIN);
    quarantine(1);
    assert_int_equal(check_others(), SR_OK);
}

static void a_repair_is_checked_once_the_member_has_its_role(void **state)
{
    (void)state;
    assert_false(sr_repair_awaits_check(members, progress, MEMBERS));
    add_repair(0, NOW_MS, false);
    assert_true(sr_repair_awaits_check(members, progress, MEMBERS));
    assert_false(sr_repair_awaits_check(members, progress, 0));
    progress[0].role = SR_ROLE_LEARNER;
    assert_false(sr_repair_awaits_check(members, progress, MEMBERS));
    members[0].voter = false;
    assert_true(sr_repair_awaits_check(members, progress, MEMBERS));
    progress[0].caught_up = false;
    assert_false(sr_repair_awaits_check(members, progress, MEMBERS));
    progress[0].caught_up = true;
    members[0].token_hash = members[0].repair_key;
    assert_false(sr_repair_awaits_check(members, progress, MEMBERS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_repair_needs_the_policy_a_key_and_level_2, set_up),
        cmocka_unit_test_setup(one_of_two_voters_is_never_repaired, set_up),
        cmocka_unit_test_setup(a_standby_needs_two_other_members, set_up),
        cmocka_unit_test_setup(only_the_repairs_of_the_last_day_count, set_up),
        cmocka_unit_test_setup(consecutive_failures_stop_repairs_however_old_they_are, set_up),
        cmocka_unit_test_setup(an_invalid_request_is_rejected, set_up),
        cmocka_unit_test_setup(the_data_must_belong_to_the_member, set_up),
        cmocka_unit_test_setup(the_alarm_decides_whether_a_member_has_diverged, set_up),
        cmocka_unit_test_setup(diverged_data_of_a_replaced_id_stays_diverged, set_up),
        cmocka_unit_test_setup(the_others_must_be_a_healthy_quorum, set_up),
        cmocka_unit_test_setup(only_the_votes_of_the_configuration_count, set_up),
        cmocka_unit_test_setup(that_quorum_must_have_verified_data, set_up),
        cmocka_unit_test_setup(a_second_member_must_be_up_to_confirm, set_up),
        cmocka_unit_test_setup(a_removed_voter_must_have_left_the_configuration, set_up),
        cmocka_unit_test_setup(another_repair_blocks_only_while_it_can_succeed, set_up),
        cmocka_unit_test_setup(a_repair_is_checked_once_the_member_has_its_role, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
