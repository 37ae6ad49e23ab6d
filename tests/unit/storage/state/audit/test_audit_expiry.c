/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which audit entries expire, and that a change between their examination and the prune loses
 * none that must be kept. Commands have times in 1970, so every entry is due, and every period has
 * passed. The records of p/1/ have a period, and those of other subjects have none.
 */
#include "base/log.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/history/audit_expiry.h"
#include "tests/unit/storage/audit_commands.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

#define AUDITED  "audit.enabled=true audit.retention=1s erasure.grace_period=0"
#define SUBJECTS AUDITED " erasure.subjects[0]=p/*/"
#define PERIODS  SUBJECTS " storage.retention[0].keys=p/1/ storage.retention[0].period=1s"

static void keep_proposal(void *arg, const Strongroom__V1__AuditChange *change)
{
    Strongroom__Command *command = audit_command(STRONGROOM__V1__AUDIT_CHANGE__CHANGE_PRUNE);
    Strongroom__V1__AuditPrune *prune = commands_alloc(sizeof(*prune));
    *prune = *change->prune;
    prune->prune_record.data = memcpy(commands_alloc(prune->prune_record.len),
                                      prune->prune_record.data, prune->prune_record.len);
    command->audit->prune = prune;
    *(Strongroom__Command **)arg = command;
}

/* Returns what the member proposes after it has examined the entries, or NULL. */
static Strongroom__Command *examine(struct fixture *fixture, uint64_t member_id)
{
    Strongroom__Command *proposal = NULL;
    const struct sr_audit_expiry_options options = {.store = fixture->store,
                                                    .member_id = member_id,
                                                    .propose = keep_proposal,
                                                    .arg = &proposal};
    SR_AUTO(sr_audit_expiry_close) struct sr_audit_expiry expiry = {0};
    fixture_flush(fixture);
    sr_audit_expiry_step(&expiry, &options);
    return proposal;
}

static uint64_t last_expired(const struct fixture *fixture)
{
    return sr_store_audit_span(fixture->store).base.number;
}

/* Lets the members take turns until they have no more to do, and returns the last expired entry. */
static uint64_t settle(struct fixture *fixture)
{
    for (uint64_t turn = 0; turn < 6; turn++) {
        const Strongroom__Command *proposal = examine(fixture, 1 + turn % 2);
        if (proposal != NULL) {
            applied(fixture, proposal);
        }
    }
    return last_expired(fixture);
}

/* Returns the number of the put's entry. */
static uint64_t put_record(struct fixture *fixture, const char *key)
{
    applied(fixture, encrypted(fixture, put_text(key, "v")));
    return sr_store_audit_span(fixture->store).head.number;
}

static Strongroom__Command *set_date(struct fixture *fixture, const char *subject, uint64_t date_ms)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    assert_int_equal(sr_view_open(fixture->store, &view, NULL), SR_OK);
    Strongroom__V1__RetentionChange *change = commands_alloc(sizeof(*change));
    strongroom__v1__retention_change__init(change);
    change->subject = data_of(subject);
    change->encrypted_date =
        (ProtobufCBinaryData){SR_ENCRYPTED_DATE_BYTES, commands_alloc(SR_ENCRYPTED_DATE_BYTES)};
    sr_retain_until_encrypt(view, sr_bytes_of(subject), date_ms, change->encrypted_date.data);
    Strongroom__Command *command =
        policy_command(NULL, STRONGROOM__V1__POLICY_CHANGE__CHANGE_SET_RETENTION);
    command->policy->set_retention = change;
    return command;
}

static void start(struct fixture *fixture, unsigned members, const char *policy)
{
    applied(fixture, init_voters(members));
    applied(fixture, init_backup(7));
    applied(fixture, policy_init(policy));
}

/* Applies the first member's report, and returns the proposal that confirms it. */
static Strongroom__Command *await_confirmation(struct fixture *fixture, uint64_t second_member)
{
    applied(fixture, examine(fixture, 1));
    assert_int_equal(last_expired(fixture), 0);
    Strongroom__Command *confirmation = examine(fixture, second_member);
    assert_non_null(confirmation);
    return confirmation;
}

/* Any write could otherwise make the subject retained again while its entries are examined. */
static void a_subject_that_is_due_still_keeps_its_entries(void **state)
{
    start(*state, 3, PERIODS);
    uint64_t other = put_record(*state, "p/2/a");
    (void)put_record(*state, "p/1/a");
    assert_int_equal(settle(*state), other);
}

