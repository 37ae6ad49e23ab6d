/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the comparison of consistency check reports. "1a 2a 3b" means that members 1 and 2 reported
 * hash a, and member 3 hash b.
 */
#include "tests/unit/cmocka.h"

#include <string.h>

#include "node/cluster/consistency_compare.h"

#define INDEX 77

static struct sr_hash_report reports[SR_MEMBERS_MAX];
static uint64_t odd[SR_MEMBERS_MAX];
static size_t odd_count;
static Strongroom__MemberInfo infos[SR_MEMBERS_MAX];
static Strongroom__MemberInfo *members[SR_MEMBERS_MAX];
static Strongroom__Membership membership = {.members = members};
static size_t standbys;   /* the last members */
static size_t unverified; /* the first members */

static enum sr_consistency_result evaluate(const char *text, size_t member_count, bool complete)
{
    static Strongroom__Repair repair;
    static Strongroom__Repair *repairs[] = {&repair};
    size_t count = 0;
    membership.n_members = member_count;
    for (size_t i = 0; i < member_count; i++) {
        infos[i] = (Strongroom__MemberInfo){
            .id = i + 1, .feature_level = 1, .voter = i < member_count - standbys};
        infos[i].repairs = repairs;
        infos[i].n_repairs = i < unverified;
        members[i] = &infos[i];
    }
    for (const char *at = text; *at != 0; at += at[2] == 0 ? 2 : 3) {
        reports[count] = (struct sr_hash_report){
            .member = (uint64_t)(at[0] - '0'), .index = INDEX, .revision = 5};
        memset(reports[count].hash, at[1], sizeof(reports[count].hash));
        count++;
    }
    odd_count = 0;
    return sr_consistency_compare(reports, count, INDEX, &membership, complete, odd, &odd_count);
}

static void all_equal(void **state)
{
    (void)state;
    assert_int_equal(evaluate("1a 2a 3a", 3, false), SR_CONSISTENCY_EQUAL);
    assert_int_equal(evaluate("1a", 1, false), SR_CONSISTENCY_EQUAL);
    assert_int_equal(evaluate("1a 2a", 3, true), SR_CONSISTENCY_EQUAL); /* one is down */
}

static void waits_for_more_reports(void **state)
{
    (void)state;
    assert_int_equal(evaluate("", 3, false), SR_CONSISTENCY_PENDING);
    assert_int_equal(evaluate("1a", 3, false), SR_CONSISTENCY_PENDING);
    assert_int_equal(evaluate("1a 2a", 3, false), SR_CONSISTENCY_PENDING);
    assert_int_equal(evaluate("1a 2b", 3, false), SR_CONSISTENCY_PENDING);
    assert_int_equal(evaluate("1a", 3, true),
                     SR_CONSISTENCY_PENDING); /* no other report to compare with */
}

static void the_diverged_member_is_identified(void **state)
{
    (void)state;
    assert_int_equal(evaluate("1a 2b 3a", 3, false), SR_CONSISTENCY_DIVERGED);
    assert_int_equal(odd_count, 1);
    assert_int_equal(odd[0], 2);
    assert_int_equal(evaluate("1b 2a 3a 4a 5c", 5, false), SR_CONSISTENCY_DIVERGED);
    assert_int_equal(odd_count, 2);
    assert_int_equal(odd[0], 1);
    assert_int_equal(odd[1], 5);
    /* Three of five are enough to know. */
    assert_int_equal(evaluate("1b 2a 3a 4a", 5, false), SR_CONSISTENCY_DIVERGED);
}

static void a_minority_quarantines_no_member(void **state)
{
    (void)state;
    assert_int_equal(evaluate("1a 2b", 2, false), SR_CONSISTENCY_INCONCLUSIVE);
    assert_int_equal(evaluate("1a 2b", 3, true), SR_CONSISTENCY_INCONCLUSIVE);
    assert_int_equal(evaluate("1a 2a 3b 4b", 4, false), SR_CONSISTENCY_INCONCLUSIVE);
    assert_int_equal(evaluate("1a 2b 3c", 3, false), SR_CONSISTENCY_INCONCLUSIVE);
    assert_int_equal(evaluate("1a 2a 3b", 5, true), SR_CONSISTENCY_INCONCLUSIVE);
    assert_int_equal(odd_count, 0);
}

static void other_reports_do_not_count(void **state)
{
    (void)state;
    assert_int_equal(evaluate("1a 2a 3a 9b", 3, false), SR_CONSISTENCY_EQUAL); /* no member */
    (void)evaluate("1a 2a 3b", 3, false);
    reports[2].index = INDEX - 1; /* of an earlier check */
    assert_int_equal(sr_consistency_compare(reports, 3, INDEX, &membership, false, odd, &odd_count),
                     SR_CONSISTENCY_PENDING);
}

static void the_revision_counts_too(void **state)
{
    (void)state;
    (void)evaluate("1a 2a 3a", 3, false);
    reports[0].revision = 6;
    assert_int_equal(sr_consistency_compare(reports, 3, INDEX, &membership, false, odd, &odd_count),
                     SR_CONSISTENCY_DIVERGED);
    assert_int_equal(odd[0], 1);
}

static void only_voters_form_the_majority(void **state)
{
    (void)state;
    standbys = 3;
    assert_int_equal(evaluate("1a 2a 3a 4b 5b 6b", 6, false), SR_CONSISTENCY_DIVERGED);
    assert_int_equal(odd_count, 3);
    assert_int_equal(evaluate("1a 2b 3b 4b", 4, false), SR_CONSISTENCY_DIVERGED);
    assert_int_equal(odd[0], 2);
    assert_int_equal(evaluate("1a 2b 4b 5b 6b", 6, true), SR_CONSISTENCY_INCONCLUSIVE);
    standbys = 0;
}

static void an_unverified_copy_counts_only_if_all_voters_agree(void **state)
{
    (void)state;
    unverified = 1;
    assert_int_equal(evaluate("1a 2a 3b", 3, false), SR_CONSISTENCY_INCONCLUSIVE);
    assert_int_equal(evaluate("1b 2a 3a", 3, false), SR_CONSISTENCY_DIVERGED);
    unverified = 2; /* the third member alone is no majority */
    assert_int_equal(evaluate("1a 2a 3b", 3, false), SR_CONSISTENCY_INCONCLUSIVE);
    assert_int_equal(evaluate("1a 3a", 3, true), SR_CONSISTENCY_PENDING);
    assert_int_equal(evaluate("1a 2a 3a", 3, false), SR_CONSISTENCY_EQUAL);
    unverified = 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_equal),
        cmocka_unit_test(only_voters_form_the_majority),
        cmocka_unit_test(an_unverified_copy_counts_only_if_all_voters_agree),
        cmocka_unit_test(waits_for_more_reports),
        cmocka_unit_test(the_diverged_member_is_identified),
        cmocka_unit_test(a_minority_quarantines_no_member),
        cmocka_unit_test(other_reports_do_not_count),
        cmocka_unit_test(the_revision_counts_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
