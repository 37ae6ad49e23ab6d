/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the notation of key patterns. The queries about ranges are compared with an enumeration of
 * all short keys, because a wrong result at one bound would open a record, or leave a read
 * unaudited.
 */
#include "tests/unit/cmocka.h"

#include <stdio.h>
#include <string.h>

#include "proto/key_pattern.h"
#include "proto/subject.h"

/* The digit follows the slash, so it ends each prefix of a segment. */
static const char alphabet[] = "*/0a";
#define LETTERS   4
#define KEY_BYTES 5
#define KEYS      1364 /* all of 1 to KEY_BYTES letters */
#define BOUNDS    84   /* all of up to three */

static char keys[KEYS][KEY_BYTES + 1];

static char *org_values[] = {"a", "aa"};
static Strongroom__TokenClaim org = {.name = "org", .n_values = 2, .values = org_values};
static Strongroom__TokenClaim url = {.name = "https://x/org", .n_values = 1, .values = org_values};
static Strongroom__TokenClaim *claims[] = {&org, &url};
static const Strongroom__TokenGrant grant = {.n_claims = 2, .claims = claims};

static int list_keys(void **state)
{
    (void)state;
    for (size_t i = 0; i < KEYS; i++) {
        size_t size = 0;
        for (size_t rest = i + 1; rest > 0; rest = (rest - 1) / LETTERS) {
            keys[i][size++] = alphabet[(rest - 1) % LETTERS];
        }
    }
    return 0;
}

static bool matches(const char *pattern, const Strongroom__TokenGrant *with, const char *key)
{
    size_t size = 0;
    return sr_pattern_match(pattern, with, sr_bytes_of(key), &size);
}

static void a_wildcard_matches_one_segment(void **state)
{
    (void)state;
    assert_true(matches("t/*/p/", NULL, "t/1/p/x"));
    assert_true(matches("t/*/p/", NULL, "t//p/"));
    assert_false(matches("t/*/p/", NULL, "t/1/2/p/x"));
    assert_false(matches("t/*/p/", NULL, "t/1/p"));
    assert_true(matches("", NULL, "x"));

    assert_true(matches("t/{org}/", &grant, "t/aa/x"));
    assert_true(matches("t/{https://x/org}/*/", &grant, "t/a/b/"));
    assert_false(matches("t/{org}/", &grant, "t/aaa/x"));
    assert_false(matches("t/{org}/", &grant, "t//x"));
    assert_false(matches("t/{org}/", &grant, "t/*/x"));
    assert_false(matches("t/{org}/", &grant, "t/{org}/x"));
    assert_false(matches("t/{other}/", &grant, "t/a/x"));
}

static void the_prefixes_of_the_previous_release_keep_their_meaning(void **state)
{
    (void)state;
    assert_true(matches("t/{org}/", NULL, "t/{org}/x"));
    assert_true(matches("a*b", NULL, "a*bc"));
    assert_false(matches("a*/", NULL, "ab/"));
}

/* The matcher of release 0.9.0. Members of both releases must derive the same index entries. */
static size_t previous_match(const char *pattern, const char *key)
{
    size_t at = 0;
    for (; *pattern != 0; pattern++) {
        if (*pattern == '*') {
            at += strcspn(key + at, "/");
        } else if (key[at++] != *pattern) {
            return 0;
        }
    }
    return at;
}

static void subjects_and_indexes_match_the_same_keys_as_in_that_release(void **state)
{
    (void)state;
    for (size_t p = 0; p < KEYS; p++) {
        char with_slash[KEY_BYTES + 2];
        (void)snprintf(with_slash, sizeof(with_slash), "%.*s/", KEY_BYTES, keys[p]);
        for (size_t i = 0; sr_key_pattern_is_valid(with_slash) && i < KEYS; i++) {
            assert_int_equal(sr_subject_size(keys[p], sr_bytes_of(keys[i])),
                             previous_match(keys[p], keys[i]));
        }
    }
}

static void a_pattern_that_would_match_nothing_is_invalid(void **state)
{
    (void)state;
    static const char *const invalid[] = {"p/*",   "p*/",     "*p/",   "**/",    "{org}", "{}/",
                                          "{org/", "x{org}/", "{a}b/", "{{a}}/", "{*}/",  "*/\xc3"};
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        assert_non_null(sr_pattern_check(invalid[i], true));
    }
    assert_null(sr_pattern_check("*/{/a/b}/{c}/x", true));
    assert_non_null(sr_pattern_check("{org}/", false));
}

/* @end is NULL for a range without an end. */
static void check_range(const char *pattern, const bool *is_match, const char *begin,
                        const char *end)
{
    bool has_match = false;
    bool has_other = false;
    for (size_t i = 0; i < KEYS; i++) {
        int order = strcmp(keys[i], begin);
        if (order == 0 || (order > 0 && (end == NULL || strcmp(keys[i], end) < 0))) {
            has_match |= is_match[i];
            has_other |= !is_match[i];
        }
    }
    struct sr_bytes range_end =
        end != NULL ? sr_bytes_of(end) : (struct sr_bytes){(const uint8_t *)"", 1};
    if ((has_other && sr_pattern_contains(pattern, &grant, sr_bytes_of(begin), range_end)) ||
        (has_match && !sr_pattern_overlaps(pattern, &grant, sr_bytes_of(begin), range_end))) {
        fail_msg("%s from %s to %s", pattern, begin, end != NULL ? end : "the end");
    }
}

static void no_range_gains_a_key_or_escapes_a_restriction(void **state)
{
    (void)state;
    static const char *const patterns[] = {"*/",       "a/*/", "*/a", "{org}/",
                                           "0/{org}/", "a/",   "a",   "a/*"};
    for (size_t p = 0; p < sizeof(patterns) / sizeof(patterns[0]); p++) {
        bool is_match[KEYS];
        for (size_t i = 0; i < KEYS; i++) {
            is_match[i] = matches(patterns[p], &grant, keys[i]);
        }
        for (size_t i = 0; i < BOUNDS; i++) {
            check_range(patterns[p], is_match, keys[i], "");
            check_range(patterns[p], is_match, keys[i], NULL);
            for (size_t k = 0; k < BOUNDS; k++) {
                check_range(patterns[p], is_match, keys[i], keys[k]);
            }
        }
    }
}

static void the_result_for_a_prefix_is_exact(void **state)
{
    (void)state;
    assert_true(sr_pattern_contains("t/{org}/", &grant, sr_bytes_of("t/a/"), sr_bytes_of("t/a0")));
    assert_true(sr_pattern_contains("t/*/p", NULL, sr_bytes_of("t/1/p/1"), sr_bytes_of("t/1/q")));
    assert_false(sr_pattern_overlaps("t/*/p/", NULL, sr_bytes_of("t/1/c/"), sr_bytes_of("t/1/c0")));
    assert_false(sr_pattern_overlaps("t/*/p/", NULL, sr_bytes_of("a"), sr_bytes_of("s")));
    assert_false(sr_pattern_overlaps("t/{other}/", &grant, sr_bytes_of("t/"), sr_bytes_of("t0")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_wildcard_matches_one_segment),
        cmocka_unit_test(the_prefixes_of_the_previous_release_keep_their_meaning),
        cmocka_unit_test(subjects_and_indexes_match_the_same_keys_as_in_that_release),
        cmocka_unit_test(a_pattern_that_would_match_nothing_is_invalid),
        cmocka_unit_test(no_range_gains_a_key_or_escapes_a_restriction),
        cmocka_unit_test(the_result_for_a_prefix_is_exact),
    };
    return cmocka_run_group_tests(tests, list_keys, NULL);
}
