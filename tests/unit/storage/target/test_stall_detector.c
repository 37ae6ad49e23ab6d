/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the detection of stalled transfers, with simulated time and progress.
 */
#include "storage/target/http/stall_detector.h"

#include "tests/unit/cmocka.h"

#define SECOND UINT64_C(1000000000)
#define STALL  UINT64_C(30000)

/* Returns the seconds until a stall is detected if @bytes are transferred every @every_s, or 0 if
 * none is by @end_s. */
static uint64_t seconds_until_stall(struct sr_stall_detector *detector, uint64_t bytes,
                                    uint64_t every_s, uint64_t end_s)
{
    for (uint64_t now_s = 1; now_s <= end_s; now_s++) {
        if (sr_stall_detector_check(detector, now_s / every_s * bytes, now_s * SECOND) != NULL) {
            return now_s;
        }
    }
    return 0;
}

static void test_no_progress_times_out_as_configured(void **state)
{
    struct sr_stall_detector detector;
    (void)state;
    sr_stall_detector_init(&detector, 0, STALL, 0, false);
    assert_int_equal(seconds_until_stall(&detector, 0, 1, 100), 30);
}

static void test_steady_progress_never_times_out(void **state)
{
    struct sr_stall_detector detector;
    (void)state;
    sr_stall_detector_init(&detector, 0, STALL, 0, false);
    assert_int_equal(seconds_until_stall(&detector, 100000, 29, 86400), 0);
    sr_stall_detector_init(&detector, 0, STALL, 100, false); /* with a rate limit */
    assert_int_equal(seconds_until_stall(&detector, 100, 1, 86400), 0);
}

static void test_a_trickle_eventually_times_out(void **state)
{
    struct sr_stall_detector detector;
    (void)state;
    sr_stall_detector_init(&detector, 0, STALL, 0, false);
    assert_int_equal(seconds_until_stall(&detector, 1, 1, 86400), 300);
}

/* S3 sends occasional whitespace while it completes a multipart upload. */
static void test_completing_an_upload_may_take_minutes(void **state)
{
    struct sr_stall_detector detector;
    (void)state;
    sr_stall_detector_init(&detector, 0, STALL, 0, true);
    assert_int_equal(seconds_until_stall(&detector, 1, 20, 3599), 0);
    sr_stall_detector_init(&detector, 0, STALL, 0, true);
    assert_int_equal(seconds_until_stall(&detector, 1, 20, 86400), 3600);
    sr_stall_detector_init(&detector, 0, STALL, 0, true);
    assert_int_equal(seconds_until_stall(&detector, 0, 1, 86400), 600);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_progress_times_out_as_configured),
        cmocka_unit_test(test_steady_progress_never_times_out),
        cmocka_unit_test(test_a_trickle_eventually_times_out),
        cmocka_unit_test(test_completing_an_upload_may_take_minutes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
