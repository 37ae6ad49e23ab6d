/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that cases and prefixes are independent, that 100,000 legal holds fit, and that a hold
 * keeps its revision on each way to another store.
 */
#include "storage/mvcc/history/hold_rows.h"
#include "storage/mvcc/history/retention.h"
#include "storage/snapshot/snapshot.h"
#include "storage/state/control/values.h"
#include "storage/state/core/context.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy/retention_edit.h"
#include "storage/state/takeover/install.h"
#include "tests/unit/storage/archive_fixture.h"
#include "tests/unit/storage/policy_commands.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

#define POLICY        "erasure.subjects[0]=p/*/ erasure.grace_period=0"
#define NESTED_POLICY "erasure.subjects[0]=p/*/m/*/ erasure.grace_period=0"
#define RETENTION     SR_AUTO(sr_retention_close) struct sr_retention

static struct fixture source;
static struct fixture target; /* each test creates its store */
static struct sr_err failure;
/* The release build shows that all holds fit. A sanitizer meets the same code with fewer. */
#ifdef __SANITIZE_ADDRESS__
#define HOLDS 5000
#else
#define HOLDS 100000
#endif

#define OK(call) fixture_ok(call, &failure)

static int open_source(void **state)
{
    (void)state;
    fixture_init(&source);
    fixture_init(&target);
    fixture_open(&source);
    applied(&source, policy_init(POLICY));
    return 0;
}

static int close_both(void **state)
{
    (void)state;
    assert_int_equal(teardown(&(void *){&target}), 0);
    return teardown(&(void *){&source});
}

/* ---- Helpers ---- */

/* The result is valid until the next call. */
static const char *name_of_number(size_t number, const char *suffix)
{
    static char name[32];
    (void)snprintf(name, sizeof(name), "p/%06zu/%s", number, suffix);
    return name;
}

static int64_t retained_from(struct fixture *fixture, const char *key)
{
    RETENTION retention = sr_store_retention(fixture->store);
    return sr_retained_from(retention, sr_bytes_of(key));
}

static int64_t compact_all(struct fixture *fixture)
{
    int64_t revision = applied(fixture, put_text("other", "v"));
    applied(fixture, compact(revision));
    return revision;
}

/* Holds the first @count subjects with an even number, in one change. Each command would validate
 * the whole policy again, which for so many takes most of a minute. */
static void place_at_once(size_t count, char *reason)
{
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(source.store);
    SR_AUTO(sr_retention_edit_close)
    struct sr_retention_edit edit = sr_retention_edit_of(source.store);
    Strongroom__V1__LegalHold hold = STRONGROOM__V1__LEGAL_HOLD__INIT;
    hold.reason = reason;
    hold.case_name = sr_unconst("claim");
    source.store->apply_context->author = NULL; /* it was in the last command */
    for (size_t i = 0; i < count; i++) {
        hold.subject = sr_binary_from(sr_bytes_of(name_of_number(2 * i, "")));
        sr_retention_hold(&edit, policy, hold, sr_store_compact_revision(source.store));
    }
    OK(sr_policy_state_install_holds(source.store, *policy, edit.holds, &failure));
    applied(&source, put_text("other", "v"));
}

static void send_snapshot(void)
{
    SR_AUTO_PTR(sr_snapshot_reader_close) struct sr_snapshot_reader *reader = NULL;
    SR_AUTO_PTR(sr_snapshot_writer_close) struct sr_snapshot_writer *writer = NULL;
    struct sr_snapshot_writer_options options = {.dir = target.dir,
                                                 .keyring = target.keyring,
                                                 .cluster_id = FIXTURE_CLUSTER,
                                                 .member_id = FIXTURE_MEMBER};
    struct sr_snapshot_chunk chunk = {0};
    fixture_flush(&source);
    OK(sr_snapshot_reader_open(source.store, &reader, &failure));
    OK(sr_snapshot_writer_open(&options, &writer, &failure));
    while (!chunk.last) {
        OK(sr_snapshot_reader_next(reader, &chunk, &failure));
        OK(sr_snapshot_writer_put(writer, &chunk, &failure));
    }
    OK(sr_snapshot_writer_finish(writer, &failure));
}

