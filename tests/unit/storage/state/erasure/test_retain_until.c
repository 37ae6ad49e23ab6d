/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which changes of a retain-until date wait, when its subject is due, and that the date
 * survives everything but an erasure. Records are written at WRITTEN, and the period is 1,000 ms.
 */
#include "base/log.h"
#include "proto/erasure.pb-c.h"
#include "storage/state/erasure/due.h"
#include "storage/state/erasure/retain_until.h"
#include "tests/unit/storage/state/control/two_stores.h"
#include "tests/unit/storage/user_commands.h"

#define ADA     "p/1/"
#define WRITTEN 5000
#define NOW     5500

static uint64_t leader_ms(void)
{
    return WRITTEN;
}

static int open_with_period(void **state)
{
    (void)state;
    fixture_init(&own);
    fixture_init(&other);
    fixture_open(&own);
    fixture_open(&other);
    own.leader_ms = other.leader_ms = leader_ms;
    both(policy_init(POLICY " cluster.administrators[0]=ada cluster.administrators[1]=bea"
                            " storage.retention[0].keys=p/1 storage.retention[0].period=1s"));
    both(encrypted(&own, put_text(ADA "a", "v")));
    return 0;
}

static Strongroom__Command *set_date(const char *subject, uint64_t date_ms)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    OK(sr_view_open(own.store, &view, &failure));
    Strongroom__V1__RetentionChange *change = commands_alloc(sizeof(*change));
    strongroom__v1__retention_change__init(change);
    change->subject = data_of(subject);
    change->encrypted_date =
        (ProtobufCBinaryData){SR_ENCRYPTED_DATE_BYTES, commands_alloc(SR_ENCRYPTED_DATE_BYTES)};
    sr_retain_until_encrypt(view, sr_bytes_of(subject), date_ms, change->encrypted_date.data);
    Strongroom__Command *command =
        policy_command("ada", STRONGROOM__V1__POLICY_CHANGE__CHANGE_SET_RETENTION);
    command->policy->set_retention = change;
    return at(NOW, command);
}

static uint64_t date_of(const char *subject)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_retain_until found = {0};
    OK(sr_view_open(own.store, &view, &failure));
    OK(sr_retain_until_get(view, sr_bytes_of(subject), &found, &failure));
    return found.date_ms;
}

/* Returns the ID of the first pending action, or 0. */
static uint64_t pending_id(void)
{
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(own.store);
    return policy->n_pending > 0 ? policy->pending[0]->id : 0;
}

static void end_grace_period(void)
{
    applied(&own, policy_elapse(0));
    applied(&own, policy_elapse(100));
}

/* Changes the date, and returns whether that took the grace period. */
static bool waits(const char *subject, uint64_t date_ms)
{
    uint64_t before = date_of(subject);
    applied(&own, set_date(subject, date_ms));
    bool is_pending = pending_id() != 0;
    assert_int_equal(date_of(subject), is_pending ? before : date_ms);
    end_grace_period();
    assert_int_equal(date_of(subject), date_ms);
    return is_pending;
}

static size_t count_due(uint64_t now_ms)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    LIST body = {0};
    OK(sr_view_open(own.store, &view, &failure));
    OK(sr_due_list(view, sr_policy_current(own.store), now_ms, (struct sr_bytes){0}, &body,
                   &failure));
    const Strongroom__V1__ListDueResponse *page =
        unpack_response(&body, &strongroom__v1__list_due_response__descriptor);
    return page->n_subjects;
}

static void only_a_change_that_shortens_waits(void **state)
{
    (void)state;
    assert_true(waits(ADA, WRITTEN + 999));
    assert_false(waits(ADA, 0));
    assert_false(waits(ADA, WRITTEN + 1000));
    fixture_flush(&own);
    assert_false(waits(ADA, 9000));
    assert_true(waits(ADA, 8999));
    assert_true(waits(ADA, 0));

    put_record(&own, "p/2/a"); /* it has no period */
    assert_false(waits("p/2/", NOW + 1));
    assert_true(waits("p/2/", 0));
    assert_true(waits("p/2/", NOW - 1));
    assert_int_equal(count_due(NOW), 1);
}

static void a_repetition_keeps_the_action_and_an_extension_cancels_it(void **state)
{
    (void)state;
    applied(&own, set_date(ADA, 10));
    uint64_t first = pending_id();
    applied(&own, set_date(ADA, 10));
    assert_int_equal(pending_id(), first);
    applied(&own, set_date(ADA, 9));
    assert_true(pending_id() > first);
    assert_false(waits(ADA, 9000));
}

