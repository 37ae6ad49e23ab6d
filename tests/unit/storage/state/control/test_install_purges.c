/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a purge waits for its witnesses, and that another store repeats exactly that purge.
 */
#include "base/log.h"
#include "proto/pending_action.h"
#include "storage/state/history/purge.h"
#include "tests/unit/storage/state/control/two_stores.h"
#include "tests/unit/storage/state/index/index_commands.h"
#include "tests/unit/storage/user_commands.h"

#define PURGED "r/1/letter"

/* As open_both, but the history of PURGED is retained. */
static int open_retaining(void **state)
{
    (void)state;
    fixture_init(&own);
    fixture_init(&other);
    fixture_open(&own);
    fixture_open(&other);
    both(policy_init(POLICY " storage.retention[0].keys=r/*/ storage.retention[0].period=8y"));
    return 0;
}

/* Returns the revision. */
static int64_t write_both(const char *key)
{
    both(put_text(key, "v"));
    return sr_store_revision(own.store);
}

static void purge_when_due(struct fixture *fixture, const char *key)
{
    applied(fixture, policy_purge(key));
    applied(fixture, policy_elapse(0));
    applied(fixture, policy_elapse(100));
}

static bool has_version(struct fixture *fixture, const char *key, int64_t revision)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_version version;
    OK(sr_view_open(fixture->store, &view, &failure));
    OK(sr_purge_find_version(view, sr_bytes_of(key), revision, &version, &failure));
    return version.mod_revision == revision;
}

static size_t pending_actions(struct fixture *fixture)
{
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(fixture->store);
    return policy->n_pending;
}

static void a_purge_is_repeated_for_its_versions_only(void **state)
{
    (void)state;
    int64_t unrelated = write_both("r/2/letter");
    write_both("r/2/letter");
    int64_t misfiled = write_both(PURGED);
    int64_t correct = write_both(PURGED);
    purge_when_due(&other, PURGED);
    int64_t written_later = applied(&own, put_text(PURGED, "v"));
    assert_int_equal(merge_other().purges, 1);
    assert_false(has_version(&own, PURGED, misfiled));
    assert_true(has_version(&own, PURGED, correct) && has_version(&own, PURGED, written_later));
    assert_true(has_version(&own, "r/2/letter", unrelated));
    LIST rows = rows_of(&own);
    assert_null(memmem(rows.data, rows.size, PURGED, strlen(PURGED)));
}

static void a_purged_value_is_deleted_if_it_is_current(void **state)
{
    (void)state;
    int64_t misfiled = write_both(PURGED);
    applied(&other, put_text(PURGED, "v"));
    purge_when_due(&other, PURGED);
    merge_other();
    assert_false(has_version(&own, PURGED, misfiled));
    assert_int_equal(live_records(PURGED), 0);
}

static void a_purge_keeps_what_another_cluster_has_written_at_lower_revisions(void **state)
{
    (void)state;
    int64_t misfiled = write_both(PURGED);
    int64_t diverged = applied(&own, put_text(PURGED, "v"));
    applied(&own, put_text(PURGED, "v"));
    fixture_flush(&other);
    OK(sr_store_skip_offline(other.store, 1000, 0, &failure));
    applied(&other, put_text(PURGED, "v"));
    purge_when_due(&other, PURGED);
    merge_other();
    assert_false(has_version(&own, PURGED, misfiled));
    assert_true(has_version(&own, PURGED, diverged));
}

static void and_what_was_written_later_with_a_reused_revision(void **state)
{
    (void)state;
    int64_t misfiled = write_both(PURGED);
    applied(&other, at(1000, put_text(PURGED, "v")));
    applied(&other, at(1000, put_text(PURGED, "v")));
    purge_when_due(&other, PURGED);
    int64_t reused = applied(&own, at(2000, put_text(PURGED, "v")));
    merge_other();
    assert_false(has_version(&own, PURGED, misfiled));
    assert_true(has_version(&own, PURGED, reused));
}

static void a_hold_prevents_the_purge_of_another_cluster(void **state)
{
    (void)state;
    put_record(&own, "p/1/a");
    applied(&other, encrypted(&other, put_text("p/1/a", "v")));
    applied(&other, encrypted(&other, put_text("p/1/a", "v")));
    purge_when_due(&other, "p/1/a");
    applied(&other, place_hold("p/1/"));
    assert_int_equal(merge_other().held_purges, 1);
    assert_int_equal(live_records("p/1/a"), 1);
}

static void an_inherited_request_fails_without_the_version_that_it_keeps(void **state)
{
    (void)state;
    int64_t misfiled = write_both(PURGED);
    int64_t current = write_both(PURGED);
    applied(&other, put_text(PURGED, "v"));
    applied(&other, policy_purge(PURGED));
    merge_other();
    applied(&own, policy_elapse(0));
    applied(&own, policy_elapse(100));
    assert_true(has_version(&own, PURGED, misfiled));
    assert_true(has_version(&own, PURGED, current));
    assert_int_equal(live_records(PURGED), 1);
}

