/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the rules of peer.certificate_names.
 */
#include "tests/unit/cmocka.h"

#include "proto/certificate/name.h"

static void test_a_pattern_matches_one_label(void **state)
{
    (void)state;
    const char *rule = "db-{name}.corp.example";
    assert_null(sr_certificate_rule_check(rule));
    assert_true(sr_certificate_rule_matches(rule, "n1", "db-n1.corp.example"));
    assert_true(sr_certificate_rule_matches(rule, NULL, "db-n1.corp.example"));
    assert_false(sr_certificate_rule_matches(rule, "n2", "db-n1.corp.example"));
    assert_false(sr_certificate_rule_matches(rule, "n1.lab", "db-n1.lab.corp.example"));
    assert_false(sr_certificate_rule_matches(rule, NULL, "db-n1.lab.corp.example"));
    assert_false(sr_certificate_rule_matches(rule, NULL, "db-*.corp.example"));
    assert_false(sr_certificate_rule_matches(rule, NULL, "db-.corp.example"));
    assert_false(sr_certificate_rule_matches(rule, "", "db-.corp.example"));
    assert_false(sr_certificate_rule_matches(rule, NULL, "xx-n1.corp.example"));
    assert_false(sr_certificate_rule_matches(rule, NULL, ""));
}

static void test_a_rule_for_one_member_matches_no_other(void **state)
{
    (void)state;
    const char *rule = "n1=spiffe://corp.example/host=db17";
    const char *name = "spiffe://corp.example/host=db17";
    assert_null(sr_certificate_rule_check(rule));
    assert_true(sr_certificate_rule_matches(rule, "n1", name));
    assert_true(sr_certificate_rule_matches(rule, NULL, name));
    assert_false(sr_certificate_rule_matches(rule, "n", name));
    assert_false(sr_certificate_rule_matches(rule, "n11", name));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_pattern_matches_one_label),
        cmocka_unit_test(test_a_rule_for_one_member_matches_no_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