/* Installs the rows of the source in @into, and returns how many holds were newer. */
static uint64_t install_rows(struct fixture *into)
{
    SR_AUTO(sr_buf_close) struct sr_buf rows = {0};
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO_PTR(sr_control_install_close) struct sr_control_install *install = NULL;
    struct sr_audit_origin origin = {.time_ms = 1000};
    struct sr_control_installed installed;
    fixture_flush(&source);
    fixture_flush(into);
    OK(sr_view_open(source.store, &view, &failure));
    OK(sr_control_read(view, 0, &rows, &failure));
    OK(sr_control_install_open(into->store, sr_buf_bytes(&rows), &origin, &install, &failure));
    OK(sr_control_install_rules(install, into->store, &failure));
    OK(sr_control_install_finish(install, into->store, (struct sr_keys_point){0}, &installed,
                                 &failure));
    fixture_reopen(into);
    return installed.holds;
}

/* Checks that exactly the subjects with an even number below 2 * HOLDS are held. */
static void check_many(struct fixture *fixture)
{
    RETENTION retention = sr_store_retention(fixture->store);
    struct sr_bytes after = {0};
    for (size_t i = 0; i < HOLDS; i++) {
        const Strongroom__V1__LegalHold *hold = sr_hold_set_after(retention.holds, after);
        assert_non_null(hold);
        after = sr_bytes_from(hold->subject);
        assert_true(sr_bytes_equal(after, sr_bytes_of(name_of_number(2 * i, ""))));
        assert_ptr_equal(sr_hold_of(retention.holds, sr_bytes_of(name_of_number(2 * i, "a"))),
                         hold);
        assert_null(sr_hold_of(retention.holds, sr_bytes_of(name_of_number(2 * i + 1, "a"))));
    }
    assert_null(sr_hold_set_after(retention.holds, after));
    assert_int_equal(retention.policy->hold_count, HOLDS);
}

/* ---- Cases ---- */

static void a_hundred_thousand_holds_fit(void **state)
{
    (void)state;
    char reason[381] = {0};
    memset(reason, 'r', sizeof(reason) - 1);
    place_at_once(HOLDS - 1000, reason);
    for (size_t i = HOLDS - 1000; i < HOLDS; i++) {
        Strongroom__Command *command = place_hold(name_of_number(2 * i, ""));
        command->policy->hold->reason = reason;
        applied(&source, command);
        commands_reset();
    }
    check_many(&source);
    apply_fails(&source, policy_purge("p/000002/a"), SR_API_SUBJECT_HELD);
    send_snapshot();
    fixture_open(&target);
    check_many(&target);

    struct fixture merged;
    fixture_init(&merged);
    fixture_open(&merged);
    applied(&merged, policy_init(POLICY));
    assert_int_equal(install_rows(&merged), HOLDS);
    check_many(&merged);
    assert_int_equal(teardown(&(void *){&merged}), 0);

    /* A backup has only the hold that has changed, and a small policy record. */
    struct sr_archive_info info;
    int64_t since = applied(&source, put_text("other", "v"));
    applied(&source, release_hold("p/000002/"));
    applied(&source, put_text("other", "v"));
    fixture_flush(&source);
    SR_AUTO(sr_buf_close) struct sr_buf backup = archive_incremental(&source, since, 0, &info);
    assert_int_equal(info.control_rows, 1);
    assert_true(source.store->system_records[SR_SYSTEM_POLICY]->size < 16384);
    assert_int_equal(retained_from(&source, "p/000002/a"), SR_NOT_RETAINED);
}

static void holds_are_bounded(void **state)
{
    (void)state;
    char reason[16384 - SR_HOLD_OVERHEAD_BYTES - sizeof("p/000000/") - sizeof("claim") + 3] = {0};
    memset(reason, 'r', sizeof(reason) - 1);
    place_at_once(SR_HOLDS_BYTES_MAX / 16384, reason);
    apply_fails(&source, place_hold("p/1/"), SR_API_TOO_MANY_HOLDS);
    applied(&source, place_hold("p/000000/")); /* a renewal needs no space, and frees none */
    apply_fails(&source, place_hold("p/1/"), SR_API_TOO_MANY_HOLDS);
}

static void an_installed_hold_covers_the_history_of_its_new_store(void **state)
{
    (void)state;
    fixture_open(&target);
    applied(&target, policy_init(POLICY));
    int64_t compacted = compact_all(&target);
    applied(&source, place_hold("p/1/"));
    assert_true(retained_from(&source, "p/1/a") < compacted);
    assert_int_equal(install_rows(&target), 1);
    assert_int_equal(retained_from(&target, "p/1/a"), compacted);
    assert_int_equal(install_rows(&target), 0); /* its revision does not make the row another */
}

