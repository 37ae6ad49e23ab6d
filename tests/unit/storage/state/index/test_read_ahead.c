/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that reading ahead stays a bounded distance in front of a build or a drop, and changes
 * nothing.
 */
#include "storage/state/index/read_ahead.h"

#include "tests/unit/storage/state/index/entry_dump.h"

#define BATCH   SR_INDEX_READ_AHEAD_RECORDS
#define RECORDS (4 * BATCH + 100)

/* Reads as far as is due, and returns the number of records. */
static size_t read_ahead(struct fixture *fixture, struct sr_index_read_ahead *ahead)
{
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(fixture->store);
    size_t total = 0;
    for (size_t count;
         (count = sr_index_read_ahead(ahead, fixture->store, policy->indexes[0])) > 0;) {
        total += count;
    }
    return total;
}

static bool is_unfinished(struct fixture *fixture)
{
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(fixture->store);
    return sr_index_unfinished(policy, true) != NULL;
}

static size_t indexed(struct fixture *fixture)
{
    return sr_entries_count(fixture->store, 1, SR_ENTRY_INDEXED);
}

/* Runs the scan to its end, and checks the distance before each step. */
static void follow_scan(struct fixture *fixture, struct sr_index_read_ahead *ahead, bool is_drop)
{
    size_t reached = is_drop ? RECORDS - indexed(fixture) : indexed(fixture);
    while (is_unfinished(fixture)) {
        size_t done = is_drop ? RECORDS - indexed(fixture) : indexed(fixture);
        reached += read_ahead(fixture, ahead);
        assert_in_range(reached, done + BATCH < RECORDS ? done + BATCH : RECORDS, done + 2 * BATCH);
        applied(fixture, advance(1000));
    }
    assert_int_equal(reached, RECORDS);
}

static void each_record_is_read_once_before_its_step(void **state)
{
    struct fixture *fixture = *state;
    SR_AUTO(sr_index_read_ahead_close) struct sr_index_read_ahead ahead = {0};
    for (int i = 0; i < RECORDS; i++) {
        applied(fixture, encrypted(fixture, put(record(text("p/%d/r", i), text("%d", i)))));
        commands_reset();
    }
    fixture_flush(fixture);
    applied(fixture, create("n", "p/*/", "$.n", false));
    follow_scan(fixture, &ahead, false);
    assert_int_equal(indexed(fixture), RECORDS);
    /* The drop has the same ID, and starts at the first key again. */
    applied(fixture, drop("n"));
    follow_scan(fixture, &ahead, true);
    assert_int_equal(indexed(fixture), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(each_record_is_read_once_before_its_step)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
