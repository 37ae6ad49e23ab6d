/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the byte rate limiter.
 */
#include "tests/unit/cmocka.h"

#include "base/rate_limit.h"

#define SECOND ((uint64_t)1000 * 1000 * 1000)

static void a_burst_passes_without_delay(void **state)
{
    (void)state;
    struct sr_rate rate;
    sr_rate_init(&rate, 1000, 0);
    assert_int_equal(sr_rate_take(&rate, 100, SECOND), 0); /* the burst is a tenth of a second */
    assert_int_equal(sr_rate_take(&rate, 500, SECOND), SECOND / 2);
    /* A long idle period does not increase the burst. */
    assert_int_equal(sr_rate_take(&rate, 100, 100 * SECOND), 0);
    assert_int_equal(sr_rate_take(&rate, 1000, 100 * SECOND), SECOND);
    sr_rate_close(&rate);
}

static void two_callers_share_the_rate(void **state)
{
    (void)state;
    struct sr_rate rate;
    sr_rate_init(&rate, 64 * 1024 * 1024, 0);
    uint64_t now = SECOND;
    uint64_t bytes = 0;
    for (int i = 0; i < 1000; i++) { /* each caller waits for the returned delay */
        uint64_t first = sr_rate_take(&rate, 1024 * 1024, now);
        uint64_t second = sr_rate_take(&rate, 1024 * 1024, now);
        assert_true(second >= first);
        now += second;
        bytes += (uint64_t)2 * 1024 * 1024;
    }
    double seconds = (double)(now - SECOND) / (double)SECOND;
    double expected = (double)bytes / (64.0 * 1024 * 1024);
    assert_true(seconds > expected - 0.2 && seconds < expected + 0.2);
    sr_rate_close(&rate);
}

static void waiting_pays_off_a_large_request(void **state)
{
    (void)state;
    struct sr_rate rate;
    sr_rate_init(&rate, 1000, 0);
    for (uint64_t i = 0; i < 3; i++) {
        assert_int_equal(sr_rate_take(&rate, 30000, i * 30 * SECOND), 30 * SECOND);
    }
    sr_rate_close(&rate);
}

static void a_rate_of_zero_is_unlimited(void **state)
{
    (void)state;
    struct sr_rate rate;
    sr_rate_init(&rate, 0, 0);
    assert_int_equal(sr_rate_take(&rate, SIZE_MAX / 2, 1), 0);
    sr_rate_close(&rate);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_burst_passes_without_delay),
        cmocka_unit_test(two_callers_share_the_rate),
        cmocka_unit_test(waiting_pays_off_a_large_request),
        cmocka_unit_test(a_rate_of_zero_is_unlimited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
