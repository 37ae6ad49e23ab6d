/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the decoder of audit entries, also with the details of release 0.9.0.
 */
#include "storage/audit/event.h"
#include "storage/audit/key_list.h"
#include "storage/audit/query.h"
#include "tests/unit/storage/audit_commands.h"

static struct sr_audit_entry entry;
static struct sr_audit_event event;
static struct sr_buf keys;

/* Decodes a successful entry about one subject, which stays valid until the next call. */
static void decode(const char *operation, enum sr_audit_use use, const char *detail)
{
    sr_audit_event_close(&event);
    sr_buf_clear(&keys);
    sr_audit_keys_add_prefix(&keys, use, sr_bytes_of("person/1/"));
    entry.fields[SR_AUDIT_OPERATION] = sr_bytes_of(operation);
    entry.fields[SR_AUDIT_OUTCOME] = sr_bytes_of("ok");
    entry.fields[SR_AUDIT_DETAIL] = sr_bytes_of(detail);
    entry.fields[SR_AUDIT_KEYS] = sr_buf_bytes(&keys);
    sr_audit_event_decode(&entry, &event);
}

static int teardown(void **state)
{
    (void)state;
    sr_audit_event_close(&event);
    sr_buf_close(&keys);
    return 0;
}

static void assert_text(struct sr_bytes actual, const char *expected)
{
    assert_true(sr_bytes_equal(actual, sr_bytes_of(expected)));
}

static void test_only_the_first_step_of_a_removal_counts(void **state)
{
    (void)state;
    static const struct {
        const char *operation, *detail;
        enum sr_audit_use use;
        bool removes;
    } cases[] = {
        {"erasure.erase", "records=3", SR_AUDIT_ABOUT, true},
        {"erasure.erase", "grace_period_ms=1000 records=3", SR_AUDIT_ABOUT, false},
        {"erasure.erase", "deferred=1 records=3", SR_AUDIT_ABOUT, false},
        {"erasure.confirm", "records=3", SR_AUDIT_ABOUT, true},
        {"erasure.destroy", "records=3 continued=1", SR_AUDIT_ABOUT, false},
        {"erasure.cancel", "", SR_AUDIT_DELETE, false},
        {"pending.finish", "action=4", SR_AUDIT_DELETE, true},
        {"policy.purge", "action=4", SR_AUDIT_ABOUT, false},
        {"restore.delete", "records=3", SR_AUDIT_DELETE, false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        decode(cases[i].operation, cases[i].use, cases[i].detail);
        assert_int_equal(sr_audit_event_removes_records(&event), cases[i].removes);
        assert_text(event.subject, "person/1/");
    }
}

static void test_hiding_and_showing_records_are_writes(void **state)
{
    (void)state;
    static const char *const operations[] = {"erasure.erase", "erasure.approve", "erasure.suspend",
                                             "erasure.cancel"};
    const struct sr_audit_query query = {.key = "person/1/notes", .writes = true};
    for (size_t i = 0; i < sizeof(operations) / sizeof(operations[0]); i++) {
        decode(operations[i], SR_AUDIT_ABOUT, "");
        assert_true(sr_audit_query_matches(&query, &entry));
    }
    decode("erasure.expire", SR_AUDIT_ABOUT, "");
    assert_false(sr_audit_query_matches(&query, &entry));
}

static void test_a_reason_cannot_forge_fields(void **state)
{
    (void)state;
    decode("erasure.erase", SR_AUDIT_ABOUT,
           "reason=\"a\"\" deferred=1 approver=\"\"b\" requester=\"ann\" records=7");
    assert_int_equal(event.type, SR_AUDIT_EVENT_ERASURE_IMMEDIATE);
    assert_false(sr_audit_event_has(&event, SR_AUDIT_MARK_APPROVER));
    assert_text(event.reason, "a\" deferred=1 approver=\"b");
    assert_text(event.requester, "ann");
    assert_int_equal(event.records, 7);
}

static void test_a_promotion_is_the_last_of_its_list(void **state)
{
    (void)state;
    decode("cluster.promotion", SR_AUDIT_ABOUT,
           "cluster_id=0a from_cluster_id=09 cluster_id=0b from_cluster_id=0a");
    assert_true(sr_audit_event_is_takeover(&event));
    assert_int_equal(event.from_cluster_id, 0x0a);
    assert_int_equal(event.cluster_id, 0x0b);
    decode("restore.merge", SR_AUDIT_ABOUT, "from_cluster=0a");
    assert_false(sr_audit_event_is_takeover(&event));
}

static void test_differences_are_classified(void **state)
{
    (void)state;
    decode("policy.apply", SR_AUDIT_ABOUT,
           "weakens=\"erasure.subjects: none -> a/*/\" changes=\"erasure.grace_period: 0 -> 7d\"");
    SR_AUTO(sr_audit_values_close) struct sr_audit_values values = sr_audit_values_of(&event);
    struct sr_audit_difference found;
    assert_true(sr_audit_next_difference(&values, &found));
    assert_true(found.weakens && found.is_addition &&
                sr_audit_difference_is_in(&found, "erasure."));
    assert_true(sr_audit_next_difference(&values, &found));
    assert_true(!found.weakens && !found.is_addition && found.was_zero && !found.is_zero);
    assert_false(sr_audit_next_difference(&values, &found));
}

/* The start of a prefix covers more keys, whose reads would then count as audited. */
static void test_a_truncated_prefix_is_omitted(void **state)
{
    (void)state;
    decode("audit.replace", SR_AUDIT_ABOUT, "was_read_prefix=\"\" was_read_prefix=\"pers");
    SR_AUTO(sr_audit_values_close) struct sr_audit_values values = sr_audit_values_of(&event);
    struct sr_bytes prefix;
    assert_true(sr_audit_next_previous_prefix(&values, &prefix));
    assert_int_equal(prefix.size, 0);
    assert_false(sr_audit_next_previous_prefix(&values, &prefix));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_the_first_step_of_a_removal_counts),
        cmocka_unit_test(test_hiding_and_showing_records_are_writes),
        cmocka_unit_test(test_a_reason_cannot_forge_fields),
        cmocka_unit_test(test_a_promotion_is_the_last_of_its_list),
        cmocka_unit_test(test_differences_are_classified),
        cmocka_unit_test(test_a_truncated_prefix_is_omitted),
    };
    return cmocka_run_group_tests(tests, NULL, teardown);
}