/* Two histories can add subject patterns that overlap, and a takeover keeps the holds of both. The
 * shape of the tree is random, so a search that depends on it fails for some of these subjects. */
static void a_hold_within_another_hides_neither(void **state)
{
    (void)state;
    enum { SUBJECTS = 64 };
    fixture_open(&target);
    applied(&target, policy_init(NESTED_POLICY));
    for (size_t i = 0; i < SUBJECTS; i++) {
        applied(&source, place_hold(name_of_number(i, "")));
        applied(&target, place_hold(name_of_number(i, "m/1/")));
        commands_reset();
    }
    assert_int_equal(install_rows(&target), SUBJECTS);
    RETENTION retention = sr_store_retention(target.store);
    static const char *const keys_and_subjects[][2] = {
        {"", ""}, {"a", ""}, {"m/1/", "m/1/"}, {"m/1/a", "m/1/"}, {"m/2/a", ""}, {"z", ""}};
    for (size_t i = 0; i < SUBJECTS; i++) {
        for (size_t k = 0; k < sizeof(keys_and_subjects) / sizeof(keys_and_subjects[0]); k++) {
            const Strongroom__V1__LegalHold *hold = sr_hold_of(
                retention.holds, sr_bytes_of(name_of_number(i, keys_and_subjects[k][0])));
            assert_non_null(hold);
            assert_true(sr_bytes_equal(sr_bytes_from(hold->subject),
                                       sr_bytes_of(name_of_number(i, keys_and_subjects[k][1]))));
        }
    }
    assert_null(sr_hold_of(retention.holds, sr_bytes_of(name_of_number(SUBJECTS, "a"))));
}

static void a_subject_with_a_hold_within_it_is_not_erased(void **state)
{
    (void)state;
    assert_int_equal(teardown(&(void *){&source}), 0);
    fixture_init(&source);
    fixture_open(&source);
    applied(&source, policy_init(NESTED_POLICY));
    applied(&source, place_hold("p/1/m/1/"));
    fixture_open(&target);
    applied(&target, policy_init(POLICY));
    applied(&target, encrypted(&target, put_text("p/1/m/1/a", "v")));
    applied(&target, encrypted(&target, put_text("p/0/m/1/a", "v")));
    assert_int_equal(install_rows(&target), 1);
    apply_fails(&target, erase("p/1/"), SR_API_SUBJECT_HELD);
    applied(&target, erase("p/0/"));
}

static void a_restore_within_a_backup_extends_its_holds_to_the_point(void **state)
{
    (void)state;
    struct sr_archive_info info;
    applied(&source, place_hold("p/1/"));
    applied(&source, place_hold("p/3/"));
    int64_t first = retained_from(&source, "p/1/a");
    int64_t compacted = compact_all(&source);
    int64_t since = sr_store_revision(source.store);
    fixture_flush(&source);
    SR_AUTO(sr_buf_close) struct sr_buf full = archive_full(&source, &info);

    struct sr_pin pin; /* keeps the history for the incremental backup */
    OK(sr_pin_begin(source.store, &pin, &failure));
    struct sr_staged_options options = archive_staged_options(&target);
    options.until_revision = applied(&source, put_text("other", "v"));
    applied(&source, release_hold("p/1/"));
    applied(&source, release_hold("p/3/"));
    int64_t later = compact_all(&source);
    applied(&source, place_hold("p/1/"));
    applied(&source, place_hold("p/2/"));
    assert_int_equal(retained_from(&source, "p/1/a"), later);
    fixture_flush(&source);
    SR_AUTO(sr_buf_close) struct sr_buf changes = archive_incremental(&source, since, 0, &info);
    sr_pin_end(source.store, &pin);

    struct sr_staged *staged = archive_staged(&options);
    OK(archive_stage(staged, &full, &failure));
    OK(archive_stage(staged, &changes, &failure));
    archive_finish(staged, &target);
    assert_int_equal(retained_from(&target, "p/1/a"), first);
    assert_int_equal(retained_from(&target, "p/2/a"), compacted);
    assert_int_equal(retained_from(&target, "p/3/a"), SR_NOT_RETAINED);
}

