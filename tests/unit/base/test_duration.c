/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the parsing and formatting of durations.
 */
#include "base/duration.h"
#include "tests/unit/cmocka.h"

static void test_round_trips(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        uint64_t ms;
    } cases[] = {{"0", 0},
                 {"500ms", 500},
                 {"1m", 60000},
                 {"1m1ms", 60001},
                 {"4h48m", 17280000},
                 {"2192d", 189388800000},
                 {"8y", 2922 * SR_DAY_MS},
                 {"213503982334d14h25m51s615ms", UINT64_MAX}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char text[SR_DURATION_CHARS];
        uint64_t ms = 1;
        assert_true(sr_duration_parse(cases[i].text, &ms));
        assert_int_equal(ms, cases[i].ms);
        assert_string_equal(sr_duration_text(ms, text), cases[i].text);
    }
}

static void test_rejects_invalid_text(void **state)
{
    (void)state;
    static const char *const texts[] = {"",
                                        "500",
                                        "ms",
                                        "-1s",
                                        "1.5s",
                                        "1 s",
                                        "1s ",
                                        "1S",
                                        "1w",
                                        "1s1m",
                                        "1s1s",
                                        "1m30",
                                        "1sm",
                                        "213503982335d",
                                        "213503982334d15h",
                                        "99999999999999999999ms"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        uint64_t ms = 0;
        assert_false(sr_duration_parse(texts[i], &ms));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_round_trips),
                                       cmocka_unit_test(test_rejects_invalid_text)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