static void an_extension_leaves_the_policy_record_unchanged(void **state)
{
    (void)state;
    SR_SHARED const Strongroom__V1__PolicyState *before = sr_store_policy(own.store);
    LIST batch = {0};
    batch_add(&batch, set_date(ADA, 8000));
    batch_add(&batch, set_date(ADA, 9000));
    OK(apply_batch(&own, &batch, &failure));
    SR_SHARED const Strongroom__V1__PolicyState *after = sr_store_policy(own.store);
    assert_int_equal(after->epoch, before->epoch);
    assert_int_equal(date_of(ADA), 9000);
}

static void shortenings_leave_space_for_other_actions(void **state)
{
    (void)state;
    put_subjects(&own, 20, SR_PENDING_SHORTENINGS_MAX);
    for (int i = 0; i < SR_PENDING_SHORTENINGS_MAX; i++) {
        char subject[32];
        (void)snprintf(subject, sizeof(subject), "p/%d/", 20 + i);
        applied(&own, set_date(subject, 10));
    }
    apply_fails(&own, set_date(ADA, 10), SR_API_TOO_MANY_SHORTENINGS);
    put_record(&own, ADA "a");
    applied(&own, policy_purge(ADA "a"));
}

static void the_date_decides_when_a_subject_is_due(void **state)
{
    (void)state;
    assert_int_equal(count_due(7000), 1);
    Strongroom__Command *listed = erase(ADA);
    listed->erasure->erase->unchanged_since = sr_store_revision(own.store);
    assert_false(waits(ADA, 9000));
    apply_fails(&own, listed, SR_API_SUBJECT_CHANGED);
    assert_int_equal(count_due(9000), 0);
    assert_int_equal(count_due(9001), 1);
    assert_true(waits(ADA, 10));
    assert_int_equal(count_due(NOW), 1);
    applied(&own, place_hold(ADA));
    assert_int_equal(count_due(NOW), 0);
}

static void an_erasure_destroys_the_date_in_every_copy(void **state)
{
    (void)state;
    both(set_date(ADA, 9000));
    Strongroom__Command *delayed = set_date(ADA, 9500);
    applied(&own, hide(ADA));
    apply_fails(&own, delayed, SR_API_RETENTION_HIDDEN);
    end_grace_period();
    applied(&own, destroy(ADA));
    assert_int_equal(count_due(10000), 0);
    put_record(&own, ADA "a"); /* the person returns */
    assert_int_equal(date_of(ADA), 0);
    apply_fails(&own, delayed, SR_API_RETENTION_ERASED);
    applied(&other, delayed);
    (void)merge_other();
    assert_int_equal(date_of(ADA), SR_LOST_DATE_MS);
}

/* Requests a shortening for ADA in @requesting, and erases her in @erasing before that is due. */
static void shorten_and_erase(struct fixture *requesting, struct fixture *erasing)
{
    applied(requesting, set_date(ADA, 10));
    Strongroom__Command *request = hide(ADA);
    request->erasure->erase->requester = sr_unconst("ada");
    applied(erasing, request);
    Strongroom__Command *confirm = erasure_step(STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIRM, ADA);
    confirm->erasure->confirm->requester = sr_unconst("bea");
    applied(erasing, confirm);
}

static bool rows_name_ada(void)
{
    LIST rows = rows_of(&own);
    return memmem(rows.data, rows.size, ADA, strlen(ADA)) != NULL;
}

static void an_erasure_drops_the_shortening_of_its_subject_only(void **state)
{
    (void)state;
    put_record(&own, "p/2/a");
    applied(&own, set_date("p/2/", 10));
    uint64_t unrelated = pending_id();
    shorten_and_erase(&own, &own);
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(own.store);
    assert_int_equal(policy->n_pending, 1);
    assert_int_equal(pending_id(), unrelated);
    assert_false(rows_name_ada());
}

static void a_promotion_that_repeats_an_erasure_drops_the_shortening(void **state)
{
    (void)state;
    add_standby();
    shorten_and_erase(&own, &other);
    CHANGES changes = later_changes();
    assert_int_equal(promote_with(&changes), SR_API_NONE);
    assert_int_equal(pending_id(), 0);
    assert_false(rows_name_ada());
}

static void a_takeover_adds_no_shortening_from_before_an_erasure(void **state)
{
    (void)state;
    shorten_and_erase(&other, &own);
    put_record(&own, ADA "a"); /* the person returns */
    (void)merge_other();
    assert_int_equal(pending_id(), 0);
    assert_false(rows_name_ada());
}