static void a_store_that_has_lost_a_hold_does_not_open(void **state)
{
    (void)state;
    struct sr_control_row tombstone = {0};
    applied(&source, place_hold("p/1/"));
    sr_control_hold_id(data_of("p/1/"), "claim", tombstone.id);
    sr_control_put(source.store, &tombstone);
    fixture_flush(&source);
    sr_store_close(SR_TAKE(source.store));
    assert_int_equal(sr_store_open(&source.options, &source.store, &failure), SR_CORRUPT);
    assert_non_null(strstr(failure.text, "legal holds"));
}

static void a_subject_is_held_until_its_last_case_is_closed(void **state)
{
    (void)state;
    applied(&source, for_case("inquest", place_hold("p/1/")));
    int64_t first = retained_from(&source, "p/1/a");
    compact_all(&source);
    applied(&source, for_case("lawsuit", place_hold("p/1/")));
    apply_fails(&source, for_case("", place_hold("p/1/")), SR_API_HOLD_CASE);
    apply_fails(&source, for_case("other", release_hold("p/1/")), SR_API_SUBJECT_NOT_HELD);
    applied(&source, for_case("inquest", release_hold("p/1/")));
    fixture_flush(&source);
    fixture_reopen(&source);
    apply_fails(&source, erase("p/1/"), SR_API_SUBJECT_HELD);
    assert_int_equal(retained_from(&source, "p/1/a"), first);
    applied(&source, for_case("lawsuit", release_hold("p/1/")));
    applied(&source, erase("p/1/"));
}

static void a_takeover_releases_only_the_closed_case(void **state)
{
    (void)state;
    fixture_open(&target);
    applied(&target, policy_init(POLICY));
    applied(&target, encrypted(&target, put_text("p/1/a", "v")));
    applied(&target, for_case("inquest", place_hold("p/1/")));
    applied(&source, for_case("lawsuit", place_hold("p/1/")));
    assert_int_equal(install_rows(&target), 1);
    applied(&source, for_case("lawsuit", release_hold("p/1/")));
    assert_int_equal(install_rows(&target), 1);
    apply_fails(&target, erase("p/1/"), SR_API_SUBJECT_HELD);
    applied(&target, for_case("inquest", release_hold("p/1/")));
    applied(&target, erase("p/1/"));
}

static void a_held_prefix_prevents_only_the_erasures_that_it_does_not_follow(void **state)
{
    (void)state;
    fixture_open(&target);
    applied(&target, policy_init(POLICY));
    applied(&target, hold_prefix("p/a-"));
    applied(&target, encrypted(&target, put_text("p/a-1/x", "v")));
    applied(&target, encrypted(&target, put_text("p/b-1/x", "v")));
    compact_all(&source); /* so the erasures have later stamps than that hold */
    applied(&source, erase("p/a-1/"));
    applied(&source, erase("p/b-1/"));
    applied(&source, hold_prefix("p/b-"));
    assert_int_equal(install_rows(&target), 1);
    assert_true(sr_subject_info_of(target.store->subjects, sr_bytes_of("p/a-1/")).has_key);
    assert_false(sr_subject_info_of(target.store->subjects, sr_bytes_of("p/b-1/")).has_key);
}

static void a_release_keeps_the_history_that_a_prefix_holds(void **state)
{
    (void)state;
    applied(&source, for_case("lawsuit", place_hold("p/1/")));
    int64_t first = retained_from(&source, "p/1/a");
    int64_t compacted = compact_all(&source);
    applied(&source, for_case("inquiry", hold_prefix("p/")));
    assert_int_equal(retained_from(&source, "p/2/a"), compacted);
    apply_fails(&source, for_case("lawsuit", release_hold("p/1/")), SR_API_HOLD_HAS_HISTORY);
    applied(&source, for_case("inquiry", place_hold("p/1/")));
    applied(&source, for_case("lawsuit", release_hold("p/1/")));
    assert_int_equal(retained_from(&source, "p/1/a"), first);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, open_source, close_both)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_installed_hold_covers_the_history_of_its_new_store),
        TEST(a_hold_within_another_hides_neither),
        TEST(a_subject_with_a_hold_within_it_is_not_erased),
        TEST(a_restore_within_a_backup_extends_its_holds_to_the_point),
        TEST(a_store_that_has_lost_a_hold_does_not_open),
        TEST(a_subject_is_held_until_its_last_case_is_closed),
        TEST(a_takeover_releases_only_the_closed_case),
        TEST(a_held_prefix_prevents_only_the_erasures_that_it_does_not_follow),
        TEST(a_release_keeps_the_history_that_a_prefix_holds),
        TEST(holds_are_bounded),
        TEST(a_hundred_thousand_holds_fit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
