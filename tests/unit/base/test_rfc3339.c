/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the parsing and formatting of RFC 3339 timestamps.
 */
#include "tests/unit/cmocka.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/rfc3339.h"

static void check_time(const char *text, uint64_t ms)
{
    uint64_t found = 0;
    if (!sr_rfc3339_parse(text, &found)) {
        fail_msg("failed to parse %s", text);
    }
    assert_int_equal(found, ms);
}

static void test_formatting(void **state)
{
    char text[SR_RFC3339_CHARS];
    (void)state;
    assert_string_equal(sr_rfc3339_text(1779148800000, text), "2026-05-19T00:00:00Z");
    assert_string_equal(sr_rfc3339_text(1779148800042, text), "2026-05-19T00:00:00.042Z");
    assert_string_equal(sr_rfc3339_text(0, text), "an unknown time");
    assert_string_equal(sr_rfc3339_text(UINT64_MAX, text), "an unknown time");
}

static void test_parses_valid_times(void **state)
{
    (void)state;
    check_time("2026-05-19T00:00:00Z", 1779148800000);
    check_time("2026-05-19 00:00:00Z", 1779148800000);
    check_time("2026-05-19t00:00:00.5z", 1779148800500);
    check_time("2026-05-19T00:00:00.0429Z", 1779148800042);
    check_time("2026-05-19T02:00:00+02:00", 1779148800000);
    check_time("2026-05-18T18:30:00-05:30", 1779148800000);
    check_time("2024-02-29T23:59:59Z", 1709251199000);
    check_time("1970-01-01T00:00:00Z", 0);
}

static void test_rejects_invalid_times(void **state)
{
    static const char *const texts[] = {"",
                                        "yesterday",
                                        "2026-05-19",
                                        "2026-05-19T00:00:00",
                                        "2026-05-19T00:00Z",
                                        "2026-05-19T24:00:00Z",
                                        "2026-05-19T00:60:00Z",
                                        "2026-13-01T00:00:00Z",
                                        "2026-00-01T00:00:00Z",
                                        "2026-02-30T00:00:00Z",
                                        "2025-02-29T00:00:00Z",
                                        "2026-05-19T00:00:00.Z",
                                        "2026-05-19T00:00:00Z ",
                                        "2026-05-19T00:00:00+2:00",
                                        "2026-05-19T00:00:00+0200",
                                        "2026-05-19T00:00:00+24:00",
                                        "1969-12-31T23:59:59Z",
                                        "1970-01-01T00:00:00+01:00",
                                        "-026-05-19T00:00:00Z",
                                        "99999-05-19T00:00:00Z"};
    (void)state;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        uint64_t found = 7;
        if (sr_rfc3339_parse(texts[i], &found)) {
            fail_msg("%s was accepted as a time", texts[i]);
        }
        assert_int_equal(found, 7);
    }
}

static void test_round_trips(void **state)
{
    char text[SR_RFC3339_CHARS];
    uint64_t seed = 1;
    (void)state;
    for (int i = 0; i < 20000; i++) {
        seed = seed * UINT64_C(6364136223846793005) + 1442695040888963407;
        check_time(sr_rfc3339_text(1 + (seed >> 19), text),
                   1 + (seed >> 19)); /* to the year 3085 */
    }
}

static void test_a_date_bounds_a_day(void **state)
{
    uint64_t ms = 0;
    (void)state;
    assert_true(sr_rfc3339_parse_bound("1970-01-02", false, &ms) && ms == 86400000);
    assert_true(sr_rfc3339_parse_bound("1970-01-02", true, &ms) && ms == 2 * 86400000 - 1);
    assert_true(sr_rfc3339_parse_bound("1970-01-01T00:00:01Z", true, &ms) && ms == 1000);
    assert_false(sr_rfc3339_parse_bound("2026-02-30", false, &ms));
}

static void test_instants_agree_with_the_c_library(void **state)
{
    (void)state;
    for (time_t seconds = -62167219200; seconds < 253402300800; seconds += 4999999) {
        struct tm utc;
        struct sr_instant instant;
        char text[80];
        assert_non_null(gmtime_r(&seconds, &utc));
        (void)snprintf(text, sizeof(text), "%04d-%02d-%02dT%02d:%02d:%02d.0000000129-01:30",
                       utc.tm_year + 1900, utc.tm_mon + 1, utc.tm_mday, utc.tm_hour, utc.tm_min,
                       utc.tm_sec);
        assert_true(sr_rfc3339_parse_instant(text, &instant));
        assert_true(instant.seconds == seconds + 5400 && instant.nanoseconds == 12);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_formatting),
        cmocka_unit_test(test_parses_valid_times),
        cmocka_unit_test(test_rejects_invalid_times),
        cmocka_unit_test(test_round_trips),
        cmocka_unit_test(test_a_date_bounds_a_day),
        cmocka_unit_test(test_instants_agree_with_the_c_library),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
