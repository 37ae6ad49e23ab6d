/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests compaction in small batches: the order of removals, and the parts of a flush.
 */
#include "tests/unit/storage/store_fixture.h"

#include "storage/mvcc/scrub.h"
#include "tests/unit/clock.h"
#include "tests/wrap.h"

static struct fixture fixture;

static int set_up(void **state)
{
    (void)state;
    fixture_init(&fixture);
    fixture.options.index_buffer_entries_max = 1;
    fixture_open(&fixture);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    fixture_close(&fixture);
    return 0;
}

static void flush_part(bool with_memtable, size_t events)
{
    struct sr_err err = {0};
    (void)sr_store_freeze(fixture.store, true);
    fixture_ok(sr_store_flush_part(fixture.store, with_memtable, events, &err), &err);
}

/* Returns the revisions in the log table as digits, after checking it against the index. */
static const char *stored_revisions(void)
{
    static char text[16];
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    MDB_val key;
    MDB_val data;
    size_t count = 0;

    fixture_ok(sr_scrub_all(fixture.store, &err), &err);
    fixture_ok(sr_view_open(fixture.store, &view, &err), &err);
    while (mdb_cursor_get(view->log, &key, &data, count == 0 ? MDB_FIRST : MDB_NEXT) == 0) {
        text[count++] = (char)('0' + sr_get_u64(key.mv_data));
    }
    text[count] = 0;
    sr_view_close(view);
    return text;
}

/* Writes the revisions 2 to 9, and sets the target to 8 without removing anything. */
static void write_history(void)
{
    fixture_put(&fixture, "a", "2");
    fixture_put(&fixture, "b", "3");
    fixture_put(&fixture, "c", "4");
    fixture_put(&fixture, "a", "5");
    fixture_put(&fixture, "d", "6");
    fixture_delete(&fixture, "b");
    fixture_put(&fixture, "a", "8");
    fixture_put(&fixture, "c", "9");
    fixture_index(&fixture);
    fixture_flush(&fixture);
    fixture_index(&fixture);
    fixture_compact(&fixture, 8);
    flush_part(true, 0);
}

/* Version 4 stays, because its successor is after the target. */
static void versions_are_removed_in_log_order_across_restarts(void **state)
{
    static const char *const expected[] = {"3456789", "456789", "456789", "46789",
                                           "46789",   "4689",   "4689"};
    (void)state;
    write_history();
    for (size_t i = 0; i < sizeof(expected) / sizeof(expected[0]); i++) {
        flush_part(false, 1);
        assert_string_equal(stored_revisions(), expected[i]);
        fixture_reopen(&fixture);
        assert_string_equal(fixture_get(&fixture, "a", 8), "8");
        assert_null(fixture_get(&fixture, "b", 8));
        assert_string_equal(fixture_get(&fixture, "c", 8), "4");
    }
    flush_part(false, 1);
    assert_false(sr_store_compaction_pending(fixture.store));
    assert_int_equal(sr_store_compacted_to(fixture.store), 8);
}

static void versions_that_a_backup_needs_are_kept(void **state)
{
    (void)state;
    write_history();
    sr_store_keep_after(fixture.store, 4);
    fixture_finish_compaction(&fixture);
    assert_string_equal(stored_revisions(), "456789");

    /* A flush without a batch notices that compaction can continue. */
    sr_store_keep_after(fixture.store, 9);
    flush_part(true, 0);
    assert_true(sr_store_compaction_pending(fixture.store));
}

static void each_part_of_a_flush_leaves_the_other_undone(void **state)
{
    (void)state;
    write_history();
    assert_string_equal(stored_revisions(), "23456789");
    assert_true(sr_store_compaction_pending(fixture.store));
    uint64_t durable = sr_store_durable_index(fixture.store);
    fixture_put(&fixture, "e", "10");
    flush_part(false, 100);
    assert_string_equal(stored_revisions(), "4689");
    assert_int_equal(sr_store_durable_index(fixture.store), durable);
    flush_part(true, 0);
    assert_int_equal(sr_store_durable_index(fixture.store), durable + 1);
}

static void put_megabytes(int count)
{
    static const uint8_t value[1 << 20];
    for (int i = 0; i < count; i++) {
        fixture_change(&fixture, 0, sr_bytes_of("k"), &(struct sr_bytes){value, sizeof(value)});
        fixture_publish(&fixture);
    }
}

static void a_large_memtable_is_frozen_early_only_during_a_compaction(void **state)
{
    (void)state;
    put_megabytes(5);
    assert_false(sr_store_freeze(fixture.store, false));
    fixture_compact(&fixture, 5);
    flush_part(true, 0);
    fixture_put(&fixture, "k", "small");
    assert_false(sr_store_freeze(fixture.store, false));
    put_megabytes(5);
    assert_true(sr_store_freeze(fixture.store, false));
    put_megabytes(5);
    assert_false(sr_store_is_full(fixture.store));
}

static bool renews_before_lock;

/* Lets a backup renew its request just before the caller gets the store's mutex. */
WRAP(int, pthread_mutex_lock, (pthread_mutex_t * mutex))
{
    if (renews_before_lock && mutex == &fixture.store->mutex) {
        renews_before_lock = false;
        test_clock_advance(1);
        sr_store_keep_after(fixture.store, 4);
    }
    return __real_pthread_mutex_lock(mutex);
}

static void a_request_that_was_just_renewed_has_not_expired(void **state)
{
    (void)state;
    write_history();
    renews_before_lock = true;
    assert_int_equal(sr_pin_limit(fixture.store, 8), 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(versions_are_removed_in_log_order_across_restarts, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(versions_that_a_backup_needs_are_kept, set_up, tear_down),
        cmocka_unit_test_setup_teardown(each_part_of_a_flush_leaves_the_other_undone, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_large_memtable_is_frozen_early_only_during_a_compaction,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_request_that_was_just_renewed_has_not_expired, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
