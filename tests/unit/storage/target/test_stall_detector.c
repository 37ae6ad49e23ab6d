/* SPDX-License-Identifier: Apache-2.0
 *
 * How long a server is waited for: time and bytes are the test's.
 */
#include "storage/target/stall_detector.h"

#include "tests/unit/cmocka.h"

#define SECOND UINT64_C(1000000000)
#define STALL  UINT64_C(30000)

/* Seconds until it is enough, when @bytes move every @every_s; 0: more than @end_s. */
static uint64_t waits(struct sr_stall_detector *patience, uint64_t bytes, uint64_t every_s,
                      uint64_t end_s)
{
    for (uint64_t now_s = 1; now_s <= end_s; now_s++) {
        if (sr_stall_detector_check(patience, now_s / every_s * bytes, now_s * SECOND) != NULL) {
            return now_s;
        }
    }
    return 0;
}

static void test_silence_is_waited_for_as_configured(void **state)
{
    struct sr_stall_detector patience;
    (void)state;
    sr_stall_detector_init(&patience, 0, STALL, 0, false);
    assert_int_equal(waits(&patience, 0, 1, 100), 30);
}

static void test_what_moves_is_waited_for(void **state)
{
    struct sr_stall_detector patience;
    (void)state;
    sr_stall_detector_init(&patience, 0, STALL, 0, false);
    assert_int_equal(waits(&patience, 100000, 29, 86400), 0);
    sr_stall_detector_init(&patience, 0, STALL, 100, false); /* it is held to this */
    assert_int_equal(waits(&patience, 100, 1, 86400), 0);
}

static void test_a_trickle_is_not_waited_for_without_an_end(void **state)
{
    struct sr_stall_detector patience;
    (void)state;
    sr_stall_detector_init(&patience, 0, STALL, 0, false);
    assert_int_equal(waits(&patience, 1, 1, 86400), 300);
}

/* S3 sends a blank now and then while it puts parts together. */
static void test_an_upload_may_take_minutes_to_be_put_together(void **state)
{
    struct sr_stall_detector patience;
    (void)state;
    sr_stall_detector_init(&patience, 0, STALL, 0, true);
    assert_int_equal(waits(&patience, 1, 20, 3599), 0);
    sr_stall_detector_init(&patience, 0, STALL, 0, true);
    assert_int_equal(waits(&patience, 1, 20, 86400), 3600);
    sr_stall_detector_init(&patience, 0, STALL, 0, true);
    assert_int_equal(waits(&patience, 0, 1, 86400), 600);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_silence_is_waited_for_as_configured),
        cmocka_unit_test(test_what_moves_is_waited_for),
        cmocka_unit_test(test_a_trickle_is_not_waited_for_without_an_end),
        cmocka_unit_test(test_an_upload_may_take_minutes_to_be_put_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
