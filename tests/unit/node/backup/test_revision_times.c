/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the samples that map revisions to the times of their writes.
 */
#include "base/alloc.h"
#include "node/backup/revision_times.h"
#include "tests/unit/cmocka.h"

static void test_records_new_revisions(void **state)
{
    struct sr_time_samples *marks = sr_time_samples_new();
    size_t count = 9;
    (void)state;
    assert_null(sr_time_samples_after(marks, 0, &count));
    assert_int_equal(count, 0);
    sr_time_samples_add(marks, 10, 1000);
    sr_time_samples_add(marks, 10, 2000); /* no new revision */
    sr_time_samples_add(marks, 15, 3000);
    sr_time_samples_add(marks, 16, 2500); /* the clock went backward */
    sr_time_samples_add(marks, 20, 4000);
    struct sr_time_marker *list = sr_time_samples_after(marks, 10, &count);
    assert_int_equal(count, 2);
    assert_int_equal(list[0].revision, 15);
    assert_int_equal(list[0].time_ms, 3000);
    assert_int_equal(list[1].revision, 20);
    sr_free(list);
    assert_int_equal(sr_time_samples_time_after(marks, 9), 1000);
    assert_int_equal(sr_time_samples_time_after(marks, 10), 3000);
    assert_int_equal(sr_time_samples_time_after(marks, 20), 0);
    assert_int_equal(sr_time_samples_time_of(marks, 20), 4000);
    assert_int_equal(sr_time_samples_time_of(marks, 16), 4000);
    assert_int_equal(sr_time_samples_time_of(marks, 15), 3000);
    assert_int_equal(sr_time_samples_time_of(marks, 21), 0);
    sr_time_samples_free(marks);
}

static void test_evicts_the_oldest(void **state)
{
    struct sr_time_samples *marks = sr_time_samples_new();
    size_t count = 0;
    (void)state;
    for (int i = 1; i <= 3 * SR_TIME_SAMPLES_MAX + 7; i++) {
        sr_time_samples_add(marks, 2 * i, 1000 + (uint64_t)i);
    }
    struct sr_time_marker *list = sr_time_samples_after(marks, 0, &count);
    assert_int_equal(count, SR_TIME_SAMPLES_MAX);
    for (size_t i = 1; i < count; i++) {
        assert_int_equal(list[i].revision, list[i - 1].revision + 2);
        assert_int_equal(list[i].time_ms, list[i - 1].time_ms + 1);
    }
    assert_int_equal(list[count - 1].revision, 2 * (3 * SR_TIME_SAMPLES_MAX + 7));
    sr_free(list);
    sr_time_samples_free(marks);
}

static void test_samples_from_a_wrong_clock_are_discarded(void **state)
{
    struct sr_time_samples *marks = sr_time_samples_new();
    size_t count = 0;
    (void)state;
    sr_time_samples_add(marks, 10, 100000);
    sr_time_samples_add(marks, 11, 900000000); /* a jump */
    sr_time_samples_add(marks, 12, 900000500);
    sr_time_samples_add(marks, 12, 110000); /* corrected, with no new revision yet */
    sr_time_samples_add(marks, 13, 110500);
    sr_time_samples_add(marks, 14, 111000);
    struct sr_time_marker *list = sr_time_samples_after(marks, 0, &count);
    assert_int_equal(count, 4);
    assert_int_equal(list[1].revision, 12);
    assert_int_equal(list[1].time_ms, 110000);
    assert_int_equal(list[3].revision, 14);
    assert_int_equal(list[3].time_ms, 111000);
    sr_free(list);
    assert_true(sr_time_samples_cover(marks, 10));
    assert_false(sr_time_samples_cover(marks, 9));
    sr_time_samples_free(marks);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_records_new_revisions),
        cmocka_unit_test(test_evicts_the_oldest),
        cmocka_unit_test(test_samples_from_a_wrong_clock_are_discarded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
