/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the revision-to-time index: lookups, ignored samples, thinning, and restarts.
 */
#include "tests/unit/storage/commands.h"

#include "storage/state/kv/revision_times.h"

#define MINUTE_MS UINT64_C(60000)

static void sample(struct fixture *fixture, uint64_t time_ms, int64_t revision)
{
    Strongroom__RevisionTime time = STRONGROOM__REVISION_TIME__INIT;
    Strongroom__Command *command = command_new();
    time.time_ms = time_ms;
    time.revision = revision;
    command->operation_case = STRONGROOM__COMMAND__OPERATION_REVISION_TIME;
    command->revision_time = &time;
    applied(fixture, command);
}

static void put_up_to(struct fixture *fixture, int64_t revision)
{
    while (applied(fixture, put_text("k", "v")) < revision) {
    }
}

static void a_lookup_never_returns_a_later_revision(void **state)
{
    struct fixture *fixture = *state;
    put_up_to(fixture, 10);
    assert_int_equal(sr_revision_at_time(fixture->store, UINT64_MAX), 0);
    sample(fixture, 1000, 3);
    sample(fixture, 2000, 6);
    sample(fixture, 1500, 8);       /* the clock of a new leader is behind */
    sample(fixture, 2500, 5);       /* a proposal was delayed */
    sample(fixture, 3000, 11);      /* no such revision */
    sample(fixture, UINT64_MAX, 9); /* no such time */
    assert_true(sr_store_freeze(fixture->store, true));
    assert_int_equal(sr_store_flush(fixture->store, NULL), SR_OK);
    fixture_reopen(fixture);
    assert_int_equal(sr_revision_at_time(fixture->store, 999), 0);
    assert_int_equal(sr_revision_at_time(fixture->store, 1000), 3);
    assert_int_equal(sr_revision_at_time(fixture->store, 1999), 3);
    assert_int_equal(sr_revision_at_time(fixture->store, UINT64_MAX), 6);
}

static void a_compaction_removes_a_sample_from_the_future(void **state)
{
    struct fixture *fixture = *state;
    put_up_to(fixture, 10);
    sample(fixture, 900000, 3);
    applied(fixture, compact(4));
    sample(fixture, 1000, 8);
    assert_int_equal(sr_revision_at_time(fixture->store, 1000), 8);
    assert_int_equal(sr_revision_at_time(fixture->store, 900000), 8);
}

static void a_full_index_stays_accurate_relative_to_age(void **state)
{
    struct fixture *fixture = *state;
    const int64_t last = INT64_C(3) * SR_REVISION_TIMES_MAX;
    put_up_to(fixture, last);
    for (int64_t revision = 1; revision <= last; revision++) {
        sample(fixture, (uint64_t)revision * MINUTE_MS, revision);
    }
    for (int64_t revision = 1; revision <= last; revision++) {
        int64_t found = sr_revision_at_time(fixture->store, (uint64_t)revision * MINUTE_MS);
        assert_in_range(revision - found, 0, (last - revision) / 50);
    }
    struct sr_system_record *record =
        sr_system_record_published(fixture->store, SR_SYSTEM_REVISION_TIMES);
    struct sr_system_record *copy =
        sr_system_record_new((struct sr_bytes){record->packed, record->size}, NULL);
    assert_int_equal(sr_revision_times_check(fixture->store, copy, NULL), SR_OK);
    copy->packed[copy->size - 2] = 0; /* the last revision no longer ascends */
    assert_int_equal(sr_revision_times_check(fixture->store, copy, NULL), SR_CORRUPT);
    sr_system_record_unref(copy);
    sr_system_record_unref(record);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, commands_setup, commands_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_lookup_never_returns_a_later_revision),
        TEST(a_compaction_removes_a_sample_from_the_future),
        TEST(a_full_index_stays_accurate_relative_to_age),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