static void a_period_keeps_entries_without_a_subject_pattern(void **state)
{
    start(*state, 3, AUDITED " storage.retention[0].keys=p/*/a storage.retention[0].period=1s");
    uint64_t other = put_record(*state, "p/1/b");
    (void)put_record(*state, "p/2/a");
    assert_int_equal(settle(*state), other);
}

static void check_date_during_examination(struct fixture *fixture, unsigned members)
{
    start(fixture, members, SUBJECTS);
    uint64_t kept = put_record(fixture, "p/2/a");
    const Strongroom__Command *confirmation = await_confirmation(fixture, members);
    applied(fixture, set_date(fixture, "p/2/", 9000));
    applied(fixture, confirmation);
    assert_int_equal(settle(fixture), kept - 1);
}

static void a_date_during_the_examination_keeps_the_entries(void **state)
{
    check_date_during_examination(*state, 3);
}

static void it_does_so_with_one_member_too(void **state)
{
    check_date_during_examination(*state, 1);
}

static void it_does_so_if_the_records_are_older_than_their_subject_pattern(void **state)
{
    start(*state, 3, AUDITED);
    uint64_t kept = put_record(*state, "p/2/a");
    applied(*state, policy_apply(NULL, SUBJECTS));
    const Strongroom__Command *confirmation = await_confirmation(*state, 2);
    (void)put_record(*state, "p/2/b");
    applied(*state, set_date(*state, "p/2/", 9000));
    applied(*state, confirmation);
    assert_int_equal(settle(*state), kept - 1);
}

static void a_date_for_a_new_subject_does_not_delay_the_expiry(void **state)
{
    start(*state, 3, SUBJECTS);
    uint64_t due = put_record(*state, "p/2/a");
    const Strongroom__Command *confirmation = await_confirmation(*state, 2);
    (void)put_record(*state, "p/3/a");
    applied(*state, set_date(*state, "p/3/", 9000));
    applied(*state, confirmation);
    assert_int_equal(last_expired(*state), due);
}

static void a_further_date_does_not_delay_it_either(void **state)
{
    start(*state, 3, SUBJECTS);
    uint64_t due = put_record(*state, "p/2/a");
    /* While auditing is disabled, the subject gets no entry that would keep the log. */
    applied(*state, policy_apply(NULL, "erasure.grace_period=0 erasure.subjects[0]=p/*/"));
    (void)put_record(*state, "p/3/a");
    applied(*state, set_date(*state, "p/3/", 9000));
    applied(*state, policy_apply(NULL, SUBJECTS));
    const Strongroom__Command *confirmation = await_confirmation(*state, 2);
    applied(*state, set_date(*state, "p/3/", 9500));
    applied(*state, confirmation);
    assert_true(last_expired(*state) > due);
}

static void a_period_or_a_hold_during_the_examination_keeps_the_entries(void **state)
{
    start(*state, 3, SUBJECTS);
    uint64_t held = put_record(*state, "p/2/a");
    (void)put_record(*state, "p/1/a");
    const Strongroom__Command *confirmation = await_confirmation(*state, 2);
    applied(*state, policy_apply(NULL, PERIODS));
    applied(*state, confirmation);
    assert_int_equal(last_expired(*state), 0);

    confirmation = examine(*state, 2);
    applied(*state, place_hold("p/2/"));
    applied(*state, confirmation);
    assert_int_equal(settle(*state), held - 1);
}

/* The third member stands for one that was cut off before the date was set. */
static void an_examination_from_before_the_report_confirms_nothing(void **state)
{
    start(*state, 3, SUBJECTS);
    uint64_t kept = put_record(*state, "p/2/a");
    const Strongroom__Command *first = examine(*state, 1);
    const Strongroom__Command *third = examine(*state, 3);
    applied(*state, set_date(*state, "p/2/", 9000));
    applied(*state, first);
    applied(*state, third);
    assert_int_equal(settle(*state), kept - 1);
}

/* This teardown also removes the folders of the subject keys. */
#define TEST(function) cmocka_unit_test_setup_teardown(function, commands_setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_subject_that_is_due_still_keeps_its_entries),
        TEST(a_period_keeps_entries_without_a_subject_pattern),
        TEST(a_date_during_the_examination_keeps_the_entries),
        TEST(it_does_so_with_one_member_too),
        TEST(it_does_so_if_the_records_are_older_than_their_subject_pattern),
        TEST(a_date_for_a_new_subject_does_not_delay_the_expiry),
        TEST(a_further_date_does_not_delay_it_either),
        TEST(a_period_or_a_hold_during_the_examination_keeps_the_entries),
        TEST(an_examination_from_before_the_report_confirms_nothing),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