static void a_shortening_that_a_takeover_omits_leaves_no_row(void **state)
{
    (void)state;
    applied(&other, set_date(ADA, 10));
    later(&own);
    applied(&own, set_date(ADA, 9000));
    (void)merge_other();
    assert_int_equal(pending_id(), 0);
    assert_false(rows_name_ada());
}

static void a_takeover_keeps_an_extension_and_drops_an_earlier_request(void **state)
{
    (void)state;
    both(set_date(ADA, 8000));
    applied(&own, set_date(ADA, 10));
    later(&other);
    applied(&other, set_date(ADA, 9000));
    (void)merge_other();
    assert_int_equal(date_of(ADA), 9000);
    assert_int_equal(pending_id(), 0);
}

static void a_promotion_gets_the_date_and_a_later_request(void **state)
{
    (void)state;
    add_standby();
    applied(&other, set_date(ADA, 9000));
    applied(&other, set_date(ADA, 10));
    CHANGES changes = later_changes();
    assert_int_equal(promote_with(&changes), SR_API_NONE);
    assert_int_equal(date_of(ADA), 9000);
    assert_int_not_equal(pending_id(), 0);
}

static void a_promotion_can_omit_only_the_dates(void **state)
{
    (void)state;
    add_standby();
    both(set_date(ADA, 8000));
    applied(&other, set_date(ADA, 9000));
    applied(&other, place_hold(ADA));
    CHANGES changes = later_changes();
    sr_control_changes_drop_dates(&changes);
    assert_int_equal(promote_with(&changes), SR_API_NONE);
    assert_int_equal(date_of(ADA), 8000);
    apply_fails(&own, erase(ADA), SR_API_SUBJECT_HELD);
}

/* Gives ADA the date 9000 in `own`, and later another date under another key in `other`. */
static void set_dates_under_two_keys(void)
{
    both(set_date(ADA, 8000));
    Strongroom__Command *under_first_key = set_date(ADA, 9500);
    applied(&own, hide(ADA));
    end_grace_period();
    applied(&own, destroy(ADA));
    put_record(&own, ADA "a");
    (void)waits(ADA, 9000);
    later(&other);
    applied(&other, under_first_key);
}

static void a_date_under_another_key_keeps_its_subject_from_becoming_due(void **state)
{
    (void)state;
    set_dates_under_two_keys();
    assert_int_equal(merge_other().dates, 1);
    assert_int_equal(count_due(9400), 0);
    assert_int_equal(date_of(ADA), SR_LOST_DATE_MS);
    assert_true(waits(ADA, 9500));
    assert_int_equal(count_due(9501), 1);
}

static void a_promotion_marks_such_a_date_as_lost_too(void **state)
{
    (void)state;
    add_standby();
    set_dates_under_two_keys();
    CHANGES changes = later_changes();
    assert_int_equal(changes.count, 1);
    assert_int_equal(promote_with(&changes), SR_API_NONE);
    assert_int_equal(date_of(ADA), SR_LOST_DATE_MS);
}

static void an_erasure_ends_a_lost_date(void **state)
{
    (void)state;
    set_dates_under_two_keys();
    (void)merge_other();
    applied(&own, hide(ADA));
    end_grace_period();
    applied(&own, destroy(ADA));
    put_record(&own, ADA "a");
    assert_int_equal(date_of(ADA), 0);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, open_with_period, close_both)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_a_change_that_shortens_waits),
        TEST(a_repetition_keeps_the_action_and_an_extension_cancels_it),
        TEST(an_extension_leaves_the_policy_record_unchanged),
        TEST(shortenings_leave_space_for_other_actions),
        TEST(the_date_decides_when_a_subject_is_due),
        TEST(an_erasure_destroys_the_date_in_every_copy),
        TEST(an_erasure_drops_the_shortening_of_its_subject_only),
        TEST(a_promotion_that_repeats_an_erasure_drops_the_shortening),
        TEST(a_takeover_adds_no_shortening_from_before_an_erasure),
        TEST(a_shortening_that_a_takeover_omits_leaves_no_row),
        TEST(a_takeover_keeps_an_extension_and_drops_an_earlier_request),
        TEST(a_promotion_gets_the_date_and_a_later_request),
        TEST(a_promotion_can_omit_only_the_dates),
        TEST(a_date_under_another_key_keeps_its_subject_from_becoming_due),
        TEST(a_promotion_marks_such_a_date_as_lost_too),
        TEST(an_erasure_ends_a_lost_date),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