static void with_a_witness_only_the_leader_finishes_a_decided_purge(void **state)
{
    (void)state;
    add_standby();
    int64_t misfiled = write_both(PURGED);
    write_both(PURGED);
    applied(&own, policy_purge(PURGED));
    apply_fails(&own, policy_finish_purge(1), SR_API_ACTION_NOT_PENDING);
    for (int i = 0; i < 3; i++) {
        applied(&own, policy_elapse(100));
    }
    Strongroom__Command *of_client = policy_finish_purge(1);
    of_client->user = policy_purge(PURGED)->user;
    apply_fails(&own, of_client, SR_API_ACTION_NOT_PENDING);
    assert_true(has_version(&own, PURGED, misfiled));
    applied(&own, policy_finish_purge(1));
    assert_false(has_version(&own, PURGED, misfiled));
    assert_int_equal(pending_actions(&own), 0);
}

static void a_hold_or_a_cancellation_stops_a_decided_purge(void **state)
{
    (void)state;
    add_standby();
    for (int i = 0; i < 2; i++) {
        put_record(&other, "p/1/a");
        put_record(&other, "p/2/a");
    }
    purge_when_due(&other, "p/1/a");
    purge_when_due(&other, "p/2/a");
    applied(&other, place_hold("p/1/"));
    applied(&other, policy_finish_purge(1));
    applied(&other, policy_decide("ada", 2, false));
    apply_fails(&other, policy_finish_purge(2), SR_API_ACTION_NOT_PENDING);
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(other.store);
    assert_int_equal(policy->n_pending + policy->n_finished_purges, 0);
    assert_int_equal(merge_other().purges, 0);
}

static void a_promotion_repeats_the_purge_of_a_deleted_record(void **state)
{
    (void)state;
    add_standby();
    int64_t misfiled = write_both(PURGED);
    both(del(delete_request(PURGED, "")));
    purge_when_due(&other, PURGED);
    applied(&other, policy_finish_purge(1));
    CHANGES changes = later_changes();
    assert_true(has_version(&own, PURGED, misfiled));
    assert_int_equal(promote_with(&changes), SR_API_NONE);
    assert_false(has_version(&own, PURGED, misfiled));
}

static void requests_do_not_displace_decided_purges(void **state)
{
    (void)state;
    add_standby();
    for (int i = 0; i < 2 * SR_PENDING_ACTIONS_MAX; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "r/%d/letter", i);
        write_both(key);
        write_both(key);
        if (i < SR_PENDING_ACTIONS_MAX) {
            applied(&own, policy_purge(key));
        } else {
            purge_when_due(&other, key);
        }
    }
    CHANGES changes = later_changes();
    assert_int_equal(promote_with(&changes), SR_API_NONE);
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(own.store);
    assert_int_equal(policy->n_pending, SR_PENDING_ACTIONS_MAX);
    for (size_t i = 0; i < policy->n_pending; i++) {
        assert_true(sr_action_is_decided(policy->pending[i]));
    }
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(own.store);
    assert_int_equal(membership->merge->omitted, SR_PENDING_ACTIONS_MAX);
}

static void a_repeated_purge_removes_the_conflicts_of_its_record(void **state)
{
    (void)state;
    both(put(record(PURGED, "1")));
    both(put(record("r/2/letter", "1")));
    both(create("x", "r/", "$.n", true));
    both(advance(SR_INDEX_STEP_COST));
    assert_int_equal(state_of(&own, "x"), STATE(FAILED));
    write_both(PURGED);
    purge_when_due(&other, PURGED);
    (void)merge_other();
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(own.store);
    assert_int_equal(policy->indexes[0]->conflict_count, 1);
    assert_int_equal(policy->indexes[0]->n_conflicts, 0);
}

#undef TEST /* that of index_commands.h opens one store */
#define TEST(function) cmocka_unit_test_setup_teardown(function, open_retaining, close_both)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_purge_is_repeated_for_its_versions_only),
        TEST(a_purged_value_is_deleted_if_it_is_current),
        TEST(a_purge_keeps_what_another_cluster_has_written_at_lower_revisions),
        TEST(and_what_was_written_later_with_a_reused_revision),
        TEST(a_hold_prevents_the_purge_of_another_cluster),
        TEST(an_inherited_request_fails_without_the_version_that_it_keeps),
        TEST(with_a_witness_only_the_leader_finishes_a_decided_purge),
        TEST(a_hold_or_a_cancellation_stops_a_decided_purge),
        TEST(a_promotion_repeats_the_purge_of_a_deleted_record),
        TEST(a_repeated_purge_removes_the_conflicts_of_its_record),
        TEST(requests_do_not_displace_decided_purges),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
